"""An object that a user restores during its removal is drained and unprotected again before it is removed."""

from collections.abc import Callable

import pytest

from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.planner.support import graphs, routed
from tests.planner.support.graphs import GraphStage
from tests.planner.support.routed import RoutedStage
from tests.planner.support.router_only import mid_rollout
from tests.planner.support.stage import HOME, groups

type Ended = Callable[[], tuple[RoutedStage, str, bytes]]

PROTECTED = b"Delete=false"


def aborted() -> tuple[GraphStage, str, bytes]:
    """Return an aborted rollout before its last gate, the candidate's path, and its earlier content."""
    stage = mid_rollout("canary")
    (path,) = (file for file in stage.line.files if file.startswith(f"{HOME}/capacity/dgd-r"))
    before = stage.line.files[path]
    return stage.run_command(Command(CommandKind.ABORT)).settle(), path, before


def restored_candidate() -> tuple[GraphStage, str]:
    """Return an aborted rollout whose drained candidate was restored by hand, and its path."""
    stage = graphs.mid_rollout("canary")
    (path,) = (file for file in stage.line.files if file.startswith(f"{HOME}/capacity/dgd-r"))
    before = stage.line.files[path]
    stage.run_command(Command(CommandKind.ABORT)).settle().through("drained")
    stage.line.commit({path: before})
    return stage.settle(), path


def test_restored_graph_stops_prefill_last_again() -> None:
    stage, _ = restored_candidate()
    assert stage.sizes["engine:2.0.0"] == {"Frontend": 0, "Decode": 0, "Prefill": 1}


def test_restored_graph_is_still_removed() -> None:
    stage, path = restored_candidate()
    assert path not in stage.through("drained", "complete").line.files


def test_restored_stable_retires_in_order_again() -> None:
    stage = graphs.mid_rollout(*graphs.ALL_GATES[:-2])
    before = next(files for files in stage.line.versions if f"{HOME}/capacity/dgd.yaml" in files)
    stage.through("drained").line.commit({f"{HOME}/capacity/dgd.yaml": before[f"{HOME}/capacity/dgd.yaml"]})
    assert stage.settle().sizes["engine:1.0.0"] == {"Frontend": 0, "Decode": 0, "Prefill": 4}
    assert stage.through("drained", "complete").sizes.keys() == {"engine:2.0.0"}


def deleted() -> tuple[RoutedStage, str, bytes]:
    """Return a deletion before its last gate, the workload's path, and its earlier content."""
    stage, path = RoutedStage(groups("engine:a")).settle(), f"{HOME}/capacity/modelserving.yaml"
    before = stage.line.files[path]
    return stage.source(None).settle().through("delete"), path, before


def retiring() -> tuple[RoutedStage, str, bytes]:
    """Return a rollout of a third revision, the path of the first one's pool, and its earlier content."""
    stage = routed.attached()
    (pool,) = stage.pools()
    path = f"{HOME}/traffic/pool-{pool.revision}.yaml"
    before = stage.line.files[path]
    stage.source(groups("engine:b", 4)).settle().through(*routed.ALL_GATES)
    return stage.source(groups("engine:c", 4)).settle(), path, before


@pytest.mark.parametrize("ended", [aborted, deleted, retiring])
def test_restored_object_loses_its_prune_protection_again(ended: Ended) -> None:
    stage, path, before = ended()
    stage.line.commit({**stage.gate_changes, path: before})
    stage.run_pass()
    assert PROTECTED in before
    assert PROTECTED not in stage.line.files[path]
    assert "GATE_STALE" in stage.codes


@pytest.mark.parametrize(
    ("ended", "gate"), [(aborted, "complete"), (deleted, "unprotected"), (retiring, "canary")]
)
def test_restored_object_is_removed_when_the_gate_is_merged_again(ended: Ended, gate: str) -> None:
    stage, path, before = ended()
    stage.line.commit({**stage.gate_changes, path: before})
    stage.settle().later(minutes=60).settle()
    assert stage.gate is not None
    assert stage.gate.step == gate
    stage.merge(settle=False).run_pass()
    assert path not in stage.line.files
