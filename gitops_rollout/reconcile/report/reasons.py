"""The states of a workload, and the table that says how each one is displayed.

Scripts match on the values of `Reason`, so they are stable; messages may change. Statuses, rows and metrics
hold the plain value, because an enum member has another `repr`, and YAML's safe dumper refuses it. So compare
their reasons with `==`, not with `is`.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Flag, StrEnum, auto
from typing import Literal, NamedTuple


class Reason(StrEnum):
    """The state of a workload. `api/codes.toml` explains each one."""

    STABLE = "Stable"
    PASS_DUE = "PassDue"  # noqa: S105
    WAITING_FOR_GATE = "WaitingForGate"
    SOAKING = "Soaking"
    WAITING_FOR_PROOF = "WaitingForProof"
    WAITING_FOR_ROOM = "WaitingForRoom"
    WAITING_FOR_CHECK = "WaitingForCheck"
    FOLLOWING = "Following"
    CLOSED = "Closed"
    ATTACHING = "Attaching"
    DRAINING = "Draining"
    TRAFFIC_REFUSED = "TrafficRefused"
    SUSPENDED = "Suspended"
    PAUSED_BY_PARTITION = "PausedByPartition"
    NOTHING_RUNS = "NothingRuns"
    DECLINED = "Declined"
    PROGRESS_DEADLINE_EXCEEDED = "ProgressDeadlineExceeded"
    ROLLING_BACK = "RollingBack"
    FAILED = "Failed"
    ABORTED = "Aborted"
    HELD = "Held"
    REPLICAS_KEPT = "ReplicasKept"
    REFUSED = "Refused"
    WITHDRAWING = "Withdrawing"
    DELETION_HELD = "DeletionHeld"
    KEPT = "Kept"
    GONE = "Gone"
    BLOCKED = "Blocked"


class Health(StrEnum):
    """The health of a workload, the most urgent first."""

    FAILED = "failed"
    WARNING = "warning"
    NEEDS_APPROVAL = "needs-approval"
    PROGRESSING = "progressing"
    PAUSED = "paused"
    HEALTHY = "healthy"

    @property
    def label(self) -> str:
        """Return its name for people, such as `Needs approval`."""
        return self.value.replace("-", " ").capitalize()

    @property
    def rank(self) -> int:
        """Return the sort key that puts failures first."""
        return list(Health).index(self)


class Trait(Flag):
    """The properties that several states share."""

    NONE = 0
    AT_REST = auto()  # the Progressing condition is False
    NEEDS_USER = auto()  # the dashboard counts it as waiting for a user, even without an open gate
    ENDS_WAIT = auto()  # the `wait` command gives up, because only a user can continue the rollout
    SHOWS_SIZE = auto()  # the message also says how much of the workload is on the candidate
    NO_START_TIME = auto()  # it begins without a commit by the service
    WARNING_EVENT = auto()  # its Kubernetes Event is a warning, even if the rollout is not stalled
    SILENT = auto()  # it ends by itself, so it causes no notification unless pods or checks fail
    REPORTS_FAILURE = auto()  # its own notification already reports a failure


class Wait(NamedTuple):
    """The fields of a `Waiting` that depend on the state."""

    what: str
    who: str
    how: str = ""
    command: str = ""


@dataclass(frozen=True, slots=True)
class Display:
    """How one state is displayed. `workload_status` fills in the placeholders of `message` and `wait`."""

    message: str
    health: tuple[Health, str] | None = None
    """The health and its cause if nothing worse is seen. None if `health.diagnose` has to work them out."""
    wait: Wait | Literal["gate", "proof", "check", "hold", "room"] | None = None
    """The wait, or the part of the report that describes it. None if the state is not a wait."""
    traits: Trait = Trait.NONE


SERVICE = "the service"
"""The `who` of a wait that ends without any user's action."""
SPEC_OWNER = "the spec's owner"
_NEXT_PASS = Wait("the next pass", SERVICE, command="{once}")
_FIX_OR_RETRY = Wait("another revision in the source", SPEC_OWNER, "merge a fix", "{retry}")

