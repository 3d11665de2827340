"""Word a rollout's progress or result as one line, and place such lines in comments. Pure."""

import re
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from hashlib import sha256
from typing import assert_never

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.output.attempts import AttemptRecord
from gitops_rollout.output.gates.text.pull_request_body import MAX_BODY_CHARS
from gitops_rollout.output.gates.text.rollback_notice import MAX_CAUSE, describe_setback, quote
from gitops_rollout.planner.phases.observation.start_errors import has_ended
from gitops_rollout.planner.state.facts import ObservedPod, StartError
from gitops_rollout.planner.state.gate import rollout_steps
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies.graphs import is_shut_down
from gitops_rollout.planner.traffic.rounds import has_given_up_capacity
from gitops_rollout.planner.traffic.route_kinds import published_share
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.room_wait import MAX_MESSAGE, RoomStage, RoomWait, find_room_wait
from gitops_rollout.workloads.protocol import Kind

_MARK = "<!-- rollout-result "
_ALERTS = re.compile(r"<!-- rollout-alerts ([a-z ]+) -->$")
"""Precedes a line's marker, and names the events for which the line has begun a new comment."""
_SEE_BELOW = "- The result of this rollout is in a later comment."
_BRIEF_WAIT = timedelta(minutes=2)
_WAIT_LABELS = {
    RoomStage.PENDING: "Waiting for room",
    RoomStage.POSTPONED: "Postponed",
    RoomStage.QUEUED: "Queued",
    RoomStage.HELD: "Waiting for room",
}


def needs_no_more_gates(kind: Kind, state: State) -> bool:
    """Return whether the service takes the rest of a running rollout by itself."""
    is_last_step = state.published.step == rollout_steps(kind, state)[-1].name
    if state.approvals.loss is not None:
        return False
    if state.accepted.parsed_policy.proof is Proof.CLUSTER:
        return is_last_step or state.approvals.once
    return state.cleans_up_at_deadline and is_shut_down(state, state.stable) and state.published.weight == 100


def describe_obstacle(report: WorkloadReport) -> str:
    """Describe why a rollout does not advance. Measurements are left out, as each would cost an edit."""
    if failed := report.failed_checks:
        return f"check {', '.join(failed)} failed"
    if report.gate_branch:
        return report.doubts[0].message if report.doubts else "its next gate is not merged yet"
    if report.blocked:
        return report.blocked[0].code
    if report.stuck and report.unproven:
        return "its progress deadline has passed"
    return report.stuck or report.closed


def find_lasting_wait(report: WorkloadReport, now: datetime) -> RoomWait | None:
    """Return a wait for room once it is worth a comment, unless a failed check matters more."""
    room = find_room_wait(report)
    if room is None or not (room.stage is RoomStage.PENDING or room.is_forecast):
        return room
    return None if report.failed_checks or now - parse_timestamp(room.since) < _BRIEF_WAIT else room


def identify_wait(room: RoomWait) -> str:
    """Return the parts of a wait whose change is worth an edit. The scheduler's counts of nodes are not."""
    return f"{room.shortage}, and waits for {room.awaited} ({_hash_words(room.message)})"


def identify_start_error(error: StartError) -> str:
    """Return the parts of an error whose change is worth an edit. Its addresses and its reason alternate."""
    return f"a pod cannot start ({_hash_words(error.message)})"


def _hash_words(message: str) -> str:
    words = sorted(set(re.findall(r"[A-Za-z]+", message)))
    return sha256(str(words).encode()).hexdigest()[:8]


def describe_start_error(pod: ObservedPod, subject: str) -> str:
    heading, fault = ("Pod down", "has stopped") if has_ended(pod) else ("Cannot start", "does not start")
    return (
        f"**{heading}:** {subject} has a pod that {fault}: {quote(str(pod.start_error), MAX_CAUSE)}. "
        "If that lasts, the revision is rolled back. To stop it now, comment `/rollout abort`."
    )


def describe_shortage(room: RoomWait) -> str:
    return f"{room.shortage}: {quote(room.message, MAX_MESSAGE)}. {room.remedy[0].upper()}{room.remedy[1:]}."


def describe_unjudged(reason: str, subject: str) -> str:
    status = f"**Postponed:** {subject} has not failed, but could not be judged: {quote(reason, MAX_MESSAGE)}"
    return f"{status}. Stable takes over, and a new gate offers it again."


