"""Attaching, changing and detaching a route take gates of their own, and never interrupt traffic."""

from copy import replace

import pytest

from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.planner.state.inputs import Command
from tests.planner.support.routed import (
    CANARY,
    GATEWAY,
    REPLACES,
    RoutedStage,
    attached,
    mid_rollout,
    routed_policy,
)
from tests.planner.support.stage import groups

A, B = "engine:a", "engine:b"
UNROUTED = Policy(steps=tuple(replace(step, traffic=None) for step in CANARY))


def protected(stage: RoutedStage) -> bool:
    return at(stage.route, "metadata", "annotations", "kustomize.toolkit.fluxcd.io/prune") == "disabled"


def stage_of(stage: RoutedStage) -> str | None:
    return stage.state.routed.stage if stage.state.routed else None


def test_pool_is_published_before_the_attach_gate() -> None:
    stage = RoutedStage(groups(A), routed_policy()).settle()
    assert isinstance(stage, RoutedStage)
    assert (stage.gate and stage.gate.step, stage.is_routed, len(stage.pools())) == ("attach", False, 1)


def test_attach_sends_everything_to_stable_and_is_protected() -> None:
    stage = attached()
    assert (stage.traffic, protected(stage), stage.gate) == (([], [(A, 100)]), True, None)


def test_replaced_route_stays_until_the_takeover_is_approved() -> None:
    stage = RoutedStage(groups(A), routed_policy(terms=REPLACES))
    stage.settle().through("attach")
    assert (stage_of(stage), stage.gate and stage.gate.step) == ("beside", "attach-traffic")
    assert stage_of(stage.through("attach-traffic")) == "alone"


def test_attach_comes_before_any_step() -> None:
    stage = RoutedStage(groups(A), routed_policy()).settle().source(groups(B)).settle()
    assert stage.gate is not None
    assert stage.gate.step == "attach"
    assert stage.through("attach").gate is not None
    assert stage.gate.step == "canary"


def test_changed_route_settings_wait_for_a_gate() -> None:
    stage = attached()
    before = stage.route
    stage.policy = routed_policy(terms=replace(GATEWAY, hostnames=("chat.example",)))
    stage.settle()
    assert (stage.route, stage.gate and stage.gate.step) == (before, "attach")
    stage.merge()
    assert at(stage.route, "spec", "hostnames") == ["chat.example"]


def test_changed_port_creates_a_second_pool() -> None:
    stage = attached()
    stage.policy = routed_policy(terms=replace(GATEWAY, port=9000))
    stage.settle()
    assert [pool.port for pool in stage.pools()] == [8000, 9000]
    assert len({pool.name for pool in stage.pools()}) == 2
    stage.through("attach")
    assert [(ref, stage.traffic[1][0]) for ref in (9000,)] == [(9000, (A, 100))]
    assert stage.state.routed is not None
    assert ([p.port for p in stage.state.routed.pools], [p.port for p in stage.state.routed.retiring]) == (
        [9000],
        [8000],
    )


def test_adoption_label_can_be_dropped_after_a_rollout_without_a_gate() -> None:
    stage = mid_rollout(*("canary", "canary-traffic", "tenth-traffic", "half", "half-traffic"))
    stage.through("all", "all-traffic", "drained", "complete")
    stage.policy = routed_policy(terms=replace(GATEWAY, adopt=None))
    assert stage.settle().gate is None


def test_detach_removes_the_protection_and_a_second_gate_the_route() -> None:
    stage = attached()
    stage.policy = UNROUTED
    stage.settle().through("detach")
    assert (protected(stage), stage.is_routed) == (False, True)
    stage.through("unprotected")
    assert (stage.is_routed, len(stage.pools())) == (False, 1)


def test_pools_without_a_route_go_after_the_next_merge() -> None:
    stage = attached()
    stage.policy = UNROUTED
    stage.settle().through("detach", "unprotected")
    stage.source(groups(B)).settle().through("tenth")
    assert (stage.pools(), stage.files) == ([], set())


def test_route_restored_during_detach_needs_a_new_attach_gate() -> None:
    stage = attached()
    stage.policy = UNROUTED
    stage.settle().through("detach")
    stage.policy = routed_policy()
    stage.settle().through("attach")
    assert (protected(stage), stage.gate) == (True, None)


@pytest.mark.parametrize("policy", [UNROUTED, routed_policy(terms=replace(GATEWAY, hostnames=("other",)))])
def test_route_is_frozen_in_mid_rollout(policy: Policy) -> None:
    stage = mid_rollout("canary", "canary-traffic")
    before = stage.route
    stage.policy = policy
    stage.settle()
    assert (stage.route, "POLICY_FROZEN" in stage.codes) == (before, True)
    assert stage.gate is not None
    assert stage.gate.step == "tenth-traffic"


def test_unreadable_policy_keeps_the_route() -> None:
    stage = attached()
    stage.policy = None
    assert (stage.settle().gate, stage.is_routed) == (None, True)


def test_route_gate_cannot_be_declined() -> None:
    stage = RoutedStage(groups(A), routed_policy()).settle()
    assert "route" in stage.refusal(Command.DECLINE)


def test_suspended_workload_opens_no_route_gate() -> None:
    assert RoutedStage(groups(A), routed_policy(suspend=True)).settle().gate is None


def test_conflicting_route_publishes_nothing() -> None:
    stage = RoutedStage(groups(A), routed_policy())
    stage.obstructed = True
    assert (stage.settle().gate, stage.files) == (None, set())


def test_deleting_the_workload_unprotects_its_route() -> None:
    stage = attached()
    stage.source(None).settle().through("delete")
    assert not protected(stage)
