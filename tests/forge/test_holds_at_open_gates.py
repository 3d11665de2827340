"""A sync tool applies a merge at once, so a hold must block an open gate. The API server is real."""

import shutil
from datetime import timedelta

import pytest
import yaml

from gitops_rollout.api.pull_request import PullRequestState
from tests import gitrepo
from tests.abort.installation import Installation
from tests.cluster.conftest import groups as groups  # noqa: PLC0414  # a fixture
from tests.cluster.support.stage import KthenaPlayers
from tests.forge.support.fake_testbeds import on_github
from tests.servers.kthena import MERGE, KthenaPlayer

pytestmark = pytest.mark.slow
GPU = "amd.com/gpu"  # pods that other tests leave on the server do not compete for it
CONTAINER = {"name": "main", "image": "job", "resources": {"limits": {GPU: 1}}}
NO_SURGE = {"maxSurge": 0, "maxUnavailable": 1}


class OpenGate:
    """A workload that fills its node, and has the pull request of a new image open."""

    def __init__(self, stage, ground):
        self.stage = stage
        self.ground = ground
        self.pods = f"/api/v1/namespaces/{stage.namespace}/pods"
        shutil.rmtree(stage.team.output)
        stage.team.output.symlink_to(ground.bare)
        file = Installation(stage.team.folder, ground).settings("forge", ground.terms.token.file)
        stage.settings["pipelines"][0]["forge"] = yaml.safe_load(file.read_text())["pipelines"][0]["forge"]
        stage.players[0] = KthenaPlayers(stage)

    def open(self, replicas, **policy):
        stage = self.stage
        node = {"metadata": {"name": stage.namespace}}
        stage.server.ask("POST", "/api/v1/nodes", node)
        path = f"/api/v1/nodes/{stage.namespace}"
        stage.server.ask("PATCH", path, {"spec": {"taints": None}}, MERGE)
        stage.server.ask("PATCH", f"{path}/status", {"status": {"allocatable": {GPU: replicas}}}, MERGE)
        stage.change("nvidia.com/gpu", GPU)
        stage.change("replicas: 4", f"replicas: {replicas}")
        self.set_policy(strategy="Parallel", renames="Accepted", steps=["100%"], **policy)
        stage.until("Stable")
        stage.turn()
        stage.change("0.10.1", "0.10.2")
        stage.until("WaitingForGate", merges=0)
        stage.turn()  # the following passes may reuse this plan

    def set_policy(self, **fields):
        policy = yaml.safe_load(gitrepo.read(self.stage.team.source, "main", "specs/policy.yaml"))
        self.stage.team.commit({"policy.yaml": yaml.dump(policy | {"spec": policy["spec"] | fields})})

    def queue_job(self):
        job = {"metadata": {"name": "job"}, "spec": {"containers": [CONTAINER]}}
        assert self.stage.server.ask("POST", self.pods, job).status == 201

    def remove_job(self):
        self.stage.server.ask("DELETE", f"{self.pods}/job", {"gracePeriodSeconds": 0})

    def list_mergeable(self):
        requests = self.ground.forge.latest()
        return [
            found for found in requests if found.state is PullRequestState.OPEN and not found.content.draft
        ]


@pytest.fixture
def gate(groups, tmp_path, monkeypatch):
    create = KthenaPlayer._create

    def create_on_node(player, pod, live):
        containers = [CONTAINER | {"image": part["image"]} for part in pod["spec"]["containers"]]
        create(player, pod | {"spec": {"containers": containers, "nodeName": groups.namespace}}, live)

    monkeypatch.setattr(KthenaPlayer, "_create", create_on_node)
    (tmp_path / "forge").mkdir()
    with on_github(tmp_path / "forge") as ground:
        opened = OpenGate(groups, ground)
        yield opened
    opened.remove_job()
    groups.server.ask("DELETE", f"/api/v1/nodes/{groups.namespace}")


@pytest.mark.parametrize(
    ("replicas", "proof", "capacity"),
    [(1, "Cluster", NO_SURGE | {"downtime": "Accepted"}), (2, "Manual", NO_SURGE)],
)
def test_the_next_pass_blocks_the_pull_request(gate, replicas, proof, capacity):
    stage = gate.stage
    stage.now = stage.now.replace(minute=0) + timedelta(hours=1)
    window = {"cron": "0 * * * *", "duration": "30m", "tz": "UTC"}
    gate.open(replicas, proof=proof, capacity=capacity, windows=[window])
    (request,) = gate.list_mergeable()
    assert "dates from the last pass" in request.content.body

    def after_pass():
        stage.once()
        return len(gate.list_mergeable())

    gate.queue_job()
    assert after_pass() == 0
    gate.remove_job()
    assert (after_pass(), after_pass()) == (1, 1)
    stage.now += timedelta(minutes=30)
    assert after_pass() == 0
    stage.now += timedelta(minutes=30)
    assert (after_pass(), after_pass()) == (1, 1)
    gate.set_policy(suspend=True)
    assert after_pass() == 0


def test_the_service_checks_for_room_in_the_pass_that_merges(gate):
    stage = gate.stage
    gate.ground.require_approvals(1)
    gate.open(2, proof="Cluster", capacity=NO_SURGE, gate="Automatic")
    (request,) = gate.list_mergeable()
    assert "merged automatically" in request.content.body
    gate.ground.require_approvals(0)
    gate.queue_job()
    assert stage.turn().state.candidate is None
    gate.remove_job()
    assert stage.turn().state.candidate is not None
