"""Shut down the object of an outgoing revision: the candidate in an abort, and stable in a rollout.

1. Its traffic is removed, and its requests drain.
2. Most of its components are scaled to zero.
3. The components that the others need until they have stopped, such as prefill, are scaled to zero, and the
   graph loses its prune protection (the annotations that keep Argo CD or Flux from deleting it).
4. The graph is removed once its pods are confirmed to be gone.
"""

from collections.abc import Collection
from dataclasses import replace

from gitops_rollout.planner.abort.record import start_wait
from gitops_rollout.planner.abort.shutdown_order import components_behind_frontends
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Graph
from gitops_rollout.planner.strategies import graphs


def begin_shutdown(inputs: PlanInput, builder: PlanBuilder, revision: str | None) -> PlanBuilder:
    """Begin a revision's shutdown: scale its unshared components to zero, except those that stop last.

    A graph with no replicas left loses its prune protection.
    """
    state, shared_names = builder.state, graphs.shared_graph_names(builder.state, revision)
    by_revision = {graph.revision: graph for graph in state.graphs}
    empty = []
    needs_second_phase = False
    for graph in graphs.graphs_of(state, revision):
        stopped_last = components_stopped_last(inputs, builder, graph)
        remaining = {
            name: count if name in stopped_last else 0
            for name, count in graphs.exclusive_replicas(state, graph, revision).items()
        }
        if remaining:  # otherwise leave `replicas` alone, because None means the source's counts
            by_revision[graph.revision] = replace(graph, replicas={**(graph.replicas or {}), **remaining})
        needs_second_phase = needs_second_phase or any(remaining.values())
        if graph.name not in shared_names and not any(remaining.values()):
            empty.append(graph)
    builder = mark_leaving(builder.with_state(graphs=tuple(by_revision.values())), empty)
    return start_wait(builder, inputs.now) if needs_second_phase else builder


def mark_leaving(builder: PlanBuilder, leaving: Collection[Graph]) -> PlanBuilder:
    """Scale the graphs to zero and mark them `leaving`, which removes their prune protection."""
    revisions = {graph.revision for graph in leaving}
    return builder.with_state(
        graphs=tuple(
            replace(graph, replicas=dict.fromkeys(graph.replicas or {}, 0), stage="leaving")
            if graph.revision in revisions
            else graph
            for graph in builder.state.graphs
        )
    )


def components_stopped_last(inputs: PlanInput, builder: PlanBuilder, graph: Graph) -> frozenset[str]:
    """Return the components of a graph that must stop last; none if it has no other components.

    For example, decode workers need prefill to finish their requests, so prefill stops last. Behind a
    Service, the frontends need all others until their connections are closed.
    """
    recorded = builder.history.get(graph.revision)
    if recorded is None or builder.state.stops_stable_first:
        return frozenset()
    if behind := components_behind_frontends(builder.state, graph):
        return behind
    last = graphs.list_stopped_last(inputs.kind, recorded.text)
    # The routers that a router-only graph has replaced are not in use.
    replaced = {name for other in builder.state.graphs if other.workers == graph.name for name in other.holds}
    return last if (graph.replicas or {}).keys() - replaced - last else frozenset()


def graphs_in_final_shutdown(inputs: PlanInput, builder: PlanBuilder, revision: str | None) -> list[Graph]:
    """Return an outgoing revision's graphs that are between phases 2 and 3 of the shutdown.

    That is when only the components that stop last have replicas. A graph is left out if it has no such
    components, is shared with the other revision, or is already `leaving`.
    """
    state, shared_names = builder.state, graphs.shared_graph_names(builder.state, revision)
    nearly_stopped = []
    for graph in graphs.graphs_of(state, revision):
        stopped_last = components_stopped_last(inputs, builder, graph)
        replicas = graphs.exclusive_replicas(state, graph, revision)
        if any(count for name, count in replicas.items() if name not in stopped_last):
            return []
        if stopped_last and graph.name not in shared_names and graph.stage != "leaving":
            nearly_stopped.append(graph)
    return nearly_stopped
