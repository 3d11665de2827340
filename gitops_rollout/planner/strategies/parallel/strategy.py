"""The parallel (blue/green) strategy: stable and the candidate each run in an object of their own.

`RolloutStrategy` documents the methods. Those that are not overridden here work as in `InPlaceUpdate`.
"""

from dataclasses import dataclass

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.allocation.publish import publish_restored_stable, with_confirmed_split
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds
from gitops_rollout.planner.strategies.in_place_update.strategy import InPlaceUpdate
from gitops_rollout.planner.strategies.parallel import lifecycle, manual_edits, next_gate, sizing
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


@dataclass(frozen=True, slots=True)
class Parallel(InPlaceUpdate):
    """One object per revision, with replicas and traffic moving between them. Also called `NewGraph`."""

    one_object: bool = False

    def update_replicas(self, inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        return lifecycle.update_graphs(inputs, builder)

    def requests_first(
        self, inputs: PlanInput, builder: PlanBuilder, coming: Object
    ) -> tuple[PlanBuilder, bool]:
        return lifecycle.lower_weight_before_scaling(inputs, builder, coming)

    def scaled(self, inputs: PlanInput, builder: PlanBuilder, coming: Object) -> PlanBuilder:
        return lifecycle.scale_graphs(inputs, builder, coming)

    def apply_capacity(self, inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        return lifecycle.apply_capacity(inputs, builder)

    def step_due(self, kind: Kind, history: History, state: State, land: ReplicaBounds) -> Gate | None:
        return next_gate.next_parallel_gate(kind, history, state, land)

    def gates_after(self, _kind: Kind, _history: History, _state: State, _first: Gate) -> list[Gate]:
        return []  # traffic must follow each step, so `promote` cannot skip any

    def step_taken(self, inputs: PlanInput, builder: PlanBuilder, partition: Thresholds) -> PlanBuilder:
        return lifecycle.shrink_stable_for_step(inputs, builder, partition)

    def weight_during(self, kind: Kind, history: History, state: State, gate: Gate) -> int:
        return next_gate.weight_during_round(kind, history, state, gate)

    def has_to_leave(self, state: State, _land: ReplicaBounds) -> bool:
        return sizing.candidate_exists(state)

    def stable_shrinks(self, inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> PlanBuilder:
        return lifecycle.shrink_stable(inputs, builder, gate)

    def stable_restored(self, inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        return publish_restored_stable(inputs.kind, builder, {})

    def share(self, kind: Kind, history: History, state: State) -> int:
        return with_confirmed_split(kind, history, state).published.traffic_percent

    def read_published_partition(
        self, inputs: PlanInput, builder: PlanBuilder, shown: Object
    ) -> tuple[Thresholds, Object] | None:
        return manual_edits.read_edited_partition(inputs, builder, shown)

    def follow_restored(
        self, inputs: PlanInput, published: PublishedState, builder: PlanBuilder
    ) -> PlanBuilder:
        return manual_edits.restart_shutdown(inputs, published, builder)

    def keeps_shown(self, inputs: PlanInput, published: PublishedState, builder: PlanBuilder) -> PlanBuilder:
        return manual_edits.keep_edited_replicas(inputs, published, builder)
