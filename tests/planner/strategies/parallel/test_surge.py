"""The forecast peak of a Parallel rollout equals the most that the planner then publishes."""

from copy import replace

import pytest

from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.strategy import Capacity
from tests.drawn import LONG
from tests.planner.support.graphs import GraphStage, graph, impact, policy
from tests.planner.support.parallel_serving import OLD, PARALLEL, rolling
from tests.planner.support.routed import step
from tests.planner.support.stage import groups

pytestmark = pytest.mark.slow

CAPACITIES = [Capacity(), Capacity(max_surge=Amount(1))]
if LONG:
    CAPACITIES += [
        Capacity(max_surge=Amount(2), max_unavailable=Amount(1)),
        Capacity(max_surge=None, max_unavailable=Amount(1)),
        Capacity(max_surge=Amount(0), max_unavailable=Amount(1)),
    ]


def published_sizes(stage):
    """Merge every gate, and return the sizes after each."""
    seen = []
    while stage.gate is not None:
        seen.append(stage.merge().sizes)
    assert stage.state.candidate is None
    return seen


@pytest.mark.parametrize("replicas", [1, 4, 7] if LONG else [4])
@pytest.mark.parametrize("capacity", CAPACITIES)
def test_peak_of_a_rollout_and_of_its_revert_without_a_route(capacity, replicas):
    stage = rolling(policy=replace(PARALLEL, capacity=capacity), replicas=replicas)
    for _ in range(2):
        forecast = impact(stage).surge.pods
        assert forecast == max(sum(sizes.values()) for sizes in published_sizes(stage)) - replicas
        stage.source(groups(OLD, replicas)).settle()


@pytest.mark.parametrize("weight", [40, 50] if LONG else [50])
@pytest.mark.parametrize("capacity", CAPACITIES)
def test_peak_of_a_routed_graph_whose_new_pods_need_more_gpus(capacity, weight):
    gpus, counts = {"a": 2, "b": 4}, {"Frontend": 2, "Decode": 5}

    def spec(image):
        main = {"name": "main", "image": image, "resources": {"limits": {"nvidia.com/gpu": gpus[image]}}}
        return graph(image, counts, changed={"Decode": {"podTemplate": {"spec": {"containers": [main]}}}})

    steps = step("50%", weight=weight, name="half"), step("100%", weight=100, name="all")
    stage = GraphStage(spec("a"), policy(*steps, capacity=capacity)).settle()
    published_sizes(stage)
    forecast = impact(stage.source(spec("b")).settle()).surge.gpus
    used = [sum(gpus[image] * sizes[image]["Decode"] for image in sizes) for sizes in published_sizes(stage)]
    assert forecast == max(used) - 10
