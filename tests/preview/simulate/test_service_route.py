"""A Service as the route, with traffic that follows the ready pods which its live selector matches."""

from dataclasses import replace
from datetime import timedelta
from fractions import Fraction

import pytest

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE
from tests.preview.simulate.judge.runs import prepare_simulation, run_simulation
from tests.preview.simulate.support.fault_groups import FAULT_GROUPS
from tests.preview.simulate.support.full_cluster import play
from tests.preview.simulate.support.service_routes import service_source

pytestmark = pytest.mark.slow

NO_SURGE = {"maxSurge": 0, "maxUnavailable": 1}
WORKLOADS = {
    "groups": ("serving", 4, 1, {}),
    "one-group": ("serving", 1, 1, {}),
    "groups-without-surge": ("serving", 4, 1, NO_SURGE),
    "one-group-with-downtime": ("serving", 1, 1, NO_SURGE | {"downtime": "Accepted"}),
    "one-frontend": ("graph", 4, 1, {}),
    "four-frontends": ("graph", 4, 4, {}),
    "graph-with-surge-of-one": ("graph", 4, 4, {"maxSurge": 1}),
    "graph-with-downtime": ("graph", 1, 1, NO_SURGE | {"downtime": "Accepted"}),
}
LOAD_TIME = timedelta(minutes=40)


def source_of(name, **policy):
    *size, capacity = WORKLOADS[name]
    return service_source(*size, capacity=capacity, timeouts={"progress": "1h"}, **policy)


def candidate_shares(snapshots):
    shares = (
        each.traffic_split.plain.get(each.state.candidate) for each in snapshots if each.state.candidate
    )
    return list(dict.fromkeys(share for share in shares if share))


@pytest.mark.parametrize("name", WORKLOADS)
def test_a_rollout_finishes_without_an_outage_that_the_policy_does_not_accept(name):
    result = run_simulation(source_of(name), Faults(), load_time=LOAD_TIME)

    assert not result.violations
    assert bool(result.outage) == name.endswith("downtime")


@pytest.mark.parametrize(
    ("name", "expected"),
    [("groups", "1/5 1/4 2/5 1/2 2/3 1"), ("one-group", "1/2 1"), ("one-frontend", "1/2 1")],
)
def test_the_traffic_follows_the_ready_replicas(name, expected):
    simulation = prepare_simulation(source_of(name), Faults(), load_time=LOAD_TIME)

    assert candidate_shares(play(simulation)) == [*map(Fraction, expected.split())]


@pytest.mark.parametrize("name", ["one-frontend", "four-frontends"])
def test_a_graph_never_gets_more_traffic_than_its_ready_workers_carry(name):
    simulation = prepare_simulation(source_of(name), Faults(), load_time=LOAD_TIME)

    for snapshot in play(simulation):
        for revision, share in snapshot.traffic_split.plain.items():
            assert share * 4 <= snapshot.serving_counts[revision]["Decode"].ready


@pytest.mark.parametrize("name", ["groups", "four-frontends"])
def test_an_abort_stops_the_pods_that_open_connections_would_stay_on(name):
    simulation = prepare_simulation(source_of(name), Faults())
    snapshots = simulation.snapshots()
    candidate = next(each for each in snapshots if len(each.traffic_split.plain) == 2).state.candidate
    assert simulation.actors._ordered(Command.ABORT)
    simulation.world.step("command", "abort")

    left = next(each for each in snapshots if candidate not in each.traffic_split.plain)
    codes = set()
    for stopped in snapshots:
        codes |= {note.code for note in simulation.world.services[0].notes}
        if not stopped.routed_count(candidate).ready:
            break
    *_, last = snapshots

    assert stopped.now - left.now < timedelta(minutes=4), "timeouts.drain is ten"
    assert "DRAIN_SKIPPED" in codes
    assert last.state.phase is RolloutPhase.IDLE
    assert not simulation.world.monitor.violations


def test_a_revision_that_returns_in_a_new_graph_does_not_reuse_its_retiring_pool():
    source = service_source("graph", 1, 1, steps=("100%",), proof="Manual")
    simulation = prepare_simulation(source, Faults())
    *_, first = simulation.snapshots()
    (retiring,) = first.state.routed.retiring
    simulation.world.source_state = source.state(BEFORE)

    *_, last = simulation._calm()

    assert last.state.stable == retiring.revision
    assert retiring.name not in {pool.name for pool in last.state.routed.pools}
    assert not simulation.world.monitor.violations


def test_an_abort_just_after_a_scale_up_waits_for_the_pods_of_stable():
    source = source_of("four-frontends")
    simulation = prepare_simulation(source, Faults(), load_time=LOAD_TIME)
    world, snapshots = simulation.world, simulation.snapshots()
    next(each for each in snapshots if each.state and each.state.published.step == "50pct")
    world.source_state = source.state(AFTER, 9)
    next(each for each in snapshots if each.state.graph(each.state.stable).replicas["Decode"] == 9)

    simulation.actors._ordered(replace(Command.ABORT, _may_wait=True))
    world.step("command", "abort")
    next(each for each in snapshots if each.state.candidate not in each.traffic_split.plain)

    assert not world.monitor.violations


@pytest.mark.parametrize("group", ["consumers", "people", "facts", "pods"])
@pytest.mark.parametrize(("name", "proof"), [("groups-without-surge", "Cluster"), ("one-frontend", "Manual")])
def test_the_invariants_hold_under_faults(name, proof, group):
    faults = Faults.parse(FAULT_GROUPS[group])

    assert not run_simulation(
        source_of(name, proof=proof), faults, 1, load_time=timedelta(minutes=2)
    ).violations


@pytest.mark.parametrize(
    ("replicas", "capacity"),
    [
        (4, {}),
        (2, NO_SURGE),
        (3, NO_SURGE | {"maxUnavailable": "67%"}),
        (4, NO_SURGE | {"maxUnavailable": "67%"}),
    ],
)
def test_a_service_that_cannot_select_both_revisions_switches_in_the_last_step(replicas, capacity):
    policy = {"capacity": capacity, "timeouts": {"progress": "1h", "drain": "1m"}}
    source = service_source("graph", replicas, replicas, neighbour=True, **policy)
    simulation = prepare_simulation(source, Faults(), load_time=LOAD_TIME)

    snapshots = play(simulation)

    assert candidate_shares(snapshots) == [1]
    first = next(each for each in snapshots if each.state.candidate in each.traffic_split.plain)
    assert first.state.published.step == "100pct"
    assert snapshots[-1].state.phase is RolloutPhase.IDLE
    assert not simulation.world.monitor.violations
