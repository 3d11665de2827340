"""Describe the allocation that a rollout file publishes, as if all of its replicas were ready.

`kind` must be configured for the state's strategy.
"""

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.allocation.model import Allocation, Budget, Counts, Division, Limit, Route, Side
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.own_sizes import controls_of, stable_counts
from gitops_rollout.planner.strategies.parallel import no_surge, sizing
from gitops_rollout.planner.traffic import service_share
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


def describe(kind: Kind, history: History, state: State) -> Allocation:
    """Describe a workload in which each revision has its own object."""
    revision = state.offered or state.candidate
    stable_size = sizing.divided_replicas(kind, history, state, state.stable)
    running = graphs.replicas_of(state, state.stable)
    stable = {name: running.get(name, size) for name, size in stable_size.items()}
    if state.phase is RolloutPhase.ROLLING_BACK:
        running = graphs.replicas_of(state, revision)
        candidate = {name: running[name] for name in graphs.unshared_components(state, running)}
    else:
        partition = state.partition if revision == state.candidate else None
        candidate = to_replicas(sizing.divided_replicas(kind, history, state, revision), partition or {})
    return describe_counts(kind, state, stable, candidate)


def describe_counts(kind: Kind, state: State, stable: Counts, candidate: Counts) -> Allocation:
    """Describe a workload with these published replicas, under any strategy."""
    revision = state.offered or state.candidate
    wanted = kind.counts(controls_of(kind, state, revision))
    stable_wanted = stable_counts(kind, state)
    components = graphs.unshared_components(state, wanted.keys() | stable_wanted.keys())
    gateway = state.accepted.parsed_policy.gateway
    return Allocation(
        stable=Side(wanted=stable_wanted, published=stable, ready=stable, hung=state.hungStable),
        candidate=Side(wanted=wanted, published=candidate, ready=candidate),
        budget=describe_budget(kind, state, {**wanted, **stable_wanted}),
        route=Route(
            components=components & (sizing.routed_group(kind, state) or components),
            division=_find_division(kind, state),
            weight=state.published.traffic_percent,
            has_header=bool(state.published.header),
            entry=gateway.component if gateway is not None else "",
        ),
    )


def describe_budget(kind: Kind, state: State, stable_size: Counts) -> Budget:
    """Convert the policy's `capacity` to replicas."""
    controls = state.accepted.controls
    capacity = state.accepted.parsed_policy.capacity
    counts = kind.counts(controls)
    smallest = kind.guarantees(controls).min_replicas
    floors = kind.floors(controls)
    rounds = no_surge.find_budgets(kind, state)
    limits = {
        name: Limit(
            surge=sizing.allowed_surge(kind, state, counts.get(name, size)),
            unavailable=capacity.max_unavailable.rounded_down(size),
            smallest=smallest.get(name, 0),
            floor=floors.get(name, 0),
            round=rounds.get(name),
        )
        for name, size in {**counts, **stable_size}.items()
    }
    return Budget(
        limits=limits,
        keeps_stable=capacity.keep_stable,
        accepts_downtime=capacity.accepts_downtime,
        shrinks_early=shrinks_early(state),
    )


def shrinks_early(state: State) -> bool:
    """Return `Budget.shrinks_early`."""
    is_limited = state.accepted.parsed_policy.capacity.max_surge is not None
    return not is_limited or state.inherited.shrinks_early


def _find_division(kind: Kind, state: State) -> Division:
    if sizing.is_unrouted(kind, state):
        return Division.NONE
    route = state.routed.route if state.routed else None
    if route is None or not route.services:
        return Division.WEIGHTS
    if not state.can_select_both and service_share.can_switch_at_once(kind, state):
        return Division.SWITCH
    # In rounds, only more weight makes more room, so a Service's share cannot limit it.
    return Division.WEIGHTS if service_share.has_rounds(kind, state) else Division.PODS


def to_replicas(size: Counts, partition: Thresholds) -> dict[str, int]:
    """Return the candidate's replicas at a partition: its full size minus the partition."""
    return {name: max(0, count - partition.get(name, count)) for name, count in size.items()}


def to_partition(size: Counts, replicas: Counts, lowest: Thresholds) -> dict[str, int]:
    """Return the partition that gives the candidate these replicas, but is nowhere below `lowest`."""
    return {name: max(number, size[name] - replicas[name]) for name, number in lowest.items() if name in size}


def divided_size(side: Side) -> dict[str, int]:
    """Return the full size of the components that the rollout resizes."""
    return {name: side.wanted[name] for name in side.published}
