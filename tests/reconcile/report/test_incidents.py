"""Outages and stuck rollbacks in every display, for rollouts that the planner drives on a few GPUs."""

from copy import replace
from dataclasses import fields
from datetime import timedelta

import pytest

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.planner.plan import Progress
from gitops_rollout.planner.state.facts import Observation, ObservedPod, PodState
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.cluster_status.mirror import build_rollout_status
from gitops_rollout.reconcile.report.outline import build_outline
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.workload_view import view_of
from gitops_rollout.service.dashboard.rows import build_row
from gitops_rollout.service.metrics.workload_metrics import workload_metrics_of
from gitops_rollout.service.notifications.messages import rollout_notifications, rollout_stamp
from tests.planner.support.gpu_pool import OLD, Pool, gpu_graph

pytestmark = pytest.mark.slow

NO_SURGE = Capacity(max_surge=Amount(0), max_unavailable=Amount(1))
DOWNTIME = replace(NO_SURGE, accepts_downtime=True)


def report_of(chat, **changes):
    plan, state = chat.last.plan, chat.last.state
    progress = {field.name: getattr(plan, field.name) for field in fields(Progress)}
    outline = build_outline(chat.kind, chat.key, plan.history, (state, state), lambda _: ("", ""))
    return WorkloadReport(chat.key, state, outline=outline, depends_on_cluster=True, **progress | changes)


def view(chat, minutes=0, **changes):
    return view_of(report_of(chat, **changes), chat.now + timedelta(minutes=minutes))


def counted(chat, *ready, **seen):
    """Observe so many ready workers of stable and of the candidate."""
    revisions = zip(chat.workers, ready, strict=True)
    return Observation(serving_replicas={name: {"Frontend": 1, "Decode": n} for name, n in revisions}, **seen)


def loading():
    pool = Pool(0)
    chat = pool.add(DOWNTIME, replicas=1)
    pool.run(1, lambda: chat.state.candidate).run(0.25)
    return pool, chat


@pytest.mark.parametrize("aborts", [False, True])
def test_an_accepted_downtime_and_its_abort_are_no_failure(aborts):
    pool, chat = loading()
    if aborts:
        chat.run_pass(Command.ABORT)
    views = []
    pool.run(3, lambda: views.append(view(chat)) or not chat.state.candidate)
    assert not any(shown.outage or shown.stuck_return for shown in views)
    assert views[1].cause.startswith("nothing serves; ")


def test_a_starting_planner_is_no_outage():
    chat = Pool(0).add(DOWNTIME, replicas=1)
    counts = {"Frontend": 1, "Decode": 1, "Planner": 1}
    stable = chat.state.stable
    seen = Observation(serving_replicas={stable: counts | {"Planner": 0}}, desired_replicas={stable: counts})
    assert view(chat, 180, seen=seen).outage
    assert not view(chat, 180, seen=replace(seen, planners=frozenset({"Planner"})).for_report).outage


def test_a_load_past_its_deadline_is_an_outage_in_every_display():
    _, chat = loading()
    before = build_row("p", report_of(chat), now=chat.now)
    row = build_row("p", report_of(chat), now=chat.now + timedelta(hours=3))
    assert (row.health, row.urgency, row.to_json()["outage"]) == ("failed", "blocked", True)
    (message,) = rollout_notifications({before.place: rollout_stamp(before)}, [row])
    assert "nothing serves" in message.headline
    # These two read the real clock, which is long past the deadline.
    assert ("rollout_outage", (), 1) in workload_metrics_of("p", report_of(chat)).samples(chat.now)
    conditions = build_rollout_status(report_of(chat))["conditions"]
    assert [(found["type"], found["status"]) for found in conditions[:3:2]] == [
        ("Ready", "False"),
        ("Stalled", "True"),
    ]


