"""Choose the schema that each workload kind is validated against.

A CRD file that the settings name comes first, then the cluster's CRD, then the bundled schema. The last one
that could be read is kept on disk, so that an outage or a lost permission changes no verdict.

Only validation uses these schemas. Revisions are always identified with the bundled ones, so a CRD's new
defaults or list keys cannot create a revision.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.crd_definition import CrdSchemas, extract_schemas
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.read_log import Read, version_of
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.infra.cache.content_cache import Cache
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.service.pipeline.crd_files import read_crd_files
from gitops_rollout.workloads.registry import KINDS

CRD_UNREADABLE = "CRD_UNREADABLE"
_CRD = "CustomResourceDefinition"
_Stored = dict[str, tuple[dict[str, str], str, str]]


@dataclass(frozen=True, slots=True)
class InstalledCrd:
    """The schemas of one kind, and where they were read."""

    schemas: CrdSchemas
    file: str = ""
    """Empty if they come from the cluster."""
    version: str = ""
    """The version of the cluster's object, which shows whether it has to be downloaded again."""


@dataclass
class PipelineSchemas:
    """The CRDs of one pipeline. A kind that is not in `installed` uses the bundled schema."""

    path: Path
    """The file that keeps `installed` between passes."""
    installed: dict[str, InstalledCrd] = field(default_factory=dict)
    problems: tuple[Problem, ...] = ()
    """Why the named files cannot be read."""
    cluster_errors: dict[str, str] = field(default_factory=dict)
    """Why the cluster's CRD could not be read, by kind."""

    @classmethod
    def open(cls, path: Path, pipeline: Pipeline, cache: Cache) -> PipelineSchemas:
        """Read the named files, and the last known CRDs of the cluster. This sends no request."""
        rows = CacheFile(path, _Stored).load() or {}
        stored = {
            kind: InstalledCrd(CrdSchemas(compact), *origin) for kind, (compact, *origin) in rows.items()
        }
        installed = {kind: crd for kind, crd in stored.items() if not crd.file and pipeline.uses_cluster}
        problems: tuple[Problem, ...] = ()
        try:
            files = read_crd_files(pipeline.crds, cache)
            installed |= {kind: InstalledCrd(crd.schemas, crd.path) for kind, crd in files.items()}
        except BadSettings as error:
            # Raising would also stop aborts, and rollbacks after a failed check.
            installed |= {kind: crd for kind, crd in stored.items() if crd.file}
            message = f"{error}. Until that is fixed, the last schema that could be read applies"
            location = f"{pipeline.origin.path}.crds"
            problems = (Problem(pipeline.origin.file, 0, location, CRD_UNREADABLE, message),)
        schemas = cls(path, installed, problems)
        schemas._save_if_changed(stored)
        return schemas

    @property
    def by_kind(self) -> Mapping[str, CrdSchemas]:
        return {kind: crd.schemas for kind, crd in sorted(self.installed.items())}

    def read_cluster(self, observer: ClusterObserver) -> None:
        """Update the CRDs that no file provides. An unchanged one costs one request, for its metadata."""
        before = dict(self.installed)
        for kind in KINDS.values():
            known, name = self.installed.get(kind.kind), kind.observed.definition
            try:
                if known is None or not (known.file or _is_current(observer, name, known.version)):
                    self.installed[kind.kind] = _download(observer, name)
            except (BadSettings, ValueError) as error:
                self.cluster_errors[kind.kind] = str(error)
        self._save_if_changed(before)

    def _save_if_changed(self, before: Mapping[str, InstalledCrd]) -> None:
        if repr(sorted(before.items())) != repr(sorted(self.installed.items())):
            rows = {
                kind: (crd.schemas.compact, crd.file, crd.version) for kind, crd in self.installed.items()
            }
            CacheFile(self.path, _Stored).save(rows)


def _is_current(observer: ClusterObserver, name: str, version: str) -> bool:
    read = Read("get", "apiextensions.k8s.io/v1", _CRD, "", name)
    return bool(observer.find_unchanged({WorkloadKey("", _CRD, name): [(read, version)]}))


def _download(observer: ClusterObserver, name: str) -> InstalledCrd:
    """Read a CRD from the cluster. Raises ValueError, which says why that is not possible."""
    definition = observer.read_crd(name)
    if definition is None or isinstance(definition, Unreadable):
        raise ValueError(definition.why if definition else f"the cluster has no CRD {name}")
    return InstalledCrd(extract_schemas(definition), version=version_of(definition))
