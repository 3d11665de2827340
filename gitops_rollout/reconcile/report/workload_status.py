"""Turn a workload's report into the status that users see. No I/O.

`status_of` picks a `Reason`, and fills in the message and the wait from its row in `reasons.DISPLAYS`. It
adds the Ready, Progressing and Stalled conditions that Kubernetes tools expect. A rollout that is waiting for
approval is Ready=True, because nothing is wrong.
"""

from dataclasses import dataclass, replace
from enum import StrEnum
from typing import assert_never

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.gates.text.external_checks_section import report_command
from gitops_rollout.output.gates.text.rollback_notice import describe_failure
from gitops_rollout.planner.phases.timing import waking_deadline
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.planner.state.gate import COMPLETE, DRAINED, REPLICAS, is_cleanup
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.quiet_steps import describe_quiet_steps
from gitops_rollout.planner.state.suggested_commands import suggest_approval, suggest_retry
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.strategies.candidate_size import describe_candidate_size
from gitops_rollout.planner.traffic.rounds import finishes_round
from gitops_rollout.reconcile.report.conditions import (
    Condition,
    blames_check,
    describe_unproven,
    detailed_conditions,
    inspection_command,
    unproven_findings,
)
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.reasons import (
    DISPLAYS,
    SERVICE,
    SPEC_OWNER,
    Display,
    Reason,
    Trait,
    Wait,
)
from gitops_rollout.reconcile.report.room_wait import RoomStage, RoomWait, find_room_wait
from gitops_rollout.workloads.registry import kind_named, workload_ref

_REVIEWER = "a reviewer of the output branch"
_HOLD_OWNERS = {
    HoldKind.FREEZE: "the freeze's owner",
    HoldKind.QUEUE: "the reviewers of their gates",
    HoldKind.DRY_RUN_REFUSED: SPEC_OWNER,
    HoldKind.SPEC_REFUSED: SPEC_OWNER,
    HoldKind.POLICY_NOT_ATTACHED: "the owner of that policy",
    HoldKind.DRY_RUN_PENDING: SERVICE,
    HoldKind.ROOM: "the cluster's operator",
    HoldKind.OUTPUT_UNAVAILABLE: "the owner of the output branch",
}
"""The person or system that can end each kind of hold."""
_HOLDS_WITH_SEPARATE_REMEDY = (
    HoldKind.FREEZE,
    HoldKind.DRY_RUN_REFUSED,
    HoldKind.ENVIRONMENT,
    HoldKind.REJECTED,
)
"""The messages of these holds name only the cause, so the status shows their remedy as well."""
_OPT_OUT_HELD = Display(
    "no RevisionRollout names it, but it cannot opt out yet; {stable} stays",
    wait=Wait("its opt-out", SPEC_OWNER, "follow the message OPT_OUT_HELD"),
)


class Tense(StrEnum):
    """Whether a report describes the past, a prediction or the present."""

    DID = "did"
    """A pass ran, and its changes are pushed (`once`, `run`)."""
    WOULD = "would"
    """A dry run, worded as if its changes were pushed (`plan`)."""
    IS = "is"
    """The current state, from a dry run whose changes are shown as still pending (`status`)."""


@dataclass(frozen=True, slots=True)
class Waiting:
    """The cause of a workload's wait, and the way to unblock it."""

    what: str
    """The thing being waited for, such as `gate 25%`."""
    since: str
    """When the wait began, in RFC 3339; empty if unknown."""
    who: str
    """The person or system that can end the wait."""
    how: str
    """Instructions for unblocking it; may be empty."""
    command: str
    """A shell command that unblocks or aborts it; may be empty."""
    back: str = ""
    """The command that aborts the rollout in progress, unless `how` or `command` already is that command."""

    @property
    def with_abort_hint(self) -> str:
        """Return the one-line description, including the abort command."""
        return f"{self}; to abort: {self.back}" if self.back else str(self)

    def __str__(self) -> str:
        since = f" since {self.since}" if self.since else ""
        if self.who == SERVICE:
            return f"waits for {self.what}{since}; no action is needed"
        remedies = ", or ".join(
            f"run {remedy}" if remedy.startswith("gitops-rollout ") else remedy
            for remedy in (self.how, self.command)
            if remedy
        )
        return f"waits for {self.what}{since}; {remedies or f'ask {self.who}'}"