def test_a_downtime_that_waits_for_room_is_an_outage():
    pool = Pool(0)
    chat = pool.add(DOWNTIME, replicas=1, gpus=2)
    pool.run(1, lambda: chat.state.waiting_since)
    assert view(chat).outage


def test_a_ready_candidate_gets_only_minutes_to_take_the_traffic():
    pool, chat = loading()
    pool.run(1, lambda: chat.state.published.weight)
    ready = chat.last.state
    chat.last = replace(chat.last, state=replace(ready, published=replace(ready.published, weight=None)))
    assert (view(chat, 1).outage, view(chat, 6).outage) == (False, True)
    assert view(chat, closed="freeze year-end").health == "failed"


def test_losing_every_pod_is_an_outage_although_the_policy_accepts_downtime():
    pool = Pool(0)
    chat = pool.add(DOWNTIME)
    pool.run(2, lambda: chat.split[2])
    assert view(chat, seen=counted(chat, 0, 0)).outage
    assert not view(chat, seen=counted(chat, 0, 1)).outage
    assert not view(chat, minutes=999, seen=Observation()).outage


def test_a_first_load_and_zero_replicas_are_no_outage():
    chat = Pool(0).add().source(gpu_graph(OLD)).settle()
    crashing = ObservedPod("chat-0", "Decode", (chat.state.stable,), PodState.FAILING, "CrashLoopBackOff")
    assert not view(chat, seen=counted(chat, 0)).outage
    assert view(chat, seen=counted(chat, 0, observed_pods=(crashing,))).outage
    assert view(chat, minutes=999, seen=counted(chat, 0)).outage
    chat.source(gpu_graph(OLD, 0)).settle()
    assert not view(chat, minutes=999, seen=counted(chat, 0)).outage


def test_status_says_that_a_round_is_finished_before_a_hold():
    _, chat = loading()
    message = view(chat, deferred_hold=Hold(HoldKind.FREEZE, "freeze year-end")).status.message
    assert message.endswith("it finishes this round, and then waits for freeze year-end")


def test_a_suspended_rollout_is_not_called_paused_until_its_round_is_over():
    pool = Pool(0)
    chat = pool.add(NO_SURGE)
    pool.run(1, lambda: chat.state.candidate)
    chat.policy = replace(chat.policy, suspend=True)
    pool.run(0.25)
    assert view(chat).health == "progressing"
    assert "it finishes this round, and is then suspended" in view(chat).status.message
    pool.run(2)
    assert (view(chat).status.reason, view(chat).health, chat.split[2] > 0) == ("Suspended", "paused", True)


def test_a_stable_that_is_down_is_a_failure_for_as_long_as_its_traffic_is_diverted():
    pool = Pool(8)
    chat = pool.add()
    pool.run(2, lambda: chat.split[2])
    for pod in pool.pods[:4]:
        pod.ready_at = pool.now + timedelta(days=1)
    pool.run(1, lambda: chat.state.published.diverted).run(0.25)
    assert (view(chat).health, view(chat).outage) == ("failed", False)
    assert view(chat).cause.startswith("stable is down")


@pytest.mark.parametrize("cause", ["abort", "replacement"])
def test_a_return_to_stable_is_stuck_only_after_its_load_is_overdue(cause):
    pool = Pool(8)
    chat = pool.add()
    pool.run(6, lambda: chat.split == (2, 2, 50)).run(0.1)
    pool.load = timedelta(days=1)
    if cause == "abort":
        chat.run_pass(Command.ABORT)
    else:
        chat.source(gpu_graph("engine:3.0.0"))
    pool.run(1.5)
    assert (view(chat).status.reason, view(chat).stuck_return) == ("RollingBack", None)
    assert view(chat).health == ("warning" if cause == "abort" else "progressing")
    pool.run(4, lambda: view(chat).stuck_return)
    assert ("rollout_rollback_stuck", (cause,), 1) in workload_metrics_of("p", report_of(chat)).samples(
        chat.now
    )
