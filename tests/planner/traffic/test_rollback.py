"""A routed rollback moves traffic first, without a gate. Pods follow after a confirmation or a timeout."""

import pytest

from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.planner.support.routed import ALL_GATES, RoutedStage, mid_rollout, routed_policy, step
from tests.planner.support.stage import groups

A, B, C = "engine:a", "engine:b", "engine:c"
HALF = ALL_GATES[:5]
EVERYTHING = ALL_GATES[:8]


def revert_source(stage: RoutedStage) -> RoutedStage:
    stage.source(groups(A)).settle()
    return stage


def test_traffic_returns_in_the_first_pass_and_pods_stay() -> None:
    stage = revert_source(mid_rollout(*HALF))
    assert (stage.traffic, stage.image, stage.partition) == (([], [(A, 100)]), B, 2)


@pytest.mark.parametrize("word", ["merge", "clock"])
def test_pods_roll_back_after_the_drained_gate_or_the_timeout(word: str) -> None:
    stage = revert_source(mid_rollout(*HALF))
    if word == "merge":
        stage.through("drained")
    else:
        stage.later(minutes=11).settle()
    assert (stage.image, stage.partition, stage.gate and stage.gate.step) == (A, None, "complete")


def test_pods_stay_until_the_drain_deadline_which_is_reported() -> None:
    stage = revert_source(mid_rollout(*HALF))
    assert stage.later(minutes=9).settle().image == B
    stage.later(minutes=2).run_pass()
    assert (stage.image, stage.codes) == (A, {"DRAIN_DEADLINE"})


def test_an_abort_takes_the_header_rule_away_too() -> None:
    stage = mid_rollout("canary", "canary-traffic")
    stage.run_command(Command.ABORT)
    assert stage.traffic == ([], [(A, 100)])


def test_pods_roll_back_at_once_if_the_candidate_has_no_traffic() -> None:
    stage = revert_source(mid_rollout("canary"))
    assert (stage.image, stage.gate and stage.gate.step) == (A, "complete")


def test_clock_set_back_restarts_the_drain() -> None:
    stage = revert_source(mid_rollout(*HALF))
    assert stage.later(minutes=-60).settle().later(minutes=55).settle().image == A
    assert revert_source(mid_rollout(*HALF)).later(minutes=-60).settle().later(minutes=5).settle().image == B


def test_stable_without_pods_gets_half_of_them_before_its_traffic() -> None:
    stage = revert_source(mid_rollout(*EVERYTHING))
    assert (stage.image, stage.partition, stage.traffic[1]) == (A, 2, [(B, 100)])
    stage.through("stable-traffic")
    assert (stage.image, stage.partition, stage.traffic[1]) == (A, 2, [(A, 100)])
    stage.through("drained")
    assert (stage.image, stage.partition) == (A, None)
    assert stage.through("complete").partition is None


def test_rollback_proceeds_by_deadlines_without_any_confirmation() -> None:
    stage = revert_source(mid_rollout(*EVERYTHING)).later(minutes=11).settle()
    assert isinstance(stage, RoutedStage)
    assert stage.traffic[1] == [(A, 100)]
    assert (stage.later(minutes=11).settle().partition, stage.image) == (None, A)


def test_pool_of_the_abandoned_candidate_is_removed_by_the_next_merge() -> None:
    stage = revert_source(mid_rollout(*HALF)).through("drained", "complete")
    assert isinstance(stage, RoutedStage)
    assert [stage.image_of(pool.revision) for pool in stage.pools()] == [A, B]
    stage.source(groups(C)).settle().through("canary")
    assert [stage.image_of(pool.revision) for pool in stage.pools()] == [A, C]


def test_promote_does_not_remove_a_retiring_pool() -> None:
    stage = revert_source(mid_rollout(*HALF)).through("drained", "complete")
    stage.source(groups(C)).settle().run_command(Command(CommandKind.PROMOTE, step="half"))
    assert isinstance(stage, RoutedStage)
    assert [stage.image_of(pool.revision) for pool in stage.pools()] == [A, C, B]


def test_a_third_revision_waits_until_the_second_is_drained() -> None:
    stage = mid_rollout(*HALF)
    stage.source(groups(C)).settle()
    assert (stage.traffic[1], stage.image, stage.gate and stage.gate.step) == ([(A, 100)], B, "drained")
    stage.through("drained", "half")
    assert (stage.image, stage.partition, stage.traffic[1]) == (C, 2, [(A, 100)])


def test_third_revision_waits_for_completion_if_stable_has_no_pods() -> None:
    stage = mid_rollout(*EVERYTHING)
    stage.source(groups(C)).settle()
    assert (stage.codes, stage.traffic[1], stage.gate and stage.gate.step) == (
        {"WAITING_FOR_ROLLOUT"},
        [(B, 100)],
        "complete",
    )
    assert stage.through("complete").gate is not None


def test_a_revert_of_a_merge_takes_back_what_it_gave() -> None:
    stage = mid_rollout(*HALF[:4])
    before = dict(stage.line.files)
    stage.merge().settle()
    stage.line.commit({path: before[path] for path in stage.gate_changes if path.endswith("rollout.yaml")})
    assert stage.traffic[1] == [(A, 50), (B, 50)]


def test_scaling_down_removes_traffic_before_replicas() -> None:
    stage = mid_rollout(*HALF)
    stage.source(groups(B, 2)).settle()
    assert (stage.traffic[1], stage.published["spec"]["replicas"]) == ([(A, 100)], 4)  # type: ignore[index, call-overload]
    stage.through("drained")
    assert stage.published["spec"]["replicas"] == 2  # type: ignore[index, call-overload]


def test_scaling_up_lowers_the_weight_to_the_share_of_replicas() -> None:
    stage = mid_rollout(*HALF)
    stage.source(groups(B, 8)).settle()
    assert (stage.traffic[1], stage.partition) == ([(A, 75), (B, 25)], 8)


def test_scaling_up_when_everything_is_on_the_candidate_lowers_nothing() -> None:
    stage = mid_rollout(*EVERYTHING)
    stage.source(groups(B, 8)).settle()
    assert stage.traffic[1] == [(B, 100)]


def test_next_pass_is_scheduled_for_the_drain_deadline() -> None:
    quick = routed_policy(step("50%"), step("100%"))
    stage = revert_source(mid_rollout("50pct", "50pct-traffic", policy=quick))
    assert stage.last is not None
    assert stage.last.plan.look_again is not None
    assert (stage.last.plan.look_again - stage.now).total_seconds() == 600


def test_unprocessed_traffic_merge_is_ignored_by_a_rollback() -> None:
    stage = mid_rollout(*ALL_GATES[:6]).merge(settle=False)
    stage.source(groups(A)).run_pass()
    assert stage.traffic == ([], [(A, 50), (B, 50)])


def test_rollback_does_not_rely_on_pods_from_an_unprocessed_merge() -> None:
    stage = mid_rollout(*HALF).merge(settle=False)
    stage.source(groups(A)).run_pass()
    assert (stage.image, stage.partition, stage.traffic) == (A, 3, ([], [(A, 50), (B, 50)]))
