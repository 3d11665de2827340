"""An autoscaled step in place updates whole groups, and gets the traffic that they carry."""

from datetime import timedelta
from itertools import groupby

import pytest
import yaml

from gitops_rollout.planner.state import live_groups
from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from gitops_rollout.preview.simulate.faults import Faults
from tests.preview.simulate.support.fleet import Fleet
from tests.preview.simulate.support.policies import ROUTED
from tests.preview.simulate.support.random_policies import build_source

pytestmark = pytest.mark.slow


def start(groups, sizes=("25%",), *, route=True, **fields):
    routed = yaml.safe_load(ROUTED)["spec"]
    policy = {name: routed[name] for name in ("gateway", "adopt") if route} | {
        "proof": "Cluster",
        "replicasFrom": "Cluster",
        "steps": [{"replicas": size, "soak": "3h"} for size in sizes] + [{"replicas": "100%"}],
    }
    fleet = Fleet([build_source("chat", "serving", groups, policy | fields)], GpuPool(8))
    return fleet, fleet.members[0]


def scale(fleet, groups):
    """Scale, and let the service react. Until it has, no commit can keep traffic from a deleted group."""
    (member,) = fleet.members
    world = member.world
    before = world.snapshot.desired_replicas

    def act():
        world.controller.scale(groups)
        world.monitor.ledger = world.monitor.ledger.with_scaling(before, dict.fromkeys(before, groups))
        return "changes the replica count"

    member.simulation.disruptions.schedule(timedelta(), "autoscaler", act)
    assert fleet.violations == []
    fleet.run(hours=3 / 60)
    unavoidable = {"requests-find-pods", "replicas-cover-traffic-share"}
    assert {found.invariant.id for found in world.monitor.violations} <= unavoidable
    assert not world.snapshot.state.published.has_traffic
    world.monitor.violations.clear()


def list_weights(member):
    weights = (snapshot.state.published.weight for snapshot in member.snapshots)
    return [weight for weight, _ in groupby(weights) if weight]


def list_merges(member):
    events = (snapshot.description for snapshot in member.snapshots)
    return [event.removeprefix("merges ") for event in events if event.startswith("merges ")]


def count_updated(member):
    snapshot = member.world.snapshot
    return snapshot.count(snapshot.state.candidate).ready


def assert_finishes(fleet, member, loads):
    fleet.run(hours=24)
    assert (fleet.violations, member.is_updated, member.world.meter.model_loads) == ([], True, loads)


@pytest.mark.parametrize(
    ("groups", "size", "weights"),
    [
        (3, "50%", [33, 66, 100]),
        (4, "25%", [25, 75, 100]),
        (2, "25%", [25, 50, 100]),
        (3, "10%", [10, 66, 100]),
    ],
)
def test_a_step_gets_the_share_of_its_whole_groups(groups, size, weights):
    fleet, member = start(groups, [size])
    assert_finishes(fleet, member, loads=groups)
    assert list_weights(member) == weights


@pytest.mark.parametrize("route", [True, False])
def test_an_empty_step_soaks_with_one_group_and_skips_no_approval(route):
    fleet, member = start(2, ["25%", "50%"], route=route)
    fleet.run(hours=3)
    assert (count_updated(member), list_merges(member)) == (1, ["25pct"])
    assert_finishes(fleet, member, loads=2)
    assert list_merges(member) == ["25pct", "50pct", "100pct"]


@pytest.mark.parametrize(("groups", "size", "weight"), [(2, "25%", 100), (3, "50%", 33)])
def test_manual_proof_counts_the_groups_of_an_observed_cluster(groups, size, weight):
    fleet, member = start(groups, [size], proof="Manual")
    member.simulation.actors.observer.has_cluster = True
    assert_finishes(fleet, member, loads=groups)
    assert list_weights(member)[0] == weight


def test_a_step_whose_only_group_is_scaled_away_gets_another():
    fleet, member = start(4)
    fleet.run(hours=1.5)
    scale(fleet, 2)
    fleet.run(hours=1.5)
    assert (count_updated(member), list_weights(member), list_merges(member)) == (1, [25, 25], ["25pct"])
    assert_finishes(fleet, member, loads=3)


def test_a_freeze_holds_the_rounding_up():
    fleet, member = start(4)
    fleet.run(hours=1.5)
    member.simulation.disruptions.freeze(timedelta(), timedelta(hours=2))
    fleet.run(hours=0.1)
    scale(fleet, 2)
    fleet.run(hours=1.5)
    assert (member.world.meter.capacity, member.world.snapshot.state.published.has_traffic) == (1, False)
    assert_finishes(fleet, member, loads=3)


def test_a_single_group_keeps_all_traffic_until_there_is_a_second():
    fleet, member = start(2)
    fleet.run(hours=1.5)
    scale(fleet, 1)
    fleet.run(hours=6)
    state = member.world.snapshot.state
    assert (state.published.has_traffic, state.rejected, member.world.meter.capacity) == (False, None, 1)
    (note,) = member.world.services[0].notes
    assert (note.code, "minimum to 2" in note.message) == ("TRAFFIC_REFUSED", True)
    scale(fleet, 2)
    assert_finishes(fleet, member, loads=3)


def test_a_rounded_step_that_fails_is_rolled_back():
    fleet, member = start(
        2, checks=[{"name": "errors", "query": "errors{{pods}}", "max": 1, "onFailure": "Rollback"}]
    )
    fleet.run(hours=1.5)
    assert count_updated(member) == 1
    member.world.faults = Faults(failing_requests=1)
    member.wake()
    fleet.run(hours=8)
    snapshot = member.world.snapshot
    assert (fleet.violations, snapshot.state.candidate, member.is_updated) == ([], None, False)
    assert snapshot.count(snapshot.state.stable).ready == 2


def test_an_empty_step_of_the_previous_release_restarts_no_pod(monkeypatch):
    fleet, member = start(2, route=False)
    with monkeypatch.context() as previous:
        previous.setattr(live_groups, "UNCOUNTED", 0)  # it stored no count
        fleet.run(hours=1)
    before = member.world.snapshot.state
    assert (before.published.step, before.published.groups) == ("25pct", 0)
    member.wake()
    fleet.run(hours=1)
    assert (member.world.snapshot.state, member.world.meter.model_loads) == (before, 0)
    fleet.run(hours=24)
    # That release has already opened the next gate, and an upgrade withdraws none.
    assert [violation[2] for violation in fleet.violations] == ["step-is-served"]
    assert (member.is_updated, member.world.meter.model_loads) == (True, 2)
    assert list_merges(member) == ["25pct", "100pct"]
