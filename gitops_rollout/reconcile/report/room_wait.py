"""Describe a wait for room once, for the status, dashboard, pull request and metrics. No I/O."""

from dataclasses import dataclass
from enum import StrEnum
from textwrap import shorten

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.postponement import Postponement
from gitops_rollout.planner.state.room import MAX_SCHEDULER_MESSAGE, Shortage
from gitops_rollout.planner.state.room_use import RoomCheck
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.report.outline import RevisionOutline
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.source.lint.capacity import NO_SURGE, WITH_DOWNTIME

MAX_MESSAGE = MAX_SCHEDULER_MESSAGE
_WORDING = {
    Shortage.UNKNOWN: ("is short of {amount}", "free or add nodes that fit its pods, or raise their quota"),
    Shortage.NODES_FULL: ("is short of {amount}", "free or add nodes that fit its pods"),
    Shortage.NO_MATCHING_NODE: (
        "matches no node",
        "correct its nodeSelector, affinity or tolerations, or add a node that matches",
    ),
    Shortage.QUEUE_FULL: (
        "is held by its queue or quota",
        "raise the limit of that queue or quota, or stop other pods that count against it",
    ),
    Shortage.NODE_COMING: ("waits for a new node", "no action is needed: a node autoscaler is adding one"),
}
"""The headline, after the role, and the remedy of each cause."""


class RoomStage(StrEnum):
    """The pods are pending, withdrawn until a later try, or withdrawn until other rollouts have ended."""

    PENDING = "pending"
    POSTPONED = "postponed"
    QUEUED = "queued"
    HELD = "held"
    """They are not created, and no pod stops for them, because they would get no room."""


@dataclass(frozen=True, slots=True)
class RoomWait:
    """The pods of stable or the candidate that have found no room."""

    role: str
    stage: RoomStage
    gpus: int
    """The GPUs that these pods request."""
    message: str
    """The words of the scheduler, queue or quota."""
    since: str
    remedy: str
    behind: tuple[str, ...] = ()
    """The rollouts that have their turn first."""
    cause: Shortage = Shortage.UNKNOWN
    is_forecast: bool = False
    """Whether a gate is held before the pods exist."""

    @property
    def awaited(self) -> str:
        """Complete "waiting for …"."""
        if self.stage is RoomStage.QUEUED:
            return f"its turn after {first_few(self.behind)}" if self.behind else "its turn"
        return "room"

    @property
    def shortage(self) -> str:
        if self.is_forecast:
            return "stable keeps its pods" if self.stage is RoomStage.HELD else "its next step is held"
        headline, _ = _WORDING[self.cause]
        return f"{self.role} {headline.format(amount=plural(self.gpus, 'GPU') if self.gpus else 'room')}"

    def to_json(self) -> Object:
        return {
            "role": self.role,
            "stage": self.stage.value,
            "gpus": self.gpus,
            "message": self.message,
            "since": self.since,
            "remedy": self.remedy,
            "behind": [*self.behind],
            "cause": self.cause.value,
        }


def find_room_wait(report: WorkloadReport) -> RoomWait | None:
    """Return the wait to show. There is none while stopping pods are about to make room."""
    state = report.state
    if state is None:
        return None
    waits = {name: wait for name, wait in report.seen.capacity_waits.items() if not wait.stopping_pods}
    record = state.postponed
    if state.offered is not None and not state.is_postponed and (wait := waits.get(state.offered)):
        role = "candidate"
        since = record.since if record else state.waiting_since or wait.since
        _, remedy = _WORDING[wait.shortage]
        if wait.shortage not in (Shortage.NO_MATCHING_NODE, Shortage.NODE_COMING):
            remedy += _suggest_capacity(report, state)
    elif (wait := waits.get(state.stable)) and not wait.starting_pods:  # an abort starts its pods in rounds
        role = "stable"
        since = wait.since
        _, remedy = _WORDING[wait.shortage]
    elif record is not None and state.is_postponed and not record.unjudged:
        return _describe_postponement(report, record)
    elif report.hold is not None and report.hold.kind is HoldKind.ROOM:
        return _describe_hold(report, state, report.hold)
    else:
        return None
    message = shorten("".join(char if char.isprintable() else " " for char in wait.message), MAX_MESSAGE)
    since = since or state.since.changed
    if wait.freed_by:
        remedy = f"no action is needed: it gets the GPUs of {first_few(wait.freed_by)} after a drain"
    return RoomWait(role, RoomStage.PENDING, wait.gpus, message, since, remedy, wait.freed_by, wait.shortage)


def _describe_hold(report: WorkloadReport, state: State, hold: Hold) -> RoomWait:
    """Describe a gate that stays closed, for other rollouts or for a cause that a person must remove."""
    since = max(state.since.changed, format_timestamp(report.waits_since) if report.waits_since else "")
    if not hold.remedy or report.room.check is RoomCheck.CONTESTED:
        stage = RoomStage.QUEUED
        remedy = "no action is needed: it goes on when the other rollouts' pods have a node or have given way"
    else:
        stage = RoomStage.HELD
        remedy = f"{hold.remedy[0].lower()}{hold.remedy[1:]}"
    message = report.room.obstacle or "other rollouts need the same GPUs"
    behind = () if hold.remedy else hold.subject
    return RoomWait(
        "candidate", stage, 0, message, since, remedy, behind, report.room.shortage, is_forecast=True
    )


def _describe_postponement(report: WorkloadReport, record: Postponement) -> RoomWait:
    behind = report.hold.subject if report.hold and report.hold.kind is HoldKind.CAPACITY else ()
    stage = RoomStage.POSTPONED
    # No node is coming for pods that were withdrawn.
    cause = (
        Shortage.NODES_FULL
        if record.shortage is Shortage.NODE_COMING
        else record.shortage or Shortage.UNKNOWN
    )
    _, make_room = _WORDING[cause]
    if record.causedOutage:
        remedy = f"{make_room}, then merge its new gate. Nothing served during the last try"
    elif record.retryAt and not behind:
        remedy = f"{make_room}. It tries again at {record.retryAt}, or when you retry it"
    else:
        stage = RoomStage.QUEUED
        remedy = "no action is needed: it resumes when the rollouts ahead of it have ended"
    return RoomWait("candidate", stage, record.gpus, record.message, record.since, remedy, behind, cause)


def _suggest_capacity(report: WorkloadReport, state: State) -> str:
    """Suggest a `capacity` that needs fewer GPUs, if there is one."""
    capacity = state.accepted.parsed_policy.capacity
    if not is_parallel(state.strategy) or capacity.accepts_downtime or state.autoscaling is not None:
        return ""
    components = report.outline.revisions.get(state.stable, RevisionOutline()).components
    if any(component.replicas == 1 and component.gpus_per_replica for component in components):
        return f". Or accept downtime, with `{WITH_DOWNTIME}`"
    return "" if capacity.forbids_surge else f". Or let stable give up a replica first, with `{NO_SURGE}`"
