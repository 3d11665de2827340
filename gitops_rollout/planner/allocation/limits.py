"""The arithmetic of a step: what the candidate can carry, what stable needs, and what fits the budget.

With 4 replicas, no surge, 1 unavailable replica and a route, a step to 100% goes through these rounds:

    stable   candidate   the candidate's weight while its new replica loads, and afterwards
    3        1           0     25
    2        2           33    50
    1        3           66    100, because stable's last replica can only stop when it has no traffic
    0        4           100   100

A gate's identity depends on these numbers, so a change of their rounding would void open gates.
"""

from dataclasses import replace

from gitops_rollout.planner.allocation.model import Allocation, Counts, Division, Round, Sizes


def plan_round(sizes: Sizes, unavailable: int, smallest: int, hung: int = 0) -> Round | None:
    """Return the limits of a component without surge. One that is too small to be divided surges instead."""
    count = sizes.candidate
    smallest = max(1, smallest)
    kept = sizes.to_candidate(max(smallest, hung + 1), round_up=True)
    if count < kept + smallest:
        return None
    # A round must be able to start the candidate, to free a replica, and to move 1% of the traffic.
    least = max(smallest, sizes.to_candidate(smallest, round_up=True), -(-count // 100))
    rounds = Round(count, min(max(unavailable, least), count - kept), kept)
    if not sizes.differ:
        return rounds
    stopped = sizes.to_stable(max(unavailable, smallest, -(-count // 100)), round_up=True)
    return replace(rounds, most_stopped=max(stopped, smallest))


def candidate_share(now: Allocation, replicas: Counts) -> int:
    """Return the percentage of the traffic that these replicas can carry. The scarcest component decides."""
    wanted = now.candidate.wanted
    names = [name for name in replicas if name in now.route.components and wanted[name]]
    return min((100 * replicas[name] // wanted[name] for name in names), default=100)


def max_weight(now: Allocation) -> int:
    """Return the highest weight for the published replicas.

    A component that can only grow once stable stops sets no limit, or stable would never lose its traffic.
    """
    replicas = dict(now.candidate.published)
    for name, count in replicas.items():
        if _is_last_round(now, name):
            replicas[name] = max(count, now.candidate.wanted[name] - now.budget.limits[name].floor)
    return candidate_share(now, replicas)


def _is_last_round(now: Allocation, name: str) -> bool:
    candidate = now.candidate.published[name]
    if rounds := now.budget.limits[name].round:
        return rounds.is_last_round(candidate)
    hung = now.stable.hung.get(name, 0)
    return bool(hung) and now.stable.published[name] <= hung + 1 and 0 < _count_room(now, name) <= candidate


def ready_share(now: Allocation) -> int:
    """Return the share of the candidate's ready replicas, or 100 if it lacks none.

    With 1 of 4 replicas ready, that is 25. If stable also has only 1, they share the overload evenly, at 50.
    """
    shares = []
    for name, ready in now.candidate.ready.items():
        sizes = now.sizes(name)
        is_complete = name in now.candidate.published and ready >= now.candidate.published[name]
        if is_complete or name not in now.route.components:
            continue  # the weight was limited to the published replicas when it was set
        stable = sizes.to_candidate(now.stable.ready.get(name, sizes.stable), round_up=True)
        if total := min(sizes.candidate, ready + stable):
            shares.append(100 * ready // total)
    return min(shares, default=100)


def even_share(now: Allocation, stable: Counts) -> int:
    """Return the weight that loads the candidate's published replicas as much as these of stable."""
    shares = [
        100 * count // (count + now.sizes(name).to_candidate(stable[name], round_up=True))
        for name, count in now.candidate.published.items()
        if stable.get(name)
    ]
    return min(shares, default=0)


def stable_need(now: Allocation, *, may_lack: bool) -> dict[str, int]:
    """Return the replicas that stable needs for its traffic.

    With 8 replicas and a weight of 25, it needs 6, or 5 if it `may_lack` 1 unavailable replica. While it has
    traffic, it keeps one replica more than are hung, so that a ready one stays whichever of them stop. It
    may be overloaded then, but keeping all ready ones would leave no room for the repair.
    """
    needs = {}
    for name in now.stable.published:
        limit = now.budget.limits[name]
        size = now.stable.wanted[name]
        need = min(size, now.sizes(name).to_stable(limit.floor, round_up=True))
        if now.route.weight < 100:
            share = size - _count_replaced(now, name, size) - (_count_spare(now, name) if may_lack else 0)
            kept = size if now.budget.keeps_stable else min(size, now.stable.hung.get(name, 0) + 1)
            need = max(need, share, kept)
        needs[name] = need and max(need, limit.smallest)
    return needs


def _count_spare(now: Allocation, name: str) -> int:
    """Return how many replicas stable may lack: none if they would make no room for a larger one."""
    limit = now.budget.limits[name]
    sizes = now.sizes(name)
    return limit.unavailable if limit.round or sizes.to_candidate(limit.unavailable) else 0


def _count_replaced(now: Allocation, name: str, size: int) -> int:
    """Return how many of `size` replicas the candidate's traffic frees.

    Weights are whole percentages: 2 of 6 replicas carry 33%, which frees only 1. That leaves room for a third
    replica under a surge of 2. Under a surge of 1 the rollout would never end, so both count as freed.
    """
    weight = now.route.weight
    surge = now.budget.limits[name].surge
    freed = size * weight // 100
    if surge is None or not weight:
        return freed
    sizes = now.sizes(name)
    candidate = now.candidate.published.get(name, 0)
    # The fewest that must go, so that one more replica of the candidate fits.
    for_room = sizes.to_stable(candidate) if sizes.differ else candidate + 1 - max(surge, 1)
    return max(freed, min(_count_within(size, weight), for_room))


def _count_within(size: int, weight: int) -> int:
    """Return the most replicas whose share, rounded down to a whole percentage, is within the weight."""
    return (size * (weight + 1) - 1) // 100


def count_surge(now: Allocation, name: str) -> int | None:
    """Return how many replicas may run beyond the full size: the budget's, or the fewest that are of use."""
    limit = now.budget.limits[name]
    if limit.round is not None:
        return 0
    if limit.surge is None:
        return None
    sizes = now.sizes(name)
    surge = limit.surge
    if sizes.differ:  # the candidate must be able to replace a whole replica of stable
        surge = max(surge, sizes.to_candidate(max(1, limit.smallest), round_up=True))
    # Neither object can run fewer than its smallest count, and traffic moves by at least 1%.
    return surge and max(surge, limit.smallest, -(-sizes.candidate // 100))


def fitting_replicas(now: Allocation, replicas: Counts) -> dict[str, int]:
    """Limit the candidate's replicas to those that fit beside stable in the next round.

    If stable runs all 8 replicas and the surge is 2, a goal of 4 becomes 2.
    """
    published = now.candidate.published
    rounds = now.budget.rounds
    if takes_last_replicas(now, replicas) and all(
        rounds[name].fits_one_round(published[name]) for name in rounds.keys() & published.keys()
    ):
        return dict(replicas)
    return {name: min(count, _count_room(now, name)) for name, count in replicas.items()}


def takes_last_replicas(now: Allocation, replicas: Counts) -> bool:
    """Return whether a growth itself stops all of stable, because it has no route to move traffic first."""
    if now.route.division is not Division.NONE:
        return False
    is_divided = any(rounds.smallest for name, rounds in now.budget.rounds.items() if name in replicas)
    return is_divided and all(count >= now.candidate.wanted[name] for name, count in replicas.items())


def _count_room(now: Allocation, name: str) -> int:
    limit = now.budget.limits[name]
    sizes = now.sizes(name)
    size = sizes.candidate
    if limit.round is not None:
        return max(0, size - _count_kept_in_round(now, name, limit.round))
    surge = count_surge(now, name)
    if surge is None:
        return size
    if name not in now.stable.published:  # a component that stable lacks grows as if stable had it
        stable = size - _count_replaced(now, name, size)
    elif now.route.division is Division.NONE:  # the same move shrinks stable
        stable = sizes.to_candidate(min(now.stable.published[name], stable_need(now, may_lack=False)[name]))
    else:
        stable = sizes.to_candidate(now.stable.published[name])
    if not surge and size:  # the only room is that of the replicas which stable may lack
        stable -= min(stable, limit.unavailable, size - 1)
    return max(0, size + surge - stable)


def _count_kept_in_round(now: Allocation, name: str, rounds: Round) -> int:
    """Return the room that stable keeps during the next round, in the candidate's replicas."""
    sizes = now.sizes(name)
    weight = now.route.weight
    candidate = now.candidate.published
    if weight == 100:  # the rest goes when its requests have drained
        return sizes.to_candidate(now.stable.published.get(name, 0), round_up=True)
    if now.route.division is Division.NONE:
        replaced = candidate.get(name, rounds.count)
    elif sizes.differ:
        replaced = min(candidate.get(name, 0), _count_within(rounds.count, weight))
    else:
        replaced = _count_replaced(now, name, rounds.count)
    kept = rounds.stable_minimum(replaced)
    if rounds.most_stopped is None:
        return kept
    # If 6 replicas replace 4, the first to stop makes room for only 1, and the second for 2.
    staying = sizes.to_stable(rounds.count - replaced) - rounds.most_stopped
    return max(kept, sizes.to_candidate(staying, round_up=True))


def stable_beside(now: Allocation, replicas: Counts) -> dict[str, int]:
    """Return what these replicas of the candidate leave to stable, for the components without surge."""
    if now.route.weight == 100:
        return {}
    result = {}
    for name, rounds in now.budget.rounds.items():
        if name not in now.stable.published:
            continue
        sizes = now.sizes(name)
        # A component that the candidate lacks, such as a renamed one, shrinks in proportion.
        proportional = -(-rounds.count * candidate_share(now, replicas) // 100)
        left = sizes.to_stable(sizes.candidate - replicas.get(name, proportional))
        # The candidate is too large for the budget if a user has scaled it by hand.
        kept = sizes.to_stable(_count_kept_in_round(now, name, rounds))
        result[name] = max(left, min(now.stable.published[name], kept))
    return result


def unrouted_stable(now: Allocation, replicas: Counts) -> dict[str, int]:
    """Return stable's replicas when the candidate grows to `replicas` without a route.

    If the candidate grows from 2 to 4 of 8 replicas, stable shrinks to 6. With a surge of 1 and 1 unavailable
    replica, it shrinks to 5.
    """
    least = stable_need(now, may_lack=True)
    result = {}
    for name, need in stable_need(now, may_lack=False).items():
        room = _count_stable_room(now, name, replicas.get(name, 0))
        result[name] = min(now.stable.published[name], need, max(least[name], room))
    return result


def _count_stable_room(now: Allocation, name: str, candidate: int) -> int:
    """Return how many of stable's replicas fit beside these of the candidate."""
    sizes = now.sizes(name)
    surge = count_surge(now, name)
    return sizes.stable if surge is None else sizes.to_stable(sizes.candidate + surge - candidate)


def regrown_stable(now: Allocation) -> dict[str, int]:
    """Return stable with the replicas that its traffic needs, as far as the surge has room for them.

    The rounding of the weight is not worth a model load: at 33%, 2 of 3 replicas are enough.
    """
    result = dict(now.stable.published)
    for name, need in stable_need(now, may_lack=True).items():
        if name not in now.budget.rounds:
            size = now.stable.wanted[name]
            room = _count_stable_room(now, name, now.candidate.published.get(name, 0))
            result[name] = max(result[name], min(need, room, size - _count_within(size, now.route.weight)))
    return result
