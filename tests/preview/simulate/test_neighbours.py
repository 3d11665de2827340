"""A canary gives its GPUs to a workload that needs them in order to serve."""

from datetime import timedelta
from types import SimpleNamespace

import pytest

from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from gitops_rollout.preview.simulate.source import AFTER, BEFORE
from gitops_rollout.reconcile.guards import turns
from gitops_rollout.reconcile.report.room_wait import find_room_wait
from tests.preview.simulate.judge.excuses import Excuse
from tests.preview.simulate.support.fleet import Fleet, Member
from tests.preview.simulate.support.full_cluster import LOAD_TIME, prepare
from tests.preview.simulate.support.random_policies import build_source, with_service_route

pytestmark = pytest.mark.slow
MINUTE = timedelta(minutes=1)
DAY = timedelta(days=1)


def source(name, kind):
    if kind == "whole-graph":
        return build_source(name, "graph", 1, {"proof": "Cluster"})
    policy = {"proof": "Cluster", "strategy": "Parallel", "renames": "Accepted", "capacity": {}}
    return build_source(name, kind, 1, with_service_route(policy | {"steps": [{"replicas": "100%"}]}, kind))


def start(canary_kind="deployment", resting_kind="deployment"):
    """Return a full pool with a pending canary, which a freeze then keeps from getting traffic."""
    pool = GpuPool(0)
    canary = Member(source("canary", canary_kind), pool)
    resting = Member(source("resting", resting_kind), pool)
    scale(resting, 1)
    canary.simulation.disruptions.freeze(10 * MINUTE, 170 * MINUTE)
    fleet = Fleet((), pool, [canary, resting], is_eager=False)
    fleet.run(hours=0.3)
    assert canary.world.scheduler.pending
    return fleet, canary, resting


def scale(member, replicas):
    member.world.source_state = member.world.source.state(BEFORE, replicas)
    member.wake()


def evict(simulation, delay=MINUTE):
    def choose_worker(pods):
        return next(pod for pod in pods if pod.uid in simulation.world.scheduler.placed)

    rng = SimpleNamespace(choice=choose_worker)
    simulation.disruptions.schedule(delay, "pods", lambda: simulation.disruptions._evict(rng))


@pytest.mark.parametrize(
    "kinds",
    [("deployment", "deployment"), ("serving", "graph"), ("graph", "multi-node"), ("whole-graph", "serving")],
    ids="-".join,
)
def test_an_evicted_neighbour_is_down_for_one_load_and_the_canary_finishes_later(kinds):
    fleet, canary, resting = start(*kinds)
    evict(resting.simulation)
    fleet.run(hours=2)
    assert LOAD_TIME < resting.world.meter.outage < LOAD_TIME + 5 * MINUTE
    assert canary.world.snapshot.state.is_postponed
    fleet.pool.free += 2
    fleet.run(hours=6)
    assert (fleet.violations, canary.is_updated, canary.world.meter.lowest) == ([], True, 1)
    assert not any(snapshot.state.rejected for snapshot in canary.snapshots)


def test_a_neighbour_that_wakes_from_zero_displaces_a_ready_canary():
    fleet, canary, resting = start()
    scale(resting, 0)
    fleet.run(hours=1)
    assert [pod.ready for pod in canary.world.snapshot.pods] == [True, True]
    scale(resting, 1)
    fleet.run(hours=0.75)
    assert ([pod.ready for pod in resting.world.snapshot.pods], fleet.violations) == ([True], [])


def test_only_one_of_two_canaries_gives_way_for_one_lost_gpu():
    pool = GpuPool(2)
    *canaries, offered = members = [
        Member(source(name, "deployment"), pool) for name in ("a", "b", "offered")
    ]
    offered.review_time = DAY
    fleet = Fleet((), pool, members, is_eager=False)
    fleet.run(hours=0.2)
    pool.free -= 1  # the evicted pod's node is lost
    evict(offered.simulation)
    fleet.run(hours=0.3)
    assert [bool(canary.world.snapshot.state.postponed) for canary in canaries] == [False, True]
    assert (offered.world.scheduler.pending, fleet.violations) == ({}, [])


def test_a_canary_gives_way_only_once_to_a_pod_that_then_stays_pending(monkeypatch):
    fleet, canary, resting = start()
    canary.simulation.disruptions.freeze(timedelta(), MINUTE)
    # As if its volume were on another node.
    monkeypatch.setattr(resting.world.scheduler, "_place", lambda *_: None)
    monkeypatch.setattr(fleet.pool, "free_for", lambda *_: fleet.pool.free)
    evict(resting.simulation, 5 * MINUTE)
    fleet.run(hours=2)
    assert (canary.is_updated, canary.world.meter.model_loads) == (True, 2)


