"""Forecast the most pods and GPUs that a Parallel rollout requests beyond the workload's own.

The forecast takes the steps on a scratch state with the planner's arithmetic, so it follows weights,
`capacity` and the source's partitions. Pods that are still terminating are not counted.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from gitops_rollout.api.impact import Surge, Verdict
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.policy.policy import Policy, Proof
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds
from gitops_rollout.kinds.autoscalers.counts import observed_counts, with_observed_counts
from gitops_rollout.kinds.own_counts import OwnCounts, list_counts, with_own_counts
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.kinds.replica_size import is_resized
from gitops_rollout.revision.history import History
from gitops_rollout.revision.record import NO_INJECTION, Revision
from gitops_rollout.rollout.state.gate import rollout_steps
from gitops_rollout.rollout.state.model import (
    Accepted,
    Graph,
    Identity,
    Routed,
    Since,
    State,
    encode_partition,
)
from gitops_rollout.rollout.state.partition_math import build_stages, lowest_partition
from gitops_rollout.rollout.strategies import graphs
from gitops_rollout.rollout.strategies.parallel import downtime, sizing
from gitops_rollout.rollout.traffic import routing

_OLD, _NEW = "old", "new"


def policy_towards(kind: Kind, state: State, revision: str) -> Policy:
    """Return the policy with the steps that a rollout to `revision` takes. A former stable takes fewer."""
    return replace(state.accepted.parsed_policy, steps=rollout_steps(kind, replace(state, offered=revision)))


def forecast_surge(kind: Kind, policy: Policy, old: Spec, new: Spec, routers: Collection[str] = ()) -> Surge:
    """Return the peak of a whole rollout. `routers` are the components of a router-only revision."""
    routed = None
    if policy.gateway is not None and policy.gateway.services:
        routed = Routed(policy.gateway.to_json())
    elif policy.gateway is not None:
        # A state stores only a resolved route, which `diff` may lack. Sizes depend on its component alone.
        route = Gateway(parents=({},), rules=({},), component=policy.gateway.component, name=_NEW)
        policy = replace(policy, gateway=route)
    if policy.proof is Proof.CLUSTER:  # the steps divide a planner's workers too
        planned = kind.planned_components(new.text, new.controls)
        totals = observed_counts(new.controls) | {name: kind.counts(new.controls)[name] for name in planned}
        new = replace(new, controls=with_observed_counts(new.controls, totals))
    controls = new.controls
    if is_resized(kind, old, new):
        sides = {_OLD: old.controls, _NEW: new.controls}
        own = {name: OwnCounts(list_counts(kind, each)) for name, each in sides.items()}
        controls = with_own_counts(controls, own)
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
    for state in _states_after_growth(kind, history, start):
        pods = gpus = 0
        for revision, part in parts:
            counts = kind.counts((old if revision == _OLD else new).controls)
            name = WHOLE if WHOLE in counts else part.name
            count = counts.get(name) or 1
            # A component that no step divides runs at its full size in both revisions.
            running = graphs.replicas_of(state, revision).get(name, count)
            added = running if revision == _NEW else running - count
            pods += part.pods * added // count
            gpus += part.gpus * added // count
        peak = Surge(max(peak.pods, pods), max(peak.gpus, gpus))
    return peak


def _states_after_growth(kind: Kind, history: History, state: State) -> Iterator[State]:
    """Yield the state each time that the candidate has grown, before traffic follows."""
    bounds = sizing.parallel_bounds(kind, history, state, _NEW)
    partition = bounds.initial_partition()
    state = _grow_candidate(kind, history, state, partition)
    yield state
    for stage in build_stages(rollout_steps(kind, state), bounds.counts):
        target, before = bounds.clamp(stage.partition), None
        while state != before:  # `maxSurge` divides a step into rounds
            before = state
            partition = lowest_partition(partition, sizing.limit_to_surge(kind, history, state, target))
            if sizing.is_unrouted(kind, state):
                state = sizing.with_confirmed_split(kind, history, state)
                kept = sizing.stable_replicas_after_step(kind, history, state, partition)
                state = _shrink_stable(state, kept)
            state = _grow_candidate(kind, history, state, partition)
            yield state
            if not sizing.is_unrouted(kind, state):
                if stage.step.traffic is not None:
                    allowed = routing.limit_traffic(kind, history, state, stage.step.traffic).weight or 0
                    allowed = min(allowed, sizing.max_candidate_share(kind, history, state, target))
                    weight = max(allowed, state.published.traffic_percent)
                    state = replace(state, published=replace(state.published, weight=weight))
                makes_room = sizing.may_use_unavailable(state, partition, target)
                needed = sizing.stable_replicas_needed(kind, history, state, allow_unavailable=makes_room)
                needed |= sizing.stable_replicas_beside(kind, history, state, partition)
                state = _shrink_stable(state, needed)
            if partition == target:
                break


def _grow_candidate(kind: Kind, history: History, state: State, partition: Thresholds) -> State:
    return replace(
        state,
        graphs=sizing.graphs_after_step(kind, history, state, partition),
        published=replace(state.published, partition=encode_partition(partition)),
    )


def _shrink_stable(state: State, needed: Thresholds) -> State:
    running = graphs.replicas_of(state, _OLD)
    kept = {name: min(count, needed.get(name, count)) for name, count in running.items()}
    return replace(state, graphs=graphs.graphs_with_replicas(state, _OLD, kept))
