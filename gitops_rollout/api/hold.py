"""The reason why a rollout may not take its next step, although that step is due."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum


class HoldKind(StrEnum):
    """The causes of a hold. If several apply, the first is reported. The values appear in JSON output."""

    FREEZE = "Freeze"
    WINDOW = "Window"
    STABLE_NEEDED = "StableNeeded"
    """A user must make a change before stable's pods may go."""
    POLICY_NOT_ATTACHED = "PolicyNotAttached"
    """A gateway's policy, such as authentication, does not apply to a generated object yet."""
    POLICY_UNREADABLE = "PolicyUnreadable"
    SPEC_REFUSED = "SpecRefused"
    """The spec is invalid, unreadable or missing, so no step is taken without a merge."""
    REJECTED = "Rejected"
    """The revision has the values that an abort or a rollback in this pipeline has rejected."""
    ENVIRONMENT = "Environment"
    DRY_RUN_REFUSED = "DryRunRefused"
    DRY_RUN_PENDING = "DryRunPending"
    CONTROLLER = "Controller"
    CAPACITY = "Capacity"
    """Its pods found no room. It waits for the rollouts in `subject`, or else `until` its next try."""
    ROOM = "Room"
    """The GPUs that a serving pod frees might not reach its successor."""
    QUEUE = "Queue"
    SYNC = "Sync"
    """Under Manual proof, the route that takes a revision's last traffic may not be in effect yet."""
    OTHER = "Other"
    CLUSTER_UNREACHABLE = "ClusterUnreachable"
    SOURCE_UNREADABLE = "SourceUnreadable"
    OUTPUT_UNAVAILABLE = "OutputUnavailable"
    FREED_ROOM = "FreedRoom"
    """The rollouts in `subject` are freeing room for its pending pods. This holds deadlines, but no gate."""


@dataclass(frozen=True, slots=True)
class Hold:
    """One reason to wait. Decisions and advice depend on `kind`, never on `message`."""

    kind: HoldKind
    message: str
    """The text for people, worded to follow "waits for". It contains names that users chose."""
    subject: tuple[str, ...] = ()
    """The names of the freezes, workloads, pipelines or objects that the rollout waits for."""
    until: datetime | None = None
    """When the hold ends by itself. None if that is unknown."""
    remedy: str = ""
    """The action that ends the hold, or "" if nobody needs to act."""

    def __str__(self) -> str:
        return self.message


def first_hold(holds: Iterable[Hold | None]) -> Hold | None:
    """Return the hold to report, or None if there is none."""
    return min(filter(None, holds), key=lambda hold: _ORDER.index(hold.kind), default=None)


_ORDER = tuple(HoldKind)
