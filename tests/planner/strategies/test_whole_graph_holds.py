"""Under the Whole strategy, a pause or a partition on any component holds the entire graph."""

import pytest

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.planner.support.graphs import GraphStage, graph
from tests.workloads.revisions.support.histories import open_step

OLD, NEW = "engine:1.0.0", "engine:2.0.0"
HOLDS: list[Json] = [{"name": "Decode", "paused": True}, {"name": "Decode", "partition": 3}]


def offered(hold: Json) -> GraphStage:
    stage = GraphStage(graph(OLD), Policy())
    stage.settle()
    stage.source(graph(NEW, rollout={"components": [hold]})).settle()
    return stage


@pytest.mark.parametrize("hold", HOLDS)
def test_hold_blocks_the_gate_and_promote(hold: Json) -> None:
    stage = offered(hold)
    assert (stage.gate, stage.state.offered) == (None, stage.revision_of(NEW))
    assert stage.refusal(Command(CommandKind.PROMOTE, step="all"))


@pytest.mark.parametrize("hold", HOLDS)
def test_gate_opens_when_the_hold_is_removed(hold: Json) -> None:
    stage = offered(hold)
    stage.source(graph(NEW)).settle()
    assert open_step(stage) == "all"


def test_hold_makes_the_open_gate_stale() -> None:
    stage = GraphStage(graph(OLD), Policy())
    stage.settle()
    stage.source(graph(NEW)).settle()
    gate_changes = stage.gate_changes
    stage.source(graph(NEW, rollout={"components": [HOLDS[0]]})).settle()
    stage.line.commit(gate_changes)
    stage.settle()
    assert [stage.image_in(manifest) for manifest in stage.graphs.values()] == [OLD]


def test_hold_does_not_block_a_rollback() -> None:
    stage = offered(HOLDS[0])
    stage.source(graph(NEW)).settle().through("all", "complete")
    stage.source(graph(OLD, rollout={"components": [HOLDS[0]]})).settle()
    assert open_step(stage) == "all"
