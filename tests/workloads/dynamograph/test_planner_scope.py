"""The workers that a Dynamo planner scales, by its configuration."""

import pytest

from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.workloads.dynamograph.planner import planned_components, planned_minimums
from gitops_rollout.workloads.dynamograph.revision.controls import controls_of
from gitops_rollout.workloads.registry import kind_named
from gitops_rollout.workloads.replica_size import compare_smaller_workers
from tests.preview.simulate.support.planners import planned_graph

BOTH = {"Prefill", "Decode"}
BOTH_OFF = '"enable_load_scaling": false, "enable_throughput_scaling":false'


@pytest.mark.parametrize(
    ("arguments", "workers"),
    [
        (["--config", "/etc/planner.json"], BOTH),
        (["--config", '{"environment":"global-planner","mode":"disagg","advisory":false}'], BOTH),
        (["--config", '{"mode": "prefill", "pre_deployment_sweeping_mode": "none"}'], {"Prefill"}),
        (['python3 -m dynamo.planner --config "{\\"mode\\": \\"decode\\"}"'], {"Decode"}),
        (["--config", '{"advisory": true}'], set()),
        (["--config", '{"environment": "virtual"}'], set()),
        (["--environment=virtual"], set()),
        (["--config", '{"retune": {"executor": "dgdr"}, ' + BOTH_OFF + "}"], set()),
        (["--config", "{" + BOTH_OFF + "}"], BOTH),
        (["--config", '{"retune": null, ' + BOTH_OFF + "}"], BOTH),
        (["--config", '{"retune": {"executor": "dgdr"}, "enable_throughput_scaling": false}'], BOTH),
        (["-m", "dynamo.global_planner"], set()),
    ],
)
def test_scaled_workers(arguments, workers):
    graph = planned_graph("a", 1, arguments=arguments)
    assert planned_components(graph, controls_of(graph)) == workers


def test_stopped_planner_scales_nothing():
    graph = planned_graph("a", 1)
    graph["spec"]["components"][-1]["replicas"] = 0
    assert not planned_components(graph, controls_of(graph))


def test_minimum_of_a_role_overrides_the_common_one():
    graph = planned_graph("a", 1, arguments=['{"min_endpoint": 2, "decode_min_endpoint":3}'])
    assert planned_minimums(graph) == {"Prefill": 2, "Decode": 3}


@pytest.mark.parametrize("reference", ["$(CONFIG)", "${CONFIG}", "$CONFIG"])
def test_configuration_may_come_from_a_variable(reference):
    graph = planned_graph("a", 1, arguments=["--config", reference])
    graph["spec"]["env"] = [{"name": "CONFIG", "value": '{"mode": "prefill"}'}]
    assert planned_components(graph, controls_of(graph)) == {"Prefill"}


def test_renamed_worker_is_compared_with_the_one_of_its_role():
    old = planned_graph("a", 1, gpus=4)
    new = planned_graph("b", 1, gpus=2)
    new["spec"]["components"][2]["name"] = "Generate"
    key = WorkloadKey("serving", "DynamoGraphDeployment", "chat")
    specs = [Spec(key, graph, controls_of(graph)) for graph in (old, new)]
    assert compare_smaller_workers(kind_named(key.kind), *specs) == {"Prefill": 0.5, "Generate": 0.5}
