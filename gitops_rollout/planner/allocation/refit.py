"""Resize both revisions in the commit that accepts other replica counts or another budget.

The step stays the same. Whatever does not fit at once follows through `next_move`, like any later round.
"""

from gitops_rollout.planner.allocation import limits
from gitops_rollout.planner.allocation.model import Action, Allocation, Counts, Move, Side


def weight_for_counts(before: Allocation, now: Allocation) -> int:
    """Return the weight that must be published before new counts are. `before` has the old ones.

    If the candidate keeps 2 replicas while 4 become 8, a weight of 50 falls to 25. After a scale from zero,
    either revision may be ready first, so all traffic waits on stable until a gate confirms the candidate.
    """
    weight = before.route.weight
    names = [name for name in now.route.components if now.candidate.wanted.get(name)]
    if weight < 100 and not all(before.candidate.wanted.get(name, 1) for name in names):
        return 0
    return min(weight, limits.max_weight(now)) if before.stable.can_serve else weight


def scale_stable(before: Side, now: Allocation, *, is_giving_way: bool) -> Counts:
    """Return stable's replicas under new counts. `before` describes it under the old ones.

    A component at full size follows the new count. One that has shrunk keeps its size, but gets what its
    traffic needs. While stable `is_giving_way`, it starts no replica that the next gate would remove.
    """
    least = limits.stable_need(now, may_lack=True)
    needed = limits.stable_need(now, may_lack=False)
    replicas = {}
    for name in now.stable.published:
        size = now.stable.wanted[name]
        running = before.published.get(name, size)
        was_full = running >= before.wanted.get(name, size)
        replicas[name] = size if was_full else max(least[name], min(running, size))
        if is_giving_way:
            replicas[name] = min(replicas[name], max(running, needed[name]))
    return replicas


def fit_new_counts(now: Allocation) -> Move:
    """Keep both revisions within the surge. Stable first gives up what its traffic does not need.

    For example, the user scales from 4 to 6 at a 50% step with a surge of 1. Stable needs 5 replicas until
    that step is confirmed, so the candidate stays at 2.
    """
    needed = limits.stable_need(now, may_lack=True)
    stable = dict(now.stable.published)
    candidate = dict(now.candidate.published)
    for name in candidate.keys() & stable.keys():
        surge = limits.count_surge(now, name)
        if surge is None:
            continue
        sizes = now.sizes(name)
        total = sizes.candidate + surge
        stable[name] = min(stable[name], max(needed[name], sizes.to_stable(total - candidate[name])))
        kept = sizes.to_candidate(stable[name], round_up=not surge)  # as in a round
        candidate[name] = min(candidate[name], max(1, total - kept))
    return Move.of(now, Action.SHRINK_CANDIDATE, stable=stable, candidate=candidate)


def fit_new_budget(now: Allocation) -> Move:
    """Give stable what it may no longer lack, and drop the candidate's idle replicas beyond the surge."""
    needed = limits.stable_need(now, may_lack=True)
    stable = {name: max(count, needed[name]) for name, count in now.stable.published.items()}
    published = now.candidate.published
    serving = {name: -(-now.candidate.wanted[name] * now.route.weight // 100) for name in published}
    # The limit is that of a round which starts from the replicas that serve.
    fitting = limits.fitting_replicas(now.with_stable(stable).with_candidate(serving), published)
    # Without surge, a round also shrinks stable, which only a gate can do. So that round is taken again.
    for name in published.keys() & stable.keys():
        if (limit := now.budget.limits.get(name)) is not None and limit.round is not None:
            sizes = now.sizes(name)
            freed = sizes.to_candidate(max(0, sizes.stable - stable[name]), round_up=False)
            fitting = {**fitting, name: min(fitting[name], freed)}
    candidate = {name: min(count, max(fitting[name], serving[name], 1)) for name, count in published.items()}
    return Move.of(now, Action.SHRINK_CANDIDATE, stable=stable, candidate=candidate)
