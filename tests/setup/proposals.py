"""Get a policy from `init`, and finish and abort a rollout under it in the simulator."""

import json

from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.abort_sweep import start_abort
from tests.preview.simulate.support.state_explorer import fork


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
    findings = {
        violation.invariant.id: violation.description for violation in simulation.world.monitor.violations
    }
    if midway is None or snapshot.state.stable != midway.snapshot.state.candidate:
        return {**findings, "finishes": "the candidate did not become stable"}
    abort = start_abort(midway)
    for snapshot in abort._calm():
        assert_serving_gangs_are_whole(snapshot)
    if abort._unfinished() or snapshot.state.stable != midway.snapshot.state.stable:
        findings["aborts"] = "stable was not restored"
    return findings | {
        violation.invariant.id: violation.description for violation in abort.world.monitor.violations
    }


def propose(user, *manifests, options=()):
    """Run init, check that `validate` has no objection to its files, and return the first workload."""
    user.write({"specs/all.yaml": "---\n".join(manifests)})
    workload = user.init(*options)["workloads"][0]
    warnings = user("validate", "specs", "-o", "json").json["warnings"]
    codes = [warning["code"] for warning in warnings if warning["file"].endswith("-rollout.yaml")]
    # init cannot write a timeout for a gateway that it does not know, and says so.
    lacks_timeout = any("gateway.timeouts" in note for note in workload["notes"])
    assert codes == (["ROUTE_TIMEOUT_MISSING"] if lacks_timeout else [])
    return workload
