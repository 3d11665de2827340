"""Which of several replicas looks after an output: a Lease says that each lives, and all draw the same lot.

Leases only share the work out. What keeps two writers from harm is the push, a compare-and-swap: where nobody
can tell who lives, everybody goes on with what they had. Pure but for its port: instants are arguments.
"""

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Protocol

LASTS = 15
"""So many seconds after its last renewal a replica counts as dead: as long as for Kubernetes' own parts."""
RENEWED = 5.0
SETTLED = 2 * RENEWED
"""Who comes takes nothing for so long: by then everybody has seen it, and has let go."""


class Leases(Protocol):
    """The Leases of all replicas. Every method raises ClusterUnavailable where nobody can tell."""

    def renew(self, group: str, lasts: int) -> None:
        """Say that we live for so many seconds more, and with whom we share."""
        ...

    def listed(self, group: str) -> Mapping[str, str]:
        """Give each replica of a group, with what changes whenever it says that it lives."""
        ...

    def release(self) -> None:
        """Say that we are gone."""
        ...


@dataclass(slots=True)
class Replicas:
    """All replicas as one of them, `me`, sees them; without Leases it is alone."""

    me: str = ""
    leases: Leases | None = None
    alive: frozenset[str] = frozenset()
    """The others that live."""
    _settled: bool = True
    _came: float | None = None
    _asked: float = 0.0
    _seen: dict[str, tuple[str, float]] = field(default_factory=dict)
    """Replica → what it said last, and when we saw that first: no clock but our own is believed."""

    def renew(self, outputs: Iterable[str], now: float) -> None:
        """Say that we live, and see who else does. Raises ClusterUnavailable; then all stays as it was."""
        if self.leases is None:
            return
        group = _digest("\n".join(sorted({*outputs})))
        self.leases.renew(group, LASTS)
        leases = self.leases.listed(group)
        # Whoever was not looked at for so long may have said anything meanwhile.
        known = self._seen if now - self._asked < LASTS else {}
        before = {one: known.get(one, ("", now)) for one in leases if one != self.me}
        self._seen = {
            one: was if was[0] == leases[one] else (leases[one], now) for one, was in before.items()
        }
        self._asked = now
        self.alive = frozenset(one for one, (_, since) in self._seen.items() if now - since < LASTS)
        self._came = now if self._came is None else self._came
        self._settled = now - self._came >= SETTLED

    def ours(self, key: str) -> bool:
        """Say whether we look after something, by its name."""
        if not self.alive:
            return True
        drawn = max((*self.alive, self.me), key=lambda one: _digest(f"{one} {key}"))
        return self._settled and drawn == self.me


def _digest(words: str) -> str:
    return hashlib.sha256(words.encode()).hexdigest()[:16]
