"""The text of a step gate under the InPlace strategy.

Stable and the candidate (the new revision) run in one DynamoGraphDeployment. Each component's partition is
the number of its replicas that stay on stable.
"""

from collections.abc import Iterator

from gitops_rollout.api.text.wording import plural
from gitops_rollout.gates.text.context import STEP_HEADING, GateContext
from gitops_rollout.rollout.state.gate import Gate


def in_place_lines(context: GateContext, gate: Gate) -> list[str]:
    """List how many replicas of each component the merge moves to the candidate, and which have none yet."""
    state = context.state
    replaces_candidate = state.candidate is not None and state.candidate != gate.revision
    lines = [*_component_lines(context, gate, replaces_candidate=replaces_candidate)]
    if replaces_candidate:
        lines.append(f"- {state.candidate} is abandoned: its pods restart")
    nothing = f"- no pod moves: {gate.revision} continues from its current step"
    return [STEP_HEADING, *(lines or [nothing])]


def _component_lines(context: GateContext, gate: Gate, *, replaces_candidate: bool) -> Iterator[str]:
    state, partition_after = context.state, gate.partition or {}
    partition_before = (
        (state.partition or {}) if state.candidate is not None and not replaces_candidate else {}
    )
    for name, count in sorted(gate.counts.items()):
        updated_before, updated_after = (
            count - partition_before.get(name, count),
            count - partition_after.get(name, count),
        )
        if updated_after != updated_before:
            yield f"- {name}: {updated_before} → {updated_after} of {count} replicas on {gate.revision}"
        elif not updated_after and count:
            yield f"- {name}: stays on {state.stable} for now ({plural(count, 'replica')})"
