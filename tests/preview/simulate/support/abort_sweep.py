"""Abort a simulated rollout at every moment, each time in a copy of the world."""

from datetime import timedelta

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.state_explorer import fork, state_key

STALL = timedelta(minutes=35)
"""Longer than the rollback deadline and two drains together."""


def moments_of_rollout(source):
    """Return a copy of the world after each tick of the rollout. Ticks that only count down are left out."""
    simulation = prepare_simulation(source, Faults())
    list(simulation._calm())
    world, moments = simulation.world, {}
    world.source_state = source.state(AFTER)
    for snapshot in simulation._calm():
        if snapshot.state.offered is not None and (key := state_key(world)) not in moments:
            moments[key] = fork(world)
    assert world.monitor.violations == []
    return list(moments.values())


def start_abort(moment, stalled_folder=None, *, has_cluster=False):
    """Abort in a copy of the world, with the sync of one folder stalled."""
    simulation = Simulation(fork(moment))
    world, simulation.actors.observer.has_cluster = simulation.world, has_cluster
    for agent in world.sync_agents:
        if agent.folder.endswith(f"/{stalled_folder}"):
            agent.stall(world.now + STALL)
    world.step("command", simulation.actors._ordered(Command.ABORT))
    return simulation


def abort_at(moment, stalled_folder=None, **options):
    """Run an abort to its end, and return what went wrong, by invariant."""
    simulation, stable = start_abort(moment, stalled_folder, **options), moment.snapshot.state.stable
    world = simulation.world
    list(simulation._calm())
    findings = {violation.invariant.id: violation.description for violation in world.monitor.violations}
    if unfinished := simulation._unfinished():
        findings["rollback-ends"] = unfinished
    elif world.snapshot.state.stable != stable and not moment.snapshot.head.has_merged_gate:
        findings["abort-keeps-stable"] = "the candidate became stable"
    return findings


def abort_everywhere(source, stalled_folder=None, sample=slice(None), **options):
    """Return the violations of an abort at each moment, or at a sample of them, which is never empty."""
    moments = moments_of_rollout(source)
    return [
        (invariant, description, f"tick {moment.tick}: {moment.snapshot.actor} {moment.snapshot.description}")
        for moment in moments[sample] or moments[-1:]
        for invariant, description in abort_at(moment, stalled_folder, **options).items()
    ]
