"""Keep the findings of the passes that could not use the output branch, until one can.

They are in a cache file, for a restart and for commands. The service also keeps them in memory, because the
outage may be a full disk.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from threading import Lock

from gitops_rollout.api.errors import (
    BranchProtected,
    CloneDamaged,
    CredentialsRefused,
    NotSigned,
    PushRejected,
    RemoteUnavailable,
    RepositoryUnfit,
)
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.reconcile.guards.outage import Outage, Watched
from gitops_rollout.service.pipeline.connections import pipeline_cache_folder

OUTPUT_ERRORS = (
    BranchProtected,
    CloneDamaged,
    CredentialsRefused,
    NotSigned,
    PushRejected,
    RemoteUnavailable,
    RepositoryUnfit,
)
"""The errors with which the output branch cannot be read or written."""
FILE_NAME = "outage.json"


@dataclass(slots=True)
class OutageLog:
    path: Path
    _outage: Outage | None = None
    _lock: Lock = field(default_factory=Lock)

    def read(self) -> Outage | None:
        return self._outage or CacheFile(self.path, Outage).load()

    def add(self, outage: Outage, findings: Mapping[str, Watched] | None) -> None:
        """`findings` is None if no commit of the output is known."""
        with self._lock:
            outage = (self.read() or outage).with_findings(findings or {})
            self._outage = replace(outage, knows_output=findings is not None)
            CacheFile(self.path, Outage).save(self._outage)

    def clear(self) -> None:
        with self._lock:
            self._outage = None
            CacheFile(self.path, Outage).save(None)


def has_outage(settings: Settings, pipeline: Pipeline) -> bool:
    """Return whether the last pass on this cache could not use the output branch."""
    return (pipeline_cache_folder(settings, pipeline) / FILE_NAME).is_file()
