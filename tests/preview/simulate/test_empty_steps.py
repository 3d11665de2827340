"""Scaling removes the canary of an update in place. Its step then gets another one, or waits."""

from datetime import timedelta

import pytest

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.strategies import empty_steps
from gitops_rollout.planner.strategies.in_place_update import scaling
from gitops_rollout.preview.simulate.cluster.model_loading import ModelLoading
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.kthena_v1_1 import source
from tests.preview.simulate.support.mistake_sweep import finish, violations
from tests.preview.simulate.support.policies import OBSERVED, QUICK

pytestmark = pytest.mark.slow

AUTOMATIC = f"{QUICK}  proof: Cluster\n  gate: Automatic\n  soak: 10m\n"
SOURCES = {
    "automatic": source(policy=AUTOMATIC),
    "manual": source(policy=QUICK),
    "routed": source(policy=OBSERVED),
}


def start(scenario):
    """Return the world while the first canary is loading."""
    simulation = prepare_simulation(scenario, Faults(), load_time=timedelta(minutes=5))
    for snapshot in simulation.snapshots():
        if snapshot.state and snapshot.state.candidate and snapshot.count(snapshot.state.candidate).existing:
            return simulation.world
    raise AssertionError("no canary started")


def scale(world, *counts):
    """Commit one count after the other, each as soon as the cluster has the last."""
    for count in counts:
        world.source_state = world.source.state(AFTER, count)
        simulation = Simulation(world)
        simulation.actors.merge = lambda: ""
        for snapshot in simulation._calm():
            if max(snapshot.desired_replicas.values()) == count and world.is_controller_current:
                break
    return world


def has_finished(world, candidate):
    return (violations(world), world.snapshot.state.stable) == ({}, candidate)


@pytest.mark.parametrize("counts", [(3,), (2,), (3, 6), (0, 4), (1, 4), (6,)], ids=str)
@pytest.mark.parametrize("name", SOURCES)
def test_a_scaled_rollout_serves_each_step_and_finishes(name, counts):
    world = start(SOURCES[name])
    candidate = world.snapshot.state.candidate
    assert has_finished(finish(scale(world, *counts)), candidate), violations(world)


@pytest.mark.parametrize("counts", [(3,), (6,), (3, 6)], ids=str)
def test_a_canary_that_is_never_ready_is_rolled_back_at_its_step(counts):
    world = start(SOURCES["automatic"])
    first = world.snapshot.state
    never = timedelta(days=30)
    world.loading = ModelLoading(never, dict.fromkeys(world.loading.ready_at, world.now + never))
    for snapshot in Simulation(scale(world, *counts))._calm():
        if snapshot.state.rejected is not None:
            break
    assert (snapshot.state.rejected.revision, snapshot.state.rejected.step) == (first.candidate, "1")


def test_a_canary_that_returns_as_stable_after_a_scale_up_is_replaced():
    world = scale(start(SOURCES["automatic"]), 6)
    snapshot = world.snapshot
    (canary,) = (pod for pod in snapshot.pods if snapshot.revision_of(pod) == snapshot.state.candidate)
    world.controller.die(canary.uid)
    assert has_finished(finish(world), snapshot.state.candidate), violations(world)


@pytest.mark.parametrize("name", ["automatic", "manual"])
def test_a_single_replica_waits_until_a_person_decides(name):
    world = start(SOURCES[name])
    candidate = world.snapshot.state.candidate
    finish(scale(world, 1))
    hold = world.services[0].report.hold
    assert (hold.kind, world.snapshot.state.rejected) == (HoldKind.CONTROLLER, None)
    assert world.snapshot.count(world.snapshot.state.stable).ready == 1
    assert "--to 100pct --skip-soak --override" in hold.remedy

    promote = Command(CommandKind.PROMOTE, step="100pct", skip_soak=True, override=True, reason="one GPU")
    world.step("command", Simulation(world).actors._ordered(promote))
    assert finish(world).snapshot.state.stable == candidate


def test_the_invariant_notices_a_step_without_pods(monkeypatch):
    monkeypatch.setattr(scaling, "record_scale_down", lambda builder, _bounds: builder)
    monkeypatch.setattr(empty_steps, "list_uncovered", lambda *_: frozenset())
    assert "step-is-served" in violations(finish(scale(start(SOURCES["automatic"]), 3)))
