"""Compute how many replicas the output branch publishes for each revision, by component.

Either both revisions share one object, which its partition divides between stable and the candidate, or each
revision has a graph (a DynamoGraphDeployment) of its own, listed in `state.graphs`.
"""

from collections.abc import Mapping
from math import ceil

from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.traffic.routing import is_restoring_stable
from gitops_rollout.workloads.observation.observer import DesiredReplicas

type ReplicaCounts = Mapping[str, Thresholds]
"""Replica counts by revision and component."""


def published_replica_counts(
    state: State,
    desired_by_object: Mapping[str, Mapping[str, DesiredReplicas]],
    *,
    one_object: bool,
    in_percent: bool = False,
) -> ReplicaCounts:
    """Divide the desired replicas, given by object name and component, among the revisions.

    `in_percent` means that the state's partition is a percentage, as it is for an autoscaled workload.
    """
    by_revision: dict[str, Thresholds] = {}
    revision_by_graph = {graph.name: graph.revision for graph in state.graphs}
    counts_by_object = {
        name: {component: desired.replicas for component, desired in components.items()}
        for name, components in desired_by_object.items()
    }
    if state.shares_object:
        revision_by_graph = {graph.name: graph.revision for graph in state.published_graphs("")}
        for graph in state.graphs:  # the revision that has the object gets its counts below
            if graph.stage != "named":
                by_revision[graph.revision] = dict.fromkeys(counts_by_object.get(graph.name, ()), 0)
    for name, components in desired_by_object.items():
        revision = revision_by_graph.get(name)
        if one_object or revision is None:
            by_revision |= _split_at_partition(components, state, in_percent)
        else:
            by_revision[revision] = replicas_serving(state, revision, counts_by_object)
    return by_revision


def _split_at_partition(
    components: Mapping[str, DesiredReplicas], state: State, in_percent: bool
) -> ReplicaCounts:
    """Divide one object's replicas: those that its partition holds back are stable, the rest candidate."""
    total = {name: desired.replicas for name, desired in components.items()}
    if state.candidate is None:
        return {state.stable: total}
    # The partition is known from two places, and the higher counts: `protected` is read from the manifest,
    # and the state may hold one number for the whole workload (`WHOLE`). The `min` keeps a partition above
    # the replica count from making the candidate's share negative.
    partition = (state.partition or {}).get(WHOLE, 0)
    # An abort keeps the rollout's partition while an unready replica is replaced. Stable still needs half.
    is_returning = is_restoring_stable(state) and state.phase is RolloutPhase.ROLLING_BACK
    is_uncovered = is_returning and state.partition == state.lowest_partition
    stable = {}
    for name, desired in components.items():
        held_back = ceil(partition * desired.replicas / 100) if in_percent else partition
        stable[name] = min(desired.replicas, max(desired.protected, held_back))
        if state.is_superseded and desired.replicas > 1:
            stable[name] = desired.replicas - 1  # the rounds of the return leave the candidate one replica
        elif is_restoring_stable(state) and stable[name] == desired.replicas:
            # An abort that has stopped a step protects all replicas, but needs only half of them on stable.
            stable[name] = ceil(desired.replicas / 2)
        elif is_uncovered and desired.replicas > 1:
            stable[name] = max(stable[name], ceil(desired.replicas / 2))
    candidate = {name: count - stable[name] for name, count in total.items()}
    return {state.stable: stable, state.candidate: candidate}


def replicas_serving(state: State, revision: str, counts_by_graph: Mapping[str, Thresholds]) -> Thresholds:
    """Return the replica counts that serve a revision: from its own graph, and from one whose workers it
    uses.

    A revision that changes only the routers gets a graph without workers, and uses those of another graph.
    `counts_by_graph` holds the desired counts of each graph, by its name.
    """
    return {
        name: count
        for graph in graphs.graphs_of(state, revision)
        for name, count in counts_by_graph.get(graph.name, {}).items()
        if graphs.graph_name_of(state, revision, name) == graph.name
    }
