"""Connect a recorded rollout to a real API server, simulated controllers and a real Prometheus."""

import json
import re
from contextlib import ExitStack, contextmanager
from functools import partial

import yaml

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.cluster.client.reader import KubernetesCluster
from tests import gitrepo
from tests.checks.metrics.support.vllm_history import Pod
from tests.cluster.support.stage import KthenaPlayers
from tests.servers import prometheus
from tests.servers.crds import (
    DYNAMO,
    GATEWAYS,
    KTHENA,
    MODEL_ROUTES,
    ROUTES,
    graph_crd_with_partitions,
    install_crds,
)
from tests.servers.deployments import DeploymentPlayer
from tests.servers.dynamo import DynamoPlayer
from tests.servers.engine import Engine, Engines
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway
from tests.servers.kthena_router import KthenaRouterPlayer
from tests.servers.planner import Scalers
from tests.upgrade.scenarios import FIRST_IMAGE, SCENARIOS, UPDATE_IMAGE

COLLECTIONS = {
    "modelservings": "apis/workload.serving.volcano.sh/v1alpha1",
    "dynamographdeployments": "apis/nvidia.com/v1beta1",
    "httproutes": "apis/gateway.networking.k8s.io/v1",
    "inferencepools": "apis/inference.networking.k8s.io/v1",
    "modelroutes": "apis/networking.serving.volcano.sh/v1alpha1",
    "modelservers": "apis/networking.serving.volcano.sh/v1alpha1",
    "controllerrevisions": "apis/apps/v1",
    "deployments": "apis/apps/v1",
    "horizontalpodautoscalers": "apis/autoscaling/v2",
    "networkpolicies": "apis/networking.k8s.io/v1",
    "configmaps": "api/v1",
    "services": "api/v1",
    "pods": "api/v1",
}


def serve_metrics(folder):
    """Start a Prometheus in which the scenarios' own query is always within its limit."""
    return prometheus.serve(folder, Pod("unrelated").history(1))


def empty_namespace(server, namespace):
    """Recordings have a fixed namespace, in which other tests leave objects with higher sequence numbers."""
    for plural, group in COLLECTIONS.items():
        server.ask("DELETE", f"/{group}/namespaces/{namespace}/{plural}")


@contextmanager
def connect(stage, server, metrics_url):
    """Connect a stage to the servers. Its namespace is emptied before and afterwards."""
    install_crds(server, KTHENA, DYNAMO, *ROUTES, *GATEWAYS, *MODEL_ROUTES)
    namespace, pipeline = stage.namespace, stage.settings["pipelines"][0]
    if server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}}).status == 201:
        create_gateway(server, CONTROLLER, namespace, "inference-gateway")
    kubeconfig = stage.team.folder / "kubeconfig"
    kubeconfig.write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
    pipeline |= {
        "cluster": {"context": "test", "kubeconfig": str(kubeconfig)},
        "metrics": {"url": metrics_url},
    }
    dynamo = Dynamo(pipeline.get("dynamo", "managed"))
    stage.server = server
    stage.players = _create_players(stage, dynamo)
    if SCENARIOS[namespace].is_probed:
        stage.engines = Engines(server, namespace, partial(_create_engine, SCENARIOS[namespace]))
    with ExitStack() as stack:
        if dynamo is Dynamo.PROPOSAL:
            stack.enter_context(graph_crd_with_partitions(server))
        empty_namespace(server, namespace)
        stack.callback(empty_namespace, server, namespace)
        yield


def _create_engine(scenario, image):
    if scenario.changes_answers and image == UPDATE_IMAGE:
        return Engine(confidence=lambda: 0.2)
    return Engine()


def _create_players(stage, dynamo):
    where = stage.server, stage.namespace
    if "deployment" in stage.namespace:
        crashing = FIRST_IMAGE if SCENARIOS[stage.namespace].has_crashing_stable else ""
        return [DeploymentPlayer(*where, crashing_image=crashing)]
    if "planner" in stage.namespace:
        return [Scalers(*where), DynamoPlayer(*where, dynamo)]
    if "graph" in stage.namespace:
        return [DynamoPlayer(*where, dynamo), GatewayPlayer(*where)]
    return [KthenaPlayers(stage), KthenaRouterPlayer(*where), GatewayPlayer(*where)]


def replay(stage, monkeypatch):
    """Bring the cluster to the restored output by applying its commits in order."""
    planned = SCENARIOS[stage.namespace].planned_workers
    output = stage.team.output
    (path,) = (path for path in gitrepo.paths(output) if path.endswith("/rollout.yaml"))
    for commit in gitrepo.git(output, "rev-list", "--first-parent", "--reverse", "main").split():
        gitrepo.point(output, "main", commit)
        # As in the recording, the planner scales after the hand-over and before the first offer.
        if (
            planned
            and path in gitrepo.paths(output)
            and yaml.safe_load(gitrepo.read(output, "main", path))["state"].get("offered")
        ):
            Scalers(stage.server, stage.namespace).plan("chat", "Worker", planned)
            planned = 0
        converge(stage)
    record = yaml.safe_load(gitrepo.read(output, "main", path))
    workload = record["state"]["workload"]
    # The API server assigns UIDs and write times itself. With another UID than recorded the object counts as
    # re-created, and a write time after the recording's clock delays every drain.
    uid = (
        stage.live(workload["kind"], record["metadata"]["name"])["metadata"]["uid"]
        if workload.get("uid")
        else ""
    )
    written = f'"time": "{stage.now:%Y-%m-%dT%H:%M:%SZ}"'

    def as_recorded(value):
        text = re.sub(r'"time": "[^"]+"', written, json.dumps(value))
        return json.loads(text.replace(uid, workload["uid"]) if uid else text)

    live, listed = KubernetesCluster.live, KubernetesCluster.listed
    monkeypatch.setattr(KubernetesCluster, "live", lambda *arguments: as_recorded(live(*arguments)))
    monkeypatch.setattr(
        KubernetesCluster, "listed", lambda *arguments: tuple(as_recorded(listed(*arguments)))
    )


def converge(stage, ticks=4):
    """Apply the output and run the controllers, if the stage has a cluster."""
    stage.sync()
    for player in stage.players * ticks:
        player.tick()
