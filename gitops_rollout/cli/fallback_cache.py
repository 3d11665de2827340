"""Open a pipeline for a command, in a temporary cache if the configured one is unusable.

A cache only saves time, and every push is a compare-and-swap. So a command can safely run beside a process
that holds the configured cache. That cache is left as it is.
"""

import copy
import os
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from gitops_rollout.api.errors import CloneBusy, CloneDamaged, CredentialsRefused
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.forge.providers.credentials import secret_from_settings
from gitops_rollout.infra.git.clone import CacheUnwritable, Clone, ForeignFolder
from gitops_rollout.service.pipeline.borrowed_cache import borrow_cache
from gitops_rollout.service.pipeline.connections import pipeline_cache_folder
from gitops_rollout.service.pipeline.runner import PipelineRunner, open_pipeline

LOCK_SECONDS = 3.0
"""How long a command waits for another process to release the cache."""
SPARE_FOLDERS = ("/var/tmp", "/dev/shm")  # noqa: S108  # only parents of private folders
"""Tried after the system's temporary folder, which is often on the same disk as the cache."""


@dataclass
class FallbackCache:
    """Runs actions on one pipeline. `warnings` collects the reasons why the configured cache was not used."""

    settings: Settings
    pipeline: Pipeline
    warnings: list[str] = field(default_factory=list)
    is_urgent: bool = False
    """Whether to wait for no lock. The copy of a locked cache lacks only the parsed specs."""
    plans: bool = True
    """False for actions that only read Git."""

    def run[Result](self, action: Callable[[PipelineRunner], Result], *, repeatable: bool = True) -> Result:
        """Run `action` with the first cache that works; raises the configured cache's error if none does.

        An action that is not `repeatable` is not started again once it has begun.
        """
        failures: list[CloneDamaged | CloneBusy | ForeignFolder] = []
        for parent in (None, _temporary_folder(), *SPARE_FOLDERS):
            begun, may_borrow = False, len(failures) == 1 and isinstance(failures[0], CloneBusy)
            try:
                with self._open_pipeline(parent, borrows=may_borrow) as pipeline:
                    begun = True
                    result = action(pipeline)
            except (CloneDamaged, CloneBusy, ForeignFolder) as error:
                if begun and not repeatable:
                    raise
                failures.append(error)
            else:
                self.warnings += [f"a temporary cache was used: {error}" for error in failures[:1]]
                return result
        failures[0].add_note(f"set TMPDIR to a writable folder; a temporary cache failed too: {failures[1]}")
        raise failures[0]

    @contextmanager
    def _open_pipeline(self, parent: str | None, *, borrows: bool) -> Iterator[PipelineRunner]:
        pipeline = _tolerate_missing_credentials(_without_unreadable_login(self.pipeline))
        wait_seconds = 0.0 if self.is_urgent else LOCK_SECONDS
        with (
            borrow_cache(self.settings, pipeline) if borrows else _cache_in(self.settings, parent) as settings
        ):
            _await_locks(settings, pipeline, wait_seconds)
            with open_pipeline(settings, pipeline, plans=self.plans) as runner:
                yield runner


@contextmanager
def open_for_reading(selected: SelectedPipeline, *, takes_long: bool = False) -> Iterator[PipelineRunner]:
    """Open a pipeline for a command that publishes nothing, in a copy of its cache if a pass holds that.

    A command that `takes_long` always works in a copy, or a pass would fail while it waits for the lock.
    """
    settings, pipeline = selected.settings, selected.pipeline
    with ExitStack() as stack:
        if takes_long and pipeline_cache_folder(settings, pipeline).is_dir():
            settings = stack.enter_context(borrow_cache(settings, pipeline, reads_source=True))
        try:
            _await_locks(settings, pipeline, LOCK_SECONDS)
            runner = stack.enter_context(open_pipeline(settings, pipeline))
        except CloneBusy:
            borrowed = stack.enter_context(borrow_cache(settings, pipeline, reads_source=True))
            runner = stack.enter_context(open_pipeline(borrowed, pipeline))
        yield runner


def _await_locks(settings: Settings, pipeline: Pipeline, seconds: float) -> None:
    """Raise CloneBusy if a clone stays locked. Opening the pipeline would wait as long as for a remote."""
    for name in ("source.git", "output.git"):
        Clone(pipeline_cache_folder(settings, pipeline) / name, seconds).close()


def _temporary_folder() -> str:
    try:
        return tempfile.gettempdir()
    except FileNotFoundError:  # none of Python's candidates is writable
        return SPARE_FOLDERS[0]


@contextmanager
def _cache_in(settings: Settings, parent: str | None) -> Iterator[Settings]:
    """Yield settings whose cache is a new folder below `parent`; None keeps the configured cache."""
    if parent is None:
        yield settings
        return
    try:
        folder = tempfile.TemporaryDirectory(prefix="gitops-rollout-", dir=parent, ignore_cleanup_errors=True)
    except OSError as error:
        raise CacheUnwritable(Path(parent), error.strerror) from error
    with folder:
        yield copy.replace(settings, cache=folder.name)


def _tolerate_missing_credentials(pipeline: Pipeline) -> Pipeline:
    """Let a command run on a machine that lacks the cluster's credentials or the CA file of Prometheus."""
    cluster, metrics = pipeline.cluster, pipeline.metrics
    if metrics is not None and metrics.ca_file is not None and not os.path.isfile(metrics.ca_file):
        metrics = copy.replace(metrics, ca_file=None)
    return copy.replace(pipeline, cluster=cluster and copy.replace(cluster, optional=True), metrics=metrics)


def _without_unreadable_login(pipeline: Pipeline) -> Pipeline:
    """Drop the source's credentials if their user name cannot be read.

    The command can then still run, because a pass carries on when the source denies access.
    """
    credentials = pipeline.source.credentials
    try:
        if credentials is not None and credentials.username is not None:
            secret_from_settings(credentials.username).read()
    except CredentialsRefused:
        return copy.replace(pipeline, source=copy.replace(pipeline.source, credentials=None))
    return pipeline
