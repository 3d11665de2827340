"""Collect the evidence from which `advance_abort` decides."""

from dataclasses import replace
from fractions import Fraction

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.abort import broken_replicas, stable_capacity
from gitops_rollout.planner.abort.evidence import (
    CandidateFacts,
    DrainFacts,
    Evidence,
    LiveRoute,
    Setup,
    StableFacts,
)
from gitops_rollout.planner.abort.shutdown_order import stopped_senders
from gitops_rollout.planner.allocation.observe import abort_goal, is_stable_observed, observe, observe_return
from gitops_rollout.planner.allocation.publish import graphs_with_full_stable
from gitops_rollout.planner.state.abort import Cause, Stage
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, PodState, SyncState
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.router_state import (
    is_stable_unbound,
    manages_routers,
    must_unbind_candidate,
)
from gitops_rollout.planner.state.time_limits import is_left_out
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import route_of


def observe_abort(inputs: PlanInput, builder: PlanBuilder, *, adds_workers: bool = False) -> Evidence:
    """`adds_workers` says that this plan has scaled up workers of stable which a Dynamo planner owns."""
    state, previous = builder.state, builder.previous
    return Evidence(
        setup=_describe_setup(inputs, builder),
        allocation=observe_return(inputs, builder),
        goal=replace(abort_goal(builder), max_weight=inputs.stop.candidate_limit if inputs.stop else 100),
        moved_at=parse_timestamp(state.since.last_progress),
        predates_wait=previous is not None and previous.abort.since != state.abort.since,
        stable=_observe_stable(inputs, builder, adds_workers=adds_workers),
        candidate=_observe_candidate(inputs, builder),
        drain=_observe_drain(inputs, builder),
    )


def observe_route(inputs: PlanInput, builder: PlanBuilder) -> LiveRoute | None:
    live = inputs.observation.live_traffic
    if live is None:
        return None
    return LiveRoute(
        is_current=live.is_current,
        changed_at=parse_timestamp(live.changed_at) if live.changed_at else None,
        selects_stable=builder.state.stable in live.weights,
        selects_candidate=builder.state.candidate in live.weights,
        is_sync_known=inputs.observation.service_sync is not SyncState.UNKNOWN,
    )


def _describe_setup(inputs: PlanInput, builder: PlanBuilder) -> Setup:
    state = builder.state
    route = route_of(state)
    return Setup(
        limits=builder.limits,
        has_own_objects=strategy_traits(inputs.kind).object_per_revision,
        is_downtime=state.stops_stable_first and not manages_routers(state),
        # After an emergency stop, the cluster differs from the output, and so proves no gate.
        proves_gates=builder.policy.proof is Proof.CLUSTER and inputs.stop is None,
        extends_deadline=is_left_out(inputs.desired.policy or builder.policy, "rollback"),
        is_unrouted=state.published.split is not None,
        selects_pods=route.selects_pods,
        keeps_connections=route.keeps_connections,
    )


def _observe_stable(inputs: PlanInput, builder: PlanBuilder, *, adds_workers: bool) -> StableFacts:
    state, observation = builder.state, inputs.observation
    begins = state.abort.stage is Stage.RECORDED
    is_empty = begins and stable_capacity.is_published_empty(inputs, builder)
    was_diverted = builder.previous is not None and bool(builder.previous.published.diverted)
    return StableFacts(
        needs_replicas=begins and (adds_workers or _needs_replicas(inputs, builder)),
        cannot_regrow=begins and not is_empty and _cannot_regrow(inputs, builder),
        is_published_empty=is_empty,
        was_down=was_diverted and (inputs.stop is None or inputs.stop.candidate_limit == 100),
        is_unbound=is_stable_unbound(state),
        awaits_binding=is_stable_unbound(state) and manages_routers(state) and state.withdraw is None,
        is_ready=observation.answer_to(Fact(FactType.ROUTABLE, state.stable)) is Answer.YES,
        is_observed=is_stable_observed(inputs, builder),
        cannot_serve=bool(stable_capacity.why_stable_cannot_serve(inputs, builder)),
        capacity=Fraction()
        if state.stable in observation.unreachable
        else observe(inputs, builder).stable.capacity,
    )


