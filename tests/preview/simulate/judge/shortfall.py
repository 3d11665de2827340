"""The invariant of the outcome: capacity is missing only while pods load or stop.

It judges the time in which all actors are idle, so the steps of a hand-over do not count. It reads the live
cluster, the policy and the users' actions, and calls no rule of the planner.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime, timedelta

from gitops_rollout.api.policy.calendar import Calendar
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.state.gate import current_step
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.preview.simulate.actors.service import POLL_INTERVAL
from gitops_rollout.preview.simulate.world import World
from tests.preview.simulate.judge.catalog import KEEPS_CAPACITY
from tests.preview.simulate.judge.excuses import LONGEST_ABSENCE, Excuse
from tests.preview.simulate.judge.shortfall_clock import is_removing_failure
from tests.preview.simulate.judge.snapshot import JudgedSnapshot
from tests.preview.simulate.judge.step_checks import format_share

_HAND_OVER = 2 * POLL_INTERVAL
_LONGEST_STALL = timedelta(minutes=60)


def judge_shortfall(world: World, until: datetime, fleet: Sequence[World] = ()) -> None:
    """Judge a wait from now to `until`, in which nothing changes. `fleet` shares its pipeline and pool."""
    judge, capacity = world.monitor, world.meter.capacity
    clock = judge.shortfall
    state = world.snapshot.state
    if state is None:
        return
    if capacity >= 1 or world.loading.ready_at or world.scheduler.terminating:
        judge.shortfall = replace(clock, idle=timedelta(), spent={})
        if capacity < 1 and world.scheduler.pending and _has_outsider_come(world):
            # A pod that still waits for the outsider's GPUs is ready that much later than those which load.
            lost = clock.excused.get(Excuse.ROOM_TAKEN, timedelta()) + (until - world.now)
            judge.shortfall = replace(judge.shortfall, excused={**clock.excused, Excuse.ROOM_TAKEN: lost})
        judge.judge(world, KEEPS_CAPACITY)
        return
    wait = until - world.now
    for excuse, left in _find_time_left(world, state, fleet).items():
        uncounted = _find_uncounted(world, state, excuse, wait)
        part = min(wait, left + uncounted)
        wait -= part
        clock = replace(
            clock,
            excused={**clock.excused, excuse: clock.excused.get(excuse, timedelta()) + part},
            spent={**clock.spent, excuse: clock.spent.get(excuse, timedelta()) + part - uncounted},
        )
        if not wait:
            judge.shortfall = clock
            judge.judge(world, KEEPS_CAPACITY, excuses=(excuse,))
            return
    judge.shortfall = replace(clock, idle=clock.idle + wait)
    allowed = _allowed_wait(world.snapshot, state)
    violation = ""
    if clock.idle <= allowed < judge.shortfall.idle:
        serving = f"only {format_share(capacity)} serves" if capacity else "nothing serves"
        violation = f"{serving} for over {allowed // timedelta(minutes=1)} minutes, and no pod loads or stops"
        judge.ledger = replace(judge.ledger, downtime=False)
    judge.judge(world, KEEPS_CAPACITY, violation)


def judge_standstill(world: World) -> None:
    """Judge a state in which nothing is due. Only a wait for a person or another team excuses it."""
    judge = world.monitor
    spent = judge.shortfall.spent
    judge.shortfall = replace(judge.shortfall, spent={})
    judge_shortfall(world, world.now + LONGEST_ABSENCE)
    judge.shortfall = replace(judge.shortfall, spent=spent)  # that time does not pass


def is_poll_urgent(world: World) -> bool:
    """Return whether a poll at more than the real interval could be mistaken for an idle service."""
    state = world.snapshot.state
    if state is None or world.meter.capacity >= 1 or world.loading.ready_at:
        return False
    is_counting = world.monitor.shortfall.idle <= _allowed_wait(world.snapshot, state)
    return is_counting and not _find_time_left(world, state, ())


def _allowed_wait(snapshot: JudgedSnapshot, state: State) -> timedelta:
    """Return the time of a hand-over, plus that for which the policy keeps ready pods without traffic."""
    policy = state.accepted.parsed_policy
    seconds = 2 * policy.timeouts.settle
    if snapshot.programmed_route is not None:
        # A router that has left the router policy is unready, but still drains.
        running = (pod for pod in snapshot.pods if pod.ready or pod.uid in snapshot.router_policies)
        idle = set(map(snapshot.revision_of, running)) - snapshot.traffic_split.plain.keys()
        arriving = state.candidate if state.phase is RolloutPhase.ROLLING_OUT else state.stable
        if idle - {arriving}:
            seconds += policy.timeouts.drain + policy.retire_delay
            if policy.proof is Proof.MANUAL:  # one merge moves all traffic, and the last step soaks after it
                seconds += policy.steps[-1].soak
    return _HAND_OVER + timedelta(seconds=seconds)


def _find_uncounted(world: World, state: State, excuse: Excuse, wait: timedelta) -> timedelta:
    """Return the part of a wait that a calendar asks for, or that repeats after the clock was set back."""
    freezes = world.source_state.desired.freezes
    calendar = Calendar(state.accepted.parsed_policy.windows, freezes, world.location.key.namespace)
    if excuse in (Excuse.HEADER_STEP, Excuse.POD_FAULT) and calendar.closure_at(world.now):
        return wait
    return min(wait, max(world.latest_time - world.now, timedelta()))


def _find_time_left(world: World, state: State, fleet: Sequence[World]) -> dict[Excuse, timedelta]:
    left = {}
    for excuse, limit in _find_excuses(world, state, fleet or (world,)):
        spent = world.monitor.shortfall.spent.get(excuse, timedelta())
        if spent < limit:
            left[excuse] = limit - spent
    return left


def _find_excuses(world: World, state: State, fleet: Sequence[World]) -> Iterator[tuple[Excuse, timedelta]]:
    """Yield each excuse that applies, with the time for which it may."""
    snapshot = world.snapshot
    policy = state.accepted.parsed_policy
    is_blind = policy.proof is Proof.MANUAL
    soaks = timedelta(seconds=sum(step.soak for step in policy.steps))
    holders = _find_holders(world, fleet)
    if world.monitor.ledger.careless_user:
        yield Excuse.CARELESS_USER, LONGEST_ABSENCE
    if not all(map(_is_synced, (snapshot, *holders))):
        yield Excuse.SYNC_BEHIND, _LONGEST_STALL
    if holders:
        yield Excuse.MAKING_ROOM, max(map(_time_to_withdraw, holders))
    elif world.scheduler.pending and (is_blind or not world.may_list_nodes or _has_outsider_come(world)):
        yield Excuse.ROOM_TAKEN, LONGEST_ABSENCE
    if is_removing_failure(snapshot):
        yield Excuse.ABORT, _time_to_withdraw(snapshot) + timedelta(seconds=state.timeouts.rollback)
    if _is_header_step(snapshot, state):
        yield Excuse.HEADER_STEP, LONGEST_ABSENCE + soaks
    is_hurt = snapshot.recovering_templates or snapshot.stray_pods or world.monitor.ledger.candidate_lost_pods
    unready = {pod.uid for pod in snapshot.pods if not pod.ready}
    lacks_only_room = bool(world.scheduler.pending) and unready.isdisjoint(world.scheduler.placed)
    if is_hurt and not lacks_only_room and (is_blind or not _could_candidate_take_over(snapshot, state)):
        yield Excuse.POD_FAULT, LONGEST_ABSENCE + soaks
    if is_blind and world.users.open_gates():
        yield Excuse.AWAITS_MERGE, LONGEST_ABSENCE


def _is_synced(snapshot: JudgedSnapshot) -> bool:
    """Return whether the cluster has the published workload, its route and the route's other objects."""
    head = snapshot.head
    has_pools = head is not None and all(
        key in snapshot.live and snapshot.live[key].seq == manifest.seq
        for key, manifest in head.traffic.items()
        if key in head.pools or manifest.seq is not None
    )
    return has_pools and snapshot.is_workload_applied and snapshot.is_route_applied


