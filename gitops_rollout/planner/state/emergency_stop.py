"""An emergency stop: a move to the safe revision that was made while the output branch could not be written.

The safe revision is stable, except in a recorded rollback, where it is the candidate. A stop is kept as an
annotation on live objects, its mark, until a pass records it. A mark can only reject a candidate, and take
traffic from the revision that leaves. It names its attempt, so one that is left behind has no effect.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Literal
from urllib.parse import parse_qsl, urlencode

from gitops_rollout.api.json_values import Json, at, text
from gitops_rollout.api.text.controls import single_line

MARK = "gitops-rollout.io/emergency-stop"
_MAX_REASON = 300
Why = Literal["aborted", "failed", "unhealthy", "traffic", "rollback"]
"""A person, a check or its pods have rejected the candidate. With `traffic`, it only loses traffic.

With `rollback`, the candidate is a former stable revision, and gains traffic.
"""
_BY_PRECEDENCE: tuple[Why, ...] = ("aborted", "failed", "unhealthy", "traffic", "rollback")


@dataclass(frozen=True, slots=True, kw_only=True)
class EmergencyStop:
    workload: str
    revision: str
    attempt: int
    seq: int
    """The workload's last commit that was known."""
    why: Why
    reason: str = ""
    weight: int = 100
    """The percentage of the traffic that it has left to the revision that leaves."""
    is_failing: bool = False
    """As in `Abort`."""

    @property
    def rejects(self) -> bool:
        return self.why not in ("traffic", "rollback")

    @property
    def is_rollback(self) -> bool:
        return self.why == "rollback"

    @property
    def candidate_limit(self) -> int:
        """Return the highest percentage of the traffic that the candidate may have."""
        return 100 if self.is_rollback else self.weight

    def is_pending(self, *, seq: Json, attempt: Json, candidate: Json, offered: Json) -> bool:
        """Return whether a rollout file with these fields has yet to record it."""
        if (attempt or 0) != self.attempt or self.revision not in (candidate, offered):
            return False
        return (self.rejects and offered is not None) or (isinstance(seq, int) and seq <= self.seq)

    @property
    def mark(self) -> str:
        """Return the annotation's value, which needs no quoting inside JSON."""
        fields = {"workload": self.workload, "revision": self.revision, "attempt": self.attempt}
        fields |= {"seq": self.seq, "why": self.why, "weight": self.weight}
        if self.is_failing:
            fields["failing"] = "true"
        if self.reason:
            fields["reason"] = self.reason[:_MAX_REASON]
        return urlencode(fields, errors="replace")


def read_mark(live: Json) -> EmergencyStop | None:
    """Return the stop that a live object is marked with; None if it has no valid mark."""
    fields = dict(parse_qsl(text(at(live, "metadata", "annotations", MARK))))
    why = next((why for why in _BY_PRECEDENCE if why == fields.get("why")), None)
    if why is None:
        return None
    try:
        return EmergencyStop(
            workload=fields["workload"],
            revision=fields["revision"],
            attempt=int(fields["attempt"]),
            seq=int(fields["seq"]),
            why=why,
            reason=single_line(fields.get("reason", ""))[:_MAX_REASON],
            weight=max(0, min(100, int(fields["weight"]))),
            is_failing=fields.get("failing") == "true",
        )
    except KeyError, ValueError:
        return None


def read_marks(objects: Iterable[object]) -> tuple[EmergencyStop, ...]:
    marks = (read_mark(live) for live in objects if isinstance(live, dict))
    return tuple(dict.fromkeys(filter(None, marks)))


def combine_stops(stops: Iterable[EmergencyStop | None]) -> EmergencyStop | None:
    """Combine the stops of one attempt into the one that goes furthest."""
    found = sorted(filter(None, stops), key=lambda stop: _BY_PRECEDENCE.index(stop.why))
    if not found:
        return None
    # A rollback moves traffic the other way, and ends if its own pods fail.
    weight = min(stop.weight for stop in found if stop.is_rollback == found[0].is_rollback)
    return replace(found[0], weight=weight, is_failing=any(stop.is_failing for stop in found))
