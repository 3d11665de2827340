"""Partitions under the GraphPartitions strategy, where each is the number of replicas that stay on stable.

Stable and the candidate run in one DynamoGraphDeployment (a "graph"). This differs from a StatefulSet's
partition in three ways. Scaling a component keeps the step's proportion. Raising a partition moves replicas
back to stable. And the partitions live in `spec.rollout`, which the installed CRD may prune, so the rollout
waits until the field is seen to survive.

The candidate gets no replicas until the status reports `spec.rollout` too, because the operator would
otherwise update everything at once. A premature merge is reverted (`NOT_KEPT`, condition `RolloutFieldKept`).

During an abort, `paused` is not published and no partition rises above its lowest published value. If stable
then has less than half of any component, it first gets half of every component back.
"""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import ROLLOUT_FIELD_KEPT, Answer, Observation
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.transitions import ADVANCING, classify_gate
from gitops_rollout.workloads.protocol import Kind

_PAUSED = "paused in the source: its whole release group waits until you end the pause"
"""The end of the note that names the paused components."""
FIELD_NOT_KEPT_MESSAGE = (
    "the live CRD and status do not confirm spec.rollout, which the experimental strategy InPlace needs. "
    "Without it the operator updates all pods at once, so {} gets no replicas"
)
"""Why the rollout waits while `spec.rollout` is unconfirmed. Takes the offered revision."""


def is_rollout_field_kept(observation: Observation) -> bool:
    """Return whether the cluster is known to keep `spec.rollout`."""
    return observation.answer_to(ROLLOUT_FIELD_KEPT) is Answer.YES


def controls_to_render(kind: Kind, state: State) -> Object:
    """Return the controls to render: with the policy's release groups, and unpaused during a rollback."""
    controls = state.accepted.controls
    if kind.component_partitions is None:
        return controls
    groups = state.accepted.parsed_policy.release_groups
    if groups:
        controls = kind.component_partitions.with_groups(
            controls, {group.name: group.components for group in groups}
        )
    rolling_back = state.phase is RolloutPhase.ROLLING_BACK
    return kind.component_partitions.without_pauses(controls) if rolling_back else controls


def why_gate_withheld(observation: Observation, state: State, gate: Gate | None) -> str:
    """Explain why an advancing gate must not take effect while `spec.rollout` is unconfirmed, else ""."""
    if gate is None or classify_gate(state, gate) not in ADVANCING or is_rollout_field_kept(observation):
        return ""
    return FIELD_NOT_KEPT_MESSAGE.format(state.offered)


def add_in_place_notes(inputs: PlanInput, builder: PlanBuilder, bounds: ReplicaBounds) -> PlanBuilder:
    """Add notes if the rollout waits for `spec.rollout` to be confirmed, or for a paused component."""
    state, kind = builder.state, inputs.kind
    if kind.component_partitions is None or state.offered is None:
        return builder
    if not is_rollout_field_kept(inputs.observation) and "NOT_KEPT" not in {
        note.code for note in builder.notes
    }:
        builder = builder.note("NOT_KEPT", FIELD_NOT_KEPT_MESSAGE.format(state.offered))
    names = sorted(kind.component_partitions.paused(state.accepted.controls))
    message = f"{', '.join(names)} {'is' if len(names) == 1 else 'are'} {_PAUSED}"
    return builder.note("PAUSED", message) if bounds.paused.keys() & bounds.counts.keys() else builder


def mixed_revision_problems(
    kind: Kind, builder: PlanBuilder, new: Spec, new_policy: Policy | None
) -> Iterator[Problem]:
    """Yield a problem for each change in `new` that would serve requests together with stable's pods."""
    if kind.component_partitions is not None:
        stable = Spec(new.key, builder.history[builder.state.stable].text, builder.state.accepted.controls)
        yield from kind.component_partitions.check_mixed_revisions(
            stable, builder.policy, new, new_policy or builder.policy
        )


def why_revisions_mix(kind: Kind, key: WorkloadKey, builder: PlanBuilder, revision: str) -> str:
    """Explain why a recorded revision cannot share one graph with stable. Return "" if it can."""
    new = Spec(key, builder.history[revision].text, builder.state.accepted.controls)
    return next((problem.message for problem in mixed_revision_problems(kind, builder, new, None)), "")