def _needs_replicas(inputs: PlanInput, builder: PlanBuilder) -> bool:
    state = builder.state
    if strategy_traits(inputs.kind).object_per_revision:
        is_small = graphs_with_full_stable(inputs.kind, builder.history, state) != state.graphs
        return is_small or _is_stable_growing(inputs, builder)
    is_small = builder.rolling_back and routing.is_stable_undersized(inputs.kind, builder.history, state)
    if not is_small and not state.is_superseded:
        return False
    # A single ready replica cannot both keep serving and return to stable.
    is_last = 1 in stable_capacity.count_ready_beside_pending(inputs, builder).values()
    is_last = is_last or broken_replicas.must_move_traffic(inputs, builder)
    return not is_last or bool(stable_capacity.why_stable_cannot_serve(inputs, builder))


def _is_stable_growing(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether stable is seen to lack published replicas that are on their way, as after a scale-up."""
    state = builder.state
    observation = inputs.observation
    if not state.has_route or observation.answer_to(Fact(FactType.ROUTABLE, state.stable)) is not Answer.NO:
        return False
    pods = (pod for pod in observation.observed_pods or () if state.stable in pod.revisions)
    return (
        all(pod.state is not PodState.FAILING for pod in pods)
        and state.stable not in observation.capacity_waits
    )


def _cannot_regrow(inputs: PlanInput, builder: PlanBuilder) -> bool:
    has_rounds = builder.state.has_route or builder.policy.proof is Proof.CLUSTER
    has_own_objects = strategy_traits(inputs.kind).object_per_revision
    return has_own_objects and not has_rounds and stable_capacity.cannot_grow(inputs, builder)


def _observe_candidate(inputs: PlanInput, builder: PlanBuilder) -> CandidateFacts:
    state, observation = builder.state, inputs.observation
    name = state.candidate or ""
    # Without a route, unready pods get no requests, and removing the ready ones would cost capacity.
    is_useful = sizing.is_unrouted(inputs.kind, state) and any(observation.request_replicas(name).values())
    return CandidateFacts(
        is_needed=stable_capacity.is_candidate_needed(inputs, builder) or _recovers_first(inputs, builder),
        is_short=not is_useful and observation.answer_to(Fact(FactType.ROUTABLE, name)) is Answer.NO,
        blocks_return=broken_replicas.must_move_traffic(inputs, builder),
        may_be_loading=stable_capacity.awaits_unseen_load(inputs, builder),
        is_bound=must_unbind_candidate(state),
        has_late_requests=has_late_requests(inputs, builder),
        capacity=Fraction()
        if name in observation.unreachable
        else observe(inputs, builder).candidate.capacity,
    )


def _recovers_first(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a candidate that had all traffic reloads lost pods, and began to before stable did."""
    state, observation = builder.state, inputs.observation
    has_failed = state.abort.cause in (Cause.FAILED, Cause.FORCED)
    if has_failed or state.published.weight != 100 or state.stable in observation.capacity_waits:
        return False
    if state.candidate in observation.unreachable:
        return False
    pods = observation.observed_pods or ()
    unready = [pod for pod in pods if pod.state not in (PodState.READY, PodState.TERMINATING)]
    own = [pod for pod in unready if state.candidate in pod.revisions]
    stable_began = max((pod.since for pod in unready if state.stable in pod.revisions), default="")
    return bool(own) and all(
        pod.state is PodState.STARTING
        and not (pod.restarts or pod.has_lost_readiness)
        and "" < pod.since < stable_began
        for pod in own
    )


def has_late_requests(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the candidate may have requests, although it has no weight.

    Its routers may be bound. Or it has lost pods, and so its weight, only just before it was given up.
    """
    state, previous, live = builder.state, builder.previous, inputs.observation.live_traffic
    if state.published.has_traffic:
        return False
    if must_unbind_candidate(state):
        return True
    if state.abort.cause is Cause.NONE or previous is None or previous.phase is not RolloutPhase.ROLLING_OUT:
        return False
    is_routed = live is not None and previous.candidate in (*live.weights, live.header_revision)
    return is_routed or (previous.health is not None and bool(previous.health.loweredFrom))


def _observe_drain(inputs: PlanInput, builder: PlanBuilder) -> DrainFacts:
    state, observation = builder.state, inputs.observation
    return DrainFacts(
        route=observe_route(inputs, builder),
        has_arrivals=any(finding.has_arrivals for finding in observation.findings.values()),
        is_deferred=any(finding.is_deferred for finding in observation.findings.values()),
        is_counted=state.candidate in observation.in_flight,
        are_frontends_stopping=bool(stopped_senders(inputs.kind, builder.history, state, state.candidate)),
    )
