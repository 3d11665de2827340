"""Rolling back a Parallel graph removes the candidate's traffic, then its replicas, then the graph."""

import pytest

from gitops_rollout.planner.state.inputs import Command
from tests.planner.support.graphs import ALL_GATES, SIZES, graph, mid_rollout

pytestmark = pytest.mark.slow

OLD, NEW = "engine:1.0.0", "engine:2.0.0"
NOTHING = dict.fromkeys(SIZES, 0)


def test_rollback_without_traffic_scales_the_candidate_down_at_once() -> None:
    stage = mid_rollout("canary").source(graph(OLD)).settle()
    assert stage.sizes == {OLD: SIZES, NEW: {"Frontend": 0, "Decode": 0, "Prefill": 1}}


def test_traffic_is_removed_before_replicas() -> None:
    stage = mid_rollout("canary", "canary-traffic").source(graph(OLD)).settle()
    assert stage.traffic == ([], [(OLD, 100)])
    assert stage.sizes[NEW] == {"Frontend": 1, "Decode": 1, "Prefill": 1}


def test_stable_is_scaled_up_before_traffic_returns() -> None:
    stage = mid_rollout("canary", "canary-traffic", "half", "half-traffic", "drained")
    stage.source(graph(OLD)).settle()
    assert stage.sizes[OLD] == SIZES
    assert stage.traffic == ([], [(OLD, 50), (NEW, 50)])
    assert stage.through("stable-traffic").traffic == ([], [(OLD, 100)])


def test_traffic_returns_to_stable_at_the_deadline_without_confirmation() -> None:
    stage = mid_rollout("canary", "canary-traffic", "half", "half-traffic", "drained")
    stage.source(graph(OLD)).settle().later(minutes=11).settle()
    assert stage.traffic == ([], [(OLD, 100)])
    assert "ROLLBACK_DEADLINE" in stage.all_codes


def test_a_rollback_ends_on_stable_alone() -> None:
    stage = mid_rollout("canary", "canary-traffic").source(graph(OLD)).settle()
    stage.through("drained", "drained", "complete")
    assert stage.sizes == {OLD: SIZES}
    assert [graph_state.name for graph_state in stage.state.graphs] == ["chat"]


def test_abort_rolls_back_and_opens_no_new_gate() -> None:
    stage = mid_rollout("canary", "canary-traffic").run_command(Command.ABORT)
    stage.through("drained", "drained", "complete").settle()
    assert (stage.sizes, stage.gate) == ({OLD: SIZES}, None)


def test_rollback_restores_a_stable_that_was_retiring() -> None:
    stage = mid_rollout(*ALL_GATES[:8]).source(graph(OLD)).settle()
    assert stage.sizes[OLD] == SIZES
    assert stage.through("stable-traffic").traffic == ([], [(OLD, 100)])


def test_the_third_revision_waits_until_the_candidate_has_left() -> None:
    stage = mid_rollout("canary", "canary-traffic").source(graph("engine:3.0.0")).settle()
    assert "DRAINS_FIRST" in stage.all_codes
    stage.through("drained", "drained", "complete").settle()
    assert stage.gate is not None
    assert (stage.gate.step, set(stage.sizes)) == ("canary", {OLD})


def test_at_most_two_graphs_exist_at_a_time() -> None:
    stage = mid_rollout("canary", "canary-traffic").source(graph("engine:3.0.0")).settle()
    while stage.gate is not None:
        assert len(stage.sizes) <= 2
        stage.merge()
    assert stage.sizes == {"engine:3.0.0": SIZES}


# Reverts and manual edits on the output branch


def test_reverted_gate_removes_traffic_and_then_replicas() -> None:
    stage = mid_rollout("canary", "canary-traffic", "half", "half-traffic")
    stage.revert("half").settle()
    assert stage.traffic == ([], [(OLD, 100)])
    stage.later(minutes=11).settle()
    assert stage.sizes == {OLD: SIZES, NEW: {"Frontend": 1, "Decode": 1, "Prefill": 1}}


def test_a_reverted_first_gate_leaves_no_replicas() -> None:
    stage = mid_rollout("canary", "canary-traffic")
    stage.revert("canary").settle().later(minutes=11).settle()
    assert stage.sizes == {OLD: SIZES, NEW: NOTHING}
    assert stage.traffic == ([], [(OLD, 100)])


def test_manual_edit_of_a_graph_is_undone() -> None:
    stage = mid_rollout("canary")
    path = next(file for file in stage.line.files if "/capacity/dgd-" in file)
    stage.line.commit({path: stage.line.files[path].replace(b"replicas: 1", b"replicas: 4")})
    stage.settle()
    assert stage.sizes[NEW] == {"Frontend": 1, "Decode": 1, "Prefill": 1}


@pytest.mark.parametrize("word", ["abort", "revert"])
def test_candidate_abandoned_right_after_its_merge_is_scaled_down(word: str) -> None:
    stage = mid_rollout().merge(settle=False)
    if word == "abort":
        stage.run_command(Command.ABORT)
    else:
        stage.source(graph(OLD)).run_pass()
    assert stage.sizes == {OLD: SIZES, NEW: {"Frontend": 0, "Decode": 0, "Prefill": 1}}


def test_rollback_after_a_merge_moves_traffic_without_removing_replicas() -> None:
    stage = mid_rollout("canary", "canary-traffic").merge(settle=False)
    given = stage.sizes[NEW]
    stage.source(graph(OLD)).run_pass()
    assert (stage.traffic, stage.sizes[NEW]) == (([], [(OLD, 100)]), given)
    assert given == {"Frontend": 1, "Decode": 2, "Prefill": 2}


def test_candidate_replaced_right_after_a_merge_still_drains() -> None:
    stage = mid_rollout("canary", "canary-traffic", "half").merge(settle=False)
    stage.source(graph("engine:3.0.0")).run_pass()
    assert (stage.traffic, stage.sizes[NEW]) == (
        ([], [(OLD, 100)]),
        {"Frontend": 1, "Decode": 2, "Prefill": 2},
    )
