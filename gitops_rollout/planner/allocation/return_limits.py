"""The arithmetic of an abort: how much traffic stable can take, and which replicas the candidate can spare.

Both follow from the *serving target*: the replicas of both revisions together that must keep serving, counted
in stable's. With a target of 4 and 3 ready replicas of stable, the candidate keeps 25% and 1 replica.
"""

from fractions import Fraction
from math import floor

from gitops_rollout.planner.allocation.limits import count_surge
from gitops_rollout.planner.allocation.model import Allocation, Counts, Division, Goal, Room


def weight_beyond_stable(now: Allocation, goal: Goal) -> int:
    """Return the percentage that stable's ready replicas cannot carry. Its scarcest component decides."""
    weight = now.route.weight
    if not now.stable.is_reachable:
        return weight
    if not now.stable.is_down:
        weight = min(weight, goal.max_weight)
    targets = _serving_targets(now, goal)
    ready = now.stable.ready
    names = now.route.components & targets.keys() & ready.keys()
    carried = min((Fraction(ready[name], targets[name]) for name in names), default=Fraction())
    if carried >= 1:
        return 0
    is_expendable = now.candidate.is_failing or now.budget.accepts_downtime
    is_smallest = now.candidate.published == _replicas_for(now, dict.fromkeys(targets, 1))
    if is_expendable and is_smallest and _must_make_room(now, goal):
        return 0  # even if nothing serves until stable has started
    return min(weight, max(1, floor(100 * (1 - carried))))


def candidate_need(now: Allocation, goal: Goal) -> dict[str, int]:
    """Return the replicas that the candidate keeps: those of the goal, or else those for its weight."""
    if goal.replicas:
        return {name: min(count, goal.replicas[name]) for name, count in now.candidate.published.items()}
    targets = _serving_targets(now, goal)
    replicas = _replicas_for(now, targets)
    if _must_make_room(now, goal):
        return _free_resized_replica(now, replicas)
    if now.budget.is_room_contested and now.route.weight:
        replicas = _cover_missing(now, targets, replicas)
    entry = now.route.entry
    if now.route.division is not Division.PODS or not replicas.get(entry):
        return replicas
    # A Service ignores the weight. One frontend beside one of stable's keeps half of the requests.
    share = 100 * replicas[entry] // (replicas[entry] + now.stable.wanted.get(entry, 0))
    return _replicas_for(now.at_weight(max(now.route.weight, share)), targets) | {entry: replicas[entry]}


def _cover_missing(now: Allocation, targets: Counts, replicas: Counts) -> dict[str, int]:
    """Keep the replicas that stand in for stable's missing ones, even if their weight is lower than that."""
    result = dict(replicas)
    for name in replicas.keys() & targets.keys() & now.stable.ready.keys():
        missing = now.sizes(name).to_candidate(targets[name] - now.stable.ready[name], round_up=True)
        result[name] = max(result[name], min(now.candidate.published[name], missing))
    return result


def _free_resized_replica(now: Allocation, replicas: Counts) -> dict[str, int]:
    """Stop one replica even if rounding between two sizes would keep them all.

    Of 3 replicas with two GPUs, it takes 2 to do the work of one with three GPUs, but that has no room yet.
    """
    result = dict(replicas)
    for name, count in now.candidate.published.items():
        if now.sizes(name).differ and count > _count_least(now, name):
            result[name] = min(result[name], count - 1)
    return result


def _count_least(now: Allocation, name: str) -> int:
    """Return the fewest replicas of a candidate that has traffic: one more than are hung."""
    return max(now.budget.limits[name].smallest, now.candidate.hung.get(name, 0) + 1)


def restored_stable(now: Allocation, goal: Goal) -> dict[str, int]:
    """Return stable's replicas: all that the goal leaves it, or those of the next round.

    An abort ignores the surge, because a pod without room only waits. But the scheduler might give all room
    to one kind of worker, and stable could not serve. Such a stable grows in rounds. If that has happened
    without a limit on the surge, that kind gives the room back.
    """
    published = now.stable.published
    if goal.replicas:
        left = {
            name: now.sizes(name).to_stable(now.candidate.wanted[name] - count)
            for name, count in goal.replicas.items()
        }
        return {name: max(count, left.get(name, 0)) for name, count in published.items()}
    replicas = {name: now.stable.wanted[name] for name in published}
    if not now.budget.regrows_in_rounds:
        return replicas
    kept = _replicas_for(now, _policy_targets(now, may_lack=True))
    for name in replicas.keys() & kept.keys():
        surge = count_surge(now, name)
        taken = now.sizes(name).to_stable(kept[name] - (1 if surge is None else surge), round_up=True)
        room = replicas[name] - taken
        is_hoarding = surge is None and now.budget.room is Room.FULL
        replicas[name] = min(replicas[name], room if is_hoarding else max(published[name], room))
    return replicas


def _must_make_room(now: Allocation, goal: Goal) -> bool:
    return goal.is_urgent and now.budget.room is Room.FULL


def _policy_targets(now: Allocation, *, may_lack: bool) -> dict[str, int]:
    """Return stable's full size, less the replicas that may be unavailable."""
    targets = {}
    for name, size in now.stable.wanted.items():
        limit = now.budget.limits[name]
        unavailable = limit.unavailable
        if limit.round is not None:
            unavailable = now.sizes(name).to_stable(limit.round.unavailable, round_up=True)
            unavailable = min(unavailable, limit.round.most_stopped or unavailable)
        if size:
            targets[name] = max(1, size - unavailable) if may_lack else size
    return targets


def _serving_targets(now: Allocation, goal: Goal) -> dict[str, int]:
    """Return the policy's targets, but no more than is ready, and one replica less if stable needs its room.

    A failing candidate is not worth keeping, so one replica is enough as soon as that helps stable.
    """
    budget = now.budget
    ready = now.stable.ready
    targets = _policy_targets(now, may_lack=not budget.is_room_contested)
    is_stable_up = bool(now.stable.capacity)
    if now.candidate.is_failing and (is_stable_up or budget.room is not Room.FREE or budget.limits_surge):
        return dict.fromkeys(targets, 1)
    usable = dict(now.candidate.ready)
    makes_room = _must_make_room(now, goal)
    if makes_room:
        for name, count in now.candidate.published.items():
            usable[name] = min(usable.get(name, count), count - 1)
        if not is_stable_up:  # the scheduler may have given all room to one kind of worker
            ready = dict.fromkeys(ready, 0)
    elif now.stable.is_down and budget.room is not Room.FULL:
        # The candidate has all the work, and its loading replicas began before stable's new ones.
        usable = dict(now.candidate.published)
    for name in targets.keys() & usable.keys() & ready.keys():
        # A smaller replica counts as a whole one, or it would lose its traffic to an overloaded stable.
        serving = ready[name] + now.sizes(name).to_stable(usable[name], round_up=not makes_room)
        targets[name] = max(1, min(targets[name], serving))
    return targets


def _replicas_for(now: Allocation, targets: Counts) -> dict[str, int]:
    """Return the candidate's share of the targets."""
    route = now.route
    replicas = dict(now.candidate.published)
    if not route.weight and not route.has_header:
        return dict.fromkeys(replicas, 0)
    for name in replicas.keys() & targets.keys():
        share = -(-now.sizes(name).to_candidate(targets[name] * route.weight, round_up=True) // 100)
        replicas[name] = min(replicas[name], max(share, _count_least(now, name)))
    return replicas
