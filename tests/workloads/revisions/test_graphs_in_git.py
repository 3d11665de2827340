"""Graph rollouts in real Git repositories, and one pass over every real Dynamo manifest.

A number in a test's name is the prefix of a case's folder in the shared test data.
"""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.json_values import Object, at
from tests import gitrepo
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World, codes
from tests.shared import shared
from tests.workloads.dynamograph.manifests import component, graph
from tests.workloads.revisions.support.graphs import chat_graph, chat_graph_v1alpha1

pytestmark = pytest.mark.slow

OUTPUT = "rollouts/serving/chat/capacity/dgd.yaml"


def commit_and_settle(world: World, value: Object) -> None:
    world.commit({"specs/chat.yaml": emit(value)})
    world.settle()


def open_gate(world: World) -> str:
    (gate,) = [name for name in world.refs() if name.startswith("gitops-rollout/gate/serving/dgd-chat/")]
    return gate


def merge_gate(world: World, step: str) -> None:
    gate = open_gate(world)
    assert step in gate
    gitrepo.merge(world.output, "main", gate)
    world.settle()


def test_graph_is_rolled_out_by_one_gate_and_completed_by_another(world: World) -> None:
    commit_and_settle(world, chat_graph())
    assert "engine:a" in world.read(OUTPUT)
    commit_and_settle(world, chat_graph(engine="engine:b"))
    assert "engine:b" not in world.read(OUTPUT)
    merge_gate(world, "all")
    assert "engine:b" in world.read(OUTPUT)
    merge_gate(world, "complete")
    assert list(world.refs()) == ["main"]


def test_revert_rolls_back_and_a_third_revision_follows(world: World) -> None:
    commit_and_settle(world, chat_graph())
    commit_and_settle(world, chat_graph(engine="engine:b"))
    merge_gate(world, "all")
    commit_and_settle(world, chat_graph())
    assert "engine:b" not in world.read(OUTPUT)
    merge_gate(world, "complete")
    commit_and_settle(world, chat_graph(engine="engine:c"))
    merge_gate(world, "all")
    assert "engine:c" in world.read(OUTPUT)


def test_the_other_api_version_moves_no_ref(world: World) -> None:
    commit_and_settle(world, chat_graph())
    before = world.refs()
    commit_and_settle(world, chat_graph_v1alpha1())
    assert world.refs() == before


def test_28_a_refused_graph_stays_as_it_is_and_others_go_on(world: World) -> None:
    commit_and_settle(world, chat_graph())
    before = world.read(OUTPUT)
    world.commit({"specs/chat.yaml": emit(graph(component("Frontend"))), "specs/b.yaml": serving("b")})
    report = world.poll()
    assert ("COMPONENT_SET" in codes(report), report.refused) == (True, True)
    assert (world.read(OUTPUT), "rollouts/serving/b/rollout.yaml" in world.tree()) == (before, True)


def test_30_a_component_that_is_there_twice_is_refused(world: World) -> None:
    world.commit({"specs/chat.yaml": emit(graph(component("Decode"), component("Decode")))})
    assert world.poll().refused
    assert "main" not in world.refs() or OUTPUT not in world.tree()


def test_one_name_for_a_graph_and_a_serving_is_refused(world: World) -> None:
    world.commit({"specs/chat.yaml": emit(chat_graph()), "specs/other.yaml": serving("chat")})
    assert "NAME_SHARED" in codes(world.poll())


FoldersByFile = dict[str, list[str]]
"""The output folders (`namespace/name`) of the graphs in each file."""


def real_graph_files() -> Iterator[tuple[str, list[str]]]:
    """Yield the name of each readable file with the output folders of its graphs."""
    for path in sorted(shared("data", "dynamo", "dgd").glob("*.yaml")):
        with suppress(Unreadable):
            values = [document.value for document in load(path.read_bytes(), Limits())]
            graphs = [value for value in values if at(value, "kind") == "DynamoGraphDeployment"]
            yield (
                path.name,
                [
                    f"{at(value, 'metadata', 'namespace') or 'default'}/{at(value, 'metadata', 'name')}"
                    for value in graphs
                ],
            )


def collision_free_batches() -> list[FoldersByFile]:
    """Split the files into batches in which no two files have a graph of the same name."""
    groups: list[FoldersByFile] = []
    for name, places in real_graph_files():
        taken = ({folder for folders in group.values() for folder in folders} for group in groups)
        at_ = next((number for number, theirs in enumerate(taken) if not theirs & {*places}), len(groups))
        groups[at_:] = [{**(groups[at_] if at_ < len(groups) else {}), name: places}, *groups[at_ + 1 :]]
    return groups


def test_every_real_graph_is_published_or_refused(tmp_path: Path) -> None:
    published, refused, seen = list[str](), set[str](), dict[str, list[str]]()
    for number, group in enumerate(collision_free_batches()):
        world, folder = World(tmp_path / str(number)), shared("data", "dynamo", "dgd")
        world.commit({f"specs/{name}": (folder / name).read_bytes() for name in group})
        report = world.poll()
        problems = [
            *report.problems,
            *(problem for workload in report.workloads for problem in workload.problems),
        ]
        # Several files define the same ConfigMap, which is reported but blocks no graph.
        refused |= {
            problem.file.removeprefix("specs/") for problem in problems if problem.code != "DUPLICATE"
        }
        tree = world.tree()
        for name, places in group.items():
            published += [name] * all(f"rollouts/{place}/capacity/dgd.yaml" in tree for place in places)
        seen.update(group)
    assert {*published} | refused == seen.keys()
    # Eleven of the files contain null, which server-side apply refuses.
    assert (len(seen) > 140, len(refused) <= 12 + 11) == (True, True), refused
