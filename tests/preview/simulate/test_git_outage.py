"""Git goes down at every moment of a rollout, with a good or a failing candidate, or with an abort."""

from datetime import timedelta

import pytest

from gitops_rollout.preview.simulate.actors import actions
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.reconcile.guards import decide, live_changes, outage
from tests.drawn import LONG
from tests.preview.simulate.support.abort_sweep import moments_of_rollout
from tests.preview.simulate.support.state_explorer import fork
from tests.preview.simulate.support.sweep import SHAPES, sweep_source

pytestmark = pytest.mark.slow
LENGTH = timedelta(minutes=40)


def lose_git(moment, *, aborts=False, fails=False, was_fetched=True):
    """Return the world at the end of the rollout, and its snapshots when Git went down and came back."""
    simulation = Simulation(fork(moment))
    world, simulation.actors.observer.has_cluster = simulation.world, True
    world.faults = Faults(bad_answers=1) if fails else Faults()
    simulation.disruptions.lose_git(
        timedelta(), LENGTH, timedelta() if aborts else None, was_fetched=was_fetched
    )
    snapshots = []
    for snapshot in simulation._calm():
        snapshots.append(snapshot)
        if snapshot.description == "Git is back":
            world.faults = Faults()  # the errors have left the window of the metrics
    assert simulation._unfinished() == ""
    down, back = (each for each in snapshots if each.description in ("Git goes down", "Git is back"))
    return world, down, back


def share(snapshot):
    return snapshot.traffic_split.plain.get(snapshot.state.candidate, 0)


def sample(shape, proof="Cluster"):
    moments = moments_of_rollout(sweep_source(shape, "unattended" if proof == "Cluster" else "bare", proof))
    return moments if LONG else moments[len(shape) % 8 :: 8] or moments[-1:]


@pytest.mark.parametrize("shape", SHAPES)
def test_good_rollout_waits_and_then_finishes(shape):
    for moment in sample(shape):
        world, down, back = lose_git(moment)
        assert (world.monitor.violations, world.monitor.ledger.emergency_stop) == ([], None), moment.tick
        assert (back.head, world.snapshot.state.stable) == (down.head, down.state.offered), moment.tick


def test_a_router_policy_that_cannot_be_published_does_not_restart_the_soak():
    moments = moments_of_rollout(sweep_source("in-place-routed", "unattended", "Cluster"))
    moment = next(each for each in moments if each.snapshot.state.published.traffic_percent == 100)
    world, down, _ = lose_git(moment)
    assert (world.monitor.violations, world.snapshot.state.stable) == ([], down.state.offered)


@pytest.mark.parametrize("cause", ["abort", "manual abort", "check"])
@pytest.mark.parametrize("shape", SHAPES)
def test_stop_at_every_moment_is_recorded_and_breaks_no_invariant(shape, cause):
    if cause == "manual abort" and shape.startswith(("in-place", "new-graph-managed")):
        pytest.skip("this shape needs Cluster proof")
    stops = 0
    for moment in sample(shape, "Manual" if cause == "manual abort" else "Cluster"):
        world, down, _ = lose_git(moment, aborts=cause != "check", fails=cause == "check")
        assert world.monitor.violations == [], moment.tick
        if world.monitor.ledger.emergency_stop:
            stops += 1
            state = world.snapshot.state
            assert (state.stable, state.rejected.revision) == (down.state.stable, down.state.offered), (
                moment.tick
            )
    assert stops or (cause == "check" and not LONG)


def at_half(shape="parallel-routed"):
    moments = moments_of_rollout(sweep_source(shape, "unattended", "Cluster"))
    return next(moment for moment in moments if share(moment.snapshot) == 0.5)


def test_failing_candidate_loses_its_traffic_before_git_returns():
    world, _, back = lose_git(at_half(), fails=True)
    assert (share(back), world.monitor.violations) == (0, [])


@pytest.mark.parametrize("proof", ["Cluster", "Manual"])
@pytest.mark.parametrize("shape", ["parallel-routed", "new-graph-routed"])
def test_abort_moves_all_traffic_although_the_last_commit_was_never_fetched(shape, proof):
    for moment in sample(shape, proof):
        world, _, back = lose_git(moment, aborts=True, was_fetched=False)
        assert (share(back), world.monitor.violations) == (0, []), moment.tick


def test_invariant_catches_a_pass_that_forgets_the_stop(monkeypatch):
    monkeypatch.setattr(decide, "find_marks", lambda *_: ())
    monkeypatch.setattr(outage.Outage, "resume", lambda _, inputs, published: (inputs, published))
    monkeypatch.setattr(actions, "is_recorded", lambda *_: True)
    world, _, _ = lose_git(at_half(), aborts=True)
    assert "emergency-stop-holds" in {violation.invariant.id for violation in world.monitor.violations}


def test_invariant_catches_a_stop_that_shrinks_stable(monkeypatch):
    real = live_changes._find_higher_counts
    monkeypatch.setattr(live_changes, "_find_higher_counts", lambda *values: dict.fromkeys(real(*values), 0))
    moments = moments_of_rollout(sweep_source("parallel-routed", "unattended", "Cluster"))
    simulation = Simulation(fork(next(moment for moment in moments if share(moment.snapshot) == 1)))
    simulation.actors.observer.has_cluster = True
    simulation.disruptions.lose_git(timedelta(), LENGTH, timedelta(), was_fetched=True)
    next(snapshot for snapshot in simulation._calm() if snapshot.description == "Git is back")
    assert "emergency-stop-keeps-pods" in {
        found.invariant.id for found in simulation.world.monitor.violations
    }
