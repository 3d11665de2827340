"""Example 05 on a real API server, with an InferenceObjective that has a single `poolRef`."""

import pytest
import yaml

from gitops_rollout.api.hold import HoldKind
from tests.servers.api_server import wait_until
from tests.servers.crds import PLURALS
from tests.workloads.routes.pickers.specs import ONE_POOL, objective

pytestmark = pytest.mark.slow

PLURAL = "inferenceobjectives"
SCHEMA = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}


@pytest.fixture
def gold(canary, monkeypatch):
    """Apply an objective to the cluster, and return its manifest."""
    group = "llm-d.ai"
    monkeypatch.setitem(PLURALS, "InferenceObjective", PLURAL)
    server = canary.server
    server.define(
        {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{PLURAL}.{group}"},
            "spec": {
                "group": group,
                "scope": "Namespaced",
                "names": {"kind": "InferenceObjective", "plural": PLURAL},
                "versions": [{"name": "v1alpha2", "served": True, "storage": True, "schema": SCHEMA}],
            },
        }
    )
    value = yaml.safe_load(objective(ONE_POOL, version="v1alpha2", group=group))
    value["metadata"]["namespace"] = canary.namespace
    assert server.apply(value, PLURAL).status == 201
    yield value
    path = f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{PLURAL}.{group}"
    server.ask("DELETE", path)
    wait_until(lambda: server.ask("GET", path).status == 404)


def named_pool(stage, value):
    path = f"/apis/{value['apiVersion']}/namespaces/{stage.namespace}/{PLURAL}/gold"
    return stage.server.ask("GET", path).body["spec"]["poolRef"]["name"]


def test_it_holds_the_route_only_until_it_is_committed(canary, gold):
    for _ in range(4):
        canary.turn()
    hold = canary.stands().hold
    assert (canary.routes(), hold.kind) == (["chat"], HoldKind.POLICY_NOT_ATTACHED)
    assert "move it into the source" in hold.remedy

    canary.team.commit({"gold.yaml": yaml.safe_dump(gold)})
    first = canary.until("Stable", merges=0).state.stable
    assert (canary.routes(), named_pool(canary, gold)) == (["chat-rollout"], f"chat-{first}")

    canary.change("0.10.1", "0.10.2")
    canary.until("WaitingForGate", merges=0)
    report = canary.until("Stable")
    assert report.state.stable != first
    assert (named_pool(canary, gold), report.unattached_policies) == (f"chat-{report.state.stable}", ())
    assert canary.typed("doctor").code == 0
