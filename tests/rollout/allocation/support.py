"""Build the allocation of a workload with one component."""

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.rollout.allocation.limits import plan_round
from gitops_rollout.rollout.allocation.model import (
    Allocation,
    Budget,
    Direction,
    Goal,
    Limit,
    Room,
    Route,
    Side,
    Sizes,
)

ABORT = Goal(Direction.BACK, is_urgent=True)
HOLD = Goal(Direction.HOLD, may_divert=True)


def step(replicas, weight):
    return Goal(Direction.FORWARD, {WHOLE: replicas}, weight, has_begun=True, may_divert=True)


def side(size, published, ready=None, *, unfit=0, hung=0, **flags):
    return Side(
        wanted={WHOLE: size},
        published={WHOLE: published},
        ready={WHOLE: published if ready is None else ready},
        unfit={WHOLE: unfit},
        hung={WHOLE: hung},
        **flags,
    )


def allocation(stable, candidate, weight=0, *, surge=None, unavailable=0, room=Room.FREE, **route):
    sizes = Sizes(stable.wanted[WHOLE], candidate.wanted[WHOLE])
    rounds = plan_round(sizes, unavailable, 0, stable.hung[WHOLE]) if surge == 0 else None
    limit = Limit(surge=1 if surge == 0 else surge, unavailable=unavailable, round=rounds)
    return Allocation(
        stable=stable,
        candidate=candidate,
        budget=Budget(limits={WHOLE: limit}, shrinks_early=surge is None, room=room),
        route=Route(components=frozenset({WHOLE}), weight=weight, **route),
    )
