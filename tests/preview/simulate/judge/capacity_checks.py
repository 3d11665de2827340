"""Invariants of GPUs and of the pace of an abort.

Most describe a state in which a rollout must not wait, so they are checked when all actors are idle and the
clock is about to advance. Each returns a description of the violation, an `Excuse`, or an empty string.
"""

from datetime import timedelta
from fractions import Fraction
from math import ceil

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.timeline.rows import ReplicaCount
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from tests.preview.simulate.judge.catalog import FREES_GPUS, KEEPS_TO_CAPACITY, USES_STABLE
from tests.preview.simulate.judge.excuses import LONGEST_ABSENCE, Excuse, excuses_of_step
from tests.preview.simulate.judge.shortfall_clock import is_removing_failure
from tests.preview.simulate.judge.step_checks import format_share

_REACTION_TIME = timedelta(minutes=5)
"""The time in which the service must notice that stable gets no room."""


def judge_wait(world: World) -> None:
    """Check the invariants of a wait, if the cluster runs the published objects."""
    snapshot = world.snapshot
    state = snapshot.state
    if state is None or state.candidate is None or world.services[0].is_blocked:
        return
    if not snapshot.is_workload_applied or not snapshot.is_route_applied:
        return
    if state.phase is RolloutPhase.ROLLING_OUT:
        checks = {KEEPS_TO_CAPACITY: _replicas_keep_to_capacity}
    elif state.stable in world.services[0].observation.serving_replicas:
        checks = {USES_STABLE: _ready_stable_has_traffic, FREES_GPUS: _candidate_makes_room}
    else:
        return  # a service that cannot see stable's pods has only its deadlines
    for invariant, check in checks.items():
        if invariant.applies_to(snapshot.kind):
            excuses = invariant.accepted_excuses(excuses_of_step(snapshot))
            world.monitor.judge(world, invariant, check(world, state), tuple(excuses))


def _desired(world: World, state: State, component: str) -> int:
    if world.snapshot.kind.parallel is None:
        return world.snapshot.desired_replicas.get(component, 0)
    counts = world.snapshot.kind.counts(state.accepted.controls)
    return counts.get(component, counts.get(WHOLE, 0))


def _stable_capacity(world: World, state: State) -> Fraction:
    """Return the ready share of stable's scarcest component."""
    serving = world.snapshot.serving_counts.get(state.stable, {})
    shares = []
    for name in world.components_by_revision.get(state.stable, ()):
        if desired := _desired(world, state, name) / world.snapshot.replica_weight(state.stable, name):
            shares.append(Fraction(serving.get(name, ReplicaCount()).ready, desired))
    return min(shares, default=Fraction())


def _ready_stable_has_traffic(world: World, state: State) -> str:
    """Check that an abandoned candidate has only the traffic that stable cannot carry, in whole percent."""
    share = world.snapshot.traffic_split.plain.get(state.candidate or "", Fraction())
    capacity = _stable_capacity(world, state)
    # The last of the traffic moves by a gate, which waits for `timeouts.settle`.
    settle = timedelta(seconds=state.accepted.parsed_policy.timeouts.settle)
    is_settling = capacity >= 1 and world.now <= parse_timestamp(state.since.changed) + settle
    if not share or is_settling or share * 100 <= ceil(100 * (1 - capacity)):
        return ""
    if _is_stable_registering(world, state):
        return Excuse.REGISTERING
    if capacity < 1 and _has_least_share(world, state) and _may_keep_frontend(world, state, capacity):
        return Excuse.LAST_FRONTEND
    return (
        f"{state.candidate} keeps {format_share(share)}, although stable can carry {format_share(capacity)}"
    )


def _has_least_share(world: World, state: State) -> bool:
    """Return whether a Service selects one pod of the candidate, so that its share can only fall to 0."""
    route = state.routed.route if state.routed is not None else None
    if route is None or not route.services:
        return False
    serving = world.snapshot.serving_counts.get(state.candidate or "", {})
    return len(serving) > 1 and serving.get(route.component, ReplicaCount()).ready == 1


def _may_keep_frontend(world: World, state: State, capacity: Fraction) -> bool:
    """Return whether stable has had less than an abort's deadline to gain a replica.

    A candidate that has not failed has no deadline, and may serve for as long as a person may be absent.
    """
    judge, wait = world.monitor, (state.attempt, capacity)
    if judge.last_frontend is None or judge.last_frontend[0] != wait:
        judge.last_frontend = wait, world.now
    limit = max(state.limits.reload, state.limits.load) + _REACTION_TIME
    waited = world.now - judge.last_frontend[1]
    return waited <= (limit if is_removing_failure(world.snapshot) else LONGEST_ABSENCE)


def _is_stable_registering(world: World, state: State) -> bool:
    """Return whether a load balancer cannot reach stable's ready pods yet."""
    return any(
        world.now - parse_timestamp(service.joining.since) <= timedelta(seconds=service.registration)
        for service in state.followed_services
        if service.joining and service.joining.revision == state.stable
    )


