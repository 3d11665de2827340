"""A new `spec.restart` id of a graph is reported when published, and held back during an update."""

from gitops_rollout.api.json_values import Json, at
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.planner.state.inputs import Command
from tests.planner.support.graphs import GraphStage, graph

OLD, NEW = "engine:1.0.0", "engine:2.0.0"


def whole(image: str = OLD, restart: str = "one") -> GraphStage:
    """Return a published graph under the Whole strategy, with a restart id."""
    stage = GraphStage(graph(image, restart={"id": restart}), Policy())
    stage.settle()
    return stage


def restart_id(stage: GraphStage) -> Json:
    (only,) = stage.graphs.values()
    return at(only, "spec", "restart", "id")


def change_source(stage: GraphStage, image: str, restart: str) -> GraphStage:
    stage.source(graph(image, restart={"id": restart})).settle()
    return stage


def test_new_id_is_published_and_reported_with_the_pods_it_restarts() -> None:
    stage = whole()
    stage.source(graph(OLD, restart={"id": "two"}))
    stage.run_pass()
    (note,) = [entry for entry in stage.last.plan.notes if entry.code == "RESTART_REQUESTED"]  # type: ignore[union-attr]
    assert "Decode (4 pods" in note.message
    assert stage.last.change_summary == "follow its controls, and restart its pods"  # type: ignore[union-attr]
    assert restart_id(stage) == "two"


def test_new_id_is_held_until_the_update_completes() -> None:
    stage = change_source(whole(), NEW, "one")
    stage.through("all")
    change_source(stage, NEW, "two")
    assert restart_id(stage) == "one"
    assert "CONTROLS_HELD" in stage.codes
    assert restart_id(stage.through("complete")) == "two"


def test_rollback_does_not_publish_a_new_id() -> None:
    stage = change_source(whole(), NEW, "one")
    stage.through("all")
    change_source(stage, NEW, "two").run_command(Command.ABORT)
    assert (restart_id(stage), stage.image_in(*stage.graphs.values())) == ("one", OLD)


def test_id_of_an_aborted_revision_does_not_restart_stable() -> None:
    stage = change_source(whole(), NEW, "one")
    stage.through("all")
    change_source(stage, NEW, "two").run_command(Command.ABORT).through("complete")
    assert (restart_id(stage), "CONTROLS_HELD" in stage.codes) == ("one", True)
    assert restart_id(change_source(stage, OLD, "three")) == "three"


def test_id_changed_before_the_first_merge_is_published_on_stable() -> None:
    stage = change_source(whole(), NEW, "two")
    assert (restart_id(stage), stage.image_in(*stage.graphs.values())) == ("two", OLD)
