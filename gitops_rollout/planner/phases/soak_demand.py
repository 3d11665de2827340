"""Decide how long the current step must soak before a gate.

A step soaks once, when it has all its replicas and traffic. Under `maxSurge` it gets those in rounds, which
follow each other without a soak unless a check objects.
"""

from typing import NamedTuple

from gitops_rollout.api.policy.policy import Proof, Step
from gitops_rollout.planner.phases import promotion
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state import live_groups
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.clocks import soak_ends_at
from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.metric_window import is_left_to_person, metric_checks, needed_soak_seconds
from gitops_rollout.planner.state.router_state import is_router_change, is_stable_unbound
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.traffic import rounds


class SoakDemand(NamedTuple):
    """The seconds for which a gate waits."""

    soak: int = 0
    """On the soak's clock. Unless it is 0, the gate also needs the step's metric checks."""
    idle: int = 0
    """On the clock `since.idle`."""
    is_between_rounds: bool = False
    """Whether the soak is left for the step's last round. Its clock still runs, so that the checks do."""


def find_soak_demand(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> SoakDemand:
    kind = inputs.kind
    state = builder.state
    step = gates.current_step(kind, state)
    if step is None or _is_exempt(inputs, builder, gate):
        return SoakDemand()
    has_all_traffic = strategy_of(kind).share(kind, builder.history, state) == 100
    if has_all_traffic and is_stable_unbound(state):
        return SoakDemand()  # the wait already happened before stable was removed from the router policy
    # Scaling stable down or removing it from the router policy ends the chance of an instant rollback, so it
    # also waits for the policy's retire delay.
    retires = has_all_traffic and (gate.stable_replicas is not None or gate.step == gates.PROMOTE)
    delay = builder.policy.retire_delay if retires else 0
    soak = needed_soak_seconds(state, step)
    finishes_round = rounds.finishes_round(kind, state, gate)
    has_own_clock = finishes_round and builder.policy.proof is Proof.CLUSTER
    fails_during_delay = delay and has_failing_check(inputs, step)
    if finishes_round and _has_soaked_before_round(builder, gate, soak) and not fails_during_delay:
        soak = 0
    is_between_rounds = (
        soak > 0
        and rounds.continues_step(kind, state, gate, builder.approvals.steps)
        # A round that has begun lacks capacity, so mere doubt does not prolong it.
        and not (has_failing_check(inputs, step) if has_own_clock else _is_in_doubt(inputs, builder, step))
    )
    soak = 0 if is_between_rounds else soak
    if has_own_clock:
        return SoakDemand(soak, delay, is_between_rounds)
    return SoakDemand(max(soak, delay), 0, is_between_rounds)  # stable lost its traffic when the soak began


def has_failing_check(inputs: PlanInput, step: Step) -> bool:
    return any(inputs.observation.answer_to(fact) is Answer.NO for fact in list_check_facts(step))


def list_check_facts(step: Step) -> list[Fact]:
    return [Fact(FactType.PASSED, check.name) for check in metric_checks(step)]


def list_unpassed_facts(inputs: PlanInput, builder: PlanBuilder, step: Step) -> tuple[Fact, ...]:
    """Return the step's metric checks that have failed, or whose result is still awaited."""
    observation = inputs.observation
    return tuple(
        fact
        for fact in observation.missing(tuple(list_check_facts(step)))
        if not is_left_to_person(builder.state, fact.subject, observation.findings.get(fact))
    )


def _is_exempt(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    kind = inputs.kind
    state = builder.state
    # A step's own traffic gate comes before its soak: `half` starts the replicas, `half-traffic` sends them
    # requests, and only then does `half` soak.
    is_own_traffic = gate.step.endswith(TRAFFIC_SUFFIX) and gate.base_step in builder.approvals.steps
    return (
        builder.rolling_back
        or (is_own_traffic and not rounds.begins_last_round(kind, state, gate))
        or gates.advances_former_stable(kind, state, gate)
        or promotion.covering(kind, builder, gate) is not None
        or (live_groups.is_step_empty(state) and gate.partition is not None)
        or (state.lostStable and gate.partition is not None and gate.step != gates.DRAINED)
        or (is_router_change(gate) and gate.step != gates.PROMOTE)
    )


def _is_in_doubt(inputs: PlanInput, builder: PlanBuilder, step: Step) -> bool:
    """Return whether a check has failed in this rollout, or cannot measure now."""
    if builder.policy.proof is not Proof.CLUSTER:
        return False
    health = builder.state.health
    if (health and health.failedCheck) or has_failing_check(inputs, step):
        return True
    if not inputs.observation.answers:
        return False  # the pass has just committed, so the gate waits for the cluster anyway
    undecided = map(inputs.observation.findings.get, list_unpassed_facts(inputs, builder, step))
    return not all(finding and finding.is_measuring for finding in undecided)


def _has_soaked_before_round(builder: PlanBuilder, gate: Gate, soak: int) -> bool:
    """Return whether the soak and the checks came before the round that this gate finishes."""
    state = builder.state
    if gate.step not in (gates.DRAINED, gates.PROMOTE):
        return state.published.weight == 100 and graphs.is_shut_down(state, state.stable)
    end = soak_ends_at(state, soak)
    return end is not None and state.since.traffic is not None and end <= parse_timestamp(state.since.traffic)
