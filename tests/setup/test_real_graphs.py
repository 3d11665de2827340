"""`init` proposes a canary for nearly every real graph, and each finishes and aborts in the simulator."""

import json
from datetime import timedelta

import pytest
import yaml

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.policy.parsing import API_VERSION
from gitops_rollout.preview.simulate import engine
from tests.drawn import LONG
from tests.setup.proposals import finish_and_abort
from tests.shared import shared

GATEWAY = ["--gateway", "gateways/edge", "--gateway-implementation", "istio"]
MODES = [None, Dynamo.MANAGED, Dynamo.LWS, Dynamo.GROVE] if LONG else [Dynamo.GROVE]


def read_graphs():
    """Return the graphs of the outside data, each in a namespace of its own."""
    graphs = {}
    for file in sorted(shared("data", "dynamo/dgd").rglob("*.yaml")):
        for value in yaml.load_all(file.read_bytes(), yaml.CSafeLoader):
            if isinstance(value, dict) and value.get("kind") == "DynamoGraphDeployment" and "spec" in value:
                value["metadata"]["namespace"] = namespace = f"n{len(graphs) + 1}"
                graphs[namespace] = value
    return graphs


@pytest.mark.slow
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("options", [GATEWAY, []], ids=["gateway", "service"])
def test_real_graphs_get_a_canary_that_finishes_and_aborts(user, mode, options, monkeypatch):
    monkeypatch.setattr(engine, "POLL_INTERVAL", timedelta(minutes=5))
    graphs = dict(list(read_graphs().items())[:: 1 if LONG else 60])
    user.has({f"specs/{namespace}.yaml": json.dumps(graph) for namespace, graph in graphs.items()})
    # With room, not even a single replica stops first, so each rollout has a moment with split traffic.
    workloads = user.init(*options, "--spare-gpus=9999", *(["--dynamo", mode.value] if mode else []))[
        "workloads"
    ]
    canaries = [workload for workload in workloads if workload["canary"]]
    # Graphs with an endpoint picker need a Gateway.
    workloads = [workload for workload in workloads if "is called by a Gateway" not in str(workload)]
    assert len(canaries) >= 0.95 * len(workloads) > (150 if LONG else 0)
    for workload in workloads:
        assert workload["canary"] or "it has no frontend" in str(workload)

    failures = {}
    for workload in canaries:
        for proof in ("Manual", "Cluster"):
            spec = {"workload": f"dgd/{workload['name']}", **user.policy(workload), "proof": proof}
            metadata = {"name": workload["name"], "namespace": workload["namespace"]}
            policy = {
                "apiVersion": API_VERSION,
                "kind": "RevisionRollout",
                "metadata": metadata,
                "spec": spec,
            }
            findings = finish_and_abort(graphs[workload["namespace"]], policy, mode)
            if findings:
                failures[workload["namespace"], proof] = findings
    assert failures == {}
