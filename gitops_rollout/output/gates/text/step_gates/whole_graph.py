"""The text of a step gate under the Whole strategy.

Dynamo's operator updates the whole DynamoGraphDeployment (the graph) at once, so such a rollout has a single
step. This module also words the warnings about rolling back in mid-update, and about leftover resources that
the operator does not delete.
"""

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.gates.text.context import (
    CONFIRM_HEADING,
    STEP_HEADING,
    ChecklistHeading,
    GateContext,
)
from gitops_rollout.planner.state.gate import Gate, unconfirmed_candidate
from gitops_rollout.workloads.guarantees import MidUpdateEffects


def whole_lines(context: GateContext, gate: Gate) -> list[str]:
    """Describe the single step, with a confirmation if it interrupts an update that is not known to
    be done.
    """
    moves = [STEP_HEADING, f"- the operator updates the whole graph to {gate.revision}"]
    unconfirmed = unconfirmed_candidate(context.kind, context.state)
    if not unconfirmed:
        return moves
    return [
        f"{unconfirmed} is published but not confirmed complete.",
        ChecklistHeading(CONFIRM_HEADING),  # a decision, which no proof replaces
        f"- the update to {unconfirmed} has ended, or you want to interrupt it:",
        "  new pods may then restart again, and three revisions may run at once.",
        "",
        *moves,
    ]


def mid_update_rollback_lines(key: WorkloadKey, context: GateContext) -> list[str]:
    """Warn about the cost of a rollback during the update; empty if it has no special cost."""
    effects = _mid_update_effects(key, context)
    if not effects.rollback_effect or context.state.offered is None:
        return []
    cleanup_commands = effects.cleanup_notes[1:]  # the first item describes the leftovers
    return [
        "",
        f"If you abort during the update, {effects.rollback_effect}.",
        *_indent_commands(cleanup_commands),
    ]


def leftover_cleanup_lines(key: WorkloadKey, context: GateContext) -> list[str]:
    """Name the resources that the operator leaves behind after an update, and the commands to delete them."""
    leftovers = _mid_update_effects(key, context).cleanup_notes
    if not leftovers:
        return []
    description, cleanup_commands = leftovers[0], leftovers[1:]
    remaining = context.state.offered or context.state.stable
    explanation = (
        f"You must delete the leftovers: {description}. List them, and delete the generation "
        f"that does not run {remaining}:"
    )
    return ["", explanation, *_indent_commands(cleanup_commands), ""]


def _indent_commands(commands: tuple[str, ...]) -> list[str]:
    return [f"    {command}" for command in commands]


def _mid_update_effects(key: WorkloadKey, context: GateContext) -> MidUpdateEffects:
    state, history = context.state, context.history
    stable, other = history.get(state.stable), history.get(state.candidate or state.offered)
    if stable is None or other is None:
        return MidUpdateEffects()
    return context.kind.mid_update_effects(key, stable.text, other.text, state.accepted.controls)
