"""Size a rollout whose revisions have different replica counts.

The accepted controls have the counts of one revision, `counted_revision`, and partitions are in its replicas.
Under the parallel strategy that is the new revision, and `Sizes` converts to stable's replicas by their share
of each revision's full size. A shared object has only one count, which follows its pod template.
"""

from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.allocation import model
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.own_counts import revision_controls, with_full_counts
from gitops_rollout.workloads.protocol import Kind


def controls_of(kind: Kind, state: State, revision: str | None) -> Object:
    return revision_controls(kind, state.accepted.controls, revision)


def stable_counts(kind: Kind, state: State) -> Thresholds:
    """Return stable's full size. The source's counts may be meant for other pods."""
    return kind.counts(controls_of(kind, state, state.stable))


def counted_revision(kind: Kind, state: State) -> str:
    if strategy_traits(kind).object_per_revision:
        return state.candidate or state.offered or state.stable
    if state.phase is not RolloutPhase.ROLLING_BACK:
        return state.candidate or state.stable
    # While requests drain from the candidate, its template stays so that its pods do. The exception is
    # an abort in which stable must get its replicas back before traffic moves, which takes stable's
    # template. Under the GraphPartitions strategy, raising the partition is enough for that.
    can_keep_template = strategy_traits(kind).has_graph_partitions or not state.abort.has_restored
    is_draining = state.is_draining and can_keep_template
    return state.candidate if state.candidate and is_draining else state.stable


def with_current_counts(kind: Kind, state: State) -> State:
    """Return the state with the counts of `counted_revision` in the accepted controls."""
    controls = state.accepted.controls if state.candidate else with_full_counts(state.accepted.controls)
    controls = revision_controls(kind, controls, counted_revision(kind, state))
    if controls is state.accepted.controls:
        return state
    return replace(state, accepted=replace(state.accepted, controls=controls))


class Sizes(model.Sizes):
    """The full size of one component in stable and in the new revision."""

    __slots__ = ()

    @classmethod
    def of(cls, kind: Kind, state: State, name: str) -> Sizes:
        candidate = kind.counts(controls_of(kind, state, state.candidate or state.offered)).get(name, 0)
        return cls(stable_counts(kind, state).get(name, 0), candidate)
