"""Rollouts in which features meet cause no outage that they could avoid."""

import json
from dataclasses import replace
from datetime import timedelta
from itertools import groupby, pairwise
from random import Random
from types import SimpleNamespace

import pytest
import yaml

from gitops_rollout.api.base_model import writable_fields
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.policy import DOCUMENT_FIELDS, Step, Timeouts
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.preview.simulate.cluster.scheduler import ForeignPod, GpuPool
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, THIRD
from tests.drawn import LONG, SEED
from tests.preview.simulate import outage_goal
from tests.preview.simulate.judge.excuses import Excuse
from tests.preview.simulate.judge.shortfall import judge_shortfall
from tests.preview.simulate.outage_goal import FIRST_DERIVED_SEED, FIRST_MIXED_SEED, FIRST_WIDE_SEED, run_seed
from tests.preview.simulate.support.fleet import Fleet, Member
from tests.preview.simulate.support.full_cluster import DOWNTIME, LOAD_TIME, NO_SURGE, gpu_source, prepare
from tests.preview.simulate.support.graph_runs import CLUSTER, MANAGED_ROUTERS, NEW_GRAPH
from tests.preview.simulate.support.pinned_seeds import FOUND_FAULTS, OPEN_FAULTS
from tests.preview.simulate.support.policies import ROUTED
from tests.preview.simulate.support.random_policies import NOT_DRAWN, build_source, draw_policy

pytestmark = pytest.mark.slow

ONCE = CLUSTER + "  gate: Once\n"
MINUTE = timedelta(minutes=1)
HOUR = timedelta(hours=1)
HOLDS = {
    "window": lambda disruptions: disruptions.close_window(20),
    "freeze": lambda disruptions: disruptions.freeze(20 * MINUTE, 3 * HOUR),
    "suspend": lambda disruptions: disruptions.suspend(20 * MINUTE, 3 * HOUR),
}


def weighted_source(capacity, replicas, policy):
    source = gpu_source("serving", capacity, replicas, policy)
    weighted = source.attachments["policy.yaml"].replace(b", traffic: {header: true}", b"")
    return replace(source, attachments={"policy.yaml": weighted}, states={})


def start(capacity, replicas, spare_gpus=0, policy=ONCE):
    fleet = Fleet([weighted_source(capacity, replicas, policy)], GpuPool(spare_gpus))
    return fleet, fleet.members[0]


def assert_loses_only(fleet, member, loads):
    meter = member.world.meter
    assert fleet.violations == []
    assert loads * LOAD_TIME <= meter.outage + meter.reduced <= loads * (LOAD_TIME + 4 * MINUTE)


@pytest.mark.parametrize("hold", HOLDS)
@pytest.mark.parametrize(("capacity", "replicas"), [(DOWNTIME, 1), (NO_SURGE, 2)])
def test_a_hold_that_begins_during_a_load_lets_the_round_finish(capacity, replicas, hold):
    fleet, member = start(capacity, replicas)
    HOLDS[hold](member.simulation.disruptions)
    fleet.run(hours=3)
    assert_loses_only(fleet, member, loads=1)


@pytest.mark.parametrize("is_aborted", [False, True], ids=["good", "aborted"])
@pytest.mark.parametrize("kind", ["serving", "graph"])
def test_a_fix_in_place_of_a_loading_rollback_never_returns_to_the_revision_that_it_left(kind, is_aborted):
    fleet = Fleet([gpu_source(kind, DOWNTIME, 1, ONCE)], GpuPool(0))
    (member,) = fleet.members
    world = member.world
    restored = world.snapshot.state.stable
    fleet.run(hours=3)
    left = world.snapshot.state.stable

    def order(command):
        assert member.simulation.actors._ordered(command)
        world.step("command", str(command.kind))
        member.wake()

    order(Command(CommandKind.ROLLBACK))
    fleet.run(hours=0.2)
    member.snapshots[1:] = []
    world.source_state = world.source.state(THIRD)
    member.wake()
    fleet.run(hours=0.2)
    fix = world.snapshot.state.candidate
    assert fix not in (None, left, restored)
    if is_aborted:
        order(Command.ABORT)
    fleet.run(hours=1)
    assert not any(snapshot.count(left).ready for snapshot in member.snapshots[1:])
    end = world.snapshot
    assert (end.state.stable, end.state.candidate) == (restored if is_aborted else fix, None)
    assert (fleet.violations, end.are_pods_ready, world.meter.capacity) == ([], True, 1)


