"""Rename a graph under the shipped sync files, while clients call the operator's Service."""

import pytest
import yaml

from tests.cluster.support.service_route import Callers, commit_objects, commit_policy
from tests.cluster.support.stage import Stage
from tests.reconcile.support.services import GRAPH, graph
from tests.servers.crds import DYNAMO, install_crds
from tests.servers.dynamo import DynamoPlayer
from tests.servers.engine import Engines

pytestmark = [
    pytest.mark.real,
    pytest.mark.slow,
]


def test_first_service_outlives_its_graph(environment):
    pipeline, namespace = environment.pipeline, environment.namespace
    install_crds(pipeline.server, DYNAMO)
    settings = yaml.safe_load(pipeline.settings().read_bytes())
    del settings["pipelines"][0]["cluster"]["observe"]
    operator = DynamoPlayer(pipeline.server, namespace)
    stage = Stage(pipeline.team, pipeline.server, namespace, settings, [operator], workload=(GRAPH, "chat"))
    stage.pace, stage.engines = 600, Engines(pipeline.server, namespace)
    commit_objects(stage, chat=graph())
    commit_policy(stage, "chat-frontend")
    stage.once()
    environment.apply(*environment.shipped())
    stage.sync = environment.tool.resync
    environment.until(lambda: "spec" in stage.live(GRAPH, "chat"))
    stage.until("Stable")

    callers = Callers(stage, "chat-frontend")
    stage.players = [callers, operator, callers]
    stage.change("engine:1", "engine:2")
    stage.until("Stable")

    def is_released():
        stage.once()  # The garbage collector may have acted only after the last pass.
        return "ownerReferences" not in stage.live("Service", "chat-frontend")["metadata"]

    environment.until(is_released)
    callers.tick()
    assert (callers.selected, stage.live(GRAPH, "chat")["code"]) == ({"2": 1}, 404)
    assert stage.typed("adopt").code == 0
