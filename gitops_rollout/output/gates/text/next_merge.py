"""Predict whether a later gate needs its own merge, by the rule that will decide it."""

from dataclasses import replace

from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.planner.abort import waits
from gitops_rollout.planner.phases.promotion import is_rollout_gate
from gitops_rollout.planner.phases.unattended import decide_unattended
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.gate import Gate, rollout_steps
from gitops_rollout.planner.state.inputs import Desired, PlanInput, Presence
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.traffic.routing import ANY_WORKLOAD
from gitops_rollout.workloads.protocol import Kind


def needs_merge(context: GateContext, gate: Gate, later: str, *, adds_replicas: bool = False) -> bool:
    """Return whether the gate named `later` waits for a person once `gate` is merged and all goes well."""
    state = _state_after_merge(context.kind, context.state, gate)
    later_gate = Gate(
        later,
        gate.attempt,
        gate.revision,
        gate.digest,
        {},
        {} if adds_replicas else None,
        gate.counts,
        route_digest=gate.route_digest,
    )
    now = parse_timestamp(state.since.changed)
    inputs = PlanInput(ANY_WORKLOAD, context.kind, Desired(Presence.PRESENT), now, "", state.installation)
    builder = PlanBuilder(state, gate.approval(""), context.history)
    return not decide_unattended(inputs, builder, later_gate).authorities


def _state_after_merge(kind: Kind, state: State, merged: Gate) -> State:
    """Return the state in which the merged step has its pods and traffic, as far as approvals go."""
    if state.offered is None or state.withdraw is not None or not is_rollout_gate(merged):
        return state
    is_step = any(step.name == merged.base_step for step in rollout_steps(kind, state))
    step = merged.base_step if is_step else state.published.step
    return replace(
        waits.end_by_gate(state),
        candidate=state.offered,
        published=replace(state.published, step=step, weight=state.published.weight or 1),
        rewound=None,
        inconclusive=(),
        approvedOnce=state.rollout_approval if merged.approves_rest else state.approvedOnce,
    )
