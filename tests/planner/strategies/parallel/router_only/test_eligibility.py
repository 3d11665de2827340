"""The conditions under which a candidate holds only routers, and the reasons for creating a full graph."""

from dataclasses import replace

import pytest

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Contract
from gitops_rollout.planner.state.inputs import Command, PlanInput
from gitops_rollout.workloads.dynamograph.rendering.router_only import detect_router_only_update
from gitops_rollout.workloads.protocol import TextWithContracts
from tests.planner.support import graphs
from tests.planner.support.graphs import SIZES, GraphStage
from tests.planner.support.router_only import (
    CONTRACT,
    NEW,
    NEWER,
    OLD,
    WORKERS,
    WORKERS_ONLY,
    attached,
    graph,
    image,
    mid_rollout,
    policy,
    promoted,
)

WHOLE = {OLD: SIZES, NEW: {"Frontend": 1, "Decode": 1, "Prefill": 1}}
ALONE = {OLD: SIZES, NEW: {"Frontend": 1}}
OTHER = Contract.between("router", "worker", "frontend-worker/2.0")


def canary(stage: GraphStage) -> GraphStage:
    return stage.settle().through("canary")


def full_graph_reason(stage: GraphStage) -> str:
    notes = {note.code: note.message for note in stage.last.plan.notes} if stage.last else {}
    return notes.get("WHOLE_GRAPH", "")


def policy_with(*contracts: Contract) -> Policy:
    return graphs.policy(contracts=contracts)


# Contracts


def test_without_a_contract_the_candidate_is_a_full_graph_with_no_note() -> None:
    stage = attached(graphs.policy()).source(graph(NEW)).settle()
    assert not full_graph_reason(stage)
    assert canary(stage).sizes == WHOLE


def test_contract_for_another_edge_is_ignored() -> None:
    stage = (
        attached(policy_with(Contract.between("prefill", "decode", "nixl/0.7"))).source(graph(NEW)).settle()
    )
    assert not full_graph_reason(stage)
    assert canary(stage).sizes == WHOLE


@pytest.mark.parametrize(
    "contracts",
    [
        [CONTRACT],
        [Contract.between("frontend", "worker", "one")],
        [Contract.between("Frontend", "worker", "one")],
        [Contract.between("router", "decode", "one"), Contract.between("router", "prefill", "two")],
        [Contract.between("Frontend", "Decode", "one"), Contract.between("Frontend", "Prefill", "one")],
    ],
)
def test_contract_may_name_components_or_roles(contracts: list[Contract]) -> None:
    assert canary(attached(policy_with(*contracts)).source(graph(NEW))).sizes == ALONE


def test_a_contract_with_some_of_the_workers_is_not_enough() -> None:
    stage = attached(policy_with(Contract.between("router", "decode", "one"))).source(graph(NEW)).settle()
    assert (
        "Frontend and Prefill use no contract in stable and no contract in the candidate"
        in full_graph_reason(stage)
    )
    assert canary(stage).sizes == WHOLE


def test_a_contract_that_the_graph_declares_itself_counts() -> None:
    block: Object = {"compatibility": [{"edge": ["router", "worker"], "contract": "one"}]}
    stage = attached(graphs.policy(), graph(OLD, rollout=block)).source(graph(NEW, rollout=block))
    assert canary(stage).sizes == ALONE


def test_changed_contract_in_the_graph_forces_a_full_graph() -> None:
    blocks: list[Object] = [
        {"compatibility": [{"edge": ["router", "worker"], "contract": word}]} for word in ("one", "two")
    ]
    stage = attached(graphs.policy(), graph(OLD, rollout=blocks[0]))
    stage.source(graph(NEW, rollout=blocks[1])).settle()
    assert "use one in stable and two in the candidate" in full_graph_reason(stage)
    assert canary(stage).sizes == WHOLE


def test_contract_added_with_the_revision_does_not_cover_stable() -> None:
    stage = attached(graphs.policy())
    stage.policy = policy()
    stage.source(graph(NEW)).settle()
    assert "use no contract in stable" in full_graph_reason(stage)
    assert canary(stage).sizes == WHOLE


