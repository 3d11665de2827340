"""Take traffic away from an abandoned candidate before its pods are removed.

The candidate is the revision with replicas next to stable. It is abandoned when it is no longer the offered
revision, which the rollout is heading for: after an abort, or when a newer revision replaces it.

There are up to two waits. If stable is too small for all traffic, it is scaled up first, and traffic waits
for at most `timeouts.rollback`. After traffic has moved, the candidate drains for at most `timeouts.drain`. A
merged gate or an observation ends a wait early. Otherwise the deadline ends it, with a warning, so a rollback
never depends on an approval. `since.drain` holds the start of the current wait.

Terms:

- Rollback: the candidate is abandoned and no revision is offered, so everything returns to stable.
- Gate: a pull request whose merge is an approval.
- Bound: if routers are managed, a revision is bound while the router policy lets its routers serve requests.
- `state.published`: what the output branch gives the candidate. That is `weight` (percent of the route),
  `header` (requests with the canary header) or, without a route, `split` (percent, by replica counts). Its
  `step` doubles as a flag: `RESTORING_STEP` marks the first wait, since both waits use `since.drain`.
- `builder.previous`: the state as it was read, before this run changed it.
- Graph: the workload object of one revision under the parallel (blue/green) strategy.
"""

from dataclasses import replace
from datetime import datetime, timedelta

from gitops_rollout.rollout.routers import router_policy
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.facts import Answer, Fact, FactType
from gitops_rollout.rollout.state.inputs import PlanInput
from gitops_rollout.rollout.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.rollout.strategies.parallel import sizing
from gitops_rollout.rollout.strategies.traits import strategy_traits
from gitops_rollout.rollout.traffic import routing


