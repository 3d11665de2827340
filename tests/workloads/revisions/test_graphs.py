"""Revision history of a DynamoGraphDeployment under the Whole strategy, where one gate updates every pod.

A number in a test's name is the prefix of a case's folder in the shared test data.
"""

from collections.abc import Callable

import pytest

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.planner.state.inputs import Command, CommandKind, PublishedState
from tests.planner.support.stage import steps
from tests.workloads.dynamograph.manifests import component, graph
from tests.workloads.modelserving.manifests import pod
from tests.workloads.revisions.support.graphs import (
    OBJECT,
    GraphStage,
    chat_graph,
    chat_graph_v1alpha1,
    graph_with_open_gate,
    published_graph,
)
from tests.workloads.revisions.support.histories import import_command, legacy_revision

A, B, C = "engine:a", "engine:b", "engine:c"


def step(stage: GraphStage) -> str | None:
    return stage.gate.step if stage.gate else None


def members(stage: GraphStage) -> dict[str, Object]:
    """Return the published components by name."""
    listed = sequence(at(stage.published, "spec", "components"))
    return {str(at(entry, "name")): mapping(entry) for entry in listed}


def respelled(value: Object) -> Object:
    """Return an equivalent graph, with reversed components and added empty fields."""
    components: list[Json] = [
        {**mapping(entry), "podTemplate": {**mapping(at(entry, "podTemplate")), "metadata": {}}}
        for entry in reversed(sequence(at(value, "spec", "components")))
    ]
    return {**value, "spec": {"components": components, "annotations": {}}}


def test_new_graph_is_published_unchanged_and_unlabelled() -> None:
    stage = published_graph()
    assert stage.published["spec"] == chat_graph()["spec"]
    assert (stage.labelled, stage.gate) == (set(), None)


def test_one_gate_moves_everything_and_another_one_completes() -> None:
    stage = graph_with_open_gate()
    assert (step(stage), stage.images["Decode"]) == ("all", A)
    stage.through("all")
    assert (step(stage), stage.images) == ("complete", {"Frontend": "router:a", "Decode": B})
    stage.through("complete")
    assert (stage.gate, stage.state.stable, stage.state.candidate) == (None, stage.recorded(B), None)


def test_policy_steps_collapse_into_one_gate() -> None:
    stage = GraphStage(chat_graph(), policy=steps(1, "50%", "100%"))
    stage.settle().source(chat_graph(engine=B)).settle()
    stage.through("100pct", "complete")
    assert stage.images["Decode"] == B


def test_only_what_changed_is_labelled() -> None:
    assert graph_with_open_gate().through("all").labelled == {"Decode"}
    assert graph_with_open_gate(A, "router:b").through("all").labelled == {"Frontend"}


def test_revert_before_the_first_merge_closes_the_gate() -> None:
    stage = graph_with_open_gate()
    before = stage.line.files[OBJECT]
    assert stage.source(chat_graph()).settle().gate is None
    assert stage.line.files[OBJECT] == before


def test_revert_in_mid_rollout_rolls_back_without_a_new_revision() -> None:
    stage = graph_with_open_gate()
    stage.through("all").source(chat_graph()).settle()
    assert (stage.images["Decode"], stage.labelled, step(stage)) == (A, set(), "complete")
    stage.through("complete")
    assert (stage.state.stable, len(stage.state.inventory)) == (stage.recorded(A), 3)


def test_36_revert_after_completion_reuses_the_first_revision() -> None:
    stage = graph_with_open_gate()
    stage.through("all", "complete").source(chat_graph()).settle()
    head = stage.head()
    assert isinstance(head, PublishedState)
    assert [revision.number for revision in head.history] == [2, 3]
    assert stage.through("all", "complete").state.stable == stage.recorded(A)


def test_third_revision_replaces_the_candidate_through_its_own_gate() -> None:
    stage = graph_with_open_gate()
    stage.through("all").source(chat_graph(engine=C)).settle()
    assert (stage.images["Decode"], step(stage)) == (B, "all")
    stage.through("all", "complete")
    assert (stage.images["Decode"], stage.state.stable) == (C, stage.recorded(C))