def test_a_contract_that_was_declared_before_counts() -> None:
    stage = attached(graphs.policy())
    stage.policy = policy()
    stage.settle()
    assert canary(stage.source(graph(NEW))).sizes == ALONE


def test_contract_changed_with_the_revision_forces_a_full_graph() -> None:
    stage = attached()
    stage.policy = policy_with(OTHER)
    assert canary(stage.source(graph(NEW))).sizes == WHOLE


def test_contract_is_evaluated_only_until_the_first_gate_is_merged() -> None:
    stage = mid_rollout()
    stage.policy = graphs.policy()
    assert stage.settle().state.graphs[1].holds == ()
    stage = mid_rollout("canary")
    stage.policy = graphs.policy()
    assert stage.settle().state.graphs[1].holds == ("Frontend",)


@pytest.mark.slow
def test_after_dropping_the_contract_a_full_graph_replaces_both_graphs() -> None:
    stage = promoted()
    stage.policy = graphs.policy()
    stage.source(graph(NEWER)).settle().through("canary")
    assert stage.sizes == {OLD: WORKERS_ONLY, NEW: {"Frontend": 2}, NEWER: dict.fromkeys(SIZES, 1)}
    while stage.gate is not None:
        stage.merge()
    assert stage.sizes == {NEWER: SIZES}


# Kinds of change


@pytest.mark.parametrize(
    "changed",
    [
        graph(NEW, "engine:2.0.0"),
        graph(NEW, env=[{"name": "LEVEL", "value": "debug"}]),
        graph(NEW, sizes={**SIZES, "Planner": 1}),
        graph(NEW, sizes={"Frontend": 2, "Decode": 4}),
    ],
)
def test_change_beyond_the_routers_forces_a_full_graph(changed: Object) -> None:
    stage = attached().source(changed).settle()
    assert not full_graph_reason(stage)
    assert stage.state.graphs[1].workers == ""


def test_changed_planner_forces_a_full_graph() -> None:
    before = graph(OLD, sizes={**SIZES, "Planner": 1})
    after = graphs.graph(
        WORKERS, {**SIZES, "Planner": 1}, changed={"Frontend": image(NEW), "Planner": image("planner:2.0.0")}
    )
    assert attached(wanted=before).source(after).settle().state.graphs[1].workers == ""


def frontend(**more: Json) -> Object:
    """Build a graph with the new router image and these fields in its main container."""
    manifest = graph(NEW)
    component = mapping(sequence(at(manifest, "spec", "components"))[0])
    mapping(sequence(at(component, "podTemplate", "spec", "containers"))[0]).update(more)
    return manifest


@pytest.mark.parametrize(
    "fields",
    [
        {"args": ["--router-mode", "kv", "--namespace", "serving-other"]},
        {"args": ["--namespace-prefix=serving-other"]},
        {"command": ["sh", "-c", "exec python3 -m dynamo.frontend --namespace serving-other"]},
        {"env": [{"name": "DYN_NAMESPACE_PREFIX", "value": "serving-other"}]},
    ],
)
def test_router_with_its_own_namespace_forces_a_full_graph(fields: Object) -> None:
    stage = attached().source(frontend(**fields)).settle()
    assert "Frontend sets the location of its workers itself" in full_graph_reason(stage)


def test_worker_namespace_is_appended_to_the_existing_env() -> None:
    stage = canary(attached().source(frontend(env=[{"name": "LEVEL", "value": "debug"}])))
    (container,) = sequence(at(sequence(at(candidate_graph(stage), "spec", "components"))[0], *_MAIN))
    assert [at(variable, "name") for variable in sequence(at(container, "env"))] == [
        "LEVEL",
        "DYN_NAMESPACE_PREFIX",
    ]


_MAIN = ("podTemplate", "spec", "containers")


def candidate_graph(stage: GraphStage) -> Object:
    return next(manifest for name, manifest in stage.graphs.items() if name != "chat")


def with_component(value: Object, name: str, **fields: Json) -> Object:
    """Add a component to a graph."""
    sequence(at(value, "spec", "components")).append({"name": name, "replicas": 1, **fields})
    return value


