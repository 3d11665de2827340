"""Use the programs that the settings name only if the user has named the settings file.

A pull request can change the file that a command finds by itself, and add any script to the checkout.
"""

import copy
import os
from pathlib import Path

from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.cli.printing import console


def keep_trusted_programs(settings: Settings, config: Path | None) -> Settings:
    """`config` is the value of `--config`."""
    if config is not None or os.environ.get("GITOPS_ROLLOUT_CONFIG"):
        return settings
    for name, program in (("kustomize", settings.kustomize), ("helm", settings.helm)):
        if program:
            console.show_warning(f"{name}: {program} runs only with --config, so the one on PATH is used")
    return copy.replace(settings, kustomize=None, helm=None)
