"""Git goes down at every moment of a rollout or a rollback, with a good or failing candidate or an abort."""

from datetime import timedelta
from itertools import chain, groupby, takewhile

import pytest

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.actors import actions
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import BEFORE
from gitops_rollout.reconcile.guards import decide, live_changes, outage
from tests.drawn import LONG
from tests.preview.simulate.support.abort_sweep import moments_of_rollout
from tests.preview.simulate.support.state_explorer import fork, state_key
from tests.preview.simulate.support.sweep import SHAPES, run_with_faults, sweep_source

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


def moments_of_rollback(shape, proof="Cluster", *, by_revert=False):
    """Complete a rollout and roll it back. Return a copy of the world after each tick of the rollback."""
    source = sweep_source(shape, "bare", proof)
    simulation, _ = run_with_faults(source)
    world, moments = simulation.world, {}
    if by_revert:
        world.source_state = source.state(BEFORE)
    else:
        assert simulation.actors._ordered(Command.rollback("", "", now=True))
    for snapshot in chain([world.step("command", "rollback")], simulation._calm()):
        if snapshot.state.candidate is not None and (key := state_key(world)) not in moments:
            moments[key] = fork(world)
    assert world.monitor.violations == []
    return list(moments.values())


@pytest.mark.parametrize("by_revert", [False, True], ids=["command", "revert"])
@pytest.mark.parametrize("proof", ["Cluster", "Manual"])
def test_recorded_rollback_gets_all_traffic_before_git_returns(proof, by_revert):
    moments = moments_of_rollback("parallel-routed", proof, by_revert=by_revert)
    for moment in moments if LONG else moments[:1]:
        world, down, back = lose_git(moment)
        assert (share(back), back.head, world.monitor.violations) == (1, down.head, []), moment.tick
        assert world.snapshot.state.stable == down.state.candidate, moment.tick


@pytest.mark.parametrize("aborts", [False, True], ids=["continued", "aborted"])
@pytest.mark.parametrize("shape", SHAPES)
def test_rollback_without_git_at_every_moment_breaks_no_invariant(shape, aborts):
    # A graph in place returns only through gates, because a command does not read its CRD.
    moments = moments_of_rollback(shape, by_revert=shape.startswith("in-place"))
    for moment in moments if LONG else moments[len(shape) % 4 :: 4]:
        world, down, back = lose_git(moment, aborts=aborts)
        assert world.monitor.violations == [], moment.tick
        if not aborts:
            assert (share(back) >= share(down), world.snapshot.state.stable) == (True, down.state.candidate)


def test_abort_takes_back_the_traffic_that_a_rollback_got_without_git():
    simulation = Simulation(fork(moments_of_rollback("parallel-routed")[0]))
    world, simulation.actors.observer.has_cluster = simulation.world, True
    stable = world.snapshot.state.stable
    simulation.disruptions.lose_git(timedelta(), LENGTH, LENGTH / 2)
    shares = [
        share(each) for each in takewhile(lambda each: each.description != "Git is back", simulation._calm())
    ]
    list(simulation._calm())
    assert [each for each, _ in groupby(shares)] == [0, 1, 0]
    assert (world.snapshot.state.stable, world.monitor.violations) == (stable, [])


def test_invariant_catches_a_pass_that_forgets_the_rollbacks_traffic(monkeypatch):
    simulation = Simulation(fork(moments_of_rollback("parallel-routed")[0]))
    simulation.actors.observer.has_cluster = True
    simulation.disruptions.lose_git(timedelta(), LENGTH)
    for snapshot in simulation._calm():
        if snapshot.description == "Git is back":
            monkeypatch.setattr(decide, "find_marks", lambda *_: ())
            monkeypatch.setattr(actions, "is_recorded", lambda *_: True)
    assert "emergency-stop-holds" in {found.invariant.id for found in simulation.world.monitor.violations}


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
