"""A routed rollout adds replicas, then the header rule, then weight, with a separate gate for each."""

from copy import replace

import pytest

from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.planner.support.routed import (
    ALL_GATES,
    CANARY,
    GATEWAY,
    RoutedStage,
    attached,
    mid_rollout,
    routed_policy,
    step,
)
from tests.planner.support.stage import groups, roles

A, B = "engine:a", "engine:b"


def test_full_rollout_moves_all_traffic_to_the_candidate() -> None:
    stage = mid_rollout(*ALL_GATES)
    assert (stage.image, stage.partition, stage.gate) == (B, None, None)
    assert stage.traffic == ([], [(B, 100)])


@pytest.mark.parametrize(
    ("gates", "canary", "default", "partition"),
    [
        (0, [], [(A, 100)], None),
        (1, [], [(A, 100)], 3),
        (2, [(B, 1)], [(A, 100)], 3),
        (3, [(B, 1)], [(A, 90), (B, 10)], 3),
        (4, [(B, 1)], [(A, 90), (B, 10)], 2),
        (5, [], [(A, 50), (B, 50)], 2),
        (6, [], [(A, 50), (B, 50)], 1),
        (7, [], [(B, 100)], 1),
        (8, [], [(B, 100)], 0),
        (9, [], [(B, 100)], None),
    ],
)
def test_each_gate_moves_one_thing(gates: int, canary: object, default: object, partition: object) -> None:
    stage = mid_rollout(*ALL_GATES[:gates])
    assert (*stage.traffic, stage.partition) == (canary, default, partition)


def test_traffic_gate_changes_only_the_rollout_file() -> None:
    stage = mid_rollout("canary")
    assert {path.rpartition("/")[2] for path in stage.gate_changes} == {"rollout.yaml"}


def test_weight_defaults_to_the_share_of_replicas() -> None:
    stage = mid_rollout("1", "1-traffic", policy=routed_policy(step(1), step("50%"), step("100%")))
    assert stage.traffic == ([], [(A, 75), (B, 25)])


def test_a_step_of_a_header_and_a_weight_asks_for_the_header_first() -> None:
    steps = (step("50%", header=True, weight=30, name="half"), step("100%", name="all"))
    stage = mid_rollout("half", policy=routed_policy(*steps))
    assert stage.gate is not None
    assert (stage.gate.header, stage.gate.weight) == (True, 0)
    assert stage.through("half-traffic").gate is not None
    assert (stage.gate.header, stage.gate.weight) == (True, 30)


def test_weight_is_capped_at_the_share_of_replicas() -> None:
    steps = (step(1, weight=60, name="one"), step("100%", name="all"))
    assert mid_rollout("one", "one-traffic", policy=routed_policy(*steps)).traffic[1] == [(A, 75), (B, 25)]


def test_source_partition_keeps_its_share_of_traffic_on_stable() -> None:
    stage = attached(routed_policy(step("100%", name="all")))
    stage.source(groups(B, floor=2)).settle().through("all", "all-traffic")
    assert (stage.partition, stage.traffic[1], stage.gate) == (2, [(A, 50), (B, 50)], None)


def test_lowered_source_partition_moves_replicas_and_opens_a_traffic_gate() -> None:
    stage = attached(routed_policy(step("100%", name="all")))
    stage.source(groups(B, floor=2)).settle().through("all", "all-traffic")
    stage.source(groups(B)).settle()
    assert (stage.partition, stage.gate and stage.gate.step) == (1, "all-traffic")


def test_soak_begins_when_the_step_gets_traffic() -> None:
    slow = tuple(replace(original, soak=1800) for original in CANARY)
    stage = mid_rollout("canary", policy=routed_policy(*slow)).later(minutes=29)
    assert stage.settle().through("canary-traffic").gate is None
    assert stage.later(minutes=29).settle().gate is None
    assert stage.later(minutes=2).settle().gate is not None


def test_a_step_that_is_declined_stays_where_it_is() -> None:
    stage = mid_rollout("canary", "canary-traffic")
    stage.run_command(Command.DECLINE)
    assert (stage.gate, stage.traffic) == (None, ([(B, 1)], [(A, 100)]))
    stage.run_command(Command.RETRY)
    assert stage.gate is not None
    assert stage.gate.step == "tenth-traffic"


def test_promote_moves_replicas_at_once_and_opens_a_traffic_gate() -> None:
    stage = attached().source(groups(B)).settle()
    stage.run_command(Command(CommandKind.PROMOTE, step="half"))
    assert isinstance(stage, RoutedStage)
    assert (stage.partition, stage.traffic[1], stage.gate and stage.gate.step) == (
        2,
        [(A, 100)],
        "half-traffic",
    )


def test_rollback_within_the_rollback_window_takes_one_step() -> None:
    stage = mid_rollout(*ALL_GATES, policy=routed_policy(rollback_window=3))
    stage.source(groups(A)).settle().through("all", "all-traffic", "drained", "complete")
    assert stage.traffic[1] == [(A, 100)]


