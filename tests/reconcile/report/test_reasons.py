"""Test that every state can be displayed, and that the displays agree on it."""

from copy import replace
from dataclasses import asdict
from datetime import UTC, datetime

import pytest
import yaml

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, STEP_ALL
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.forge.results.wording import describe_wait
from gitops_rollout.planner.state.facts import LIVE, CapacityWait, Fact, FactType, Observation
from gitops_rollout.planner.state.gate import COMPLETE, REPLICAS, Gate
from gitops_rollout.planner.state.model import (
    Accepted,
    Health,
    Held,
    Identity,
    Published,
    Rejected,
    Since,
    State,
    Withdraw,
)
from gitops_rollout.planner.state.postponement import Postponement
from gitops_rollout.planner.state.room import Shortage
from gitops_rollout.planner.state.room_use import RoomCheck, RoomUse
from gitops_rollout.reconcile.cluster_status.mirror import build_rollout_status
from gitops_rollout.reconcile.report.json_output import workload_json
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.reasons import Reason
from gitops_rollout.reconcile.report.room_wait import find_room_wait
from gitops_rollout.reconcile.report.status_formatter import StatusFormatter
from gitops_rollout.reconcile.report.workload_status import Tense, status_of
from gitops_rollout.service.dashboard.rows import build_row
from gitops_rollout.service.metrics.workload_metrics import workload_metrics_of

KEY = WorkloadKey("serving", "ModelServing", "chat")
NOON = "2026-01-05T12:00:00Z"


def accepted(replicas=4, **policy):
    return Accepted("", {"replicas": replicas}, replace(BUILT_IN_POLICY, **policy).to_json())


def report(state, **fields):
    return WorkloadReport(KEY, state, **fields)


def rejected(why):
    return report(replace(STABLE, rejected=Rejected("r2", "", 1, None, why)))


def problems(code):
    return (Problem(code=code, message="details"),)


STABLE = State(
    seq=2,
    workload=Identity(KEY.kind),
    accepted=accepted(),
    stable="r1",
    since=Since(NOON),
    installation="prod",
)
ROLLING = replace(STABLE, candidate="r2", offered="r2", published=Published(step=STEP_ALL.name))
CHECKED = replace(
    ROLLING, accepted=accepted(steps=(replace(STEP_ALL, checks=(Check(name="evals", external=True),)),))
)
GATE = Gate(step=COMPLETE, attempt=1, revision="r2", digest="", allows={}, partition=None, counts={})
REPORTS = {
    "Stable": report(STABLE),
    "PassDue": report(STABLE, removed=True),
    "WaitingForGate": report(ROLLING, gate=replace(GATE, step="half")),
    "Soaking": report(ROLLING, gate_from=datetime(2026, 1, 6, tzinfo=UTC)),
    "WaitingForProof": report(ROLLING, unproven=(LIVE,)),
    "WaitingForRoom": report(
        replace(ROLLING, health=Health(waitingSince=NOON)),
        seen=Observation(capacity_waits={"r2": CapacityWait(1)}),
    ),
    "WaitingForCheck": report(CHECKED, gate=GATE, unproven=(Fact(FactType.VERDICT, "evals"),)),
    "Following": report(ROLLING, gate=GATE, follows=True),
    "Closed": report(ROLLING, closed="a freeze"),
    "Attaching": report(STABLE, gate=replace(GATE, route_digest="abc")),
    "Draining": report(replace(ROLLING, since=Since(NOON, drain=NOON))),
    "TrafficRefused": report(ROLLING, notes=problems("TRAFFIC_REFUSED")),
    "Suspended": report(replace(ROLLING, accepted=accepted(suspend=True))),
    "PausedByPartition": report(ROLLING),
    "NothingRuns": report(replace(ROLLING, accepted=accepted(replicas=0))),
    "Declined": rejected("declined"),
    "ProgressDeadlineExceeded": report(ROLLING, unproven=(LIVE,), stuck="not synced"),
    "RollingBack": report(replace(ROLLING, offered=None)),
    "Failed": rejected("failed"),
    "Aborted": rejected("aborted"),
    "Held": report(replace(STABLE, held=Held("r1", "r2"))),
    "ReplicasKept": report(STABLE, gate=replace(GATE, step=REPLICAS)),
    "Refused": report(STABLE, problems=problems("INVALID")),
    "Withdrawing": report(replace(STABLE, withdraw=Withdraw("delete", NOON))),
    "DeletionHeld": report(STABLE, notes=problems("DELETION_HELD")),
    "Kept": report(STABLE, notes=problems("KEPT")),
    "Gone": report(None, removed=True),
    "Blocked": report(None, blocked=problems("INVALID")),
}


