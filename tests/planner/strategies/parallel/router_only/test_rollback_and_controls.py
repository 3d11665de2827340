"""Router-only rollouts with rollbacks, scaling, pauses, policy changes, manual edits and Cluster proof."""

import pytest

from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.policy import Policy, Proof
from gitops_rollout.api.policy.strategy import Capacity, Strategy
from gitops_rollout.planner.state.inputs import Command
from tests.planner.support.graphs import SIZES, GraphStage
from tests.planner.support.observed import ObservedStage
from tests.planner.support.router_only import (
    ALL_WORKERS,
    NEW,
    NEWER,
    OLD,
    OTHERS,
    ROUTER_GATES,
    WORKERS_ONLY,
    attached,
    graph,
    graph_with_router,
    mid_rollout,
    policy,
    promoted,
    total_replicas,
)

pytestmark = pytest.mark.slow

ROLLBACK_GATES = {"stable-traffic", "drained", "complete"}


def finish_rollback(stage: GraphStage) -> GraphStage:
    """Merge all gates of a rollback."""
    while stage.gate is not None:
        assert stage.gate.step in ROLLBACK_GATES
        stage.merge()
    return stage


@pytest.mark.parametrize("gates", range(1, len(ROUTER_GATES)))
def test_a_rollback_from_every_gate_touches_no_worker(gates: int) -> None:
    stage = mid_rollout(*ROUTER_GATES[:gates])
    since = len(stage.line.versions)
    finish_rollback(stage.source(graph(OLD)).settle())
    assert stage.sizes == {OLD: SIZES}
    for files in stage.line.versions[since:]:
        assert all(total_replicas(files)[name] == SIZES[name] for name in ALL_WORKERS)


@pytest.mark.parametrize("gates", range(1, len(ROUTER_GATES)))
def test_rollback_to_a_router_only_stable_restores_its_sizes(gates: int) -> None:
    stage = promoted().source(graph(NEWER)).settle().through(*ROUTER_GATES[:gates])
    finish_rollback(stage.source(graph(NEW)).settle())
    assert stage.sizes == {OLD: WORKERS_ONLY, NEW: {"Frontend": 2}}


@pytest.mark.parametrize("gates", range(1, 5))
def test_cancelling_a_return_to_the_first_routers_keeps_the_second(gates: int) -> None:
    stage = promoted(policy(rollback_window=0)).source(graph(OLD)).settle()
    for _ in range(gates):
        stage.merge()
    finish_rollback(stage.source(graph(NEW)).settle())
    assert stage.sizes == {OLD: WORKERS_ONLY, NEW: {"Frontend": 2}}


@pytest.mark.parametrize("gates", [2, 4, 5, 7, 8, 9])
def test_rollback_of_a_full_revision_restores_workers_and_routers(gates: int) -> None:
    stage = promoted().source(graph(NEWER, OTHERS)).settle()
    for _ in range(gates):
        stage.merge()
    finish_rollback(stage.source(graph(NEW)).settle())
    assert stage.sizes == {OLD: WORKERS_ONLY, NEW: {"Frontend": 2}}


def test_abort_rolls_back_and_opens_no_new_gate() -> None:
    stage = finish_rollback(mid_rollout("canary", "canary-traffic").run_command(Command.ABORT)).settle()
    assert (stage.sizes, stage.gate) == ({OLD: SIZES}, None)


def test_the_third_revision_waits_until_the_routers_have_left() -> None:
    stage = mid_rollout("canary", "canary-traffic").source(graph(NEWER)).settle()
    assert "DRAINS_FIRST" in stage.all_codes
    stage.through("drained", "complete").settle()
    assert stage.gate is not None
    assert stage.through("canary").sizes == {OLD: SIZES, NEWER: {"Frontend": 1}}


