"""Simulated router-only rollouts, in which the new routers use the workers of another graph."""

from collections.abc import Callable
from dataclasses import replace
from functools import cache

import pytest

from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.state.model import State
from gitops_rollout.preview.simulate.actors.observer import observe_world
from gitops_rollout.preview.simulate.controllers.dynamo import DynamoOperator
from gitops_rollout.preview.simulate.controllers.protocol import ReachableWorkers
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.snapshots import WorldSnapshot
from gitops_rollout.preview.simulate.source import THIRD
from tests.preview.simulate.judge import parallel_checks as laws
from tests.preview.simulate.judge.runs import prepare_simulation, run_simulation
from tests.preview.simulate.support.dynamo_operator import settled_dynamo
from tests.preview.simulate.support.fault_groups import FAULT_GROUPS
from tests.preview.simulate.support.graph_runs import (
    NEW_GRAPH,
    ROUTERS,
    SIZES,
    alpha,
    beta,
    graph_source,
    with_new_frontend,
)
from tests.preview.simulate.support.runs import sample_findings

pytestmark = pytest.mark.slow

UP = ["attach", "canary", "canary-traffic", "half-traffic", "drained", "all", "all-traffic", "drained"]


@pytest.mark.parametrize("write", [beta, alpha])
def test_router_only_rollout_completes_on_the_existing_workers(write: Callable[..., bytes]) -> None:
    run = run_simulation(graph_source("routers", write), Faults())
    assert run.violations == ()
    assert [row.merged_gate for row in run.timeline.rows if row.merged_gate] == [*UP, "complete"]


@pytest.mark.parametrize("policy", ROUTERS)
def test_a_promoted_router_leaves_the_graph_of_its_workers_alone(policy: str) -> None:
    last = moments(policy)[-1]
    assert running_in(last) == [("chat", "Decode"), ("chat", "Prefill"), (new_graph_name(last), "Frontend")]


@pytest.mark.parametrize("policy", ROUTERS)
def test_three_graphs_have_pods_while_workers_follow_routers(policy: str) -> None:
    simulation = prepare_simulation(graph_source(policy), Faults())
    assert [*simulation.snapshots()]
    simulation.world.source_state = simulation.world.source.state(THIRD)
    graph_counts = {len({pod.graph for pod in moment.pods}) for moment in simulation._calm()}
    assert (max(graph_counts), simulation.world.monitor.violations, simulation._unfinished()) == (3, [], "")


@pytest.mark.law
@pytest.mark.parametrize("group", [name for name in FAULT_GROUPS if name != "hands"])
@pytest.mark.parametrize("policy", ROUTERS)
def test_no_fault_breaks_an_invariant_of_routers(policy: str, group: str) -> None:
    assert sample_findings(policy, FAULT_GROUPS[group]) == []


def test_router_is_ready_when_its_configured_namespace_has_all_workers() -> None:
    dynamo = settled_dynamo(beta("a"), router_only_graph("serving-chat"))
    assert {pod.ready for pod in dynamo.pods if pod.graph == "other"} == {True}
    assert graphs_reached_by(dynamo, "other") == {"chat"}


def test_router_is_unready_when_its_configured_namespace_is_empty() -> None:
    dynamo = settled_dynamo(beta("a"), router_only_graph("serving-gone"))
    assert {pod.ready for pod in dynamo.pods if pod.graph == "other"} == {False}


def test_stable_counts_as_gone_although_shared_workers_remain() -> None:
    simulation = prepare_simulation(graph_source("routers"), Faults())
    states = (moment.state for moment in simulation.snapshots())
    gone = [
        stable_is_gone(simulation, state)
        for state in states
        if state is not None and state.candidate is not None
    ]
    assert (gone[0], gone[-1]) == (Answer.NO, Answer.YES)


def test_workers_that_are_removed_under_their_routers_are_a_finding() -> None:
    last = moments("routers")[-1]
    gone = replace(last, live={name: manifest for name, manifest in last.live.items() if name[1] != "chat"})
    assert "the missing graph chat" in laws.routers_have_their_workers(last, gone)


def test_router_reaching_foreign_workers_is_a_finding() -> None:
    last = moments("routers")[-1]
    strange = [replace(pod, graph="strange") for pod in last.pods if pod.component == "Decode"]
    reach = tuple(
        ReachableWorkers(reachable.router, (tuple(strange),)) for reachable in last.reachable_workers
    )
    assert "discovers" in laws.routers_keep_to_their_graph(last, replace(last, reachable_workers=reach))


def test_a_third_graph_that_no_contract_names_is_a_finding() -> None:
    last = moments("routers")[-1]
    more = (*last.pods, replace(last.pods[0], graph="one"), replace(last.pods[0], graph="two"))
    assert "have pods" in laws.two_graphs_at_most_have_pods(last, replace(last, pods=more))


def test_without_a_contract_a_new_router_brings_workers_of_its_own() -> None:
    simulation = prepare_simulation(
        graph_source(
            NEW_GRAPH,
            lambda image, sizes: beta("a", sizes) if image == "a" else with_new_frontend(beta("a", sizes)),
        ),
        Faults(),
    )
    last = [*simulation.snapshots()][-1]
    assert {pod.component for pod in last.pods if pod.graph != "chat"} == set(SIZES)


@cache
def moments(policy: str) -> tuple[WorldSnapshot, ...]:
    return tuple(prepare_simulation(graph_source(policy), Faults()).snapshots())


def stable_is_gone(simulation: Simulation, state: State) -> Answer:
    """Return the observed answer to whether stable's pods are gone."""
    return observe_world(simulation.world).answer_to(Fact(FactType.GONE, state.stable))


def running_in(moment: WorldSnapshot) -> list[tuple[str, str]]:
    return sorted({(pod.graph, pod.component) for pod in moment.pods})


def new_graph_name(moment: WorldSnapshot) -> str:
    return next(name for name in sorted({pod.graph for pod in moment.pods}) if name != "chat")


def router_only_graph(namespace: str) -> bytes:
    """Build a router-only graph that looks for workers in the given Dynamo namespace."""
    environment = f', env: [{{name: DYN_NAMESPACE_PREFIX, value: "{namespace}"}}]}}]}}}}'.encode()
    graph = beta("a", {"Frontend": 2}).replace(b"name: chat", b"name: other")
    return graph.replace(b"}]}}", environment)


def graphs_reached_by(dynamo: DynamoOperator, graph: str) -> set[str]:
    return {
        pod.graph
        for reachable in dynamo.reach
        if reachable.router.graph == graph
        for workers in reachable.worker_sets
        for pod in workers
    }
