"""Build the allocation of a workload with one component."""

from datetime import UTC, datetime, timedelta

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.abort.evidence import Evidence, Setup
from gitops_rollout.planner.allocation.limits import plan_round
from gitops_rollout.planner.allocation.model import (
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
from gitops_rollout.planner.state.abort import Abort, Cause, Stage
from gitops_rollout.planner.state.time_limits import TimeLimits

START = datetime(2026, 1, 5, tzinfo=UTC)
LATE = START + timedelta(days=1)
_WAIT = timedelta(minutes=10)
LIMITS = TimeLimits(drain=_WAIT, settle=_WAIT / 60, progress=_WAIT, rollback=_WAIT, load=_WAIT, reload=_WAIT)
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


def evidence(allocation, *, setup=None, **facts):
    return Evidence(
        setup=Setup(limits=LIMITS, **setup or {}), allocation=allocation, goal=ABORT, moved_at=START, **facts
    )


def abort_at(stage, cause=Cause.REQUESTED, **fields):
    """Return an abort whose wait, if it has one, began at START."""
    since = START if stage in (Stage.RESTORING, Stage.DRAINING) else None
    return Abort(cause=cause, stage=stage, since=since, **fields).with_deadline(LIMITS, START)
