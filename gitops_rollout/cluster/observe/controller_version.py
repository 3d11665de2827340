"""Detect the running Kthena version from its CRD. The detected version overrides the settings.

Planning, checks and messages all use one version for a whole pass. It is detected before the first pass, and
cached in a file. If the CRD changes to another version later, the pass that notices treats its observations
as unknown and advances nothing on them, and the next pass plans with the new version.
"""

import copy
from dataclasses import dataclass
from pathlib import Path

from gitops_rollout.api.controllers import LATEST_KTHENA, Kthena
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.infra.cache.files import CacheFile
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import kind_named

_Stored = dict[str, tuple[Kthena, ...]]


@dataclass
class ControllerVersions:
    """The cached result of detecting the Kthena version."""

    path: Path
    detected: tuple[Kthena, ...] = ()
    """The versions that match the live CRD, most likely first; empty if the settings apply."""
    is_cached: bool = False

    @classmethod
    def read(cls, path: Path) -> ControllerVersions:
        """Load the cache file. A missing or damaged file counts as empty."""
        stored = CacheFile(path, _Stored).load() or {}
        return cls(path, stored.get("kthena", ()), is_cached="kthena" in stored)

    def detect(self, pipeline: Pipeline, observer: ClusterObserver) -> ControllerVersions:
        """Read the live CRD unless a result is cached, so that losing the cache changes no plan."""
        kind = kind_named("ModelServing")
        if self.is_cached or kind is None:
            return self
        try:
            crd = observer.read_crd(kind.observed.definition)
        except BadSettings:
            return self  # reported by the first step that needs the cluster
        if observer.is_unreachable:
            return self
        detected = _other_versions(pipeline, kind, crd) if isinstance(crd, dict) else ()
        self._save(detected)
        return ControllerVersions(self.path, detected, is_cached=True)

    def with_detected_version(self, pipeline: Pipeline) -> Pipeline:
        """Return the pipeline with the detected version, unless it names one that matches the CRD."""
        if not self.detected or pipeline.kthena in self.detected:
            return pipeline
        return copy.replace(pipeline, kthena=self.detected[0])

    def check_mismatch(self, pipeline: Pipeline, kind: Kind, crd: Object) -> str:
        """Check the live CRD against the pipeline's Kthena version.

        On a mismatch, cache the detected versions and return a message. Otherwise return an empty string.
        """
        detected, assumed = _other_versions(pipeline, kind, crd), pipeline.kthena or LATEST_KTHENA
        if not detected:
            return ""
        self._save(detected)
        if assumed in detected:
            return ""
        return (
            f"the {kind.kind} CRD belongs to Kthena {detected[0]}, not {assumed}. The next pass follows the "
            f"CRD. Write `kthena: {detected[0]}` in the settings"
        )

    def _save(self, detected: tuple[Kthena, ...]) -> None:
        CacheFile(self.path, _Stored).save({"kthena": detected})


def _other_versions(pipeline: Pipeline, kind: Kind, crd: Object) -> tuple[Kthena, ...]:
    """Return the versions that match a CRD, unless the pipeline names one of them."""
    detected = tuple(Kthena(version) for version in kind.observed.versions(crd))
    return () if pipeline.kthena in detected else detected
