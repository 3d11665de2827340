"""The simulated API server: the live objects of one namespace, with admission control."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import datetime

from gitops_rollout.simulate.cluster.manifests import KindAndName, Manifest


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

    def apply(self, manifest: Manifest) -> bool:
        """Create or update an object; return whether anything changed."""
        before = self.live.get(manifest.key)
        if before is manifest or (
            before is not None and self.ignores_older_seq and _is_older(manifest, before)
        ):
            return False
        self.refused = {other: why for other, why in self.refused.items() if other.key != manifest.key}
        why = self.admission_check(before, manifest)
        if why:
            self.refused = {**self.refused, manifest: why}
            return False
        self.live = {**self.live, manifest.key: manifest, **self.owned_by(manifest)}
        return True

    def is_refused(self, manifest: Manifest) -> bool:
        """Return whether the last attempt to apply an object was refused."""
        return manifest in self.refused

    def delete(self, key: KindAndName) -> bool:
        """Delete an object; return whether it existed."""
        if key not in self.live:
            return False
        deleted = {key, *self.owned_by(self.live[key])}
        self.live = {other: manifest for other, manifest in self.live.items() if other not in deleted}
        return True

    def of_kind(self, *kinds: str) -> dict[KindAndName, Manifest]:
        """Return the live objects of the given kinds."""
        return {(kind, name): manifest for (kind, name), manifest in self.live.items() if kind in kinds}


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