def test_wait_at_a_header_step_is_not_blamed_on_an_evicted_pod_that_has_returned():
    fleet = Fleet([gpu_source("serving", NO_SURGE, 3, CLUSTER)], GpuPool(0))
    (member,) = fleet.members
    world = member.world
    fleet.run(hours=1, until=lambda: world.loading.ready_at)
    member.review_time = 8 * HOUR
    fleet.run(hours=1)
    member.simulation.disruptions._evict(Random(1))
    member.wake()
    fleet.run(hours=4)
    assert (world.evictions, world.snapshot.are_pods_ready) == (1, True)
    assert set(world.monitor.shortfall.excused) == {Excuse.HEADER_STEP}


def start_managed_routers(replicas, spare_gpus):
    policy = yaml.safe_load(NEW_GRAPH + MANAGED_ROUTERS)["spec"]
    del policy["workload"]
    policy |= {"capacity": {"maxSurge": 0, "maxUnavailable": 1}, "steps": [{"replicas": "100%"}]}
    source = build_source("chat", "graph", replicas, policy | {"proof": "Cluster"})
    fleet = Fleet([source], GpuPool(spare_gpus))
    return fleet, fleet.members[0]


def test_managed_routers_are_bound_in_the_first_round_of_a_step():
    fleet, member = start_managed_routers(3, spare_gpus=0)
    fleet.run(hours=12)
    assert (fleet.violations, member.is_updated) == ([], True)


def test_a_hold_during_the_load_does_not_fail_a_revision_with_managed_routers():
    fleet, member = start_managed_routers(1, spare_gpus=2)
    member.simulation.disruptions.freeze(20 * MINUTE, 6 * HOUR)
    fleet.run(hours=5)
    state = member.world.snapshot.state
    assert (state.rejected, state.published.has_traffic) == (None, False)
    fleet.run(hours=5)
    assert (fleet.violations, member.is_updated) == ([], True)


def test_a_pending_canary_does_not_take_the_gpu_of_a_sibling():
    pool = GpuPool(0)
    sibling = Member(gpu_source("serving", name="sibling"), pool)
    single = Member(gpu_source("serving", DOWNTIME, 1, ONCE), pool)
    single.review_time = 15 * MINUTE
    fleet = Fleet((), pool, [sibling, single])
    fleet.run(hours=1, until=lambda: sibling.world.scheduler.pending)
    sibling.review_time = 24 * HOUR
    fleet.run(hours=4)
    assert_loses_only(fleet, single, loads=1)
    assert single.is_updated


@pytest.mark.parametrize("canary_capacity", ["", NO_SURGE])
def test_gates_that_are_merged_together_leave_the_gpu_to_the_successor(canary_capacity):
    pool = GpuPool(0)
    canary = Member(gpu_source("serving", canary_capacity, 1, name="canary"), pool)
    stopping = Member(weighted_source(DOWNTIME, 1, CLUSTER), pool)
    canary.review_time = stopping.review_time = 8 * HOUR
    fleet = Fleet((), pool, [canary, stopping])
    fleet.run(hours=1)
    canary.review_time = stopping.review_time = timedelta()
    fleet.run(hours=1, until=lambda: stopping.world.meter.capacity < 1)
    stopping.review_time = 8 * HOUR
    fleet.run(hours=2)
    assert any(snapshot.state.is_postponed for snapshot in canary.snapshots)
    assert_loses_only(fleet, stopping, loads=1)


