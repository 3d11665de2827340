"""Find the components that `capacity.maxSurge: 0` replaces in rounds, and the size of those rounds."""

from dataclasses import replace

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.allocation.limits import plan_round
from gitops_rollout.planner.allocation.model import Round
from gitops_rollout.planner.state.gate import changes_counts
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies.own_sizes import Sizes
from gitops_rollout.workloads.protocol import Kind


def find_budgets(kind: Kind, state: State) -> dict[str, Round]:
    """Return the budget of each component that is replaced without surge."""
    capacity = state.accepted.parsed_policy.capacity
    # The replicas of a lost stable serve nothing, but may hold the GPUs that their successors need.
    frees_lost = state.lostStable and not capacity.keep_stable
    if not (capacity.forbids_surge or frees_lost) or state.has_former_sizes:
        return {}
    if state.autoscaling is not None and not state.autoscaling.mayCap:
        return {}
    if state.is_waking and not state.stops_stable_first:
        return {}  # stable has nothing to give up
    minimums = kind.guarantees(state.accepted.controls).min_replicas
    budgets = {}
    for name, count in kind.counts(state.accepted.controls).items():
        unavailable = capacity.max_unavailable.rounded_down(count)
        sizes = replace(Sizes.of(kind, state, name), candidate=count)
        if state.stops_stable_first or frees_lost:
            budgets[name] = Round(count, unavailable=count, smallest=0)
        elif found := plan_round(sizes, unavailable, minimums.get(name, 1), state.hungStable.get(name, 0)):
            budgets[name] = replace(found, most_stopped=None) if state.inherited.has_smaller_rounds else found
    return budgets


def list_resized(kind: Kind, state: State) -> dict[str, int]:
    """Return stable's full size of each component that makes room for replicas of another size."""
    if state.runs_without_stable or not changes_counts(kind, state, state.stable):
        return {}
    sizes = {name: Sizes.of(kind, state, name) for name in find_budgets(kind, state)}
    return {name: size.stable for name, size in sizes.items() if size.differ}


def needs_last_replicas(kind: Kind, state: State, partition: Thresholds) -> bool:
    """Return whether a partition takes the last replicas of a stable that was meant to serve until then."""
    is_divided = bool(find_budgets(kind, state).keys() & partition.keys()) and not state.runs_without_stable
    return is_divided and not any(partition.values())
