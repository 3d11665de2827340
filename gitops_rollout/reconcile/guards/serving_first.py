"""Keep a GPU that stable frees from going to another rollout's canary.

1. Stable stops a pod only when no competitor's pod is pending. A pending canary gives way for that.
2. No canary starts until the successor has a node.
3. A canary that competes with the successor anyway gives way. That happens when a person merges both gates
   together, or when one sync applies both commits.
4. Larger successors do not count on free GPUs that a competitor is about to use.

A ROOM hold keeps a gate closed. A CAPACITY hold withdraws a canary, or keeps it queued.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.clocks import last_progress
from gitops_rollout.planner.state.room_use import RoomCheck
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.reconcile.guards.contender import PATIENCE, Contender, hold_behind

_Holds = Iterator[tuple[WorkloadKey, Hold]]


def protect_serving_pods(rivals: Sequence[Contender], now: datetime) -> _Holds:
    """Yield the holds among rollouts that need the same GPUs."""
    stopping = [rival for rival in rivals if rival.room.replaced and not _is_blocked(rival, rivals)]
    exposed = [rival for rival in rivals if _is_exposed(rival, now)]
    starts = dict(_hold_starts(rivals, stopping, exposed, now))
    # A canary that is held adds no pods. If a stop waited for it, each would wait for the other.
    after_holds = [
        replace(rival, room=replace(rival.room, adds_pods=False))
        if rival.key in starts and rival.can_give_way
        else rival
        for rival in rivals
    ]
    yield from _hold_stops(after_holds, stopping, now)
    yield from starts.items()
    yield from _withdraw_canaries(rivals, stopping, exposed)
    yield from _withdraw_new_canaries(rivals, exposed, now)


def _is_blocked(stopping: Contender, rivals: Sequence[Contender]) -> bool:
    """Return whether something other than the rivals' pods holds a stop, so that it is not worth a canary."""
    room = stopping.room
    if not room.blocking_pods:
        return room.check is RoomCheck.BLOCKED
    known = {f"{rival.key.namespace}/{pod.name}" for rival in rivals for pod in rival.pods}
    return not known.issuperset(room.blocking_pods)


def _hold_stops(rivals: Sequence[Contender], stopping: list[Contender], now: datetime) -> _Holds:
    unseen = [rival for rival in rivals if _has_unseen_pods(rival, now)]
    pending = [rival for rival in rivals if any(not wait.stopping_pods for wait in rival.waits)]
    for rival in stopping:
        # A forecast has judged the pending pods already, and knows their sizes.
        ahead = [*pending] if rival.room.check is RoomCheck.UNCHECKED else []
        # A hold starts a drain again, and the pods that are unseen now will be seen before it ends.
        if not rival.room.awaits_drain:
            ahead += unseen
            if rival.room.needs_free_gpus:
                ahead += [other for other in rivals if _claims_free_gpus(other, rival, now)]
        if others := [other for other in ahead if other.key != rival.key]:
            yield rival.key, hold_behind(others, HoldKind.ROOM)


def _hold_starts(
    rivals: Sequence[Contender], stopping: list[Contender], exposed: list[Contender], now: datetime
) -> _Holds:
    stopping = [rival for rival in stopping if not rival.would_resume]
    imminent = [rival for rival in stopping if _is_imminent(rival, now)]
    for rival in rivals:
        if rival.would_resume:
            kind = HoldKind.CAPACITY
            ahead = [other for other in stopping if not _may_try_again(rival, other, now)]
        elif rival.starts_canary:
            kind = HoldKind.ROOM
            ahead = imminent
        else:
            continue
        if others := [other for other in ahead + exposed if other is not rival]:
            yield rival.key, hold_behind(others, kind)


def _withdraw_canaries(
    rivals: Sequence[Contender], stopping: list[Contender], exposed: list[Contender]
) -> _Holds:
    contested = [rival for rival in stopping if rival.room.check is not RoomCheck.CLEAR]
    starving = [rival for rival in exposed if _is_starving(rival)]
    if not contested and not starving:
        return
    canaries = [rival for rival in rivals if rival.is_canary and not rival.awaits_node]
    hold = hold_behind(starving or contested)
    pending = [rival for rival in canaries if rival.waits]
    yield from ((rival.key, hold) for rival in pending if rival.state.waiting_since)

    loading = [rival for rival in canaries if rival.is_loading_canary]
    if starving and not pending:
        yield from _withdraw_last(loading, rivals, hold)