def test_stable_keeps_its_share_while_the_next_step_awaits_its_merge():
    fleet, member = start("{maxSurge: 1, maxUnavailable: 1}", 4, spare_gpus=1, policy=CLUSTER)
    fleet.run(hours=1, until=lambda: member.world.snapshot.state.candidate)
    member.review_time = 24 * HOUR
    fleet.run(hours=3)
    snapshot = member.world.snapshot
    assert (snapshot.state.published.weight, snapshot.count(snapshot.state.stable).ready) == (25, 3)
    assert_loses_only(fleet, member, loads=0)


def test_the_last_round_without_a_route_uses_all_of_max_unavailable():
    policy = {"proof": "Cluster", "strategy": "Parallel", "renames": "Accepted", "steps": ["50%", "100%"]}
    policy["capacity"] = {"maxSurge": 0, "maxUnavailable": "50%"}
    fleet = Fleet([build_source("chat", "serving", 4, policy)], GpuPool(0))
    fleet.run(hours=4)
    member = fleet.members[0]
    assert_loses_only(fleet, member, loads=2)
    assert (member.is_updated, member.world.meter.lowest) == (True, 0.5)


def commit_during_a_step_in_place():
    policy = {"proof": "Cluster", "steps": ["50%", "100%"], "soak": "2h"}
    policy |= {name: yaml.safe_load(ROUTED)["spec"][name] for name in ("gateway", "adopt")}
    fleet = Fleet([build_source("chat", "serving", 2, policy)], GpuPool(0))
    member = fleet.members[0]
    world = member.world
    fleet.run(hours=1)
    assert world.snapshot.state.published.weight == 50
    member.review_time = 24 * HOUR
    world.source_state = world.source.state(THIRD)
    member.wake()
    return fleet, member


@pytest.mark.parametrize("hold", ["freeze", "suspend"])
def test_idle_replicas_return_to_stable_if_the_newer_revision_is_held(hold):
    fleet, member = commit_during_a_step_in_place()
    getattr(member.simulation.disruptions, hold)(2 * MINUTE, 6 * HOUR)
    fleet.run(hours=1.3)
    snapshot = member.world.snapshot
    assert snapshot.count(snapshot.state.stable).ready == 2
    member.review_time = timedelta()
    fleet.run(hours=16)
    assert (fleet.violations, member.is_updated) == ([], True)


def test_idle_replicas_return_to_stable_if_nobody_merges_the_newer_revision():
    fleet, member = commit_during_a_step_in_place()
    fleet.run(hours=2.3)
    snapshot = member.world.snapshot
    assert snapshot.count(snapshot.state.stable).ready == 2
    assert member.world.users.open_gates()


def test_replicas_are_not_idle_while_a_newer_revision_in_place_is_reviewed():
    fleet, _ = commit_during_a_step_in_place()
    fleet.run(hours=0.5)
    assert fleet.violations == []


def test_a_newer_commit_gives_no_serving_gpu_to_queued_jobs():
    fleet, member = start("", 4, spare_gpus=3, policy=CLUSTER)
    world = member.world
    fleet.run(hours=3, until=lambda: world.snapshot.state.published.weight == 50)
    member.review_time = 24 * HOUR
    for _ in range(8):
        fleet.pool.queue_foreign_pod(fleet.now, 24 * HOUR)
    fleet.run(hours=1)
    assert world.snapshot.count(world.snapshot.state.stable).ready == 2
    world.source_state = world.source.state(THIRD)
    member.wake()
    fleet.run(hours=3)
    assert (fleet.violations, world.meter.lowest) == ([], 1)


@pytest.mark.parametrize(("capacity", "replicas"), [(DOWNTIME, 1), (NO_SURGE, 2)])
def test_no_pod_stops_for_a_successor_that_matches_no_node(capacity, replicas):
    fleet, member = start(capacity, replicas)
    member.simulation.disruptions.misspell_selector(2 * HOUR)
    fleet.run(hours=1.9)
    assert_loses_only(fleet, member, loads=0)
    fleet.run(hours=6)
    assert (fleet.violations, member.is_updated) == ([], True)


