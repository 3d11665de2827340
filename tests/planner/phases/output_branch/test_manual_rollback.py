"""A manual edit of the output branch that restores a formerly stable revision is kept as a rollback."""

import pytest

from gitops_rollout.output.published_state import catch_up_with_cluster
from gitops_rollout.planner.plan import plan
from gitops_rollout.planner.state.inputs import Command, PublishedState
from tests.planner.support.stage import OBJECT, Stage, groups, rolling

A, B = "engine:a", "engine:b"
EVERY = ("1", "50pct", "100pct", "complete")


def older_folder(stage: Stage, back: int) -> Stage:
    """Commit the folder as it was `back` commits ago, as `git checkout` or `git revert` would."""
    stage.line.commit(stage.line.versions[-1 - back])
    return stage


def edited(stage: Stage, was: str, now: str) -> Stage:
    stage.line.commit({OBJECT: stage.line.files[OBJECT].replace(was.encode(), now.encode())})
    return stage


@pytest.mark.parametrize("back", [4, 5])
def test_restoring_the_folder_from_before_the_rollout_aborts_it(back: int) -> None:
    stage = older_folder(rolling("1", "50pct"), back)
    stage.run_pass()
    assert (stage.image, stage.partition, "ABORTED_BY_HAND" in stage.codes) == (A, None, True)
    assert stage.settle().through("complete").image == A


def test_stable_by_hand_is_kept_while_a_third_revision_is_offered() -> None:
    stage = rolling("1", "50pct").source(groups("engine:c")).settle()
    edited(stage, B, A).settle()
    assert (stage.image, stage.gate and stage.gate.step) == (A, "complete")
    assert stage.through("complete").later(days=1).settle().image == A


@pytest.mark.parametrize("brake", ["edit", "folder"])
def test_restoring_the_previous_stable_after_a_rollout_is_a_rollback(brake: str) -> None:
    stage = rolling(*EVERY)
    edited(stage, B, A) if brake == "edit" else older_folder(stage, 8)
    stage.run_pass()
    assert (stage.image, stage.partition, "ROLLED_BACK_BY_HAND" in stage.codes) == (A, 0, True)
    assert stage.settle().through("complete").later(days=1).settle().image == A


def test_manual_rollback_holds_until_resume() -> None:
    stage = edited(rolling(*EVERY), B, A).settle().through("complete")
    assert (stage.state.held is not None, stage.gate) == (True, None)
    stage.run_command(Command.RESUME)
    assert (stage.image, stage.gate and stage.gate.step) == (A, "1")


def test_force_merged_old_gate_is_not_a_rollback() -> None:
    stage = rolling(*EVERY)
    late = stage.asked[2][1]
    stage.source(groups("engine:c")).settle().through(*EVERY).line.commit(late)
    stage.run_pass()
    assert (stage.image, "ROLLED_BACK_BY_HAND" in stage.codes) == ("engine:c", False)


def test_edit_to_a_never_stable_image_is_undone_and_reported() -> None:
    stage = edited(rolling(*EVERY), B, "engine:evil")
    stage.run_pass()
    (note,) = stage.notes
    assert (stage.image, note.code) == (B, "EDIT_PUT_BACK")
    assert "capacity/modelserving.yaml (spec/template/roles) was edited" in note.message


def test_manual_replica_edit_is_reported_with_its_path() -> None:
    stage = edited(rolling(*EVERY), "  replicas: 4", "  replicas: 8")
    stage.run_pass()
    assert "(spec/replicas)" in stage.notes[0].message


def test_manual_rollback_works_while_the_cluster_is_ahead_of_the_branch() -> None:
    stage = edited(rolling("1"), B, A)
    head = stage.head()
    assert isinstance(head, PublishedState)
    assert "ABORTED_BY_HAND" in {
        note.code for note in plan(stage.plan_input(), catch_up_with_cluster(head, 99)).notes
    }
