"""Deployment windows and freezes block progress, but never a rollback."""

from copy import replace
from datetime import UTC, datetime, timedelta

import pytest

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.calendar import Freeze, Window
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.planner.state.inputs import Command, CommandKind, PlanInput
from tests.planner.support.routed import ALL_GATES, RoutedStage, mid_rollout, routed_policy, step
from tests.planner.support.stage import NOON, Stage, groups, rolling, steps

DAYS = Window(cron="0 9 * * 1-5", duration=8 * 3600, tz="UTC")
WEEK = replace(steps(1, "50%", "100%"), windows=(DAYS,))
SATURDAY = datetime(2026, 5, 2, 12, tzinfo=UTC)
YEAR_END = Freeze(
    name="year-end", start=NOON - timedelta(hours=1), end=NOON + timedelta(hours=2), reason="year end"
)


class FrozenStage(RoutedStage):
    """A stage whose source can declare freezes."""

    freezes: tuple[Freeze, ...] = ()

    def plan_input(self, command: Command | None = None) -> PlanInput:
        inputs = super().plan_input(command)
        return replace(inputs, desired=replace(inputs.desired, freezes=self.freezes))

    @property
    def asks(self) -> str | None:
        assert self.last is not None
        return self.last.plan.gate_to_open.step if self.last.plan.gate_to_open else None


def offered(*freezes: Freeze) -> FrozenStage:
    stage = FrozenStage(groups("engine:a"), WEEK)
    stage.settle()
    stage.freezes = freezes
    stage.source(groups("engine:b")).settle()
    return stage


def test_gate_opens_inside_a_window_and_is_rechecked_when_it_closes() -> None:
    stage = offered()
    assert stage.last is not None
    assert (stage.asks, stage.last.plan.look_again) == ("1", NOON.replace(hour=17))


def test_gate_is_pending_until_the_next_window() -> None:
    stage = offered()
    stage.now = SATURDAY
    stage.settle()
    assert stage.last is not None
    assert (stage.asks, stage.last.plan.gate_from) == (None, datetime(2026, 5, 4, 9, tzinfo=UTC))


def test_freeze_reports_its_reason_and_end() -> None:
    stage = offered(YEAR_END)
    assert stage.last is not None
    plan = stage.last.plan
    assert (stage.asks, plan.gate_from, "year end" in plan.closed) == (None, YEAR_END.end, True)


def test_a_freeze_without_end_holds_until_it_is_gone() -> None:
    stage = offered(Freeze(name="hold"))
    stage.later(days=400).settle()
    assert stage.asks is None
    stage.freezes, stage.now = (), NOON
    stage.settle()
    assert stage.asks == "1"


def test_freeze_of_another_namespace_is_ignored() -> None:
    assert offered(Freeze(name="hold", namespaces=("other",))).asks == "1"


def test_merge_counts_even_if_the_window_has_closed_since() -> None:
    stage = offered()
    stage.merge(settle=False)
    stage.now = SATURDAY
    assert stage.settle().partition == 3


def test_abort_ignores_a_freeze() -> None:
    stage = FrozenStage(groups("engine:a"), routed_policy())
    stage.settle().through("attach")
    stage.source(groups("engine:b")).settle().through(*ALL_GATES[:5])
    stage.freezes = (Freeze(name="hold"),)
    assert stage.settle() is stage
    assert stage.asks is None
    stage.run_command(Command.ABORT)
    assert stage.traffic[1] == [("engine:a", 100)]
    stage.run_pass()
    assert stage.gate is not None
    assert stage.gate.step == "drained"
    assert stage.through("drained", "complete").gate is None


@pytest.mark.parametrize("what", ["attach", "delete"])
def test_freeze_blocks_route_and_deletion_gates(what: str) -> None:
    stage = FrozenStage(groups("engine:a"), routed_policy() if what == "attach" else WEEK)
    stage.freezes = (Freeze(name="hold"),)
    stage.settle()
    if what == "delete":
        stage.source(None).settle()
    assert stage.last is not None
    assert stage.last.plan.gate is not None
    assert (stage.last.plan.gate.step, stage.asks) == (what, None)


