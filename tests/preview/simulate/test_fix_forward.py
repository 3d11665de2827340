"""A commit arrives while the only replica of a ModelServing or a graph loads."""

from datetime import timedelta

import pytest

from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from gitops_rollout.preview.simulate.source import THIRD
from tests.preview.simulate.support.fleet import Fleet
from tests.preview.simulate.support.full_cluster import DOWNTIME, KINDS, LOAD_TIME, gpu_source

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("is_approved", [True, False])
def test_commit_during_a_load_costs_no_further_load(kind, is_approved):
    fleet = Fleet([gpu_source(kind, DOWNTIME, 1)], GpuPool(0))
    (member,) = fleet.members
    world = member.world
    fleet.run(hours=0.2)
    loading = world.snapshot.state.candidate
    member.review_time = timedelta(hours=0 if is_approved else 24)
    world.source_state = world.source.state(THIRD)
    member.wake()

    fleet.run(hours=3)

    assert (fleet.violations, member.is_updated) == ([], True)
    assert (world.snapshot.state.stable != loading) is is_approved
    assert world.meter.outage < LOAD_TIME + timedelta(minutes=16 if is_approved else 4)
