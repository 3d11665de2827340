"""The policy fields `rollbackWindow` and `onNewRevision`.

A recently stable revision comes back through a single gate. A new revision either replaces a running rollout
or waits for its end.
"""

from copy import replace

import pytest

from gitops_rollout.api.policy.policy import OnNewRevision, Policy, Step
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.planner.state.inputs import Command
from tests.planner.support.stage import Stage, groups
from tests.workloads.revisions.support.histories import (
    A,
    B,
    C,
    D,
    open_step,
    policy,
    rollback_to,
    set_source,
    stable_after,
)

EVERYTHING = Share(100, percent=True)
WAITS = policy(on_new_revision=OnNewRevision.WAIT)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("window", "image", "first"), [(1, C, "all"), (1, B, "first"), (2, B, "all"), (0, C, "first")]
)
def test_one_gate_within_the_window_and_one_more_beyond(window: int, image: str, first: str) -> None:
    stage = set_source(stable_after(A, B, C, D, under=policy(window)), image)
    assert open_step(stage) == first


def test_the_one_gate_moves_everything_and_then_it_is_complete() -> None:
    stage = set_source(stable_after(A, B, under=policy(1)), A).through("all")
    assert (stage.image, stage.in_force) == (A, (0, 0, "all"))
    assert stage.through("complete").gate is None


def test_rollback_command_within_the_window_takes_one_gate() -> None:
    stage = stable_after(A, B, under=policy(1))
    assert open_step(stage.run_command(rollback_to(stage, A))) == "all"


@pytest.mark.parametrize("name", ["all", "last"])
def test_rollback_does_not_soak_whatever_the_steps_are_named(name: str) -> None:
    soaked = Policy(
        steps=(
            Step(name="first", replicas=Share(1), soak=60),
            Step(name=name, replicas=EVERYTHING, soak=3600),
        ),
        soak=3600,
        rollback_window=1,
    )
    stage = Stage(groups(A), policy=soaked).settle()
    set_source(stage, B).through("first").later(hours=1).settle()
    stage.through(name).later(hours=1).settle().through("complete")
    assert open_step(set_source(stage, A).through("all")) == "complete"


def test_rolled_back_revision_returns_through_all_steps() -> None:
    stage = set_source(stable_after(A, B, under=policy(1)), A).through("all", "complete")
    assert open_step(set_source(stage, B)) == "1"


def test_recent_stable_replacing_a_candidate_gets_the_partition_of_its_gate() -> None:
    stage = set_source(stable_after(A, B, under=policy(1)), C).through("1")
    set_source(stage, A)
    assert stage.gate is not None
    shown = stage.gate.partition
    stage.merge()
    assert stage.state.partition == shown


def test_a_window_that_is_opened_in_mid_rollout_takes_no_step_away() -> None:
    stage = set_source(stable_after(A, B), A).through("first")
    stage.policy = policy(1)
    assert open_step(stage.settle()) == "all"


def test_closing_the_window_in_mid_rollout_repeats_no_step() -> None:
    stage = set_source(stable_after(A, B, under=policy(1)), A).through("all")
    stage.policy = policy(0)
    assert open_step(stage.settle()) == "complete"


def test_revisions_within_the_window_are_not_pruned() -> None:
    kept = policy(2, revision_history_limit=0)
    stage = stable_after(A, B, C, D, under=kept)
    assert len(stage.state.inventory) == 4
    assert (stage.revision(B), open_step(set_source(stage, B))) == (stage.state.stables[1], "all")


def test_another_revision_waits_for_the_end_of_the_rollout() -> None:
    stage = set_source(set_source(stable_after(A, under=WAITS), B).through("1"), C)
    assert (open_step(stage), stage.state.offered) == ("50pct", stage.revision(B))
    assert "WAITING_FOR_ROLLOUT" in stage.codes
    assert open_step(stage.through("50pct", "100pct", "complete")) == "1"
    assert stage.state.offered == stage.revision(C)


def test_unmerged_offer_is_replaced_without_waiting() -> None:
    stage = set_source(set_source(stable_after(A, under=WAITS), B), C)
    assert stage.state.offered == stage.revision(C)


def test_revert_to_stable_does_not_wait() -> None:
    stage = set_source(set_source(stable_after(A, under=WAITS), B).through("1"), A)
    assert (stage.image, open_step(stage)) == (A, "complete")


def test_scaling_goes_through_while_a_revision_waits() -> None:
    stage = set_source(set_source(stable_after(A, under=WAITS), B).through("1"), C, replicas=6)
    assert (stage.image, stage.published["spec"]["replicas"]) == (B, 6)  # type: ignore[index,call-overload]


def test_new_revision_does_not_wait_for_a_declined_rollout() -> None:
    stage = set_source(
        set_source(stable_after(A, under=WAITS), B).through("1").run_command(Command.DECLINE), C
    )
    assert (stage.state.rejected, stage.state.offered) == (None, stage.revision(C))


def test_waiting_revision_is_offered_after_an_abort_completes() -> None:
    stage = set_source(set_source(stable_after(A, under=WAITS), B).through("1"), C).run_command(Command.ABORT)
    assert (stage.image, open_step(stage)) == (A, "complete")
    assert stage.through("complete").state.offered == stage.revision(C)


def test_switching_from_wait_to_replace_offers_the_waiting_revision() -> None:
    stage = set_source(set_source(stable_after(A, under=WAITS), B).through("1"), C)
    stage.policy = replace(WAITS, on_new_revision=OnNewRevision.REPLACE)
    assert stage.settle().state.offered == stage.revision(C)