@pytest.mark.parametrize("reason", Reason)
def test_every_display_has_the_state_as_a_plain_string(reason):
    workload, tense = REPORTS[reason], Tense.IS if reason is Reason.PASS_DUE else Tense.DID
    status = status_of(workload, tense)
    shown = [
        status.reason,
        workload_json(workload, StatusFormatter(tense))["reason"],
        build_row("prod", workload, tense=tense).state,
    ]
    if tense is Tense.DID:  # a dry run writes neither metrics nor cluster status
        shown += [workload_metrics_of("prod", workload).reason, build_rollout_status(workload)["phase"]]
    assert set(map(repr, shown)) == {repr(reason.value)}
    assert "{" not in yaml.safe_dump(asdict(status))


def test_braces_in_a_users_text_are_not_placeholders():
    assert "freeze {stable} {" in status_of(report(ROLLING, closed="freeze {stable} {")).message
    assert status_of(REPORTS["Held"], options=" -c {x}").waiting.command.endswith(" -c {x}")


POSTPONED = Postponement(revision="r2", attempt=1, since=NOON, queuedAt=NOON, gpus=8, message="no node fits")


def test_queued_rollout_names_the_one_ahead_and_is_no_warning():
    hold = Hold(HoldKind.CAPACITY, "its turn", ("ms/code",))
    row = build_row("prod", report(replace(STABLE, offered="r2", postponed=POSTPONED), hold=hold))
    assert (row.state, row.health) == ("WaitingForRoom", "paused")
    assert row.cause == "waiting for its turn after ms/code"
    assert "its turn after ms/code; candidate is short of 8 GPUs" in describe_wait(row.room, "r2")


@pytest.mark.parametrize(("is_down", "reason"), [(False, "WaitingForRoom"), (True, "RollingBack")])
def test_withdrawal_is_as_urgent_as_a_rollback_only_if_nothing_serves(is_down, reason):
    state = replace(ROLLING, offered=None, postponed=replace(POSTPONED, causedOutage=is_down))
    assert status_of(report(state)).reason == reason
    assert status_of(report(replace(state, candidate=None))).reason == "WaitingForRoom"  # not yet Stable


@pytest.mark.parametrize("progress", [{}, {"starting_pods": 1}, {"stopping_pods": 1}])
def test_abort_shows_stables_wait_unless_pods_are_moving(progress):
    seen = Observation(capacity_waits={"r1": CapacityWait(1, 1, **progress)})
    row = build_row("prod", replace(REPORTS["RollingBack"], seen=seen))
    assert row.cause == ("returning to stable" if progress else "waiting for room: stable is short of 1 GPU")


@pytest.mark.parametrize(
    ("shortage", "headline", "remedy"),
    [
        (Shortage.NODES_FULL, "is short of 8 GPUs", "free or add nodes"),
        (Shortage.NO_MATCHING_NODE, "matches no node", "correct its nodeSelector"),
        (Shortage.QUEUE_FULL, "is held by its queue or quota", "raise the limit"),
        (Shortage.NODE_COMING, "waits for a new node", "no action is needed"),
    ],
)
def test_each_cause_of_a_wait_has_its_headline_and_remedy(shortage, headline, remedy):
    seen = Observation(capacity_waits={"r2": CapacityWait(1, 8, shortage=shortage)})
    reports = [report(ROLLING, seen=seen)]
    if shortage is not Shortage.NODE_COMING:
        record = replace(POSTPONED, shortage=shortage, retryAt=NOON)
        reports.append(report(replace(STABLE, offered="r2", postponed=record)))
    for room in map(find_room_wait, reports):
        assert room.shortage == f"candidate {headline}"
        assert room.remedy.startswith(remedy)
        assert room.to_json()["cause"] == shortage.value


@pytest.mark.parametrize(
    ("check", "remedy", "stage", "health"),
    [
        (RoomCheck.BLOCKED, "Correct the nodeSelector", "held", "warning"),
        (RoomCheck.CONTESTED, "Wait until they have started", "queued", "paused"),
        (RoomCheck.CLEAR, "", "queued", "paused"),
    ],
)
def test_hold_before_a_stop_is_a_wait_for_room(check, remedy, stage, health):
    hold = Hold(HoldKind.ROOM, "room", ("ms/code",), remedy=remedy)
    room = RoomUse(check=check, obstacle="no node matches", shortage=Shortage.NO_MATCHING_NODE)
    held = report(ROLLING, hold=hold, closed=hold.message, room=room)
    row = build_row("prod", held)
    assert (row.state, row.health, row.room.stage) == ("WaitingForRoom", health, stage)
    assert ("correct the nodeSelector" in status_of(held).waiting.how) is (stage == "held")
    assert "no node matches" in describe_wait(row.room, "r2")


def test_stables_wait_comes_before_the_postponement():
    seen = Observation(capacity_waits={"r1": CapacityWait(1, 1)})
    row = build_row("prod", report(replace(STABLE, offered="r2", postponed=POSTPONED), seen=seen))
    assert row.cause == "waiting for room: stable is short of 1 GPU"
