"""A candidate that serves for an evicted stable keeps a pod through an abort in a shared object."""

from datetime import timedelta

import pytest

from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from tests.preview.simulate.support.fleet import Fleet, Member
from tests.preview.simulate.support.random_policies import _IN_PLACE, build_source

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("replicas", [2, 3])
def test_abort_keeps_the_candidate_until_stable_is_ready(replicas):
    steps = [{"replicas": 1, "soak": "9h"}, {"replicas": "100%"}]
    policy = {
        "proof": "Cluster",
        "gateway": _IN_PLACE["gateway"],
        "adopt": _IN_PLACE["adopt"],
        "steps": steps,
    }
    pool = GpuPool(0)
    member = Member(build_source("chat", "serving", replicas, policy), pool, load_time=timedelta(minutes=5))
    fleet = Fleet((), pool, [member], is_eager=False)
    world = member.world
    disruptions = member.simulation.disruptions
    fleet.run(hours=1, until=lambda: world.snapshot.state.published.traffic_percent)
    fleet.run(hours=0.02)

    def evict_stable():
        for pod in world.controller.pods[:-1]:
            world.routers.record_failure(pod)
            world.controller.die(pod.uid)
            world.scheduler.evict(pod.uid, world.now)
            world.evictions += 1
        return "a node drain evicts stable"

    disruptions.schedule(timedelta(), "pods", evict_stable)
    fleet.run(hours=0.1, until=lambda: world.snapshot.state.published.diverted)
    assert world.snapshot.state.published.diverted

    disruptions.schedule(
        timedelta(minutes=1), "command", lambda: member.simulation.actors._ordered(Command.ABORT)
    )
    fleet.run(hours=1)

    assert fleet.violations == []
    assert all(any(pod.ready for pod in snapshot.pods) for snapshot in member.snapshots)
    assert (world.snapshot.state.candidate, member.is_updated, world.meter.capacity) == (None, False, 1)
