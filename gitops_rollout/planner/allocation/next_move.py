"""The rules that move replicas and traffic, in their order.

A step starts replicas, shifts traffic to them once they are ready, and then stops those of stable that the
new weight frees. An abort does the same with the revisions exchanged. If the budget has no room for all of
that at once, it is repeated in rounds. Without surge, a round begins by stopping some of stable's replicas,
and its others carry their traffic meanwhile.
"""

from gitops_rollout.planner.allocation import limits, return_limits, service_limits
from gitops_rollout.planner.allocation.model import (
    Action,
    Allocation,
    Counts,
    Direction,
    Division,
    Goal,
    Move,
)


def next_move(now: Allocation, goal: Goal) -> Move:
    """Return the next change of replicas or traffic."""
    if goal.direction is Direction.BACK:
        return _go_back(now, goal)
    protection = _follow_stable_health(now, goal) or _relieve_candidate(now)
    if protection is not None:
        return protection
    if goal.direction is Direction.HOLD or not now.route.is_settled:
        return Move.of(now, Action.WAIT)
    if not now.candidate.is_ready:
        # Without surge, its replicas may be waiting for room that stable still has.
        left = limits.stable_beside(now, now.candidate.published)
        return _shrink_to(now, left) or Move.of(now, Action.WAIT)
    return _go_forward(now, goal)


def _follow_stable_health(now: Allocation, goal: Goal) -> Move | None:
    """Divert all traffic while stable is down, if the goal allows it. End that when stable has recovered."""
    stable, candidate, route = now.stable, now.candidate, now.route
    if not route.is_diverted:
        must_divert = stable.is_down and route.weight < 100 and candidate.is_reachable and candidate.capacity
        return Move.of(now, Action.DIVERT) if must_divert and goal.may_divert else None
    if not stable.capacity or not stable.can_serve or not route.is_settled:
        return None
    has_recovered = stable.is_ready or stable.capacity >= (candidate.capacity or 0)
    return Move.of(now, Action.END_DIVERSION) if has_recovered else None


def _relieve_candidate(now: Allocation) -> Move | None:
    """Take traffic from a candidate that has lost replicas. If the loss lasts, let stable replace them."""
    route = now.route
    if route.is_diverted or not now.stable.can_serve:
        return None
    if not now.candidate.is_reachable and (route.weight or route.has_header):
        return Move.of(now, Action.LOWER_WEIGHT, weight=0)
    weight = min(route.weight, limits.ready_share(now))
    if weight < route.weight and route.division is not Division.NONE:
        return Move.of(now, Action.LOWER_WEIGHT, weight=weight)
    if not any(now.candidate.unfit.values()):
        return None
    stable = limits.regrown_stable(now.at_weight(weight))
    return Move.of(now, Action.GROW_STABLE, stable=stable) if stable != now.stable.published else None


def _go_forward(now: Allocation, goal: Goal) -> Move:
    """Take a step: grow the candidate, raise its weight, and shrink stable.

    With 8 replicas, a surge of 2 and a step to 50%, the candidate grows to 2, gets 25%, and stable shrinks to
    6. Then the same is repeated for the next 2 replicas.
    """
    budget = now.budget
    shift = _raise_weight(now, goal)
    # Without surge, each round's replicas get their traffic before stable gives up more.
    if shift is not None and budget.rounds and goal.has_begun:
        return shift
    growth = _grow_candidate(now, goal)
    # A renamed component needs the room of one that only stable has.
    is_renamed = bool(now.stable.published.keys() - now.candidate.published.keys())
    if growth is not None and is_renamed and budget.limits_surge:
        return _shrink_stable(now, may_lack=True) or growth
    # The next step may wait for a merge, so under a limit stable lacks replicas only for this step's rounds.
    is_unfinished = any(now.candidate.published[name] < count for name, count in goal.replicas.items())
    may_lack = is_unfinished or budget.shrinks_early
    return growth or shift or _shrink_stable(now, may_lack=may_lack) or Move.of(now, Action.DONE)


