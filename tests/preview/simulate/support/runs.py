"""Named simulation scenarios for ModelServings and graphs, and functions that run them."""

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.drawn import LONG
from tests.preview.simulate.judge.definition import Violation
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.graph_runs import POLICIES as GRAPHS
from tests.preview.simulate.support.graph_runs import beta, graph_source
from tests.preview.simulate.support.init_runs import INIT_REQUESTS, init_source
from tests.preview.simulate.support.policies import (
    CHECKED,
    GREEDY,
    NAMED,
    NO_ROOM,
    OBSERVED,
    PARALLEL,
    PARALLEL_ROUTED,
    PLAIN,
    QUICK,
    ROUTED,
)
from tests.preview.simulate.support.role_runs import PAIR, role_source

_WORKLOAD = """\
apiVersion: workload.serving.volcano.sh/v1alpha1
kind: ModelServing
metadata: {name: chat, namespace: serving}
spec:
  replicas: %d
  template:
    roles:
    - name: decode
      replicas: 1
      workerReplicas: 0
      entryTemplate: {spec: {containers: [{name: main, image: "engine:%s", ports: [{containerPort: 8000}]}]}}
"""
POLICIES = {"plain": PLAIN, "routed": ROUTED}
ALL_PARALLEL = {"named": NAMED, "parallel": PARALLEL, "no-room": NO_ROOM, "parallel-routed": PARALLEL_ROUTED}


def workload(image: str, replicas: int = 4) -> bytes:
    return (_WORKLOAD % (replicas, image)).encode()


def serving_source(
    policy: str,
    replicas: int = 4,
    after: str = "b",
    kthena: Kthena = Kthena.V1_1,
    runs: str | None = None,
) -> SimulatedSource:
    """Build a ModelServing source. `kthena` is the configured version; `runs` the real one, if it differs."""
    manifests = {BEFORE: workload("a", replicas), AFTER: workload(after, replicas)}
    names = {BEFORE: "before.yaml", AFTER: "after.yaml"}
    policies = {
        **POLICIES,
        **ALL_PARALLEL,
        "greedy": GREEDY,
        "quick": QUICK,
        "observed": OBSERVED,
        "checked": CHECKED,
    }
    return SimulatedSource(manifests, names, {"policy.yaml": policies[policy].encode()}, kthena, runs)


BASE_SCENARIO_NAMES = (*POLICIES, "observed", "checked", *GRAPHS)
SCENARIOS = {name: serving_source(name) for name in (*POLICIES, "greedy", "observed", "checked")}
SCENARIOS |= {name: graph_source(name) for name in GRAPHS}
VERSION_SCENARIOS = {
    f"plain-{Kthena.V1_0}": serving_source("plain", kthena=Kthena.V1_0),
    **{
        f"roles-{version}": role_source(PAIR, ("prefill", "decode"), 3, kthena=version)
        for version in (Kthena.V1_0, Kthena.V1_1)
    },
    f"parallel-{Kthena.V0_4}": serving_source("parallel", kthena=Kthena.V0_4),
    f"parallel-{Kthena.V1_1}": serving_source("parallel", kthena=Kthena.V1_1),
    f"no-room-{Kthena.V1_0}": serving_source("no-room", kthena=Kthena.V1_0),
    f"parallel-routed-{Kthena.V1_0}": serving_source("parallel-routed", kthena=Kthena.V1_0),
}
"""Scenarios for each Kthena version. The others run on v1.1.

A route over a single object needs a partition, which v1.0 cannot hold.
"""
SCENARIOS |= VERSION_SCENARIOS
SCENARIOS |= {name: init_source(name) for name in INIT_REQUESTS}
_FLOOR = b"  rollout: {components: [{name: Decode, partition: 2}]}\n"
SCENARIOS["new-graph-floor"] = graph_source("new-graph", lambda *args: beta(*args) + _FLOOR)
for _source in SCENARIOS.values():
    _source.states.clear()  # they were built during the import, before a test could turn the derivation off
ALL_SCENARIO_NAMES = (*BASE_SCENARIO_NAMES, *VERSION_SCENARIOS)


def run(policy: str, faults: str = "none", seed: int = 0, chaos: int = 400) -> Simulation:
    """Simulate the named scenario to its end."""
    simulation = prepare_simulation(SCENARIOS[policy], Faults.parse(faults), seed)
    simulation.chaos_steps = chaos
    for _ in simulation.snapshots():
        pass
    return simulation


def run_findings(policy: str, faults: str, seed: int) -> list[Violation]:
    return run(policy, faults, seed).world.monitor.violations


def sample_findings(policy: str, faults: str) -> list[Violation]:
    """Return the violations of one short run, or of two long runs in the long test suite."""
    seeds, chaos = (range(2), 400) if LONG else (range(1), 150)
    return [
        finding for seed in seeds for finding in run(policy, faults, seed, chaos).world.monitor.violations
    ]


def first_findings(policy: str, faults: str, seed: int) -> list[Violation]:
    """Simulate up to the first step that violates an invariant, and return its violations."""
    simulation = prepare_simulation(SCENARIOS[policy], Faults.parse(faults), seed)
    for _ in simulation.snapshots():
        if simulation.world.monitor.violations:
            break
    return simulation.world.monitor.violations


def run_seeds(policy: str, faults: str, seeds: range, steps: int) -> int:
    """Simulate seed after seed until `steps` steps are done, and return their number. Fail on a violation."""
    total = 0
    for seed in seeds:
        print(f"{policy}, {faults}, seed {seed}")  # identifies the run if it raises
        simulation = run(policy, faults, seed)
        broken = [str(finding) for finding in simulation.world.monitor.violations]
        assert not broken, f"{policy}, {faults}, seed {seed}: {broken}"
        total += simulation.world.tick
        if total >= steps:
            break
    return total


def simulate_until_traffic(policy: str, more: int) -> Simulation:
    """Simulate until the candidate gets traffic, and then for `more` further moments."""
    simulation = prepare_simulation(SCENARIOS[policy], Faults())
    for _ in simulation._calm():
        pass
    simulation.world.source_state = simulation.world.source.state(AFTER)
    left = more
    for moment in simulation._calm():
        state = moment.state
        left -= bool(state and state.candidate in moment.traffic_split.revisions)
        if left < 0:
            break
    return simulation
