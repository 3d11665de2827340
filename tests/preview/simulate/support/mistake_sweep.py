"""Make an ordinary mistake at every moment of a rollout, each time in a copy of the world."""

from dataclasses import replace
from datetime import timedelta
from functools import cache

from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.preview.simulate.cluster.model_loading import ModelLoading
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.repository import MAIN
from gitops_rollout.preview.simulate.source import AFTER, THIRD
from tests.preview.simulate.support.abort_sweep import moments_of_rollout, start_abort
from tests.preview.simulate.support.runs import SCENARIOS
from tests.preview.simulate.support.state_explorer import fork


@cache
def moments(scenario):
    return moments_of_rollout(SCENARIOS[scenario])


def with_traffic(scenario, percent):
    """Return the moments at which the candidate has this share of the live traffic."""
    return [
        world
        for world in moments(scenario)
        if 100 * world.snapshot.traffic_split.plain.get(world.snapshot.state.candidate, 0) == percent
    ]


def violations(world):
    return {violation.invariant.id: violation.description for violation in world.monitor.violations}


def finish(world, *, merges=True):
    """Let the actors take turns until nothing is left to do, and return the world."""
    simulation = Simulation(world)
    if not merges:
        simulation.actors.merge = lambda: ""
    list(simulation._calm())
    return world


def commit_mistake(moment, mistake):
    world = fork(moment)
    world.source_state = world.source.state(AFTER, mistake=mistake)
    return finish(world)


def commit_next_version(moment, load_minutes=40):
    world = fork(moment)
    world.loading = ModelLoading(timedelta(minutes=load_minutes))
    world.source_state = world.source.state(THIRD)
    return finish(world)


def commit_held_version(moment, obstacle):
    """Commit the next version while an obstacle keeps it from starting, and leave the obstacle in place."""
    world = fork(moment)
    world.faults = replace(world.faults, obstacles=1e-9)
    world.source_state = world.source.state(THIRD)
    simulation = Simulation(world)
    simulation.actors.observer._obstacle = obstacle
    list(simulation._calm())
    return world


def restore_backup_after_abort(moment):
    simulation = start_abort(moment)
    world = finish(simulation.world)
    actors = simulation.actors
    world.branch.ref_targets[MAIN] = moment.branch.head
    actors.mishaps._empty_caches()
    world.step("people", actors._record_manual_change("restores a backup of the output branch"))
    return finish(world, merges=False)


def lose_branch(moment):
    """Lose the branch while the source has a revision that nobody approved."""
    world = fork(moment)
    world.source_state = world.source.state(THIRD)
    world.step("people", Simulation(world).actors._lose_branch())
    return finish(world, merges=False)


def roll_back_now(scenario, load_minutes):
    """Finish the rollout, run `rollback --now`, and merge nothing."""
    world = finish(fork(moments(scenario)[-1]))
    world.loading = ModelLoading(timedelta(minutes=load_minutes))
    world.step("command", Simulation(world).actors._ordered(Command(CommandKind.ROLLBACK, immediate=True)))
    return finish(world, merges=False)
