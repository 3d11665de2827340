"""Follow docs/operate/recovery.md."""

import json
import shutil

from tests import gitrepo
from tests.cluster.conftest import stage_example
from tests.cluster.support.applying import create_applying_pipeline
from tests.manual.guide import follows
from tests.reconcile.support.specs import config, serving


def state(team):
    return team.json("status")["workloads"][0]["reason"]


@follows("operate/recovery.md", "Lost history")
def test_revisions_from_an_old_clone_unblock_the_workload(guide, stable):
    guide.shell(f"git clone {stable.output} .")
    without_revisions = {
        path: gitrepo.read(stable.output, "main", path)
        for path in gitrepo.paths(stable.output)
        if "/revisions/" not in path
    }
    gitrepo.git(stable.output, "update-ref", "-d", "refs/heads/main")
    gitrepo.commit_files(stable.output, "main", without_revisions)
    shutil.rmtree(stable.folder / "cache")
    stable.commit({"chat.yaml": serving(image="engine:2", policy="steps")})
    stable("once")
    assert state(stable) == "Blocked"

    guide.run()

    stable.settle()
    assert state(stable) == "WaitingForGate"


@follows("operate/recovery.md", "A rebuilt cluster")
def test_a_rebuilt_cluster_starts_on_stable_and_the_rollout_is_retried(guide, server, tmp_path):
    stage = stage_example(server, tmp_path, "01-first-rollout")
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
