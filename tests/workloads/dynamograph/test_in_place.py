"""The InPlace strategy, where one graph runs both revisions: rendering `spec.rollout` and checking the
policy.
"""

from copy import replace

import pytest

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.api.policy.gateway import Backend, Gateway
from gitops_rollout.api.policy.policy import STEP_ALL, Policy, Proof, ReplicasFrom, Step
from gitops_rollout.api.policy.router_settings import RouterAuth, RouterMode, RouterSettings
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Thresholds, WorkloadKey
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.history import ROLE_LABEL
from gitops_rollout.workloads.revisions.record import NO_INJECTION, Revision
from gitops_rollout.workloads.routes.pools import build_pool, pools_overlap
from tests.workloads.dynamograph.manifests import accepted, alpha_graph, component, frontend, graph, service
from tests.workloads.modelserving.manifests import pod

IN_PLACE = DYNAMO_GRAPH.under(Strategy.IN_PLACE)
PLAIN = Policy(strategy=Strategy.IN_PLACE, proof=Proof.CLUSTER)
STEPS = replace(PLAIN, steps=(Step(name="one", replicas=Share(1)), STEP_ALL))


def render_in_place(
    value: Object, partition: Thresholds | None = None, labels: Injection = NO_INJECTION
) -> Object:
    spec = accepted(value)
    return IN_PLACE.render(spec.text, spec.controls, labels, partition)


def in_both_versions(rollout: Json = None) -> list[Object]:
    """Build the same graph in v1beta1 and in v1alpha1."""
    block: Object = {"rollout": rollout} if rollout else {}
    beta = graph(frontend(replicas=2), component(replicas=4), **block)
    services: Object = {"router": service("frontend", replicas=2), "decode": service(replicas=4)}
    return [beta, alpha_graph(services, **block)]


ENTRIES: Json = [{"name": "decode", "partition": 3}, {"name": "router", "paused": True}]


@pytest.mark.parametrize("value", in_both_versions({"components": ENTRIES}))
def test_the_rollout_of_the_source_is_written_in_either_version(value: Object) -> None:
    assert at(render_in_place(value), "spec", "rollout") == {"components": ENTRIES}


@pytest.mark.parametrize("value", in_both_versions({"components": ENTRIES}))
def test_current_partition_is_rendered_alongside_the_sources_pause(value: Object) -> None:
    assert at(render_in_place(value, {"decode": 2}), "spec", "rollout", "components") == [
        {"name": "decode", "partition": 2},
        {"name": "router", "paused": True},
    ]


@pytest.mark.parametrize("value", in_both_versions())
def test_no_rollout_block_is_rendered_without_partition_or_pause(value: Object) -> None:
    spec = accepted(value)
    assert render_in_place(value) == DYNAMO_GRAPH.render(spec.text, spec.controls, NO_INJECTION, None)


@pytest.mark.parametrize("value", in_both_versions())
@pytest.mark.parametrize(("partition", "shown"), [(0, 0), (4, 4), (9, 4)])
def test_a_partition_is_never_above_the_replicas(value: Object, partition: int, shown: int) -> None:
    assert at(render_in_place(value, {"decode": partition}), "spec", "rollout", "components") == [
        {"name": "decode", "partition": shown}
    ]


@pytest.mark.parametrize("value", in_both_versions())
def test_rendered_partition_reads_back(value: Object) -> None:
    controls = accepted(value).controls
    assert IN_PLACE.read_partition(render_in_place(value, {"decode": 2}), controls) == {
        "decode": 2,
        "router": 0,
    }


def test_invalid_partition_is_read_as_protecting_all_replicas() -> None:
    value = graph(component(replicas=4))
    shown: Object = {**value, "spec": {"rollout": {"components": [{"name": "decode", "partition": "half"}]}}}
    assert IN_PLACE.read_partition(shown, accepted(value).controls) == {"decode": 4}


