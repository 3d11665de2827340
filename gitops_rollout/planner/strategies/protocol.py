"""The interface between the planning phases and the rollout strategies.

Phases never check which strategy is in use. Everything that differs between strategies is a method here.
`InPlaceUpdate` implements all methods, and `GraphPartitions` and `Parallel` override some of them.

The parameter `land` holds the replica counts and the limits on the partition.
"""

from collections.abc import Iterator
from typing import Protocol

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec, Thresholds
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import Observation
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


class RolloutStrategy(Protocol):
    """A way to run stable and a candidate at the same time."""

    @property
    def one_object(self) -> bool:
        """Whether both revisions share one object, so that a replica gained by one is lost by the other."""
        ...

    def update_replicas(self, inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        """Compute the partition and replica counts to publish, in any phase of the rollout."""
        ...

    def requests_first(
        self, inputs: PlanInput, builder: PlanBuilder, coming: Object
    ) -> tuple[PlanBuilder, bool]:
        """Lower the candidate's traffic to what it can carry under the new controls `coming`.

        The returned flag is True if those controls must wait for a later pass.
        """
        ...

    def scaled(self, inputs: PlanInput, builder: PlanBuilder, coming: Object) -> PlanBuilder:
        """Accept the new controls `coming`, and adjust the partition to keep the current step."""
        ...

    def apply_capacity(self, inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        """Resize the running step for the policy's changed `capacity`."""
        ...

    def step_due(self, kind: Kind, history: History, state: State, land: ReplicaBounds) -> Gate | None:
        """Return the next gate that advances the rollout, or None if it cannot advance."""
        ...

    def gates_after(self, kind: Kind, history: History, state: State, first: Gate) -> list[Gate]:
        """Return the gates of the steps after `first` that `promote` may skip to."""
        ...

    def step_taken(self, inputs: PlanInput, builder: PlanBuilder, partition: Thresholds) -> PlanBuilder:
        """Make any change to stable that accompanies a step to `partition`."""
        ...

    def weight_during(self, kind: Kind, history: History, state: State, gate: Gate) -> int:
        """Return the candidate's weight while the replicas of a step's gate start."""
        ...

    def has_to_leave(self, state: State, land: ReplicaBounds) -> bool:
        """Return whether a rollback cannot complete yet, as when the candidate still has replicas."""
        ...

    def stable_shrinks(self, inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> PlanBuilder:
        """Apply a gate that only scales stable down."""
        ...

    def stable_restored(self, inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        """Scale stable back to its full size, if it has its own object."""
        ...

    def share(self, kind: Kind, history: History, state: State) -> int:
        """Return the candidate's percentage of traffic, assuming that its published replicas all serve."""
        ...

    def read_published_partition(
        self, inputs: PlanInput, builder: PlanBuilder, shown: Object
    ) -> tuple[Thresholds, Object] | None:
        """Read the partition from an object on the output branch, with the controls that would render it.

        Return None if `shown` is not the candidate's object.
        """
        ...

    def follow_restored(
        self, inputs: PlanInput, published: PublishedState, builder: PlanBuilder
    ) -> PlanBuilder:
        """Restart the shutdown of an outgoing object whose replicas a user has restored."""
        ...

    def keeps_shown(self, inputs: PlanInput, published: PublishedState, builder: PlanBuilder) -> PlanBuilder:
        """Keep unapproved candidate replicas on the branch during the commit that removes their traffic."""
        ...

    def emptied(self, kind: Kind, orphan: Object) -> Object:
        """Return an orphaned object scaled to zero, if the kind supports that."""
        ...

    def controls_to_render(self, kind: Kind, state: State) -> Object:
        """Return the controls of an object that both revisions share."""
        ...

    def honours_partition(self, seen: Observation) -> bool:
        """Return whether the cluster is known to honour the partition field. Only a graph must check."""
        ...

    def withheld(self, seen: Observation, state: State, gate: Gate | None) -> str:
        """Explain why a gate must not take effect even if it is merged. Return "" if it may."""
        ...

    def taken_back(self, kind: Kind, controls: Object) -> str:
        """Describe what happens to the candidate's replicas when the partition is raised."""
        ...

    def find_mixing_problems(
        self, kind: Kind, builder: PlanBuilder, new: Spec, after: Policy | None
    ) -> Iterator[Problem]:
        """Yield a problem for each change in `new` that would serve requests together with stable's pods.

        `after` is the policy that comes with `new`, or None for the current one.
        """
        ...

    def why_revisions_mix(self, inputs: PlanInput, builder: PlanBuilder, revision: str) -> str:
        """Explain why a recorded revision cannot share one object with stable. Return "" if it can."""
        ...

    def explain(self, inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
        """Add notes on strategy-specific reasons why the rollout is not moving."""
        ...
