"""Excuses last only as long as their cause, so that the invariants judge most of a run."""

from dataclasses import replace
from datetime import timedelta

import pytest

from gitops_rollout.preview.simulate.cluster.model_loading import ModelLoading
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER
from tests.drawn import LONG, SEED
from tests.preview.simulate.judge.coverage import Coverage
from tests.preview.simulate.judge.excuses import Excuse, excuses_of_step
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.abort_sweep import start_abort
from tests.preview.simulate.support.full_cluster import DOWNTIME, NO_SURGE, gpu_source, prepare
from tests.preview.simulate.support.mistake_sweep import moments, with_traffic
from tests.preview.simulate.support.runs import ALL_SCENARIO_NAMES, SCENARIOS, run_findings
from tests.preview.simulate.support.state_explorer import fork

pytestmark = pytest.mark.slow

SERVING = (
    "requests-find-pods",
    "replicas-cover-traffic-share",
    "traffic-returns-to-restored-stable",
    "nothing-in-flight-is-cut",
    "stable-keeps-protected-replicas",
    "update-respects-max-unavailable",
    "every-component-serves",
    "components-cover-traffic-share",
    "components-keep-their-floor",
    "components-keep-their-partition",
    "graph-outlives-its-requests",
    "desired-replicas-serve",
)


FULL_CLUSTERS = {"no-surge": (NO_SURGE, 3), "downtime": (DOWNTIME, 1)}


@pytest.mark.parametrize(
    "scenario",
    ["init", "init-once", *FULL_CLUSTERS, *(ALL_SCENARIO_NAMES if LONG else ("routed", "in-place"))],
)
def test_serving_invariants_judge_most_ticks_with_a_candidate(scenario):
    coverage = Coverage()
    # These two have many gates before their first candidate, and a run may end without any.
    runs = 10 if scenario in ("init", "init-once") else 3
    for seed in range(SEED, SEED + runs):
        if scenario in FULL_CLUSTERS:
            simulation = prepare(gpu_source("serving", *FULL_CLUSTERS[scenario]), 0, "some", seed)
            # Without spare GPUs, one scaling to zero excuses a third of so short a run.
            simulation.world.faults = replace(simulation.world.faults, scaling=0)
            simulation.load_time = timedelta(
                minutes=2
            )  # the faults last half an hour, and must meet all rounds
        else:
            simulation = prepare_simulation(SCENARIOS[scenario], Faults.parse("some"), seed)
        for snapshot in simulation.snapshots():
            # After a scale to zero, there is nothing to judge until a pod is ready again.
            is_empty = snapshot.ledger.scaled_to_zero and not any(pod.ready for pod in snapshot.pods)
            simulation.world.monitor.coverage = Coverage() if is_empty else coverage
        assert simulation.world.monitor.violations == [], seed
    # A downtime excuses the checks of each request on purpose. The outcome's invariant judges its length.
    names = ["capacity-is-kept", *(() if scenario == "downtime" else SERVING)]
    counts = {name: coverage.with_candidate[name] for name in names if name in coverage.with_candidate}
    shares = {name: ticks.judged / (ticks.judged + ticks.excused) for name, ticks in counts.items()}
    assert min(shares.values()) >= 0.8, shares


def test_autoscaler_that_owns_no_replicas_excuses_nothing():
    simulation = prepare_simulation(SCENARIOS["plain"], Faults(scaler=1))
    assert not any(snapshot.ledger.replicas_changed for snapshot in simulation.snapshots())


def test_scaling_is_forgotten_once_the_pods_have_followed():
    world = fork(with_traffic("init", 10)[0])
    world.source_state = world.source.state(AFTER, 8)
    snapshots = [snapshot for snapshot in Simulation(world)._calm() if snapshot.state.candidate]
    required = [
        snapshot.assured_replicas["*"] for snapshot in snapshots if snapshot.state.published.weight == 50
    ]
    assert any(snapshot.ledger.replicas_changed for snapshot in snapshots)
    assert (set(required), world.monitor.violations) == ({8}, [])


def test_manual_edit_is_excused_only_until_it_is_repaired():
    simulation = Simulation(fork(with_traffic("init", 10)[0]))
    world = simulation.world
    world.step("people", simulation.actors._record_manual_change(world.users._edit_rollout_file(world.rng)))
    assert Excuse.CARELESS_USER in excuses_of_step(world.snapshot)
    later = next(
        snapshot
        for snapshot in simulation._calm()
        if snapshot.state and snapshot.state.published.weight == 100
    )
    assert Excuse.CARELESS_USER not in excuses_of_step(later)


def test_blind_rollback_is_excused_only_while_stable_loads():
    simulation = start_abort(moments("init")[-1])
    simulation.world.loading = ModelLoading(timedelta(minutes=15))
    excused = [
        snapshot for snapshot in simulation._calm() if Excuse.BLIND_ROLLBACK in excuses_of_step(snapshot)
    ]
    assert timedelta(minutes=4) < excused[-1].now - excused[0].now < timedelta(minutes=6)
    assert simulation.world.monitor.violations == []


def test_forced_merge_is_excused_while_pods_of_its_revision_remain():
    assert run_findings("roles-v1.1", "all", 1_000_002) == []
    assert run_findings("routed", "all", 1_000_003) == []
