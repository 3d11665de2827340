"""Hold a rollout in one object whose planned workers would keep their number with fewer GPUs each.

The object has one count for both sizes, and that count is the planner's. So the model would lose capacity
until the planner has noticed the overload, and its further workers have loaded.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.strategy import Strategy, is_parallel
from gitops_rollout.api.workload import Spec
from gitops_rollout.planner.state.gate import rollout_steps, targets_former_stable
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.suggested_commands import suggest_override
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.replica_size import compare_smaller_workers

if TYPE_CHECKING:
    from gitops_rollout.planner.plan import Plan

USE_PARALLEL = "Use `strategy: Parallel`, which starts as many GPUs as stable has"


def why_planned_capacity_falls(kind: Kind, strategy: Strategy | None, old: Spec, new: Spec) -> str:
    """Explain that workers which a planner scales would lose GPUs; else ""."""
    planned = kind.planned_components(new.text, new.controls)
    if is_parallel(strategy) or not planned:
        return ""
    names = sorted(planned & compare_smaller_workers(kind, old, new).keys())
    if not names:
        return ""
    return (
        f"the workers of {' and '.join(names)} would keep their number with fewer GPUs each, and be "
        "overloaded until the planner adds more"
    )


def guard_smaller_workers(inputs: PlanInput, planned: Plan, replan: Callable[[PlanInput], Plan]) -> Plan:
    """Hold the first step. A rollback goes on, and so does the repair of a stable that does not serve."""
    state = planned.state
    if state.phase is not RolloutPhase.OFFERED or not state.planned or targets_former_stable(state):
        return planned
    revisions = [planned.history.get(name) for name in (state.stable, state.offered)]
    if state.runs_without_stable or state.brokenStable or not all(revisions):
        return planned
    old, new = (
        planned.history.spec(inputs.key, revision.text, state.accepted.controls)
        for revision in revisions
        if revision is not None
    )
    kind = inputs.kind.under(state.strategy)
    why = why_planned_capacity_falls(kind, state.strategy, old, new)
    if not why:
        return planned
    step = rollout_steps(kind, state)[0].name
    override = suggest_override(inputs, ". If the smaller workers are enough, run", state.offered, step)
    remedy = f"{USE_PARALLEL}{override}"
    hold = Hold(HoldKind.ROOM, f"your decision: {why}. {remedy}", remedy=remedy)
    held = replan(inputs.with_holds(hold))
    return replace(held, room=replace(held.room, obstacle=why)) if held.hold == hold else held