def test_an_outsider_is_excused_only_if_it_came_after_the_pod_stopped():
    fleet, member = start(NO_SURGE, 2)
    world = member.world
    fleet.run(hours=1, until=lambda: world.scheduler.pending)
    fleet.pool.queue_foreign_pod(world.monitor.shortfall.dropped_at - MINUTE, 30 * MINUTE)
    fleet.run(hours=0.3)
    assert (fleet.violations, set(world.monitor.shortfall.excused)) == ([], {Excuse.ROOM_TAKEN})

    fleet, member = start(NO_SURGE, 2)
    fleet.run(hours=1, until=lambda: member.world.scheduler.pending)
    fleet.pool.queue_foreign_pod(fleet.now - HOUR, 30 * MINUTE)
    fleet.run(hours=0.3)
    assert [name for _, _, name, _ in fleet.violations] == ["capacity-is-kept"]


def test_an_outsider_is_excused_for_a_day_at_most():
    fleet, member = start(NO_SURGE, 2)
    world = member.world
    fleet.run(hours=1, until=lambda: world.scheduler.pending)
    fleet.pool.queue_foreign_pod(world.monitor.shortfall.dropped_at - MINUTE, 72 * HOUR)
    fleet.run(hours=0.3)
    judge_shortfall(world, world.now + 23 * HOUR)
    assert fleet.violations == []
    judge_shortfall(world, world.now + 3 * HOUR)
    assert [name for _, _, name, _ in fleet.violations] == ["capacity-is-kept"]


def test_a_fault_excuses_no_pending_pod_unless_an_outsider_has_its_gpu():
    fleet, member = start(NO_SURGE, 2)
    world = member.world
    fleet.run(hours=1, until=lambda: world.scheduler.pending)
    fleet.pool.free -= 1
    world.monitor.shortfall = replace(world.monitor.shortfall, is_drop_forced=True)
    fleet.run(hours=0.3)
    assert [name for _, _, name, _ in fleet.violations] == ["capacity-is-kept"]


def test_a_reversed_drain_is_timed_from_its_own_start():
    fleet, member = start(NO_SURGE, 2, policy=ONCE + "  retireDelay: 30m\n")
    world = member.world
    fleet.run(hours=6, until=lambda: world.snapshot.state.published.weight == 100)
    fleet.run(hours=0.4)
    capacity = world.meter.capacity
    assert world.monitor.shortfall.idle > 20 * MINUTE
    assert member.simulation.actors._ordered(Command.ABORT)
    member.wake()
    fleet.run(hours=1, until=lambda: [*world.snapshot.traffic_split.plain] == [world.snapshot.state.stable])
    assert (world.meter.capacity, world.monitor.shortfall.idle) == (capacity, timedelta())


def test_a_step_in_place_stops_no_pod_while_an_outsiders_pod_is_pending():
    fleet = Fleet([build_source("chat", "serving", 2, {"proof": "Cluster", "steps": ["100%"]})], GpuPool(0))
    fleet.run(hours=0.3)
    fleet.pool.queue_foreign_pod(fleet.now, HOUR)
    fleet.run(hours=1)
    (member,) = fleet.members
    assert (fleet.violations, member.world.meter.capacity, member.is_updated) == ([], 1, False)
    member.review_time = 24 * HOUR
    fleet.pool.free += 1
    fleet.run(hours=3)
    assert member.is_updated
    assert_loses_only(fleet, member, loads=2)


def allow_unavailable(manifests, count):
    strategy = {"type": "ServingGroupRollingUpdate", "rollingUpdateConfiguration": {"maxUnavailable": count}}
    line = f"\nspec:\n  rolloutStrategy: {json.dumps(strategy)}\n".encode()
    return {state: manifest.replace(b"\nspec:\n", line) for state, manifest in manifests.items()}


