"""The text of a step gate for a ModelServing that rolls out by partition.

Stable and the candidate (the new revision) run in one object. As in a StatefulSet, its ServingGroups, or the
replicas of a role, are numbered by ordinals, and those below the partition stay on stable. Partitions and
counts are keyed by role name, or by WHOLE if they count groups.
"""

from collections.abc import Iterator

from gitops_rollout.api.impact import Impact
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.gates.text.context import STEP_HEADING, GateContext
from gitops_rollout.gates.text.step_phrases import format_pods_and_gpus, restarting_components
from gitops_rollout.kinds.guarantees import OrdinalScope
from gitops_rollout.rollout.phases.notes import downtime_warnings
from gitops_rollout.rollout.state.gate import Gate
from gitops_rollout.rollout.strategies.live_ordinals import describe_renumbering


def ordinal_lines(context: GateContext, gate: Gate) -> list[str]:
    """List the ordinals that the merge moves to the candidate, followed by any warnings."""
    state = context.state
    replaces_candidate = state.candidate is not None and state.candidate != gate.revision
    # A partition equal to the replica count means that no replica runs this gate's revision yet.
    partition_before = gate.counts if replaces_candidate else state.partition or gate.counts
    lines = [
        *_moved_lines(context, gate, partition_before, None if replaces_candidate else state.lowest_partition)
    ]
    if replaces_candidate:
        lines.append(f"- {state.candidate} is abandoned: its pods restart")
    nothing = f"- no pod moves: {gate.revision} continues from its current step"
    lines = [STEP_HEADING, *(lines or [nothing])]
    scopes = context.kind.ordinal_scopes(state.accepted.controls)
    lines += [
        f"- WARN NONE_READY: {warning}" for warning in downtime_warnings(scopes, partition_before, gate)
    ]
    lines += [f"- WARN ORDINAL_GAPS: {warning}" for warning in describe_renumbering(gate)]
    if state.is_parked:
        returns = context.kind.guarantees(state.accepted.controls).can_raise_partition
        lines.append(_UNPARKED.format(" until the rollout ends" if returns else ""))
    return [*lines, *_single_step_lines(context)]


_UNPARKED = "- the parking partition of 100% is lifted{}; that restarts nothing"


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
        parts += (
            [f"{_ordinals(max(first, untouched_end), end)} (unless already updated)"]
            if untouched_end < end
            else []
        )
        prefix = "" if name == WHOLE else f"{name}: "
        verb = "moves" if untouched_end == end and end - first == 1 else "move"
        where = _over_groups(end - first, scope, name)
        yield f"- {prefix}{' and '.join(parts)} {verb} to {gate.revision}{where}"


def _ordinals(first: int, end: int) -> str:
    return f"ordinal {first}" if first == end - 1 else f"ordinals {first} to {end - 1}"


def _over_groups(moved: int, scope: OrdinalScope, name: str) -> str:
    """Return a suffix with the total number of instances, if a role's ordinals move in several groups."""
    if name == WHOLE or scope.groups == 1:
        return ""
    return f", in all {scope.groups} groups at once: {moved * scope.groups} instances"


def _percent_range(first: int, end: int) -> str:
    """Describe a range of ordinals in percent, for a workload whose replica count only the cluster knows."""
    upper_end = "the last ordinal" if end == 100 else f"where {end}% of the groups end"
    return f"the groups from {first}% of the ordinals (rounded up) to {upper_end} move"


def _single_step_lines(context: GateContext) -> list[str]:
    """Explain why the rollout has a single step, if the controller cannot do partial steps."""
    state = context.state
    why = context.kind.guarantees(state.accepted.controls).single_step_reason
    if not why:
        return []
    scopes = context.kind.ordinal_scopes(state.accepted.controls)
    limits = sorted({_unavailability_limit(name, scope) for name, scope in scopes.items()})
    return ["", f"In one step: {_restart_total(context.impact)}, {'; '.join(limits)}.", f"{why}."]


def _unavailability_limit(name: str, scope: OrdinalScope) -> str:
    if scope.restarts_all_at_once:
        where = "one group at a time" if scope.group_by_group else "every group"
        return f"all {scope.max_unavailable} of {name} unavailable at once in {where} (no maxUnavailable)"
    unavailable = f"{scope.max_unavailable}%" if scope.in_percent else str(scope.max_unavailable)
    noun = "group" if scope.max_unavailable == 1 else "groups"
    groups = "of the groups" if scope.in_percent else noun
    unit = groups if name == WHOLE else f"of {name} in each group"
    return f"at most {unavailable} {unit} unavailable at once (maxUnavailable)"


def _restart_total(impact: Impact | None) -> str:
    """Describe how many pods and GPUs restart in total."""
    pods, gpus = (
        sum(getattr(component, resource) for component in restarting_components(impact))
        for resource in ("pods", "gpus")
    )
    return f"{format_pods_and_gpus(pods, gpus)} restart{'s' * (pods == 1)}"
