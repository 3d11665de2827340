"""A stage for Dynamo graphs on a real API server."""

from pathlib import Path

import pytest

from tests.cluster.conftest import stage_example
from tests.cluster.support.stage import Stage
from tests.servers.api_server import ApiServer
from tests.servers.crds import DYNAMO, install_crds
from tests.servers.dynamo import DynamoPlayer
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway


@pytest.fixture
def graphs(server: ApiServer, tmp_path: Path) -> Stage:
    """Example 06. Nothing is deployed yet."""
    install_crds(server, DYNAMO)
    stage = stage_example(server, tmp_path, "06-graph-by-requests")
    stage.pace = 120  # draining takes minutes
    stage.workload = "DynamoGraphDeployment", "assist"
    create_gateway(server, CONTROLLER, stage.namespace, "inference-gateway")
    stage.players = [DynamoPlayer(server, stage.namespace), GatewayPlayer(server, stage.namespace)]
    return stage


def operator(graphs: Stage) -> DynamoPlayer:
    return next(player for player in graphs.players if isinstance(player, DynamoPlayer))
