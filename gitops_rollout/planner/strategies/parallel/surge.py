"""Forecast the most pods and GPUs that a Parallel rollout requests beyond the workload's own.

The forecast makes every move of the rollout, so it follows weights, `capacity` and the source's partitions.
Pods that are still terminating are not counted.
"""

import copy
from collections.abc import Collection, Iterator
from dataclasses import replace

from gitops_rollout.api.impact import Surge, Verdict
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.policy.policy import Policy, Proof
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.planner.allocation import limits
from gitops_rollout.planner.allocation.describe import describe, to_replicas
from gitops_rollout.planner.allocation.model import Action, Allocation, Direction, Division, Goal
from gitops_rollout.planner.allocation.next_move import next_move
from gitops_rollout.planner.state.gate import rollout_steps
from gitops_rollout.planner.state.model import (
    Accepted,
    Graph,
    Identity,
    Routed,
    Since,
    State,
)
from gitops_rollout.planner.state.partition_math import build_stages
from gitops_rollout.planner.strategies.parallel import downtime, sizing
from gitops_rollout.planner.strategies.parallel.next_gate import step_weight
from gitops_rollout.workloads.autoscalers.counts import observed_counts, with_observed_counts, with_own_totals
from gitops_rollout.workloads.own_counts import OwnCounts, list_counts, with_own_counts
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.replica_size import keeps_own_counts
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import NO_INJECTION, Revision

_OLD, _NEW = "old", "new"


def policy_towards(kind: Kind, state: State, revision: str) -> Policy:
    """Return the policy with the steps that a rollout to `revision` takes. A former stable takes fewer."""
    return copy.replace(
        state.accepted.parsed_policy, steps=rollout_steps(kind, replace(state, offered=revision))
    )


def forecast_surge(kind: Kind, policy: Policy, old: Spec, new: Spec, routers: Collection[str] = ()) -> Surge:
    """Return the peak of a whole rollout. `routers` are the components of a router-only revision."""
    routed = None
    if policy.gateway is not None and policy.gateway.services:
        routed = Routed(policy.gateway.to_json())
    elif policy.gateway is not None:
        # A state stores only a resolved route, which `diff` may lack. Sizes depend on its component alone.
        route = Gateway(parents=({},), rules=({},), component=policy.gateway.component, name=_NEW)
        policy = copy.replace(policy, gateway=route)
    if policy.proof is Proof.CLUSTER:  # the steps divide a planner's workers too
        planned = kind.planned_components(new.text, new.controls)
        totals = observed_counts(new.controls) | {name: kind.counts(new.controls)[name] for name in planned}
        new = replace(new, controls=with_observed_counts(new.controls, totals))
    controls = new.controls
    if keeps_own_counts(kind, old, new):
        sides = {_OLD: old.controls, _NEW: new.controls}
        own = {name: OwnCounts(list_counts(kind, each)) for name, each in sides.items()}
        controls = with_own_totals(with_own_counts(controls, own), _OLD, observed_counts(old.controls))
    else:
        old = replace(old, controls=controls)
    texts = {_OLD: old.text, _NEW: new.text}
    history = History(tuple(Revision(name, "", 0, text, NO_INJECTION, "") for name, text in texts.items()))
    stops_stable = policy.capacity.accepts_downtime and any(
        downtime.may_stop_stable(kind, policy, side) for side in (old, new)
    )
    candidate = Graph(_NEW, _NEW, stopsStable=stops_stable)
    if routers:
        candidate = Graph(_NEW, _NEW, workers=_OLD, holds=tuple(routers))
    start = State(
        seq=0,
        workload=Identity(kind.kind),
        accepted=Accepted("", controls, policy.to_json()),
        stable=_OLD,
        candidate=_NEW,
        offered=_NEW,
        graphs=(Graph(_OLD, _OLD), candidate),
        routed=routed,
        since=Since(""),
        installation="",
    )
    parts = [
        (revision, part)
        for revision, spec in ((_OLD, old), (_NEW, new))
        for part in kind.footprint(spec, Verdict.NEW)
        if not routers or part.name in routers
    ]
    peak = Surge()
    for now in _list_allocations(kind, history, start):
        pods = gpus = 0
        for revision, part in parts:
            counts = kind.counts((old if revision == _OLD else new).controls)
            name = WHOLE if WHOLE in counts else part.name
            count = counts.get(name) or 1
            # A component that no step divides runs at its full size in both revisions.
            running = (now.stable if revision == _OLD else now.candidate).published.get(name, count)
            added = running if revision == _NEW else running - count
            pods += part.pods * added // count
            gpus += part.gpus * added // count
        peak = Surge(max(peak.pods, pods), max(peak.gpus, gpus))
    return peak


def _list_allocations(kind: Kind, history: History, state: State) -> Iterator[Allocation]:
    """Yield the allocation before the first move, and after each."""
    bounds = sizing.parallel_bounds(kind, history, state, _NEW)
    now = describe(kind, history, state)
    yield now
    for stage in build_stages(rollout_steps(kind, state), bounds.counts):
        replicas = to_replicas(bounds.counts, bounds.clamp(stage.partition))
        goal = Goal(Direction.FORWARD, replicas, step_weight(stage.step), has_begun=True)
        while (move := next_move(now, goal)).action is not Action.DONE:
            now = now.with_stable(move.stable).with_candidate(move.candidate).at_weight(move.weight)
            if now.route.division is Division.NONE:
                now = now.at_weight(limits.candidate_share(now, move.candidate))
            yield now
