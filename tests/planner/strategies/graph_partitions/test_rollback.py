"""InPlace rollbacks, third revisions and manual edits, and the guard against a CRD that drops
`spec.rollout`.
"""

from itertools import pairwise

import pytest

from gitops_rollout.api.json_values import Json, at
from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.planner.support.graphs import graph
from tests.planner.support.in_place import (
    NEXT,
    all_pods_on,
    graph_changing,
    in_place_policy,
    mid_rollout,
    resting,
)
from tests.planner.support.observed import NEW, OLD


@pytest.mark.parametrize("gates", [("1",), ("1", "50pct"), ("1", "50pct", "100pct")])
def test_a_rollback_gives_stable_everything_and_ends_when_the_candidate_is_gone(
    gates: tuple[str, ...],
) -> None:
    stage = mid_rollout(*gates[:-1])
    stage.unknown = frozenset({FactType.UPDATED})
    stage.through(gates[-1]).source(graph(OLD)).run_pass()
    stage.unknown = frozenset()
    stage.run()
    assert (stage.pods, stage.state.candidate) == (all_pods_on(OLD), None)
    assert (stage.partitions, stage.state.stable) == ({}, stage.revision_of(OLD))


def test_rollback_keeps_the_lowest_partitions_until_the_candidate_is_gone() -> None:
    stage = mid_rollout("1", "50pct")
    stage.no = frozenset({Fact(FactType.GONE, stage.revision_of(NEW))})
    stage.source(graph(OLD, rollout={"components": [{"name": "Decode", "partition": 4}]})).run()
    assert stage.partitions == {"Frontend": 1, "Decode": 2, "Prefill": 2}
    assert stage.image_in(stage.published) == OLD


def test_pause_does_not_block_a_rollback() -> None:
    paused: Json = {"components": [{"name": "Decode", "paused": True}]}
    stage = mid_rollout("1", "50pct").source(graph(NEW, rollout=paused)).settle()
    stage.source(graph(OLD, rollout=paused)).run_pass()
    assert "paused" not in str(stage.published)
    stage.run()
    assert stage.pods == all_pods_on(OLD)
    assert at(stage.published, "spec", "rollout") == paused


def test_an_abort_goes_back_and_does_not_offer_it_again() -> None:
    stage = mid_rollout("1").run_command(Command.ABORT)
    stage.run()
    assert (stage.pods, stage.gate) == (all_pods_on(OLD), None)


def test_candidate_that_never_serves_is_rolled_back_at_its_deadline() -> None:
    stage = mid_rollout("1")
    stage.no = frozenset({Fact(FactType.ROUTABLE, stage.revision_of(NEW))})
    stage.run(minutes=10, times=20)
    assert stage.pods == all_pods_on(OLD)
    assert stage.state.rejected is not None


def test_a_third_revision_takes_over_exactly_what_the_second_holds() -> None:
    stage = mid_rollout("1", "50pct").source(graph(NEXT)).settle()
    second = stage.partitions
    assert (stage.image_in(stage.published), stage.gate is not None) == (NEW, True)
    stage.through("50pct")
    assert (stage.partitions, stage.image_in(stage.published)) == (second, NEXT)
    assert stage.pods["Decode"] == {OLD: 2, NEXT: 2}


def test_candidate_follows_source_replicas_while_a_third_revision_waits() -> None:
    stage = mid_rollout("1", "50pct").source(graph(NEXT, {"Frontend": 2, "Decode": 6, "Prefill": 4})).settle()
    assert (stage.image_in(stage.published), stage.partitions["Decode"]) == (NEW, 4)


def test_third_revision_continues_with_the_remaining_steps() -> None:
    stage = mid_rollout("1", "50pct").source(graph(NEXT)).settle()
    stage.through("50pct").run(times=3).through("100pct").run()
    assert (stage.pods, stage.state.stable) == (all_pods_on(NEXT), stage.revision_of(NEXT))


