"""Keep the pods that a user's own route needs. The service never edits that route, so it waits."""

from dataclasses import replace

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.planner.allocation.publish import with_confirmed_split
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies.parallel import no_surge
from gitops_rollout.workloads.protocol import Kind


def find_route_hold(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> Hold | None:
    """Return the edit that must come before a gate shrinks stable, or before an aborted candidate stops."""
    state = builder.state
    uses = inputs.desired.target_uses
    if builder.rolling_back and gate is None:
        return next((use.hold for use in uses if use.revision == state.candidate and use.percent), None)
    if not uses or gate is None or (gate.partition is None and gate.stable_replicas is None):
        return None
    replaced = with_confirmed_split(inputs.kind, builder.history, state).published.traffic_percent
    if takes_last_replicas(inputs.kind, state, gate):
        replaced = 100
    hold = next(
        (use.hold for use in uses if use.revision == state.stable and use.percent > 100 - replaced), None
    )
    if hold is None or state.candidate is not None or not state.stops_stable_first:
        return hold
    remedy = "Write `route` in the policy, or let it use a Service that selects both revisions"
    message = f"a change of {', '.join(hold.subject)}, which would reach no pod after the downtime. {remedy}"
    return replace(hold, message=message, remedy=remedy)


def takes_last_replicas(kind: Kind, state: State, gate: Gate | None) -> bool:
    """Return whether a step's own commit leaves stable without replicas."""
    if gate is None or gate.partition is None:
        return False
    return state.stops_stable_first or no_surge.needs_last_replicas(kind, state, gate.partition)


def keeps_candidate(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether an aborted candidate must keep its pods. A cluster outage does not release it."""
    is_unknown = inputs.desired.find_hold(HoldKind.CLUSTER_UNREACHABLE) is not None
    return find_route_hold(inputs, builder, None) is not None or (is_unknown and was_candidate_kept(builder))


def was_candidate_kept(builder: PlanBuilder) -> bool:
    """Return whether the last pass left an aborted candidate running with no wait of the service's own."""
    before = builder.previous
    if before is None or before.offered is not None or before.candidate != builder.state.candidate:
        return False
    graph = before.graph(before.candidate)
    is_running = graph is not None and graph.stage == "serving"
    return is_running and not before.published.has_traffic and not before.is_draining