@dataclass(frozen=True, slots=True)
class WorkloadStatus:
    """The user-facing status of a workload."""

    reason: str
    """The value of a `Reason`."""
    message: str
    conditions: tuple[Condition, ...]
    waiting: Waiting | None


def status_of(report: WorkloadReport, tense: Tense = Tense.DID, options: str = "") -> WorkloadStatus:
    """Compute a workload's status. Every status display uses this function, so they all agree.

    `options` are the command-line options that select the pipeline. They are added to suggested commands.
    """
    reason, message = _reason_and_message(report, tense)
    stalled = reason == Reason.BLOCKED or bool(report.problems) or bool(report.stuck)
    progressing = Trait.AT_REST not in DISPLAYS[reason].traits
    is_waiting_to_start = report.state is None and report.hold is not None
    summary = {
        "Ready": not stalled and not is_waiting_to_start,
        "Progressing": progressing,
        "Stalled": stalled,
    }
    conditions = [Condition(name, str(holds), reason.value, message) for name, holds in summary.items()]
    return WorkloadStatus(
        reason=reason.value,
        message=message,
        conditions=(*conditions, *detailed_conditions(report)),
        waiting=_describe_wait(report, reason, options),
    )


def _reason_and_message(report: WorkloadReport, tense: Tense) -> tuple[Reason, str]:
    state = report.state
    if report.due is not None:
        return Reason.BLOCKED, "its rollback is recorded when the output branch can be written again"
    if report.blocked:
        return Reason.BLOCKED, DISPLAYS[Reason.BLOCKED].message
    if tense is Tense.IS and (report.change_summary or report.removed):
        change = report.shown_change or "remove it"
        return Reason.PASS_DUE, DISPLAYS[Reason.PASS_DUE].message.format(change=change)
    if state is None:
        return _explain_unpublished(report)
    reason = _published_reason(report, state)
    is_new = report.change_summary and report.previous_state is None
    if tense is Tense.WOULD and reason == Reason.STABLE and is_new:
        return reason, f"not published yet: all replicas start on {_display_name(report, state.stable)}"
    diversion = "; stable is down, so the candidate has all traffic" if state.published.diverted else ""
    return reason, _message_for_reason(reason, report, state) + diversion + _describe_deferred_hold(
        report, state
    )


def _explain_unpublished(report: WorkloadReport) -> tuple[Reason, str]:
    if report.problems:
        return Reason.REFUSED, "its spec is refused, so it is not published"
    if report.removed:
        return Reason.GONE, DISPLAYS[Reason.GONE].message
    if report.hold is not None:
        return Reason.CLOSED, f"its first publication waits: {report.hold}"
    return Reason.REFUSED, "it was never accepted"


def _published_reason(report: WorkloadReport, state: State) -> Reason:
    """Return the reason code of a published workload."""
    if state.withdraw is not None:
        is_held = any(note.code == "DELETION_HELD" for note in report.notes)
        return Reason.DELETION_HELD if is_held else Reason.WITHDRAWING
    if state._has_recorded_abort:
        return Reason.ROLLING_BACK
    if _waits_only_for_room(report, state):
        return Reason.WAITING_FOR_ROOM
    match state.phase:
        case RolloutPhase.IDLE:
            return _rejection_reason(state) or _idle_reason(report, state)
        case RolloutPhase.OFFERED | RolloutPhase.ROLLING_OUT | RolloutPhase.REPLACING:
            return _rejection_reason(state) or _rollout_reason(report, state)
        case RolloutPhase.ROLLING_BACK:
            return Reason.ROLLING_BACK
        case _:
            assert_never(state.phase)


def _rejection_reason(state: State) -> Reason | None:
    if state.rejected is None:
        return None
    return {"declined": Reason.DECLINED, "failed": Reason.FAILED}.get(state.rejected.why, Reason.ABORTED)


