"""Compare replicas of different sizes, without the planner's conversion."""

from fractions import Fraction

from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.own_counts import revision_controls
from gitops_rollout.workloads.protocol import Kind


def count_full_size(kind: Kind, state: State, revision: str | None, name: str) -> int:
    return kind.counts(revision_controls(kind, state.accepted.controls, revision)).get(name, 0)


def weigh_stable_replica(kind: Kind, state: State, name: str) -> Fraction:
    """Return how many replicas of the new revision do the work of one of stable's."""
    stable = count_full_size(kind, state, state.stable, name)
    new = count_full_size(kind, state, state.candidate or state.offered, name)
    return Fraction(new, stable) if stable and new else Fraction(1)
