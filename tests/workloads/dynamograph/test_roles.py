"""The role that each component plays in serving a request: router, prefill, decode or worker."""

from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from tests.workloads.dynamograph.manifests import accepted, alpha_graph, component, frontend, graph, service


def test_graph_with_prefill_has_separate_prefill_and_decode_roles() -> None:
    disaggregated = graph(frontend(), component("first", "prefill"), component("rest", "decode"))
    assert DYNAMO_GRAPH.roles(accepted(disaggregated).text) == {
        "router": "router",
        "first": "prefill",
        "rest": "decode",
    }


def test_decode_alone_is_a_worker() -> None:
    assert set(DYNAMO_GRAPH.roles(accepted(graph()).text).values()) == {"router", "worker"}


def test_a_planner_serves_no_request() -> None:
    planned = graph(frontend(), component("planner", "planner"), component())
    assert "planner" not in DYNAMO_GRAPH.roles(accepted(planned).text)


def test_v1alpha1_has_the_same_roles() -> None:
    old = alpha_graph({"router": service("frontend"), "decode": service()})
    assert set(DYNAMO_GRAPH.roles(accepted(old).text).values()) == {"router", "worker"}
