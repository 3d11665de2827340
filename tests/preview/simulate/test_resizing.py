"""One commit changes the pods and the count: for replicas of another size, or for fewer of the same."""

from datetime import timedelta
from itertools import takewhile
from math import lcm

import pytest
import yaml

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.hold import HoldKind
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.preview.simulate import outage_goal
from tests.preview.simulate.outage_goal import run_seed
from tests.preview.simulate.support import graph_runs, policies
from tests.preview.simulate.support.fleet import Fleet
from tests.preview.simulate.support.full_cluster import (
    DOWNTIME,
    NO_SURGE,
    SURGE_ONE,
    assert_ends_on,
    play,
    prepare,
)
from tests.preview.simulate.support.graph_runs import CLUSTER
from tests.preview.simulate.support.overrides import override_hold
from tests.preview.simulate.support.random_policies import build_source, sized_manifest

pytestmark = pytest.mark.slow

ROUTED = policies.PARALLEL_ROUTED + CLUSTER
SCENARIOS = {
    "parallel": ("serving", ROUTED, 12),
    "surge": ("serving", f"{ROUTED}  capacity: {SURGE_ONE}\n", 6),
    "no-surge": ("serving", f"{ROUTED}  capacity: {NO_SURGE}\n", 0),
    "unrouted": ("serving", policies.NO_ROOM + CLUSTER, 0),
    "graph": ("graph", graph_runs.NEW_GRAPH + CLUSTER, 24),
    "in-place": ("serving", policies.OBSERVED, 12),
    "whole": ("graph", graph_runs.WHOLE + CLUSTER, 24),
}
SIZES = [(6, 2), (2, 4), (2, 3)]


