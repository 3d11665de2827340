"""Correct a plan for the ordinals that the replicas really have.

A partition assumes that replicas are numbered from 0 without a gap, and that those below it run stable. A
scale-down that honours deletion costs or readiness leaves gaps, and so does every rollout on Kthena v1.0.

Kthena protects the first replicas in the list, but creates a replacement at the lowest free ordinal. Take
the groups 0, 2 and 3 and a partition of 2. Group 3 is replaced by a group 1 on stable. That pushes group 2
out of the protected positions, so it is replaced too, at once: `maxUnavailable` ignores protected groups.
"""

from dataclasses import replace

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import Numbering
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.partition_math import lowest_partition
from gitops_rollout.planner.state.suggested_commands import suggest_override
from gitops_rollout.workloads.guarantees import OrdinalScope


def count_renumbered(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> Gate | None:
    """Add to a gate the replicas of stable that its merge restarts only to fill gaps below the partition."""
    if gate is None or not gate.partition:
        return gate
    renumbered: dict[str, int] = {}
    for numbering in inputs.observation.numberings:
        size, partition = len(numbering.ordinals), gate.partition.get(numbering.name, 0)
        if _is_in_percent(inputs, builder, numbering):
            partition = -(-partition * size // 100)
        # A partition that covers the whole list starts no replacement.
        gaps = sum(gap < partition for gap in numbering.gaps) if partition < size else 0
        if gaps > renumbered.get(numbering.name, 0):
            renumbered[numbering.name] = gaps
    return replace(gate, renumbered=renumbered) if renumbered else gate


def hold_for_gaps(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> PlanInput:
    """Keep a gate closed that would restart replicas of stable.

    Like a freeze, this holds no abort, no rollback and no round that has begun.
    """
    if gate is None or not gate.renumbered or builder.state.inherited.ignores_ordinal_gaps:
        return inputs
    override = suggest_override(
        inputs, ", or accept the restarts with", builder.state.offered, gate.base_step
    )
    gap = max(gate.renumbered.values())
    remedy = f"raise the replicas by {gap} and lower them again once all are ready{override}"
    message = f"ordinals without gaps, or its step would restart stable beyond maxUnavailable: {remedy}"
    return inputs.with_holds(Hold(HoldKind.CONTROLLER, message, (inputs.kind.kind,), remedy=remedy))


def warn_of_renumbering(builder: PlanBuilder, gate: Gate | None) -> PlanBuilder:
    """Add a note for each of the gate's warnings."""
    if gate is not None:
        for warning in describe_renumbering(gate):
            builder = builder.note("ORDINAL_GAPS", f"gate {gate.step}: {warning}")
    return builder


def describe_renumbering(gate: Gate) -> list[str]:
    """Return a warning for each component in which a gate restarts replicas of stable."""
    return [
        f"the live ordinals have gaps, so {_describe_replicas(name, count)} of stable restart"
        f"{'s' * (count == 1)} as well, regardless of maxUnavailable. To close the gaps first, raise the "
        f"replicas by {count} and lower them again once all are ready"
        for name, count in sorted(gate.renumbered.items())
    ]


def _describe_replicas(name: str, count: int) -> str:
    return (
        plural(count, "group")
        if name == WHOLE
        else f"in each group up to {plural(count, f'{name} instance')}"
    )


def uncover_candidate(inputs: PlanInput, builder: PlanBuilder, partition: Thresholds) -> Thresholds:
    """Lower a rollback's partition until it protects no replica that runs the candidate.

    During a rollback, Kthena may re-create a lost protected group from the abandoned revision.
    """
    positions = first_candidates(inputs, builder)
    return {name: min(number, positions.get(name, number)) for name, number in partition.items()}


def first_candidates(inputs: PlanInput, builder: PlanBuilder) -> Thresholds:
    """Return the highest partitions that protect no live replica of the candidate, where it has any."""
    positions: Thresholds = {}
    for numbering in inputs.observation.numberings:
        if (position := numbering.first_candidate) is not None:
            if _is_in_percent(inputs, builder, numbering):
                position = 100 * position // len(numbering.ordinals)
            positions = lowest_partition(positions, {numbering.name: position})
    return positions


def _is_in_percent(inputs: PlanInput, builder: PlanBuilder, numbering: Numbering) -> bool:
    return (
        inputs.kind.ordinal_scopes(builder.state.accepted.controls)
        .get(numbering.name, OrdinalScope())
        .in_percent
    )
