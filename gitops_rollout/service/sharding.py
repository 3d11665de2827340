"""Divide the pipelines among several replicas of the service.

There is no leader. Each replica renews its own Kubernetes Lease and lists those of the others. All replicas
then compute the same owner for an output branch by rendezvous hashing: the live replica with the highest hash
of its name and the branch wins.

A replica whose passes keep failing lists that branch on its Lease, and the others leave it out when they
choose the owner. If every replica lists a branch, the fault is not theirs, and its usual owner keeps it.

Leases only distribute the work. Two writers cannot harm each other, because every push is a compare-and-swap.
So if the Leases cannot be read, each replica simply keeps its current share. The module does no I/O except
through `Leases`, and takes the time as an argument.

Replicas of an early release form their group in another way, cannot see this one, and so own every pipeline.
During a rolling update, a replica therefore owns nothing until the last of those predecessors has gone.
"""

import hashlib
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Protocol

LEASE_SECONDS = 15
"""Seconds after its last renewal at which a replica counts as dead; the default of Kubernetes' components."""
RENEW_SECONDS = 5.0
"""Seconds between two renewals."""
SETTLE_SECONDS = 2 * RENEW_SECONDS
"""Seconds that a new replica waits before it takes work from others, so that they notice it and let go."""
FAILURES_TO_STEP_BACK = 2
"""A replica offers a branch to the others after this many failed passes in a row."""
MIN_BREAK_SECONDS, MAX_BREAK_SECONDS = 60.0, 3600.0
"""How long after its last failure a replica claims a branch again. The time doubles whenever it steps back.

Meanwhile it only previews passes, which does not show whether it could push or apply.
"""


class Leases(Protocol):
    """Access to the Leases of all replicas. Every method raises ClusterUnavailable if the request fails."""

    def renew(self, group: str, lasts: int, failing: Collection[str] = ()) -> None:
        """Renew this replica's Lease for `lasts` seconds, as a member of `group`. `failing` holds words."""
        ...

    def listed(self, group: str) -> Mapping[str, str]:
        """Return the replicas of a group, each with a word that changes at every renewal.

        The words that a replica gave as `failing` follow, separated by spaces.
        """
        ...

    def release(self) -> None:
        """Give up this replica's Lease."""
        ...


@dataclass(slots=True)
class _Failures:
    """This replica's recent failures with one output branch."""

    in_a_row: int = 0
    last_at: float = 0.0
    break_seconds: float = 0.0
    has_stepped_back: bool = False


@dataclass(slots=True)
class ReplicaMembership:
    """This replica's view of all replicas of the service. Without `leases`, it is the only one."""

    own_name: str = ""
    leases: Leases | None = None
    live_peers: frozenset[str] = frozenset()
    """The other replicas that are alive."""
    _settled: bool = True
    _joined_at: float | None = None
    _listed_at: float = 0.0
    _seen: dict[str, tuple[str, float]] = field(default_factory=dict)
    """Replica → its last renewal value, and the local time when that was first seen.

    The clocks of other machines are never trusted.
    """
    live_predecessors: frozenset[str] = frozenset()
    """The live replicas of an early release, which write the same output branches."""
    _failures: dict[str, _Failures] = field(default_factory=dict)
    """By the digest of a key."""
    _failing: Mapping[str, Collection[str]] = field(default_factory=dict)
    """The digests that each replica's Lease lists. This replica's own count only once they are published."""

    def record_pass(self, key: str, now: float, *, failed: bool) -> None:
        """Record how a pass or a preview for `key` ended."""
        failures = self._failures.setdefault(_digest(key), _Failures())
        if not failed:
            failures.in_a_row = 0
            if self.owns(key) or now - failures.last_at >= failures.break_seconds:
                failures.has_stepped_back = False
            return
        if now - failures.last_at > 2 * MAX_BREAK_SECONDS:
            failures.break_seconds = 0.0
        failures.in_a_row, failures.last_at = failures.in_a_row + 1, now
        if failures.in_a_row >= FAILURES_TO_STEP_BACK and not failures.has_stepped_back:
            failures.has_stepped_back = True
            failures.break_seconds = min(2 * failures.break_seconds or MIN_BREAK_SECONDS, MAX_BREAK_SECONDS)

    def renew(self, outputs: Iterable[str], now: float, shard_keys: Iterable[str] = ()) -> None:
        """Renew this replica's Lease and update `live_peers` and `live_predecessors`.

        Only replicas with the same `outputs` share work. The predecessors' group is named after the
        `shard_keys`. Raises ClusterUnavailable, in which case nothing changes.
        """
        if self.leases is None:
            return
        group, former_keys = _group_name(outputs), set(shard_keys)
        failing = [digest for digest, failures in tuple(self._failures.items()) if failures.has_stepped_back]
        self.leases.renew(group, LEASE_SECONDS, failing)
        predecessors = self.leases.listed(_group_name(former_keys)) if former_keys else {}
        leases = {**self.leases.listed(group), **predecessors}
        # After a long gap in polling, the old observations prove nothing: treat every Lease as newly seen.
        known = self._seen if now - self._listed_at < LEASE_SECONDS else {}
        before = {replica: known.get(replica, ("", now)) for replica in leases if replica != self.own_name}
        # An unchanged value keeps its first-seen time, and so ages. A new value proves a renewal now.
        self._seen = {
            replica: previous if previous[0] == leases[replica] else (leases[replica], now)
            for replica, previous in before.items()
        }
        self._listed_at = now
        self._failing = {replica: value.split()[1:] for replica, value in leases.items()}
        alive = frozenset(
            replica for replica, (_, since) in self._seen.items() if now - since < LEASE_SECONDS
        )
        self.live_predecessors = alive.intersection(predecessors)
        self.live_peers = alive - self.live_predecessors
        self._joined_at = now if self._joined_at is None else self._joined_at
        self._settled = now - self._joined_at >= SETTLE_SECONDS

    def owns(self, key: str) -> bool:
        """Return whether this replica owns the work that `key` identifies."""
        if self.live_predecessors:
            return False
        if not self.live_peers:
            return True
        replicas, digest = (*self.live_peers, self.own_name), _digest(key)
        working = [replica for replica in replicas if digest not in self._failing.get(replica, ())]
        owner = max(working or replicas, key=lambda replica: _digest(f"{replica} {key}"))
        return self._settled and owner == self.own_name


def _group_name(members: Iterable[str]) -> str:
    return _digest("\n".join(sorted(set(members))))


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:16]
