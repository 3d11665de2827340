"""A revision loses pods in mid-rollout, or stable has lost all of them before."""

from dataclasses import astuple, replace
from datetime import timedelta

import pytest

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.planner.strategies.graphs import replicas_of
from gitops_rollout.preview.simulate.actors.pod_faults import PodFaults
from gitops_rollout.preview.simulate.controllers.kthena_groups import Group
from gitops_rollout.preview.simulate.faults import Faults
from tests.preview.simulate.support.full_cluster import LOAD_TIME, NO_SURGE, SURGE_ONE, gpu_source, prepare
from tests.preview.simulate.support.random_policies import build_source

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def pods_never_heal(monkeypatch):
    monkeypatch.setattr(PodFaults, "act", lambda _: "")


def list_pods(world, revision):
    snapshot = world.snapshot
    return [pod for pod in snapshot.pods if snapshot.revision_of(pod) == revision]


def crash(world, pods):
    for pod in pods:
        world.controller.set_ready(pod.uid, ready=False)
        world.pods_down |= {pod.uid}
        world.pod_statuses = {**world.pod_statuses, pod.uid: world.pod_statuses[pod.uid].crash(world.now)}
    world.step("outside", "pods crash")


def heal(world):
    for uid in world.pods_down & {pod.uid for pod in world.snapshot.pods}:
        world.controller.set_ready(uid, ready=True)
        world.pod_statuses = {**world.pod_statuses, uid: world.pod_statuses[uid].restart(world.now)}
    world.pods_down = frozenset()
    world.faults = Faults()
    world.step("outside", "pods recover")


class HungGroup(Group):
    """It has lost readiness without a restart, so the controller still takes it for running."""

    seems_unready = False


def hang(world, pods):
    for pod in pods:
        controller = world.controller._each[pod.graph]
        controller.set_ready(pod.uid, ready=False)
        controller.groups[pod.place] = HungGroup(*astuple(controller.groups[pod.place]))
        world.pods_down |= {pod.uid}
        status = replace(world.pod_statuses[pod.uid], created=world.now - timedelta(hours=1))
        world.pod_statuses = {**world.pod_statuses, pod.uid: status}
    world.step("outside", "pods hang")


def advance(snapshots, is_reached):
    return next(snapshot for snapshot in snapshots if snapshot.state and is_reached(snapshot))


def is_at_half(snapshot):
    state = snapshot.state
    counts = [snapshot.count(revision) for revision in (state.stable, state.candidate or "")]
    return state.published.weight == 50 and all(count.ready == count.existing == 2 for count in counts)


def assert_ends_on(simulation, snapshots, revision):
    for _ in snapshots:
        pass
    simulation.conclude()
    world = simulation.world
    assert [(found.invariant.id, found.description) for found in world.monitor.violations] == []
    assert (world.snapshot.state.stable, world.snapshot.are_pods_ready) == (revision, True)


@pytest.mark.parametrize(("capacity", "grown"), [("", 4), (SURGE_ONE, 3)])
def test_shrunken_stable_grows_while_the_candidate_lacks_pods(capacity, grown):
    simulation = prepare(gpu_source("serving", capacity), 4)
    world, snapshots = simulation.world, simulation.snapshots()
    state = advance(snapshots, is_at_half).state
    world.faults = Faults(crash_loop=1)
    crash(world, list_pods(world, state.candidate))
    crashed_at = world.now
    later = advance(snapshots, lambda snapshot: snapshot.count(state.stable).existing > 2).state
    assert world.now - crashed_at < timedelta(minutes=10)
    assert (later.offered, replicas_of(later, state.stable)) == (state.candidate, {WHOLE: grown})
    advance(snapshots, lambda snapshot: snapshot.count(state.stable).ready == grown)
    heal(world)
    assert_ends_on(simulation, snapshots, state.candidate)


STEPS = {"proof": "Cluster", "steps": ["25%", "50%", "100%"], "soak": "30m"}
PARALLEL = {**STEPS, "strategy": "Parallel", "renames": "Accepted"}
REPAIRS = {
    "a gateway and one spare GPU": (lambda: gpu_source("serving"), 1),
    "no spare GPU": (lambda: gpu_source("serving", NO_SURGE), 0),
    "a graph": (lambda: gpu_source("graph", SURGE_ONE), 2),
    "a Service": (lambda: build_source("chat", "deployment", 4, {**PARALLEL, "route": "Service/chat"}), 1),
    "no route": (lambda: build_source("chat", "serving", 4, PARALLEL), 1),
}


