"""The text of a step gate under graph partitions.

Stable and the candidate (the new revision) run in one DynamoGraphDeployment. Each component's partition is
the number of its replicas that stay on stable.
"""

from gitops_rollout.api.text.wording import plural
from gitops_rollout.output.gates.text.context import GateContext, step_section
from gitops_rollout.planner.state.gate import Gate


def in_place_lines(context: GateContext, gate: Gate) -> list[str]:
    """List how many replicas of each component the merge moves to the candidate, and which have none yet."""
    state, partition_after, lines = context.state, gate.partition or {}, []
    partition_before = (state.partition or {}) if state.candidate == gate.revision else {}
    for name, count in sorted(gate.counts.items()):
        before, after = count - partition_before.get(name, count), count - partition_after.get(name, count)
        if after != before:
            lines.append(f"- {name}: {before} → {after} of {count} replicas on {gate.revision}")
        elif not after and count:
            lines.append(f"- {name}: stays on {state.stable} for now ({plural(count, 'replica')})")
    return step_section(state, gate, lines)
