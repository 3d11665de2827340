"""The default strategy, and the base class of the others.

A DynamoGraphDeployment with `strategy: Whole` uses it too, with a single step that updates everything.
`RolloutStrategy` documents the methods. Those that do nothing here exist for `GraphPartitions` or `Parallel`.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec, Thresholds
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import Observation
from gitops_rollout.planner.state.gate import DRAINED, Gate
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds
from gitops_rollout.planner.strategies import pacing
from gitops_rollout.planner.strategies.bounds import replica_bounds
from gitops_rollout.planner.strategies.in_place_update import partition, scaling
from gitops_rollout.planner.strategies.in_place_update.next_gate import OrdinalGates
from gitops_rollout.planner.traffic import route_gates, routing
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


@dataclass(frozen=True, slots=True)
class InPlaceUpdate:
    """Both revisions in one object. As in a StatefulSet, ordinals below the partition stay on stable."""

    one_object: bool = True

    def update_replicas(self, inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        return partition.update_partition(inputs, builder, ends_at_floor=True)

    def requests_first(
        self, inputs: PlanInput, builder: PlanBuilder, coming: Object
    ) -> tuple[PlanBuilder, bool]:
        return scaling.lower_traffic_before_scaling(inputs, builder, coming, by_counts=False)

    def scaled(self, inputs: PlanInput, builder: PlanBuilder, coming: Object) -> PlanBuilder:
        return scaling.apply_scaling(inputs, builder, coming, scaling.rescale_ordinals)

    def apply_capacity(self, _inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        return builder

    def step_due(self, kind: Kind, history: History, state: State, land: ReplicaBounds) -> Gate | None:
        gate = OrdinalGates(kind, history, state, land).next_gate()
        if gate is None or gate.step == DRAINED:
            return gate
        return pacing.continue_after_takeover(kind, state, pacing.limit_to_round(kind, state, gate), land)

    def gates_after(self, kind: Kind, history: History, state: State, first: Gate) -> list[Gate]:
        gates = OrdinalGates(kind, history, state, replica_bounds(kind, history, state))
        return [pacing.limit_to_round(kind, state, gate) for gate in gates.gates_after(first.undivided)]

    def step_taken(self, _inputs: PlanInput, builder: PlanBuilder, _partition: Thresholds) -> PlanBuilder:
        return builder

    def weight_during(self, kind: Kind, history: History, state: State, gate: Gate) -> int:
        """Put the replicas of a header step to work, since the next round stops more of stable's."""
        step = route_gates.step_with_early_traffic(kind, state, gate)
        is_idle = state.candidate == gate.revision and not state.published.weight
        if step is None or step.traffic is None or not (is_idle and pacing.has_paced_rounds(kind, state)):
            return state.published.weight or 0
        return routing.limit_traffic(kind, history, state, step.traffic).weight or 0

    def has_to_leave(self, _state: State, land: ReplicaBounds) -> bool:
        return land.is_scaled_to_zero

    def stable_shrinks(self, _inputs: PlanInput, builder: PlanBuilder, _gate: Gate) -> PlanBuilder:
        return builder

    def stable_restored(self, _inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        return builder

    def share(self, _kind: Kind, _history: History, state: State) -> int:
        return state.published.traffic_percent

    def read_published_partition(
        self, inputs: PlanInput, builder: PlanBuilder, shown: Object
    ) -> tuple[Thresholds, Object] | None:
        controls = builder.state.accepted.controls
        return inputs.kind.read_partition(shown, controls), controls

    def follow_restored(
        self, _inputs: PlanInput, _published: PublishedState, builder: PlanBuilder
    ) -> PlanBuilder:
        return builder

    def keeps_shown(
        self, _inputs: PlanInput, _published: PublishedState, builder: PlanBuilder
    ) -> PlanBuilder:
        return builder

    def emptied(self, kind: Kind, orphan: Object) -> Object:
        return orphan if kind.parallel is None else kind.parallel.scale_to_zero(orphan)

    def controls_to_render(self, kind: Kind, state: State) -> Object:
        return kind.raise_unavailable(state.accepted.controls, state.unplacedStable)

    def honours_partition(self, _seen: Observation) -> bool:
        return True

    def withheld(self, _seen: Observation, _state: State, _gate: Gate | None) -> str:
        return ""

    def taken_back(self, kind: Kind, controls: Object) -> str:
        return f"updated replicas stay on the candidate {kind.guarantees(controls).candidate_lifetime}"

    def find_mixing_problems(
        self, _kind: Kind, _builder: PlanBuilder, _new: Spec, _after: Policy | None
    ) -> Iterator[Problem]:
        return iter(())

    def why_revisions_mix(self, _inputs: PlanInput, _builder: PlanBuilder, _revision: str) -> str:
        return ""

    def explain(self, _inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        return builder
