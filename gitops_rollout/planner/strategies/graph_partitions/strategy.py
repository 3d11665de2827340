"""The GraphPartitions strategy: stable and the candidate run in one DynamoGraphDeployment.

`RolloutStrategy` documents the methods. Those that are not overridden here work as in `InPlaceUpdate`.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import Observation
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds, lowest_partition
from gitops_rollout.planner.strategies.bounds import replica_bounds
from gitops_rollout.planner.strategies.graph_partitions import partitions
from gitops_rollout.planner.strategies.in_place_update import partition, scaling
from gitops_rollout.planner.strategies.in_place_update.next_gate import OrdinalGates
from gitops_rollout.planner.strategies.in_place_update.strategy import InPlaceUpdate
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


@dataclass(frozen=True, slots=True)
class GraphPartitions(InPlaceUpdate):
    """Both revisions in one graph, with a partition per component that counts the replicas on stable."""

    def update_replicas(self, inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        return partition.update_partition(inputs, builder, ends_at_floor=False)

    def requests_first(
        self, inputs: PlanInput, builder: PlanBuilder, coming: Object
    ) -> tuple[PlanBuilder, bool]:
        return scaling.lower_traffic_before_scaling(inputs, builder, coming, by_counts=True)

    def scaled(self, inputs: PlanInput, builder: PlanBuilder, coming: Object) -> PlanBuilder:
        return scaling.apply_scaling(inputs, builder, coming, scaling.rescale_partitions)

    def step_due(self, kind: Kind, history: History, state: State, land: ReplicaBounds) -> Gate | None:
        return OrdinalGates(kind, history, state, land, partition_is_count=True).next_gate()

    def keeps_shown(self, inputs: PlanInput, published: PublishedState, builder: PlanBuilder) -> PlanBuilder:
        # A merged gate that was withheld has lowered the partitions on the branch, but not in the state.
        state, shown = builder.state, published.head_version.candidate
        if shown is None or not builder.rolling_back or not state.partition:
            return builder
        lowered = inputs.kind.read_partition(shown, state.accepted.controls)
        partition = {name: min(number, lowered.get(name, number)) for name, number in state.partition.items()}
        return builder.with_partition(partition, lowest_partition(state.lowest_partition, partition))

    def controls_to_render(self, kind: Kind, state: State) -> Object:
        return partitions.controls_to_render(kind, state)

    def honours_partition(self, seen: Observation) -> bool:
        return partitions.is_rollout_field_kept(seen)

    def withheld(self, seen: Observation, state: State, gate: Gate | None) -> str:
        return partitions.why_gate_withheld(seen, state, gate)

    def taken_back(self, _kind: Kind, _controls: Object) -> str:
        return "replicas of the candidate go back to stable"

    def find_mixing_problems(
        self, kind: Kind, builder: PlanBuilder, new: Spec, after: Policy | None
    ) -> Iterator[Problem]:
        return partitions.mixed_revision_problems(kind, builder, new, after)

    def why_revisions_mix(self, inputs: PlanInput, builder: PlanBuilder, revision: str) -> str:
        return partitions.why_revisions_mix(inputs.kind, inputs.key, builder, revision)

    def explain(self, inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        return partitions.add_in_place_notes(
            inputs, builder, replica_bounds(inputs.kind, builder.history, builder.state)
        )
