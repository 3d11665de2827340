"""Gate texts and rollout file entries of router-only rollouts, compared with those of full graphs."""

from gitops_rollout.api.json_values import at, mapping, sequence
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.message_layout import gate_body_lines
from tests.planner.support.graphs import ALL_GATES, KEY, GraphStage
from tests.planner.support.graphs import mid_rollout as going_whole
from tests.planner.support.router_only import (
    NEW,
    NEWER,
    OLD,
    OTHERS,
    ROUTER_GATES,
    graph,
    mid_rollout,
    policy,
    promoted,
)
from tests.planner.support.stage import FILE
from tests.planner.support.traffic_simulation import parse_yaml


def gate_body(stage: GraphStage) -> str:
    """Return the body of the open gate."""
    assert stage.last is not None
    assert stage.gate is not None
    rendered, kind = stage.last, stage.kind.under(stage.state.strategy)
    context = GateContext(rendered.state, None, "", "dgd/chat", kind, rendered.plan.pruned_history)
    return "\n".join(gate_body_lines(KEY, context, stage.gate))


def name_of(stage: GraphStage, router: str) -> str:
    graph = stage.state.graph(stage.revision_of(router))
    return graph.name if graph is not None else ""


def test_the_first_gate_says_whose_workers_serve() -> None:
    body = gate_body(mid_rollout())
    assert "- it has routers only: the workers of chat serve both" in body
    assert "- Frontend: 0 → 1 of 2 replicas" in body
    assert "Decode" not in body


def test_later_gates_also_say_whose_workers_serve() -> None:
    assert "- it has routers only: the workers of chat serve both" in gate_body(
        mid_rollout(*ROUTER_GATES[:4])
    )


def test_full_graph_is_not_described_as_router_only() -> None:
    assert "routers only" not in gate_body(mid_rollout(terms=policy(), wanted=graph(NEW, OTHERS)))


def test_drain_gate_says_that_the_workers_stay() -> None:
    body = gate_body(mid_rollout(*ROUTER_GATES[:6]))
    assert "After the merge, chat keeps its workers, which serve both: Frontend 1 → 0." in body


def test_last_gate_asks_to_confirm_only_that_the_old_routers_are_gone() -> None:
    stage = mid_rollout(*ROUTER_GATES[:7])
    assert "- none of the pods of Frontend is left in chat;" in gate_body(stage)
    assert (
        f"After the merge, {stage.revision_of(NEW)} serves alone. It keeps using the workers of chat."
        in gate_body(stage)
    )


def test_gates_say_that_the_previous_router_graph_is_removed() -> None:
    stage = promoted().source(graph(NEWER)).settle().through(*ROUTER_GATES[:6])
    assert f"After the merge, {name_of(stage, NEW)} is scaled to zero" in gate_body(stage)
    stage.merge()
    assert f"- {name_of(stage, NEW)} no longer has prune protection in the cluster;" in gate_body(stage)


def test_rollback_gate_says_that_the_original_graph_grows() -> None:
    stage = promoted().source(graph(OLD)).settle()
    assert "- chat is scaled up" in gate_body(stage)
    assert "- it has routers only: the workers of chat serve both" in gate_body(stage)


def test_full_revision_names_both_retiring_graphs() -> None:
    stage = promoted().source(graph(NEWER, OTHERS)).settle().through(*ALL_GATES[:7])
    assert f"After the merge, {name_of(stage, NEW)} and chat are scaled to zero" in gate_body(stage)
    stage.through("drained", "drained")
    both = {name_of(stage, NEW), "chat"}
    assert any(
        f"{names} no longer have prune protection in the cluster;" in gate_body(stage)
        for names in both_orders(both)
    )


def both_orders(names: set[str]) -> list[str]:
    first, second = sorted(names)
    return [f"{first} and {second}", f"{second} and {first}"]


def test_drain_gate_names_both_graphs_of_stable() -> None:
    stage = promoted().source(graph(NEWER, OTHERS)).settle().through(*ALL_GATES[:4])
    assert (
        f"After the merge, chat and {name_of(stage, NEW)} keep only the replicas that its traffic needs"
        in gate_body(stage)
    )


def test_gates_of_full_graphs_describe_removing_the_whole_graph() -> None:
    stage = going_whole(*ALL_GATES[:7])
    assert (
        "After the merge, chat is scaled to zero; components that others depend on stop last."
        in gate_body(stage)
    )
    stage.through("drained", "drained")
    assert "- chat no longer has prune protection in the cluster;" in gate_body(stage)
    assert "- none of its pods is left;" in gate_body(stage)


def test_rollout_file_records_the_worker_graph_only_for_a_router_graph() -> None:
    graphs = sequence(at(parse_yaml(mid_rollout().line.files[FILE]), "state", "graphs"))
    assert [at(entry, "workers") for entry in graphs] == [None, "chat"]
    assert ["holds" in mapping(entry) for entry in graphs] == [False, True]


def test_rollout_file_of_full_graphs_has_no_router_only_fields() -> None:
    graphs = sequence(at(parse_yaml(going_whole().line.files[FILE]), "state", "graphs"))
    assert len(graphs) == 2
    for entry in graphs:
        assert mapping(entry).keys() - {"replicas", "restart"} == {"name", "revision", "stage"}


def test_first_gate_asks_to_confirm_that_stable_serves() -> None:
    stage = going_whole()
    stable = stage.revision_of("engine:1.0.0")
    body = gate_body(stage)
    assert f"synced to the cluster;\n- every replica of {stable} is ready and serving." in body
    assert "Accepted" not in body


def test_later_gate_asks_to_confirm_the_candidate_and_the_route() -> None:
    stage = going_whole(*ALL_GATES[:2])
    body = gate_body(stage)
    assert f"- every current replica of {stage.revision_of('engine:2.0.0')} is ready and serving;" in body
    assert "Accepted and ResolvedRefs" in body


def test_last_gate_asks_to_confirm_the_new_graph_is_ready_and_the_old_one_gone() -> None:
    stage = going_whole(*ALL_GATES[:-1])
    body, graph = gate_body(stage), stage.state.graph(stage.revision_of("engine:2.0.0"))
    assert graph is not None
    assert "- none of its pods is left;" in body
    assert f"- every replica of {graph.name} is updated, ready and serving." in body
