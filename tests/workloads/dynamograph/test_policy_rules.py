"""Which rollout policies a graph supports, and the path and message of each refusal."""

from copy import replace

import pytest

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, STEP_ALL, Policy, Proof, ReplicasFrom, Step
from gitops_rollout.api.policy.router_settings import RouterMode, RouterSettings
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.api.policy.strategy import Contract, ReleaseGroup, Strategy
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH, DynamoGraphKind
from tests.workloads.dynamograph.manifests import (
    accepted,
    alpha_graph,
    annotated,
    component,
    frontend,
    graph,
    service,
)
from tests.workloads.dynamograph.policies import AT_WORKERS, CHAT, NEW_GRAPH, ROUTE, STEPS, policy_problems

IN_PLACE = Policy(steps=STEPS, strategy=Strategy.IN_PLACE, proof=Proof.CLUSTER)
WHOLE = Policy(strategy=Strategy.WHOLE)
DISAGGREGATED = (frontend(), component("prefill", "prefill"), component())
SERVING = ReleaseGroup(name="serving", components=("router", "decode"))


def with_release_group(*components: str, name: str = "serving") -> Object:
    """Build a graph that declares a release group in its own `spec.rollout`."""
    group: Json = {"name": name, "components": [*components]}
    return graph(rollout={"releaseGroups": [group]})


@pytest.mark.parametrize(
    ("policy", "value"),
    [
        (BUILT_IN_POLICY, CHAT),
        (WHOLE, CHAT),
        (Policy(steps=STEPS), CHAT),
        (NEW_GRAPH, CHAT),
        (NEW_GRAPH, alpha_graph({"router": service("frontend"), "decode": service()})),
        (NEW_GRAPH, annotated(CHAT, enable_grove="false", workload_provider="component")),
        (NEW_GRAPH, graph(frontend(), component("planner", "planner"), component(scalingAdapter={}))),
        (NEW_GRAPH, with_release_group("decode", "router")),
        (replace(NEW_GRAPH, release_groups=(SERVING,)), with_release_group("decode", "router")),
        (replace(NEW_GRAPH, contracts=(Contract.between("router", "worker", "frontend-worker/1.5"),)), CHAT),
        (replace(NEW_GRAPH, router_policy=RouterSettings(mode=RouterMode.MANAGEMENT_API, port=9090)), CHAT),
        (IN_PLACE, CHAT),
        (WHOLE, graph(component(multinode={"nodeCount": 2}))),
        (WHOLE, annotated(CHAT, enable_grove="true")),
    ],
)
def test_supported_policies_are_accepted(policy: Policy, value: Object) -> None:
    assert policy_problems(policy, value) == []


ROUTER_POLICY = RouterSettings(mode=RouterMode.MANAGEMENT_API, port=9090)
NEEDS = [
    (replace(WHOLE, router_policy=ROUTER_POLICY), "routerPolicy", "needs two revisions to choose from"),
    (replace(IN_PLACE, router_policy=ROUTER_POLICY), "routerPolicy", "write route or gateway"),
    (
        replace(NEW_GRAPH, gateway=AT_WORKERS, router_policy=ROUTER_POLICY),
        "routerPolicy",
        "decode is not a router",
    ),
    (replace(NEW_GRAPH, strategy=None, steps=(STEP_ALL,)), "gateway", "write strategy: Parallel"),
    (replace(WHOLE, gateway=replace(ROUTE, replaces="chat")), "route", "write strategy: Parallel"),
    (replace(WHOLE, steps=STEPS), "steps", "updates the graph in one step"),
    (replace(IN_PLACE, proof=Proof.MANUAL), "strategy", "needs an observed cluster"),
]


@pytest.mark.parametrize(("policy", "path", "word"), NEEDS)
def test_refusal_names_the_missing_prerequisite(policy: Policy, path: str, word: str) -> None:
    (problem,) = policy_problems(policy)
    assert (problem.path, problem.code) == (path, "POLICY_INVALID")
    assert word in problem.message


def test_new_graph_needs_an_observed_cluster_for_its_replicas() -> None:
    by_share = (Step(name="half", replicas=Share(50, percent=True)), STEP_ALL)
    (problem,) = policy_problems(replace(NEW_GRAPH, steps=by_share, replicas_from=ReplicasFrom.CLUSTER))
    assert (problem.path, problem.code) == ("replicasFrom", "POLICY_INVALID")


RECREATE: Json = {"nvidia.com/deployment-strategy": "Recreate"}
INDIVISIBLE = [
    (graph(frontend(), component(multinode={"nodeCount": 2})), "decode runs on several nodes"),
    (graph(frontend(), component(), annotations=RECREATE), "router has the strategy Recreate"),
    (graph(frontend(), component(globalDynamoNamespace=True)), "workers of the other"),
    (
        alpha_graph({"router": service(), "decode": service(globalDynamoNamespace=True)}),
        "workers of the other",
    ),
    (annotated(CHAT, enable_grove="true"), "nvidia.com/enable-grove: true"),
    (annotated(CHAT, workload_provider="grove"), "nvidia.com/workload-provider: grove"),
]


@pytest.mark.parametrize(("value", "word"), INDIVISIBLE)
def test_graph_that_cannot_run_two_revisions_in_place_can_run_twice(value: Object, word: str) -> None:
    first, *_ = policy_problems(IN_PLACE, value)
    shares_workers = word == "workers of the other"
    assert policy_problems(NEW_GRAPH, value) == ([first] if shares_workers else [])
    assert (first.path, first.code) == ("strategy", "POLICY_INVALID")
    assert word in first.message
    assert "write strategy: Whole" in first.message


