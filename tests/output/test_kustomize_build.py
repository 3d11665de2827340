"""Build the output with a real kubectl, as Argo CD and Flux do: the root, `_capacity` and each workload."""

from pathlib import Path
from subprocess import run
from typing import Any

import pytest
import yaml

from tests.reconcile.support.scenarios import merged_gate, removal
from tests.reconcile.support.specs import config, serving
from tests.reconcile.support.world import World
from tests.source.source_repo import kustomize_runner

pytestmark = pytest.mark.slow


def build(world: World, folder: str) -> list[dict[str, Any]]:
    """Build a folder of a fresh clone."""
    clone = world.folder / f"clone-{world.head()[:8]}"
    if not clone.exists():
        world.checkout(clone)
    command = [str(kustomize_runner().binary), "kustomize", str(clone / folder)]
    process = run(command, capture_output=True, check=False)
    assert process.returncode == 0, process.stderr.decode()
    return [manifest for manifest in yaml.safe_load_all(process.stdout) if manifest]


def names(objects: list[dict[str, Any]]) -> set[tuple[str, str]]:
    return {(manifest["kind"], manifest["metadata"]["name"].partition("-r")[0]) for manifest in objects}


@pytest.fixture
def published(world: World) -> World:
    """Two workloads in two namespaces, objects of a namespace and of none."""
    far = serving("far").replace("namespace: serving", "namespace: far")
    role = "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: 'ops:read'}\n"
    world.commit({"specs/chat.yaml": serving(), "specs/far.yaml": far, "specs/role.yaml": role})
    world.commit({"specs/notes.yaml": config(), "specs/bare.yaml": config("bare", namespace="bare")})
    world.settle()
    return world


def test_the_root_builds_every_object(published: World) -> None:
    assert names(build(published, "rollouts")) == {
        ("ModelServing", "chat"),
        ("ControllerRevision", "chat"),
        ("ModelServing", "far"),
        ("ControllerRevision", "far"),
        ("ConfigMap", "notes"),
        ("ConfigMap", "bare"),
        ("ClusterRole", "ops:read"),
    }


def test_the_capacity_aggregate_builds_workloads_and_revisions(published: World) -> None:
    kinds = {kind for kind, _ in names(build(published, "rollouts/_capacity"))}
    assert kinds == {"ModelServing", "ControllerRevision"}


@pytest.mark.parametrize("folder", ["serving/chat", "far/far"])
def test_each_workload_is_built_alone(published: World, folder: str) -> None:
    name = folder.rpartition("/")[2]
    built = names(build(published, f"rollouts/{folder}/capacity"))
    assert built == {("ModelServing", name), ("ControllerRevision", name)}


def test_each_passthrough_folder_can_be_built_alone(published: World) -> None:
    assert names(build(published, "rollouts/serving/_others")) == {("ConfigMap", "notes")}
    assert names(build(published, "rollouts/_cluster")) == {("ClusterRole", "ops:read")}


def test_every_workload_that_is_built_is_protected_from_pruning(published: World) -> None:
    for manifest in build(published, "rollouts/_capacity"):
        if manifest["kind"] == "ModelServing":
            annotations = manifest["metadata"]["annotations"]
            assert annotations["argocd.argoproj.io/sync-options"] == "Prune=false,Delete=false"
            assert annotations["kustomize.toolkit.fluxcd.io/prune"] == "disabled"


def test_every_step_of_a_rollout_can_be_built(world: World) -> None:
    merged_gate(world)
    while world.gates():
        build(world, "rollouts")
        world.settle()
        build(world, "rollouts")
        if world.gates():
            world.merge()
    assert len(build(world, "rollouts")) == 3


def test_a_removed_workload_is_no_longer_built(world: World) -> None:
    removal(world)
    world.settle()
    assert ("ModelServing", "chat") not in names(build(world, "rollouts"))
    assert ("ModelServing", "b") in names(build(world, "rollouts"))


def test_a_blocked_or_foreign_folder_does_not_break_the_build(published: World) -> None:
    published.edit(
        {"rollouts/team/app/rollout.yaml": "kind: Rollout\n", "rollouts/serving/b/rollout.yaml": "x"}
    )
    published.commit({"specs/b.yaml": serving("b")})
    published.edit({f"rollouts/far/far/{path}": None for path in _capacity(published, "far/far")})
    published.edit({"rollouts/far/far/rollout.yaml": "damaged"})
    published.settle()
    assert ("ModelServing", "chat") in names(build(published, "rollouts"))


def _capacity(world: World, folder: str) -> list[str]:
    start = f"rollouts/{folder}/"
    return [path.removeprefix(start) for path in world.tree() if path.startswith(f"{start}capacity/")]


def test_the_kustomizations_list_files_that_are_there_and_nothing_twice(published: World) -> None:
    clone = published.checkout(published.folder / "clone")
    for file in clone.rglob("kustomization.yaml"):
        listed = yaml.safe_load(file.read_text())["resources"]
        assert listed == sorted(set(listed))
        assert all(Path(file.parent, resource).exists() for resource in listed)