def must_give_up_capacity(world: World, state: State) -> bool:
    """Return whether stable only gets room if fewer replicas serve than the policy asks for."""
    if not _is_stable_out_of_room(world, state):
        return False
    pods = world.snapshot.pods
    unavailable = state.accepted.parsed_policy.capacity.max_unavailable
    for name in {pod.component for pod in pods if pod.uid in world.scheduler.pending}:
        desired = _desired(world, state, name)
        placed = world.snapshot.weigh(pod for pod in pods if pod.uid in world.scheduler.placed)[name]
        if placed - 1 < desired - unavailable.rounded_down(desired):  # `placed` may be a fraction
            return True
    return False


def _is_stable_out_of_room(world: World, state: State) -> bool:
    """Return whether stable has pods without a node, and no pod of it loads and none terminates."""
    snapshot = world.snapshot
    stable = {pod.uid for pod in snapshot.pods if snapshot.revision_of(pod) == state.stable}
    is_moving = world.scheduler.terminating or stable & world.loading.ready_at.keys()
    return bool(stable & world.scheduler.pending.keys()) and not is_moving


def _candidate_makes_room(world: World, state: State) -> str:
    """Check that stable does not wait for the GPUs of an abandoned candidate.

    The candidate may finish its requests, and keeps its last replicas if nothing else serves. One that has
    not failed keeps those that the policy's minimum needs, and all that serve while others queue for GPUs.
    """
    snapshot = world.snapshot
    placed = world.scheduler.placed
    holders = [
        pod for pod in snapshot.pods if pod.uid in placed and snapshot.revision_of(pod) != state.stable
    ]
    if not holders or not _is_stable_out_of_room(world, state):
        return ""
    pool = world.scheduler.pool
    is_contested = pool is not None and bool(pool._list_queue(world.scheduler))
    may_stay = state.published.has_traffic and not is_removing_failure(snapshot)
    if may_stay and (is_contested or must_give_up_capacity(world, state)):
        return Excuse.NO_ROOM
    allowed = _REACTION_TIME
    if not state.published.has_traffic:
        allowed += timedelta(seconds=state.accepted.parsed_policy.timeouts.drain)
    elif not _stable_capacity(world, state) and len(holders) == len({pod.component for pod in holders}):
        return ""
    if world.now - parse_timestamp(state.since.changed) <= allowed:
        return ""
    return f"stable waits for GPUs that {state.candidate} holds"


def _replicas_keep_to_capacity(world: World, state: State) -> str:
    """Check that the candidate waits for no replica that exceeds `maxSurge`.

    A component that is too small for two revisions surges by its smallest size, unless stable stops first.
    """
    snapshot = world.snapshot
    max_surge = state.accepted.parsed_policy.capacity.max_surge
    if max_surge is None:
        return ""
    if state.has_former_sizes or snapshot.ledger.replicas_changed:
        return Excuse.SCALING
    minimums = snapshot.kind.guarantees(state.accepted.controls).min_replicas
    starting = {*world.scheduler.pending, *world.loading.ready_at}
    for pod in snapshot.pods:
        if pod.uid not in starting or snapshot.revision_of(pod) != state.candidate:
            continue
        desired = _desired(world, state, pod.component)
        smallest = max(1, minimums.get(pod.component, 1))
        surge = max_surge.rounded_up(desired)
        weight = snapshot.replica_weight(state.stable, pod.component)
        if surge or (desired < smallest + ceil(smallest * weight) and not state.stops_stable_first):
            surge = max(surge, smallest, ceil(smallest * weight), ceil(desired / 100))
        published = snapshot.desired_replicas.get(pod.component, 0)
        if weight != 1:
            published = int(snapshot.weigh(snapshot.pods)[pod.component])
        for name in {WHOLE, pod.component} & observed_counts(state.accepted.controls).keys():
            # Its scaler may ask for more.
            published = min(published, sum((graph.replicas or {}).get(name, 0) for graph in state.graphs))
        if published > desired + surge:
            return f"{pod.component} has {published} replicas, but capacity allows {desired + surge}"
    return ""


def describe_rejection_for_room(world: World) -> str:
    """Check that the commit just pushed does not call a candidate unhealthy whose pods only lack a node."""
    snapshot = world.snapshot
    old = snapshot.state
    new = world.read_commit(world.branch.head).state if world.branch.head else None
    if old is None or new is None or new.rejected in (None, old.rejected):
        return ""
    pods = [pod for pod in snapshot.pods if snapshot.revision_of(pod) == old.candidate]
    is_waiting = any(pod.uid in snapshot.pending_gpus for pod in pods)
    if is_waiting and new.rejected and new.rejected.unhealthy:
        return f"{old.candidate} is rejected while its pods wait for GPUs"
    return ""
