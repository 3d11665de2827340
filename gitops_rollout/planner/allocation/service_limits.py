"""Fit a step to a Service, whose traffic follows the ready replicas.

A Service counts only the pods that it selects: those of the entry component, such as a graph's frontends. One
frontend of each revision gives the candidate half of the requests, however few its workers are. The weight
moves no request here, apart from 0 and 100. It decides how far stable may shrink.
"""

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.allocation.limits import candidate_share
from gitops_rollout.planner.allocation.model import Allocation, Counts, Division


def nearest_weight(now: Allocation, weight: int, asked: int | None) -> int:
    """Lower a weight to one that the route can give, and that the candidate can then carry.

    `weight` is the part of a step's weight, `asked`, for which the candidate has replicas.
    """
    division = now.route.division
    if weight == 100 or division in (Division.WEIGHTS, Division.NONE):
        return weight
    published = now.candidate.published
    if division is Division.SWITCH:
        rounds = now.budget.rounds
        is_large_enough = all(rounds[name].fits_one_round(published.get(name, 0)) for name in rounds)
        return 100 if asked == 100 and rounds and is_large_enough else 0
    entry = now.route.entry
    if not published.get(entry):
        return min(weight, _limit_by_size(now))
    own = published[entry]
    sizes = now.sizes(entry)
    first_share = 100 * own // (own + now.stable.published.get(entry, sizes.stable))
    if not now.route.weight and first_share > _worker_share(now):
        return 0
    stable = max(1, sizes.to_stable(sizes.candidate - own, round_up=True))
    return min(weight, 100 * own // (own + stable))


def _limit_by_size(now: Allocation) -> int:
    """Each pod gets the same share, which the smaller ones carry only if there are enough pods in all."""
    sizes = now.sizes(WHOLE)
    spare = sizes.stable + now.candidate.published.get(WHOLE, 0) - max(sizes.stable, sizes.candidate)
    return max(0, 100 * spare // sizes.stable) if sizes.differ else 100


def delay_entry_growth(now: Allocation, replicas: Counts) -> Counts:
    """Let a selected entry component grow only as far as the published workers carry its requests.

    A frontend is ready in seconds, and a worker when its model is loaded. The next round adds the rest.
    """
    entry = now.route.entry
    if now.route.division is not Division.PODS or not now.route.weight or entry not in replicas:
        return replicas
    if all(count <= now.candidate.published[name] for name, count in replicas.items() if name != entry):
        return replicas
    carried = now.candidate.wanted[entry] * _worker_share(now) // 100
    return {**replicas, entry: min(replicas[entry], carried)}


def _worker_share(now: Allocation) -> int:
    published = now.candidate.published
    return candidate_share(now, {name: published[name] for name in published if name != now.route.entry})