def describe_wait(room: RoomWait, subject: str) -> str:
    status = f"**{_WAIT_LABELS[room.stage]}:** {subject} has not failed, and waits for {room.awaited}"
    return f"{status}; {describe_shortage(room)} To stop it, comment `/rollout abort`."


def describe_progress(kind: Kind, state: State, subject: str, obstacle: str) -> str:
    names, published = [step.name for step in rollout_steps(kind, state)], state.published
    number = names.index(published.step) + 1 if published.step in names else 1
    traffic = f", with {published_share(state)}% of traffic" if published.weight else ""
    position = f"{subject} is at step {number} of {len(names)}{traffic}"
    if state.accepted.parsed_policy.suspend and not has_given_up_capacity(kind, state):
        obstacle = "the policy suspends it"
    reason = quote(obstacle, MAX_CAUSE)
    status = f"**Held:** {position}: {reason}" if obstacle else f"**In progress:** {position}"
    return f"{status}. To stop it, comment `/rollout abort`."


def describe_result(attempt: AttemptRecord, after: State, subject: str, cli_target: str) -> str:
    if after.stable == attempt.revision:
        return f"**Completed:** {subject} is now the stable revision."
    returning = " The return to stable is in progress." if attempt.is_rolling_back else ""
    if attempt.rejection is not None:
        label = "**Failed:**" if attempt.rejection.why == "failed" else "**Aborted:**"
        retry = (
            f" To try it again, run `gitops-rollout gate retry {cli_target} --revision {attempt.revision}`."
        )
        return f"{label} {subject} {describe_setback(attempt)}.{returning}{retry}"
    if any(entry.revision == attempt.revision for entry in after.queued):
        return f"**Queued:** {subject} gets another gate if it passes the earlier pipelines."
    match after.phase:
        case RolloutPhase.OFFERED | RolloutPhase.ROLLING_OUT | RolloutPhase.REPLACING:
            return f"**Replaced:** {subject} gave way to a rollout of {quote(after.offered or '')}."
        case RolloutPhase.IDLE | RolloutPhase.ROLLING_BACK:
            # A candidate with an object of its own leaves before its successor is offered.
            if after.origin is not None and after.origin != attempt.last.origin:
                return f"**Replaced:** {subject} gave way to {quote(after.origin.revision)}.{returning}"
            return f"**Stopped:** {subject} is no longer requested.{returning}"
        case _:
            assert_never(after.phase)


def is_result(body: str) -> bool:
    """Return whether one of our comments has results. A reply or a preview may only quote the marker."""
    return body.startswith("- ") and _MARK in body


def place_lines(
    bodies: Sequence[str], lines: Mapping[str, str], alerts: Mapping[str, str] | None = None
) -> list[str]:
    """Return the comments with each rollout's line replaced or appended.

    A full comment gets a sequel. `alerts` names, for some lines, an event that people must hear of. An edit
    notifies nobody, so such a line moves to a new comment, once for each event.
    """
    comments = [body.splitlines() for body in bodies]
    for name, text in lines.items():
        marker = f"{_MARK}{name} -->"
        places = [
            (comment, index)
            for comment in comments
            for index, old in enumerate(comment)
            if old.endswith(marker)
        ]
        posted = [comment[index].removesuffix(marker) for comment, index in places]
        if posted == [f"- {text} "]:
            continue  # nothing is new, even if an earlier release wrote the line and recorded no alert
        sent = {event for old in posted for events in _ALERTS.findall(old) for event in events.split()}
        due = sent | {alerts[name]} if alerts and name in alerts else sent
        must_notify = due != sent
        record = f"<!-- rollout-alerts {' '.join(sorted(due))} -->" if due else ""
        line = f"- {text} {record}{marker}"
        for comment, index in places:
            comment[index] = _SEE_BELOW
        usable = comments[len(bodies) :] if must_notify else comments
        if places and not must_notify:
            comment, index = places[-1]
            comment[index] = line
        elif usable and sum(map(len, (*usable[-1], line))) < MAX_BODY_CHARS // 2:  # lines may grow
            usable[-1].append(line)
        else:
            comments.append([line])
    return ["\n".join(comment) for comment in comments]
