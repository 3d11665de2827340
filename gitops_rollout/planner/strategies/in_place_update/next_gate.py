"""Choose the next gate (approval request) when both revisions share one object.

Each step has a gate that lowers the partition and, with a route, one that moves traffic. After the last step,
`drained` updates the replicas that stable kept for its traffic, and `complete` ends the rollout.
"""

from dataclasses import dataclass

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.state import live_groups
from gitops_rollout.planner.state.gate import (
    COMPLETE,
    Gate,
    build_approval_gate,
    build_step_gate,
    changes_counts,
    current_step,
    remaining_stages,
    rollout_steps,
    step_partitions,
    targets_former_stable,
)
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import (
    ReplicaBounds,
    Stage,
    build_stages,
    is_at_or_below,
    is_lower,
    lowest_partition,
)
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.empty_steps import partition_for_one_replica
from gitops_rollout.planner.traffic import route_gates
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


@dataclass(frozen=True, slots=True)
class OrdinalGates:
    """Computes the gates of a rollout from its current state."""

    kind: Kind
    history: History
    state: State
    bounds: ReplicaBounds
    partition_is_count: bool = False
    """Whether partitions are replica counts, as a graph's are. Raising one then reverts pods."""

    def next_gate(self) -> Gate | None:
        """Return the next gate that advances the rollout."""
        kind, state = self.kind, self.state
        # The offered revision has no approved step yet. A pause or partition in the source holds back its
        # first gate, unless the rollout returns to a former stable revision.
        if state.published.step is None or state.phase is not RolloutPhase.ROLLING_OUT:
            paused_by_user = kind.guarantees(
                state.accepted.controls
            ).blocked_reason and not targets_former_stable(state)
            return None if paused_by_user else self._first_gate()
        return (
            self._round_up_gate()
            or route_gates.current_traffic_gate(kind, self.history, state)
            or self._rest_of_step_gate()
            or self._following_gate()
        )

    def gates_after(self, first: Gate) -> list[Gate]:
        """Return the gates of all steps after `first`, each as it would be if opened now."""
        names = [step.name for step in rollout_steps(self.kind, self.state)]
        result = [first]
        for stage in build_stages(rollout_steps(self.kind, self.state), self.bounds.counts):
            partition = lowest_partition(first.partition, self.bounds.clamp(stage.partition))
            later = names.index(stage.step.name) > names.index(first.step)
            if later and is_lower(partition, result[-1].partition or {}):
                result.append(self._step_gate(stage, partition))
        return result[1:]

    def _step_gate(self, stage: Stage, partition: Thresholds) -> Gate:
        return build_step_gate(self.history, self.state, stage.step, partition, self.bounds)

    def _round_up_gate(self) -> Gate | None:
        """Return the gate that gives one replica to a step that has none."""
        step, current = current_step(self.kind, self.state), self.state.partition or {}
        partition = self.bounds.clamp(partition_for_one_replica(self.state, self.bounds))
        if step is None or not is_lower(partition, current):
            return None
        return build_step_gate(
            self.history, self.state, step, lowest_partition(current, partition), self.bounds
        )

    def _rest_of_step_gate(self) -> Gate | None:
        """Return the gate for the remaining rounds of the published step."""
        step = current_step(self.kind, self.state)
        goal = self.state.published.goal
        if step is None or goal is None:
            return None
        current = self.state.partition or {}
        partition = lowest_partition(current, self.bounds.clamp(goal))
        if partition == current:
            return None
        return build_step_gate(self.history, self.state, step, partition, self.bounds)

    def _first_gate(self) -> Gate | None:
        """Return the first gate of an attempt.

        A revision that replaces another candidate takes over exactly that candidate's replicas. For example,
        B runs on 2 of 4 replicas when the user pushes C. With steps of 25% and 50%, C starts at the 50% step,
        on those two replicas.

        A candidate that is offered again, as after an abort and a retry, continues from the published
        partition.
        """
        state, bounds = self.state, self.bounds
        offered_again = state.phase is RolloutPhase.ROLLING_OUT
        current = (state.partition or {}) if offered_again else self._candidate_partition()
        # With another count, the former candidate's ordinals are no longer a share that was approved.
        is_recounted = changes_counts(self.kind, state, state.candidate or state.stable)
        for stage in build_stages(rollout_steps(self.kind, state), bounds.counts):
            # Skip the steps that are smaller than the replicas which are already updated.
            if not is_at_or_below(stage.partition, current):
                continue
            floored = bounds.clamp(stage.partition)
            partition = (
                lowest_partition(current, floored)
                if offered_again or is_recounted
                else {**floored, **current}
            )
            # The gate must take over replicas or update some, unless the workload is scaled to zero.
            if current or is_lower(partition, bounds.counts) or not any(bounds.counts.values()):
                return self._step_gate(stage, partition)
        return None

    def _candidate_partition(self) -> Thresholds:
        """Return the partition of each component in which the candidate may already have replicas.

        Raising an ordinal partition does not revert pods, so InPlaceUpdate uses the lowest one published.
        Components whose partition covers all replicas are omitted.
        """
        counts = self.bounds.counts
        partition = self.state.partition if self.partition_is_count else self.state.lowest_partition
        return {
            name: number
            for name, number in (partition or {}).items()
            if number < counts.get(name, number + 1)
        }

    def _following_gate(self) -> Gate | None:
        """Return the gate after the current step, or `complete` once every replica is updated."""
        bounds, current = self.bounds, self.state.partition or self.bounds.initial_partition()
        stages = remaining_stages(self.kind, self.state, bounds.counts, with_current=self.partition_is_count)
        reached = current
        if live_groups.rounds_up(self.state):  # a step that was rounded up does not replace the next
            written = step_partitions(self.kind, self.state, bounds)
            reached = written.get(self.state.published.step or "", current)
        for stage in stages:
            partition = bounds.clamp(stage.partition)
            if is_lower(partition, current) or is_lower(partition, reached):
                return self._step_gate(stage, lowest_partition(current, partition))
            traffic_gate = route_gates.step_traffic_gate(self.kind, self.history, self.state, stage.step)
            if traffic_gate is not None:
                return traffic_gate
        last_replicas_gate = route_gates.last_replicas_gate(self.history, self.state, bounds)
        if last_replicas_gate is not None:
            return last_replicas_gate
        # Wait if a floor or pause keeps replicas on stable, or if no pod exists to prove the candidate.
        if any(current.get(name, 0) for name in bounds.counts) or bounds.is_scaled_to_zero:
            return None
        return build_approval_gate(self.kind, self.history, self.state, COMPLETE)