def start_half_updated_in_place(replicas, max_unavailable=None):
    routed = yaml.safe_load(ROUTED)["spec"]
    policy = {"proof": "Cluster", "gate": "Automatic", "steps": ["50%", "100%"], "soak": "1h"}
    policy |= {name: routed[name] for name in ("gateway", "adopt")}
    source = build_source("chat", "serving", replicas, policy)
    if max_unavailable:
        source = replace(source, manifests=allow_unavailable(source.manifests, max_unavailable), states={})
    fleet = Fleet([source], GpuPool(0))
    (member,) = fleet.members
    fleet.run(hours=6, until=lambda: member.world.snapshot.state.published.weight == 50)
    member.world.source_state = member.world.source.state(THIRD)
    member.wake()
    return fleet, member


@pytest.mark.parametrize("replicas", [6, 4, 8])
def test_a_newer_commit_in_place_takes_one_replica_at_a_time(replicas):
    fleet, member = start_half_updated_in_place(replicas)
    fleet.run(hours=16)
    assert (fleet.violations, member.is_updated) == ([], True)
    assert member.world.meter.lowest * replicas == replicas - 1


@pytest.mark.parametrize("hours", [0, 0.3])
def test_a_newer_commit_in_place_frees_no_gpu_for_an_outsider(hours):
    fleet, member = start_half_updated_in_place(6)
    if hours:
        fleet.run(hours=hours)
    fleet.pool.queue_foreign_pod(fleet.now, 24 * HOUR)
    fleet.run(hours=2)
    assert (fleet.violations, member.world.meter.capacity) == ([], 1)
    fleet.pool.free += 1
    fleet.run(hours=16)
    assert (fleet.violations, member.is_updated) == ([], True)


def test_a_return_in_place_waits_for_an_outsider_that_only_its_whole_round_would_admit():
    fleet, member = start_half_updated_in_place(6, max_unavailable=2)
    fleet.pool.foreign_pods += (ForeignPod("job", 2, fleet.now, 24 * HOUR),)
    fleet.pool.advance(fleet.now)
    fleet.run(hours=2)
    assert (fleet.violations, member.world.meter.capacity) == ([], 1)


@pytest.mark.parametrize("hours", [1, 0.3])
@pytest.mark.parametrize("replicas", [4, 8, 2, None], ids=["fewer", "more", "two", "abort"])
def test_a_return_in_place_ends_despite_scaling_or_an_abort(replicas, hours):
    fleet, member = start_half_updated_in_place(6)
    world = member.world
    fleet.run(hours=hours)
    former = world.snapshot.state.candidate
    if replicas is None:
        assert member.simulation.actors._ordered(Command.ABORT)
    else:
        fleet.pool.free += 2
        world.source_state = world.source.state(THIRD, replicas)
    member.wake()
    fleet.run(hours=20)
    assert (fleet.violations, world.snapshot.count(former).existing, member.has_ended) == ([], 0, True)


def test_stables_last_replica_serves_again_if_a_pending_pod_holds_its_stop_under_manual_proof():
    policy = {
        "proof": "Manual",
        "strategy": "Parallel",
        "renamesGraph": "Accepted",
        "capacity": {"maxSurge": 0, "maxUnavailable": 1},
        "steps": ["50%", "100%"],
        "route": "Service/chat",
    }
    fleet = Fleet([build_source("chat", "deployment", 2, policy)], GpuPool(0))
    (member,) = fleet.members
    world = member.world
    member.review_time = 10 * MINUTE
    fleet.run(hours=3, until=lambda: world.snapshot.state.published.weight == 100)
    fleet.pool.queue_foreign_pod(fleet.now, HOUR)
    fleet.run(hours=2)
    assert (world.snapshot.state.published.weight, world.meter.capacity) == (50, 1)
    assert not world.users.open_gates()
    fleet.pool.free += 1
    fleet.run(hours=4)
    assert (fleet.violations, member.is_updated) == ([], True)


