"""Judge a workload's health, and name its cause in one short line. No I/O.

The reason code of a status describes the rollout's phase: a rollout whose pods crash is still
`WaitingForProof`. Health looks at the pods, the checks and the cluster first, and at the phase last.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import NamedTuple, assert_never

from gitops_rollout.api.failures import Component, Failure
from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.policy.policy import STEP_ALL
from gitops_rollout.api.text.wording import plural
from gitops_rollout.output.gates.text.downtime_notice import begins_downtime
from gitops_rollout.output.gates.text.rollback_notice import describe_failure
from gitops_rollout.output.gates.text.step_phrases import describe_pod_update
from gitops_rollout.planner.phases.observation.replacements import describe_watched
from gitops_rollout.planner.state.facts import LIVE, Answer, FactType, PodState
from gitops_rollout.planner.state.gate import COMPLETE, DRAINED
from gitops_rollout.planner.state.model import Rejected, State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.reconcile.report.check_rows import CheckResult, CheckRow
from gitops_rollout.reconcile.report.conditions import blames_check, describe_awaited
from gitops_rollout.reconcile.report.incidents import Downtime, ReturnCause, find_return_cause
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.reasons import DISPLAYS, Health, Reason
from gitops_rollout.reconcile.report.revision_rows import RevisionRow
from gitops_rollout.reconcile.report.room_wait import RoomStage, find_room_wait


class Diagnosis(NamedTuple):
    """A health and its cause, with the RFC 3339 time at which the cause began or will end, if known."""

    health: Health
    cause: str
    since: str = ""
    until: str = ""


_GATE_EFFECTS = {
    COMPLETE: "finish the rollout",
    DRAINED: "remove idle pods",
}
"""Descriptions of the gates whose names the user did not choose and would not understand."""
_PIPELINE_FAILURES = {
    Component.PASS: "the last pass failed",
    Component.APPLY: "the output is not being applied",
}
_HAND_EDITS = {
    "Drifted": "edited in the cluster",
    "Ahead": "the cluster is ahead of the output branch",
    "Leaving": "being deleted in the cluster",
}
"""Causes by sync reason, for the differences that waiting does not resolve."""


@dataclass(frozen=True, slots=True)
class Evidence:
    """Everything that is known about one workload at the time `now`."""

    report: WorkloadReport
    reason: str
    revisions: Sequence[RevisionRow]
    checks: Sequence[CheckRow]
    failures: Sequence[Failure]
    """The failures that affect this workload or its whole pipeline."""
    now: datetime
    downtime: Downtime | None = None


def diagnose(evidence: Evidence) -> Diagnosis:
    """Return the worst health that the evidence supports, with its cause."""
    findings = (
        *_due_rollback(evidence),
        *_route_fault(evidence),
        *_diversion(evidence),
        *_lack_of_room(evidence),
        *_pod_faults(evidence),
        *_rollout_faults(evidence),
        *_cluster_faults(evidence),
        *_phase(evidence),
    )
    worst = min(findings, key=lambda finding: finding.health.rank)
    if evidence.downtime is Downtime.OUTAGE:
        return worst._replace(health=Health.FAILED, cause=f"nothing serves; {worst.cause}")
    if evidence.downtime is Downtime.ACCEPTED:
        return worst._replace(cause=f"nothing serves; {worst.cause}")
    return worst


def _due_rollback(evidence: Evidence) -> Iterator[Diagnosis]:
    if due := evidence.report.due:
        yield Diagnosis(Health.FAILED, f"rollback due, but Git is unavailable: {due.cause}")


def _route_fault(evidence: Evidence) -> Iterator[Diagnosis]:
    if fault := evidence.report.seen.route_fault:
        yield Diagnosis(Health.FAILED, fault)


def _diversion(evidence: Evidence) -> Iterator[Diagnosis]:
    state = evidence.report.state
    if state is not None and state.published.diverted:
        yield Diagnosis(Health.FAILED, "stable is down; the candidate has all traffic")


def _lack_of_room(evidence: Evidence) -> Iterator[Diagnosis]:
    room = find_room_wait(evidence.report)
    if room is not None and room.stage is not RoomStage.QUEUED:
        verb = "postponed" if room.stage is RoomStage.POSTPONED else "waiting for room"
        yield Diagnosis(Health.WARNING, f"{verb}: {room.shortage}", room.since)


def _pod_faults(evidence: Evidence) -> Iterator[Diagnosis]:
    failing = (pod for pod in evidence.report.seen.observed_pods or () if pod.state is PodState.FAILING)
    is_room_coming = any(wait.is_room_coming for wait in evidence.report.seen.capacity_waits.values())
    state = evidence.report.state
    rejected = state.rejected if state is not None else None
    for pod in sorted(failing, key=lambda pod: pod.since):
        if pod.reason == "Unschedulable" and is_room_coming:
            continue
        if pod.start_error and rejected and rejected.unhealthy and rejected.revision in pod.revisions:
            continue  # the rollback names the cause
        # An unschedulable pod may only be waiting for the cluster autoscaler.
        health = Health.WARNING if pod.reason == "Unschedulable" else Health.FAILED
        ready = _describe_shortfall(evidence.revisions) or "a pod is not ready"
        message = f" ({pod.start_error.message})" if pod.start_error and pod.start_error.message else ""
        yield Diagnosis(health, f"{pod.reason or 'failing'}: {ready}{message}", pod.since)
    # In a fast crash loop, most passes meet a pod that is pending or terminating.
    for watched in state.health.watched if state is not None and state.health else ():
        if watched.crash is not None and watched.replacements > 1:
            yield Diagnosis(Health.FAILED, describe_watched(watched))
    if state is not None and state.health and state.health.notServingSince and state.health.interruptions:
        yield Diagnosis(
            Health.WARNING, f"pods lost readiness {plural(len(state.health.interruptions), 'time')}"
        )


def _rollout_faults(evidence: Evidence) -> Iterator[Diagnosis]:
    report, state = evidence.report, evidence.report.state
    if report.blocked and report.due is None:
        yield Diagnosis(Health.FAILED, f"blocked: {report.blocked[0].code}")
    reasons = {check.name: check.verdict.reason for check in report.external_checks if check.verdict}
    # Without a ready pod there is nothing to measure, and the pods are the cause to report.
    has_no_pod = any(
        row.role == "candidate" and row.pods and row.ready_pods == 0 for row in evidence.revisions
    )
    for check in evidence.checks:
        if check.result is CheckResult.FAILED:
            why = reasons.get(check.name, check.detail)
            yield Diagnosis(Health.FAILED, f"check {check.name} failed{f': {why}' if why else ''}")
        elif check.result is CheckResult.NO_DATA and not has_no_pod:
            yield Diagnosis(Health.WARNING, f"check {check.name} has {check.lack}")
    if report.stuck or any(note.code == "ROLLBACK_STUCK" for note in report.notes):
        is_kept = report.stuck and not report.unproven  # a user's route keeps the aborted candidate
        awaited = f"waiting for {report.stuck}" if is_kept else _describe_awaited(evidence)
        yield Diagnosis(Health.FAILED, f"stuck {awaited}")
    if state is not None and state.rejected is not None and state.rejected.why == "failed":
        outcome = (
            "rolling back" if any(row.role == "candidate" for row in evidence.revisions) else "rolled back"
        )
        yield Diagnosis(Health.FAILED, f"{outcome}: {describe_rejection(state.rejected, state)}")
    if report.problems or evidence.reason == Reason.REFUSED:
        cause = "no RevisionRollout names it" if report._is_opt_out_held else "spec refused"
        yield Diagnosis(Health.FAILED, ": ".join([cause, *(problem.code for problem in report.problems[:1])]))
    if report.doubts and not report.gate_branch:
        yield Diagnosis(Health.WARNING, f"waiting for {report.closed}")
    if any(note.code == "STABLE_UNHEALTHY" for note in report.notes):
        yield Diagnosis(Health.WARNING, "stable is unhealthy")


def _cluster_faults(evidence: Evidence) -> Iterator[Diagnosis]:
    report, sync = evidence.report, evidence.report.sync_status
    live = report.seen.findings.get(LIVE)
    if report.unattached_policies:
        yield Diagnosis(Health.WARNING, "a gateway policy does not cover the generated route")
    if sync is not None and sync.tool_error:
        yield Diagnosis(Health.WARNING, f"not synced: {sync.tool_error}")
    if report.seen.read_error and sync is not None and sync.answer is not Answer.UNKNOWN:
        # Its objects were read, so the cause is a permission or the controller's version.
        yield Diagnosis(Health.WARNING, f"pods unknown: {report.seen.read_error}")
    elif report.seen.read_error or any(seen and seen.answer is Answer.UNKNOWN for seen in (sync, live)):
        is_outage = sync is not None or any(
            failure.component is Component.CLUSTER for failure in evidence.failures
        )
        why = "" if is_outage else report.seen.read_error
        yield Diagnosis(Health.WARNING, why or "the cluster cannot be read")
    for failure in evidence.failures:
        if failure.workload and failure.component is Component.APPLY:
            yield Diagnosis(Health.FAILED, f"not applied: {failure.problem.code}")
        elif failure.component in _PIPELINE_FAILURES and not failure.problem.file:
            yield Diagnosis(Health.WARNING, _PIPELINE_FAILURES[failure.component])
    if sync is not None and sync.reason in _HAND_EDITS:
        yield Diagnosis(Health.WARNING, _HAND_EDITS[sync.reason])
    if any(row.ready_pods is None and row.id in report.seen.desired_replicas for row in evidence.revisions):
        yield Diagnosis(Health.WARNING, "its pods cannot be probed")


def _phase(evidence: Evidence) -> Iterator[Diagnosis]:
    """Yield the health that the rollout's phase implies. It yields at least one."""
    report, reason = evidence.report, evidence.reason
    yield from _open_gate(report, reason)
    if reason == Reason.PASS_DUE:
        yield _due_pass(report)
    elif reason == Reason.CLOSED:
        ends = report.gate_from if report.hold is None or report.hold.until else None
        until = format_timestamp(ends) if ends is not None else ""
        verb = "queued:" if report.hold and report.hold.kind is HoldKind.QUEUE else "waiting for"
        yield Diagnosis(Health.PAUSED, f"{verb} {report.closed}", until=until)
    elif reason == Reason.WAITING_FOR_ROOM and (room := find_room_wait(report)):
        yield Diagnosis(Health.PAUSED, f"waiting for {room.awaited}", room.since)
    elif reason == Reason.WAITING_FOR_PROOF and report.awaits_counts:
        yield Diagnosis(Health.WARNING, "waiting for the replica counts in the cluster")
    elif reason == Reason.WAITING_FOR_CHECK:
        yield _awaited_check(report)
    elif reason == Reason.SOAKING and report.gate_from is not None:
        yield Diagnosis(Health.PROGRESSING, "soaking", until=format_timestamp(report.gate_from))
    elif reason == Reason.ROLLING_BACK and report.state is not None and report.state.is_unjudged:
        yield Diagnosis(Health.WARNING, "returning to stable, because its checks have no verdict")
    elif reason == Reason.ROLLING_BACK and find_return_cause(report.state) is ReturnCause.REPLACEMENT:
        yield Diagnosis(Health.PROGRESSING, "returning to stable, to make way for a newer revision")
    elif reason in DISPLAYS and (health := DISPLAYS[reason].health):
        yield Diagnosis(*health)
    else:
        waits = _describe_awaited(evidence) if report.unproven else "the next pass opens its gate"
        yield Diagnosis(Health.PROGRESSING, waits)
    yield from _convergence(evidence)


