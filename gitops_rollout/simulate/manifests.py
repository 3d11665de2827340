"""Objects as they stand in the output, read once for each content."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import TypeAlias

from gitops_rollout.api.values import Json, Object, at, mapping, natural, sequence, text
from gitops_rollout.documents.lone import lone
from gitops_rollout.gateway.httproute import backend_refs
from gitops_rollout.kinds.protection import PROTECTED
from gitops_rollout.revision.record import OURS

Name: TypeAlias = tuple[str, str]
"""Kind and name: everything of one workload stands in one namespace, but for grants."""


@dataclass(frozen=True, eq=False)
class Manifest:
    """One object; it is known by its bytes, so two of the same bytes are one."""

    raw: bytes
    value: Object

    @cached_property
    def name(self) -> Name:
        """Give its kind and name."""
        return text(self.value.get("kind")), text(at(self.value, "metadata", "name"))

    @cached_property
    def annotations(self) -> Object:
        return mapping(at(self.value, "metadata", "annotations"))

    @cached_property
    def labels(self) -> Object:
        return mapping(at(self.value, "metadata", "labels"))

    @cached_property
    def seq(self) -> int | None:
        """Give the number of the commit that last changed it (R1), None where it carries none."""
        return natural(text(self.annotations.get(f"{OURS}/seq")))

    @cached_property
    def revision(self) -> str:
        """Give the revision that a pool is of."""
        return text(self.labels.get(f"{OURS}/revision"))

    @cached_property
    def selector(self) -> Mapping[str, Json]:
        """Give the labels of the pods that a pool or a Service sends to."""
        chosen = at(self.value, "spec", "selector")
        return mapping(at(chosen, "matchLabels")) or mapping(chosen)

    @cached_property
    def references(self) -> frozenset[Name]:
        """Name the backends that a route names."""
        refs = backend_refs(self.value)
        return frozenset((text(ref.get("kind")) or "Service", text(ref.get("name"))) for ref in refs)

    def is_protected(self, mark: str) -> bool:
        """Say whether the consumer that reads `mark` must not prune it (R6)."""
        written = text(self.annotations.get(mark))
        return "Prune=false" in written or written == "disabled"


ARGO, FLUX = PROTECTED


@dataclass
class Library:
    """Gives the object of each content; what cannot be read is no object."""

    known: dict[bytes, Manifest | None] = field(default_factory=dict)

    def read(self, raw: bytes | None) -> Manifest | None:
        """Read one document."""
        if raw is None:
            return None
        if raw not in self.known:
            self.known[raw] = _read(raw)
        return self.known[raw]

    def below(self, files: Mapping[str, bytes], folder: str) -> dict[Name, Manifest]:
        """Give the objects that the kustomization of a folder lists, by name; without one, all."""
        found: dict[Name, Manifest] = {}
        listing = self.read(files.get(f"{folder}/kustomization.yaml"))
        if listing is None:
            paths = sorted(one for one in files if one.startswith(f"{folder}/") and one.endswith(".yaml"))
        else:
            paths = [f"{folder}/{text(one)}" for one in sequence(listing.value.get("resources"))]
        for path in paths:
            manifest = self.read(files.get(path))
            if manifest is not None:
                found[manifest.name] = manifest
        return found


def _read(raw: bytes) -> Manifest | None:
    value = lone(raw)
    return Manifest(raw, mapping(value)) if value is not None else None