def start(kind, policy, spare_gpus, old, new, *, is_resized=True):
    gpus = lcm(old, new)
    manifests = {
        BEFORE: sized_manifest(kind, "a", old, gpus // old if is_resized else 1),
        AFTER: sized_manifest(kind, "b", new, gpus // new if is_resized else 1),
    }
    names = dict.fromkeys(manifests, "workload.yaml")
    return prepare(
        SimulatedSource(manifests, names, {"policy.yaml": policy.encode()}, Kthena.V1_1), spare_gpus
    )


def count_decode(snapshot):
    return sum(pod.component.lower() == "decode" for pod in snapshot.pods)


@pytest.mark.parametrize(("old", "new"), SIZES)
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_rollout_ends_with_the_new_count(scenario, old, new):
    simulation = start(*SCENARIOS[scenario], old, new)
    snapshots = play(simulation)
    offered = next(snapshot for snapshot in snapshots if snapshot.state.offered)
    assert_ends_on(simulation, offered.state.offered)
    assert count_decode(snapshots[-1]) == new


@pytest.mark.parametrize(("old", "new", "weight"), [(6, 2, 100), (2, 4, 30), (2, 3, 100)])
@pytest.mark.parametrize("scenario", ["parallel", "surge", "no-surge", "graph", "in-place"])
def test_abort_restores_the_count_of_stable(scenario, old, new, weight):
    simulation = start(*SCENARIOS[scenario], old, new)
    snapshots = play(simulation, abort_at=weight)
    assert_ends_on(simulation, snapshots[0].state.stable)
    assert count_decode(snapshots[-1]) == old


@pytest.mark.parametrize("is_full", [False, True], ids=["roomy", "full"])
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_fewer_replicas_load_once_each_even_if_only_stable_has_room_for_them(scenario, is_full):
    kind, policy, spare_gpus = SCENARIOS[scenario]
    simulation = start(kind, policy, 0 if is_full else spare_gpus, 6, 2, is_resized=False)
    snapshots = play(simulation)
    assert_ends_on(simulation, next(filter(None, (snapshot.state.offered for snapshot in snapshots))))
    assert count_decode(snapshots[-1]) == 2
    assert simulation.world.meter.model_loads == (4 if kind == "graph" else 2)


@pytest.mark.parametrize("is_full", [False, True], ids=["roomy", "full"])
@pytest.mark.parametrize("scenario", ["parallel", "surge", "no-surge", "graph", "in-place"])
def test_abort_takes_a_lower_count_back(scenario, is_full):
    kind, policy, spare_gpus = SCENARIOS[scenario]
    simulation = start(kind, policy, 0 if is_full else spare_gpus, 6, 2, is_resized=False)
    snapshots = play(simulation, abort_at=30)
    assert_ends_on(simulation, snapshots[0].state.stable)
    assert count_decode(snapshots[-1]) == 6


@pytest.mark.parametrize(("old", "new"), [(4, 1), (1, 4)])
def test_single_replica_of_either_size_takes_the_accepted_downtime(old, new):
    simulation = start("serving", f"{ROUTED}  capacity: {DOWNTIME}\n", 0, old, new)
    snapshots = play(simulation)
    assert_ends_on(simulation, next(filter(None, (snapshot.state.offered for snapshot in snapshots))))
    assert count_decode(snapshots[-1]) == new


@pytest.mark.parametrize(("old", "new"), [(1, 4), (2, 4)])
def test_further_replicas_in_place_start_only_if_they_fit_beside_stable(old, new):
    cramped = start("serving", policies.OBSERVED, new - old - 1, old, new)
    end = cramped.world.now + timedelta(minutes=30)
    snapshots = takewhile(lambda snapshot: snapshot.now < end, cramped.snapshots())
    pending = max(len(snapshot.pending_gpus) for snapshot in snapshots)
    assert pending == 0
    hold = cramped.world.services[0].last_rendered.plan.hold
    assert hold.kind is HoldKind.ROOM

    roomy = start("serving", policies.OBSERVED, new - old, old, new)
    snapshots = play(roomy)
    assert_ends_on(roomy, next(filter(None, (snapshot.state.offered for snapshot in snapshots))))


@pytest.mark.parametrize(
    "seed", [1_000_000, 1_000_034, 1_000_035, 1_000_049, 1_000_071, 2_000_292, 2_000_689]
)
def test_drawn_fleet_keeps_its_invariants(seed):
    assert not run_seed(seed).failures


def test_larger_replica_does_not_count_on_the_gpus_that_a_neighbour_has_freed_for_itself(monkeypatch):
    monkeypatch.setattr(outage_goal, "FIRST_RESIZED_AUTOSCALED_SEED", outage_goal.FIRST_RESIZED_SEED)
    assert not run_seed(1_000_062).failures


@pytest.mark.parametrize("seed", [*range(2_000_000, 2_000_010), 2_000_159, 2_000_084])
def test_drawn_fleet_with_fewer_replicas_keeps_its_invariants(monkeypatch, seed):
    def build_same_size(*arguments, gpus=(1, 1), **fields):
        return build_source(*arguments, gpus=(gpus[0], gpus[0]), **fields)

    monkeypatch.setattr(outage_goal, "build_source", build_same_size)
    monkeypatch.setattr(outage_goal, "_RESIZINGS", ((4, 3), (4, 2), (2, 1), (6, 2), (3, 2), (6, 5)))
    assert not run_seed(seed).failures


@pytest.mark.parametrize("is_routed", [False, True])
@pytest.mark.parametrize(("old", "gpus"), [(4, 2), (6, 3)])
def test_abort_in_place_returns_from_larger_replicas_without_a_spare_gpu(old, gpus, is_routed):
    policy = {"proof": "Cluster", "soak": "10h"}
    if is_routed:
        policy |= {name: yaml.safe_load(policies.ROUTED)["spec"][name] for name in ("gateway", "adopt")}
    source = build_source("chat", "serving", old, policy, gpus=(1, gpus), new_replicas=2)
    fleet = Fleet([source], GpuPool(0))
    (member,) = fleet.members
    fleet.run(hours=1.5)
    assert member.world.snapshot.can_serve(member.world.snapshot.state.candidate)
    member.world.step("command", member.simulation.actors._ordered(Command.ABORT))
    member.wake()
    fleet.run(hours=6)
    end = member.world.snapshot
    assert (fleet.violations, end.state.candidate, end.count(end.state.stable).ready) == ([], None, old)


def test_stalled_route_does_not_fail_a_revision_after_a_downtime():
    assert not run_seed(1_000_242).failures


def test_rounds_behind_a_service_overload_no_small_pod():
    assert not run_seed(1_000_089).failures


def test_larger_replica_in_place_stops_no_pod_until_it_has_a_node():
    source = build_source("chat", "serving", 2, {"proof": "Cluster"}, gpus=(1, 2))
    fleet = Fleet([source], GpuPool(0, node_delay=timedelta(minutes=10)))
    (member,) = fleet.members
    fleet.run(hours=3)
    hold = member.world.services[0].last_rendered.plan.hold
    assert (member.world.meter.lowest, hold.kind, "strategy: Parallel" in hold.remedy) == (
        1,
        HoldKind.ROOM,
        True,
    )
    fleet.pool.free += 2
    member.wake()
    fleet.run(hours=6)
    assert (fleet.violations, member.is_updated) == ([], True)


def test_override_lets_a_larger_replica_in_place_order_its_node():
    source = build_source("chat", "serving", 2, {"proof": "Cluster", "steps": ["100%"]}, gpus=(1, 2))
    fleet = Fleet([source], GpuPool(0, node_delay=timedelta(minutes=10)))
    (member,) = fleet.members
    fleet.run(hours=1)
    override_hold(member.simulation)
    member.wake()
    fleet.run(hours=6)
    assert member.is_updated


def lower_count_behind_an_outsider(patience):
    policy = {"proof": "Cluster", "strategy": "Parallel", "renames": "Accepted", "capacity": {"maxSurge": 1}}
    fleet = Fleet([build_source("chat", "serving", 4, policy, new_replicas=3)], GpuPool(0))
    fleet.pool.queue_foreign_pod(fleet.now, timedelta(hours=1), patience=patience)
    fleet.run(hours=1.5)
    return fleet


def test_stable_keeps_its_count_while_an_outsider_would_get_the_freed_gpu():
    fleet = lower_count_behind_an_outsider(patience=timedelta(hours=2))
    (member,) = fleet.members
    snapshot = member.world.snapshot
    assert snapshot.count(snapshot.state.stable).ready == 4
    notes = member.world.services[0].last_rendered.plan.notes
    assert any("stable keeps its count" in note.message for note in notes)
    fleet.run(hours=8)
    assert (fleet.violations, member.is_updated) == ([], True)


def test_count_that_is_committed_alone_scales_down_despite_an_outsider():
    fleet = lower_count_behind_an_outsider(patience=timedelta(days=2))
    (member,) = fleet.members
    world = member.world
    world.source_state = world.source.state(BEFORE, 3)
    member.wake()
    fleet.run(hours=0.5)
    state = world.snapshot.state
    assert (world.snapshot.count(state.stable).ready, state.candidate) == (3, None)


def test_round_leaves_no_gpu_to_a_pending_pod_if_the_next_round_needs_it():
    policy = {"proof": "Cluster", "strategy": "Parallel", "renames": "Accepted"}
    policy["capacity"] = {"maxSurge": 0, "maxUnavailable": 1}
    fleet = Fleet([build_source("chat", "serving", 3, policy, gpus=(2, 3), new_replicas=2)], GpuPool(0))
    (member,) = fleet.members
    fleet.pool.queue_foreign_pod(fleet.now, timedelta(days=9), patience=timedelta(hours=2))
    fleet.run(hours=1.5)
    assert member.world.meter.lowest == 1
    fleet.run(hours=8)
    assert (fleet.violations, member.is_updated) == ([], True)


def test_postponed_rollout_behind_a_service_makes_room_for_stable():
    assert not run_seed(2_000_013).failures