DISPLAYS: Mapping[str, Display] = {
    Reason.STABLE: Display(
        "all replicas are set to {stable}", health=(Health.HEALTHY, "stable"), traits=Trait.AT_REST
    ),
    Reason.PASS_DUE: Display("the next pass: {change}", wait=_NEXT_PASS, traits=Trait.NO_START_TIME),
    Reason.WAITING_FOR_GATE: Display(
        "step {gate} of {offered} needs approval", wait="gate", traits=Trait.NEEDS_USER | Trait.SHOWS_SIZE
    ),
    Reason.SOAKING: Display(
        "{offered} is soaking at step {step}",
        wait=Wait("the soak of step {step} (until {until})", SERVICE),
        traits=Trait.SHOWS_SIZE | Trait.SILENT,
    ),
    Reason.WAITING_FOR_PROOF: Display(
        "{offered} waits for {missing_proof}", wait="proof", traits=Trait.SHOWS_SIZE | Trait.SILENT
    ),
    Reason.WAITING_FOR_ROOM: Display("the rollout waits for {room}", wait="room"),
    Reason.WAITING_FOR_CHECK: Display(
        "{offered} waits for {checks}", wait="check", traits=Trait.NEEDS_USER | Trait.SHOWS_SIZE
    ),
    Reason.FOLLOWING: Display(
        "{offered} continues with step {gate} in the next pass",
        health=(Health.PROGRESSING, "continues in the next pass"),
        wait=_NEXT_PASS,
        traits=Trait.SILENT,
    ),
    Reason.CLOSED: Display("{offered} waits: {hold}", wait="hold", traits=Trait.SHOWS_SIZE | Trait.SILENT),
    Reason.ATTACHING: Display(
        "its route changes when {route_trigger}; {stable} serves{obstacle}",
        health=(Health.PROGRESSING, "changing its route"),
        wait="gate",
        traits=Trait.NEEDS_USER,
    ),
    Reason.DRAINING: Display(
        "{draining} gets no new requests; its pods stop when they have drained",
        health=(Health.PROGRESSING, "draining requests"),
        wait="gate",
        traits=Trait.NEEDS_USER | Trait.SILENT,
    ),
    Reason.TRAFFIC_REFUSED: Display(
        "{offered} waits: its traffic cannot be split; see the warning",
        health=(Health.WARNING, "traffic cannot be split"),
        wait=Wait("the policy", "the policy's owner", "change it as the warning says"),
        traits=Trait.WARNING_EVENT,
    ),
    Reason.SUSPENDED: Display(
        "{offered} is suspended by its policy",
        health=(Health.PAUSED, "suspended by its policy"),
        wait=Wait("its policy", "the policy's owner", "set suspend: false"),
    ),
    Reason.PAUSED_BY_PARTITION: Display(
        "a partition or a pause in the spec holds {offered} back",
        health=(Health.PAUSED, "paused by its spec"),
        wait=Wait("the source", SPEC_OWNER, "lower the partition, or end the pause"),
        traits=Trait.SHOWS_SIZE,
    ),
    Reason.NOTHING_RUNS: Display(
        "{offered} cannot be verified while the workload has no replicas",
        health=(Health.PAUSED, "scaled to zero; the rollout waits"),
        wait=Wait("replicas", SPEC_OWNER, "scale it up"),
    ),
    Reason.DECLINED: Display(
        "the next step of {offered} was declined",
        health=(Health.WARNING, "declined; retry or abort it"),
        wait=Wait("a retry or an abort", SPEC_OWNER, "{abort}", "{retry}"),
        traits=Trait.NEEDS_USER | Trait.ENDS_WAIT | Trait.SHOWS_SIZE,
    ),
    Reason.PROGRESS_DEADLINE_EXCEEDED: Display(
        "{offered} is stuck: {gate} waits for {missing_proof}", wait="proof", traits=Trait.REPORTS_FAILURE
    ),
    Reason.ROLLING_BACK: Display(
        "returning from {candidate} to {stable}{obstacle}",
        health=(Health.WARNING, "returning to stable"),
        wait="gate",
        traits=Trait.NEEDS_USER | Trait.SHOWS_SIZE | Trait.WARNING_EVENT | Trait.REPORTS_FAILURE,
    ),
    Reason.FAILED: Display(
        "{stable} remains stable; {rejected} {failure}",
        wait=_FIX_OR_RETRY,
        traits=Trait.AT_REST | Trait.ENDS_WAIT | Trait.WARNING_EVENT | Trait.REPORTS_FAILURE,
    ),
    Reason.ABORTED: Display(
        "{rejected} was aborted; {stable} remains stable",
        health=(Health.WARNING, "aborted; the source still has this revision"),
        wait=_FIX_OR_RETRY,
        traits=Trait.AT_REST | Trait.ENDS_WAIT | Trait.WARNING_EVENT,
    ),
    Reason.HELD: Display(
        "a rollback keeps it on {stable} and overrides the source",
        health=(Health.WARNING, "rolled back; the source is overridden"),
        wait=Wait("another revision in the source", SPEC_OWNER, "merge a fix", "{resume}"),
        traits=Trait.AT_REST,
    ),
    Reason.REPLICAS_KEPT: Display(
        "{stable} serves; its replicas stay in Git until their handover is approved",
        wait="gate",
        traits=Trait.AT_REST | Trait.NEEDS_USER,
    ),
    Reason.REFUSED: Display(
        "its spec is refused; {stable} and the last accepted settings remain in effect",
        wait=Wait("a valid spec", SPEC_OWNER, "fix the file in the source"),
        traits=Trait.AT_REST | Trait.ENDS_WAIT | Trait.NO_START_TIME | Trait.REPORTS_FAILURE,
    ),
    Reason.WITHDRAWING: Display(
        "its spec was removed from the source; deleting it needs approval",
        health=(Health.PROGRESSING, "being deleted"),
        wait="gate",
        traits=Trait.NEEDS_USER,
    ),
    Reason.DELETION_HELD: Display(
        "its spec is not in the source, and deletions are held; {stable} stays",
        health=(Health.WARNING, "missing from the source; deletion is held"),
        wait=Wait("the source", SPEC_OWNER, "fix or restore its file"),
        traits=Trait.AT_REST | Trait.NO_START_TIME,
    ),
    Reason.KEPT: Display(
        "its spec was removed from the source; its policy keeps {stable} running",
        health=(Health.HEALTHY, "removed from the source, and kept"),
        traits=Trait.AT_REST,
    ),
    Reason.GONE: Display("it was removed", health=(Health.HEALTHY, "deleted"), traits=Trait.AT_REST),
    Reason.BLOCKED: Display(
        "it gets no commits and no gates until the problem is fixed",
        wait=Wait("a repair", "the owner of the output branch", "follow the message that blocks it"),
        traits=Trait.AT_REST | Trait.ENDS_WAIT | Trait.NO_START_TIME | Trait.REPORTS_FAILURE,
    ),
}


def reasons_with(trait: Trait) -> frozenset[str]:
    return frozenset(reason.value for reason in Reason if trait in DISPLAYS[reason].traits)
