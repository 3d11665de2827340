"""Router policy versions only increase, even after a branch rewind, a router restart or a rollback."""

from copy import replace

import pytest

from gitops_rollout.api.json_values import at
from gitops_rollout.api.policy.policy import Policy, Proof
from gitops_rollout.api.policy.router_settings import ISOLATION
from gitops_rollout.api.policy.strategy import ReleaseGroup
from gitops_rollout.preview.simulate.repository import MAIN
from tests.planner.support.graphs import SIZES, graph
from tests.planner.support.graphs import policy as graph_policy
from tests.planner.support.managed_routers import (
    MANAGED_POLICY,
    POLICY_FILE,
    ManagedStage,
    attached,
    mid_rollout,
)
from tests.planner.support.observed import NEW, OLD
from tests.planner.support.router_invariants import assert_router_invariants, assert_versions_grow
from tests.planner.support.stage import FILE
from tests.planner.support.traffic_simulation import parse_yaml

NEXT = "engine:3.0.0"


def rewound(stage: ManagedStage, *, to: int) -> ManagedStage:
    """Reset the branch to the last commit with policy version `to`."""
    at_version = [
        commit
        for commit in stage.line.ancestry(stage.line.head)
        if f'"policyVersion": "{to}"'.encode() in stage.line.files_at(commit).get(POLICY_FILE, b"")
    ]
    stage.line.ref_targets[MAIN] = at_version[0]
    return stage


def grouped(name: str) -> Policy:
    """Return the policy with a release group of this name."""
    return replace(
        MANAGED_POLICY,
        release_groups=(ReleaseGroup(name=name, components=("Frontend", "Prefill", "Decode")),),
    )


def routers_in_sync(stage: ManagedStage) -> bool:
    """Check that every router holds the published policy."""
    return all(router.body == stage.body for router in stage.routers.values())


@pytest.mark.slow
def test_rewound_branch_gets_a_version_above_the_routers() -> None:
    stage = rewound(mid_rollout("canary", "half"), to=1)
    stage.run(times=1)
    assert (stage.version, stage.bound) == (3, (OLD, []))
    stage.run(times=2)
    assert "POLICY_OVERTAKEN" in stage.all_codes
    assert routers_in_sync(stage)


def test_clock_set_back_does_not_delay_the_new_version() -> None:
    stage = rewound(mid_rollout("canary", "half"), to=1).later(days=-1).run(times=3)
    assert "POLICY_OVERTAKEN" in stage.all_codes
    assert routers_in_sync(stage)


def test_a_rollout_goes_on_after_the_branch_was_set_back() -> None:
    stage = rewound(mid_rollout("canary", "half"), to=1).run(times=4)
    while stage.gate is not None:
        stage.merge().run()
    assert (stage.sizes, stage.bound) == ({NEW: SIZES}, (NEW, []))
    assert routers_in_sync(stage)


def test_conflicting_body_for_a_known_version_gets_a_new_version() -> None:
    stage = attached()
    stage.policy = grouped("chat")
    rewound(stage.run(times=3), to=1).silent = True
    stage.policy = grouped("other")
    assert stage.run(times=2).version == 2
    stage.silent = False
    stage.run(times=2)
    assert (stage.version, stage.body["releaseGroup"], routers_in_sync(stage)) == (3, "other", True)


def test_restarted_routers_get_the_same_version_again() -> None:
    stage = mid_rollout("canary")
    version = stage.version
    for router in stage.routers.values():
        router.restart()
    stage.run(times=3)
    assert (stage.version, routers_in_sync(stage)) == (version, True)


def test_versions_only_increase_between_router_restarts() -> None:
    stage = mid_rollout("canary", "half").source(graph(OLD)).run()
    stage.source(graph(NEXT)).run(times=2).through("canary").run()
    for router in stage.routers.values():
        heard = [(boot, version) for boot, version, _ in router.accepted]
        assert heard == sorted(heard)
    assert_versions_grow(stage.bodies())
    assert_router_invariants(stage)


def test_new_version_exceeds_every_reported_version() -> None:
    stage = mid_rollout("canary")
    for router in stage.routers.values():
        router.version = 7
    stage.source(graph(OLD)).run(times=4)
    assert stage.version > 7
    assert routers_in_sync(stage)


def test_version_is_remembered_while_the_router_policy_is_disabled() -> None:
    stage = attached()
    stage.policy = replace(MANAGED_POLICY, router_policy=ISOLATION)
    stage.run(times=2)
    state = parse_yaml(stage.line.files[FILE])["state"]
    assert (POLICY_FILE in stage.line.files, at(state, "routerPolicy", "version"), at(state, "bindings")) == (
        False,
        1,
        None,
    )
    stage.policy = MANAGED_POLICY
    assert stage.run(times=2).version == 2


def test_router_policy_cannot_be_disabled_in_mid_rollout() -> None:
    stage = mid_rollout("canary")
    stage.policy = graph_policy(proof=Proof.MANUAL)
    stage.run(times=2)
    assert "POLICY_FROZEN" in stage.all_codes
    stage.source(graph(OLD)).run()
    assert stage.sizes == {OLD: SIZES}
    assert stage.traffic == ([], [(OLD, 100)])
