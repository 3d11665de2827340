"""Router-only rollouts, whose candidate uses the workers of stable, and the rollouts that follow them."""

import pytest

from gitops_rollout.api.json_values import at, mapping
from tests.planner.support.graphs import SIZES, GraphStage, sizes
from tests.planner.support.router_only import (
    ALL_WORKERS,
    NEW,
    NEWER,
    OLD,
    OTHERS,
    ROUTER_GATES,
    WORKERS_ONLY,
    graph,
    graph_with_router,
    mid_rollout,
    policy,
    promoted,
    total_replicas,
    worker_namespace,
)

pytestmark = pytest.mark.slow

PROTECTED = "argocd.argoproj.io/sync-options"


def protected(stage: GraphStage, router: str) -> bool:
    return PROTECTED in mapping(at(graph_with_router(stage, router), "metadata", "annotations"))


def finished(stage: GraphStage) -> GraphStage:
    while stage.gate is not None:
        stage.merge()
    return stage


def test_router_only_rollout_completes() -> None:
    stage = mid_rollout(*ROUTER_GATES)
    assert stage.steps_asked == ["attach", *ROUTER_GATES]
    assert stage.sizes == {OLD: WORKERS_ONLY, NEW: {"Frontend": 2}}
    assert stage.state.stable == stage.revision_of(NEW)


def test_the_candidate_has_nothing_but_the_routers_that_changed() -> None:
    stage = mid_rollout("canary")
    assert stage.sizes == {OLD: SIZES, NEW: {"Frontend": 1}}


def test_candidate_routers_use_the_worker_namespace_of_stable() -> None:
    stage = mid_rollout("canary")
    assert (
        worker_namespace(graph_with_router(stage, NEW)),
        worker_namespace(graph_with_router(stage, OLD)),
    ) == ("serving-chat", None)


def test_worker_counts_never_change() -> None:
    stage = mid_rollout(*ROUTER_GATES)
    for files in stage.line.versions[1:]:
        assert {name: count for name, count in total_replicas(files).items() if name in ALL_WORKERS} == {
            name: SIZES[name] for name in ALL_WORKERS
        }


def test_requests_follow_the_routers() -> None:
    stage = mid_rollout("canary", "canary-traffic", "half-traffic")
    assert stage.traffic == ([], [(OLD, 50), (NEW, 50)])
    assert stage.through(*ROUTER_GATES[3:]).traffic == ([], [(NEW, 100)])


def test_note_explains_that_the_workers_serve_both_revisions() -> None:
    notes = {note.code: note.message for note in mid_rollout().last.plan.notes}  # type: ignore[union-attr]
    assert "holds only Frontend: the workers of chat serve both" in notes["ROUTERS_ONLY"]


def test_worker_graph_stays_managed_and_protected() -> None:
    stage = promoted()
    assert protected(stage, OLD)
    assert "DynamoGraphDeployment/chat" in stage.state.inventory


def test_nothing_is_written_while_nothing_happens() -> None:
    stage = promoted()
    before = len(stage.line.versions)
    stage.later(days=1).settle()
    assert len(stage.line.versions) == before


def test_revision_of_the_worker_graph_is_never_pruned() -> None:
    stage = promoted(policy(revision_history_limit=0, rollback_window=0))
    finished(stage.source(graph(NEWER)).settle())
    kept = {entry for entry in stage.state.inventory if entry.startswith("ControllerRevision")}
    assert kept == {f"ControllerRevision/chat-{stage.revision_of(image)}" for image in (OLD, NEWER)}


# The next rollout


def test_a_second_change_of_routers_uses_the_same_workers() -> None:
    stage = finished(promoted().source(graph(NEWER)).settle())
    assert stage.sizes == {OLD: WORKERS_ONLY, NEWER: {"Frontend": 2}}
    assert worker_namespace(graph_with_router(stage, NEWER)) == "serving-chat"


def test_second_change_runs_only_two_router_revisions() -> None:
    stage = promoted().source(graph(NEWER)).settle().through("canary")
    assert stage.sizes == {OLD: WORKERS_ONLY, NEW: {"Frontend": 2}, NEWER: {"Frontend": 1}}


def test_rollback_to_the_original_routers_reuses_their_graph() -> None:
    stage = promoted(policy(rollback_window=0)).source(graph(OLD)).settle().through("first")
    assert stage.sizes == {OLD: {**SIZES, "Frontend": 1}, NEW: {"Frontend": 2}}
    assert finished(stage).sizes == {OLD: SIZES}
    assert [graph_state.name for graph_state in stage.state.graphs] == ["chat"]


def test_full_revision_retires_both_the_router_and_the_worker_graph() -> None:
    stage = finished(promoted().source(graph(NEWER, OTHERS)).settle())
    assert stage.sizes == {NEWER: SIZES}
    assert len(stage.state.graphs) == 1


def test_full_revision_shrinks_routers_and_workers_in_proportion() -> None:
    stage = promoted().source(graph(NEWER, OTHERS)).settle()
    stage.through("canary", "canary-traffic", "half", "half-traffic", "drained")
    assert stage.sizes[NEW] == {"Frontend": 1}
    assert stage.sizes[OLD] == {"Frontend": 0, "Decode": 2, "Prefill": 2}


def test_prefill_of_the_worker_graph_leaves_last() -> None:
    stage = promoted().source(graph(NEWER, OTHERS)).settle()
    stage.through(
        "canary", "canary-traffic", "half", "half-traffic", "drained", "all", "all-traffic", "drained"
    )
    assert stage.sizes[OLD] == {"Frontend": 0, "Decode": 0, "Prefill": 2}
    assert (protected(stage, NEW), protected(stage, OLD)) == (False, True)
    stage.through("drained")
    assert (sizes(graph_with_router(stage, OLD))["Prefill"], protected(stage, OLD)) == (0, False)
    assert stage.through("complete").sizes == {NEWER: SIZES}