@pytest.mark.parametrize(("length", "refused"), [(42, []), (43, ["strategy"])])
def test_names_of_one_revision_have_to_fit_into_a_label(length: int, refused: list[str]) -> None:
    # The prefix `r0123456789-` and the suffix `-01234567` take 21 of the 63 characters.
    value = graph(frontend(), component("d" * length))
    assert [problem.path for problem in policy_problems(NEW_GRAPH, value)] == refused


AFFINE = ReleaseGroup(name="serving", components=("router", "decode"), affine=True)
AFFINE_ROLLOUT: Json = {
    "releaseGroups": [{"name": "g", "components": ["router"], "revisionAffinity": "required"}]
}


@pytest.mark.parametrize(
    ("groups", "value", "path"),
    [((AFFINE,), CHAT, "releaseGroups[0].revisionAffinity"), ((), graph(rollout=AFFINE_ROLLOUT), "strategy")],
)
def test_revision_affinity_in_place_requires_a_router_policy(
    groups: tuple[ReleaseGroup, ...], value: Object, path: str
) -> None:
    (problem,) = policy_problems(replace(IN_PLACE, release_groups=groups), value)
    assert (problem.path, problem.code) == (path, "POLICY_INVALID")
    assert "needs a router policy" in problem.message
    with_router_policy = replace(IN_PLACE, release_groups=groups, gateway=ROUTE, router_policy=ROUTER_POLICY)
    assert "needs a router policy" not in str(policy_problems(with_router_policy, value))


def grouped(*groups: tuple[str, ...], contracts: tuple[Contract, ...] = ()) -> Policy:
    named = tuple(ReleaseGroup(name=f"g{index}", components=members) for index, members in enumerate(groups))
    return replace(NEW_GRAPH, release_groups=named, contracts=contracts)


TRANSFER = Contract.between("prefill", "decode", "nixl/0.7+fp8")
GROUPS = [
    (grouped(("router", "ghost", "prefill", "decode")), "releaseGroups[0].components[1]"),
    (grouped(("router", "router")), "releaseGroups[0].components[1]"),
    (grouped(("router",), ("router",)), "releaseGroups[1].components[0]"),
    (grouped(("router", "decode")), "releaseGroups[0].components"),
    (grouped(("router", "prefill")), "releaseGroups[0].components"),
    (
        replace(NEW_GRAPH, release_groups=(ReleaseGroup(name="g", components=("router",)),) * 2),
        "releaseGroups[1].name",
    ),
    (grouped(("prefill", "decode")), "gateway.component"),
    (replace(NEW_GRAPH, contracts=(Contract.between("ghost", "router", "x/1"),)), "compatibility[0].edge[0]"),
]


def test_in_place_is_refused_when_the_settings_select_grove() -> None:
    (problem,) = DynamoGraphKind(Dynamo.GROVE).check_policy(accepted(CHAT), IN_PLACE)
    assert (problem.path, problem.message.split(":")[:2]) == ("strategy", ["dynamo", " grove"])
    own = accepted(annotated(CHAT, workload_provider="component"))
    assert not [*DynamoGraphKind(Dynamo.GROVE).check_policy(own, IN_PLACE)]


@pytest.mark.parametrize(("policy", "path"), GROUPS)
def test_release_groups_and_contracts_must_match_the_graph(policy: Policy, path: str) -> None:
    first, *_ = policy_problems(policy, graph(*DISAGGREGATED))
    assert (first.path, first.code) == (path, "POLICY_INVALID")


@pytest.mark.parametrize("strategy", [None, Strategy.WHOLE])
def test_groups_are_checked_whatever_the_strategy(strategy: Strategy | None) -> None:
    policy = Policy(strategy=strategy, release_groups=(ReleaseGroup(name="g", components=("ghost",)),))
    assert [problem.path for problem in policy_problems(policy)] == ["releaseGroups[0].components[0]"]


def test_contract_lets_a_release_group_separate_prefill_from_decode() -> None:
    parted = grouped(("router", "decode"), contracts=(TRANSFER,))
    rollout: Json = {"compatibility": [TRANSFER.to_json()]}
    assert policy_problems(parted, graph(*DISAGGREGATED)) == []
    assert policy_problems(replace(parted, contracts=()), graph(*DISAGGREGATED, rollout=rollout)) == []


def test_conflicting_release_groups_of_policy_and_graph_are_refused() -> None:
    policy = replace(NEW_GRAPH, release_groups=(SERVING,))
    assert [problem.path for problem in policy_problems(policy, with_release_group("router"))] == [
        "releaseGroups"
    ]
    assert [
        problem.path
        for problem in policy_problems(policy, with_release_group("router", "decode", name="other"))
    ] == ["releaseGroups"]


def test_routed_component_must_be_in_a_release_group() -> None:
    (problem,) = policy_problems(NEW_GRAPH, with_release_group("decode"))
    assert problem.path == "gateway.component"
    assert "add it to one of serving" in problem.message


@pytest.mark.parametrize(
    ("components", "answers"),
    [
        ((frontend(), component()), "router"),
        ((component("picker", "epp"), component()), "picker"),
        ((component(),), "decode"),
        ((frontend(), component("picker", "epp"), component()), ""),
        ((frontend(), component("other", "frontend")), ""),
        ((component("prefill", "prefill"), component()), ""),
    ],
)
def test_routed_component_is_inferred_when_unambiguous(components: tuple[Object, ...], answers: str) -> None:
    assert DYNAMO_GRAPH.entry_component(graph(*components)) == answers


def test_routed_component_is_inferred_in_v1alpha1_too() -> None:
    services: Object = {"router": service("frontend"), "decode": service()}
    assert DYNAMO_GRAPH.entry_component(alpha_graph(services)) == "router"
