"""The text of a step gate for a ModelServing that rolls out by partition.

Stable and the candidate (the new revision) run in one object. As in a StatefulSet, its ServingGroups, or the
replicas of a role, are numbered by ordinals, and those below the partition stay on stable. Partitions and
counts are keyed by role name, or by WHOLE if they count groups.
"""

from collections.abc import Iterator

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.output.gates.text.context import GateContext, step_section
from gitops_rollout.output.gates.text.step_phrases import (
    format_pods_and_gpus,
    restarting_components,
    sum_pods_and_gpus,
)
from gitops_rollout.planner.phases.notes import downtime_warnings
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.strategies.live_ordinals import describe_renumbering
from gitops_rollout.workloads.guarantees import OrdinalScope


def ordinal_lines(context: GateContext, gate: Gate) -> list[str]:
    """List the ordinals that the merge moves to the candidate, followed by any warnings."""
    state = context.state
    replaces_candidate = state.phase.abandons_candidate
    # A partition equal to the replica count means that no replica runs this gate's revision yet.
    partition_before = gate.counts if replaces_candidate else state.partition or gate.counts
    lowest = None if replaces_candidate else state.lowest_partition
    lines = step_section(state, gate, _moved_lines(context, gate.undivided, partition_before, lowest))
    scopes = context.kind.ordinal_scopes(state.accepted.controls)
    is_observed = state.accepted.parsed_policy.proof is Proof.CLUSTER
    if is_observed and any(scope.in_percent and gate.partition != {WHOLE: 0} for scope in scopes.values()):
        lines.append("- if that leaves all groups on stable, and there are several, the last one moves")
    lines += [
        f"- WARN NONE_READY: {warning}" for warning in downtime_warnings(scopes, partition_before, gate)
    ]
    lines += [f"- WARN ORDINAL_GAPS: {warning}" for warning in describe_renumbering(gate)]
    guarantees = context.kind.guarantees(state.accepted.controls)
    if state.is_parked:
        until = " until the rollout ends" if guarantees.can_raise_partition else ""
        lines.append(f"- the parking partition of 100% is lifted{until}; that restarts nothing")
    if guarantees.single_step_reason:
        pods, gpus = sum_pods_and_gpus(restarting_components(context.impact))
        total = f"{format_pods_and_gpus(pods, gpus)} {'restarts' if pods == 1 else 'restart'}"
        limits = sorted({_unavailability_limit(name, scope) for name, scope in scopes.items()})
        lines += ["", f"In one step: {total}, {'; '.join(limits)}.", f"{guarantees.single_step_reason}."]
    return lines


def _moved_lines(
    context: GateContext, gate: Gate, before: Thresholds, lowest: Thresholds | None
) -> Iterator[str]:
    """Yield a line for each partition that the merge lowers.

    Lowering a partition from 6 to 2 moves ordinals 2 to 5. `lowest` holds the lowest partitions published so
    far. If that was 4, ordinals 4 and 5 may already run the candidate, and the line says so.
    """
    kind, controls, after = context.kind, context.state.accepted.controls, gate.partition or {}
    # The partition can be raised safely only if a replaced group keeps its ordinal.
    scopes, keeps_ordinals = kind.ordinal_scopes(controls), kind.guarantees(controls).can_raise_partition
    for name, partition in sorted(before.items()):
        count, first = gate.counts.get(name, partition), after.get(name, partition)
        end, scope = min(partition, count), scopes.get(name, OrdinalScope())
        if first >= end:  # the ordinals in range(first, end) move
            continue
        if name == WHOLE and not keeps_ordinals:
            yield f"- every unprotected group moves to {gate.revision} and gets a new, higher ordinal"
            continue
        if scope.in_percent:
            yield f"- {_percent_range(first, end)} to {gate.revision}"
            continue
        # The ordinals below this have never been at or above the partition, so they still run stable.
        untouched_end = min((lowest or {}).get(name, end), end)
        parts = [_ordinals(first, untouched_end)] if first < untouched_end else []
        if untouched_end < end:
            parts.append(f"{_ordinals(max(first, untouched_end), end)} (unless already updated)")
        prefix = "" if name == WHOLE else f"{name}: "
        verb = "moves" if untouched_end == end and end - first == 1 else "move"
        where = ""
        if name != WHOLE and scope.groups != 1:
            where = f", in all {scope.groups} groups at once: {(end - first) * scope.groups} instances"
        yield f"- {prefix}{' and '.join(parts)} {verb} to {gate.revision}{where}"


def _ordinals(first: int, end: int) -> str:
    return f"ordinal {first}" if first == end - 1 else f"ordinals {first} to {end - 1}"


def _percent_range(first: int, end: int) -> str:
    """Describe a range of ordinals in percent, for a workload whose replica count only the cluster knows."""
    upper_end = "the last ordinal" if end == 100 else f"where {end}% of the groups end"
    return f"the groups from {first}% of the ordinals (rounded up) to {upper_end} move"


def _unavailability_limit(name: str, scope: OrdinalScope) -> str:
    if scope.restarts_all_at_once:
        where = "one group at a time" if scope.group_by_group else "every group"
        return f"all {scope.max_unavailable} of {name} unavailable at once in {where} (no maxUnavailable)"
    unavailable = f"{scope.max_unavailable}%" if scope.in_percent else str(scope.max_unavailable)
    noun = "group" if scope.max_unavailable == 1 else "groups"
    groups = "of the groups" if scope.in_percent else noun
    unit = groups if name == WHOLE else f"of {name} in each group"
    return f"at most {unavailable} {unit} unavailable at once (maxUnavailable)"