def queue_an_outsider_while_the_sync_stalls():
    fleet = Fleet([build_source("chat", "serving", 4, {"proof": "Cluster", "steps": ["100%"]})], GpuPool(0))
    (member,) = fleet.members
    fleet.run(hours=0.3)
    for agent in member.world.sync_agents:
        agent.stall(fleet.now + 45 * MINUTE)
    fleet.pool.queue_foreign_pod(fleet.now, HOUR)
    fleet.run(hours=8)
    return fleet, member


def test_a_pause_that_the_controller_has_overtaken_restarts_no_replica():
    fleet, member = queue_an_outsider_while_the_sync_stalls()
    partitions = (
        snapshot.state.published.partition for snapshot in member.snapshots if snapshot.state.candidate
    )
    assert [partition for partition, _ in groupby(partitions)] == [0, 3, 2, 1, 0]
    assert (member.is_updated, member.world.meter.model_loads, member.world.meter.lowest) == (True, 4, 0.75)
    assert [name for _, _, name, _ in fleet.violations if name != "capacity-is-kept"] == []


@pytest.mark.xfail(strict=True, reason="the controller goes on with the step until the pause is synced")
def test_a_step_in_place_frees_no_gpu_for_an_outsider_while_the_sync_stalls():
    fleet, _ = queue_an_outsider_while_the_sync_stalls()
    assert fleet.violations == []


def start_routed_in_place(replicas, **fields):
    policy = {name: yaml.safe_load(ROUTED)["spec"][name] for name in ("gateway", "adopt")}
    fleet = Fleet([build_source("chat", "serving", replicas, policy | fields)], GpuPool(0))
    return fleet, fleet.members[0]


@pytest.mark.parametrize("steps", [["100%"], ["50%", "100%"]], ids=len)
def test_traffic_follows_each_round_of_a_step_in_place(steps):
    fleet, member = start_routed_in_place(4, proof="Cluster", steps=steps, soak="1h")
    started = fleet.now
    fleet.run(hours=12)
    published = [snapshot.state.published for snapshot in member.snapshots if snapshot.state.candidate]
    rounds = list(dict.fromkeys((each.partition, each.traffic_percent) for each in published))
    assert rounds == [(3, 0), (3, 25), (2, 25), (2, 50), (1, 50), (1, 75), (1, 100), (0, 100)]
    assert (fleet.violations, member.is_updated, member.world.meter.lowest) == ([], True, 0.75)
    assert sum(snapshot.description.startswith("merges") for snapshot in member.snapshots) == len(steps)
    assert (fleet.now - started - 4 * LOAD_TIME) // HOUR == len(steps), "each step soaks once"


@pytest.mark.parametrize("gate", ["Merge", "Automatic"])
@pytest.mark.parametrize("strategy", ["InPlace", "Parallel"])
def test_replica_of_a_header_step_serves_during_the_next_round(strategy, gate):
    steps = [{"replicas": 1, "traffic": {"header": True}}, "100%"]
    route = yaml.safe_load(ROUTED)["spec"]
    policy = {"proof": "Cluster", "steps": steps, "gate": gate, "gateway": route["gateway"]}
    if strategy == "Parallel":
        policy |= {"strategy": strategy, "renames": "Accepted"}
        policy["capacity"] = {"maxSurge": 0, "maxUnavailable": 1}
    else:
        policy["adopt"] = route["adopt"]
    fleet = Fleet([build_source("chat", "serving", 4, policy)], GpuPool(0))
    (member,) = fleet.members

    def is_loading_second():
        snapshot = member.world.snapshot
        return snapshot.state.candidate and snapshot.count(snapshot.state.candidate).existing == 2

    fleet.run(hours=6, until=is_loading_second)
    fleet.run(hours=0.1)
    assert (is_loading_second(), member.world.meter.capacity) == (True, 0.75)
    fleet.run(hours=12)
    assert (fleet.violations, member.is_updated) == ([], True)


