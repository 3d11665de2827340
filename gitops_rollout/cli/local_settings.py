"""Choose the settings with which `diff` and `validate` read local files.

Like the other commands, they use ./gitops-rollout.yaml if it is there, unless its pipeline does not read
those files. Unlike the others, they also work without it, with the default of every setting. Its `limits`
belong to no pipeline, and always apply.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from shutil import which

from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.cli.named_programs import keep_trusted_programs
from gitops_rollout.cli.printing import console
from gitops_rollout.diff.read_side import NO_PIPELINE
from gitops_rollout.errors import BadSettings
from gitops_rollout.pipeline.settings_file import (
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
    """Return the settings and the pipelines to read with. Raises BadSettings if those named are unusable.

    Of several pipelines, those that the arguments contain are returned. The file at the root of `checkout`
    is used if the current folder has none.
    """
    is_named = config is not None or name is not None
    named_file = config
    if config is None and checkout is not None and not default_settings_file().is_file():
        config = checkout / default_settings_file()
    file = config or default_settings_file()
    if not is_named and not file.is_file():
        return Settings(()), [NO_PIPELINE]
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
    return Settings((), limits=load_limits(config)), [NO_PIPELINE]


def _with_local_programs(settings: Settings) -> Settings:
    """Fall back to PATH for programs that exist only where the service runs."""
    missing = []
    for name, program in (("kustomize", settings.kustomize), ("helm", settings.helm)):
        if program and not which(program):
            console.show_warning(f"{name}: there is no program {program}, so the one on PATH is used")
            missing.append(name)
    return replace(
        settings,
        kustomize=None if "kustomize" in missing else settings.kustomize,
        helm=None if "helm" in missing else settings.helm,
    )
