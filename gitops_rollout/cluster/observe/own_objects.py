"""Find the live objects that an output branch has published for a workload whose rollout file is gone.

A Parallel rollout gives the workload's object another name, so the name in the source does not find it.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.json_values import Json, Object, at, sequence, text
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.fields.managers import Path, appliers_of
from gitops_rollout.cluster.observe.read_results import Listed, Live, Unreadable
from gitops_rollout.output.object_names import change_number_of
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.rendering.metadata import OUR_PREFIX
from gitops_rollout.workloads.revisions.identity import revision_digest
from gitops_rollout.workloads.routes.pools import owner_labels
from gitops_rollout.workloads.validation.names import SHORTEST_REVISION_NAME, revision_object_name


@dataclass(frozen=True, slots=True)
class OwnObjects:
    """The live objects of one workload."""

    workloads: tuple[Object, ...]
    records: tuple[Object, ...] = ()
    """Our ControllerRevisions. After an export, there may be none."""
    traffic: tuple[Object, ...] = ()
    """The generated routes and pools."""
    get: Callable[[str, str, str], Live] = lambda _version, _kind, _name: None
    """Looks up another object of the namespace by API version, kind and name."""
    doubtful: tuple[str, ...] = ()
    """The names in `workloads` that were shortened, and may stand for another workload."""
    services: tuple[Object, ...] = ()
    """All Services of the namespace. Some may follow the workload."""


@dataclass(frozen=True, slots=True)
class OwnObjectFinder:
    """Reads one workload's `OwnObjects`. `get` and `listed` are bound to its namespace."""

    kind: Kind
    key: WorkloadKey
    get: Callable[[str, str, str], Live]
    listed: Callable[[str, str, Mapping[str, str]], Listed]
    source_text: Object | None = None

    def find(self, similar: Sequence[Object], traffic_kinds: Sequence[tuple[str, str]]) -> OwnObjects | None:
        """Choose among the objects whose names fit. Return None if no output has published any of them.

        Raises ClusterUnavailable.
        """
        published = [live for live in similar if change_number_of(live) or injected_labels(live)]
        if not published:
            return None
        labels = {f"{OUR_PREFIX}kind": self.key.kind}
        own_labels = {**labels, f"{OUR_PREFIX}workload": self.key.name}
        records = self._list("apps/v1", "ControllerRevision", own_labels)
        workloads = []
        doubtful = []
        for live in similar:
            name = text(at(live, "metadata", "name"))
            if name == self.key.name or self._is_named_after(name, records) or self._has_own_hash(live):
                workloads.append(live)
            elif self._has_own_suffix(live) and not self._is_named_after(
                name, self._list("apps/v1", "ControllerRevision", labels)
            ):
                workloads.append(live)
                doubtful += [] if name.endswith(f"-{self.key.name}") else [name]
        if not any(live in published for live in workloads):
            return None
        owner = {name: text(value) for name, value in owner_labels(self.key).items()}
        traffic = tuple(live for kind in traffic_kinds for live in self._list(*kind, owner))
        applied = tuple(map(self._as_applied, workloads))
        return OwnObjects(
            applied, records, traffic, self.get, tuple(doubtful), self._list("v1", "Service", {})
        )

    def _list(self, version: str, kind: str, labels: Mapping[str, str]) -> tuple[Object, ...]:
        listed = self.listed(version, kind, labels)
        if isinstance(listed, Unreadable):
            raise ClusterUnavailable(listed.why)
        return listed

    def _is_named_after(self, name: str, records: Sequence[Object]) -> bool:
        for record in records:
            workload = text(at(record, "metadata", "labels", f"{OUR_PREFIX}workload"))
            digest = text(at(record, "metadata", "annotations", f"{OUR_PREFIX}digest"))
            if _has_hash(name, WorkloadKey(self.key.namespace, self.key.kind, workload), digest):
                return True
        return False

    def _texts(self, live: Object) -> list[Object]:
        """Return the texts that an object may be named after. A router-only graph has only a part of it."""
        spec = self.kind.observed.read(live)
        return [found for found in (spec.text if spec else None, self.source_text) if found]

    def _has_own_hash(self, live: Object) -> bool:
        digests = (revision_digest(self.kind.canonical(found)) for found in self._texts(live))
        return any(_has_hash(text(at(live, "metadata", "name")), self.key, digest) for digest in digests)

    def _has_own_suffix(self, live: Object) -> bool:
        """Return whether the name ends in the workload's, shortened as far as its spec requires."""
        parallel = self.kind.under(Strategy.PARALLEL).parallel
        names = [parallel.name(self.key, "", (), found) for found in self._texts(live)] if parallel else []
        suffixes = {f"-{self.key.name}", *(name[SHORTEST_REVISION_NAME:] for name in names)}
        return text(at(live, "metadata", "name"))[SHORTEST_REVISION_NAME:] in suffixes

    def _as_applied(self, live: Object) -> Object:
        """Read an object in the API version that it was published in, since a conversion respells it."""
        for entry in sequence(at(live, "metadata", "managedFields")):
            version = text(at(entry, "apiVersion"))
            if at(entry, "manager") in appliers_of(live) and version not in ("", live.get("apiVersion")):
                applied = self.get(version, self.key.kind, text(at(live, "metadata", "name")))
                return applied if isinstance(applied, dict) else live
        return live


def _has_hash(name: str, key: WorkloadKey, digest: str) -> bool:
    return bool(revision_object_name(key, digest, name.split("-").__contains__, SHORTEST_REVISION_NAME))


def injected_labels(workload: Object) -> dict[Path, dict[str, str]]:
    """Return our labels in an object's pod templates, by their path below `spec`."""
    return dict(_find_labels(workload.get("spec"), ()))


def _find_labels(value: Json, path: Path) -> Iterator[tuple[Path, dict[str, str]]]:
    if isinstance(value, list):
        for index, member in enumerate(value):
            yield from _find_labels(member, (*path, index))
    elif isinstance(value, dict) and path[-1:] == ("labels",):
        if ours := {name: text(label) for name, label in value.items() if name.startswith(OUR_PREFIX)}:
            yield path, ours
    elif isinstance(value, dict):
        for name, member in value.items():
            yield from _find_labels(member, (*path, name))