@pytest.mark.parametrize(("source", "spare_gpus"), REPAIRS.values(), ids=REPAIRS)
def test_repair_of_a_lost_stable_serves_at_full_size_after_one_load(source, spare_gpus):
    simulation = prepare(source(), spare_gpus)
    world, snapshots = simulation.world, simulation.snapshots()
    stable = advance(snapshots, lambda snapshot: snapshot.actor == "source").state.stable
    pods = list_pods(world, stable)
    crash(world, pods)
    crashed_at = world.now

    def is_repaired(snapshot):
        repair = snapshot.state.candidate or ""
        has_traffic = snapshot.traffic_split.plain.get(stable, 0) == 0
        return snapshot.count(repair).ready == len(pods) and has_traffic

    repair = advance(snapshots, is_repaired).state.candidate
    assert world.now - crashed_at < LOAD_TIME + timedelta(minutes=10)
    assert_ends_on(simulation, snapshots, repair)


def test_repair_in_place_skips_the_steps():
    simulation = prepare(build_source("chat", "serving", 4, STEPS), 0)
    world, snapshots = simulation.world, simulation.snapshots()
    stable = advance(snapshots, lambda snapshot: snapshot.actor == "source").state.stable
    crash(world, list_pods(world, stable))
    state = advance(snapshots, lambda snapshot: snapshot.state.candidate).state
    assert state.partition == {WHOLE: 0}
    assert_ends_on(simulation, snapshots, state.candidate)


def test_candidate_grows_to_full_size_when_stable_is_lost_in_mid_rollout():
    simulation = prepare(gpu_source("serving", SURGE_ONE), 1)
    world, snapshots = simulation.world, simulation.snapshots()
    state = advance(snapshots, is_at_half).state
    crash(world, list_pods(world, state.stable))
    crashed_at = world.now
    advance(snapshots, lambda snapshot: snapshot.count(state.candidate).ready == 4)
    assert world.now - crashed_at < LOAD_TIME + timedelta(minutes=10)
    assert_ends_on(simulation, snapshots, state.candidate)


def test_stable_that_recovers_before_the_approval_gets_its_steps_back():
    simulation = prepare(gpu_source("serving"), 4)
    world, snapshots = simulation.world, simulation.snapshots()
    stable = advance(snapshots, lambda snapshot: snapshot.actor == "source").state.stable
    crash(world, list_pods(world, stable))
    advance(snapshots, lambda snapshot: snapshot.state.lostStable)
    heal(world)
    state = advance(snapshots, lambda snapshot: snapshot.state.candidate).state
    assert (replicas_of(state, stable), replicas_of(state, state.candidate)) == ({WHOLE: 4}, {WHOLE: 1})
    assert_ends_on(simulation, snapshots, state.candidate)


def test_abort_of_a_repair_starts_stable_again():
    simulation = prepare(gpu_source("serving"), 4)
    world, snapshots = simulation.world, simulation.snapshots()
    stable = advance(snapshots, lambda snapshot: snapshot.actor == "source").state.stable
    crash(world, list_pods(world, stable))
    advance(snapshots, lambda snapshot: snapshot.state.published.weight == 100)
    world.step("command", simulation.actors._ordered(Command.ABORT))
    assert_ends_on(simulation, snapshots, stable)


@pytest.mark.parametrize(("capacity", "spare_gpus"), [("", 4), (SURGE_ONE, 1), (NO_SURGE, 0)])
def test_scale_down_leaves_stable_a_ready_replica_beside_hung_ones(capacity, spare_gpus):
    simulation = prepare(gpu_source("serving", capacity), spare_gpus)
    world, snapshots = simulation.world, simulation.snapshots()
    state = advance(snapshots, lambda snapshot: snapshot.count(snapshot.state.candidate or "").ready).state
    hang(world, sorted(list_pods(world, state.stable), key=lambda pod: pod.place)[:2])
    for snapshot in snapshots:
        assert snapshot.count(state.stable).ready or not snapshot.traffic_split.plain.get(state.stable)
    assert (snapshot.state.stable, snapshot.are_pods_ready) == (state.candidate, True)
