"""The arithmetic of `capacity.maxSurge: 0`, where the candidate only gets replicas that stable gives up.

With 4 replicas, `maxUnavailable: 1` and a route, a step to 100% goes through these rounds:

    stable   candidate   the candidate's weight while its new replica loads, and afterwards
    3        1           0     25
    2        2           33    50
    1        3           66    100, because stable's last replica can only stop when it has no traffic
    0        4           100   100

A component that is too small to be divided, such as a single frontend, surges instead.
"""

from dataclasses import dataclass

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.rollout.state.gate import changes_counts
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.strategies.own_sizes import Sizes


@dataclass(frozen=True, slots=True)
class Budget:
    """The limits of a component whose replicas move from one revision to the other, in new replicas."""

    count: int
    unavailable: int
    """How many replicas may be moving at once."""
    smallest: int
    """The room that stable needs to serve."""

    def is_last_round(self, candidate: int) -> bool:
        """Return whether the candidate can only grow if stable stops."""
        return self.count - candidate <= self.smallest

    def fits_one_round(self, candidate: int) -> bool:
        """Return whether all of stable's remaining replicas may be missing at once."""
        return self.count - candidate <= max(self.unavailable, self.smallest)

    def stable_minimum(self, replaced: int) -> int:
        """Return the replicas that stable keeps when the candidate does the work of `replaced` others."""
        return max(self.smallest, self.count - replaced - self.unavailable)


def find_budgets(kind: Kind, state: State) -> dict[str, Budget]:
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
            budgets[name] = Budget(count, unavailable=count, smallest=0)
        elif count >= kept + smallest:
            # A round must be able to start the candidate, to free a replica, and to move 1% of the traffic.
            unavailable = max(capacity.max_unavailable.rounded_down(count), smallest, kept, -(-count // 100))
            budgets[name] = Budget(count, min(unavailable, count - kept), kept)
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
