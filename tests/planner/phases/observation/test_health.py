"""An unhealthy candidate is rolled back, a blip is forgiven, and a broken stable can be repaired."""

from copy import replace

import pytest

from gitops_rollout.api.policy.policy import GateMode, Proof, ReplicasFrom
from gitops_rollout.cluster.observe.replicas.pod_health import summarize_pods
from gitops_rollout.planner.state.facts import LIVE, Fact, FactType, PodHealth, StartingPod
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.planner.support.graphs import SIZES, graph, policy
from tests.planner.support.observed import CLUSTER, NEW, OLD, ObservedStage, attached, mid_rollout, starting
from tests.planner.support.routed import step
from tests.planner.support.waiting import DAY_AT_HALF

DEADLINE_MINUTES = 130
"""The startup probe that Dynamo's operator gives a worker, and the time for its image."""
AUTOMATIC = policy(
    replace(step("100%", weight=100, name="all"), gate=GateMode.AUTOMATIC), proof=Proof.CLUSTER
)


def observe(stage, ready, *, serving, minutes=1):
    """Run a pass in which so many candidate pods are ready, the newest since just now."""
    stage.later(minutes=minutes)
    stage.pod_health = PodHealth(ready, format_timestamp(stage.now))
    stage.no = frozenset() if serving else frozenset({Fact(FactType.ROUTABLE, stage.revision_of(NEW))})
    stage.run_pass()
    return stage


def canary_with(ready=3, terms=CLUSTER):
    """Return a canary whose next gate is open."""
    return observe(starting(terms), ready, serving=True).run(times=3)


def restarted(count, reason="Error", field="containerStatuses", finished=None, **more):
    last = {"terminated": {"reason": reason, "finishedAt": finished}}
    status = {"name": "main", "restartCount": count, "lastState": last, **more}
    return summarize_pods([{"metadata": {"name": "chat-0"}, "status": {field: [status]}}], ())


@pytest.mark.parametrize(
    ("pods", "cause"),
    [
        (restarted(2), None),
        (restarted(3), "3 times (Error)"),
        (restarted(1, "OOMKilled"), None),
        (restarted(2, "OOMKilled"), "2 times (OOMKilled)"),
        (restarted(9, finished="2020-01-01T00:00:00Z"), None),
        (restarted(3, field="initContainerStatuses"), "3 times (Error)"),
        (restarted(3, field="initContainerStatuses", state={"terminated": {"exitCode": 0}}), None),
    ],
)
def test_repeated_restarts_roll_back(pods, cause):
    stage = mid_rollout("canary")
    stage.pod_health = pods
    rejected = stage.run(times=1).state.rejected
    expected = cause and f"is unhealthy: container main of chat-0 restarted {cause}"
    assert (rejected and rejected.unhealthy) == expected


def test_policy_can_tolerate_more_restarts():
    stage = mid_rollout("canary", terms=replace(CLUSTER, failure_threshold=10))
    stage.pod_health = restarted(9)
    assert stage.run(times=1).state.rejected is None


def test_deadline_counts_from_when_the_candidate_stopped_serving():
    stage = observe(canary_with(), 2, serving=False, minutes=180)
    assert (stage.run(minutes=DEADLINE_MINUTES - 1, times=1).state.rejected, stage.last.plan.stuck) == (
        None,
        "",
    )
    assert "progress deadline" in stage.run(times=1).state.rejected.unhealthy


@pytest.mark.slow
@pytest.mark.parametrize(("minutes_apart", "failed_at"), [(10, 3), (45, 6), (300, None)])
def test_flapping_rolls_back_but_rare_blips_do_not(minutes_apart, failed_at):
    stage, failures = canary_with(), []
    for blip in range(1, 8):
        if observe(stage, 2, serving=False, minutes=minutes_apart).state.rejected:
            failures.append(blip)
        observe(stage, 3, serving=True)
    assert min(failures, default=None) == failed_at


