"""The impact report of a Parallel rollout lists the pods that are added next to stable."""

from gitops_rollout.output.render.diff_text import component_line
from tests.planner.support.graphs import GraphStage, impact
from tests.planner.support.graphs import policy as undeclared
from tests.planner.support.router_only import NEW, graph, mid_rollout


def lines(stage: GraphStage) -> list[str]:
    return sorted(component_line(component) for component in impact(stage).components)


def added(stage: GraphStage) -> str:
    (message,) = [note.message for note in impact(stage).notes if note.code == "SECOND_OBJECT"]
    return message


def test_without_a_contract_a_router_change_duplicates_every_component() -> None:
    stage = mid_rollout(terms=undeclared(), wanted=graph(NEW))
    beside = "(started in parallel; the old ones stop later)"
    assert lines(stage) == [
        f"Decode: RESTART, 4 pods {beside}",
        f"Frontend: RESTART, 2 pods {beside}",
        f"Prefill: RESTART, 4 pods {beside}",
    ]
    assert "all of it starts in parallel to stable: up to 5 pods and 0 GPUs are ADDED" in added(stage)


def test_with_a_contract_only_routers_are_added() -> None:
    stage = mid_rollout()
    assert lines(stage)[0] == "Decode: NO_CHANGE"
    assert lines(stage)[2] == "Prefill: NO_CHANGE"
    assert "Frontend starts in parallel to stable: up to 1 pod " in added(stage)
