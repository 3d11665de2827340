"""An object that reached the output branch without a valid approval is scaled to zero and then removed."""

from collections.abc import Callable

import pytest

from gitops_rollout.planner.state.inputs import Command
from tests.planner.support import graphs
from tests.planner.support.graphs import GraphStage
from tests.planner.support.stage import HOME, OBJECT, idle_workload

NONE = {"Frontend": 0, "Decode": 0, "Prefill": 0}


def merged_too_late() -> GraphStage:
    stage = graphs.mid_rollout()
    outdated = stage.gate_changes
    stage.run_command(Command.DECLINE).line.commit(outdated)
    return stage.settle()


def reverted_unseen() -> GraphStage:
    stage = graphs.mid_rollout()
    before = {path: stage.line.files.get(path) for path in stage.gate_changes}
    stage.merge(settle=False).line.commit(before)
    return stage.settle()


def file_of(stage: GraphStage) -> str:
    (path,) = (file for file in stage.line.files if file.startswith(f"{HOME}/capacity/dgd-r"))
    return path


@pytest.mark.parametrize("shown", [merged_too_late, reverted_unseen])
def test_orphan_stays_listed_without_pods_or_prune_protection(shown: Callable[[], GraphStage]) -> None:
    stage = shown()
    files, path = stage.line.files, file_of(stage)
    assert path.rpartition("/")[2].encode() in files[f"{HOME}/capacity/kustomization.yaml"]
    assert (stage.sizes["engine:2.0.0"], b"Prune=false" in files[path]) == (NONE, False)


def test_next_gate_removes_the_orphan() -> None:
    stage = merged_too_late()
    path = file_of(stage)
    stage.source(graphs.graph("engine:3.0.0")).settle().through("canary")
    assert path not in stage.line.files


def test_orphaned_revision_can_still_be_rolled_out() -> None:
    stage = reverted_unseen().through(*graphs.ALL_GATES)
    assert stage.sizes.keys() == {"engine:2.0.0"}
    assert b"Prune=false" in stage.line.files[file_of(stage)]


def test_orphan_restored_with_its_route_keeps_its_pods() -> None:
    stage = graphs.mid_rollout()
    older, size = dict(stage.line.files), stage.sizes["engine:1.0.0"]
    stage.through(*graphs.ALL_GATES).line.commit(older)
    assert stage.settle().sizes["engine:1.0.0"] == size
    assert b"Prune=false" not in stage.line.files[f"{HOME}/capacity/dgd.yaml"]


def test_user_copy_of_a_single_object_workload_is_left_alone() -> None:
    stage, name = idle_workload(), "r0123456789-chat"
    listing, file = f"{HOME}/capacity/kustomization.yaml", f"modelserving-{name}.yaml"
    copy = stage.line.files[OBJECT].replace(b"name: chat", f"name: {name}".encode())
    listed = stage.line.files[listing] + f"- {file}\n".encode()
    stage.line.commit({f"{HOME}/capacity/{file}": copy, listing: listed})
    assert stage.settle().line.files[f"{HOME}/capacity/{file}"] == copy
