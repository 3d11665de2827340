"""During a downtime, a load that ends with an error of its own is not tried again."""

from copy import replace
from datetime import timedelta

import pytest

from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.cluster.observe.replicas.pod_health import PodEvidence, summarize_pods
from gitops_rollout.planner.state.facts import Fact, FactType
from gitops_rollout.planner.state.timestamps import format_timestamp
from tests.planner.support.graphs import SIZES, graph
from tests.planner.support.observed import CLUSTER, NEW, attached, starting

DOWNTIME = replace(
    CLUSTER, capacity=Capacity(max_surge=Amount(0), max_unavailable=Amount(1), accepts_downtime=True)
)
SINGLE = dict.fromkeys(SIZES, 1)
ROUTER, *_, WORKER = SIZES
SPEC = {
    "initContainers": [{"name": "download"}],
    "containers": [{"name": "proxy"}, {"name": "main", "resources": {"limits": {"nvidia.com/gpu": 1}}}],
}


def in_downtime(terms=DOWNTIME):
    stage = attached(terms, SINGLE).source(graph(NEW, SINGLE)).settle()
    stage.no = frozenset({Fact(FactType.ROUTABLE, stage.revision_of(NEW))})
    assert stage.merge().run(times=1).state.is_in_downtime
    return stage


def load(stage, minutes=15, container="main", **ended):
    """Let a try run and fail. Return its pod, whose container has been restarted."""
    began = format_timestamp(stage.now)
    times = {"startedAt": began, "finishedAt": format_timestamp(stage.later(minutes=minutes).now)}
    status = {
        "name": container,
        "restartCount": 1,
        "state": {"running": {}},
        "lastState": {"terminated": {"exitCode": 1, "reason": "Error", **times, **ended}},
    }
    statuses = "initContainerStatuses" if container == "download" else "containerStatuses"
    return {
        "metadata": {"name": "chat-0", "uid": began, "creationTimestamp": began},
        "spec": SPEC,
        "status": {"phase": "Running", statuses: [status]},
    }


def judge(stage, pods=(), deleted=(), component=WORKER, **health):
    """Run a pass, and return why the candidate has failed, if it has."""
    summary = summarize_pods(pods, (), {"chat-0": component}, PodEvidence(failed=deleted))
    stage.pod_health = replace(summary, **health)
    rejected = stage.run_pass().state.rejected
    return rejected and rejected.unhealthy


@pytest.mark.parametrize("ended", [{}, {"exitCode": 137, "reason": "OOMKilled"}], ids=["error", "memory"])
@pytest.mark.parametrize("place", ["pods", "deleted"], ids=["restarted", "replaced by Kthena"])
def test_a_long_load_gets_one_try(place, ended):
    stage = in_downtime()
    assert "chat-0 failed after 15m of loading" in judge(stage, **{place: [load(stage, **ended)]})


def test_the_tries_of_replaced_pods_add_up():
    stage = in_downtime()
    first = load(stage, 3)
    assert not judge(stage, deleted=[first])
    assert "after 6m" in judge(stage, deleted=[first, load(stage, 3)])


@pytest.mark.parametrize(
    "failure",
    [
        pytest.param({"exitCode": 255, "reason": "Unknown"}, id="reboot"),
        pytest.param({"exitCode": 137}, id="killed"),
        pytest.param({"container": "proxy"}, id="sidecar"),
        pytest.param({"container": "download"}, id="download"),
    ],
)
def test_other_exits_are_tried_again(failure):
    stage = in_downtime()
    assert not judge(stage, [load(stage, **failure)])


def test_a_frontend_is_tried_again():
    stage = in_downtime()
    assert not judge(stage, [load(stage)], component=ROUTER)


def test_a_replica_is_tried_again_if_another_one_has_loaded():
    stage = in_downtime()
    stage.counted = {stage.state.candidate: {WORKER: 1}}
    assert not judge(stage, [load(stage)])


@pytest.mark.parametrize("cause", ["preemption", "lost node", "eviction"])
def test_a_pod_whose_peer_was_taken_away_is_tried_again(cause):
    stage = in_downtime()
    pod = load(stage)
    stage.now -= timedelta(minutes=5)
    evicted = {"metadata": {"name": "chat-1"}, "status": {"phase": "Failed", "reason": "Evicted"}}
    now = format_timestamp(stage.now)
    evicted["status"]["conditions"] = [{"type": "Ready", "status": "False", "lastTransitionTime": now}]
    deleted = [evicted] if cause == "eviction" else []
    health = {"preemption": {"disrupted_at": now}, "lost node": {"has_lost_node": True}}.get(cause, {})

    assert not judge(stage, deleted=deleted, **health)
    assert not judge(stage.later(minutes=5), [pod], deleted)
    assert judge(stage, [load(stage)]), "only the disturbed try is excused"


def test_a_higher_threshold_and_a_serving_stable_keep_the_retries():
    for stage in (in_downtime(replace(DOWNTIME, failure_threshold=4)), starting()):
        assert not judge(stage, [load(stage)])
