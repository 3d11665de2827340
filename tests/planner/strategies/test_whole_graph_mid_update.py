"""Warnings about interrupting the update of a Whole graph, by a rollback or by another revision."""

import pytest

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, with_at
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.message_layout import render_gate_message
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.rendered_plan import offered_impact
from gitops_rollout.workloads.dynamograph.kind import DynamoGraphKind
from gitops_rollout.workloads.validation.upstream import UpstreamRules
from tests.planner.support.graphs import GraphStage, graph

A, B, C = "engine:1.0.0", "engine:2.0.0", "engine:3.0.0"


def multinode_graph(image: str) -> Object:
    value = graph(image)
    nodes: dict[str, Object] = {"Decode": {"multinode": {"nodeCount": 2}}}
    written = map(mapping, sequence(at(value, "spec", "components")))
    components: list[Json] = [{**component, **nodes.get(str(component["name"]), {})} for component in written]
    return {**value, "spec": {**mapping(value["spec"]), "components": components}}


def offered(before: Object, after: Object, *gates: str) -> GraphStage:
    return GraphStage(before, Policy()).settle().source(after).settle().through(*gates)


def gate_text(stage: GraphStage, operator: Dynamo | None = None, release: str | None = None) -> str:
    """Return the text of the open gate."""
    assert stage.last is not None
    plan, kind = stage.last.plan, DynamoGraphKind(operator, upstream=UpstreamRules(version=release))
    assert plan.gate is not None
    impact = offered_impact(kind, stage.key, plan)
    context = GateContext(plan.state, impact, plan.gate.revision, "dgd/chat", kind, plan.pruned_history)
    return render_gate_message(stage.key, context, plan.gate, "main:rollouts")


def note(stage: GraphStage) -> str:
    assert stage.last is not None
    return " ".join(entry.message for entry in stage.last.plan.notes if entry.code == "BACK_IN_MID_UPDATE")


@pytest.mark.parametrize("gates", [(), ("all",)])
def test_gates_warn_about_the_cost_of_a_rollback(gates: tuple[str, ...]) -> None:
    body = gate_text(offered(graph(A), graph(B), *gates))
    assert "deletes the new workers at once and starts the old ones without surge" in body
    assert "merge `complete` first and then roll back. If they do not, roll back now" in body


def test_abort_warns_once() -> None:
    stage = offered(graph(A), graph(B), "all")
    stage.run_pass(Command.ABORT)
    assert "without surge" in note(stage)
    assert not note(stage.settle())


@pytest.mark.parametrize("back", ["source", "rollback"])
def test_reverted_source_and_rollback_command_warn_too(back: str) -> None:
    stage = offered(graph(A), graph(B), "all")
    if back == "source":
        stage.source(graph(A)).run_pass()
    else:
        stage.run_pass(Command(CommandKind.ROLLBACK, revision=stage.state.stable))
    assert "without surge" in note(stage)


def test_no_warning_before_the_merge_or_after_completion() -> None:
    stage = offered(graph(A), graph(B))
    stage.run_pass(Command.ABORT)
    assert not note(stage)
    stage = offered(graph(A), graph(B), "all", "complete")
    stage.source(graph(A)).run_pass()
    assert not note(stage)


def test_no_rollback_warning_under_grove() -> None:
    assert "If you abort" not in gate_text(offered(graph(A), graph(B)), Dynamo.GROVE)


def test_multinode_without_grove_before_1_5_warns_about_leftover_workers() -> None:
    body = gate_text(offered(multinode_graph(A), multinode_graph(B)), Dynamo.LWS, "v1.4")
    assert "GPUs are ADDED" in body
    assert "kubectl delete dcd -n serving -l nvidia.com/dynamo-graph-deployment-name=chat," in body
    body = gate_text(offered(multinode_graph(A), multinode_graph(B), "all"), Dynamo.LWS, "v1.4")
    assert "You must delete the leftovers" in body
    assert "nvidia.com/dynamo-worker-hash=HASH" in body


@pytest.mark.parametrize("gates", [(), ("all",)])
@pytest.mark.parametrize("operator", [Dynamo.LWS, None])
@pytest.mark.parametrize("release", ["v1.5", "v1.8", None])
def test_no_gate_asks_to_delete_workers_that_the_operator_may_be_draining(gates, operator, release):
    body = gate_text(offered(multinode_graph(A), multinode_graph(B), *gates), operator, release)
    assert "kubectl delete" not in body
    assert ("until you delete" in body) == (release is None)


def test_rollback_gate_names_the_leftovers_of_the_candidate() -> None:
    stage = offered(multinode_graph(A), multinode_graph(B), "all")
    stage.source(multinode_graph(A)).settle()
    assert f"that does not run {stage.state.stable}" in gate_text(stage, Dynamo.LWS, "v1.4")


def test_unknown_operator_setup_gets_the_worst_case_warning() -> None:
    assert "unless Grove runs it" in gate_text(offered(multinode_graph(A), multinode_graph(B)))
    assert "GPUs are ADDED" not in gate_text(offered(multinode_graph(A), multinode_graph(B)), Dynamo.GROVE)


def test_next_gate_also_compares_with_the_unconfirmed_revision() -> None:
    stage = offered(graph(A), graph(B), "all")
    runs = stage.state.candidate
    stage.source(graph(C)).settle()
    body = gate_text(stage)
    assert f"- the update to {runs} has ended, or you want to interrupt it:" in body
    assert f"What changes from {runs}, which is published now:" in body
    assert f"{B} → {C}" in body
    assert f"What changes from {stage.state.stable}, which is stable:" in body
    assert f"{A} → {C}" in body


def test_next_gate_omits_that_comparison_after_completion() -> None:
    stage = offered(graph(A), graph(B), "all", "complete")
    assert "which is published now" not in gate_text(stage.source(graph(C)).settle())


def test_commit_message_names_no_partition() -> None:
    stage = offered(graph(A), graph(B))
    stage.line.commit(stage.gate_changes)
    assert "partition" not in stage.run_pass().change_summary


def test_the_way_back_to_the_former_engine_keeps_its_permission():
    permission = ("metadata", "annotations", "nvidia.com/enable-backend-framework-change")
    old = with_at(graph(A), ("spec", "backendFramework"), "vllm")
    new = with_at(with_at(old, ("spec", "backendFramework"), "sglang"), permission, "true")
    stage = offered(old, new, "all").source(old)
    stage.run_pass()

    (published,) = stage.graphs.values()
    assert (at(published, "spec", "backendFramework"), at(published, *permission)) == ("vllm", "true")