@pytest.mark.parametrize(("partition", "told"), [(0, True), (1, False)])
def test_edit_that_leaves_stable_traffic_without_replicas_is_reported(partition: int, told: bool) -> None:
    stage = mid_rollout("canary", "canary-traffic", "tenth-traffic")
    stage.edit(partition).settle()
    stage.run_pass()
    assert ("STABLE_UNSERVED" in stage.codes, stage.gate and stage.gate.step) == (told, "all-traffic")
    stage.through("all-traffic").run_pass()
    assert ("STABLE_UNSERVED" in stage.codes, stage.traffic[1]) == (False, [(B, 100)])


def test_abort_after_such_an_edit_restores_stable_replicas_before_traffic() -> None:
    stage = mid_rollout("canary", "canary-traffic", "tenth-traffic").edit(0).settle()
    stage.run_command(Command(CommandKind.ABORT))
    assert isinstance(stage, RoutedStage)
    assert (stage.partition, stage.codes, stage.gate and stage.gate.step) == (2, set(), "stable-traffic")
    stage.through("stable-traffic")
    assert stage.traffic == ([], [(A, 100)])


def test_one_replica_cannot_be_split() -> None:
    stage = attached(replicas=1).source(groups(B, 1)).settle()
    assert (stage.gate, stage.codes) == (None, {"TRAFFIC_REFUSED"})
    stage.source(groups(B, 2)).settle()
    assert stage.gate is not None


def test_traffic_is_refused_for_adopted_pods_without_a_label() -> None:
    unlabelled = routed_policy(terms=replace(GATEWAY, adopt=None))
    stage = RoutedStage(groups(A), unlabelled)
    stage.settle().source(groups(B)).settle()
    assert (stage.gate, stage.codes) == (None, {"TRAFFIC_REFUSED"})


def test_one_rollout_without_a_route_gives_the_pods_their_label() -> None:
    stage = RoutedStage(groups(A), Policy())
    stage.settle().source(groups(B)).settle().through("all", "complete")
    stage.policy = routed_policy(terms=replace(GATEWAY, adopt=None))
    assert stage.settle().through("attach").gate is None
    assert stage.is_routed


def test_rollout_by_role_refuses_traffic_if_the_serving_role_is_unchanged() -> None:
    both: dict[str, Object] = {"decode": {"image": A}, "prefill": {"image": A}}
    stage = RoutedStage(roles(both), routed_policy(step("100%", name="all")))
    stage.settle().through("attach")
    stage.source(roles({**both, "prefill": {"image": B}})).settle()
    assert (stage.gate, stage.codes) == (None, {"TRAFFIC_REFUSED"})


def test_scaling_waits_one_commit_after_a_traffic_merge() -> None:
    stage = mid_rollout("canary")
    stage.merge(settle=False).source(groups(B, 6)).run_pass()
    assert (stage.traffic[0], stage.published["spec"]["replicas"]) == ([(B, 1)], 4)  # type: ignore[index, call-overload]
    assert stage.settle().published["spec"]["replicas"] == 6  # type: ignore[index, call-overload]


def test_no_gate_opens_until_a_pending_scale_up_is_published() -> None:
    stage = mid_rollout(*ALL_GATES[:4])
    stage.merge(settle=False).source(groups(B, 8)).run_pass()
    assert (stage.traffic, stage.gate) == (([], [(A, 75), (B, 25)]), None)
    stage.run_pass()
    assert (at(stage.published, "spec", "replicas"), stage.gate and stage.gate.step) == (8, "all")


def test_no_gate_opens_until_a_pending_scale_down_is_published() -> None:
    stage = mid_rollout(*ALL_GATES[:5]).source(groups(B, 3)).settle()
    assert (stage.traffic[1], stage.gate and stage.gate.step) == ([(A, 67), (B, 33)], "drained")
    stage.later(minutes=11).run_pass()
    assert (stage.codes, stage.gate) == ({"DRAIN_DEADLINE", "CONTROLS_HELD"}, None)
    assert at(stage.settle().published, "spec", "replicas") == 3


def test_abort_restores_stable_replicas_before_applying_a_scale_up() -> None:
    stage = mid_rollout(*ALL_GATES[:-2])
    stage.source(groups(B, 6)).run_pass(Command(CommandKind.ABORT))
    assert (stage.partition, stage.traffic) == (2, ([], [(A, 25), (B, 75)]))


@pytest.mark.parametrize(("count", "replicas", "weight"), [(1, 2, 50), (3, 4, 75)])
def test_a_count_that_leaves_stable_one_replica_gets_only_its_share(count, replicas, weight):
    policy = routed_policy(step(count), step("100%"))
    stage = mid_rollout(str(count), f"{count}-traffic", policy=policy, replicas=replicas)
    assert stage.traffic == ([], [(A, 100 - weight), (B, weight)])
    assert stage.through("100pct-traffic", "drained", "complete").traffic == ([], [(B, 100)])
