"""The transitions of a rollout, and the facts that each one requires.

Every gate (a proposed change, usually a pull request) maps to one `Transition`. `REQUIRED_FACTS` lists the
facts (conditions in the cluster, such as "the candidate serves requests") that must hold before it is taken,
and `NEEDS_APPROVAL` lists the transitions that wait for a user even when those facts are observed.
docs/internals/planner.md is generated from these tables.
"""

from collections.abc import Mapping
from enum import StrEnum

from gitops_rollout.api.policy.strategy import uses_component_partitions
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state import live_groups
from gitops_rollout.planner.state.facts import ACCEPTED, LIVE, OWNED, ROLLOUT_FIELD_KEPT, Fact, FactType
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.router_state import manages_routers
from gitops_rollout.planner.strategies.graphs import is_shut_down, replicas_of
from gitops_rollout.planner.traffic import routing


def required_facts(state: State, gate: Gate) -> tuple[Fact, ...]:
    """Return the facts that must hold before a gate is taken.

    Facts about the route or the router policy are omitted if the workload has none, and so is the drain of
    a revision that keeps some traffic.
    """
    transition = classify_gate(state, gate)
    facts = _facts_for(state, transition, state.candidate or state.offered or gate.revision)
    # A stable that still gets traffic would never be idle, and its pods drain as they terminate. One that a
    # repair has stopped has no requests.
    is_repaired = state.lostStable and not any(replicas_of(state, state.stable).values())
    if transition is Transition.STABLE_SHARE and (state.published.traffic_percent < 100 or is_repaired):
        return tuple(fact for fact in facts if fact.type is not FactType.DRAINED)
    if transition is Transition.STEP and live_groups.is_step_empty(state):
        facts = tuple(fact for fact in facts if fact != Fact(FactType.ROUTABLE, state.candidate or ""))
    if (
        transition is Transition.COMPLETE
        and (graph := state.graph(state.candidate))
        and graph.stableKeepsPods
    ):
        facts = tuple(fact for fact in facts if fact.type is not FactType.GONE)
    has_stopped = (
        transition is Transition.STEP and state.graph(state.candidate) and is_shut_down(state, state.stable)
    )
    if has_stopped or state.is_waking or state.is_replacing_load:
        return tuple(fact for fact in facts if fact != Fact(FactType.ROUTABLE, state.stable))
    if transition is Transition.ATTACH and routing.activates_idle_route(state):
        return (*facts, ACCEPTED)
    return facts


def soak_facts(state: State) -> tuple[Fact, ...]:
    """Return the facts that must hold for a soak to run: the same that let the candidate get traffic."""
    return _facts_for(state, Transition.REQUESTS, state.candidate or "")


def _facts_for(state: State, transition: Transition, candidate: str) -> tuple[Fact, ...]:
    # The fact types to leave out: they cannot be observed without a route, or without a router policy.
    without_route = (
        () if routing.published_route(state) is not None else (FactType.ACCEPTED, FactType.DRAINED)
    )
    without_policy = () if manages_routers(state) else (FactType.REGISTERED, FactType.ACKNOWLEDGED)
    required = [
        fact for fact in REQUIRED_FACTS[transition] if fact.type not in (*without_route, *without_policy)
    ]
    if uses_component_partitions(state.strategy) and transition in ADVANCING:
        required.append(ROLLOUT_FIELD_KEPT)
    subjects = {
        _CANDIDATE: candidate,
        _STABLE: state.stable,
        _OUTGOING: state.draining_revision,
        _ACKNOWLEDGED.subject: str(state.routerPolicy.version) if state.routerPolicy is not None else "",
    }
    resolved = (Fact(fact.type, subjects.get(fact.subject, fact.subject)) for fact in required)
    return tuple(dict.fromkeys(resolved))


class Transition(StrEnum):
    """The types of change that a gate can make."""

    ATTACH = "attach the route"
    TAKE_OVER = "let the route take over"
    DETACH = "detach the route"
    UNPROTECTED = "remove unprotected objects"
    FIRST_STEP = "start the candidate"
    STEP = "scale the candidate up"
    REQUESTS = "shift traffic to the candidate"
    STABLE_SHARE = "scale stable down to its traffic"
    BACK = "return traffic to stable"
    DRAINED = "remove drained replicas"
    COMPLETE = "make the candidate stable"
    COMPLETE_BACK = "end the rollback"
    DELETE = "delete the workload"
    RELEASE = "hand the replicas over to the cluster"
    BIND_STABLE = "publish the router policy of stable"
    BIND = "add the candidate to the router policy"
    PROMOTE = "remove stable from the router policy"
    UNBIND = "remove the candidate from the router policy"
    RESTORE = "restore stable in the router policy"


