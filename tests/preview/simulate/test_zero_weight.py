"""agentgateway forgets a pool's endpoint picker as soon as the pool leaves the route."""

import pytest

from gitops_rollout.preview.simulate.faults import Faults
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.abort_sweep import start_abort
from tests.preview.simulate.support.pickers import STRATEGIES, example

pytestmark = pytest.mark.slow


def leaving_pools(world, snapshots):
    """Count the pools that leave the route together with their traffic, and those that stay with weight 0."""
    served, dropped, drained = set(), set(), set()
    for _ in snapshots:
        if route := world.gateway.programmed_route:
            dropped |= served - route.backends
            drained |= route.backends - route.serving_backends
            served = route.serving_backends
    assert len(route.backends) == 1
    assert not world.monitor.violations
    return len(dropped), len(drained)


@STRATEGIES
@pytest.mark.parametrize(("gateway", "expected"), [("agentgateway", (0, 1)), ("istio", (1, 0))])
def test_only_agentgateway_keeps_stable_in_the_route_while_it_drains(strategy, gateway, expected):
    simulation = prepare_simulation(example(strategy, gateway, "Manual"), Faults())
    assert leaving_pools(simulation.world, simulation.snapshots()) == expected


@STRATEGIES
def test_an_aborted_candidate_stays_in_the_route_while_it_drains(strategy):
    simulation = prepare_simulation(example(strategy, "agentgateway", "Cluster"), Faults())
    next(snapshot for snapshot in simulation.snapshots() if len(snapshot.traffic_split.plain) == 2)
    aborted = start_abort(simulation.world)
    assert leaving_pools(aborted.world, aborted._calm()) == (0, 1)