def test_a_reverted_gate_takes_back_requests_and_then_routers() -> None:
    stage = mid_rollout("canary", "canary-traffic", "half-traffic").revert("canary").settle()
    stage.later(minutes=11).settle()
    assert stage.traffic == ([], [(OLD, 100)])
    assert stage.sizes == {OLD: SIZES, NEW: {"Frontend": 0}}


# Scaling, pauses, surge


def test_workers_follow_the_source_while_routers_change() -> None:
    stage = mid_rollout("canary", "canary-traffic")
    bigger = {"Frontend": 4, "Decode": 6, "Prefill": 2}
    stage.source(graph(NEW, sizes=bigger)).settle()
    assert stage.sizes == {OLD: bigger, NEW: {"Frontend": 1}}


def test_workers_of_another_graph_follow_the_source() -> None:
    stage = promoted().source(graph(NEW, sizes={"Frontend": 3, "Decode": 6, "Prefill": 2})).settle()
    assert stage.sizes == {OLD: {"Frontend": 0, "Decode": 6, "Prefill": 2}, NEW: {"Frontend": 3}}


def test_workers_follow_the_source_while_second_routers_leave() -> None:
    stage = promoted().source(graph(NEWER)).settle().through(*ROUTER_GATES[:7])
    stage.source(graph(NEWER, sizes={"Frontend": 4, "Decode": 6, "Prefill": 4})).settle()
    assert stage.sizes[OLD] == {"Frontend": 0, "Decode": 6, "Prefill": 4}
    assert stage.sizes[NEW] == {"Frontend": 0}


def test_scaling_routers_keeps_the_percentage_of_the_step() -> None:
    stage = mid_rollout(*ROUTER_GATES[:4]).source(graph(NEW, sizes={**SIZES, "Frontend": 4})).settle()
    assert stage.sizes == {OLD: {**SIZES, "Frontend": 2}, NEW: {"Frontend": 2}}


def test_lower_count_of_shared_workers_applies_once_the_new_routers_are_stable() -> None:
    fewer = {**SIZES, "Prefill": 2}
    stage = attached().source(graph(NEW, sizes=fewer)).settle()
    while stage.gate is not None:
        assert stage.sizes[OLD]["Prefill"] == SIZES["Prefill"]
        stage.merge()
    assert stage.sizes == {OLD: {**fewer, "Frontend": 0}, NEW: {"Frontend": 2}}
    stage.source(graph(NEW, sizes={**SIZES, "Prefill": 3})).settle()
    assert stage.sizes[OLD]["Prefill"] == 3


def test_a_paused_worker_holds_no_router() -> None:
    paused: Object = {"components": [{"name": "Decode", "paused": True}]}
    assert mid_rollout("canary").source(graph(NEW, rollout=paused)).settle().gate is not None


def test_a_paused_router_holds_the_rollout() -> None:
    paused: Object = {"components": [{"name": "Frontend", "paused": True}]}
    assert mid_rollout("canary").source(graph(NEW, rollout=paused)).settle().gate is None


def test_surge_applies_only_to_routers() -> None:
    tight = policy(capacity=Capacity(max_surge=Amount(1), max_unavailable=Amount(0)))
    stage = mid_rollout(terms=tight)
    while stage.gate is not None:
        assert all(total_replicas(stage.line.files)[name] == SIZES[name] for name in ALL_WORKERS)
        assert total_replicas(stage.line.files)["Frontend"] <= SIZES["Frontend"] + 1
        stage.merge()
    assert stage.sizes == {OLD: WORKERS_ONLY, NEW: {"Frontend": 2}}


def test_router_partition_in_the_source_is_respected() -> None:
    kept: Object = {"components": [{"name": "Frontend", "partition": 1}]}
    stage = attached().source(graph(NEW, rollout=kept)).settle()
    while stage.gate is not None:
        assert int(str(stage.sizes[OLD]["Frontend"])) >= 1
        stage.merge()
    assert stage.state.stable == stage.revision_of(OLD)


