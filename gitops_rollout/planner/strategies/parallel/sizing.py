"""The components that the parallel strategy divides, and their full size.

Each revision has its own object ("graph"). The partition only determines the candidate's size, as its full
size minus the partition. Stable's size is stored separately in `Graph.replicas`, which is None while the
source's counts apply. A graph's endpoint picker keeps one replica until the graph is deleted.
"""

from collections.abc import Mapping

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.planner.strategies.parallel import no_surge
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


def parallel_bounds(kind: Kind, history: History, state: State, revision: str | None) -> ReplicaBounds:
    """Compute the replica bounds of a rollout to `revision`.

    They cover every component that is neither scaled by the cluster nor shared with stable.
    """
    counts = divided_replicas(kind, history, state, revision)
    floors = kind.floors(controls_of(kind, state, revision))
    smallest = kind.guarantees(state.accepted.controls).min_replicas
    return ReplicaBounds(
        counts,
        {name: floors.get(name, 0) for name in counts},
        min_candidate=smallest,
        stable_counts=no_surge.list_resized(kind, state),
    )


def cluster_scaled_components(kind: Kind, text: Object, controls: Object) -> frozenset[str]:
    """Return the components that steps do not split, because their replica counts are unknown."""
    if kind.parallel is None:
        return frozenset()
    return kind.parallel.autoscaled_components(text, controls).difference(observed_counts(controls))


def full_replicas(kind: Kind, history: History, state: State, revision: str | None) -> dict[str, int]:
    """Return a revision's replicas at full size, without the components that the cluster scales."""
    recorded, controls = history.get(revision), controls_of(kind, state, revision)
    if recorded is None or kind.parallel is None:
        return {}
    scaled = cluster_scaled_components(kind, recorded.text, controls)
    if state.stops_stable_first:  # a Dynamo planner stops with its graph, and so cannot restart the workers
        scaled &= kind.adapter_components(controls)
    split_by_steps = (kind.components(recorded.text).keys() | {WHOLE}) - scaled
    return {name: count for name, count in kind.counts(controls).items() if name in split_by_steps}


def divided_replicas(kind: Kind, history: History, state: State, revision: str | None) -> dict[str, int]:
    """Return `full_replicas` without the components that both revisions share."""
    full_size = full_replicas(kind, history, state, revision)
    unshared = graphs.unshared_components(state, full_size)
    return {name: count for name, count in full_size.items() if name in unshared}


def is_unrouted(kind: Kind, state: State) -> bool:
    """Return whether the parallel strategy runs without a route, so that traffic follows replica counts.

    Services and ModelServers then select the pods of both revisions, and every pod gets the same share.
    """
    gateway = state.accepted.parsed_policy.gateway
    return kind.parallel is not None and not state.has_route and gateway is None


def allowed_surge(kind: Kind, state: State, count: int) -> int | None:
    """Return how many replicas may run in addition to `count` (`capacity.maxSurge`), or None for no limit.

    It is at least 1, so that the candidate can start, unless a stable without a route may lose one first.
    """
    capacity = state.accepted.parsed_policy.capacity
    if capacity.max_surge is None:
        return None
    can_give_way = is_unrouted(kind, state) and count > 1 and capacity.max_unavailable.rounded_down(count) > 0
    return max(0 if can_give_way else 1, capacity.max_surge.rounded_up(count))


def has_no_surge_room(kind: Kind, state: State) -> bool:
    """Return whether stable cannot grow until the candidate has shrunk (`maxSurge: 0`)."""
    surges = (allowed_surge(kind, state, count) for count in kind.counts(state.accepted.controls).values())
    return bool(no_surge.find_budgets(kind, state)) or 0 in surges


def release_groups(kind: Kind, state: State) -> Mapping[str, frozenset[str]]:
    """Return the release groups by name: those of the policy, or else those of the spec."""
    grouping = kind.parallel or kind.component_partitions
    declared = grouping.groups(state.accepted.controls) if grouping is not None else {}
    return state.accepted.parsed_policy.components_by_release_group(declared)


def routed_group(kind: Kind, state: State) -> frozenset[str]:
    """Return the components of the release group that receives traffic. Empty means all components."""
    gateway = state.accepted.parsed_policy.gateway
    component = gateway.component if gateway is not None else ""
    return next(
        (members for members in release_groups(kind, state).values() if component in members), frozenset()
    )


def paused_components(kind: Kind, state: State) -> frozenset[str]:
    """Return the paused components and all others in their release groups.

    A graph without release groups counts as one group, because a request passes through all of it.
    """
    grouping = kind.parallel or kind.component_partitions
    paused = grouping.paused(state.accepted.controls) if grouping is not None else frozenset()
    paused = graphs.unshared_components(state, paused)
    if not paused:
        return frozenset()
    everything = frozenset(kind.counts(state.accepted.controls))
    groups = release_groups(kind, state).values()
    grouped = frozenset().union(*groups)
    paused_groups = [members for members in groups if members & paused]
    return frozenset().union(*paused_groups, paused - grouped) if groups else everything


def candidate_exists(state: State) -> bool:
    """Return whether the candidate has a graph that is not fully shut down."""
    return state.graph(state.candidate) is not None and not graphs.is_shut_down(state, state.candidate)
