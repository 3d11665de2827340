"""A rollout that loses a permission asks for it, and finishes once it has it again."""

import pytest

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.cluster.support.graphs import graphs
from tests.cluster.support.model_route import start
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD

__all__ = ["graphs"]

pytestmark = pytest.mark.slow


def check_rollout_without(stage, resource):
    """Take a resource out of the observe role while the candidate has traffic."""
    stage.until("WaitingForGate", merges=2)
    path = f"/apis/rbac.authorization.k8s.io/v1/clusterroles/gitops-rollout-observe-{stage.namespace}"
    role = stage.server.ask("GET", path).body
    del role["metadata"]["resourceVersion"]
    rules = [{**rule, "resources": sorted({*rule["resources"]} - {resource})} for rule in role["rules"]]
    narrowed = {**role, "rules": [rule for rule in rules if rule["resources"]]}
    assert stage.server.ask("PUT", path, narrowed).status == 200
    for _ in range(8):
        stage.turn()
        if stage.gates():
            stage.merge()
    status = status_of(stage.stands())
    assert "grant the permission" in str(status.waiting), f"{status.reason}: {status.message}"
    assert resource in stage.typed("doctor").out
    assert stage.server.ask("PUT", path, role).status == 200
    stage.until("Stable")


@pytest.mark.parametrize(
    "resource",
    [
        "modelservings",
        "pods",
        "controllerrevisions",
        "httproutes",
        "gateways",
        "gatewayclasses",
        "inferencepools",
        "services",
    ],
)
def test_canary_behind_a_gateway_asks_for_the_permission(canary, resource):
    canary.as_shipped("gitops-rollout-observe")
    canary.until("Stable")
    canary.change("0.10.1", "0.10.2")
    check_rollout_without(canary, resource)
    assert canary.images() == {"registry.example.com/vllm:0.10.2": 4}


@pytest.mark.parametrize("resource", ["dynamographdeployments", "pods"])
def test_graph_asks_for_the_permission(graphs, resource):
    graphs.as_shipped("gitops-rollout-observe", "gitops-rollout-ask-frontends")
    graphs.until("Stable")
    graphs.change("1.1.0", "1.2.0", "assist.yaml")
    check_rollout_without(graphs, resource)
    assert graphs.images() == {"registry.example.com/dynamo:1.2.0": 8}


@pytest.mark.parametrize("resource", ["modelroutes", "modelservers"])
def test_canary_behind_a_model_route_asks_for_the_permission(server, tmp_path, resource):
    stage, router = start(server, tmp_path, EXAMPLE)
    stage.as_shipped("gitops-rollout-observe")
    stage.until("Stable")
    stage.change(OLD, NEW)
    check_rollout_without(stage, resource)
    assert router.answers() == {NEW: 100}
