"""Determine which gates a `promote` command covers.

A step takes several gates, and most of them must wait for a fact, such as ready pods or a finished drain. So
the command records its target in `State.promoted`, and the gates on the way follow one by one. They skip
soaks and checks, but never a fact. The target's own soak and checks apply as usual.
"""

from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.approvals import Promotion
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.partition_math import build_stages, is_lower
from gitops_rollout.planner.strategies.bounds import replica_bounds
from gitops_rollout.workloads.protocol import Kind


def covering(kind: Kind, builder: PlanBuilder, gate: Gate | None) -> Promotion | None:
    """Return the promotion of this attempt, if the gate leads to its target."""
    promoted = builder.approvals.promotion
    if promoted is None or gate is None:
        return None
    return promoted if leads_to(kind, builder, gate, promoted.step) else None


def approves(kind: Kind, builder: PlanBuilder, gate: Gate) -> bool:
    """Return whether a promotion replaces the gate's approval. It did not agree to restarts of stable."""
    return covering(kind, builder, gate) is not None and not gate.renumbered


def leads_to(kind: Kind, builder: PlanBuilder, gate: Gate, target: str) -> bool:
    """Return whether a gate is still needed for the offered revision to reach a step, or `complete`."""
    state = builder.state
    if state.offered is None or state.withdraw is not None or not is_rollout_gate(gate):
        return False
    if target == gates.COMPLETE:
        return True
    steps, bounds = gates.rollout_steps(kind, state), replica_bounds(kind, builder.history, state)
    order = {step.name: index for index, step in enumerate(steps)}
    # Steps with the same replicas and traffic collapse into the last of them.
    stages = build_stages(steps, bounds.counts) if target in order else ()
    stage = next((stage for stage in stages if order[stage.step.name] >= order[target]), None)
    if stage is None:
        return False
    goal = order[stage.step.name]
    reached = order.get(state.published.step or "", -1) if builder.rolling_out else -1
    if gate.base_step in order:
        return reached <= goal and order[gate.base_step] <= goal
    if reached != goal:
        return reached < goal and gate.step != gates.COMPLETE
    # Under `maxSurge`, stable shrinks within a step to make room for the rest of it.
    is_partial = is_lower(bounds.clamp(stage.partition), state.partition or {})
    return gate.step == gates.BIND or (gate.stable_replicas is not None and is_partial)


def is_rollout_gate(gate: Gate) -> bool:
    """Return whether a gate belongs to a revision's rollout, rather than to the route or the autoscaler."""
    return not gate.route_digest and gate.step != gates.REPLICAS