def test_restart_order_of_a_router_graph_lists_only_routers() -> None:
    everything: list[Json] = ["Prefill", "Decode", "Frontend"]
    order: Object = {"id": "one", "strategy": {"type": "Sequential", "order": everything}}
    stage = promoted().source(graph(NEW, restart=order)).settle()
    assert at(graph_with_router(stage, NEW), "spec", "restart", "strategy", "order") == ["Frontend"]
    assert at(graph_with_router(stage, OLD), "spec", "restart", "strategy", "order") == everything


# Policy changes


def test_the_strategy_stays_while_routers_use_workers_of_another_graph() -> None:
    stage = promoted()
    stage.policy = Policy()
    stage.settle()
    assert "POLICY_FROZEN" in stage.codes
    assert stage.state.strategy is Strategy.NEW_GRAPH
    assert stage.sizes == {OLD: WORKERS_ONLY, NEW: {"Frontend": 2}}


def test_the_strategy_may_change_when_a_whole_revision_is_stable() -> None:
    stage = promoted()
    stage.policy = Policy()
    stage.source(graph(NEWER, OTHERS)).settle()
    while stage.gate is not None and stage.gate.step != "detach":
        stage.merge()
    assert (stage.state.strategy, stage.sizes) == (None, {NEWER: SIZES})


# Manual edits on the output branch


def test_more_routers_by_hand_count_as_the_step_that_allows_them() -> None:
    stage = mid_rollout("canary", "canary-traffic").by_hand(NEW, {"Frontend": 2})
    assert (stage.state.published.step, stage.sizes[NEW]) == ("all", {"Frontend": 2})


def test_manual_scaling_counts_for_routers_but_not_for_workers() -> None:
    stage = promoted(policy(rollback_window=0)).source(graph(OLD)).settle().through("first")
    stage.by_hand(OLD, {"Frontend": 2, "Decode": 1, "Prefill": 4})
    assert (stage.state.published.step, stage.sizes[OLD]) == ("first", {**SIZES, "Frontend": 1})
    stage.by_hand(OLD, SIZES)
    assert (stage.state.published.step, stage.sizes[OLD]) == ("all", SIZES)


def test_manual_edit_of_the_router_image_is_undone() -> None:
    stage = mid_rollout("canary").by_hand(NEW, {"Frontend": 2}, "router:9.0.0")
    assert stage.sizes == {OLD: SIZES, NEW: {"Frontend": 1}}


# Cluster proof


class Observed(ObservedStage):
    """Under Cluster proof, a revision counts as gone once its routers are, as the workers are shared."""

    @property
    def standing(self) -> list[str]:
        graphs = self.state.graphs if self.line.head is not None else ()
        return [
            graph_state.revision
            for graph_state in graphs
            if graph_state.replicas is None or graph_state.replicas.get("Frontend")
        ]


def observed(*gates: str) -> Observed:
    stage = Observed(graph(OLD), policy(proof=Proof.CLUSTER)).settle().through("attach")
    stage.source(graph(NEW)).settle()
    for name in gates:
        stage.through(name).run()
    return stage


def test_under_cluster_proof_only_attach_and_steps_need_approval() -> None:
    stage = observed("canary", "half-traffic", "all")
    assert stage.steps_asked == ["attach", "canary", "half-traffic", "all"]
    assert (stage.sizes, stage.gate) == ({OLD: WORKERS_ONLY, NEW: {"Frontend": 2}}, None)


def test_under_cluster_proof_a_rollback_ends_automatically() -> None:
    stage = observed("canary").source(graph(OLD)).run()
    assert (stage.sizes, stage.gate) == ({OLD: SIZES}, None)


def test_stable_can_be_scaled_after_an_abort_right_after_the_first_merge() -> None:
    stage = mid_rollout().merge(settle=False)
    stage.run_pass(Command.ABORT)
    stage.source(graph(OLD, sizes=SIZES | {"Frontend": 1})).settle()
    assert finish_rollback(stage).sizes == {OLD: SIZES | {"Frontend": 1}}
