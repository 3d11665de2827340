"""Follow docs/operate/recovery.md."""

import json
import shutil

import pytest
import yaml

from tests import gitrepo
from tests.cluster.conftest import stage_example
from tests.cluster.support.applying import create_applying_pipeline
from tests.cluster.support.stage import GATES, KthenaPlayers, Stage
from tests.manual.guide import follows
from tests.reconcile.support.specs import config, serving
from tests.servers.crds import MODEL_ROUTES, install_crds
from tests.servers.engine import Engines
from tests.servers.kthena_router import KthenaRouterPlayer
from tests.upgrade.cluster import COLLECTIONS


class OneRepository(Stage):
    """The output is the branch `rollouts` of the source. `team.output` is the sync tool's copy of it."""

    def sync(self):
        gitrepo.git(self.team.output, "fetch", "--quiet", str(self.team.source), "+rollouts:main")
        super().sync()

    def gates(self):
        return [name for name in gitrepo.branches(self.team.source) if name.startswith(GATES)]

    def merge(self):
        gitrepo.merge(self.team.source, "rollouts", *self.gates())

    def lose_branch_and_cache(self):
        gitrepo.point(self.team.source, "rollouts", None)
        shutil.rmtree(self.settings["cache"])

    def pods(self):
        pods = self.server.ask("GET", f"/api/v1/namespaces/{self.namespace}/pods").body["items"]
        return {pod["metadata"]["uid"] for pod in pods}


@pytest.fixture
def stage(guide, server, tmp_path):
    """A workload behind a ModelRoute, with the settings and the policy that `init` writes."""
    install_crds(server, *MODEL_ROUTES)
    example = stage_example(server, tmp_path, "12-kthena-router")
    example.team.commit({"rollout.yaml": None})
    example.change("entryTemplate:\n", "entryTemplate:\n        metadata: {labels: {app: chat}}\n")
    example.change("modelserving.volcano.sh/name: chat", "app: chat", "server.yaml")
    example.change(
        "modelName: chat\n  loraAdapters: [chat-legal]", f"modelName: {example.namespace}", "route.yaml"
    )
    guide.replace("/serving/", f"/{example.namespace}/")
    guide.replace("-n serving", f"-n {example.namespace}")
    guide.shell(f"git clone {example.team.source} .")
    guide.shell(f"gitops-rollout init --commit --kubeconfig {tmp_path}/kubeconfig --context test; git push")
    settings = yaml.safe_load((guide.folder / "gitops-rollout.yaml").read_text(encoding="utf-8"))
    settings["cache"] = f"{guide.environment['HOME']}/.cache/gitops-rollout"
    stage = OneRepository(example.team, server, example.namespace, settings, pace=660)
    stage.players = [KthenaPlayers(stage), KthenaRouterPlayer(server, stage.namespace)]
    stage.engines = Engines(server, stage.namespace)
    stage.once()
    stage.until("Stable")
    return stage


@follows("operate/recovery.md")
def test_each_loss_is_repaired_after_a_parallel_rollout(guide, stage):
    repository = stage.team.source
    router = stage.players[1]
    stage.change("0.10.1", "0.10.2")
    (graph,) = stage.until("Stable").state.graphs
    assert graph.name != "chat"
    stage.change("0.10.2", "0.10.3")
    stage.until("WaitingForGate", merges=0)
    stage.run_command("decline")
    stage.turn()
    before = stage.pods(), gitrepo.head(repository), {"0.10.2": 100}

    def assert_undisturbed(reason):
        stage.until(reason, merges=0)
        assert (stage.pods(), gitrepo.head(repository), router.answers()) == before

    guide.shell("git fetch")
    paths = (path for path in gitrepo.paths(stage.team.output) if "/revisions/" not in path)
    files = {path: gitrepo.read(repository, "rollouts", path) for path in paths}
    stage.lose_branch_and_cache()
    gitrepo.commit_files(repository, "rollouts", files)
    assert stage.once().workloads[0].blocked
    guide.run(until="origin/rollouts:refs")
    assert_undisturbed("Declined")

    guide.shell("git fetch")
    stage.lose_branch_and_cache()
    guide.run(until="plan")
    assert_undisturbed("Declined")

    stage.lose_branch_and_cache()
    guide.run(until="abort")
    assert_undisturbed("WaitingForGate")

    stage.until("WaitingForGate", merges=1)
    assert len(stage.images()) == 2
    stage.server.ask("DELETE", f"/{COLLECTIONS['modelservings']}/namespaces/{stage.namespace}/modelservings")
    stage.players[0].tick()
    assert stage.images() == {}
    guide.run(until="status")
    stage.sync_all()
    stage.until("Aborted")
    assert (list(stage.images().values()), router.answers()) == ([4], {"0.10.2": 100})
    guide.run()
    stage.until("WaitingForGate", merges=1)
    assert len(stage.images()) == 2


@follows("operate/recovery.md", "A rebuilt cluster")
def test_a_rebuilt_cluster_starts_on_stable_and_the_rollout_is_retried(guide, server, tmp_path):
    stage = stage_example(server, tmp_path, "14-in-place")
    stage.engines = Engines(server, stage.namespace)
    stage.until("Stable")
    ((stable_image, groups),) = stage.images().items()
    stage.change(stable_image, "engine:2")
    stage.until("WaitingForGate", merges=1)
    assert stage.images()["engine:2"] == 1
    guide.shell(f"cat > gitops-rollout.yaml <<'END'\n{json.dumps(stage.settings)}\nEND")
    server.ask("DELETE", stage.player.path)
    stage.player.tick()
    assert stage.images() == {}

    guide.run(until="status")
    stage.sync_all()
    stage.player.settle()
    assert stage.images() == {stable_image: groups}
    stage.until("Aborted", merges=0)
    guide.run()

    stage.until("WaitingForGate", merges=1)
    assert stage.images() == {stable_image: groups - 1, "engine:2": 1}


def test_direct_apply_creates_every_object_again(server, tmp_path):
    pipeline = create_applying_pipeline(server, tmp_path)
    pipeline.commit({"chat.yaml": serving(), "notes.yaml": config()})
    pipeline("once")
    names = pipeline.objects().keys()
    for kind in ("ModelServing", "ConfigMap", "ControllerRevision"):
        assert server.ask("DELETE", pipeline.path(kind)).status == 200
    assert pipeline.objects().keys() == set()
    assert pipeline.once()["errors"] == []
    assert pipeline.objects().keys() == names