def test_gate_waits_for_both_the_soak_and_the_window() -> None:
    soaking = replace(steps(1, "100%", soak=6 * 3600), windows=(DAYS,))
    stage: Stage = FrozenStage(groups("engine:a"), soaking)
    stage.settle().source(groups("engine:b")).settle().through("1")
    assert stage.last is not None
    assert stage.last.plan.gate_from == NOON + timedelta(hours=6)
    stage.later(hours=6).settle()
    assert stage.last.plan.gate_from == datetime(2026, 5, 4, 9, tzinfo=UTC)


def test_a_freeze_in_mid_rollout_leaves_everything_where_it_is() -> None:
    stage = mid_rollout("canary", "canary-traffic")
    before = dict(stage.line.files)
    frozen = FrozenStage(stage.wanted, stage.policy, line=stage.line)
    frozen.freezes = (Freeze(name="hold"),)
    frozen.settle()
    assert dict(frozen.line.files) == before


def frozen_after_releases(*images: str) -> FrozenStage:
    """Roll out each image in turn, then start an open-ended freeze outside the deployment window."""
    stage = FrozenStage(groups(images[0]), WEEK)
    stage.settle()
    for image in images[1:]:
        stage.source(groups(image)).settle().through("1", "50pct", "100pct", "complete")
    stage.freezes = (Freeze(name="incident"),)
    stage.now = SATURDAY
    return stage


def rollback_to(stage: FrozenStage, image: str) -> Command:
    return Command(CommandKind.ROLLBACK, revision=stage.revision(image))


@pytest.mark.parametrize("suspend", [False, True])
def test_rollback_command_ignores_freeze_window_and_suspend(suspend: bool) -> None:
    stage = frozen_after_releases("engine:a", "engine:b")
    stage.policy = replace(WEEK, suspend=suspend, soak=3600)
    stage.run_command(rollback_to(stage, "engine:a"))
    assert stage.asks == "all"
    assert stage.through("all", "complete").image == "engine:a"


def test_reverted_source_ignores_freeze_and_window() -> None:
    stage = frozen_after_releases("engine:a", "engine:b")
    stage.source(groups("engine:a")).settle()
    assert stage.asks == "all"


def test_rollback_beyond_the_rollback_window_takes_an_extra_gate_but_no_wait() -> None:
    stage = frozen_after_releases("engine:a", "engine:b", "engine:c")
    stage.policy = replace(WEEK, rollback_window=1)
    stage.settle().run_command(rollback_to(stage, "engine:a"))
    assert stage.asks == "first"
    assert stage.through("first", "all", "complete").image == "engine:a"


def test_resuming_after_a_rollback_is_blocked_by_a_freeze() -> None:
    stage = frozen_after_releases("engine:a", "engine:b")
    stage.run_command(rollback_to(stage, "engine:a")).through("all", "complete")
    assert stage.run_command(Command.RESUME).asks is None


def test_abort_of_a_suspended_rollout_completes() -> None:
    stage = rolling("1")
    stage.policy = replace(steps(1, "50%", "100%"), suspend=True)
    stage.settle().run_command(Command.ABORT)
    assert stage.through("complete").image == "engine:a"


def test_promote_during_a_freeze_needs_override_and_reason() -> None:
    stage = offered(YEAR_END)
    assert "year end" in stage.refusal(Command(CommandKind.PROMOTE, step="100pct"))
    assert "--reason" in stage.refusal(Command(CommandKind.PROMOTE, step="100pct", override=True))
    stage.run_pass(Command(CommandKind.PROMOTE, step="100pct", override=True, reason="INC-4711"))
    (note,) = [entry for entry in stage.last.plan.notes if entry.code == "PROMOTED"]  # type: ignore[union-attr]
    assert "year end" in note.message
    assert "INC-4711" in note.message