def _idle_reason(report: WorkloadReport, state: State) -> Reason:
    """Return the reason between rollouts, when a gate may be due for the route or the replica counts."""
    note_codes = {note.code for note in report.notes}
    rows = (
        *_hold_rows(report),
        *_gate_rows(report),
        (bool(report.problems), Reason.REFUSED),
        ("DELETION_HELD" in note_codes, Reason.DELETION_HELD),
        ("KEPT" in note_codes, Reason.KEPT),  # its spec was removed, but its policy keeps it running
        (state.is_unjudged, Reason.ROLLING_BACK),
        (state.is_postponed, Reason.WAITING_FOR_ROOM),  # the next pass offers it again
        (state.held is not None, Reason.HELD),  # a rollback command overrides the source
    )
    return next((reason for matches, reason in rows if matches), Reason.STABLE)


def _rollout_reason(report: WorkloadReport, state: State) -> Reason:
    """Return the reason while a revision is offered. The first matching row wins."""
    rows = (
        (_is_suspended(report, state), Reason.SUSPENDED),
        *_hold_rows(report),
        (state.is_draining, Reason.DRAINING),
        (any(note.code == "TRAFFIC_REFUSED" for note in report.notes), Reason.TRAFFIC_REFUSED),
        *_gate_rows(report),
        # No gate is due: its size is unknown, the workload has no replicas, or the source holds it back.
        (report.awaits_counts, Reason.WAITING_FOR_PROOF),
        (not _has_replicas(report.key, state), Reason.NOTHING_RUNS),
    )
    return next((reason for matches, reason in rows if matches), Reason.PAUSED_BY_PARTITION)


def _is_suspended(report: WorkloadReport, state: State) -> bool:
    return state.accepted.parsed_policy.suspend and not _finishes_round(report, state)


def _finishes_round(report: WorkloadReport, state: State) -> bool:
    """Return whether a gate is due in the middle of a round, which no hold stops."""
    kind = kind_named(report.key.kind)
    return kind is not None and finishes_round(kind.under(state.strategy), state, report.gate)


def _describe_deferred_hold(report: WorkloadReport, state: State) -> str:
    """Return a message suffix if the rollout will hold after its round."""
    if _finishes_round(report, state) and state.accepted.parsed_policy.suspend:
        return "; it finishes this round, and is then suspended by its policy"
    hold = report.deferred_hold
    return f"; it finishes this round, and then waits for {hold}" if hold is not None else ""


def _hold_rows(report: WorkloadReport) -> tuple[tuple[bool, Reason], ...]:
    """List the reasons that come before the next step: a hold, a soak or a change of the route."""
    return (
        (bool(report.closed), Reason.CLOSED),  # a freeze, a window or another rollout holds the gate
        (report.gate_from is not None, Reason.SOAKING),
        (report.gate is not None and bool(report.gate.route_digest), Reason.ATTACHING),
    )


def _gate_rows(report: WorkloadReport) -> tuple[tuple[bool, Reason], ...]:
    """List the reasons why a due gate has not been taken."""
    return (
        (bool(report.stuck), Reason.PROGRESS_DEADLINE_EXCEEDED),
        (bool(report.awaited_checks), Reason.WAITING_FOR_CHECK),
        (bool(report.unproven), Reason.WAITING_FOR_PROOF),
        # The next gate removes the replica counts from Git, leaving them to the cluster.
        (report.gate is not None and report.gate.step == REPLICAS, Reason.REPLICAS_KEPT),
        (report.follows, Reason.FOLLOWING),  # the gate is automatic, so the next pass takes the step
        (report.gate is not None, Reason.WAITING_FOR_GATE),
    )


def _waits_only_for_room(report: WorkloadReport, state: State) -> bool:
    """Return whether a rollout lacks room, and no gate, other hold or troubled rollback matters more."""
    is_held = report.hold is not None and report.hold.kind is HoldKind.ROOM
    is_next = any(wait.freed_by for wait in report.seen.capacity_waits.values())
    if not (state.lacks_room or is_held or is_next) or find_room_wait(report) is None:
        return False
    if state.rejected or report.gate_branch or report.stuck or _is_suspended(report, state):
        return False
    if state.postponed is None or not state.is_postponed:
        return state.offered is not None
    if state.postponed.causedOutage or any(note.code == "ROLLBACK_STUCK" for note in report.notes):
        return False
    return report.hold.kind is HoldKind.CAPACITY if report.hold else not report.awaited_checks