def test_pods_replaced_between_passes_count_as_flapping():
    stage = canary_with()
    for _ in range(3):
        observe(stage, 3, serving=True, minutes=10)
    assert "lost readiness 3 times" in stage.state.rejected.unhealthy


def test_autoscaling_is_not_flapping():
    stage = canary_with(6, replace(DAY_AT_HALF, replicas_from=ReplicasFrom.CLUSTER))
    for ready, serving in [(4, True), (4, False), (6, True)] * 4:
        observe(stage, ready, serving=serving)
    assert (stage.state.rejected, stage.state.health.interruptions) == (None, ())


def test_a_large_step_may_outlast_the_deadline_while_more_pods_become_ready():
    stage = starting()
    for ready in range(1, 10):
        observe(stage, ready, serving=False, minutes=20)
    assert stage.state.rejected is None
    assert stage.run(minutes=10, times=DEADLINE_MINUTES // 10).state.rejected is not None


def test_scaling_does_not_extend_the_deadline_of_a_candidate_that_never_serves():
    stage = observe(starting(), 0, serving=False)
    for decode in (5, 6, 7):
        stage.source(graph(NEW, {**SIZES, "Decode": decode})).run(minutes=22, times=2)
    assert stage.state.rejected is not None


def break_stable(stage, ready):
    stable = stage.revision_of(OLD)
    stage.no = frozenset({Fact(FactType.ROUTABLE, stable), Fact(FactType.UPDATED, stable)})
    stage.counted = {stable: {**SIZES, "Decode": ready}}
    return stage


def test_gate_opens_with_a_warning_while_stable_is_unhealthy():
    stage = break_stable(attached(), 3).source(graph(NEW)).settle()
    assert (stage.gate.step, "STABLE_UNHEALTHY" in stage.all_codes) == ("canary", True)


@pytest.mark.parametrize(("ready", "waits"), [(0, False), (3, True)])
def test_automatic_step_waits_a_while_only_for_a_stable_that_still_serves(ready, waits):
    stage = break_stable(attached(AUTOMATIC), ready).source(graph(NEW))
    assert (stage.run(times=3).state.candidate is None) == waits
    assert stage.run(minutes=5).sizes == {NEW: SIZES}


def test_route_attaches_to_a_broken_stable_only_for_its_repair():
    stage = ObservedStage(graph(OLD), CLUSTER)
    stage.run_pass()
    assert break_stable(stage, 0).run(minutes=30, times=2).gate is None
    assert stage.source(graph(NEW)).settle().gate.step == "attach"


def test_rollback_to_a_broken_stable_ends_for_the_next_repair():
    stage = break_stable(mid_rollout("canary"), 0).source(graph(OLD)).run(minutes=10)
    assert stage.state.candidate is not None
    assert stage.source(graph("engine:3.0.0")).run(times=4).gate.step == "canary"


def test_traffic_does_not_fall_back_to_a_stable_that_is_down():
    stage = break_stable(mid_rollout("canary", "half"), 0)
    stage.counted[stage.revision_of(NEW)] = {"Frontend": 1, "Decode": 1, "Prefill": 2}
    assert stage.run(times=2).state.published.weight == 100


def test_a_rollback_that_cannot_end_names_who_must_act():
    stage = break_stable(mid_rollout("canary"), 0).source(graph(OLD)).run(minutes=10)
    plan = stage.last.plan
    report = WorkloadReport(stage.key, plan.state, gate=plan.gate, unproven=plan.unproven, stuck=plan.stuck)
    assert status_of(report).waiting.who == "the cluster's operator"


def test_an_autoscalers_pending_pod_causes_no_commit_and_no_rollback():
    stage = canary_with()
    before = stage.state
    observe(stage, 3, serving=False).run(minutes=40, times=3)
    assert observe(stage, 4, serving=True).state == before


def test_a_pod_that_was_created_late_has_a_whole_deadline():
    stage = starting().run(minutes=17, times=1)
    stage.pod_health = PodHealth(
        starting=(StartingPod("Decode", "chat-0", "1", format_timestamp(stage.now)),)
    )
    assert stage.run(minutes=10, times=DEADLINE_MINUTES // 10 - 1).state.rejected is None
    assert stage.run(minutes=10, times=1).state.rejected is not None


def unready_pod(stage, phase, uid="1"):
    metadata = {"name": "chat-0", "uid": uid, "creationTimestamp": format_timestamp(stage.now)}
    return summarize_pods([{"metadata": metadata, "status": {"phase": phase}}], ())


@pytest.mark.parametrize("phase", ["Pending", "Running"])
def test_a_pod_that_appears_while_the_service_is_down_has_a_whole_deadline(phase):
    stage = starting()
    stage.later(minutes=3 * DEADLINE_MINUTES)
    stage.pod_health = unready_pod(stage, phase)
    assert stage.run(minutes=10, times=DEADLINE_MINUTES // 10 - 1).state.rejected is None
    assert stage.run(minutes=10, times=1).state.rejected is not None


@pytest.mark.parametrize("phase", ["Pending", "Running"])
def test_a_pod_that_is_created_again_and_again_is_rolled_back(phase):
    stage = starting()
    for uid in range(2 * DEADLINE_MINUTES // 10):
        stage.pod_health = unready_pod(stage, phase, str(uid))
        stage.run(minutes=10, times=1)
    assert stage.state.rejected is not None


def test_a_step_that_is_applied_after_the_service_was_down_has_a_whole_deadline():
    stage = starting()
    stage.no |= {LIVE}
    stage.run(minutes=3 * DEADLINE_MINUTES, times=1).no -= {LIVE}
    assert stage.run(minutes=10, times=DEADLINE_MINUTES // 10).state.rejected is None
    assert stage.run(minutes=10, times=1).state.rejected is not None


def test_a_cluster_that_is_unreadable_after_the_service_was_down_is_stuck_and_uses_up_no_deadline():
    stage = starting()
    failing = stage.no
    stage.no, stage.unknown = frozenset(), frozenset(FactType)
    stage.run(minutes=3 * DEADLINE_MINUTES, times=1)
    assert stage.run(times=1).last.plan.stuck
    stage.no, stage.unknown = failing, frozenset()
    assert stage.run(minutes=10, times=DEADLINE_MINUTES // 10).state.rejected is None
    assert stage.run(minutes=10, times=1).state.rejected is not None


def test_a_late_sync_leaves_the_candidate_its_time_to_start():
    stage = starting()
    stage.no |= {LIVE}
    stage.run(minutes=5, times=11).no -= {LIVE}
    stage.run_pass()
    assert stage.run(minutes=DEADLINE_MINUTES - 10, times=1).state.rejected is None
    assert stage.run(minutes=10, times=2).state.rejected is not None


def test_a_sync_that_is_paused_for_a_whole_deadline_rejects_nothing():
    stage = starting()
    stage.no |= {LIVE}
    assert stage.run(minutes=10, times=DEADLINE_MINUTES // 10 + 1).state.rejected is None


def test_an_unreadable_cluster_does_not_use_up_the_deadline():
    stage = observe(canary_with(), 2, serving=False)
    stage.no, stage.unknown = frozenset(), frozenset(FactType)
    stage.run(minutes=10, times=7).unknown = frozenset()
    assert observe(stage, 2, serving=False).state.rejected is None


@pytest.mark.parametrize(("stable_workers", "weight"), [(4, 25), (2, 33), (1, 50)])
def test_remaining_replicas_share_the_load_evenly(stable_workers, weight):
    stage = mid_rollout("canary", "half")
    candidate = stage.revision_of(NEW)
    stage.counted = {candidate: {"Decode": 1}, stage.revision_of(OLD): {"Decode": stable_workers}}
    stage.no = frozenset({Fact(FactType.ROUTABLE, candidate)})
    assert stage.run(times=2).state.published.weight == weight
