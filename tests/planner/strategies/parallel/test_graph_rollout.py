"""A Parallel rollout of a graph: the order of its gates, and the replicas of both graphs at each."""

import pytest

from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.strategy import Capacity
from tests.planner.support.graphs import ALL_GATES, SIZES, GraphStage, graph, mid_rollout, policy

pytestmark = pytest.mark.slow

OLD, NEW = "engine:1.0.0", "engine:2.0.0"
NOTHING = dict.fromkeys(SIZES, 0)


def test_gates_add_capacity_then_move_traffic_then_shrink_stable() -> None:
    stage = mid_rollout(*ALL_GATES)
    assert stage.steps_asked == ["attach", *ALL_GATES]
    assert stage.sizes == {NEW: SIZES}


def test_full_rollout_raises_no_warning() -> None:
    assert mid_rollout(*ALL_GATES).all_codes <= {"ADOPTED_UNSEEN"}


def test_candidate_graph_is_not_created_before_its_first_gate() -> None:
    stage = mid_rollout()
    assert stage.sizes == {OLD: SIZES}
    assert not [path for path in stage.line.files if "/capacity/dgd-" in path]


def test_original_graph_keeps_its_name() -> None:
    stage = mid_rollout("canary")
    old, new = (graph_state.name for graph_state in stage.state.graphs)
    assert (old, new.endswith("-chat"), len(new)) == ("chat", True, len("r0123456789-chat"))


def test_every_component_of_a_candidate_has_at_least_one_replica() -> None:
    assert mid_rollout("canary").sizes == {OLD: SIZES, NEW: {"Frontend": 1, "Decode": 1, "Prefill": 1}}


def test_prefill_and_decode_grow_in_proportion() -> None:
    stage = mid_rollout("canary", "canary-traffic", "half")
    assert stage.sizes[NEW] == {"Frontend": 1, "Decode": 2, "Prefill": 2}


def test_stable_keeps_all_replicas_until_it_is_drained() -> None:
    stage = mid_rollout("canary", "canary-traffic", "half", "half-traffic")
    assert stage.sizes[OLD] == SIZES
    assert stage.through("drained").sizes[OLD] == {"Frontend": 1, "Decode": 2, "Prefill": 2}


def test_a_merge_of_a_gate_never_takes_capacity_from_stable() -> None:
    stage = mid_rollout("canary", "canary-traffic", "half", "half-traffic")
    for _ in range(6):
        before = stage.sizes[OLD]
        stage.merge(settle=False)
        assert stage.sizes[OLD] == before
        stage.settle()


def test_prefill_is_scaled_down_last() -> None:
    stage = mid_rollout(*ALL_GATES[:8])
    assert stage.sizes[OLD] == {"Frontend": 0, "Decode": 0, "Prefill": 2}
    assert stage.through("drained").sizes[OLD] == NOTHING


def test_prefill_is_scaled_down_automatically_after_the_drain_timeout() -> None:
    stage = mid_rollout(*ALL_GATES[:8])
    stage.later(minutes=11).settle()
    assert stage.sizes[OLD] == NOTHING
    assert stage.gate is not None
    assert stage.gate.step == "complete"


def test_a_graph_loses_its_protection_before_it_is_removed() -> None:
    stage = mid_rollout(*ALL_GATES[:9])
    marks = at(stage.graphs["chat"], "metadata", "annotations")
    assert "argocd.argoproj.io/sync-options" not in (marks if isinstance(marks, dict) else {})
    assert "chat" not in stage.merge().graphs


def test_the_route_sends_each_revision_its_own_share() -> None:
    stage = mid_rollout("canary", "canary-traffic", "half", "half-traffic")
    assert stage.traffic == ([], [(OLD, 50), (NEW, 50)])


def test_pools_select_revisions_by_graph_name() -> None:
    pools = mid_rollout("canary").pools()
    graphs = [pool.selector["nvidia.com/dynamo-graph-deployment-name"] for pool in pools]
    assert graphs[0] == "chat"
    assert graphs[1].endswith("-chat")


def test_candidate_may_add_a_component() -> None:
    bigger = graph(NEW, {**SIZES, "Planner": 1})
    stage = mid_rollout("canary", wanted=bigger)
    assert "Planner" not in stage.sizes[OLD]
    assert stage.sizes[NEW]["Planner"] == 0  # it would remove the workers that wait for their traffic
    assert stage.state.graph(stage.state.candidate).replicas["Planner"] == 1


def test_small_surge_takes_more_gates() -> None:
    tight = policy(capacity=Capacity(max_surge=Amount(25, percent=True)))
    stage = mid_rollout(
        "canary", "canary-traffic", "half-traffic", "drained", "half", "half-traffic", terms=tight
    )
    assert stage.traffic == ([], [(OLD, 50), (NEW, 50)])
    assert stage.through("drained", "all").sizes[NEW] == {"Frontend": 2, "Decode": 3, "Prefill": 3}


def test_small_surge_is_respected_until_the_rollout_completes() -> None:
    stage = mid_rollout(terms=policy(capacity=Capacity(max_surge=Amount(1), max_unavailable=Amount(1))))
    while stage.gate is not None:
        assert_within(stage, 1)
        stage.merge()
    assert stage.sizes == {NEW: SIZES}


def assert_within(stage: GraphStage, more: int) -> None:
    for name, count in SIZES.items():
        total = sum(int(str(replicas[name])) for replicas in stage.sizes.values())
        assert total <= count + more, stage.sizes