def _grow_candidate(now: Allocation, goal: Goal) -> Move | None:
    replicas = service_limits.delay_entry_growth(now, limits.fitting_replicas(now, goal.replicas))
    published = now.candidate.published
    grown = {name: count for name, count in replicas.items() if count > published[name]}
    if not grown:
        return None
    return grow_to(now, Goal(Direction.FORWARD, {**published, **grown}, goal.weight))


def grow_to(now: Allocation, goal: Goal) -> Move:
    """Return the move that gives the candidate exactly the goal's replicas, as an approved gate does.

    Without surge, stable gives up their room in the same move, and the replicas that serve meanwhile share
    the traffic evenly. Without a route, stable also loses the replicas that the earlier ones have replaced.
    """
    weight = now.route.weight
    stable = limits.stable_beside(now, goal.replicas)
    if limits.takes_last_replicas(now, goal.replicas):
        weight = 100
        stable = dict.fromkeys(now.stable.published, 0)
    elif now.route.division is Division.NONE:
        stable = limits.unrouted_stable(now, goal.replicas) | stable
    elif weight or now.route.has_header:
        weight = max(weight, min(goal.weight, limits.even_share(now, stable)))
    return Move.of(now, Action.GROW_CANDIDATE, weight=weight, stable=stable, candidate=goal.replicas)


def _raise_weight(now: Allocation, goal: Goal) -> Move | None:
    if now.route.division is Division.NONE:
        return None
    asked = goal.weight
    if now.budget.limits_surge:  # replicas beyond the goal belong to a later step, and so does their traffic
        asked = min(asked, limits.candidate_share(now, goal.replicas))
    weight = service_limits.nearest_weight(now, min(asked, limits.max_weight(now)), asked)
    if weight <= now.route.weight and not goal.edits_header:
        return None
    return Move.of(now, Action.RAISE_WEIGHT, weight=max(weight, now.route.weight))


def _shrink_stable(now: Allocation, *, may_lack: bool) -> Move | None:
    candidate = now.candidate.published
    is_full_size = all(count >= now.candidate.wanted[name] for name, count in candidate.items())
    # Without a route, each growth shrinks stable itself, so only its last replicas are left for this move.
    if not is_full_size and (now.route.division is Division.NONE or not any(candidate.values())):
        return None
    # Without surge, the candidate's size overrides the need: another workload might take any further GPUs.
    return _shrink_to(now, limits.stable_need(now, may_lack=may_lack) | limits.stable_beside(now, candidate))


def _shrink_to(now: Allocation, stable: Counts) -> Move | None:
    shrunk = {name: count for name, count in stable.items() if count < now.stable.published[name]}
    return Move.of(now, Action.SHRINK_STABLE, stable=shrunk) if shrunk else None


def _go_back(now: Allocation, goal: Goal) -> Move:
    """Return to stable: lower the weight, and once that is in effect, shrink the candidate to it.

    In an abort, whose goal has no weight, stable grows with every move, and traffic follows its ready
    replicas. A goal with a weight returns only traffic for which stable has kept its replicas.
    """
    route = now.route
    if goal.weight and not (now.stable.can_serve and (route.is_settled or goal.weight < route.weight)):
        return Move.of(now, Action.WAIT)
    if 0 < goal.weight < route.weight:
        return Move.of(now, Action.LOWER_WEIGHT, weight=goal.weight)
    stable = return_limits.restored_stable(now, goal)
    weight = goal.weight or return_limits.weight_beyond_stable(now, goal)
    if weight < route.weight:
        return Move.of(now, Action.LOWER_WEIGHT, weight=weight, stable=stable)
    candidate = return_limits.candidate_need(now, goal)
    if route.is_settled and candidate != now.candidate.published:
        return Move.of(now, Action.SHRINK_CANDIDATE, stable=stable, candidate=candidate)
    return Move.of(now, Action.WAIT if stable == now.stable.published else Action.GROW_STABLE, stable=stable)
