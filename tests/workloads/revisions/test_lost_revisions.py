"""A lost or damaged revision blocks rollouts and scaling up, but not aborts or scaling down."""

import re

import pytest

from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.output.published_state import catch_up_with_cluster
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.planner.support.stage import OBJECT, OneStepStage, Stage, groups, role_of, roles, rolling
from tests.workloads.revisions.support.histories import (
    HISTORY_UNKNOWN,
    A,
    B,
    C,
    lose_revision,
    open_step,
    policy,
    revision_path,
    rollback_to,
    set_source,
    stable_after,
)

DAMAGES = {
    "cut": (rb"metadata:.*", b""),
    "edited": (rb"engine:", b"engine-"),
    "of a later format": (rb'(gitops-rollout.io/format: )"1"', rb'\1"2"'),
    "of another workload": (rb"workload: chat", b"workload: other"),
    "no object": (rb"\A.+", b"- 1\n"),
    "empty": (rb"\A.+", b""),
}
"""Ways to damage a recorded revision, each as a regular expression and its replacement."""


def corrupt(raw: bytes, how: str) -> bytes:
    return re.sub(*DAMAGES[how], raw, flags=re.DOTALL)


def damage_revision(stage: Stage, image: str, how: str = "cut") -> tuple[str, bytes]:
    """Damage a revision in every commit of the output branch. Return its path and original content."""
    path = revision_path(stage, image)
    raw = stage.line.files[path]
    bad = corrupt(raw, how)
    assert bad != raw
    for version in stage.line.versions:
        if path in version:
            version[path] = bad
    stage.forget()
    return path, raw


def halfway() -> Stage:
    """Roll out A and then B, and merge the first step of C."""
    return set_source(stable_after(A, B), C).through("1")


@pytest.mark.parametrize("how", DAMAGES)
@pytest.mark.parametrize("image", [A, B, C])
def test_damaged_revision_closes_the_gate_and_writes_nothing(image: str, how: str) -> None:
    stage = halfway()
    path, _ = damage_revision(stage, image, how)
    before = stage.line.files
    assert [problem.code for problem in stage.run_pass().plan.blocked] == [HISTORY_UNKNOWN]
    assert (stage.line.files, stage.gate) == (before, None)
    assert stage.last is not None
    assert stage.last.plan.blocked[0].file == path


@pytest.mark.parametrize("image", [A, B, C])
def test_new_revision_is_not_offered_while_one_is_lost(image: str) -> None:
    stage = halfway()
    lose_revision(stage, image)
    before = stage.line.files
    assert set_source(stage, "engine:d").line.files == before
    assert stage.run_pass().plan.gate is None


def test_scaling_down_goes_through_and_scaling_up_does_not() -> None:
    stage = halfway()
    path, raw = damage_revision(stage, A)
    assert replicas(set_source(stage, C, 3)) == 3
    assert replicas(set_source(stage, C, 6)) == 3
    assert stage.line.files[path] == corrupt(raw, "cut")


@pytest.mark.parametrize("image", [B, C])
def test_scaling_down_writes_nothing_if_stable_or_candidate_is_lost(image: str) -> None:
    stage = halfway()
    lose_revision(stage, image)
    before = stage.line.files
    assert set_source(stage, C, 3).line.files == before


def test_scaling_down_with_another_control_change_is_blocked() -> None:
    stage = stable_after(A, B)
    lose_revision(stage, A)
    faster = groups(B, 3, maxUnavailable=2)
    before = stage.line.files
    assert stage.source(faster).settle().line.files == before


def test_a_role_does_not_grow_under_a_smaller_number_of_groups() -> None:
    stage = stable_after(A, B)
    lose_revision(stage, A)
    wanted = groups(B, 3)
    mapping(sequence(at(wanted, "spec", "template", "roles"))[0])["replicas"] = 9
    before = stage.line.files
    assert stage.source(wanted).settle().line.files == before


@pytest.mark.parametrize(("decode", "router", "shown"), [(1, 2, [1, 2]), (1, 3, [3, 2]), (4, 1, [3, 2])])
def test_role_scaling_is_published_only_if_no_role_grows(decode: int, router: int, shown: list[int]) -> None:
    stage = Stage(two_roles(A, 3, 2), policy=policy()).settle()
    stage.source(two_roles(B, 3, 2)).settle().through("1", "50pct", "100pct", "complete")
    lose_revision(stage, A)
    stage.source(two_roles(B, decode, router)).settle()
    assert [role_of(stage.published, name)["replicas"] for name in ("decode", "router")] == shown


def two_roles(image: str, decode: int, router: int) -> Object:
    return roles(
        {"decode": {"image": image, "replicas": decode}, "router": {"image": "router:1", "replicas": router}}
    )


def test_a_role_that_only_stable_has_keeps_its_size() -> None:
    stage = OneStepStage(
        roles({"decode": {"image": A, "replicas": 3}}, by_role=False), policy=policy()
    ).settle()
    stage.source(roles({"other": {"image": A}}, by_role=False)).settle()
    revision = next(entry for entry in stage.state.inventory if entry.endswith(stage.state.offered or "?"))
    path = next(name for name in stage.line.files if revision.partition("/")[2] in name)
    stage.line.commit({path: None})
    for version in stage.line.versions:
        version.pop(path, None)
    stage.forget()
    fewer: Object = roles({"other": {"image": A}}, by_role=False)
    mapping(fewer["spec"])["replicas"] = 1
    stage.source(fewer).settle()
    assert role_of(stage.published, "decode")["replicas"] == 3