def _display_name(report: WorkloadReport, revision: str | None) -> str:
    """Return a revision's display name, or just its id if it is not recorded."""
    return report.revision_names.get(revision or "", revision or "nothing")


def _choose_display(report: WorkloadReport, reason: Reason) -> Display:
    if report.due is not None:
        return replace(
            DISPLAYS[reason], wait=Wait("Git", "the owner of the output branch", report.due.advice)
        )
    blames_spec = reason in (Reason.REFUSED, Reason.WITHDRAWING, Reason.DELETION_HELD)
    return _OPT_OUT_HELD if blames_spec and report._is_opt_out_held else DISPLAYS[reason]


def _message_for_reason(reason: Reason, report: WorkloadReport, state: State) -> str:
    """Build the message for a reason code, naming the revisions involved."""
    display = _choose_display(report, reason)
    gate = report.gate.step if report.gate else ""
    template, missing_proof = display.message, describe_unproven(report)
    if reason == Reason.WAITING_FOR_GATE and report._is_merge_refused:
        template = "the forge refuses to merge step {gate} of {offered}"
    elif reason == Reason.WAITING_FOR_GATE and gate == COMPLETE:
        template = "all replicas are set to {offered}; it becomes stable when you confirm that they run it"
    elif reason == Reason.SOAKING and gate == COMPLETE and state.cleans_up_at_deadline:
        template = "{offered} serves all traffic, and becomes stable when the old pods have had time to stop"
    is_automatic = report.follows or missing_proof
    room = find_room_wait(report)
    message = template.format(
        draining=_display_name(report, state.draining_revision),
        stable=_display_name(report, state.stable),
        candidate=_display_name(report, state.candidate),
        offered=_display_name(report, state.offered or state.candidate or state.stable),
        rejected=_display_name(report, state.rejected.revision if state.rejected else None),
        step=state.published.step,
        gate=gate,
        hold=report.closed,
        room=f"{room.awaited}: {room.shortage} ({room.message})" if room else "",
        failure=_why_failed(state),
        checks=_describe_awaited_checks(report),
        missing_proof=missing_proof,
        obstacle=f"; waiting for {missing_proof}" if missing_proof else "",
        route_trigger="the cluster is ready for it" if is_automatic else "its gate is approved",
    )
    if reason == Reason.STABLE and state.quietSteps:
        return f"{message} ({describe_quiet_steps(state.quietSteps)})"
    if Trait.SHOWS_SIZE in display.traits:
        message += _candidate_size_suffix(report, state)
    if stopped := _list_stopped_planners(state):
        message += f"; the planner of {first_few(stopped)} is stopped meanwhile"
    return message + _describe_waking(report, state)


def _describe_waking(report: WorkloadReport, state: State) -> str:
    """Return a message suffix that says when stable starts instead of a woken workload's new revision."""
    kind = kind_named(report.key.kind) if state.is_waking else None
    deadline = kind and waking_deadline(kind.under(state.strategy), state, report.gate)
    return f"; nothing runs, so stable starts instead at {format_timestamp(deadline)}" if deadline else ""


def _list_stopped_planners(state: State) -> list[str]:
    """Return the graphs that have workers, and whose planner is stopped so that it does not undo a step."""
    return [
        graph
        for graph, records in state.planned.items()
        if any(record.held and record.target for record in records.values())
    ]


def _candidate_size_suffix(report: WorkloadReport, state: State) -> str:
    """Return a message suffix that says how many replicas are published as the candidate.

    The candidate may be an earlier revision than the one now offered.
    """
    candidate_size = describe_candidate_extent(report.key, state)
    if state.offered is None:
        remainder = f"{state.candidate} is still published for {candidate_size}"
        return f"; {remainder}" if candidate_size else ", which is published for all replicas"
    candidate_name = (
        "it" if state.phase is RolloutPhase.ROLLING_OUT else _display_name(report, state.candidate)
    )
    return f"; {candidate_name} is published for {candidate_size}" if candidate_size else ""


def _why_failed(state: State) -> str:
    rejected = state.rejected
    if rejected is None:
        return ""
    verb = "failed its check" if blames_check(rejected, state) else "failed:"
    return rejected.unhealthy or f"{verb} {describe_failure(rejected)}"


