"""A wait for room in the status, dashboard, metrics and pull request. The API server is real."""

import shutil
from datetime import timedelta

import pytest
import yaml

from gitops_rollout.service.dashboard.pages import render_page
from gitops_rollout.service.dashboard.rollout_page import RolloutPage
from gitops_rollout.service.dashboard.rows import build_row
from gitops_rollout.service.metrics.workload_metrics import workload_metrics_of
from tests import gitrepo
from tests.abort.installation import Installation
from tests.cluster.conftest import canary as canary  # noqa: PLC0414  # a fixture
from tests.cluster.support.stage import KthenaPlayers
from tests.drawn import LONG
from tests.forge.support.fake_testbeds import on_github
from tests.forge.support.testbed import MEL
from tests.servers.kthena import MERGE, KthenaPlayer

pytestmark = pytest.mark.slow
OLD = "vllm:0.10.1"
NEW = "vllm:0.10.2"
WORDS = "0/4 nodes are available: 4 Insufficient nvidia.com/gpu <b>"


class FullCluster:
    """A rollout without surge, whose new pods stay Pending while the scheduler has `words`."""

    def __init__(self, stage, ground):
        self.stage = stage
        self.ground = ground
        self.words = WORDS

    def start(self):
        stage = self.stage
        shutil.rmtree(stage.team.output)
        stage.team.output.symlink_to(self.ground.bare)
        file = Installation(stage.team.folder, self.ground).settings("forge", self.ground.terms.token.file)
        stage.settings["pipelines"][0]["forge"] = yaml.safe_load(file.read_text())["pipelines"][0]["forge"]
        stage.players[0] = KthenaPlayers(stage)
        rollout = yaml.safe_load(gitrepo.read(stage.team.source, "main", "specs/rollout.yaml"))
        rollout["spec"] |= {"strategy": "Parallel", "renames": "Accepted", "adopt": None, "proof": "Cluster"}
        rollout["spec"] |= {"steps": ["100%"], "capacity": {"maxSurge": 0, "maxUnavailable": 2}}
        stage.team.commit({"rollout.yaml": yaml.dump(rollout)})
        stage.until("Stable")
        stage.change(OLD, NEW)
        stage.until("WaitingForGate", merges=0)
        self.gate = max(self.ground.forge.latest(), key=lambda request: request.number)
        self.ground.merge(MEL, self.gate.number)
        stage.pace = 60
        stage.until("WaitingForRoom", merges=0)

    def keeps_pending(self, name, pod):
        if not self.words or NEW not in str(pod):
            return False
        condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
        status = {"phase": "Pending", "conditions": [condition | {"message": self.words}]}
        path = f"/api/v1/namespaces/{self.stage.namespace}/pods/{name}/status"
        return self.stage.server.ask("PATCH", path, {"status": status}, MERGE).status == 200

    def after(self, minutes):
        self.stage.now += timedelta(minutes=minutes)
        return self.stage.turn()

    @property
    def comment(self):
        (body,) = (found.body for found in self.ground.forge.comments(self.gate) if "-result" in found.body)
        return body


@pytest.fixture
def full(canary, tmp_path, monkeypatch):
    (tmp_path / "forge").mkdir()
    with on_github(tmp_path / "forge") as ground:
        cluster = FullCluster(canary, ground)
        mark_ready = KthenaPlayer._say
        create = KthenaPlayer._create

        def schedule(player, name, pod, ready):
            if not cluster.keeps_pending(name, pod):
                mark_ready(player, name, pod, ready=ready)

        def create_with_gpu(player, pod, live):
            containers = [
                part | {"resources": {"limits": {"nvidia.com/gpu": 1}}} for part in pod["spec"]["containers"]
            ]
            create(player, pod | {"spec": {"containers": containers}}, live)

        monkeypatch.setattr(KthenaPlayer, "_create", create_with_gpu)
        monkeypatch.setattr(KthenaPlayer, "_say", schedule)
        cluster.start()
        yield cluster


def test_every_display_shows_the_wait_and_one_comment_follows_it_to_the_end(full):
    stage = full.stage
    report = full.after(3)
    row = build_row("default", report)
    page = render_page("rollout.html", {"page": RolloutPage(row), "error": "", "failures": {}})
    comment = full.comment
    for shown in (" ".join(stage.typed("status", "chat").out.split()), page, comment):
        assert all(
            part in shown for part in ("short of 2 GPUs", "4 Insufficient nvidia.com/gpu", "Free or add")
        )
    assert ("gpu &lt;b&gt;" in page, f"`{WORDS}`" in comment) == (True, True)
    room = stage.typed("status", "-o", "json").json["workloads"][0]["room"]
    assert (room["gpus"], room["message"]) == (2, WORDS)
    samples = workload_metrics_of("default", report).samples(stage.now)
    assert ("rollout_missing_gpus", ("candidate", "pending"), 2) in samples

    full.words = WORDS.replace("4", "5")
    full.after(1)
    assert full.comment == comment

    for minutes in (60, 5, 5, 5, 5):
        row = build_row("default", full.after(minutes))
        assert (row.state, "**Postponed:**" in full.comment) == ("WaitingForRoom", True)
    full.words = ""
    full.ground.comment(MEL, full.gate.number, "/rollout retry")
    stage.pace = 600
    stage.until("Stable", merges=0)
    assert "**Completed:**" in full.comment


@pytest.mark.parametrize("passes", [0, 4] if LONG else [0])
def test_postponed_rollout_is_aborted_from_its_merged_gate(full, passes):
    for minutes in (60, *[5] * passes):
        full.after(minutes)
    full.ground.comment(MEL, full.gate.number, "/rollout abort too big")
    full.stage.until("Aborted", merges=0)
    assert "**Aborted:**" in full.comment
    assert "too big" in full.comment
