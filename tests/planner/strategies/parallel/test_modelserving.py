"""Parallel rollouts of a ModelServing, which work even on Kthena releases that do not keep ordinals
stable.
"""

from copy import replace

import pytest

from gitops_rollout.api.json_values import at, mapping
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.planner.state.inputs import Command
from tests.planner.support.parallel_serving import NEW, OLD, PARALLEL, rolling
from tests.planner.support.stage import groups

pytestmark = pytest.mark.slow

NO_SURGE = replace(PARALLEL, capacity=Capacity(max_surge=Amount(0), max_unavailable=Amount(1)))


def test_each_step_grows_the_candidate_and_shrinks_stable_by_the_previous_step() -> None:
    stage, seen = rolling(), []
    for gate in ("1", "50pct", "100pct", "drained"):
        seen.append(stage.through(gate).sizes)
    assert seen == [{OLD: 4, NEW: 1}, {OLD: 3, NEW: 2}, {OLD: 2, NEW: 4}, {OLD: 0, NEW: 4}]


def test_only_the_new_object_remains_after_completion() -> None:
    stage = rolling("1", "50pct", "100pct", "drained", "complete")
    assert (stage.sizes, stage.gate) == ({NEW: 4}, None)
    assert stage.settle().sizes == {NEW: 4}


def test_the_next_rollout_goes_the_same_way() -> None:
    stage = rolling("1", "50pct", "100pct", "drained", "complete")
    stage.source(groups("engine:c")).settle().through("1", "50pct")
    assert stage.sizes == {NEW: 3, "engine:c": 2}


def test_no_partition_is_ever_published() -> None:
    for manifest in rolling("1", "50pct").objects:
        assert "partition" not in mapping(
            at(manifest, "spec", "rolloutStrategy", "rollingUpdateConfiguration")
        )


def test_a_gate_says_what_stable_keeps_and_that_requests_follow() -> None:
    message = rolling("1").said
    assert "- groups: 1 → 2 of 4 replicas\n- chat" in message
    assert "- chat then keeps 3 of its 4 replicas" in message
    assert "- Next: traffic follows the replicas" in message
    assert "- Pods: adds 1 pod next to stable" in message
    assert "route" not in message


# Rollback


@pytest.mark.parametrize("word", ["abort", "revert"])
def test_rollback_is_immediate_while_stable_has_all_groups(word: str) -> None:
    stage = rolling("1")
    back = stage.run_pass(Command.ABORT) if word == "abort" else stage.source(groups(OLD)).run_pass()
    assert back is not None
    assert stage.sizes == {OLD: 4, NEW: 0}


def test_stable_has_its_groups_back_before_the_candidate_goes() -> None:
    stage = rolling("1", "50pct", "100pct")
    stage.run_pass(Command.ABORT)
    assert stage.sizes == {OLD: 4, NEW: 4}
    assert stage.settle().through("stable-traffic").sizes == {OLD: 4, NEW: 0}
    assert stage.settle().through("complete").sizes == {OLD: 4}


def test_rollback_proceeds_at_the_deadline_without_confirmation() -> None:
    stage = rolling("1", "50pct", "100pct")
    stage.run_pass(Command.ABORT)
    assert stage.later(minutes=11).settle().sizes == {OLD: 4, NEW: 0}


# No surge capacity


def test_without_surge_stable_loses_a_group_for_each_new_one() -> None:
    stage, seen = rolling(policy=NO_SURGE), []
    for gate in ("1", "50pct", "100pct", "100pct", "drained"):
        seen.append(stage.through(gate).sizes)
    sums = [{OLD: 3, NEW: 1}, {OLD: 2, NEW: 2}, {OLD: 1, NEW: 3}, {OLD: 0, NEW: 4}, {OLD: 0, NEW: 4}]
    assert seen == sums


def test_without_surge_rollback_is_immediate() -> None:
    stage = rolling("1", "50pct", policy=NO_SURGE)
    stage.run_pass(Command.ABORT)
    assert stage.sizes == {OLD: 4, NEW: 0}
    assert "BACK_AT_ONCE" in stage.codes


def test_single_group_surges_even_if_surge_is_zero() -> None:
    assert rolling("100pct", policy=NO_SURGE, replicas=1).sizes == {OLD: 1, NEW: 1}


# Scaling, and a third revision


def test_scaling_up_grows_both_revisions() -> None:
    stage = rolling("1", "50pct")
    assert stage.source(groups(NEW, 8)).settle().sizes == {OLD: 6, NEW: 4}


def test_scaled_down_both_shrink() -> None:
    assert rolling("1", "50pct").source(groups(NEW, 2)).settle().sizes == {OLD: 2, NEW: 1}


def test_a_third_revision_waits_until_the_candidate_has_left() -> None:
    stage = rolling("1").source(groups("engine:c")).settle()
    assert stage.sizes == {OLD: 4, NEW: 0}
    stage.through("complete").settle()
    assert stage.through("1").sizes == {OLD: 4, "engine:c": 1}


def test_state_records_the_share_that_the_candidate_has_proven() -> None:
    known = [rolling(*("1", "50pct", "100pct")[:gates]).state.published.split for gates in range(4)]
    assert known == [None, None, 25, 50]


@pytest.mark.parametrize(("before", "after", "merges"), [(4, 6, 1), (4, 6, 2), (4, 12, 3), (8, 4, 2)])
def test_scaling_in_mid_rollout_stays_within_max_surge(before: int, after: int, merges: int) -> None:
    stage = rolling(policy=replace(PARALLEL, capacity=Capacity(max_surge=Amount(1))), replicas=before)
    for _ in range(merges):
        stage.merge()
    stage.source(groups(NEW, after)).settle()
    while stage.gate is not None:
        assert after <= sum(stage.sizes.values()) <= after + 1
        stage.merge()
    assert stage.sizes == {NEW: after}


def test_a_newer_revision_waits_if_stable_has_no_room_to_grow() -> None:
    stage = rolling("1", "50pct", policy=NO_SURGE)
    before = stage.sizes
    stage.source(groups("engine:c")).settle().later(hours=1).settle()
    assert (stage.sizes, stage.codes) == (before, {"WAITING_FOR_ROLLOUT"})


def test_scaling_up_after_stable_has_stopped_grows_the_candidate() -> None:
    stage = rolling("1", "50pct", "100pct", policy=NO_SURGE)
    stage.source(groups(NEW, 1)).settle().through("drained")
    assert stage.source(groups(NEW, 4)).settle().through("complete").sizes == {NEW: 4}
