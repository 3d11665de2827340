"""Partitions under the InPlace strategy, where each is the number of replicas that stay on stable.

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
from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec, Thresholds, WorkloadKey
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.rollout.state import gate as gates
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.facts import ROLLOUT_FIELD_KEPT, Answer, Observation
from gitops_rollout.rollout.state.gate import Gate
from gitops_rollout.rollout.state.inputs import PlanInput
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.state.partition_math import ReplicaBounds
from gitops_rollout.rollout.state.phase import RolloutPhase
from gitops_rollout.rollout.strategies.parallel import sizing
from gitops_rollout.rollout.transitions import ADVANCING, classify_gate

_RAISED = (
    "the partition was raised in the source: stable keeps {}, so the candidate's replicas among them return "
    "to stable"
)
"""The note for a floor that the user raised in mid-rollout. Takes the list of changed partitions."""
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


def paused_partitions(kind: Kind, state: State, counts: Thresholds) -> Thresholds:
    """Return the current partitions of paused components and their release groups, which must not fall."""
    if kind.component_partitions is None:
        return {}
    paused, current = sizing.paused_components(kind, state), state.partition or {}
    return {name: min(current.get(name, count), count) for name, count in counts.items() if name in paused}


def align_group_floors(kind: Kind, state: State, counts: Thresholds, floors: Thresholds) -> Thresholds:
    """Raise the floors so that a release group keeps the same proportion of each component on stable.

    If one component has a floor, stable keeps at least one replica of every other: a decode worker is useless
    without a router and a prefill worker. A graph without release groups counts as one group.
    """
    if kind.component_partitions is None:
        return floors
    groups = [*sizing.release_groups(kind, state).values()] or [frozenset(counts)]
    raised = dict(floors)
    for name, floor in floors.items():
        if not floor or not counts.get(name):
            continue
        for other in frozenset().union(*(group for group in groups if name in group)) & counts.keys():
            # For example, a floor of 2 out of 4 decode replicas keeps 3 out of 6 prefill replicas.
            share = max(1, min(floor, counts[name]) * counts[other] // counts[name])
            raised[other] = max(raised.get(other, 0), min(share, counts[other]))
    return raised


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


def rescale_partitions(
    kind: Kind, builder: PlanBuilder, before: ReplicaBounds, after: ReplicaBounds
) -> PlanBuilder:
    """Adjust the partitions to new replica counts and floors, without advancing the rollout.

    A component that has reached its step stays at that step, so prefill and decode keep their proportion. One
    that is paused or between two steps keeps its candidate count, and stable keeps at least one replica. So
    does one whose step equals the next step at the new counts, because that step is not approved.

    For example, the user merged a 50% step and then scales decode from 4 to 8 replicas: its partition goes
    from 2 to 4. Had decode been paused with 1 candidate replica, it would go from 3 to 7.
    """
    state, partition = builder.state, builder.state.partition or {}
    step = state.published.step or ""
    old_step, new_step = (
        gates.step_partitions(kind, state, replace(bounds, paused={})).get(step, {})
        for bounds in (before, after)
    )
    is_last_step = gates.everything_approved(kind, state)

    def rescale(name: str, current: int) -> int:
        count = after.counts.get(name)
        if count is None:
            return current
        old_count, floor = before.counts.get(name, count), after.floors.get(name, 0)
        if not is_last_step:
            # Lowering the floor in the source is not an approval, so the old floor still counts, up to the
            # new replica count.
            floor = max(floor, min(before.floors.get(name, 0), count))
        elif current == 0:
            return floor  # fully updated, so added replicas run the candidate

        has_reached_step = current == old_step.get(name) or old_count == 0
        if has_reached_step and name in new_step and name not in after.paused:
            step_partition = max(new_step[name], floor)
            # After scaling, or at the last step, the step's partition applies. Otherwise only the floor can
            # have changed: the partition may rise with it, but lowering it needs a gate.
            return step_partition if is_last_step or count != old_count else max(current, step_partition)
        if count == old_count:
            return max(current, floor)
        # Paused or between two steps: the candidate keeps its count, and stable absorbs the change. 2 on
        # stable and 2 on the candidate become 6 and 2 when scaled to 8, and 1 and 1 when scaled to 2.
        old_candidate, max_candidate = max(0, old_count - current), max(0, count - min(current, 1))
        return max(count - min(old_candidate, max_candidate), floor)

    adjusted = {name: rescale(name, number) for name, number in partition.items()}
    raised = [
        f"{name} {partition[name]} → {number} of {after.counts[name]}"
        for name, number in sorted(adjusted.items())
        if number > partition[name] and before.counts.get(name) == after.counts.get(name)
    ]
    if raised:
        builder = builder.note("PARTITION_RAISED", _RAISED.format(", ".join(raised)))
    return builder.with_partition(adjusted, state.lowest_partition or adjusted)
