"""How the planner treats stale gates, reverted approvals and manual edits on the output branch."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Object, at, mapping
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.model import State
from tests.drawn import drawn
from tests.planner.support.memory_branch import Changes, MemoryBranch
from tests.planner.support.stage import FILE, OBJECT, Stage, groups, idle_workload, rolling
from tests.workloads.revisions.support.histories import open_step

A, B, C = "engine:a", "engine:b", "engine:c"


def parse_record(raw: bytes) -> Object:
    (only,) = load(raw, Limits())
    return mapping(only.value)


def force_merge(stage: Stage, gate: Changes) -> None:
    """Force-merge a gate: take its side of every conflict, and keep the rest of the rollout file."""
    theirs, ours = parse_record(gate[FILE] or b""), parse_record(stage.line.files[FILE])
    merged = {**ours, "fence": theirs["fence"], "approved": theirs["approved"]}
    others = {path: raw for path, raw in gate.items() if path != FILE}
    stage.line.commit({**others, FILE: emit(merged, sort=False).encode()})


def edited(stage: Stage, **changes: object) -> None:
    """Overwrite top-level fields of the rollout file."""
    value = {**parse_record(stage.line.files[FILE]), **changes}
    stage.line.commit({FILE: emit(value, sort=False).encode()})  # type: ignore[arg-type]


CHANGES = {
    "back": lambda stage: stage.source(groups(A)).settle(),
    "third": lambda stage: stage.source(groups(C)).settle(),
    "scaled": lambda stage: stage.source(groups(B, 6)).settle(),
    "aborted": lambda stage: stage.run_command(Command.ABORT),
    "declined": lambda stage: stage.run_command(Command.DECLINE),
    "next step": lambda stage: stage.merge(),
}


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("gate", [0, 1, 2])
def test_force_merged_stale_gate_approves_nothing(change: str, gate: int) -> None:
    stage = rolling("1", "50pct")
    CHANGES[change](stage)
    before = stage.state
    force_merge(stage, stage.asked[gate][1])
    stage.run_pass()
    assert stage.codes & {"GATE_STALE", "PARTITION_RAISED"}
    assert did_not_advance(before, stage.state)


def did_not_advance(before: State, after: State) -> bool:
    """Check that the rollout has not advanced. The partition of a rollback may fall, and is ignored."""
    steps = [None, "1", "50pct", "100pct", "all"]  # a former stable revision returns in one step
    if after.candidate is not None and after.offered is None:
        return (after.stable, after.candidate) == (before.stable, before.candidate)
    return (
        (after.stable, after.candidate, after.offered) == (before.stable, before.candidate, before.offered)
        and steps.index(after.published.step) <= steps.index(before.published.step)
        and low(after.published.partition) >= low(before.published.partition)
    )


def low(written: object) -> int:
    return written if isinstance(written, int) else 99


@pytest.mark.slow
@drawn(40)
@given(
    moves=st.lists(st.sampled_from(["merge", "merge", A, B, C, "abort", "retry"]), max_size=8), data=st.data()
)
def test_old_approval_never_counts_in_a_later_state(moves: list[str], data: st.DataObject) -> None:
    stage = rolling("1")
    for move in moves:
        if move.startswith("engine"):
            stage.source(groups(move)).settle()
        elif move == "merge" and stage.gate is not None:
            stage.merge()
        elif move in ("abort", "retry") and not stage.refusal(Command(CommandKind(move))):
            stage.run_command(Command(CommandKind(move)))
    before, open_now = stage.state, stage.gate_changes
    gate = data.draw(st.sampled_from([changes for _, changes in stage.asked if changes != open_now]))
    force_merge(stage, gate)
    stage.run_pass()
    assert did_not_advance(before, stage.state)


@pytest.mark.parametrize(
    "change",
    [
        {"attempt": 2},
        {"base": "6-0000000000"},
        {"revision": "r0000000000"},
        {"digest": "0" * 64},
        {"step": "complete"},
        {"allows": {"replicas": 4}},
        {"effect": "0" * 32},
    ],
)
def test_approval_with_any_field_altered_is_stale(change: Object) -> None:
    stage = rolling("1", "50pct")
    gate_changes = dict(stage.gate_changes)
    value = parse_record(gate_changes[FILE] or b"")
    approved = {**mapping(value["approved"]), **change}
    gate_changes[FILE] = emit({**value, "approved": approved}, sort=False).encode()
    stage.line.commit(gate_changes)
    stage.run_pass()
    assert "GATE_STALE" in stage.codes
    assert stage.in_force == (2, 0, "50pct")


def test_gates_open_one_at_a_time_in_step_order() -> None:
    stage = rolling("1", "50pct", "100pct", "complete")
    assert [gate.step for gate, _ in stage.asked] == ["1", "50pct", "100pct", "complete"]


def test_merge_reverted_before_a_pass_only_lowers_the_lowest_partition() -> None:
    stage = rolling("1")
    before = dict(stage.line.files)
    stage.merge(settle=False).line.commit(before)
    assert stage.settle().in_force == (3, 2, "1")
    assert stage.gate is not None
    assert stage.gate.step == "50pct"


@pytest.mark.parametrize(("left", "partition", "step"), [("1", 3, "1"), (None, 4, None)])
def test_reverted_approval_raises_the_partition_but_not_the_lowest(
    left: str | None, partition: int, step: str | None
) -> None:
    stage = rolling("1")
    first = parse_record(stage.line.files[FILE])["approved"]
    stage.merge()
    edited(stage, approved=first if left else None)
    stage.run_pass()
    assert stage.in_force == (partition, 2, step)
    assert "PARTITION_RAISED" in stage.codes
    assert stage.settle().gate is not None


def test_first_gate_reopens_after_all_approvals_are_reverted() -> None:
    stage = rolling("1", "50pct")
    edited(stage, approved=None)
    stage.settle().through("1", "50pct", "100pct", "complete")
    assert stage.state.stable == stage.revision(B)


def test_edited_state_in_the_rollout_file_is_restored() -> None:
    stage = rolling("1")
    state = mapping(parse_record(stage.line.files[FILE])["state"])
    edited(stage, state={**state, "stable": state["candidate"]})
    stage.run_pass()
    assert "RECORD_RESTORED" in stage.codes
    assert (stage.state.stable, stage.in_force) == (stage.revision(A), (3, 3, "1"))


def test_damaged_rollout_file_does_not_hide_other_edits() -> None:
    stage = rolling("1")
    before = stage.published["spec"]
    stage.line.commit({OBJECT: stage.line.files[OBJECT].replace(b"engine:b", b"engine:evil"), FILE: b"{}\n"})
    assert stage.settle().published["spec"] == before


def test_removed_folder_is_fully_restored() -> None:
    stage = rolling("1")
    before = stage.line.files.keys(), stage.published["spec"]
    stage.line.commit(dict.fromkeys(stage.line.files))
    stage.settle()
    assert (stage.line.files.keys(), stage.published["spec"]) == before
    number = at(stage.published, "metadata", "annotations", "gitops-rollout.io/seq")
    assert number == str(stage.state.seq)  # the removed object may have been pruned, so it is published anew
    assert stage.in_force == (3, 3, "1")


def test_invalid_rollout_file_without_history_blocks_the_workload() -> None:
    stage = Stage(groups(A))
    stage.line.commit({FILE: b"fence: 7-x\n"})
    with pytest.raises(AssertionError, match="RECORD_TAMPERED"):
        stage.settle()


@pytest.mark.parametrize(
    ("partition", "in_force"),
    [(0, (0, 0, "100pct")), (1, (1, 1, "50pct")), (2, (2, 2, "50pct"))],
)
def test_manually_lowered_partition_approves_the_step_it_reaches(partition: int, in_force: object) -> None:
    stage = rolling("1", "50pct").edit(partition)
    stage.run_pass()
    assert ("STEP_SKIPPED" in stage.codes) is (partition < 2)
    assert stage.in_force == in_force


@pytest.mark.parametrize("partition", [3, 4])
def test_manually_raised_partition_aborts_the_rollout(partition: int) -> None:
    stage = rolling("1", "50pct").edit(partition)
    stage.run_pass()
    assert "ABORTED_BY_HAND" in stage.codes
    assert (stage.image, stage.in_force) == ("engine:a", ({}, 2, None))


def with_image(stage: Stage, image: str) -> Stage:
    """Edit the image of the published object."""
    stage.line.commit({OBJECT: stage.line.files[OBJECT].replace(b"engine:b", image.encode())})
    return stage


def restore_stable_by_hand(*gates: str) -> Stage:
    """Restore the stable object by hand in the middle of a rollout."""
    stage = rolling(*gates)
    stage.line.commit({OBJECT: idle_workload().line.files[OBJECT]})
    return stage


@pytest.mark.parametrize("gates", [("1",), ("1", "50pct"), ("1", "50pct", "100pct")])
def test_manually_restored_stable_template_is_kept(gates: tuple[str, ...]) -> None:
    stage = restore_stable_by_hand(*gates).settle()
    assert (stage.image, open_step(stage)) == ("engine:a", "complete")
    assert stage.state.rejected is not None
    assert stage.later(days=1).settle().image == "engine:a"


def test_manually_restored_stable_image_is_kept_despite_the_candidate_label() -> None:
    stage = with_image(rolling("1", "50pct"), "engine:a").edit(4).settle()
    assert (stage.image, open_step(stage)) == ("engine:a", "complete")
    assert stage.state.rejected is not None


def test_manual_abort_can_be_retried() -> None:
    stage = restore_stable_by_hand("1").settle().through("complete")
    assert (stage.image, stage.gate) == ("engine:a", None)
    assert open_step(stage.run_command(Command.RETRY)) == "1"


def test_manual_edit_to_an_unknown_image_is_undone() -> None:
    stage = with_image(rolling("1"), "engine:c")
    stage.run_pass()
    assert "ABORTED_BY_HAND" not in stage.codes
    assert (stage.image, stage.in_force) == ("engine:b", (3, 3, "1"))


def test_edit_squashed_into_a_service_commit_is_undone() -> None:
    stage = rolling("1")
    before = stage.published["spec"]
    edited = stage.line.files[OBJECT].replace(b"engine:b", b"engine:evil")
    files, stage.line = stage.line.files, MemoryBranch()
    stage.line.commit({**files, OBJECT: edited})
    assert stage.settle().published["spec"] == before


def test_a_gate_merged_together_with_a_lower_partition_counts_like_both() -> None:
    stage = rolling("1").merge(settle=False).edit(0).settle()
    assert stage.in_force == (0, 0, "100pct")


def test_candidate_published_by_hand_before_its_first_gate_is_undone() -> None:
    stage = rolling()
    before = stage.published["spec"]
    stage.line.commit({OBJECT: stage.line.files[OBJECT].replace(b"engine:a", b"engine:b")})
    assert stage.settle().published["spec"] == before


def test_edit_from_1_to_true_is_detected_and_undone() -> None:
    stage = rolling("1")
    before = stage.line.files[OBJECT]
    stage.line.commit({OBJECT: before.replace(b"replicas: 1\n", b"replicas: true\n")})
    assert at(stage.settle().published, "spec", "template") == at(parse_record(before), "spec", "template")


@pytest.mark.parametrize("gates", [(), ("1",), ("1", "50pct"), ("1", "50pct", "100pct")])
def test_idle_pass_writes_nothing(gates: tuple[str, ...]) -> None:
    stage = rolling(*gates)
    before = len(stage.line.versions)
    stage.run_pass()
    assert len(stage.line.versions) == before


@pytest.mark.parametrize("gates", [("1",), ("1", "50pct"), ("1", "50pct", "100pct")])
def test_time_alone_never_advances_a_rollout(gates: tuple[str, ...]) -> None:
    stage = rolling(*gates)
    published = stage.published
    for _ in range(3):
        stage.later(days=1).settle()
    assert stage.published == published
