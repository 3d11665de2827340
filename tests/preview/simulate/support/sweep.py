"""A scenario matrix: every kind and strategy under Cluster proof, with and without route, soak and checks."""

from functools import cache

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support import graph_runs, policies, role_runs, runs

_GROUPS = runs.workload("a"), runs.workload("b")
_ROLES = tuple(role_runs.workload(role_runs.ALONE, {"decode": image}) for image in "ab")
_GRAPH = graph_runs.labelled_graph("a"), graph_runs.labelled_graph("b")
_ROUTERS = _GRAPH[0], graph_runs.with_new_frontend(_GRAPH[0])
SHAPES = {
    "groups": (_GROUPS, policies.QUICK, Kthena.V1_1),
    "groups-released": (_GROUPS, policies.QUICK, Kthena.V1_0),
    "groups-routed": (_GROUPS, policies.ROUTED, Kthena.V1_1),
    "roles": (_ROLES, policies.QUICK, Kthena.V1_1),
    "roles-routed": (_ROLES, policies.ROUTED, Kthena.V1_1),
    "parallel": (_GROUPS, policies.PARALLEL, Kthena.V1_0),
    "parallel-no-room": (_GROUPS, policies.NO_ROOM, Kthena.V1_0),
    "parallel-routed": (_GROUPS, policies.PARALLEL_ROUTED, Kthena.V1_0),
    "whole": (_GRAPH, graph_runs.WHOLE, None),
    "new-graph-routed": (_GRAPH, graph_runs.NEW_GRAPH, None),
    "new-graph-managed": (_GRAPH, graph_runs.POLICIES["told"], None),
    "routers-routed": (_ROUTERS, graph_runs.POLICIES["routers"], None),
    "in-place": (_GRAPH, graph_runs.IN_PLACE, None),
    "in-place-routed": (_GRAPH, graph_runs.POLICIES["in-place-told"], None),
}
_SOAK = "  soak: 30m\n"
_CHECKS = "  checks: [{name: errors, query: 'errors{{pods}}', max: 1, onFailure: Rollback}]\n"
POLICY_VARIANTS = {
    "bare": "",
    "soak": _SOAK,
    "checks": _CHECKS,
    "unattended": f"{_SOAK}{_CHECKS}  gate: Automatic\n",
    "external": "  checks: [{name: answers, external: true, onFailure: Rollback}]\n",
}
FEWER_MERGES = {"once": f"{_SOAK}{_CHECKS}  gate: Once\n", "cleanup": "  cleanup: Deadline\n"}


@cache
def sweep_source(shape, terms, proof="Cluster"):
    (before, after), policy, kthena = SHAPES[shape]
    policy = policy.replace(", soak: 10m", "").replace(graph_runs.CLUSTER, "")
    files = {"policy.yaml": f"{policy}  proof: {proof}\n{(POLICY_VARIANTS | FEWER_MERGES)[terms]}".encode()}
    return SimulatedSource(
        {BEFORE: before, AFTER: after}, {BEFORE: "before.yaml", AFTER: "after.yaml"}, files, kthena
    )


def run_with_faults(source, **rates):
    """Simulate a rollout under faults that never stop.

    Return the simulation and its initial stable revision.
    """
    simulation = prepare_simulation(source, Faults())
    list(simulation._calm())
    world = simulation.world
    stable = world.snapshot.state.stable
    world.faults, world.source_state = Faults(**rates), source.state(AFTER)
    list(simulation._calm())
    return simulation, stable


def outcome(source, **rates):
    """Return `promoted`, `rolled back`, or what went wrong."""
    simulation, stable = run_with_faults(source, **rates)
    state = simulation.world.snapshot.state
    if simulation.world.monitor.violations:
        return str(simulation.world.monitor.violations[0])
    if state.candidate is not None or state.offered is not None:
        return f"unfinished: {simulation._unfinished()}"
    return "rolled back" if state.stable == stable else "promoted"
