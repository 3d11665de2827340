"""Planner bugs that only show on a full cluster, with models that load slowly."""

from gitops_rollout.planner.allocation import return_limits
from gitops_rollout.planner.phases.observation import checks, health, unhealthy_stable
from gitops_rollout.planner.phases.source_spec import resizing
from gitops_rollout.planner.strategies.parallel import next_gate, no_surge
from gitops_rollout.planner.traffic import rounds
from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from gitops_rollout.preview.simulate.faults import Faults
from tests.preview.simulate.support.fleet import Fleet
from tests.preview.simulate.support.full_cluster import (
    DOWNTIME,
    NO_SURGE,
    SURGE_ONE,
    gpu_source,
    play,
    prepare,
)
from tests.preview.simulate.support.graph_runs import CLUSTER
from tests.preview.simulate.support.mutations import SENTENCES, Mutation
from tests.preview.simulate.support.random_policies import build_source


def _script(capacity, spare_gpus, abort_at=None):
    def run(_policy):
        simulation = prepare(gpu_source("serving", capacity), spare_gpus)
        play(simulation, abort_at)
        return simulation.world

    return run


def _run_checked_rounds(_policy):
    """The checks begin to fail at 50 %. Stop before the next step's first replica is ready."""
    policy = CLUSTER + "  gate: Automatic\n  checks: [{name: errors, query: 'errors{{pods}}', max: 1}]\n"
    simulation = prepare(gpu_source("serving", SURGE_ONE, more_policy=policy), 1)
    for snapshot in simulation.snapshots():
        if snapshot.state and snapshot.state.published.weight == 50:
            simulation.world.faults = Faults(bad_answers=1)
            if snapshot.count(snapshot.state.candidate).existing > 2:
                break
    return simulation.world


def _run_into_closed_window(_policy):
    simulation = prepare(gpu_source("serving", DOWNTIME, 1), 0)
    simulation.disruptions.close_window(20)
    for _ in simulation.snapshots():
        if simulation.world.monitor.violations:
            break
    return simulation.world


def _run_resizing(_policy):
    policy = {"strategy": "Parallel", "renames": "Accepted"}
    simulation = prepare(build_source("chat", "serving", 4, policy, gpus=(1, 2), new_replicas=2), 4)
    play(simulation)
    return simulation.world


def _run_with_fewer_replicas(_policy):
    policy = {"strategy": "Parallel", "renames": "Accepted"}
    simulation = prepare(build_source("chat", "serving", 4, policy, new_replicas=2), 4)
    play(simulation)
    return simulation.world


def reload_stable(_policy=""):
    """Stable's replicas are evicted, and load again while the first step soaks."""
    policy = {"proof": "Cluster", "strategy": "Parallel", "renames": "Accepted", "gate": "Automatic"}
    policy |= {"steps": ["50%", "100%"], "soak": "3h"}
    policy["checks"] = [{"name": "errors", "query": "errors{{pods}}", "max": 1}]
    fleet = Fleet([build_source("chat", "serving", 2, policy)], GpuPool(2))
    (member,) = fleet.members
    world = member.world
    fleet.run(hours=1, until=lambda: world.snapshot.state.candidate)
    world.faults = Faults(no_verdicts=1)
    fleet.run(hours=1, until=lambda: world.snapshot.can_serve(world.snapshot.state.candidate))
    for pod in world.snapshot.pods:
        if world.snapshot.revision_of(pod) == world.snapshot.state.stable:
            world.controller.die(pod.uid)
            world.scheduler.evict(pod.uid, world.now)
            world.evictions += 1
    world.step("pods", "are evicted")
    member.wake()
    fleet.run(hours=0.5)
    return world


CAPACITY_MUTATIONS = {
    "every unready pod of stable counts as lost": Mutation(
        unhealthy_stable,
        "_cannot_start",
        lambda _real: lambda _pod: True,
        SENTENCES["only-faults-lose-stable"],
        policy="init",
        script=reload_stable,
    ),
    "a lower count reaches stable before its pods": Mutation(
        resizing,
        "lowers_count",
        lambda _: lambda *_arguments: False,
        SENTENCES["counts-wait-for-their-pods"],
        script=_run_with_fewer_replicas,
    ),
    "all replicas count as one size": Mutation(
        resizing._Resizer,
        "compute",
        lambda _: lambda *_arguments: {},
        SENTENCES["counts-wait-for-their-pods"],
        script=_run_resizing,
    ),
    "a closed window holds a round that has begun": Mutation(
        rounds,
        "finishes_round",
        lambda _real: lambda _kind, _state, _gate: False,
        SENTENCES["capacity-is-kept"],
        policy="init",
        script=_run_into_closed_window,
    ),
    "the next step's first round ignores the checks": Mutation(
        checks,
        "unpassed_checks",
        lambda _real: lambda _inputs, _builder: (),
        SENTENCES["checks-hold-steps"],
        policy="init",
        script=_run_checked_rounds,
    ),
    "an abort moves all traffic or none": Mutation(
        return_limits,
        "weight_beyond_stable",
        lambda _real: lambda now, _goal: now.route.weight,
        SENTENCES["abort-uses-ready-stable"],
        policy="init",
        script=_script("", 4, abort_at=100),
    ),
    "an aborted candidate keeps its GPUs": Mutation(
        return_limits,
        "candidate_need",
        lambda _real: lambda now, _goal: now.candidate.published,
        SENTENCES["abort-frees-gpus"],
        policy="init",
        script=_script(SURGE_ONE, 1, abort_at=50),
    ),
    "the progress deadline runs while pods wait for room": Mutation(
        health,
        "_find_wait",
        lambda _real: lambda _inputs, _builder: None,
        SENTENCES["waiting-is-not-failing"],
        policy="init",
        script=_script(SURGE_ONE, 0),
    ),
    "a round gives the candidate more than its serving share": Mutation(
        next_gate,
        "weight_during_round",
        lambda real: lambda *arguments: min(100, real(*arguments) * 11 // 10),
        SENTENCES["workload-and-route-change-separately"],
        policy="init",
        script=_script(NO_SURGE, 0),
    ),
    "a routed workload surges despite maxSurge 0": Mutation(
        no_surge,
        "find_budgets",
        lambda _real: lambda _kind, _state: {},
        SENTENCES["replicas-keep-to-capacity"],
        policy="init",
        script=_script(NO_SURGE, 0),
    ),
}
