"""A planner's count survives a sync, a rollout and an abort, whoever applies the output.

The planner, the operator and the autoscaler are stand-ins. tests/upstream/dynamo has the real ones.
"""

from dataclasses import dataclass, field

import pytest
import yaml

from tests import gitrepo
from tests.cluster.support.applying import create_applying_pipeline
from tests.cluster.support.service_route import commit_objects
from tests.cluster.support.stage import Stage
from tests.reconcile.support.services import GRAPH, graph
from tests.servers.crds import DYNAMO, GATEWAYS, install_crds
from tests.servers.dynamo import DynamoPlayer
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway
from tests.servers.planner import Scalers, guarding_adapters

pytestmark = [pytest.mark.real, pytest.mark.slow]
POLICY = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: dgd/chat
  strategy: Parallel
  renames: Accepted
  proof: Cluster
  steps:
  - {name: half, replicas: 50%, traffic: {weight: 50}}
  - {name: all, replicas: 100%}
  gateway: {parentRefs: [{name: edge}], component: Frontend, backend: Service, implementation: traefik}
"""


def planned_graph():
    value = yaml.safe_load(graph(workers=2))
    components = value["spec"]["components"]
    components.append(components[0] | {"name": "Planner", "type": "planner"})
    return yaml.safe_dump(value)


@dataclass
class Workers:
    """Records the worker count of each image's graph at every turn."""

    scalers: Scalers
    history: list = field(default_factory=list)
    graphs: dict = field(default_factory=dict)

    def tick(self):
        self.history.append({})
        for (name, _), component in self.scalers.components().items():
            if component["type"] == "worker":
                tag = component["podTemplate"]["spec"]["containers"][0]["image"].removeprefix("engine:")
                self.history[-1][tag], self.graphs[tag] = component.get("replicas", 1), name

    def plan(self, tag, replicas):
        self.scalers.plan(self.graphs[tag], "Worker", replicas)

    def since_last_call(self, tag):
        """Return the successive counts of one graph."""
        self.tick()
        counts = [each[tag] for each in self.history if tag in each]
        self.history.clear()
        return [count for index, count in enumerate(counts) if counts[index - 1 : index] != [count]]


def create_stage(pipeline):
    server, namespace = pipeline.server, pipeline.namespace
    install_crds(server, DYNAMO, *GATEWAYS)
    create_gateway(server, CONTROLLER, namespace, "edge")
    settings = yaml.safe_load(pipeline.settings().read_bytes())
    del settings["pipelines"][0]["cluster"]["observe"]
    stage = Stage(pipeline.team, server, namespace, settings, workload=(GRAPH, "chat"), pace=600)
    commit_objects(stage, chat=planned_graph(), rollout=POLICY)
    return stage


def play(stage):
    scalers = Scalers(stage.server, stage.namespace)
    workers, operator = Workers(scalers), DynamoPlayer(stage.server, stage.namespace)
    stage.players = [workers, scalers, operator, GatewayPlayer(stage.server, stage.namespace)]
    with guarding_adapters(stage.server, stage.namespace):
        stage.until("Stable")
        workers.plan("1", 4)
        stage.turn()
        stage.until("Stable")
        assert workers.since_last_call("1") == [2, 4]

        stage.change("engine:1", "engine:2")
        stage.until("WaitingForGate", merges=1)
        assert workers.history[-1] == {"1": 2, "2": 2}
        workers.plan("1", 3)
        stage.until("WaitingForGate", merges=0)
        stage.run_command("abort")
        stage.until("Aborted")
        assert workers.since_last_call("1") == [4, 2, 3, 5]

        stage.change("engine:2", "engine:3")
        stage.until("WaitingForGate", merges=1)
        workers.plan("3", 4)
        stage.until("Stable")
        assert workers.since_last_call("3")[-3:] == [3, 4, 6]
        assert not any("scalingAdapter" in component for component in scalers.components().values())


def test_count_survives_a_sync_tool(environment):
    stage = create_stage(environment.pipeline)
    stage.once()
    environment.apply(*environment.shipped())
    scalers, seen = Scalers(stage.server, stage.namespace), []

    def sync_after_a_change():
        if seen != [gitrepo.head(stage.team.output), scalers.components()]:
            environment.tool.resync()
            seen[:] = gitrepo.head(stage.team.output), scalers.components()

    stage.sync = sync_after_a_change
    environment.until(lambda: "spec" in stage.live(GRAPH, "chat"))
    play(stage)


def test_count_survives_direct_apply(server, tmp_path):
    play(create_stage(create_applying_pipeline(server, tmp_path)))
