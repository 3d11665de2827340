"""An older rollout file that is committed on top of a newer one, by checkout or a forced merge, is not
trusted.
"""

import pytest

from gitops_rollout.planner.state.inputs import Command
from tests.planner.support.memory_branch import Changes
from tests.planner.support.stage import FILE, OBJECT, Stage, groups, rolling

B, C = "engine:b", "engine:c"


def test_an_abort_is_not_undone_by_an_older_folder() -> None:
    stage = rolling("1", "50pct").run_command(Command.ABORT)
    before = stage.state
    stage.line.commit(stage.line.versions[-2])
    stage.run_pass()
    assert "RECORD_RESTORED" in stage.codes
    assert (stage.state.rejected, stage.image, stage.state.seq > before.seq) == (
        before.rejected,
        "engine:a",
        True,
    )


@pytest.mark.parametrize("gate", [0, 1, 2])
def test_stale_gate_committed_verbatim_approves_nothing(gate: int) -> None:
    stage = rolling("1", "50pct")
    late = stage.asked[gate][1]
    stage.source(groups(C)).settle()
    stage.line.commit(late)
    stage.settle()
    assert stage.state.candidate == stage.revision(B)
    assert (stage.image, stage.state.published.step, stage.partition) == (B, None, 2)


@pytest.mark.parametrize("back", [1, 2, 3])
def test_sequence_number_is_never_reused(back: int) -> None:
    stage = rolling("1", "50pct")
    last = stage.state.seq
    stage.line.commit(stage.line.versions[-1 - back])
    assert stage.settle().state.seq > last
    assert stage.in_force == (2, 2, "50pct")


def old_gates_forced_in(stage: Stage, *gates: int) -> None:
    for gate in gates:
        stage.line.commit(stage.asked[gate][1])


def test_sequence_number_is_not_reused_after_several_old_files() -> None:
    stage = rolling("1", "50pct")
    last = stage.state.seq
    old_gates_forced_in(stage, 0, 1)
    assert stage.settle().state.seq > last


@pytest.mark.parametrize("damage", [{FILE: b"fence: 1-0"}, {FILE: None, OBJECT: None}])
def test_restoring_picks_the_highest_sequence_number_not_the_last_commit(damage: Changes) -> None:
    stage = rolling("1", "50pct")
    last = stage.state.seq
    old_gates_forced_in(stage, 0)
    stage.line.commit(damage)
    assert stage.settle().state.seq > last
    assert stage.state.published.step == "50pct"
