"""`promote --to STEP` publishes at once what merging every gate up to that step would publish."""

import pytest

from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.planner.support.stage import Stage, idle_workload, rolling, steps
from tests.workloads.revisions.support.histories import A, B, C, open_step, policy, set_source, stable_after

SOAKED = steps(1, "50%", "100%", soak=1800)


def promote(step: str, **more: object) -> Command:
    return Command(CommandKind.PROMOTE, step=step, **more)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("gates", "step", "partition", "next_"),
    [
        ((), "1", 3, "50pct"),
        ((), "50pct", 2, "100pct"),
        ((), "100pct", 0, "complete"),
        (("1",), "50pct", 2, "100pct"),
        (("1",), "100pct", 0, "complete"),
        (("1", "50pct"), "100pct", 0, "complete"),
    ],
)
def test_promote_jumps_to_the_step(gates: tuple[str, ...], step: str, partition: int, next_: str) -> None:
    stage = rolling(*gates).run_command(promote(step))
    assert (stage.image, stage.in_force) == (B, (partition, partition, step))
    assert open_step(stage) == next_


def test_promote_equals_merging_every_gate() -> None:
    promoted, merged = rolling().run_command(promote("100pct")), rolling("1", "50pct", "100pct")
    assert promoted.published["spec"] == merged.published["spec"]
    assert promoted.state.published == merged.state.published


@pytest.mark.parametrize("step", ["drained", "half", "1", ""])
def test_step_that_is_not_ahead_is_refused_with_the_remaining_steps(step: str) -> None:
    assert "50pct, 100pct, complete" in rolling("1").refusal(promote(step))


@pytest.mark.parametrize(
    "stage", [idle_workload(), rolling("1", "50pct", "100pct"), rolling("1").source(None).settle()]
)
def test_promote_is_refused_when_no_step_remains(stage: Stage) -> None:
    assert "nothing to promote" in stage.refusal(promote("100pct"))


@pytest.mark.parametrize("command", [Command.DECLINE, Command.ABORT])
def test_declined_or_aborted_revision_is_not_promoted(command: Command) -> None:
    assert rolling("1").run_command(command).refusal(promote("100pct"))


def test_promote_is_refused_during_a_soak() -> None:
    stage = rolling("1", policy=SOAKED)
    assert "2026-05-01T12:30:00Z" in stage.refusal(promote("50pct"))
    assert "reason" in stage.refusal(promote("50pct", skip_soak=True))
    assert stage.later(minutes=30).refusal(promote("50pct")) == ""


def test_soak_can_be_skipped_with_a_reason_that_is_reported() -> None:
    stage = rolling("1", policy=SOAKED)
    plan, _ = stage.decided(promote("50pct", skip_soak=True, reason="incident 12"))
    assert any("incident 12" in note.message for note in plan.notes)
    assert stage.run_command(promote("50pct", skip_soak=True, reason="incident 12")).partition == 2


def test_soak_restarts_after_a_promote() -> None:
    stage = rolling("1", policy=SOAKED).later(minutes=30).run_command(promote("50pct"))
    assert stage.gate is None
    assert open_step(stage.later(minutes=30).settle()) == "100pct"


def test_promote_replaces_the_candidate_with_the_offered_revision() -> None:
    stage = set_source(rolling("1"), C).run_command(promote("50pct"))
    assert (stage.image, stage.in_force) == (C, (2, 2, "50pct"))


def test_late_merge_of_an_earlier_gate_does_not_change_the_step() -> None:
    stage = rolling()
    late = stage.gate_changes
    stage.run_command(promote("50pct"))
    stage.line.commit({path: raw for path, raw in late.items() if path.endswith("rollout.yaml")})
    stage.run_pass()
    assert stage.state.published.step == "50pct"


def test_rollback_within_the_window_has_only_the_step_all() -> None:
    stage = set_source(stable_after(A, B, under=policy(1)), A)
    assert "choose one of all" in stage.refusal(promote("100pct"))
    assert stage.run_command(promote("all")).partition == 0


def test_the_last_soak_is_skipped_but_completion_still_needs_its_merge() -> None:
    for target in ("complete", "100pct"):
        stage = rolling(policy=steps("100%", soak=1800)).through("100pct")
        assert "soaks until" in stage.refusal(promote("complete"))
        stage.run_command(promote(target, skip_soak=True, reason="urgent"))
        assert stage.state.candidate is not None
        assert stage.through("complete").state.promoted is None


def test_repeating_a_promote_does_not_skip_the_soak_of_its_target() -> None:
    command = promote("100pct", skip_soak=True, reason="urgent")
    assert "--to complete" in rolling(policy=SOAKED).run_command(command).refusal(command)


@pytest.mark.parametrize("ending", [Command.ABORT, Command.DECLINE])
def test_a_promotion_does_not_outlive_an_abort_or_a_decline(ending: Command) -> None:
    stage = rolling(policy=SOAKED).run_command(promote("complete"))
    assert open_step(stage) == "complete"
    assert stage.run_command(ending).run_command(Command.RETRY).state.promoted is None


def test_a_step_that_collapses_into_a_later_one_is_reached_through_it() -> None:
    stage = rolling(replicas=2, policy=steps("25%", "50%", "100%")).run_command(promote("25pct"))
    assert stage.in_force == (1, 1, "50pct")