def test_promote_outside_the_windows_is_held_too() -> None:
    stage = offered()
    stage.now = SATURDAY
    assert "outside the windows" in stage.settle().refusal(Command(CommandKind.PROMOTE, step="50pct"))


def test_a_freeze_keeps_a_parallel_stable_running() -> None:
    parallel = replace(steps("100%"), strategy=Strategy.PARALLEL, renames=True)
    stage = FrozenStage(groups("engine:a"), parallel)
    stage.settle().source(groups("engine:b")).settle().through("100pct")
    assert stage.asks == "drained"
    stage.freezes = (Freeze(name="hold"),)
    assert stage.settle().asks is None
    stage.freezes = ()
    assert stage.settle().through("drained", "complete").gate is None


class HeldStage(FrozenStage):
    """A stage that, during a freeze, also waits for an earlier environment."""

    def plan_input(self, command: Command | None = None) -> PlanInput:
        inputs = super().plan_input(command)
        awaited = "staging" if self.freezes else ""
        return inputs.with_holds(Hold(HoldKind.ENVIRONMENT, awaited)) if awaited else inputs

    def finish(self, until: str = "") -> HeldStage:
        """Merge the gates before `until`, or all. None may have to wait."""
        for _ in range(20):
            if (gate := self.settle().gate) is None or gate.step == until:
                return self
            assert self.asks, gate
            self.merge()
        raise AssertionError("the rollout does not end")


def parallel_stage(policy: Policy) -> HeldStage:
    parallel = replace(policy, strategy=Strategy.PARALLEL, renames=True, windows=(DAYS,))
    return HeldStage(groups("engine:a"), parallel).finish().source(groups("engine:b"))


@pytest.mark.slow
@pytest.mark.parametrize("policy", [steps("100%"), routed_policy(step("100%"))], ids=["unrouted", "routed"])
@pytest.mark.parametrize("undo", ["abort", "rollback"])
def test_parallel_returns_to_the_old_revision_without_waiting(policy: Policy, undo: str) -> None:
    stage = parallel_stage(policy)
    old = stage.state.stable
    stage.finish(until="drained" if undo == "abort" else "")
    stage.freezes, stage.now = (Freeze(name="incident"),), SATURDAY
    stage.run_command(Command.ABORT if undo == "abort" else Command(CommandKind.ROLLBACK, revision=old))
    assert (stage.finish().state.stable, stage.state.candidate) == (old, None)


def test_a_parallel_drained_gate_that_was_merged_in_time_counts() -> None:
    stage = parallel_stage(steps("100%")).finish(until="drained").merge(settle=False)
    stage.freezes = (Freeze(name="hold"),)
    assert stage.settle().asks == "complete"


def test_an_override_lasts_until_its_target_and_only_for_the_freezes_it_met() -> None:
    stage = parallel_stage(steps(1, "50%", "100%")).settle()
    stage.freezes = (YEAR_END,)
    stage.run_command(Command(CommandKind.PROMOTE, step="50pct", override=True, reason="urgent"))
    assert stage.asks == "50pct"
    stage.freezes = (YEAR_END, Freeze(name="incident"))
    assert stage.settle().asks is None
    stage.freezes = (YEAR_END,)
    assert stage.settle().through("50pct").asks is None
    assert stage.last.plan.hold.subject == ("year-end",)


def test_pods_that_were_updated_in_place_get_their_traffic_during_a_freeze() -> None:
    stage = FrozenStage(groups("engine:a"), routed_policy(step("50%", name="half"), step("100%", name="all")))
    stage.settle().through("attach").source(groups("engine:b")).settle().through("half")
    stage.freezes = (YEAR_END,)
    assert stage.settle().last.plan.deferred_hold.subject == ("year-end",)
    assert "add --override" in stage.refusal(Command(CommandKind.PROMOTE, step="all"))
    assert stage.through("half-traffic").asks is None
