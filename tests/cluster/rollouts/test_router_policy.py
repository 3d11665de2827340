"""Test graph rollouts with a router policy, using real router processes under continuous requests."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from gitops_rollout.api.controllers import Dynamo as Way
from gitops_rollout.preview.simulate.controllers.dynamo import DynamoOperator
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.workloads.dynamograph.controllers import CONTROLLERS
from tests import gitrepo
from tests.cluster.conftest import stage_example
from tests.cluster.support.stage import Stage
from tests.servers.api_server import ApiServer
from tests.servers.crds import DYNAMO, graph_crd_with_partitions, install_crds
from tests.servers.gateways import CONTROLLER, GatewayPlayer, create_gateway
from tests.servers.router_traffic import Traffic
from tests.servers.routers import TOKEN, LoopbackRouters, RoutedPlayer

ROUTER_POLICY = "  routerPolicy: {mode: ManagementAPI, port: 9090, auth: {tokenFile: token}}\n"
GROUP = "  - {name: serving, components: [Frontend, Prefill, Decode], revisionAffinity: required}\n"
MARKED = {"x-assist-canary": "true"}


@pytest.fixture
def told(server: ApiServer, tmp_path: Path) -> Iterator[Stage]:
    """Example 06 with a router policy, reference routers as frontends, and a traffic generator."""
    install_crds(server, DYNAMO)
    stage = stage_example(server, tmp_path, "06-graph-by-requests")
    create_gateway(server, CONTROLLER, stage.namespace, "inference-gateway")
    credentials = tmp_path / "routers"
    (credentials / stage.namespace).mkdir(parents=True)
    (credentials / stage.namespace / "token").write_text(TOKEN, encoding="utf-8")
    stage.settings["pipelines"][0]["cluster"]["routerCredentials"] = str(credentials)
    rollout = gitrepo.read(stage.team.source, "main", "specs/rollout.yaml")
    stage.team.commit({"rollout.yaml": rollout + ROUTER_POLICY})
    stage.change("replicas: 4", "replicas: 2", "assist.yaml")
    player = RoutedPlayer(server, stage.namespace, folder=tmp_path)
    traffic = Traffic(server, player, "assist.example.com", MARKED)
    stage.players = [player, GatewayPlayer(server, stage.namespace), traffic]
    stage.workload, stage.pace = ("DynamoGraphDeployment", "assist"), 120

    def reaching(pipeline: PipelineRunner) -> PipelineRunner:
        assert pipeline.routers is not None
        return replace(pipeline, routers=LoopbackRouters(pipeline.routers, player))

    stage.reaching = reaching
    yield stage
    traffic.end()
    player.close()


@pytest.mark.slow
def test_no_request_fails_or_mixes_revisions(told: Stage) -> None:
    player, _, traffic = told.players
    told.until("Stable")
    thread = traffic.run()
    told.change("1.1.0", "1.2.0", "assist.yaml")
    told.until("WaitingForGate", merges=1)
    # One of two routers restarts and loses its policy. The rollout must wait until it is sent again.
    again = next(iter(player.routers))
    player.restart(again)
    told.turn()
    told.until("WaitingForGate", merges=0)
    assert player.routers[again].ready
    told.until("Stable")
    traffic.end()
    thread.join()
    assert (traffic.failed, traffic.mixed) == ([], [])
    assert len(traffic.answered) == 2
    assert told.merged == ["canary", "half-traffic", "all"]  # 50% of two replicas adds no replica


@pytest.mark.slow
def test_in_place_routers_keep_the_revisions_apart(told: Stage) -> None:
    *_, traffic = switch_to_in_place(told).players
    with graph_crd_with_partitions(told.server):
        told.until("Stable")
        thread = traffic.run()
        told.change("1.1.0", "1.2.0", "assist.yaml")
        told.until("WaitingForGate", merges=1)
        assert len(told.images()) == 2
        told.until("Stable")
        traffic.end()
        thread.join()
    assert (traffic.failed, traffic.mixed, len(traffic.answered)) == ([], [], 2)
    assert (told.merged, len(told.images())) == (["canary", "half-traffic", "all-traffic"], 1)


@pytest.mark.slow
def test_in_place_new_routers_use_old_workers_only_with_a_contract(told: Stage) -> None:
    player, _, traffic = switch_to_in_place(told).players
    with graph_crd_with_partitions(told.server):
        told.change(GROUP, "", "rollout.yaml")
        told.until("Stable")
        workers, thread = set(player.workers), traffic.run()
        spec = gitrepo.read(told.team.source, "main", "specs/assist.yaml")
        told.team.commit({"assist.yaml": spec.replace("1.1.0", "1.2.0", 1)})
        assert "declare a contract" in str(told.until("TrafficRefused").notes)
        told.change(
            ROUTER_POLICY,
            ROUTER_POLICY + "  compatibility: [{edge: [router, worker], contract: v1}]\n",
            "rollout.yaml",
        )
        told.until("Stable")
        traffic.end()
        thread.join()
    assert (traffic.failed, len(traffic.answered), set(player.workers)) == ([], 2, workers)


def switch_to_in_place(told: Stage) -> Stage:
    told.players[0].controller = DynamoOperator(startup_ticks=0, version=CONTROLLERS[Way.PROPOSAL])
    told.change("Parallel\n  renames: Accepted", "InPlace", "rollout.yaml")
    return told