def _withdraw_new_canaries(rivals: Sequence[Contender], exposed: list[Contender], now: datetime) -> _Holds:
    """Withdraw canaries as soon as a successor is pending. Having only just started, they lose little."""
    waiting = [rival for rival in exposed if rival.waits]
    if not waiting:
        return
    new = [rival for rival in rivals if rival.is_loading_canary and rival.idle_time(now) < PATIENCE]
    hold = hold_behind(waiting)
    yield from ((rival.key, hold) for rival in new if rival.waits)

    placed = [rival for rival in new if any(wait.starting_pods for wait in rival.waits) or not rival.waits]
    if any(not wait.stopping_pods for rival in waiting for wait in rival.waits):
        yield from _withdraw_last(placed, rivals, hold)


def _withdraw_last(placed: list[Contender], rivals: Sequence[Contender], hold: Hold) -> _Holds:
    """Free the GPUs of the canary that ranks last, unless another rollout is making room already."""
    is_making_room = any(rival.state.offered is None and not _is_starving(rival) for rival in rivals)
    if placed and not is_making_room:
        yield max(placed, key=lambda rival: rival.rank).key, hold


def _is_imminent(stopping: Contender, now: datetime) -> bool:
    """Return False for a stop that waits for a person. A pull request may wait for a required review."""
    merges_soon = stopping.room.merges_itself and stopping.idle_time(now) < 1
    is_contested = stopping.room.check is RoomCheck.CONTESTED or bool(stopping.room.blocking_pods)
    return stopping.takes_gate or merges_soon or is_contested


def _has_unseen_pods(rival: Contender, now: datetime) -> bool:
    """Return whether a canary's new pods are published, but may not have reached the scheduler yet."""
    is_new = rival.room.adds_pods or (rival.is_unsynced and rival.idle_time(now) < PATIENCE)
    return is_new and rival.is_loading_canary


def _claims_free_gpus(other: Contender, growing: Contender, now: datetime) -> bool:
    """Return whether `other` will start pods that the forecast of `growing` cannot see yet."""
    if other.room.adds_pods or (other.is_unsynced and other.idle_time(now) < PATIENCE):
        return True
    if other.room.replaced:  # of two that stop pods, only one may wait for the other
        return other.room.needs_free_gpus and other.takes_gate and other.key < growing.key
    if not other.room.has_given_up or not other.may_leave_gpus_unused:
        return False
    health = other.state.health
    is_loading = health is not None and health.notServingSince is not None and not other.waits
    return is_loading or other.idle_time(now) < 1


def _is_exposed(rival: Contender, now: datetime) -> bool:
    """Return whether serving pods have stopped, or are stopping, whose successors have no node yet."""
    state = rival.state
    has_stopped = rival.room.has_given_up or (state.candidate is not None and state.offered is None)
    is_last_round = rival.room.has_given_up and state.published.traffic_percent == 100
    lacks_node = bool(rival.waits) or rival.is_unsynced or is_last_round
    return has_stopped and lacks_node and not rival.is_canary and rival.idle_time(now) < 1


def _is_starving(rival: Contender) -> bool:
    """Return whether a rollout's pods, or an abort's, wait for room that nothing is about to make."""
    is_lasting = rival.state.waiting_since is not None or rival.state.offered is None
    is_lost = any(not wait.stopping_pods and not wait.starting_pods for wait in rival.waits)
    return is_lasting and is_lost and not rival.awaits_node


def _may_try_again(queued: Contender, stopping: Contender, now: datetime) -> bool:
    """Return whether a queued rollout may resume beside one whose gate nobody merges.

    A try can close that gate for a while, so each one comes twice as late as the last.
    """
    record = queued.state.postponed
    if stopping.takes_gate or record is None or record.queuedAt is None:
        return False
    queued_at = parse_timestamp(record.queuedAt)
    earlier_wait = queued_at - parse_timestamp(last_progress(stopping.state))
    return now - queued_at >= max(queued.state.limits.progress, earlier_wait)
