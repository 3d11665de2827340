"""A rollout that renames a graph or its frontend warns about objects that still refer to the old name."""

import pytest

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Object
from tests import gitrepo
from tests.cli.support.router_policies import CONTRACT_ONE_POLICY
from tests.planner.support.router_only import NEW, NEWER, OLD, OTHERS, graph
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow


def object_referring_to(name: str) -> str:
    """Return a manifest that refers to the object `name`."""
    value: Object = {
        "apiVersion": "example.com/v1",
        "kind": "Watch",
        "metadata": {"name": f"for-{name}", "namespace": "serving"},
        "spec": {"objectRef": {"kind": "Deployment", "name": name}},
    }
    return emit(value)


def open_gates(world: World) -> list[str]:
    return [name for name in world.refs() if name.startswith("gitops-rollout/gate/serving/dgd-chat/")]


def merge_all_gates(world: World) -> World:
    """Merge gates until none is open."""
    world.settle()
    while gates := open_gates(world):
        gitrepo.merge(world.output, "main", gates[0])
        world.settle()
    return world


def publish_graph(world: World) -> World:
    names = ("chat", "chat-frontend", "chat-decode")
    files = {f"specs/{name}-named.yaml": object_referring_to(name) for name in names}
    world.commit({**files, "specs/policy.yaml": CONTRACT_ONE_POLICY, "specs/chat.yaml": emit(graph(OLD))})
    return merge_all_gates(world)


def rename_warnings(world: World) -> str:
    """Run a pass and return its GRAPH_RENAMED warnings."""
    report = world.poll()
    return "; ".join(warning.message for warning in report.warnings if warning.code == "GRAPH_RENAMED")


def graph_files(world: World) -> set[str]:
    folder = "rollouts/serving/chat/capacity/"
    paths = {path.removeprefix(folder) for path in world.tree() if path.startswith(folder)}
    return {path for path in paths if path.startswith("dgd")}


def test_replacing_the_whole_graph_warns_about_every_name(world: World) -> None:
    publish_graph(world).commit({"specs/chat.yaml": emit(graph(NEW, OTHERS))})
    warnings = rename_warnings(world)
    assert "nothing is called chat any more" in warnings
    assert all(f"Watch/for-{name}" in warnings for name in ("chat", "chat-frontend", "chat-decode"))


def test_replacing_only_the_routers_warns_about_the_frontend_name(world: World) -> None:
    publish_graph(world).commit({"specs/chat.yaml": emit(graph(NEW))})
    warnings = rename_warnings(world)
    assert "chat-frontend no longer serves, but Watch/for-chat-frontend names it" in warnings


def test_replacing_the_workers_later_warns_and_removes_the_original_graph(world: World) -> None:
    merge_all_gates(publish_graph(world)).commit({"specs/chat.yaml": emit(graph(NEW))})
    merge_all_gates(world)
    assert len(graph_files(world)) == 2
    world.commit({"specs/chat.yaml": emit(graph(NEWER, OTHERS))})
    assert "nothing is called chat any more" in rename_warnings(world)
    merge_all_gates(world)
    assert len(graph_files(world)) == 1
    assert "dgd.yaml" not in graph_files(world)
