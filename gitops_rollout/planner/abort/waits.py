"""The events outside the state machine that start or end a wait, and whether a wait has lasted too long.

A rollout drains pods with the same wait as an abort.
"""

from dataclasses import replace

from gitops_rollout.planner.abort import machine
from gitops_rollout.planner.abort.observe import observe_route
from gitops_rollout.planner.abort.record import start_wait, with_abort, without_wait
from gitops_rollout.planner.allocation.observe import is_stable_blocked
from gitops_rollout.planner.state.abort import Stage
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.clocks import last_progress, traffic_changed
from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.state.gate import RESTORE, UNBIND
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.traffic.route_kinds import route_of


def drain_before_stopping(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Let pods finish their requests, after scaling, a revert or a manual edit has made them leave."""
    return start_wait(builder, inputs.now)


def wait_for_stable_binding(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Delay moving traffic until stable is back in the router policy and serves requests."""
    return start_wait(with_abort(builder, replace(builder.state.abort, has_restored=True)), inputs.now)


def wait_for_routers(inputs: PlanInput, builder: PlanBuilder, change: str) -> PlanBuilder:
    """Restart an overdue wait, so that the routers get one timeout to accept the policy of this change."""
    is_late = change in (UNBIND, RESTORE) and is_overdue(inputs, builder)
    return start_wait(builder, inputs.now) if is_late else builder


def end_by_gate(state: State) -> State:
    """End the wait, because the gate `drained` or the next step has been taken."""
    return without_wait(state)


def is_overdue(inputs: PlanInput, builder: PlanBuilder) -> bool:
    return machine.is_overdue(builder.state.abort, observe_route(inputs, builder), builder.limits, inputs.now)


def find_endless_drain(inputs: PlanInput, builder: PlanBuilder) -> Fact | None:
    """Return the Drained fact of a revision that still gets new requests after `timeouts.drain`."""
    state = builder.state
    if route_of(state).keeps_connections:
        return None
    began = state.abort.since or parse_timestamp(traffic_changed(state))
    if inputs.now < began + builder.limits.drain:
        return None
    return next((fact for fact, found in inputs.observation.findings.items() if found.has_arrivals), None)


def is_held_by_cluster(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the cluster has kept a wait from ending at its deadline, for `timeouts.rollback`."""
    abort = builder.state.abort
    if abort.since is None or not (abort.unsynced_at or abort.stage is Stage.RESTORING):
        return False
    waited = inputs.now - abort.since
    if abort.awaits_pods:
        waited = inputs.now - parse_timestamp(last_progress(builder.state))
        if is_stable_blocked(inputs, builder):
            return waited >= builder.limits.rollback
    if abort.waits_without_deadline or abort.awaits_pods:
        # Stable has as long to load as a candidate has.
        is_short = inputs.observation.answer_to(Fact(FactType.ROUTABLE, builder.state.stable)) is Answer.NO
        return is_short and waited >= builder.limits.load
    is_unapplied = abort.unsynced_at or inputs.observation.unapplied
    return waited >= (builder.limits.rollback if is_unapplied else builder.limits.reload)