def test_revert_to_stable_goes_through() -> None:
    stage = halfway()
    lose_revision(stage, A)
    assert (set_source(stage, B).image, stage.partition, stage.state.offered) == (B, None, None)


def test_abort_goes_through_and_other_commands_are_refused() -> None:
    stage = halfway()
    lose_revision(stage, A)
    for order in (
        Command.DECLINE,
        Command.RESUME,
        Command(CommandKind.PROMOTE, step="50pct"),
        rollback_to(stage, B),
    ):
        assert "abort" in stage.refusal(order)
    stage.run_pass(Command.ABORT)
    assert (stage.image, stage.partition) == (B, None)


@pytest.mark.parametrize(("image", "offered"), [(A, False), (C, True)])
def test_aborted_candidate_is_offered_again_only_if_it_was_the_lost_revision(
    image: str, offered: bool
) -> None:
    stage = halfway()
    path, raw = lose_revision(stage, image)
    stage.run_pass(Command.ABORT)
    stage.line.commit({path: raw})
    stage.settle().through("complete").settle()
    assert (stage.state.offered is not None) is offered


def held() -> Stage:
    """Merge the first step of a rollback from B to A, and lose the still older revision C."""
    stage = stable_after(C, A, B)
    stage.run_command(rollback_to(stage, A)).through("first")
    lose_revision(stage, C)
    return stage


def test_held_rollback_is_not_reversed() -> None:
    stage = held()
    before = stage.line.files
    assert set_source(stage, B).line.files == before


def test_abort_of_a_held_rollback_ends_the_hold() -> None:
    stage = held()
    stage.run_pass(Command.ABORT)
    assert (stage.image, stage.partition, stage.state.held) == (B, None, None)


def test_with_stable_itself_unknown_nothing_is_written_at_all() -> None:
    stage = halfway()
    lose_revision(stage, B)
    before = stage.line.files
    stage.run_pass(Command.ABORT)
    assert set_source(stage, C, 1).line.files == before


@pytest.mark.parametrize("image", [A, B, C])
def test_rollout_resumes_when_the_file_is_restored(image: str) -> None:
    stage = halfway()
    path, raw = lose_revision(stage, image)
    stage.run_pass()
    stage.line.commit({path: raw})
    assert open_step(stage.settle()) == "50pct"
    assert (stage.image, stage.partition) == (C, 3)


@pytest.mark.parametrize("image", [A, B, C])
def test_rollback_completes_when_the_file_is_restored(image: str) -> None:
    stage = halfway()
    path, raw = lose_revision(stage, image)
    set_source(stage, B)
    stage.line.commit({path: raw})
    assert set_source(stage, B).through("complete").image == B
    assert stage.state.candidate is None


def test_nothing_is_pruned_while_a_revision_is_lost() -> None:
    stage = stable_after(A, B, C)
    lose_revision(stage, A)
    stage.policy = policy(revision_history_limit=0)
    before = stage.line.files
    assert stage.settle().line.files == before


def test_a_gate_that_was_merged_in_between_is_not_forgotten() -> None:
    stage = set_source(stable_after(A, B), C)
    path, raw = lose_revision(stage, A)
    stage.line.commit(stage.gate_changes)
    set_source(stage, C, 3)
    stage.line.commit({path: raw})
    stage.settle()
    assert (stage.image, stage.state.candidate) == (C, stage.revision(C))


def test_gate_merged_while_blocked_advances_no_further() -> None:
    stage = halfway()
    lose_revision(stage, A)
    stage.line.commit(stage.gate_changes)
    shown = stage.line.files[OBJECT]
    stage.run_pass()
    assert (stage.line.files[OBJECT], stage.gate) == (shown, None)


def test_rollback_starts_from_the_step_merged_while_blocked() -> None:
    stage = halfway()
    lose_revision(stage, A)
    stage.line.commit(stage.gate_changes)
    assert (set_source(stage, B).image, stage.in_force[1]) == (B, 2)


def replicas(stage: Stage) -> object:
    return at(stage.published, "spec", "replicas")


@pytest.mark.parametrize("wanted", [B, A, C])
def test_workload_file_overwritten_with_another_kind_is_restored(wanted: str) -> None:
    stage = set_source(rolling("1", "50pct"), wanted)
    before = stage.published["spec"], open_step(stage)
    stage.line.commit({OBJECT: b"kind: Other\n"})
    stage.settle()
    assert (stage.published["spec"], open_step(stage)) == before


@pytest.mark.parametrize("image", [B, C])
def test_restoring_an_older_folder_with_a_lost_revision_only_blocks(image: str) -> None:
    stage = halfway()
    lose_revision(stage, image)
    stage.line.commit(stage.line.versions[-4])
    assert [problem.code for problem in stage.run_pass().plan.blocked] == [HISTORY_UNKNOWN]
    assert stage.settle().image == B


@pytest.mark.parametrize("image", [A, B, C])
def test_lost_commits_void_approvals_although_a_revision_is_lost(image: str) -> None:
    stage = halfway()
    live_seq = stage.state.seq + 5

    def run_behind_cluster() -> None:
        stage.known = (stage.line.head, stage.place, catch_up_with_cluster(stage.head(), live_seq))
        stage.run_pass()

    path, raw = lose_revision(stage, image)
    stage.source(groups(C, 3))  # a commit for this would end the evidence of the lost ones
    run_behind_cluster()
    for version in stage.line.versions:
        version[path] = raw
    stage.forget()
    run_behind_cluster()
    assert "APPROVAL_LOST" in stage.settle().codes