@pytest.mark.parametrize("gates", [(), ("all",)])
def test_scaling_in_mid_rollout_changes_a_number_and_nothing_else(gates: tuple[str, ...]) -> None:
    stage = graph_with_open_gate()
    stage.through(*gates)
    before, open_step = stage.published, step(stage)
    stage.source(chat_graph(engine=B, replicas=5)).settle()
    scaled = [
        5 if at(entry, "name") == "Decode" else None for entry in sequence(at(before, "spec", "components"))
    ]
    shown = sequence(at(stage.published, "spec", "components"))
    assert [at(entry, "replicas") for entry in shown] == scaled
    assert [at(entry, "podTemplate") for entry in shown] == [
        at(entry, "podTemplate") for entry in sequence(at(before, "spec", "components"))
    ]
    assert step(stage) == open_step


def test_an_alpha_source_stays_alpha() -> None:
    stage = published_graph(chat_graph_v1alpha1())
    assert stage.published["spec"] == chat_graph_v1alpha1()["spec"]
    stage.source(chat_graph_v1alpha1(engine=B)).settle().through("all", "complete")
    assert (at(stage.published, "apiVersion"), stage.images["Decode"]) == ("nvidia.com/v1alpha1", B)


@pytest.mark.parametrize(
    ("one", "other"), [(chat_graph_v1alpha1, chat_graph), (chat_graph, chat_graph_v1alpha1)]
)
def test_the_other_api_version_writes_nothing(one: Callable[[], Object], other: Callable[[], Object]) -> None:
    stage = published_graph(one())
    before = stage.line.files
    assert stage.source(other()).settle().line.files == before


def test_the_other_api_version_in_mid_rollout_writes_nothing() -> None:
    stage = graph_with_open_gate()
    stage.through("all")
    before = stage.line.files
    assert stage.source(chat_graph_v1alpha1(engine=B)).settle().line.files == before


@pytest.mark.parametrize("gates", [(), ("all",), ("all", "complete")])
def test_a_respelling_writes_nothing(gates: tuple[str, ...]) -> None:
    stage = graph_with_open_gate()
    stage.through(*gates)
    before = stage.line.files
    assert stage.source(respelled(chat_graph(engine=B))).settle().line.files == before


def test_deletion_takes_two_gates() -> None:
    stage = published_graph()
    stage.source(None).settle().through("delete")
    assert "Prune=false" not in str(stage.published)
    stage.merge(settle=False).run_pass()
    assert stage.line.files == {}


def test_a_rollback_by_command_holds() -> None:
    stage = graph_with_open_gate()
    stage.through("all", "complete")
    stage.run_command(Command(CommandKind.ROLLBACK, revision=stage.recorded(A))).through("all", "complete")
    assert (
        stage.images["Decode"],
        stage.gate,
        stage.source(chat_graph(engine=B, replicas=3)).settle().gate,
    ) == (A, None, None)


@pytest.mark.parametrize(
    "wanted",
    [
        graph(component("Frontend", "frontend", podTemplate=pod("router:a"))),
        graph(component("Frontend", "frontend"), component("Other", "decode")),
        graph(*[component(name) for name in ("Frontend", "Decode", "More")]),
    ],
)
def test_28_a_component_that_comes_or_goes_is_refused_and_the_rest_stays(wanted: Object) -> None:
    stage = published_graph()
    before = stage.line.files
    plan = stage.source(wanted).run_pass().plan
    assert [problem.code for problem in plan.problems] == ["COMPONENT_SET"]
    assert stage.line.files == before


def test_28_running_rollout_continues_while_the_source_is_refused() -> None:
    stage = graph_with_open_gate()
    stage.source(graph(component("Frontend"))).settle().through("all", "complete")
    assert stage.images["Decode"] == B


def test_manual_edit_of_the_output_is_reverted() -> None:
    stage = graph_with_open_gate()
    stage.through("all")
    before = stage.published
    stage.line.commit({OBJECT: emit(chat_graph(engine="engine:evil")).encode()})
    assert stage.settle() is stage
    assert stage.published["spec"] == before["spec"]


def test_import_history_is_refused_for_a_graph() -> None:
    assert published_graph().refusal(import_command(legacy_revision()))
