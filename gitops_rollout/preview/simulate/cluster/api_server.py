"""The simulated API server: the live objects of one namespace, with admission control."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import datetime

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.preview.simulate.cluster import controller_counts
from gitops_rollout.preview.simulate.cluster.manifests import KindAndName, Manifest
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH
from gitops_rollout.workloads.revisions.workload_objects import is_workload_manifest


@dataclass
class SimulatedApiServer:
    """The objects that the sync agents have applied."""

    ignores_older_seq: bool = True
    """Whether an update is ignored if it lowers the object's `seq` annotation, a commit counter.

    This models an admission policy that makes it harmless to retry the sync of an old commit.
    """
    live: Mapping[KindAndName, Manifest] = field(default_factory=dict)
    """The objects by kind and name. Every change replaces the mapping, so it can be compared by identity."""
    admission_check: Callable[[Manifest | None, Manifest], str] = lambda _before, _new: ""
    """Takes the live object and its replacement; returns why the update is refused, or an empty string."""
    refused: Mapping[Manifest, str] = field(default_factory=dict)
    """The objects whose last apply was refused, with the reason."""
    owned_by: Callable[[Manifest], Mapping[KindAndName, Manifest]] = lambda _owner: {}
    """Returns the objects that a controller creates for an object, and that are deleted with it."""
    scaled: Mapping[KindAndName, Thresholds] = field(default_factory=dict)
    """The replica counts that a planner or an autoscaler owns. `live` has the objects without them."""
    guards_counts: bool = False
    """Whether `scaled` has the counts of scaling adapters. Otherwise the controller has one for all."""
    resets: tuple[str, ...] = ()
    """The counts that a sync has changed although the output asked for no new one."""
    _outdated: frozenset[Manifest] = frozenset()
    """The manifests that were refused because a controller had changed their counts."""
    _stored: dict[tuple[Manifest, tuple[tuple[str, int], ...]], Manifest] = field(default_factory=dict)

    def apply(self, manifest: Manifest) -> bool:
        """Create or update an object; return whether anything changed."""
        before = self.live.get(manifest.key)
        scaled = self.scaled.get(manifest.key, {})
        kept = controller_counts.keep_scaled(manifest.value, scaled) if scaled else {}
        if (before is manifest and kept == scaled) or (
            before is not None and self.ignores_older_seq and _is_older(manifest, before)
        ):
            return False
        self.refused = {other: why for other, why in self.refused.items() if other.key != manifest.key}
        why = self.admission_check(before, manifest) or self._check_counts(before, manifest)
        if why:
            self.refused = {**self.refused, manifest: why}
            self._outdated |= {manifest} if kept != scaled else set()
            return False
        self.scaled = {**self.scaled, manifest.key: kept} if scaled else self.scaled
        self.live = {**self.live, manifest.key: manifest, **self.owned_by(manifest)}
        return True

    def _check_counts(self, before: Manifest | None, new: Manifest) -> str:
        """Return Dynamo's error if an apply changes the count of a scaling adapter. Record any reset."""
        if before is None or new.kind != GRAPH or not self.guards_counts:
            return ""
        changed = controller_counts.find_changed(before.value, new.value, self.scaled.get(new.key, {}))
        if guarded := changed.keys() & (
            controller_counts.list_adapted(before.value) | controller_counts.list_adapted(new.value)
        ):
            return f"{min(guarded)}: replicas cannot be modified directly when a scaling adapter is enabled"
        old_counts = controller_counts.read_applied(before.value)
        new_counts = controller_counts.read_applied(new.value)
        for name, (old, count) in changed.items():
            if old and new_counts.get(name) in (None, old_counts.get(name)):
                self.resets += (f"a sync resets {name} of {new.object_name} from {old} to {count}",)
        return ""

    def scale(self, manifest: Manifest, component: str, count: int) -> None:
        """Set a count as a controller does, which makes it the count's only owner."""
        counts = {**self.scaled.get(manifest.key, {}), component: count}
        self.scaled = {**self.scaled, manifest.key: counts}

    def stored(self, manifest: Manifest) -> Manifest:
        """Return a live object with the counts that controllers have set."""
        scaled = self.scaled.get(manifest.key)
        if not scaled:
            return manifest
        key = (manifest, tuple(sorted(scaled.items())))
        if key not in self._stored:
            self._stored[key] = Manifest(manifest.raw, controller_counts.with_scaled(manifest.value, scaled))
        return self._stored[key]

    def list_stored(self, kind: str) -> list[Manifest]:
        return [self.stored(manifest) for _, manifest in sorted(self.of_kind(kind).items())]

    def list_faulty(self) -> Mapping[Manifest, str]:
        """Return the refused objects, except those whose count a controller has changed since."""
        return {manifest: why for manifest, why in self.refused.items() if manifest not in self._outdated}

    def is_refused(self, manifest: Manifest) -> bool:
        """Return whether the last attempt to apply an object was refused."""
        return manifest in self.refused

    def delete(self, key: KindAndName) -> bool:
        """Delete an object; return whether it existed."""
        if key not in self.live:
            return False
        deleted = {key, *self.owned_by(self.live[key])}
        self.scaled = {other: counts for other, counts in self.scaled.items() if other != key}
        self.live = {other: manifest for other, manifest in self.live.items() if other not in deleted}
        return True

    def of_kind(self, *kinds: str) -> dict[KindAndName, Manifest]:
        """Return the live objects of the given kinds, without endpoint pickers."""
        return {
            (kind, name): manifest
            for (kind, name), manifest in self.live.items()
            if kind in kinds and is_workload_manifest(manifest.value, kind)
        }


@dataclass(frozen=True, slots=True)
class LastWrite:
    """The API server's record of the last write to an object."""

    manifest: Manifest
    uid: str
    generation: int
    time: datetime


def record_writes(
    previous: Mapping[KindAndName, LastWrite], live: Mapping[KindAndName, Manifest], now: datetime
) -> Mapping[KindAndName, LastWrite]:
    """Return the last write of each live object, with new and changed objects stamped `now`."""
    writes = {}
    for key, manifest in live.items():
        last = previous.get(key) or LastWrite(
            manifest, f"{manifest.object_name}-{now.timestamp():.0f}", 1, now
        )
        writes[key] = (
            last if last.manifest is manifest else LastWrite(manifest, last.uid, last.generation + 1, now)
        )
    return writes


def _is_older(new: Manifest, old: Manifest) -> bool:
    return new.seq is not None and old.seq is not None and new.seq < old.seq