@pytest.mark.parametrize("spare_gpus", [0, 2])
def test_failing_revision_that_woke_from_zero_serves_until_stable_has_loaded(spare_gpus):
    policy = {"proof": "Cluster", "strategy": "Parallel", "renames": "Accepted", "gate": "Automatic"}
    policy |= {"soak": "10m", "checks": [{"name": "errors", "query": "errors{{pods}}", "max": 1}]}
    policy["checks"][0]["onFailure"] = "Rollback"
    fleet = Fleet([build_source("chat", "serving", 2, policy)], GpuPool(spare_gpus))
    (member,) = fleet.members
    world = member.world
    world.source_state = world.source.state(BEFORE, 0)
    fleet.run(hours=1)
    world.faults = Faults(failing_requests=1)
    world.source_state = world.source.state(AFTER)
    world.step("source", "scales up")
    member.wake()
    fleet.run(hours=4)
    serves = [any(pod.ready for pod in snapshot.pods) for snapshot in member.snapshots]
    rejected_at = next(index for index, each in enumerate(member.snapshots) if each.state.rejected)
    assert (all(serves[rejected_at:]), world.snapshot.state.candidate, fleet.violations) == (True, None, [])


def test_a_freeze_stops_a_step_in_place_between_its_rounds():
    fleet, member = start_routed_in_place(4, proof="Cluster", steps=["100%"])
    member.simulation.disruptions.freeze(20 * MINUTE, 3 * HOUR)
    fleet.run(hours=3)
    assert member.world.snapshot.state.published.weight == 25
    assert_loses_only(fleet, member, loads=1)


def test_a_scale_to_zero_during_the_last_drain_in_place_wakes_on_the_candidate():
    fleet, member = start_routed_in_place(2, proof="Cluster", steps=["100%"])
    world = member.world
    fleet.run(hours=2, until=lambda: world.snapshot.state.published.weight == 100)
    for replicas in (0, 2):
        world.source_state = world.source.state(AFTER, replicas)
        member.wake()
        fleet.run(hours=1)
    assert (fleet.violations, member.is_updated) == ([], True)


def test_autoscaled_steps_get_no_route_without_a_cluster():
    fleet, member = start_routed_in_place(2, proof="Manual", replicasFrom="Cluster", steps=["25%", "100%"])
    fleet.run(hours=1)
    assert_loses_only(fleet, member, loads=0)
    assert member.world.snapshot.state.candidate is None
    assert "name a cluster" in member.world.services[0].last_rendered.plan.hold.remedy


def test_the_meter_counts_a_downtime_as_one_load():
    simulation = prepare(gpu_source("serving", DOWNTIME, 1), 0)
    list(simulation.snapshots())
    meter = simulation.world.meter
    assert LOAD_TIME < meter.outage < LOAD_TIME + 2 * MINUTE
    assert (meter.reduced, meter.model_loads, simulation.world.monitor.violations) == (timedelta(), 1, [])


def test_every_policy_field_is_drawn_or_listed_with_a_reason():
    policies = [draw_policy(Random(seed), kind, 20) for seed in range(200) for kind in ("serving", "graph")]
    drawn = {name for policy in policies for name in policy}
    assert {field.key for field in DOCUMENT_FIELDS.values()} - drawn == NOT_DRAWN.keys()

    def count_keys(values):
        return len({name for value in values for name in value})

    steps = [step for policy in policies for step in policy.get("steps", ())]
    assert count_keys(steps) == len(writable_fields(Step))
    assert count_keys(policy.get("capacity", ()) for policy in policies) == len(writable_fields(Capacity))
    timeouts = writable_fields(Timeouts)
    assert count_keys(policy.get("timeouts", ()) for policy in policies) == len(timeouts)


FIRST_DRAWN_SEED = (FIRST_MIXED_SEED if SEED else FIRST_WIDE_SEED) + SEED
DRAWN_SEEDS = range(FIRST_DRAWN_SEED, FIRST_DRAWN_SEED + (200 if LONG else 4))


def mark_if_open(seed):
    faults = [fault for fault, pinned in OPEN_FAULTS.items() if pinned == seed]
    marks = [pytest.mark.xfail(strict=True, raises=AssertionError, reason=fault) for fault in faults]
    return pytest.param(seed, marks=marks)


