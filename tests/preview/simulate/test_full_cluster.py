"""Rollouts that share few GPUs with each other and with foreign pods."""

from dataclasses import replace
from datetime import timedelta
from itertools import pairwise

import pytest
import yaml

from gitops_rollout.api.policy.probe import Api, Probe
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.replies import Pair, Reply
from gitops_rollout.planner.state.external_checks import CheckState
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import THIRD
from gitops_rollout.reconcile.guards import turns
from tests.drawn import LONG
from tests.preview.simulate.support.fleet import Fleet
from tests.preview.simulate.support.full_cluster import (
    DOWNTIME,
    KEEP_STABLE,
    KINDS,
    NO_SURGE,
    SURGE_ONE,
    gpu_source,
    play,
    prepare,
)
from tests.preview.simulate.support.graph_runs import CLUSTER

pytestmark = pytest.mark.slow

ONCE = CLUSTER + "  gate: Once\n"
CHECKED = CLUSTER + "  checks: [{name: errors, query: 'errors{{pods}}', max: 1, onFailure: Rollback}]\n"
WORKLOADS = 20 if LONG else 2


def start_fleet(count, kind, capacity, replicas, pool):
    return Fleet([gpu_source(kind, capacity, replicas, ONCE, f"m{index}") for index in range(count)], pool)


def assert_finished_unaided(fleet):
    assert fleet.violations == []
    for member in fleet.members:
        assert member.is_updated
        assert sum(snapshot.actor == "people" for snapshot in member.snapshots) == 1


@pytest.mark.timeout(1800)
@pytest.mark.parametrize(
    ("count", "kind", "capacity", "replicas", "spare_gpus"),
    [
        (max(WORKLOADS, 6), "serving", "", 1, 1),
        (WORKLOADS, "multi-node", "", 1, 2),
        (WORKLOADS, "graph", SURGE_ONE, 2, 2),
        (WORKLOADS, "multi-node", NO_SURGE, 2, 0),
    ],
)
def test_one_commit_updates_all_workloads_with_room_for_one_canary(
    count, kind, capacity, replicas, spare_gpus
):
    pool = GpuPool(spare_gpus, places_gangs=False)
    fleet = start_fleet(count, kind, capacity, replicas, pool)
    fleet.run(hours=2 * count * replicas)
    assert_finished_unaided(fleet)
    assert pool.free == spare_gpus


def test_partly_placed_candidates_deadlock_without_turns(monkeypatch):
    monkeypatch.setattr(turns, "assign_turns", lambda *_: {})
    fleet = start_fleet(2, "multi-node", "", 1, GpuPool(2, places_gangs=False))
    fleet.run(hours=4)
    assert [len(member.world.scheduler.partly_placed) for member in fleet.members] == [1, 1]


@pytest.mark.parametrize("kind", KINDS if LONG else KINDS[:1])
@pytest.mark.parametrize("replaced", range(3) if LONG else [1])
@pytest.mark.parametrize("capacity", [NO_SURGE, SURGE_ONE])
def test_rollout_outlasts_a_foreign_pod_that_queues_for_its_gpu(capacity, replaced, kind):
    workers = 2 if kind == "graph" else 1
    pool = GpuPool(workers if capacity == SURGE_ONE else 0)
    fleet = start_fleet(1, kind, capacity, 3, pool)
    (member,) = fleet.members
    original = set(member.world.scheduler.placed)
    fleet.run(
        hours=4, until=lambda: len(member.world.scheduler.placed.keys() - original) >= replaced * workers
    )
    pool.queue_foreign_pod(fleet.now, timedelta(hours=5), patience=timedelta(hours=5))
    fleet.run(hours=4.5)
    assert not member.is_updated
    fleet.run(hours=12)
    assert_finished_unaided(fleet)


@pytest.mark.parametrize(("capacity", "replicas"), [(SURGE_ONE, 3), (NO_SURGE, 3), (DOWNTIME, 1)])
def test_a_quiet_service_finishes_and_keeps_the_record(capacity, replicas):
    simulation = prepare(gpu_source("serving", capacity, replicas=replicas, more_policy=CHECKED), 1)
    for _ in simulation.snapshots():
        simulation.world.faults = Faults(low_traffic=1)
    last = simulation.world.snapshot
    assert (last.state.candidate, last.state.rejected, simulation.world.monitor.violations) == (
        None,
        None,
        [],
    )
    assert last.state.quietSteps