def test_changed_endpoint_picker_forces_a_full_graph() -> None:
    config: Object = {"configMapRef": {"name": "epp", "key": "config"}}
    before, after = (
        with_component(graph(OLD), "Epp", type="epp", eppConfig=config, **image(name))
        for name in ("epp:1", "epp:2")
    )
    stage = attached(wanted=before).source(after).settle()
    assert "Epp is an endpoint picker" in full_graph_reason(stage)


def test_changed_router_outside_the_route_forces_a_full_graph() -> None:
    before, after = (
        with_component(graph(OLD), "Local", type="frontend", **image(name)) for name in ("local:1", "local:2")
    )
    stage = attached(wanted=before).source(after).settle()
    assert "Frontend, which receives the requests, is unchanged" in full_graph_reason(stage)


def test_a_planner_that_did_not_change_keeps_routers_and_workers_together() -> None:
    before, after = (
        with_component(graph(name), "Planner", type="planner", **image("planner:1")) for name in (OLD, NEW)
    )
    stage = attached(wanted=before).source(after).settle()
    assert "Planner scales its workers by metrics from the routers of its own graph" in full_graph_reason(
        stage
    )


class Crowded(GraphStage):
    """A stage with a neighbour whose Dynamo namespace has this workload's namespace as a prefix."""

    def plan_input(self, command: Command | None = None) -> PlanInput:
        inputs = super().plan_input(command)
        scopes = frozenset({"serving-chat", "serving-chat-eu"})
        return replace(inputs, desired=replace(inputs.desired, other_dynamo_namespaces=scopes))


def test_ambiguous_worker_namespace_forces_a_full_graph() -> None:
    stage = Crowded(graph(OLD), policy()).settle().through("attach")
    stage.source(graph(NEW)).settle()
    assert "serving-chat-eu begins with serving-chat" in full_graph_reason(stage)
    assert canary(stage).sizes == WHOLE


def test_standalone_router_forces_a_full_graph() -> None:
    before, after = (with_component(graph(name), "Local", **image(name)) for name in (OLD, NEW))
    stage = attached(wanted=before).source(after).settle()
    assert "Local is not a frontend" in full_graph_reason(stage)


def test_component_groups_force_a_full_graph() -> None:
    # No known CRD has this field, so it can only occur in a revision that was recorded earlier.
    groups: Json = [{"name": "all", "replicas": 1, "components": [{"name": "Frontend"}, {"name": "Decode"}]}]
    old, new = (
        TextWithContracts(graph(router, experimental={"componentGroups": groups}), [CONTRACT])
        for router in (OLD, NEW)
    )
    result = detect_router_only_update(old, new, {}, "Frontend")
    assert "its component groups name components" in result.why_not


def test_a_router_that_did_not_change_stays_with_the_workers() -> None:
    before, after = (with_component(graph(name), "Local", **image("local:1")) for name in (OLD, NEW))
    stage = attached(wanted=before).source(after).settle()
    while stage.gate is not None:
        stage.merge()
    assert stage.sizes == {OLD: {**WORKERS_ONLY, "Local": 1}, NEW: {"Frontend": 2}}


def adapted(router: str, name: str) -> Object:
    """Build a graph in which one component has a scaling adapter."""
    value = graph(router)
    for component in map(mapping, sequence(at(value, "spec", "components"))):
        if component.get("name") == name:
            component["scalingAdapter"] = {}
            del component["replicas"]
    return value


def test_scaling_adapter_on_the_router_forces_a_full_graph() -> None:
    stage = attached(wanted=adapted(OLD, "Frontend")).source(adapted(NEW, "Frontend")).settle()
    assert "Frontend has a scaling adapter" in full_graph_reason(stage)


def test_workers_that_an_adapter_scales_may_serve_both() -> None:
    stage = attached(wanted=adapted(OLD, "Decode")).source(adapted(NEW, "Decode")).settle()
    while stage.gate is not None:
        stage.merge()
    assert stage.sizes == {OLD: {"Frontend": 0, "Decode": None, "Prefill": 4}, NEW: {"Frontend": 2}}