def _open_gate(report: WorkloadReport, reason: str) -> Iterator[Diagnosis]:
    if report.gate is not None and report.gate_branch and reason != Reason.PASS_DUE:
        number = re.search(r"\d+$", report.pull_request_url)
        gate = f"pull request {number[0]}" if number else _describe_gate(report, report.gate.step)
        if report._is_merge_refused:
            yield Diagnosis(Health.WARNING, f"the forge refuses to merge {gate}")
        if reason == Reason.ROLLING_BACK:
            yield Diagnosis(Health.WARNING, f"returning to stable; approve {gate if number else 'its gate'}")
        need = "deletion needs approval" if reason == Reason.WITHDRAWING else "needs approval"
        if report.state is not None and begins_downtime(report.state, report.gate):
            need = "downtime needs approval"
        elif any(note.code == "CHECK_INCONCLUSIVE" for note in report.doubts):
            need = "not fully tested, needs approval"
        yield Diagnosis(Health.NEEDS_APPROVAL, f"{need}: {gate}")


def _describe_gate(report: WorkloadReport, step: str) -> str:
    if step == STEP_ALL.name and report.state is not None:
        return describe_pod_update(report.state, report.impact)
    return _GATE_EFFECTS.get(step, f"gate {step}")


def _awaited_check(report: WorkloadReport) -> Diagnosis:
    check = min(report.awaited_checks, key=lambda check: check.is_running)
    if check.obstacle:
        return Diagnosis(Health.WARNING, f"check {check.name} is unknown: {check.obstacle}")
    if check.is_running:
        return Diagnosis(Health.PROGRESSING, f"waiting for check {check.name}")
    return Diagnosis(Health.NEEDS_APPROVAL, f"needs the verdict of check {check.name}")