def test_other_strategies_render_no_rollout_block() -> None:
    spec = accepted(in_both_versions({"components": ENTRIES})[0])
    for strategy in (None, Strategy.WHOLE, Strategy.NEW_GRAPH):
        rendered = DYNAMO_GRAPH.under(strategy).render(spec.text, spec.controls, NO_INJECTION, {"decode": 2})
        assert "rollout" not in rendered["spec"]  # type: ignore[operator]


def test_changed_worker_does_not_restart_other_workers() -> None:
    old = accepted(graph(frontend(), component("prefill", "prefill"), component()))
    new = accepted(graph(frontend(), component("prefill", "prefill"), component(podTemplate=pod("engine:9"))))
    verdicts = {effect.name: effect.verdict for effect in IN_PLACE.impact(old, new).components}
    assert verdicts == {"decode": Verdict.RESTART, "prefill": Verdict.NO_CHANGE, "router": Verdict.NO_CHANGE}


def policy_problems(policy: Policy, value: Object) -> list[Problem]:
    return [*DYNAMO_GRAPH.check_policy(accepted(value), policy)]


ROUTE = Gateway(parents=(), rules=(), component="router", name="chat")


@pytest.mark.parametrize(
    ("gateway", "path"), [(ROUTE, "gateway"), (replace(ROUTE, replaces="chat"), "route")]
)
def test_traffic_splitting_requires_a_router_policy(gateway: Gateway, path: str) -> None:
    (problem,) = policy_problems(replace(PLAIN, gateway=gateway), graph())
    assert (problem.path, problem.code) == (path, "POLICY_INVALID")
    assert "Write routerPolicy: {mode: ManagementAPI" in problem.message


def test_traffic_splitting_is_accepted_with_a_router_policy() -> None:
    router_settings = RouterSettings(
        mode=RouterMode.MANAGEMENT_API, port=9090, auth=RouterAuth(token_file="chat")
    )
    assert policy_problems(replace(STEPS, gateway=ROUTE, router_policy=router_settings), graph()) == []


def test_holds_whole_graph_warning_does_not_apply_in_place() -> None:
    holds_graph = Problem(code="HOLDS_WHOLE_GRAPH", path="spec.rollout.components[0].paused", message="")
    other = Problem(code="NO_EFFECT", path="spec.replicas", message="")
    assert [IN_PLACE.warning_applies(warning) for warning in (holds_graph, other)] == [False, True]
    assert DYNAMO_GRAPH.under(Strategy.WHOLE).warning_applies(holds_graph)


def test_pools_select_each_revisions_pods_by_the_component_label() -> None:
    text = accepted(in_both_versions()[0]).text
    terms = replace(ROUTE, backend=Backend.SERVICE)
    pools = [
        build_pool(IN_PLACE, CHAT, Revision(name, name, 1, text, labelled(name), "c0ffee"), terms)
        for name in ("r1", "r2")
    ]
    assert [pool.selector[ROLE_LABEL] for pool in pools] == ["r1", "r2"]
    assert not pools_overlap(pools[0], pools[1], IN_PLACE.endpoint(text, "chat", "router"))


CHAT = WorkloadKey("serving", "DynamoGraphDeployment", "chat")


def labelled(value: str) -> Injection:
    return Injection({"router": {ROLE_LABEL: value}})


SCALED = [
    graph(frontend(), component(scalingAdapter={})),
    graph(frontend(), component("planner", "planner"), component()),
    alpha_graph({"router": service("frontend"), "decode": service(scalingAdapter={"enabled": True})}),
]


@pytest.mark.parametrize("value", SCALED)
def test_steps_are_refused_for_an_autoscaled_graph(value: Object) -> None:
    (problem,) = policy_problems(STEPS, value)
    assert (problem.path, problem.code) == ("steps", "POLICY_INVALID")
    assert policy_problems(PLAIN, value) == []


def test_replicas_from_the_cluster_are_refused() -> None:
    (problem,) = policy_problems(replace(PLAIN, replicas_from=ReplicasFrom.CLUSTER), graph())
    assert (problem.path, problem.code) == ("replicasFrom", "NOT_YET")
