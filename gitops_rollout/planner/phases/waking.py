"""Start only the new revision when a workload at zero replicas is scaled up with another template.

Stable would load a model that no commit asked to run, and take the GPUs. So it stays at zero, and the steps
become one gate. Nothing serves meanwhile, so stable starts after all if that gate is declined, cannot open or
is not merged in time. The new revision then gets the gates of an ordinary rollout.
"""

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import ReplicasFrom
from gitops_rollout.planner.phases import due_gate, timing
from gitops_rollout.planner.phases.settle import update_capacity_and_pools
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.router_state import manages_routers
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.worker_counts import has_no_workers


def update_waking(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    state = builder.state
    if state.runs_candidate:
        # A new attempt with the same candidate, as after `gate retry`, still has no stable beside it.
        return builder if state.waking is None else builder.with_state(waking=state.attempt)
    if state.phase is RolloutPhase.OFFERED and _is_stable_off(inputs, builder):
        waking = update_capacity_and_pools(inputs, builder.with_state(waking=state.attempt))
        gate = due_gate.next_gate_due(inputs.kind, waking.history, waking.state)
        starts_pods = gate and gate.partition is not None and not starts_no_pods(inputs, waking, gate)
        if gate and starts_pods and _may_wait(inputs, waking, gate):
            return waking
    if state.waking is None:
        return builder
    builder = builder.with_state(waking=None)
    return builder if state.candidate else update_capacity_and_pools(inputs, builder)


def _may_wait(inputs: PlanInput, waking: PlanBuilder, gate: Gate) -> bool:
    """Return whether stable stays at zero for this gate."""
    if not timing.gate_timing(inputs, waking, gate).may_open:
        return False
    if waking.previous is not None and waking.previous.is_waking:
        deadline = timing.waking_deadline(inputs.kind, waking.state, gate)
        return deadline is not None and inputs.now < deadline
    # The other model stops without a merge, so its replacement must not wait for one.
    return timing.merges_itself(inputs.kind, waking.state, gate) or not inputs._stops_other_model()


def has_fixed_workers(kind: Kind, state: State, text: Object) -> bool:
    """Return whether the output runs workers, and no autoscaler decides their number."""
    is_stopped = has_no_workers(kind, text, state.accepted.controls) or (
        state.is_waking and not state.candidate
    )
    return not is_stopped and not _is_autoscaled(kind, state)


def starts_no_pods(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    """Return whether a gate would begin a rollout without any pod. The scale-up asks for the approval."""
    state = builder.state
    is_first_step = state.candidate is None and gate.partition is not None
    return is_first_step and is_parked(inputs, builder, state)


def is_parked(inputs: PlanInput, builder: PlanBuilder, state: State) -> bool:
    """Return whether the source has parked the workload. An autoscaler's counts say nothing about that."""
    revision = builder.history.get(builder.state.offered)
    if revision is None or _is_autoscaled(inputs.kind, state):
        return False
    return has_no_workers(inputs.kind, revision.text, state.accepted.controls)


def _is_autoscaled(kind: Kind, state: State) -> bool:
    scaled = kind.adapter_components(state.accepted.controls)
    return state.accepted.parsed_policy.replicas_from is ReplicasFrom.CLUSTER or bool(scaled or state.planned)


def _is_stable_off(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether stable has no replica, and only the service could give it one."""
    state = builder.state
    previous = builder.previous
    if previous is None or previous.candidate or manages_routers(state):
        return False
    if not previous.is_waking and not is_parked(inputs, builder, previous):
        return False
    # In one object, a route or a written partition keeps replicas on stable.
    needs_stable = state.routed is not None or any(inputs.kind.floors(state.accepted.controls).values())
    if needs_stable and not strategy_traits(inputs.kind).object_per_revision:
        return False
    return not _is_autoscaled(inputs.kind, state) and not any(graph.workers for graph in state.graphs)
