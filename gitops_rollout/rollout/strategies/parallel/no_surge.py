"""Find the components that `capacity.maxSurge: 0` replaces in rounds, and the size of those rounds.

A component that is too small to be divided, such as a single frontend, surges instead.
"""

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.rollout.allocation.model import Round
from gitops_rollout.rollout.state.gate import changes_counts
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.strategies.own_sizes import Sizes


def find_budgets(kind: Kind, state: State) -> dict[str, Round]:
    """Return the budget of each component that is replaced without surge."""
    capacity = state.accepted.parsed_policy.capacity
    # An autoscaler decides by itself when stable shrinks.
    if not capacity.forbids_surge or state.has_former_sizes or state.autoscaling is not None:
        return {}
    if state.is_waking and not state.stops_stable_first:
        return {}  # stable has nothing to give up
    minimums = kind.guarantees(state.accepted.controls).min_replicas
    budgets = {}
    for name, count in kind.counts(state.accepted.controls).items():
        smallest = max(1, minimums.get(name, 1))
        kept = Sizes.of(kind, state, name).to_candidate(smallest, round_up=True)
        if state.stops_stable_first:
            budgets[name] = Round(count, unavailable=count, smallest=0)
        elif count >= kept + smallest:
            # A round must be able to start the candidate, to free a replica, and to move 1% of the traffic.
            unavailable = max(capacity.max_unavailable.rounded_down(count), smallest, kept, -(-count // 100))
            budgets[name] = Round(count, min(unavailable, count - kept), kept)
    return budgets


def list_resized(kind: Kind, state: State) -> dict[str, int]:
    """Return stable's full size of each component that makes room for replicas of another size."""
    if state.stops_stable_first or not changes_counts(kind, state, state.stable):
        return {}
    sizes = {name: Sizes.of(kind, state, name) for name in find_budgets(kind, state)}
    return {name: size.stable for name, size in sizes.items() if size.differ}


def needs_last_replicas(kind: Kind, state: State, partition: Thresholds) -> bool:
    """Return whether a partition takes the last replicas of a stable that was meant to serve until then."""
    is_divided = bool(find_budgets(kind, state).keys() & partition.keys()) and not state.stops_stable_first
    return is_divided and not any(partition.values())