def test_a_canary_returns_the_gpu_of_its_own_stable():
    simulation = prepare(source("chat", "deployment"), 0)
    list(simulation.begin())
    simulation.disruptions.freeze(10 * MINUTE, DAY)
    evict(simulation, 20 * MINUTE)
    end = simulation.world.now + 60 * MINUTE
    next(snapshot for snapshot in simulation._calm() if snapshot.now > end and snapshot.are_pods_ready)
    assert (simulation.world.meter.capacity, simulation.world.monitor.violations) == (1, [])
    assert LOAD_TIME < simulation.world.meter.outage < LOAD_TIME + 5 * MINUTE


def test_a_canary_that_keeps_the_gpu_is_a_violation(monkeypatch):
    monkeypatch.setattr(turns, "make_room_for_neighbours", lambda *_: {})
    fleet, _, resting = start()
    evict(resting.simulation)
    fleet.run(hours=1)
    assert [(name, invariant) for name, _, invariant, _ in fleet.violations] == [
        ("resting", "capacity-is-kept")
    ]
    assert set(resting.world.monitor.shortfall.excused) == {Excuse.MAKING_ROOM}


def test_a_canary_gives_way_to_an_evicted_recreate_candidate_with_all_traffic():
    pool = GpuPool(0)
    policy = {"proof": "Cluster", "capacity": {}, "steps": [{"replicas": "100%"}], "soak": "5h"}
    policy = with_service_route(policy, "deployment") | {"strategy": "Recreate", "capacity": None}
    recreated = Member(build_source("recreated", "deployment", 1, policy), pool)
    canary = Member(source("canary", "deployment"), pool)
    canary.review_time = 2 * LOAD_TIME
    fleet = Fleet((), pool, [canary, recreated], is_eager=False)
    fleet.run(hours=3, until=lambda: canary.world.scheduler.pending)
    assert recreated.world.snapshot.state.published.traffic_percent == 100
    evict(recreated.simulation)
    fleet.run(hours=0.2)
    assert canary.world.snapshot.state.is_postponed
    assert (recreated.world.scheduler.pending, fleet.violations) == ({}, [])


def wake_beside_a_serving_canary(**fields):
    """Wake a parked workload with a new revision, while a canary with traffic has the only spare GPU."""
    pool = GpuPool(0)
    policy = {"proof": "Cluster", "strategy": "Parallel", "renames": "Accepted", "capacity": {}}
    policy |= {"steps": [{"replicas": "50%"}, {"replicas": "100%"}], "soak": "5h"}
    policy = with_service_route(policy | fields, "deployment")
    canary = Member(build_source("canary", "deployment", 2, policy), pool)
    parked = Member(source("parked", "deployment"), pool)
    scale(parked, 0)
    fleet = Fleet((), pool, [canary, parked], is_eager=False)
    fleet.run(hours=2, until=lambda: len(canary.world.snapshot.traffic_split.plain) == 2)
    parked.world.source_state = parked.world.source.state(AFTER, 1)
    parked.wake()
    fleet.run(hours=1, until=lambda: parked.world.scheduler.pending)
    return fleet, canary, parked


@pytest.mark.parametrize("drain", ["10m", "30m"])
def test_a_woken_revision_waits_for_the_drain_of_the_canary_that_gives_way(drain):
    fleet, _, parked = wake_beside_a_serving_canary(timeouts={"drain": drain})
    fleet.run(hours=0.15)
    room = find_room_wait(parked.world.services[0].report)
    assert (room.behind, room.remedy.startswith("no action")) == (("deploy/canary -n serving",), True)
    fleet.run(hours=2, until=lambda: parked.is_updated)
    assert (parked.is_updated, parked.world.meter.model_loads, fleet.violations) == (True, 1, [])


def test_a_woken_revision_gives_up_in_time_if_an_outsider_will_get_the_freed_gpu():
    fleet, _, parked = wake_beside_a_serving_canary(timeouts={"drain": "30m"})
    fleet.run(hours=0.1)
    fleet.pool.queue_foreign_pod(fleet.now - DAY, DAY)
    fleet.run(hours=0.1)
    assert parked.world.snapshot.state.waiting_since
    fleet.run(hours=0.4)
    assert any(snapshot.state.is_postponed for snapshot in parked.snapshots)