def _due_pass(report: WorkloadReport) -> Diagnosis:
    state = report.state
    is_abandoned = state is not None and _is_abandoned(state)
    change = report.shown_change or "delete it"
    summary = "publish it" if report.previous_state is None else change
    return Diagnosis(Health.WARNING if is_abandoned else Health.PROGRESSING, f"next pass: {summary}")


def _is_abandoned(state: State) -> bool:
    match state.phase:
        case RolloutPhase.IDLE:
            return state.rejected is not None
        case RolloutPhase.ROLLING_BACK:
            return True
        case RolloutPhase.OFFERED | RolloutPhase.ROLLING_OUT | RolloutPhase.REPLACING:
            return False
        case _:
            assert_never(state.phase)


def _convergence(evidence: Evidence) -> Iterator[Diagnosis]:
    """Yield a finding if the cluster lags behind the output: a warning once the progress deadline is over."""
    state, sync = evidence.report.state, evidence.report.sync_status
    is_unsynced = sync is not None and sync.answer is Answer.NO
    shortfall = _describe_shortfall(evidence.revisions)
    if state is None or not (is_unsynced or shortfall):
        return
    lag = "not synced to the cluster" if is_unsynced else f"waiting for pods: {shortfall}"
    deadline = state.limits.load
    is_late = evidence.now - parse_timestamp(state.since.changed) > deadline
    # Under Manual proof a gate opens although the pods of the previous step are not ready.
    is_under_way = state.phase in (RolloutPhase.ROLLING_OUT, RolloutPhase.REPLACING)
    invites_approval = is_under_way and evidence.report.gate_branch
    yield Diagnosis(Health.WARNING if is_late or invites_approval else Health.PROGRESSING, lag)