def describe_candidate_extent(key: WorkloadKey, state: State) -> str:
    """Describe how much is published as the candidate, such as `2 of 4 groups`; empty if nothing."""
    kind = kind_named(key.kind)
    return describe_candidate_size(kind.under(state.strategy), state) if kind is not None else ""


def _has_replicas(key: WorkloadKey, state: State) -> bool:
    """Return whether the workload has any replicas. For an unknown kind, assume that it has."""
    kind = kind_named(key.kind)
    if kind is None:
        return True
    controls = state.accepted.controls
    if state.candidate is None and not controls.get("floor") and not controls.get("paused"):
        # Nothing else withholds a first gate, so a graph's frontends do not count.
        return all(kind.under(Strategy.PARALLEL).counts(controls).values())
    return any(kind.under(state.strategy).counts(controls).values())


def may_end_early(state: State | None) -> bool:
    if state is None or state.since.clearSeconds or state.since.idle:
        return False
    policy = state.accepted.parsed_policy
    return (policy.step(state.published.step or "") or policy.steps[-1]).may_end_early(policy.proof)


def _describe_wait(report: WorkloadReport, reason: Reason, options: str) -> Waiting | None:
    """Describe what a workload is waiting for; None if `reason` is not a wait."""
    wait = _choose_display(report, reason).wait
    if wait is None:
        return None
    target = f"{workload_ref(report.key)}{options}"
    until = format_timestamp(report.gate_from) if report.gate_from else ""
    abort = f"gitops-rollout abort {target}"
    stopped = report.state and (report.state.rejected or report.state.postponed)
    retry = f"{suggest_retry(report.key, stopped.revision)}{options}" if stopped else ""
    if isinstance(wait, Wait):
        if reason == Reason.SOAKING and may_end_early(report.state):
            wait = wait._replace(what=f"{wait.what}, or once its checks have enough evidence")
        values = {
            "step": report.state.published.step if report.state else "",
            "until": until,
            "abort": abort,
            "once": f"gitops-rollout once{options}",
            "retry": retry,
            "resume": f"gitops-rollout resume {target}",
        }
        wait = wait if report.due else Wait(*(text.format(**values) for text in wait))
    elif wait == "room" and (room := find_room_wait(report)):
        wait = _waiting_for_room(room, retry)
    elif wait == "hold" or (report.hold and (report.gate is None or report.hold.kind is HoldKind.SYNC)):
        wait = _waiting_for_hold(report, until)
    elif wait == "check":
        wait = _waiting_for_check(report, target)
    # A gate that has no branch because proof is missing is waiting for that proof, not for a reviewer.
    elif wait == "proof" or (report.unproven and not report.gate_branch):
        wait = _waiting_for_proof(report, abort if report.can_abort else "")
    else:
        wait = _waiting_for_gate(report, options)
    back = abort if report.can_abort and abort not in (wait.command, wait.how) else ""
    return Waiting(**wait._asdict(), since=_waiting_since(report, reason), back=back)


def _waiting_for_proof(report: WorkloadReport, abort_command: str) -> Wait:
    """Describe a wait for observations of the cluster. `abort_command` is empty if nothing can be aborted."""
    failed = report.failed_checks
    if failed and abort_command:
        return Wait(f"the failed check {' and '.join(failed)}", SPEC_OWNER, "merge a fix", abort_command)
    what = "its checks" if any(fact.type is FactType.PASSED for fact in report.unproven) else "the cluster"
    if any(finding.is_forbidden for finding in unproven_findings(report)):
        how = "grant the permission that `gitops-rollout doctor` names"
        return Wait(what, "the cluster's operator", how, abort_command)
    if report.stuck:
        return Wait(what, "the cluster's operator", "fix the cause", abort_command)
    return Wait(what, SERVICE, inspection_command(report), abort_command)


def _waiting_for_room(room: RoomWait, retry: str) -> Wait:
    who = SERVICE if room.stage is RoomStage.QUEUED else "the cluster's operator"
    return Wait(room.awaited, who, room.remedy, retry if room.stage is RoomStage.POSTPONED else "")