def test_lowest_partition_never_rises_across_revisions() -> None:
    stage, seen = mid_rollout("1"), []
    moves = (graph(NEXT), graph(NEXT, {"Frontend": 4, "Decode": 8, "Prefill": 4}), graph(OLD))
    for wanted in moves:
        stage.source(wanted).run_pass()
        seen.append(stage.state.lowest_partition or {})
    for before, after in pairwise(seen):
        assert all(after[name] <= number for name, number in before.items())


def test_reverted_merge_restores_the_previous_partition() -> None:
    stage = mid_rollout("1", "50pct")
    stage.revert("50pct")
    stage.run(times=2)
    assert (stage.partitions["Decode"], stage.pods["Decode"]) == (3, {OLD: 3, NEW: 1})


@pytest.mark.parametrize("gates", [(), ("1",)])
@pytest.mark.parametrize("answer", [Answer.UNKNOWN, Answer.NO])
def test_merge_is_undone_unless_the_crd_keeps_the_rollout_field(
    gates: tuple[str, ...], answer: Answer
) -> None:
    stage = mid_rollout(*gates)
    before = stage.published
    stage.unknown = frozenset({FactType.KEPT})
    stage.no = frozenset({Fact(FactType.KEPT)}) if answer is Answer.NO else frozenset()
    stage.merge()
    assert (stage.published["spec"], stage.gate) == (before["spec"], None)
    assert "NOT_KEPT" in stage.all_codes


def test_rollback_does_not_depend_on_the_crd_keeping_the_rollout_field() -> None:
    stage = mid_rollout("1", "50pct")
    stage.unknown = frozenset({FactType.KEPT})
    stage.source(graph(OLD)).run()
    assert (stage.pods, stage.state.candidate) == (all_pods_on(OLD), None)


def test_promote_is_refused_unless_the_crd_keeps_the_rollout_field() -> None:
    stage = resting().source(graph(NEW)).settle()
    stage.unknown = frozenset({FactType.KEPT})
    stage.run_pass()
    assert "spec.rollout" in stage.refusal(Command(CommandKind.PROMOTE, step="50pct"))


def test_lowered_partition_is_undone_unless_the_crd_keeps_the_rollout_field() -> None:
    stage = mid_rollout("1")
    stage.unknown = frozenset({FactType.KEPT})
    stage.lower("Decode", 1)
    assert (stage.settle().partitions["Decode"], stage.state.lowest_partition) == (
        3,
        {"Frontend": 1, "Decode": 1, "Prefill": 3},
    )


def test_a_partition_that_is_lowered_by_hand_approves_the_step_that_it_reaches() -> None:
    stage = mid_rollout("1")
    stage.lower("Decode", 2)
    assert "STEP_SKIPPED" in stage.settle().all_codes
    assert stage.partitions == {"Frontend": 1, "Decode": 2, "Prefill": 3}


def test_a_promotion_takes_several_steps_at_once() -> None:
    stage = mid_rollout().run_command(Command(CommandKind.PROMOTE, step="100pct"))
    stage.run()
    assert stage.pods == all_pods_on(NEW)


def test_contract_change_is_a_revision_that_replaces_no_pod() -> None:
    contract: Json = {"compatibility": [{"edge": ["router", "worker"], "contract": "frontend-worker/1.5"}]}
    stage = resting().source(graph(OLD, rollout=contract)).settle()
    stage.through("100pct").run()
    assert (stage.pods, stage.state.candidate, stage.state.offered) == (all_pods_on(OLD), None, None)
    assert len(stage.state.stables) == 1


def test_changing_a_second_component_keeps_the_progress_of_the_first() -> None:
    stage = (
        mid_rollout("1", wanted=graph_changing(NEW, "Decode"))
        .source(graph_changing(NEW, "Decode", "Prefill"))
        .settle()
    )
    stage.through("1")
    assert stage.pods == {"Frontend": {OLD: 2}, "Decode": {OLD: 3, NEW: 1}, "Prefill": {OLD: 3, NEW: 1}}


def test_rollback_within_the_rollback_window_takes_one_gate() -> None:
    stage = (
        mid_rollout("1", "50pct", "100pct", policy=in_place_policy(rollback_window=1))
        .source(graph(OLD))
        .settle()
    )
    assert stage.steps_asked[-1] == "all"
    assert stage.through("all").run().pods == all_pods_on(OLD)