def drain_abandoned_candidate(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Advance the current wait, and move an abandoned candidate's traffic to stable when that is safe."""
    builder = _check_deadline(inputs, builder)
    state = builder.state
    abandoned = state.candidate is not None and state.offered != state.candidate
    if abandoned:
        builder = _undo_traffic_increase(builder)
        state = builder.state
    # Even without a weight it may have requests: its routers are bound, or the weight has only just fallen.
    in_use = router_policy.must_unbind_candidate(state) or (abandoned and _had_lost_traffic(builder))
    if not state.published.has_traffic and state.since.drain is None and in_use:
        return start_wait(inputs, builder)
    # There is no traffic to move, or it already waits for stable, which `_check_deadline` handles.
    if not abandoned or not state.published.has_traffic or routing.is_restoring_stable(builder.state):
        return builder
    # Stable must first be able to take the traffic: it needs enough replicas, and bound routers.
    if strategy_traits(inputs.kind).object_per_revision:
        return _restore_stable_graph(inputs, builder)
    if builder.rolling_back and routing.is_stable_undersized(inputs.kind, builder.history, state):
        return _restore_stable_replicas(inputs, builder)
    if router_policy.is_stable_unbound(state):
        return wait_for_stable_binding(inputs, builder)
    return remove_candidate_traffic(inputs, builder)


def _had_lost_traffic(builder: PlanBuilder) -> bool:
    """Return whether the candidate had lost traffic to unready pods just before it was given up.

    Its weight may then be 0 while requests are still in flight. `health.loweredFrom` is its earlier weight.
    """
    health = builder.previous.health if builder.previous is not None else None
    return health is not None and bool(health.loweredFrom)


def _undo_traffic_increase(builder: PlanBuilder) -> PlanBuilder:
    """Undo a traffic increase that was merged just before the candidate was abandoned.

    For example, the user merged a gate from weight 10 to 50 and aborted before the service ran again. The
    weight stays 10, even if traffic now has to wait for stable.
    """
    previous, current = builder.previous, builder.state.published
    if previous is None or previous.candidate != builder.state.candidate:
        return builder
    before = previous.published
    rises = (current.weight or 0) > (before.weight or 0) or bool(current.header) > bool(before.header)
    return builder.with_published(header=before.header, weight=before.weight) if rises else builder


def remove_candidate_traffic(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Remove all traffic from the candidate and start its drain."""
    unrouted = builder.state.published.split is not None
    builder = builder.with_published(header=None, weight=None, split=None)
    # Without a route there is nothing to wait for: its traffic only ends when its pods stop.
    return end_wait(builder) if unrouted else start_wait(inputs, builder)


def start_wait(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Start or restart the wait."""
    return builder.with_state(since=replace(builder.state.since, drain=format_timestamp(inputs.now)))


def wait_for_stable_binding(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Delay moving traffic until stable is back in the router policy and serves requests."""
    return start_wait(inputs, builder.with_published(step=routing.RESTORING_STEP))


def end_wait(builder: PlanBuilder) -> PlanBuilder:
    """End the wait, so that the pods may be removed."""
    return builder.with_state(since=replace(builder.state.since, drain=None))


def wait_deadline(builder: PlanBuilder) -> datetime | None:
    """Return the deadline of the current wait, or None if there is no wait."""
    drain, timeouts = builder.state.since.drain, builder.policy.timeouts
    if drain is None:
        return None
    length = timeouts.rollback if routing.is_restoring_stable(builder.state) else timeouts.drain
    return parse_timestamp(drain) + timedelta(seconds=length)


def _check_deadline(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """End the current wait if its deadline has passed, or an observation makes it pointless."""
    since, deadline = builder.state.since, wait_deadline(builder)
    if since.drain is None or deadline is None:
        return builder
    if parse_timestamp(since.drain) > inputs.now:
        # The clock was set back, so restart the wait from the current time.
        return start_wait(inputs, builder)
    restoring_stable = routing.is_restoring_stable(builder.state)
    overridden = _override_by_observation(inputs, builder) if restoring_stable else None
    if overridden is not None or deadline > inputs.now:
        return overridden or builder
    if restoring_stable:
        message = (
            "the rollback deadline has passed: traffic returns to stable without proof that its pods are "
            "ready"
        )
        return remove_candidate_traffic(inputs, builder).note("ROLLBACK_DEADLINE", message)
    if router_policy.must_unbind_candidate(builder.state):
        return builder  # its router binding must be removed first, in a separate commit
    message = "the drain deadline has passed: the pods stop without proof that their requests have finished"
    return end_wait(builder).note("DRAIN_DEADLINE", message)


def _override_by_observation(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    """While traffic waits for stable, let an observation override the deadline; else return None.

    Traffic stays if stable has no pods at all, and moves at once if the candidate is not serving.
    """
    state, observation = builder.state, inputs.observation
    if observation.answer_to(Fact(FactType.GONE, state.stable)) is Answer.YES:
        # A bad candidate is better than no backend at all.
        return builder.note(
            "STABLE_EMPTY", "stable has no pods: traffic stays on the candidate until it has some"
        )
    serving = observation.serving_replicas.get(state.candidate or "", {})
    if sizing.is_unrouted(inputs.kind, state) and any(serving.values()):
        return None  # unready pods get no requests here, and removing the ready ones would only cost capacity
    stable_unbound = router_policy.is_stable_unbound(state)  # stable cannot serve until it is bound again
    if (
        observation.answer_to(Fact(FactType.ROUTABLE, state.candidate or "")) is Answer.NO
        and not stable_unbound
    ):
        message = "the candidate is not serving: its traffic goes to stable at once"
        return remove_candidate_traffic(inputs, builder).note("CANDIDATE_UNROUTABLE", message)
    return None


def _restore_stable_graph(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Under the parallel strategy, scale stable to full size before it gets all traffic back."""
    restored_graphs = sizing.graphs_with_full_stable(inputs.kind, builder.history, builder.state)
    # With `maxSurge: 0`, stable cannot grow until the candidate is gone, so waiting would not help.
    if restored_graphs != builder.state.graphs and sizing.has_no_surge_room(inputs.kind, builder.state):
        return remove_candidate_traffic(inputs, builder).note(
            "BACK_AT_ONCE", _NO_ROOM.format(builder.state.candidate)
        )
    # Stable is already at full size and can serve.
    if restored_graphs == builder.state.graphs and not router_policy.is_stable_unbound(builder.state):
        return remove_candidate_traffic(inputs, builder)
    return start_wait(
        inputs, builder.with_state(graphs=restored_graphs).with_published(step=routing.RESTORING_STEP)
    )


_NO_ROOM = (
    "`capacity` leaves no room for both: the pods of {} stop at once. Stable serves with fewer replicas "
    "until the rest have started"
)
"""The note for a candidate that must stop before stable can grow. Takes the candidate."""


def _restore_stable_replicas(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """In a shared object, return about half of the replicas to stable before it gets all traffic back.

    For example, the user aborts with 7 of 8 replicas on the candidate. One replica cannot take all traffic,
    so the candidate keeps its weight while some of its replicas become stable again.
    """
    kind, state, previous = inputs.kind, builder.state, builder.previous
    splits = routing.component_splits(kind, builder.history, state)
    same_candidate = previous is not None and previous.candidate == state.candidate
    splits_before_merge = (
        routing.component_splits(kind, builder.history, previous)
        if same_candidate and previous is not None
        else splits
    )
    if strategy_traits(kind).is_in_place:
        restored = {name: split.in_place_rollback_partition for name, split in splits.items()}
    else:
        restored = {
            name: split.ordinal_rollback_partition(splits_before_merge[name].stable)
            for name, split in splits.items()
        }
    partition = {**(state.partition or {}), **restored}
    builder = builder.with_partition(partition, builder.state.lowest_partition or partition)
    return start_wait(inputs, builder.with_published(step=routing.RESTORING_STEP))