def _find_holders(world: World, fleet: Sequence[World]) -> list[JudgedSnapshot]:
    """Return the pipeline's other rollouts whose surplus GPUs would reach a replica that a fault took."""
    scheduler = world.scheduler
    pool = scheduler.pool
    if pool is None or not world.monitor.shortfall.is_drop_forced or not world.may_list_nodes:
        return []
    others = [other for other in fleet if other is not world and other.scheduler.takes_turns]
    holders = [other for other in others if other.scheduler.surplus > 0]
    freed = sum(holder.scheduler.surplus for holder in holders)
    outsiders = tuple(other for other in pool.schedulers if not other.takes_turns)
    pool = replace(pool, free=pool.free + freed, schedulers=outsiders)
    fits = any(each.gpus <= pool.free_for(each.created, scheduler) for each in scheduler.pending.values())
    return [holder.snapshot for holder in holders] if fits and scheduler.surplus < 0 else []


def _time_to_withdraw(snapshot: JudgedSnapshot) -> timedelta:
    """Return the time to take a revision's traffic and stop its pods. A graph drains twice."""
    if snapshot.state is None:
        return _HAND_OVER
    policy = snapshot.state.accepted.parsed_policy
    seconds = 2 * (policy.timeouts.settle + policy.timeouts.drain) + policy.retire_delay
    return _HAND_OVER + timedelta(seconds=seconds)


def _is_header_step(snapshot: JudgedSnapshot, state: State) -> bool:
    """Return whether the candidate's pods are all ready, and their step gives them no weight."""
    step = current_step(snapshot.kind, state)
    has_no_weight = step is not None and step.traffic is not None and step.traffic.weight == 0
    is_running = state.phase is RolloutPhase.ROLLING_OUT and not state.stops_stable_first
    return has_no_weight and is_running and snapshot.are_pods_ready and snapshot.can_serve(state.candidate)


def _has_outsider_come(world: World) -> bool:
    """Return whether an outsider holds GPUs that the service could not foresee when the capacity fell."""
    pool = world.scheduler.pool
    dropped_at = world.monitor.shortfall.dropped_at
    if pool is None or dropped_at is None:
        return False
    created = [pod.created for pod in pool.foreign_pods if pod.ends_at is not None]
    if world.monitor.shortfall.is_drop_forced:  # an older pending pod gets any GPU that a canary frees
        created += [pod.created for pod in pool.foreign_pods if pod.created <= dropped_at]
    for scheduler in pool.schedulers:
        if not scheduler.takes_turns:
            created += [replica.created for replica in scheduler.placed.values()]
    return any(
        world.monitor.shortfall.is_drop_forced or time >= dropped_at - POLL_INTERVAL for time in created
    )


def _could_candidate_take_over(snapshot: JudgedSnapshot, state: State) -> bool:
    """Return whether stable gets traffic without any ready pod, beside a healthy candidate that has some."""
    routed = snapshot.traffic_split.plain
    return (
        state.phase is RolloutPhase.ROLLING_OUT
        and state.stable in routed
        and state.candidate in routed
        and not any(pod.ready and snapshot.revision_of(pod) == state.stable for pod in snapshot.pods)
        and snapshot.can_serve(state.candidate)
        and not snapshot.is_recovering(state.candidate or "")
    )
