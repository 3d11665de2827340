"""A rollback by command is held until the source changes to another revision or a user runs `resume`."""

from collections.abc import Callable

import pytest

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import OnNewRevision, Policy
from gitops_rollout.planner.state.inputs import Command, CommandKind, Presence
from tests.planner.support.stage import OneStepStage, Stage, groups, roles, rolling
from tests.workloads.revisions.support.histories import (
    A,
    B,
    C,
    open_step,
    policy,
    rollback_to,
    set_source,
    stable_after,
)


def held() -> Stage:
    """Complete a rollback from B to A while the source still has B."""
    stage = stable_after(A, B)
    return stage.run_command(rollback_to(stage, A)).through("first", "all", "complete")


def halfway() -> Stage:
    """Merge the first step of a rollback to A. B is still stable and in the source."""
    stage = stable_after(A, B)
    return stage.run_command(rollback_to(stage, A)).through("first")


def test_rollback_skips_the_policys_steps_and_then_holds() -> None:
    stage = held()
    assert (stage.image, stage.gate, stage.state.offered) == (A, None, None)
    assert stage.state.held is not None
    assert stage.state.held.revision == stage.revision(A)


@pytest.mark.parametrize("replicas", [2, 4, 6])
def test_hold_survives_scaling_and_time(replicas: int) -> None:
    stage = set_source(held().later(days=30), B, replicas)
    assert (stage.image, stage.gate, stage.published["spec"]["replicas"]) == (A, None, replicas)  # type: ignore[index,call-overload]


