"""Determine the next gate of a workload.

A gate is a proposed change, usually shown as a pull request. At most one gate is due at a time. It is derived
from the recorded state alone, so that an approval is checked against what was published and never against a
source that has changed since. The order of precedence is: deletion, router policy changes, the route, a
drain, and then the strategy's next step. That step belongs to the offered revision, which is called the
candidate once it has replicas.
"""

from dataclasses import replace
from typing import assert_never

from gitops_rollout.planner.allocation.publish import without_diversion
from gitops_rollout.planner.phases.observation.router_updates import prepend_router_change
from gitops_rollout.planner.phases.source_spec import replica_ownership
from gitops_rollout.planner.state.facts import Fact, FactType
from gitops_rollout.planner.state.gate import (
    COMPLETE,
    Gate,
    bind_to_policy,
    build_approval_gate,
    rollout_steps,
    targets_former_stable,
)
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies import autoscaling, planned_counts
from gitops_rollout.planner.strategies.bounds import replica_bounds
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.traffic import rounds, route_gates, routing
from gitops_rollout.planner.transitions import required_facts
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


def next_gate_due(kind: Kind, history: History, state: State) -> Gate | None:
    """Return the next gate, or None if there is nothing to do. It may still have to wait before it opens."""
    if any(history.get(revision) is None for revision in (state.stable, state.offered) if revision):
        return None  # the workload is blocked until the lost record is restored
    policy = state.accepted.parsed_policy
    if state.withdraw is not None:  # the workload is being deleted
        stage = state.withdraw.stage
        return None if stage in ("remove", "release") else build_approval_gate(kind, history, state, stage)
    state = without_diversion(state)
    gate = prepend_router_change(kind, history, state, _rollout_gate(kind, history, state))
    if policy.suspend and not _is_rollback(state) and not rounds.finishes_round(kind, state, gate):
        return None
    return gate


def _is_rollback(state: State) -> bool:
    """Return whether this is a rollback, to stable or to a former stable. `suspend` does not stop those."""
    if state.phase is RolloutPhase.ROLLING_BACK:
        return True
    return state.phase is not RolloutPhase.IDLE and targets_former_stable(state)


def _rollout_gate(kind: Kind, history: History, state: State) -> Gate | None:
    """Return the next gate of a workload that is not being deleted."""
    match state.phase:
        case RolloutPhase.IDLE:
            return _setup_gate(kind, history, state)
        case RolloutPhase.OFFERED:
            return _setup_gate(kind, history, state) or _step_gate(kind, history, state)
        case RolloutPhase.ROLLING_OUT | RolloutPhase.REPLACING:
            return route_gates.end_wait_gate(kind, history, state) or _step_gate(kind, history, state)
        case RolloutPhase.ROLLING_BACK:
            return route_gates.end_wait_gate(kind, history, state) or _end_rollback_gate(kind, history, state)
        case _:
            assert_never(state.phase)


def _setup_gate(kind: Kind, history: History, state: State) -> Gate | None:
    """Return a gate that attaches or detaches the route, or that hands the replica counts to the cluster.

    A derived route is attached only for a rollout, which that merge approves too.
    """
    gate = route_gates.route_gate_due(kind, history, state)
    if gate is not None and state.needs_take_over:
        if state.offered is None or state.is_declined:
            return None
        allows = {**gate.allows, "policy": state.accepted.policy_digest}
        return replace(gate, allows=allows, starts=state.offered)
    if gate is None and replica_ownership.is_release_due(kind, state):
        return replica_ownership.replicas_gate(kind, history, state)
    return gate


def _end_rollback_gate(kind: Kind, history: History, state: State) -> Gate | None:
    """Return `complete`, unless the candidate's own object still runs or a shared one is scaled to zero."""
    if strategy_of(kind).has_to_leave(state, replica_bounds(kind, history, state)):
        return None
    return build_approval_gate(kind, history, state, COMPLETE)


def _step_gate(kind: Kind, history: History, state: State) -> Gate | None:
    """Return the strategy's next gate, unless the revision was declined or cannot be given traffic."""
    if autoscaling.awaits_counts(state) or planned_counts.awaits_totals(kind, history, state):
        return None
    bounds = replica_bounds(kind, history, state)
    traffic_impossible = routing.wanted_route(state) and (
        bounds.is_scaled_to_zero or routing.why_traffic_refused(kind, history, state)
    )
    if state.is_declined or traffic_impossible:
        return None
    gate = strategy_of(kind).step_due(kind, history, state, bounds)
    return None if gate is None else bind_to_policy(kind, state, gate)


def remaining_gates(kind: Kind, history: History, state: State) -> list[Gate]:
    """Return the gates of the due step and all later steps, each as it would be if opened now."""
    first = next_gate_due(kind, history, state)
    names = [step.name for step in rollout_steps(kind, state)]
    if first is None or first.partition is None or first.step not in names:
        return []
    return [first, *strategy_of(kind).gates_after(kind, history, state, first)]


def awaited_drain(kind: Kind, history: History, state: State) -> Fact | None:
    """Return the Drained fact that the due gate requires, if any."""
    gate = next_gate_due(kind, history, state)
    required = required_facts(state, gate) if gate is not None else ()
    return next((fact for fact in required if fact.type is FactType.DRAINED), None)
