"""Restore the stable revision's capacity during an abort, and judge whether it can take the traffic back.

Late in a rollout, stable has too few replicas for all requests. If both revisions share one workload object,
about half of the replicas first return to stable, while the others keep serving as the candidate. If nothing
has failed, all but one return, in rounds. If each revision has its own object, the abort scales up stable's,
and only the checks of this module apply.
"""

from dataclasses import replace

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.abort import broken_replicas
from gitops_rollout.planner.abort.record import start_wait
from gitops_rollout.planner.allocation.observe import count_ready, find_room_hold, observe
from gitops_rollout.planner.allocation.publish import graphs_with_full_stable
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, PodState
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies import graphs, live_ordinals
from gitops_rollout.planner.strategies.own_sizes import Sizes, stable_counts
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.rounds import count_round


def restore_replicas(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """In a shared object, return about half of the replicas to stable, or first stop an unfinished step.

    For example, the user aborts with 7 of 8 replicas on the candidate. One replica cannot take all traffic,
    so the candidate keeps its weight while some of its replicas become stable again.
    """
    splits = routing.component_splits(inputs.kind, builder.history, builder.state)
    if strategy_traits(inputs.kind).has_graph_partitions:
        return _with_partition(
            builder, {name: split.in_place_rollback_partition for name, split in splits.items()}
        )
    if broken_replicas.can_replace_first(inputs, builder):
        return builder
    if builder.state.is_superseded:
        return _begin_round(inputs, protect_replicas(inputs, builder))
    if min(count_ready_beside_pending(inputs, builder).values(), default=0) > 1:
        # Kthena replaces the pending replica first, which costs nothing. `continue_restoring` then protects
        # the ready ones.
        return builder
    if _may_be_replacing(inputs, builder) or broken_replicas.list_overlooked(inputs, builder):
        # The candidate must keep a ready replica, so the partition must protect those below it, too. Kthena
        # does not count a protected replica that is starting towards maxUnavailable, and would take down
        # another. So all are protected for now, which also keeps the step from replacing more of stable.
        return protect_replicas(inputs, builder)
    return _revert_upper_half(inputs, builder)


def protect_replicas(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Keep stable's template, which a rollback publishes while it waits, from replacing any replica."""
    if not builder.rolling_back or not strategy_traits(inputs.kind).rolls_back_by_template:
        return builder
    splits = routing.component_splits(inputs.kind, builder.history, builder.state)
    return _with_partition(builder, {name: split.total for name, split in splits.items()})


def continue_restoring(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Begin to return replicas to stable once the step that `restore_replicas` stopped has come to rest."""
    if not strategy_traits(inputs.kind).rolls_back_by_template:
        return builder
    if broken_replicas.can_replace_first(inputs, builder):
        return _with_partition(builder, builder.state.lowest_partition or {})
    if _has_replaced_unready(inputs, builder):
        return protect_replicas(inputs, builder)
    if builder.state.is_superseded:
        return _begin_round(inputs, builder)
    return _resume_abort(inputs, builder)


def _resume_abort(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Revert the upper half if all replicas are protected and at rest, and stable needs more."""
    observation = inputs.observation
    splits = routing.component_splits(inputs.kind, builder.history, builder.state)
    has_enough = observation.answer_to(Fact(FactType.ROUTABLE, builder.state.stable)) is Answer.YES
    if observation.is_replacing or has_enough or any(split.candidate for split in splits.values()):
        return builder
    lowest = builder.state.lowest_partition or {}
    stopped = _with_partition(builder, lowest)
    if _is_unseen(inputs, builder) and all(lowest.values()) and _may_have_one_ready(inputs, stopped):
        return builder  # that replica serves until the gate or the deadline moves its traffic
    return _revert_upper_half(inputs, stopped)


def _begin_round(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Return the next `maxUnavailable` replicas to stable, once those of the last round are ready."""
    state = builder.state
    if inputs.observation.unapplied or inputs.observation.is_replacing or find_room_hold(inputs, builder):
        return builder
    ready = count_ready(inputs, builder, state.stable)
    serving = count_ready(inputs, builder, state.candidate)
    first_candidates = live_ordinals.first_candidates(inputs, builder)
    sizes = count_round(inputs.kind, state)
    partition = {}
    for name, split in routing.component_splits(inputs.kind, builder.history, state).items():
        # A replica that is created below the partition, as after an eviction, may run stable already.
        kept = max((state.lowest_partition or {}).get(name, 0), first_candidates.get(name, 0))
        # The candidate has traffic, so one of its ready replicas stays.
        size = min(sizes.get(name, 1), split.stable - kept - 1, serving.get(name, 0) - 1)
        # With stable's template published, `split.candidate` counts the replicas that have returned.
        if size > 0 and ready.get(name, 0) >= kept + split.candidate:
            partition[name] = split.stable - size
    if not partition:
        return builder
    builder = _with_partition(builder, partition)
    return start_wait(builder, inputs.now)  # each round has the time for a load


def _is_unseen(inputs: PlanInput, builder: PlanBuilder) -> bool:
    return builder.policy.proof is not Proof.CLUSTER and not inputs.observation.answers


def _has_replaced_unready(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the partition still uncovers the whole candidate, after an unready replica has gone."""
    state = builder.state
    observation = inputs.observation
    if state.partition != state.lowest_partition or state.candidate in observation.capacity_waits:
        return False
    # The replacement must exist, because Kthena may create a protected replica from the candidate.
    is_complete = all(numbering.is_complete for numbering in observation.numberings)
    states = {pod.state for pod in observation.observed_pods or ()} - {PodState.TERMINATING}
    if not is_complete or (observation.is_replacing and states == {PodState.READY}):
        return False
    splits = routing.component_splits(inputs.kind, builder.history, state)
    if observation.unapplied or any(split.total == 1 for split in splits.values()):
        return False
    ready = count_ready(inputs, builder, state.candidate)
    return all(ready.get(name) for name in splits)


def _may_be_replacing(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a replica may be starting. One that has failed is not waited for."""
    observation = inputs.observation
    if broken_replicas.have_pods_failed(builder.state):
        return False
    # If the cluster was not read, the next pass finds out under Cluster proof.
    if observation.answers:
        return observation.is_replacing or _is_step_unfinished(inputs, builder)
    return builder.policy.proof is Proof.CLUSTER or _may_have_one_ready(inputs, builder)


def _is_step_unfinished(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the controller is about to stop another replica of stable.

    All replicas are ready for a moment after a partition has arrived, and between two replacements.
    """
    if any(pod.state is PodState.FAILING for pod in inputs.observation.observed_pods or ()):
        return False
    ready = count_ready(inputs, builder, builder.state.candidate)
    splits = routing.component_splits(inputs.kind, builder.history, builder.state)
    return any(name in ready and ready[name] < split.candidate for name, split in splits.items())


def _may_have_one_ready(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the candidate's second replica may still load, so that only its first one serves."""
    state = builder.state
    is_just_merged = builder.previous is not None and builder.previous.partition != state.partition
    is_recent = inputs.now - parse_timestamp(state.since.changed) < builder.limits.reload
    for split in routing.component_splits(inputs.kind, builder.history, state).values():
        # The merge of a weight that needs both replicas confirms them. The last replica has no such gate.
        is_unconfirmed = (
            state.published.replicas_for_traffic(split.total) < 2
            if split.stable
            else is_just_merged or is_recent
        )
        if split.candidate == 2 and is_unconfirmed:
            return True
    return False


def awaits_unseen_load(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether all replicas are protected, and no cluster will show when the last one has loaded."""
    if not _is_unseen(inputs, builder) or not builder.rolling_back:
        return False
    if not strategy_traits(inputs.kind).rolls_back_by_template:
        return False
    splits = routing.component_splits(inputs.kind, builder.history, builder.state)
    return routing.ReplicaSplit(total=2, stable=2) in splits.values()


def _revert_upper_half(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    kind, state, previous = inputs.kind, builder.state, builder.previous
    splits = routing.component_splits(kind, builder.history, state)
    # The replicas of a gate that was merged just now may not run the candidate yet.
    was_rolling_out = previous is not None and previous.candidate == previous.offered == state.candidate
    before_merge = (
        routing.component_splits(kind, builder.history, previous) if previous and was_rolling_out else splits
    )
    first_candidates = live_ordinals.first_candidates(inputs, builder)
    ready = count_ready_beside_pending(inputs, builder)
    partition = {}
    for name, split in splits.items():
        # The replicas that only stable's higher count has hold no GPUs, so their return frees none.
        own = Sizes.of(kind, state, name).candidate
        total = own if max(1, split.stable) < own < split.total else split.total
        first = first_candidates.get(name, before_merge[name].stable)
        # The replicas that wait for room are the lowest of the candidate, and cannot serve meanwhile.
        if name in ready and name in first_candidates:
            first = max(first, total - ready[name])
        partition[name] = replace(split, total=total).ordinal_rollback_partition(first)
    return _with_partition(builder, partition)


def count_ready_beside_pending(inputs: PlanInput, builder: PlanBuilder) -> Thresholds:
    """Count the candidate's ready replicas if its others wait for room. Otherwise return nothing."""
    candidate = builder.state.candidate or ""
    if candidate not in inputs.observation.capacity_waits:
        return {}
    return count_ready(inputs, builder, candidate)


def _with_partition(builder: PlanBuilder, changed: Thresholds) -> PlanBuilder:
    partition = {**(builder.state.partition or {}), **changed}
    return builder.with_partition(partition, builder.state.lowest_partition or partition)


def is_published_empty(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the output gives stable no replica of a component that its requests need."""
    state = builder.state
    if strategy_traits(inputs.kind).object_per_revision:
        wanted = stable_counts(inputs.kind, state)
        published = graphs.replicas_of(state, state.stable)
        return any(wanted.get(name) and not count for name, count in published.items())
    return any(
        not split.stable for split in routing.component_splits(inputs.kind, builder.history, state).values()
    )


def cannot_grow(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether stable's own object has shrunk, and `maxSurge: 0` leaves it no room to grow again."""
    restored = graphs_with_full_stable(inputs.kind, builder.history, builder.state)
    return restored != builder.state.graphs and sizing.has_no_surge_room(inputs.kind, builder.state)


def why_stable_cannot_serve(inputs: PlanInput, builder: PlanBuilder) -> str:
    """Explain why stable is seen to be unable to answer any request, now or after the next sync; else ""."""
    state, observation = builder.state, inputs.observation
    if observation.answer_to(Fact(FactType.GONE, state.stable)) is Answer.YES:
        return "stable has no pods"
    if state.stable in observation.unreachable:
        return "the gateway cannot reach stable's backend"
    if state.abort.was_stable_emptied and state.stable in observation.unapplied:
        return "the cluster has not applied stable's scale-up, and may yet apply the removal of its last pods"
    return "stable has no ready pods" if observe(inputs, builder).stable.is_down else ""


def is_candidate_needed(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the candidate should keep its traffic although stable cannot serve.

    If neither has a ready pod, the traffic goes to stable as soon as that has pods at all.
    """
    state = builder.state
    is_stable_gone = inputs.observation.answer_to(Fact(FactType.GONE, state.stable)) is Answer.YES
    candidate = observe(inputs, builder).candidate
    return is_stable_gone or (candidate.is_reachable and not candidate.is_down)
