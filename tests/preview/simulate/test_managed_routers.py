"""Simulated routers with a management API: the policies they accept, their client, and their invariants."""

import json
from dataclasses import replace
from functools import cache

import pytest

from gitops_rollout.planner.state.router_bindings import Binding, Bindings, router_policy_body
from gitops_rollout.preview.simulate.cluster.routers import (
    AcceptedPolicy,
    HeldPolicy,
    PolicyClient,
    SimulatedRouters,
)
from gitops_rollout.preview.simulate.controllers.protocol import Pod
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.snapshots import WorldSnapshot
from tests.preview.simulate.judge import router_checks as laws
from tests.preview.simulate.judge.runs import prepare_simulation, run_simulation
from tests.preview.simulate.support.fault_groups import FAULT_GROUPS
from tests.preview.simulate.support.graph_runs import graph_source
from tests.preview.simulate.support.runs import run_findings, sample_findings

pytestmark = pytest.mark.slow

STABLE, BOTH = (
    Bindings.build("serving", Binding("a", {"decode": "a"})),
    Bindings.build("serving", Binding("a", {"decode": "a"}), [Binding("b", {"decode": "b"})]),
)
POD = Pod(1, "chat", "Frontend", "Frontend@1", True)
FEW = [
    name
    for name in FAULT_GROUPS
    if name in ("consumers", "services", "people", "cluster", "facts", "routers")
]


def policy_bytes(bindings: Bindings, version: int) -> bytes:
    return json.dumps(router_policy_body(bindings, version)).encode()


def router_with_versions(*versions: int) -> SimulatedRouters:
    """Return a single router that was sent these policy versions."""
    routers = SimulatedRouters(managed=True)
    routers.track([POD])
    for version in versions:
        routers.put(1, version, policy_bytes(STABLE, version))
    return routers


def test_rollout_with_managed_routers_completes() -> None:
    run = run_simulation(graph_source("told"), Faults())
    sent = [row.action for row in run.timeline.rows if row.actor == "router client" and "sends" in row.action]
    assert run.violations == ()
    assert {line.rpartition(" ")[2] for line in sent} == {"1", "2", "3"}


def test_router_only_rollout_with_managed_routers_breaks_no_invariant() -> None:
    assert run_simulation(graph_source("routers-told"), Faults()).violations == ()


@pytest.mark.law
@pytest.mark.parametrize("group", FEW)
def test_no_fault_breaks_an_invariant_of_managed_routers(group: str) -> None:
    assert sample_findings("told", FAULT_GROUPS[group]) == []


def test_stable_may_load_after_the_source_has_scaled_it_up_during_a_rollback() -> None:
    assert run_findings("told", FAULT_GROUPS["people"], 0) == []


@pytest.mark.parametrize(("fault", "seed"), [("reverts", 3), ("force-push", 0)])
def test_workers_that_people_remove_in_place_are_not_blamed_on_the_service(fault: str, seed: int) -> None:
    assert run_findings("in-place-told", fault, seed) == []


def test_a_lower_version_is_refused() -> None:
    routers = router_with_versions(4, 3)
    assert (routers.policies[1].version, [accepted.version for accepted in routers.accepted]) == (4, [4])


def test_another_body_for_the_version_that_is_held_is_refused() -> None:
    routers = router_with_versions(4)
    routers.put(1, 4, policy_bytes(BOTH, 4))
    assert [answer.refused for answer in routers.answers.values()] == [True]
    assert len(routers.accepted) == 1


def test_restarted_router_loses_its_policy_and_is_unready() -> None:
    routers = router_with_versions(4)
    routers.restart(POD)
    assert [pod.ready for pod in routers.with_policy_readiness((POD,), {"Frontend@1": {"a"}})] == [False]
    assert routers.needing_policy(policy_bytes(STABLE, 4)) == (1,)


@pytest.mark.parametrize(("revision", "ready"), [("a", True), ("b", False)])
def test_router_is_ready_only_if_the_policy_names_its_revision(revision: str, ready: bool) -> None:
    assert [
        pod.ready for pod in router_with_versions(1).with_policy_readiness((POD,), {"Frontend@1": {revision}})
    ] == [ready]


def test_stale_policy_from_a_paused_client_is_refused() -> None:
    routers = router_with_versions()
    slow, fast = PolicyClient(routers), PolicyClient(routers)
    slow.queue((1, policy_bytes(STABLE, 1)))
    fast.queue((2, policy_bytes(BOTH, 2)))
    assert (fast.put(), slow.put()) == (True, True)
    assert [accepted.version for accepted in routers.accepted] == [2]


@cache
def final_moment() -> WorldSnapshot:
    return [*prepare_simulation(graph_source("told"), Faults()).snapshots()][-1]


def test_router_serving_without_a_policy_is_a_finding() -> None:
    silent = replace(
        final_moment(), router_policies={uid: HeldPolicy() for uid in final_moment().router_policies}
    )
    assert laws.serving_routers_acknowledged(final_moment(), final_moment()) == ""
    assert "its policy 0 omits" in laws.serving_routers_acknowledged(final_moment(), silent)


def test_policy_choosing_unreachable_workers_is_a_finding() -> None:
    strange = {
        uid: HeldPolicy(
            1,
            9,
            router_policy_body(
                Bindings.build(
                    "serving", Binding("x", {"decode": "y"}), [Binding(stable_revision(), {"decode": "y"})]
                ),
                9,
            ),
        )
        for uid in final_moment().router_policies
    }
    assert laws.chosen_workers_are_found(final_moment(), final_moment()) == ""
    assert "need ['y']" in laws.chosen_workers_are_found(
        final_moment(), replace(final_moment(), router_policies=strange)
    )


def stable_revision() -> str:
    state = final_moment().state
    assert state is not None
    return state.stable


@pytest.mark.parametrize(
    ("more", "seen"),
    [
        (AcceptedPolicy(1, 1, 3, "d3"), "accepts version 3 after 4"),
        (AcceptedPolicy(1, 2, 4, "other"), "two different bodies"),
        (AcceptedPolicy(1, 2, 4, "d4"), ""),
    ],
)
def test_versions_that_fall_or_have_two_bodies_are_findings(more: AcceptedPolicy, seen: str) -> None:
    after = replace(final_moment(), accepted_policies=(AcceptedPolicy(1, 1, 4, "d4"), more))
    assert seen in laws.accepted_versions_grow(final_moment(), after)
    assert bool(seen) == bool(laws.accepted_versions_grow(final_moment(), after))


def test_workers_that_die_before_their_router_is_ready_are_not_blamed_on_the_service() -> None:
    faults = "pod-deaths,scaler,scaling,pruned-field,controller-upgrade"
    assert run_findings("in-place-told", faults, 1221) == []
