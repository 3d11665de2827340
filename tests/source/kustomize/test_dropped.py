"""A folder that loses its last reference is switched off, and never starts a second copy."""

import shutil

import pytest

from gitops_rollout.api.settings.settings import SourceSettings
from tests.cli.shell import run
from tests.programs import program
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World, codes

pytestmark = pytest.mark.slow

RECORD = "rollouts/.dropped-folders"
PROD = "specs/prod/kustomization.yaml"


def model(name, folder="models"):
    return {
        f"specs/{folder}/{name}/kustomization.yaml": "resources: [model.yaml]",
        f"specs/{folder}/{name}/model.yaml": serving(name),
    }


def overlay(*names, namespace="prod"):
    return {PROD: f"namespace: {namespace}\nresources: {[f'../models/{name}' for name in names]}"}


def push(world, files):
    world.commit(files)
    return world.poll()


def published(world):
    return sorted("/".join(path.split("/")[1:3]) for path in world.tree() if path.endswith("/rollout.yaml"))


@pytest.fixture
def world(tmp_path):
    program("kustomize")
    world = World(tmp_path)
    world.commit(model("chat") | model("coder"))
    return world


def test_folder_stays_off_after_its_deletion_until_it_is_named(world):
    push(world, overlay("chat", "coder"))
    assert "UNLISTED_SKIPPED" in codes(push(world, overlay("chat")))
    assert published(world) == ["prod/chat", "prod/coder"]
    for _ in ("delete", "unprotected"):
        world.merge(world.gate("coder"))
        world.poll()
    shutil.rmtree(world.cache)
    push(world, model("embed"))
    assert published(world) == ["prod/chat", "serving/embed"]

    world.configure(source=SourceSettings(url=str(world.source), inner_paths=("specs/models/coder",)))
    world.poll()
    assert "serving/coder" in published(world)
    assert RECORD not in world.tree()


@pytest.mark.parametrize(
    "change",
    [{PROD: None}, overlay("chat") | dict.fromkeys(model("coder")) | model("coder", "archive")],
    ids=["overlay deleted", "folder moved"],
)
def test_other_ways_to_lose_the_reference_start_no_copy(world, change):
    push(world, overlay("chat", "coder"))
    push(world, change)
    assert published(world) == ["prod/chat", "prod/coder"]


def test_entry_of_a_plain_list_switches_off_but_deleting_the_list_does_not(world):
    both = overlay("chat", "coder", namespace="serving")
    push(world, both)
    push(world, overlay("chat", namespace="serving"))
    assert "delete" in world.gate("coder")
    push(world, both)
    push(world, {PROD: None})
    assert (world.gates(), RECORD in world.tree()) == ([], False)


def test_reverting_a_mistaken_entry_restores_the_root(world):
    push(world, overlay("chat") | model("embed"))
    push(world, overlay("chat", "coder"))
    push(world, overlay("chat"))
    assert "/prod/" in world.gate("coder")
    assert RECORD not in world.tree()


def test_diff_shows_only_the_deletion(tmp_path):
    program("kustomize")
    for side, names in (("old", ["chat", "coder"]), ("new", ["chat"])):
        for path, content in (model("chat") | model("coder") | overlay(*names)).items():
            (tmp_path / side / path).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / side / path).write_text(content)
    workloads = run("diff", tmp_path / "old", tmp_path / "new", "-o", "json").json["workloads"]
    assert [workload["verdict"] for workload in workloads if workload["name"] == "coder"] == ["DELETED"]