def _describe_awaited(evidence: Evidence) -> str:
    candidate = next((row for row in evidence.revisions if row.role == "candidate"), None)
    live, state = evidence.report.seen.live_traffic, evidence.report.state
    # Under a Service route, a pod of stable that is not ready also raises the candidate's share.
    is_synced = live is not None and live.is_current and state is not None and route_of(state).selects_pods
    if candidate is not None and not is_synced and (candidate.live_traffic or 0) > (candidate.traffic or 0):
        return f"waiting for the route to sync: the candidate still gets {candidate.live_traffic}%"
    fact = next(iter(evidence.report.unproven), None)
    if fact is None:
        return "returning to stable"
    if fact.type in (FactType.PASSED, FactType.VERDICT):
        empty = (
            row for row in evidence.checks if row.name == fact.subject and row.result is CheckResult.NO_DATA
        )
        return f"waiting for check {fact.subject}" + "".join(f", which has {row.lack}" for row in empty)
    shortfall = _describe_shortfall(evidence.revisions)
    if shortfall and fact.type in (FactType.ROUTABLE, FactType.UPDATED):
        return f"waiting for pods: {shortfall}"
    return f"waiting for {describe_awaited(fact.type, evidence.report.state)}"


def _describe_shortfall(revisions: Sequence[RevisionRow]) -> str:
    """Return `0/1 ready` for the candidate if it lacks ready pods, or else for stable; empty if neither."""
    short = next((row for row in reversed(revisions) if row.is_short), None)
    return f"{short.ready_pods}/{short.pods} ready" if short is not None else ""


def describe_rejection(rejected: Rejected, state: State | None = None) -> str:
    cause = describe_failure(rejected)
    return f"failed check {cause}" if state is not None and blames_check(rejected, state) else cause


def format_span(span: timedelta) -> str:
    """Format a time span in one unit, as kubectl does: `45s`, `12m`, `3h`, `2d`."""
    seconds = max(0, int(span.total_seconds()))
    for unit, length in (("d", 86400), ("h", 3600), ("m", 60)):
        if seconds >= 2 * length:
            return f"{round(seconds / length)}{unit}"
    return f"{seconds}s"