@pytest.mark.parametrize(("fault", "weight"), [("failing_requests", 0), ("bad_answers", 75)])
def test_only_a_candidate_that_fails_most_requests_loses_all_traffic_at_once(fault, weight):
    simulation = prepare(gpu_source("serving", SURGE_ONE, more_policy=CHECKED), 1)
    weights = []
    for snapshot in simulation.snapshots():
        if snapshot.state and snapshot.state.published.weight == 75:
            simulation.world.faults = Faults(**{fault: 1})
        if snapshot.state and snapshot.state.rejected:
            weights.append(snapshot.state.published.traffic_percent)
    assert (weights[0], weights[-1]) == (weight, 0)
    assert simulation.world.monitor.violations == []


@pytest.mark.parametrize("seed", range(4 if LONG else 1))
@pytest.mark.parametrize("kind", KINDS if LONG else KINDS[:1])
@pytest.mark.parametrize(
    ("capacity", "replicas", "spare_replicas"),
    [(NO_SURGE, 3, 0), (SURGE_ONE, 3, 1), (DOWNTIME, 1, 0), (KEEP_STABLE, 2, 2)],
)
def test_invariants_hold_under_faults(capacity, replicas, spare_replicas, kind, seed):
    faults = (
        "lag,skip,reorder,partial,crash,two-services,late-people,orders,changes,stale-facts,failing-requests"
    )
    spare_gpus = spare_replicas * (2 if kind == "graph" else 1)
    simulation = prepare(gpu_source(kind, capacity, replicas, CHECKED), spare_gpus, faults, seed)
    play(simulation)
    assert [
        (found.tick, found.invariant.id, found.description) for found in simulation.world.monitor.violations
    ] == []


def test_stable_returns_if_a_new_commit_follows_a_decline_in_a_downtime():
    simulation = prepare(gpu_source("serving", DOWNTIME, 1), 0)
    world = simulation.world
    list(simulation.begin())
    stable = world.snapshot.state.stable
    next(each for each in simulation._calm() if each.state.candidate and stable not in each.serving_counts)
    world.step("command", simulation.actors._ordered(Command.DECLINE))
    assert world.snapshot.state.rejected.why == "declined"
    world.source_state = world.source.state(THIRD)
    assert any(stable in each.serving_counts for each in simulation._calm())
    assert world.monitor.violations == []


@pytest.mark.parametrize(
    ("reply", "keeps_traffic"), [(Reply(status=500), False), (Reply(seconds=60, tokens=1), True)]
)
def test_a_late_probe_takes_all_traffic_only_if_its_requests_fail(reply, keeps_traffic):
    def send(call, _):
        listing = Reply(models=("chat",))
        return Pair(listing, listing) if call.api is Api.MODELS else Pair(Reply(seconds=1, tokens=1), reply)

    source = gpu_source("serving", SURGE_ONE)
    policy = yaml.safe_load(source.attachments["policy.yaml"])
    last_step = {"replicas": "100%", "checks": [{"preset": "probe", "onFailure": "Rollback"}]}
    policy["spec"]["steps"] = ["50%", last_step]
    simulation = prepare(
        replace(source, attachments={"policy.yaml": yaml.dump(policy).encode()}, states={}), 1
    )
    service = simulation.world.services[0]
    build_input = service._plan_input

    def with_probe(*arguments):
        due = service.report.external_checks if service.report else ()
        results = {
            check.name: run_probe(Probe(), send) for check in due if check.state is not CheckState.EARLY
        }
        return replace(build_input(*arguments), probe_results=results)

    service._plan_input = with_probe
    simulation.actors.report_check = lambda: ""
    states = (snapshot.state for snapshot in simulation.snapshots() if snapshot.state)
    before, after = next(pair for pair in pairwise(states) if pair[1].rejected)
    assert before.published.traffic_percent >= 50
    assert bool(after.published.traffic_percent) is keeps_traffic
