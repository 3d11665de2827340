"""`init` proposes a canary for nearly every real graph, and each finishes and aborts in the simulator."""

import json

import pytest
import yaml

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.simulate.faults import Faults
from gitops_rollout.simulate.run import prepare_simulation
from gitops_rollout.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.drawn import LONG
from tests.shared import shared
from tests.simulate.support.abort_sweep import start_abort
from tests.simulate.support.state_explorer import fork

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


def with_new_variable(graph):
    field = "envs" if "services" in graph["spec"] else "env"
    variables = [*graph["spec"].get(field, ()), {"name": "RELEASE", "value": "2"}]
    return {**graph, "spec": {**graph["spec"], field: variables}}


def assert_serving_gangs_are_whole(snapshot):
    """A gang scheduler may evict all of a graph in which one component has no pod."""
    if snapshot.state is not None and snapshot.state.candidate is not None:
        for revision in snapshot.traffic_split.revisions:
            assert snapshot.serving_counts[revision].keys() == snapshot.components_by_revision[revision]


def finish_and_abort(graph, policy, mode):
    """Simulate a rollout, and an abort from its last moment with split traffic. Return what went wrong."""
    manifests = {BEFORE: json.dumps(graph).encode(), AFTER: json.dumps(with_new_variable(graph)).encode()}
    names = {BEFORE: "before.yaml", AFTER: "after.yaml"}
    source = SimulatedSource(manifests, names, {"policy.yaml": json.dumps(policy).encode()}, dynamo=mode)
    simulation, midway = prepare_simulation(source, Faults()), None
    for snapshot in simulation.snapshots():
        assert_serving_gangs_are_whole(snapshot)
        if len(snapshot.traffic_split.plain) == 2:
            midway = fork(simulation.world)
    findings = {violation.invariant.id: violation.description for violation in simulation.world.violations}
    if midway is None or snapshot.state.stable != midway.snapshot.state.candidate:
        return {**findings, "finishes": "the candidate did not become stable"}
    abort = start_abort(midway)
    for snapshot in abort._calm():
        assert_serving_gangs_are_whole(snapshot)
    if abort._unfinished() or snapshot.state.stable != midway.snapshot.state.stable:
        findings["aborts"] = "stable was not restored"
    return findings | {violation.invariant.id: violation.description for violation in abort.world.violations}


@pytest.mark.slow
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("mode", MODES)
def test_real_graphs_get_a_canary_that_finishes_and_aborts(user, mode):
    graphs = dict(list(read_graphs().items())[:: 1 if LONG else 60])
    user.has({f"specs/{namespace}.yaml": json.dumps(graph) for namespace, graph in graphs.items()})
    options = ["--gateway", "gateways/edge", "--gateway-implementation", "istio"]
    workloads = user.init(*options, *(["--dynamo", mode.value] if mode else []))["workloads"]
    canaries = [workload for workload in workloads if workload["canary"]]
    assert len(canaries) >= 0.95 * len(workloads) > (150 if LONG else 0)
    for workload in workloads:
        assert workload["canary"] or "it has no frontend" in str(workload)

    failures = {}
    for workload in canaries:
        policy = yaml.safe_load((user.checkout / workload["file"]).read_bytes())
        for proof in ("Manual", "Cluster"):
            policy["spec"]["proof"] = proof
            if findings := finish_and_abort(graphs[workload["namespace"]], policy, mode):
                failures[workload["namespace"], proof] = findings
    assert failures == {}