DERIVED_SEEDS = range(FIRST_DERIVED_SEED, FIRST_DERIVED_SEED + (0 if SEED else 100 if LONG else 4))
"""Fresh seeds draw derived policies too."""
SEEDS = sorted({*DRAWN_SEEDS, *DERIVED_SEEDS, *FOUND_FAULTS.values(), *OPEN_FAULTS.values()})


@pytest.mark.derived  # `run_seed` turns the derivation off for the seeds that draw no such policy
@pytest.mark.parametrize("seed", [*map(mark_if_open, SEEDS)])
def test_random_rollouts_lose_only_the_minutes_that_their_policies_need(seed):
    assert run_seed(seed).failures == []


@pytest.mark.parametrize("seed", [700328, 700531])
def test_capacity_returns_in_time_when_new_pods_find_no_room(seed):
    assert run_seed(seed).failures == []


@pytest.mark.parametrize("seed", [3005818, 3008324], ids=["a neighbour's round", "retireDelay"])
def test_the_wait_before_the_last_round_is_not_repeated(seed):
    assert run_seed(seed).failures == []


def test_a_round_that_resumes_after_a_postponement_needs_no_second_verdict():
    assert run_seed(3009152).failures == []


@pytest.mark.xfail(strict=True, raises=AssertionError, reason="the canary keeps the GPU until it has drained")
def test_a_canary_does_not_take_the_gpu_that_a_rollout_without_surge_has_freed():
    fleet = outage_goal.draw_fleet(700531)
    fleet.run(3)
    snapshots = fleet.members[1].snapshots
    waits = (later.now - earlier.now for earlier, later in pairwise(snapshots) if earlier.pending_gpus)
    assert sum(waits, timedelta()) < 5 * MINUTE


def judge_only(monkeypatch, policy, spare_gpus, disturb=lambda _fleet: None):
    """Return the failures of a run of two replicas under this policy."""
    monkeypatch.setattr(outage_goal, "draw_policy", lambda *_: policy)
    monkeypatch.setattr(outage_goal, "_draw_user_actions", lambda *_: None)
    pool = GpuPool(spare_gpus)
    rng = SimpleNamespace(choice=lambda options: 2 if 2 in options else options[0], getrandbits=int)
    fleet = Fleet((), pool, [outage_goal.draw_member(rng, "chat", pool, Faults(), 5, seed=0)])
    disturb(fleet)
    monkeypatch.setattr(outage_goal, "draw_fleet", lambda _seed: fleet)
    return run_seed(0).failures


@pytest.mark.parametrize(
    ("capacity", "spare_gpus", "has_room"),
    [
        ({"maxSurge": 1}, 0, False),
        ({"maxSurge": 1}, 1, True),
        ({"maxSurge": 0, "maxUnavailable": 1}, 0, True),
    ],
)
def test_an_endless_hold_for_room_fails_if_the_pool_has_room(monkeypatch, capacity, spare_gpus, has_room):
    monkeypatch.setattr(
        Fleet, "_assign_turns", lambda fleet, _: {fleet.members[0].key: Hold(HoldKind.ROOM, "room")}
    )
    policy = {"proof": "Cluster", "strategy": "Parallel", "renames": "Accepted", "capacity": capacity}
    failures = judge_only(monkeypatch, policy, spare_gpus)
    assert ["does not end" in failure for failure in failures] == [True] * has_room


def test_capacity_that_only_an_abort_would_restore_fails_the_run(monkeypatch):
    def lose_the_freed_gpu(fleet):
        fleet.run(hours=1, until=lambda: fleet.members[0].world.scheduler.pending)
        fleet.pool.free -= 1

    policy = {"proof": "Manual", "strategy": "Parallel", "renames": "Accepted", "steps": ["50%", "100%"]}
    policy["capacity"] = {"maxSurge": 0, "maxUnavailable": 1}
    (failure,) = judge_only(monkeypatch, policy, 0, lose_the_freed_gpu)
    assert "only a person's abort" in failure
