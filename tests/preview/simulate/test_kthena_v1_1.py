"""Whole rollouts against the simulated Kthena v1.1, whose webhook checks everything that is published."""

from datetime import timedelta

import pytest

from gitops_rollout.preview.simulate.faults import Faults
from tests.preview.simulate.judge.runs import prepare_simulation, run_simulation
from tests.preview.simulate.support.kthena_v1_1 import BY_ROLE, SURGING, source
from tests.preview.simulate.support.policies import OBSERVED, PARALLEL, QUICK, ROUTED

pytestmark = pytest.mark.slow

STEPS = ["1", "50pct", "100pct", "complete"]
COORDINATED = BY_ROLE % ", roleCoordination: {maxSkew: 10%}"
IN_PLACE = "rolloutStrategy: {updateMethod: InPlace}"
BUDGETS = (
    "rolloutStrategy: {rollingUpdateConfiguration: {maxUnavailable: 3}, evictionStrategy: {minAvailable: 3}}"
)
HEADLESS = "plugins: [{name: headless-service, type: BuiltIn}]"


@pytest.mark.parametrize(
    ("scenario", "gates"),
    [
        (source(), STEPS),
        (source(BY_ROLE % "", decode="replicas: 4"), STEPS),
        (source(SURGING), STEPS),
        (source(BY_ROLE % "", decode="replicas: 4, maxSurge: 1, maxUnavailable: 0"), STEPS),
        (source(IN_PLACE), STEPS),
        (source(IN_PLACE, OBSERVED), None),
        (source(IN_PLACE, ROUTED), None),
        (source(COORDINATED, prefill="replicas: 2", decode="replicas: 8"), ["all", "complete"]),
        (source(BUDGETS, PARALLEL), None),
        (source("", PARALLEL, HEADLESS), None),
    ],
    ids=[
        "groups",
        "one role",
        "surge",
        "role surge",
        "in place",
        "observed",
        "routed",
        "coordinated",
        "budgets",
        "plugin",
    ],
)
def test_a_rollout_ends_and_breaks_no_invariant(scenario, gates):
    run = run_simulation(scenario, Faults())
    merged = [row.merged_gate for row in run.timeline.rows if row.merged_gate]
    assert run.violations == ()
    assert merged == (gates or merged) != []


def test_surge_adds_a_group_and_keeps_all_four_ready():
    simulation = prepare_simulation(source(SURGING), Faults())
    ready, total = set(), set()
    for _ in simulation.snapshots():
        pods = simulation.world.controller.pods
        total.add(len(pods))
        if ready or sum(pod.ready for pod in pods) == 4:
            ready.add(sum(pod.ready for pod in pods))
    assert (min(ready), max(total)) == (4, 5)


SURGE_SOURCES = {
    "groups": (SURGING, {}),
    "roles": (BY_ROLE % "", {"decode": "replicas: 4, maxSurge: 1, maxUnavailable: 0"}),
    "with unavailable groups": (SURGING.replace("0}", "1}"), {}),
}


@pytest.mark.parametrize("name", SURGE_SOURCES)
def test_surge_pods_neither_fail_a_slow_revision_nor_prove_its_steps(name):
    """Each step loads the model twice, which takes longer than the progress deadline."""
    spec, roles = SURGE_SOURCES[name]
    policy = QUICK.replace("50%", "2, 3") + "  proof: Cluster\n  timeouts: {progress: 10m}\n"
    simulation = prepare_simulation(source(spec, policy, **roles), Faults(), load_time=timedelta(minutes=7))
    world, merged = simulation.world, 0
    for snapshot in simulation.snapshots():
        state = snapshot.state
        assert state is None or (state.rejected is None and not (state.health and state.health.interruptions))
        if snapshot.description.startswith("merges "):
            lasting = [pod for pod in snapshot.pods if pod.ready and pod.uid not in world.controller.surge]
            updated = {pod.place for pod in lasting if snapshot.revision_of(pod) == state.candidate}
            assert len(updated) == merged
            merged += 1
    assert (merged, world.monitor.violations, snapshot.state.candidate) == (4, [], None)
