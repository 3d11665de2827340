"""A graph with two prefill and four decode workers on six GPUs, under Dynamo's real operator."""

import pytest

from tests.cluster.conftest import stage_example
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway
from tests.upstream.dynamo.installation import serve_dynamo
from tests.upstream.dynamo.pods import TYPE_LABEL, RouteWatcher, operating, weights
from tests.upstream.full_cluster.journey import NO_SPARE, Journey
from tests.upstream.full_cluster.nodes import Nodes, SlowKubelet, scheduling

pytestmark = pytest.mark.timeout(900)
OLD = "1.1.0"
NEW = "1.2.0"


@pytest.fixture
def journey(tmp_path):
    folder = tmp_path / "cluster"
    folder.mkdir()
    with serve_dynamo(folder, "resourcequota") as server, scheduling(server, folder):
        stage = stage_example(server, tmp_path, "06-graph-by-requests", apply=True)
        stage.settings["pipelines"][0]["cluster"]["namespace"] = stage.namespace
        stage.settings["timeout"] = "60s"
        stage.workload = "DynamoGraphDeployment", "assist"
        stage.change("  steps:", f"  capacity: {NO_SPARE}\n  steps:", "rollout.yaml")
        create_gateway(server, CONTROLLER, stage.namespace, "inference-gateway")
        with operating(server, stage.namespace, SlowKubelet) as operator:
            stage.players = [operator, GatewayPlayer(server, stage.namespace)]
            opened = Journey(stage, operator.kubelet, Nodes(server))
            opened.nodes.add(6)
            opened.start()
            stage.players.append(RouteWatcher(operator))
            stage.change(OLD, NEW, "assist.yaml")
            yield opened


def fewest_workers(journey):
    return {name: journey.fewest_ready(TYPE_LABEL, name) for name in ("prefill", "decode")}


def test_graph_finishes_without_a_spare_gpu(journey):
    journey.until_all("Stable")
    assert journey.ready() == journey.started() == {NEW: 8}
    assert fewest_workers(journey) == {"prefill": 1, "decode": 3}


@pytest.mark.parametrize("replaced", [4, 8], ids=["half", "all"])
def test_graph_aborts_without_a_spare_gpu(journey, replaced):
    journey.until(
        lambda: journey.started()[NEW] >= replaced and journey.state.published.traffic_percent >= 50
    )
    kept = journey.ready()[OLD]
    journey.stage.run_command("abort")
    journey.until_all("Aborted")
    journey.until(lambda: journey.ready() == {OLD: 8}, hours=1)
    assert list(weights(journey.stage.players[0])) == [OLD]
    assert journey.started()[OLD] == 8 - kept
    assert fewest_workers(journey) == {"prefill": 1, "decode": 3}
