"""Choose the settings with which `diff` and `validate` read local files.

Settings that the user names, with `--config` or `--pipeline`, are always used. Otherwise
./gitops-rollout.yaml is used if it is valid and its pipeline reads the files in the arguments. If not, the
commands warn, and take only the `limits` on file sizes from it. Without a settings file, the defaults apply.
"""

import copy
from collections.abc import Callable, Sequence
from pathlib import Path
from shutil import which

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.cli.named_programs import keep_trusted_programs
from gitops_rollout.cli.printing import console
from gitops_rollout.preview.diff.read_side import NO_PIPELINE
from gitops_rollout.service.pipeline.settings_file import (
    default_settings_file,
    load_limits,
    load_settings,
    select_pipeline,
)


def select_pipelines(
    config: Path | None,
    name: str | None,
    reads_arguments: Callable[[Pipeline], bool],
    checkout: Path | None,
    is_contained: Callable[[Pipeline], bool],
) -> tuple[Settings, Sequence[Pipeline]]:
    """Return the settings and the pipelines to read with.

    `reads_arguments` tells whether the command's arguments lie within a pipeline's `source.paths`.
    `is_contained` tells the reverse: whether an argument, such as a whole checkout, includes those paths.
    If the settings have several pipelines and `name` is None, each contained pipeline is returned.

    If the current folder has no settings file, the one at the root of `checkout` is used. Raises BadSettings
    if the user has named a file or a pipeline that cannot be used.
    """
    is_named = config is not None or name is not None
    named_file = config
    if config is None and checkout is not None and not default_settings_file().is_file():
        config = checkout / default_settings_file()
    file = config or default_settings_file()
    if not is_named and not file.is_file():
        return Settings(pipelines=()), [NO_PIPELINE]
    try:
        settings = load_settings(config)
        has_choice = name is None and len(settings.pipelines) > 1
        contained = [*filter(is_contained, settings.pipelines)] if has_choice else []
        pipelines = contained or [select_pipeline(settings, name)]
    except BadSettings as error:
        if is_named:
            raise
        reason = str(error).partition("\n")[0]
    else:
        if is_named or contained or reads_arguments(pipelines[0]):
            return _with_local_programs(keep_trusted_programs(settings, named_file)), pipelines
        reason = f"its pipeline reads only {', '.join(pipelines[0].source.paths)}. To use it, add --config"
    console.show_warning(f"{file} is not used, so the defaults apply: {reason}")
    return Settings(pipelines=(), limits=load_limits(config)), [NO_PIPELINE]


def _with_local_programs(settings: Settings) -> Settings:
    """Fall back to PATH for programs that exist only where the service runs."""
    missing = []
    for name, program in (("kustomize", settings.kustomize), ("helm", settings.helm)):
        if program and not which(program):
            console.show_warning(f"{name}: there is no program {program}, so the one on PATH is used")
            missing.append(name)
    return copy.replace(
        settings,
        kustomize=None if "kustomize" in missing else settings.kustomize,
        helm=None if "helm" in missing else settings.helm,
    )
