"""The released way to choose one pipeline for `diff` and `validate`, which now read several."""

from collections.abc import Callable
from pathlib import Path

from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.cli.local_settings import select_pipelines


def select_local_settings(
    config: Path | None,
    name: str | None,
    reads_arguments: Callable[[Pipeline], bool] = lambda _: True,
    checkout: Path | None = None,
) -> tuple[Settings, Pipeline]:
    """Return the settings and the pipeline to read with. See `select_pipelines`."""
    settings, (pipeline,) = select_pipelines(config, name, reads_arguments, checkout, lambda _: False)
    return settings, pipeline
