"""NewGraph on the real operator: derived graphs pass its webhook, and a selector holds the rollout."""

import pytest

from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.preview.simulate.controllers.webhooks import graph_refusals
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.dynamograph.revision.controls import controls_of
from gitops_rollout.workloads.rendering.injection import Injection
from tests.preview.simulate.support.pickers import picker_graph


def refusal(server, graph):
    graph = {**graph, "metadata": {"name": "chat", "namespace": "default"}}
    return server.apply(graph, "dynamographdeployments", dry=True).message or ""


def component(graph, name):
    return next(entry for entry in graph["spec"]["components"] if entry["name"] == name)


@pytest.mark.parametrize(
    ("name", "replicas", "error"),
    [("Epp", 0, "exactly 1 replica"), ("Decode", 2, "minAvailable must be less than or equal")],
)
def test_stand_in_and_webhook_refuse_the_same_counts(dynamo, name, replicas, error):
    graph = picker_graph("dynamo:1.1.0")
    component(graph, name)["replicas"] = replicas
    assert error in refusal(dynamo, graph)
    assert error in next(graph_refusals(graph))


def test_graph_with_an_endpoint_picker_can_be_shut_down(dynamo):
    graph, kind = picker_graph("dynamo:1.1.0"), DYNAMO_GRAPH.under(Strategy.NEW_GRAPH)
    del component(graph, "Decode")["minAvailable"]  # it needs Grove, which is not installed
    controls = kind.parallel.with_replicas(controls_of(graph), {"Frontend": 0, "Decode": 0, "Epp": 0})
    assert refusal(dynamo, kind.render(graph, controls, Injection({}), None)) == ""
    assert refusal(dynamo, kind.parallel.scale_to_zero(graph)) == ""


def test_own_service_holds_a_new_graph_but_the_operators_do_not(graphs):
    graphs.until("Stable")
    selector = {
        "nvidia.com/dynamo-graph-deployment-name": "assist",
        "nvidia.com/dynamo-component": "Frontend",
    }
    service = {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": "internal", "namespace": graphs.namespace},
        "spec": {"selector": selector, "ports": [{"port": 8000}]},
    }
    assert graphs.server.apply(service, "services").status == 201
    graphs.change("dynamo:1.1.0", "dynamo:1.1.1", "assist.yaml")
    notes = graphs.until("Closed").notes
    assert [note.message[:16] for note in notes if note.code == "LAST_PODS_SELECTED"] == ["Service internal"]

    del selector["nvidia.com/dynamo-graph-deployment-name"]
    assert graphs.server.apply(service, "services").status == 200
    graphs.until("WaitingForGate", merges=0)