def _waiting_for_check(report: WorkloadReport, command_target: str) -> Wait:
    what = _describe_awaited_checks(report)
    check = next((check for check in report.awaited_checks if not check.is_running), None)
    if check is None:
        return Wait(what, SERVICE)
    if check.is_probe:
        how = check.obstacle or "merge a fix"
        return Wait(what, SPEC_OWNER, how, report_command(check, command_target))
    return Wait(what, "your evaluation", command=report_command(check, command_target))


def _describe_awaited_checks(report: WorkloadReport) -> str:
    return " and ".join(
        f"a new verdict of the failed check {check.name}"
        if check.verdict
        else f"the verdict of check {check.name}"
        for check in report.awaited_checks
    )


def _waiting_for_hold(report: WorkloadReport, until: str) -> Wait:
    """Describe a wait for a gate that a hold keeps closed. `until` is when the soak has ended as well."""
    hold = report.hold or Hold(HoldKind.OTHER, report.closed, until=report.gate_from)
    if hold.until is not None and until:
        what = f"{hold} (until {until})"
        if hold.kind is HoldKind.SYNC and (deadline_hint := _describe_deadline(report)):
            what += f", then for gate {DRAINED}{deadline_hint}"
        return Wait(what, SERVICE)
    remedy = hold.remedy if hold.kind in _HOLDS_WITH_SEPARATE_REMEDY else ""
    return Wait(hold.message, _HOLD_OWNERS.get(hold.kind, "its owner"), remedy)


def _waiting_since(report: WorkloadReport, reason: Reason) -> str:
    """Return when the current wait began; empty if that is unknown.

    This is the start of the freeze, the time a gate became due, or the time of an observation. The default is
    the service's last commit for this workload.
    """
    last_commit_time = report.state.since.changed if report.state is not None else ""
    wait_start = format_timestamp(report.waits_since) if report.waits_since is not None else ""
    if reason == Reason.CLOSED:
        return wait_start
    if reason == Reason.WAITING_FOR_ROOM and (room := find_room_wait(report)):
        return room.since
    if reason == Reason.WAITING_FOR_PROOF:
        return next(
            (finding.since for finding in unproven_findings(report) if finding.since), last_commit_time
        )
    if reason == Reason.WAITING_FOR_GATE:
        # The gate could not open before it was due, nor before the last commit. These times sort as text.
        return max(wait_start, last_commit_time)
    return "" if Trait.NO_START_TIME in DISPLAYS[reason].traits else last_commit_time


def _waiting_for_gate(report: WorkloadReport, options: str) -> Wait:
    """Describe a wait for a gate that is open, or that the next pass will open."""
    if report.gate is None:
        return Wait("the source", SPEC_OWNER, "restore its file, or fix the unreadable one")
    what = f"gate {report.gate.step}"
    if not report.gate_branch:
        return Wait(what, SERVICE, "the next pass opens it", f"gitops-rollout once{options}")
    if report._is_merge_refused:
        how = "meet the rule in the warning, or exempt the output branch from it"
        return Wait("the forge to allow the merge", "an administrator of the repository", how)
    approve = f"{suggest_approval(report.key, report.gate.approved_revision, report.gate.step)}{options}"
    merge = f"merge {report.gate_branch}"
    if report.has_forge or report.pull_request_url:
        approve, merge = "", f"merge {report.pull_request_url or f'the pull request of {report.gate_branch}'}"
    return Wait(f"{what}{_describe_deadline(report)}", _REVIEWER, merge, approve)


def _describe_deadline(report: WorkloadReport) -> str:
    """Return a suffix with the time at which the gate passes without a merge; "" if it never does."""
    if report.passes_at is None or not _gate_passes_at_deadline(report):
        return ""
    return f" (it continues automatically at {format_timestamp(report.passes_at)})"


def _gate_passes_at_deadline(report: WorkloadReport) -> bool:
    """Return whether the gate is one that a rollback passes automatically after a deadline.

    These are the gates that move traffic back and that remove the drained replicas, and those that
    `cleanup: Deadline` covers.
    """
    gate, state = report.gate, report.state
    if gate is None or state is None:
        return False
    return (state.has_deadlines or is_cleanup(state, gate)) and not report.cleanup_held