@pytest.mark.parametrize("arrange", [held, halfway])
def test_a_respelling_writes_nothing(arrange: Callable[[], Stage]) -> None:
    stage = arrange()
    before, respelled = stage.line.files, groups(B)
    respelled["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["volumes"] = []  # type: ignore[index,call-overload]
    assert stage.source(respelled).settle().line.files == before


def test_hold_ends_when_the_source_gets_a_new_revision() -> None:
    stage = held().source(groups(C))
    stage.run_pass()
    assert "HOLD_ENDED" in stage.codes
    assert (stage.state.held, stage.state.offered) == (None, stage.revision(C))


def test_hold_ends_without_a_gate_when_the_source_matches_it() -> None:
    stage = set_source(held(), A)
    assert (stage.state.held, stage.image, stage.gate) == (None, A, None)
    assert open_step(set_source(stage, B)) is None  # it is the very revision that was rejected
    assert open_step(stage.run_command(Command.RETRY)) == "1"


def test_resume_offers_the_source_revision_from_the_first_step() -> None:
    stage = held().run_command(Command.RESUME)
    assert (stage.state.held, open_step(stage), stage.image) == (None, "1", A)


def test_resume_in_mid_rollback_returns_to_the_source_revision() -> None:
    stage = halfway().run_command(Command.RESUME)
    assert (stage.image, stage.partition, open_step(stage)) == (B, None, "complete")


def test_rollback_to_stable_in_mid_rollout_takes_effect_at_once() -> None:
    stage = rolling("1", "50pct")
    stage.run_command(rollback_to(stage, A))
    assert (stage.image, stage.partition, stage.state.candidate) == (A, None, stage.revision(B))
    stage.through("complete")
    assert (stage.image, stage.gate, stage.state.candidate) == (A, None, None)


def test_in_mid_rollout_an_older_revision_takes_the_candidates_place() -> None:
    stage = set_source(stable_after(A, B), C).through("1")
    stage.run_command(rollback_to(stage, A))
    assert (stage.image, stage.state.offered, open_step(stage)) == (C, stage.revision(A), "first")
    stage.through("first", "all", "complete")
    assert (stage.image, stage.gate) == (A, None)


def test_rollback_ignores_on_new_revision_wait() -> None:
    waits = policy(on_new_revision=OnNewRevision.WAIT)
    stage = set_source(stable_after(A, B, under=waits), C).through("1")
    assert stage.run_command(rollback_to(stage, A)).state.offered == stage.revision(A)


def test_rollback_to_an_unknown_revision_lists_the_known_ones() -> None:
    stage = held()
    why = stage.refusal(Command(CommandKind.ROLLBACK, revision="r0123456789"))
    assert stage.revision(A) in why
    assert stage.revision(B) in why


def test_rollback_to_stable_is_refused_when_idle() -> None:
    stage = set_source(held(), A)
    assert "stable" in stage.refusal(rollback_to(stage, A))


def test_repeating_a_finished_rollback_changes_nothing() -> None:
    stage = held()
    assert stage.refusal(rollback_to(stage, A)) == ""
    assert not stage.wrote(stage.run_pass(rollback_to(stage, A)))


@pytest.mark.parametrize("stage", [rolling(), rolling("1")])
def test_resume_without_a_hold_is_refused(stage: Stage) -> None:
    assert stage.refusal(Command.RESUME)


def test_abort_ends_the_hold_and_returns_to_stable() -> None:
    stage = halfway().run_command(Command.ABORT)
    assert (stage.state.held, stage.image, stage.partition) == (None, B, None)
    assert stage.through("complete").gate is None
    assert stage.image == B


def test_decline_pauses_the_rollback_at_its_step() -> None:
    stage = halfway().run_command(Command.DECLINE)
    assert (stage.image, stage.partition, stage.gate) == (A, 3, None)
    assert open_step(stage.run_command(Command.RETRY)) == "all"


def test_rollback_can_target_an_aborted_revision() -> None:
    stage = set_source(stable_after(A, B), C).run_command(Command.ABORT)
    stage.run_command(rollback_to(stage, C))
    assert (open_step(stage), stage.state.rejected) == ("1", None)


def test_rollback_to_the_source_revision_only_ends_the_hold() -> None:
    stage = held()
    stage.run_command(rollback_to(stage, B))
    assert (stage.state.held, open_step(stage)) == (None, "1")


def invalidate_source(stage: Stage) -> Stage:
    """Make the source's spec invalid."""
    stage.wanted, stage.presence = None, Presence.REFUSED
    return stage.settle()


def test_rollback_works_while_the_source_is_invalid() -> None:
    stage = invalidate_source(stable_after(A, B))
    stage.run_command(rollback_to(stage, A)).through("first", "all", "complete")
    assert (stage.image, set_source(stage, B).image, stage.gate) == (A, A, None)
    assert open_step(set_source(stage, C)) == "1"


def test_rollback_in_mid_rollout_works_while_the_source_is_invalid() -> None:
    stage = invalidate_source(rolling("1", "50pct"))
    stage.run_command(rollback_to(stage, A))
    assert (stage.image, stage.partition, open_step(stage)) == (A, None, "complete")
    assert set_source(stage.through("complete"), B).gate is None


def test_rollback_is_refused_for_a_workload_removed_from_the_source() -> None:
    stage = stable_after(A, B).source(None).settle()
    assert "gone" in stage.refusal(rollback_to(stage, A))


def test_one_rollback_replaces_another() -> None:
    stage = stable_after(A, B, C)
    stage.run_command(rollback_to(stage, A)).run_command(rollback_to(stage, B)).through(
        "first", "all", "complete"
    )
    assert (stage.image, stage.gate) == (B, None)


def test_the_rollback_of_a_rollback_keeps_every_number_unique() -> None:
    stage = held().run_command(Command.RESUME).through("1", "50pct", "100pct", "complete")
    numbers = [revision.number for revision in stage.head().history]  # type: ignore[union-attr]
    assert (numbers, stage.image) == ([3, 4], B)


def test_rollback_is_validated_like_a_source_update() -> None:
    role: Object = {"image": A}
    before, after = {"decode": role}, {"decode": role, "prefill": role}
    stage = OneStepStage(roles(before, by_role=False), Policy()).settle()
    first = stage.state.stable
    stage.source(roles(after, by_role=False)).settle().through("all", "complete")
    stage.source(roles(after)).settle()
    assert "deletes the pods of a removed role" in stage.refusal(
        Command(CommandKind.ROLLBACK, revision=first)
    )