def classify_gate(state: State, gate: Gate) -> Transition:
    rolling_back = state.phase is RolloutPhase.ROLLING_BACK
    steps = {
        gates.ATTACH: Transition.ATTACH,
        gates.TAKE_OVER: Transition.TAKE_OVER,
        gates.DETACH: Transition.DETACH,
        gates.UNPROTECTED: Transition.UNPROTECTED,
        gates.DELETE: Transition.DELETE,
        gates.REPLICAS: Transition.RELEASE,
        gates.TRAFFIC_TO_STABLE: Transition.BACK,
        gates.COMPLETE: Transition.COMPLETE_BACK if rolling_back else Transition.COMPLETE,
        gates.BIND_STABLE: Transition.BIND_STABLE,
        gates.BIND: Transition.BIND,
        gates.PROMOTE: Transition.PROMOTE,
        gates.UNBIND: Transition.UNBIND,
        gates.RESTORE: Transition.RESTORE,
    }
    if gate.step in steps:
        return steps[gate.step]
    if gate.stable_replicas is not None:
        return Transition.STABLE_SHARE
    if gate.step == gates.DRAINED:
        return Transition.DRAINED
    if gate.partition is None:  # a step's gate that changes no replicas, only traffic
        return Transition.REQUESTS
    return Transition.STEP if state.phase is RolloutPhase.ROLLING_OUT else Transition.FIRST_STEP


# Placeholders in the table below, which `_facts_for` replaces with revisions.
_CANDIDATE, _STABLE, _OUTGOING = "candidate", "stable", "outgoing"
_ACKNOWLEDGED = Fact(FactType.ACKNOWLEDGED, "version")
REQUIRED_FACTS: Mapping[Transition, tuple[Fact, ...]] = {
    Transition.ATTACH: (LIVE, Fact(FactType.ROUTABLE, _STABLE)),
    Transition.TAKE_OVER: (LIVE, ACCEPTED),
    Transition.DETACH: (),
    Transition.UNPROTECTED: (LIVE,),
    Transition.FIRST_STEP: (LIVE, _ACKNOWLEDGED, Fact(FactType.ROUTABLE, _STABLE)),
    Transition.STEP: (
        LIVE,
        ACCEPTED,
        _ACKNOWLEDGED,
        Fact(FactType.ROUTABLE, _STABLE),
        Fact(FactType.ROUTABLE, _CANDIDATE),
    ),
    Transition.REQUESTS: (LIVE, ACCEPTED, _ACKNOWLEDGED, Fact(FactType.ROUTABLE, _CANDIDATE)),
    Transition.STABLE_SHARE: (
        LIVE,
        ACCEPTED,
        _ACKNOWLEDGED,
        Fact(FactType.ROUTABLE, _CANDIDATE),
        Fact(FactType.DRAINED, _STABLE),
    ),
    Transition.BACK: (Fact(FactType.ROUTABLE, _STABLE),),
    Transition.DRAINED: (LIVE, ACCEPTED, _ACKNOWLEDGED, Fact(FactType.DRAINED, _OUTGOING)),
    Transition.COMPLETE: (LIVE, Fact(FactType.UPDATED, _CANDIDATE), Fact(FactType.GONE, _STABLE)),
    Transition.COMPLETE_BACK: (LIVE, Fact(FactType.UPDATED, _STABLE), Fact(FactType.GONE, _CANDIDATE)),
    Transition.DELETE: (),
    Transition.RELEASE: (LIVE, OWNED),
    Transition.BIND_STABLE: (LIVE, Fact(FactType.REGISTERED, _STABLE)),
    Transition.BIND: (LIVE, _ACKNOWLEDGED, Fact(FactType.REGISTERED, _CANDIDATE)),
    Transition.PROMOTE: (LIVE, ACCEPTED, _ACKNOWLEDGED, Fact(FactType.ROUTABLE, _CANDIDATE)),
    Transition.UNBIND: (LIVE, ACCEPTED),
    Transition.RESTORE: (),
}
"""The facts that each transition requires. They all concern objects that an earlier commit published."""

ADVANCING = frozenset(
    {
        Transition.FIRST_STEP,
        Transition.STEP,
        Transition.REQUESTS,
        Transition.STABLE_SHARE,
        Transition.COMPLETE,
    }
)
"""Transitions that give the candidate more. Graph partitions also need the CRD to keep `spec.rollout`."""

NEEDS_APPROVAL = frozenset(
    {
        Transition.ATTACH,
        Transition.DETACH,
        Transition.UNPROTECTED,
        Transition.DELETE,
        Transition.RELEASE,
        Transition.FIRST_STEP,
        Transition.STEP,
    }
)
"""Transitions that need approval even under Cluster proof.

All others are taken as soon as their facts are observed, but a step's traffic moves only if the step was
approved. Attaching a first route is also automatic if it takes traffic from no other route.
"""
