"""A third revision in mid-rollout takes over the groups of the second, so that at most two serve."""

import pytest

from gitops_rollout.planner.state.inputs import Command
from tests.planner.support.stage import Stage, groups, rolling, steps

B, C = "engine:b", "engine:c"


def third_offered_after(*gates: str) -> Stage:
    """Merge these gates for B, then change the source to C."""
    return rolling(*gates).source(groups(C)).settle()


def test_the_second_stays_as_it_is_until_the_third_is_approved() -> None:
    stage = third_offered_after("1", "50pct")
    assert (stage.image, stage.partition, stage.state.offered) == (B, 2, stage.revision(C))
    assert stage.state.attempt == 2


@pytest.mark.parametrize(
    ("gates", "first"), [(["1"], "1"), (["1", "50pct"], "50pct"), (["1", "50pct", "100pct"], "100pct")]
)
def test_the_first_gate_covers_exactly_what_the_second_holds(gates: list[str], first: str) -> None:
    stage = third_offered_after(*gates)
    partition = stage.partition
    assert stage.gate is not None
    assert stage.gate.step == first
    stage.merge(settle=False)
    assert (stage.image, stage.partition) == (C, partition)


def test_third_revision_continues_with_the_remaining_steps() -> None:
    stage = third_offered_after("1", "50pct").through("50pct", "100pct", "complete")
    assert stage.state.stable == stage.revision(C)


def test_a_gate_that_shows_less_than_its_step_moves_no_more_than_it_shows() -> None:
    stage = rolling("1", "50pct").source(groups(B, 6)).settle().source(groups(C, 6)).settle()
    assert stage.gate is not None
    assert (stage.gate.step, stage.gate.partition) == ("100pct", {"*": 2})
    assert stage.merge().in_force == (2, 2, "50pct")
    assert stage.through("100pct").partition == 0


def test_third_revision_starts_afresh_if_the_second_has_no_groups() -> None:
    stage = rolling("1").source(groups(B, 2)).settle().source(groups(C, 2)).settle()
    assert stage.through("50pct").in_force == (1, 1, "50pct")


def test_higher_floor_leaves_no_group_on_the_second_revision() -> None:
    stage = rolling("1", "50pct").source(groups(B, floor=3)).settle()
    stage.source(groups(C, floor=3)).settle().through("50pct")
    assert (stage.image, stage.partition) == (C, 2)


def test_controls_follow_the_source_while_the_third_revision_waits() -> None:
    stage = third_offered_after("1", "50pct").source(groups(C, 6)).settle()
    assert (stage.image, stage.in_force[:2]) == (B, (6, 2))


def test_returning_to_the_second_revision_needs_a_gate_that_moves_nothing() -> None:
    stage = third_offered_after("1", "50pct").source(groups(B)).settle()
    assert stage.gate is not None
    assert (stage.gate.step, stage.state.attempt, stage.partition) == ("50pct", 3, 2)
    assert stage.merge().in_force == (2, 2, "50pct")


def test_rollback_finishes_before_the_third_revision_is_offered_again() -> None:
    stage = third_offered_after("1", "50pct").source(groups("engine:a")).settle().source(groups(C))
    stage.run_pass()
    assert "WAITING_FOR_ROLLBACK" in stage.codes
    assert (stage.image, stage.partition, stage.state.offered) == ("engine:a", None, None)
    assert stage.settle().through("complete").state.offered == stage.revision(C)


def test_an_abort_rejects_the_second_revision_while_the_third_has_no_pods() -> None:
    stage = third_offered_after("1", "50pct").run_command(Command.ABORT)
    assert (stage.image, stage.partition) == ("engine:a", None)
    assert [veto.revision for veto in stage.state.vetoes] == [stage.revision(B)]
    assert stage.through("complete").state.offered == stage.revision(C)


def test_history_limit_of_zero_keeps_serving_revisions() -> None:
    stage = third_offered_after("1", "50pct")
    assert stage.policy is not None
    stage.policy = type(stage.policy)(steps=stage.policy.steps, revision_history_limit=0, rollback_window=0)
    assert stage.settle().revision(B)
    stage.through("50pct", "100pct", "complete")
    assert len(stage.state.inventory) == 2


def test_single_replica_takes_one_step_gate() -> None:
    stage = rolling("100pct", replicas=1, policy=steps(1, "50%", "100%")).source(groups(C, 1)).settle()
    assert stage.through("100pct", "complete").state.stable == stage.revision(C)
