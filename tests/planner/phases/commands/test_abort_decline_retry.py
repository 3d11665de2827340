"""Stopping a rollout by reverting the source, abort, decline or suspend, and retrying it afterwards."""

import pytest

from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.planner.state.inputs import Command
from tests.planner.support.stage import Stage, groups, idle_workload, rolling

A, B, C = "engine:a", "engine:b", "engine:c"


@pytest.mark.parametrize(
    ("gates", "partition"), [(["1"], 3), (["1", "50pct"], 2), (["1", "50pct", "100pct"], 0)]
)
def test_reverting_the_source_rolls_back_at_the_lowest_partition(gates: list[str], partition: int) -> None:
    stage = rolling(*gates).source(groups(A, floor=4)).settle()
    assert (stage.image, stage.partition) == (A, partition)
    assert stage.through("complete").partition == 4


def test_rollback_creates_no_revision_and_ends_the_attempt() -> None:
    stage = rolling("1").source(groups(A)).settle()
    assert (stage.state.attempt, stage.state.offered, len(stage.state.inventory)) == (2, None, 3)


def test_revert_before_the_first_gate_only_withdraws_the_offer() -> None:
    stage = rolling().source(groups(A)).settle()
    assert (stage.gate, stage.state.candidate, stage.state.attempt) == (None, None, 2)


def test_reapplying_a_reverted_change_starts_from_the_first_step() -> None:
    stage = rolling("1", "50pct").source(groups(A)).settle().through("complete").source(groups(B)).settle()
    assert stage.gate is not None
    assert (stage.gate.step, stage.state.attempt) == ("1", 3)


def test_returning_revision_keeps_its_id_and_gets_the_next_number() -> None:
    stage = rolling("1", "50pct", "100pct", "complete")
    first = stage.revision(A)
    stage.source(groups(A)).run_pass()
    assert "RETURNING" in stage.codes
    head = stage.head()
    assert [(record.id, record.number) for record in head.history][-1] == (first, 3)  # type: ignore[union-attr]


@pytest.mark.parametrize("command", [Command.DECLINE, Command.ABORT])
def test_rejected_revision_is_not_offered_again_after_scaling(command: Command) -> None:
    stage = rolling("1").run_command(command)
    for replicas in (6, 4):
        assert stage.source(groups(B, replicas)).settle().state.rejected is not None
        assert stage.gate is None or stage.gate.step == "complete"


def test_a_declined_step_stays_where_it_is() -> None:
    stage = rolling("1").run_command(Command.DECLINE)
    assert (stage.gate, stage.image, stage.partition) == (None, B, 3)


def test_retry_of_a_declined_step_reopens_the_same_gate() -> None:
    stage = rolling("1")
    before = stage.gate
    assert stage.run_command(Command.DECLINE).run_command(Command.RETRY).gate == before


def test_a_retry_of_an_aborted_revision_begins_anew() -> None:
    stage = rolling("1", "50pct").run_command(Command.ABORT).through("complete").run_command(Command.RETRY)
    assert stage.gate is not None
    assert (stage.gate.step, stage.state.attempt) == ("1", 3)


@pytest.mark.parametrize("command", [Command.DECLINE, Command.ABORT])
def test_new_revision_clears_the_rejection(command: Command) -> None:
    stage = rolling().run_command(command).source(groups(C)).settle()
    assert (stage.state.rejected, stage.gate and stage.gate.revision) == (None, stage.revision(C))
    stage = stage.source(groups(B)).settle()
    if command is Command.ABORT:
        assert stage.gate is None
        stage = stage.run_command(Command.RETRY).settle()
    assert stage.gate is not None


def test_aborted_revision_is_remembered_with_a_history_limit_of_zero() -> None:
    stage = idle_workload(policy=Policy(revision_history_limit=0)).source(groups(B)).settle()
    stage.through("all").run_command(Command.ABORT).through("complete").settle()
    assert (stage.state.rejected is not None, stage.gate) == (True, None)


@pytest.mark.parametrize(
    ("stage", "command"),
    [
        (idle_workload(), Command.DECLINE),
        (idle_workload(), Command.ABORT),
        (idle_workload(), Command.RETRY),
        (rolling("1").run_command(Command.DECLINE), Command.DECLINE),
        (rolling("1").source(None).settle(), Command.DECLINE),
    ],
)
def test_inapplicable_command_is_refused_with_a_reason(stage: Stage, command: Command) -> None:
    assert stage.refusal(command)


def test_repeating_an_abort_changes_nothing() -> None:
    stage = rolling("1").run_command(Command.ABORT)
    for _ in ("while the candidate leaves", "afterwards"):
        assert stage.refusal(Command.ABORT) == ""
        assert not stage.wrote(stage.run_pass(Command.ABORT))
        stage = stage.through("complete") if stage.gate else stage


def test_suspend_closes_the_gate_but_allows_a_rollback() -> None:
    stage = rolling("1")
    assert stage.policy is not None
    stage.policy = Policy(steps=stage.policy.steps, suspend=True)
    assert stage.settle().gate is None
    assert stage.source(groups(A)).settle().image == A


def test_a_gate_merged_as_the_policy_suspends_counts_and_the_next_is_not_asked() -> None:
    stage = rolling("1").merge(settle=False)
    assert stage.policy is not None
    stage.policy = Policy(steps=stage.policy.steps, suspend=True)
    assert stage.settle().in_force == (2, 2, "50pct")
    assert stage.gate is None
