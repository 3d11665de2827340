"""The next move in single states."""

from dataclasses import replace

import pytest

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.allocation.model import Action, Direction, Division, Goal, Room
from gitops_rollout.planner.allocation.next_move import next_move
from gitops_rollout.planner.allocation.refit import weight_for_counts
from tests.planner.allocation.support import ABORT, HOLD, allocation, side, step

NO_SURGE = {"surge": 0, "unavailable": 1}
CASES = {
    "a step grows the candidate as far as the surge allows": (
        allocation(side(8, 8), side(8, 0), surge=2),
        step(4, 50),
        (Action.GROW_CANDIDATE, 0, 8, 2),
    ),
    "traffic waits for ready replicas": (
        allocation(side(8, 8), side(8, 2, 1), surge=2),
        step(4, 50),
        (Action.WAIT, 0, 8, 2),
    ),
    "the weight rises only to what the replicas carry": (
        allocation(side(8, 8), side(8, 2), surge=2),
        step(4, 50),
        (Action.RAISE_WEIGHT, 25, 8, 2),
    ),
    "stable shrinks only when the route has settled": (
        allocation(side(4, 4), side(4, 2), 50, is_settled=False),
        step(2, 50),
        (Action.WAIT, 50, 4, 2),
    ),
    "a round without surge spreads the traffic over the replicas that serve": (
        allocation(side(4, 3), side(4, 1), 25, **NO_SURGE),
        step(4, 100),
        (Action.GROW_CANDIDATE, 33, 2, 2),
    ),
    "without a route, a growth shrinks stable": (
        allocation(side(8, 8), side(8, 2), 25, division=Division.NONE),
        step(4, 0),
        (Action.GROW_CANDIDATE, 25, 6, 4),
    ),
    "lost replicas lose their traffic under a hold too": (
        allocation(side(4, 2), side(4, 2, 1), 50),
        HOLD,
        (Action.LOWER_WEIGHT, 33, 2, 2),
    ),
    "a short loss starts no replica": (
        allocation(side(4, 2), side(4, 2, 1), 33),
        HOLD,
        (Action.WAIT, 33, 2, 2),
    ),
    "a lasting loss grows stable": (
        allocation(side(4, 2), side(4, 2, 0, unfit=2), 0),
        HOLD,
        (Action.GROW_STABLE, 0, 4, 2),
    ),
    "stable does not grow for the rounding of a weight": (
        allocation(side(3, 2), side(3, 3, 1, unfit=2), 33),
        HOLD,
        (Action.WAIT, 33, 2, 3),
    ),
    "stable grows only within the surge": (
        allocation(side(4, 2), side(4, 2, 0, unfit=2), 0, surge=1),
        HOLD,
        (Action.GROW_STABLE, 0, 3, 2),
    ),
    "stable grows without a route, too": (
        allocation(side(4, 2), side(4, 3, 0, unfit=3), 50, division=Division.NONE),
        HOLD,
        (Action.GROW_STABLE, 50, 4, 3),
    ),
    "a stable that is down loses its traffic": (
        allocation(side(4, 3, 0), side(4, 1), 25),
        HOLD,
        (Action.DIVERT, 25, 3, 1),
    ),
    "an untested candidate gets no diverted traffic": (
        allocation(side(4, 4, 0), side(4, 1)),
        replace(HOLD, may_divert=False),
        (Action.WAIT, 0, 4, 1),
    ),
    "stable keeps one replica more than are hung": (
        allocation(side(4, 4, 2, hung=2), side(4, 2), 50),
        step(2, 50),
        (Action.SHRINK_STABLE, 50, 3, 2),
    ),
    "if hung replicas leave no room, all traffic leaves stable first": (
        allocation(side(4, 3, 1, hung=2), side(4, 2), 50, surge=1),
        step(4, 100),
        (Action.RAISE_WEIGHT, 100, 3, 2),
    ),
    "an abort returns the traffic that stable can carry, and grows it": (
        allocation(side(4, 1), side(4, 4), 100),
        ABORT,
        (Action.LOWER_WEIGHT, 75, 4, 4),
    ),
    "an abort then frees the candidate's surplus": (
        allocation(side(4, 4, 1), side(4, 4), 75),
        ABORT,
        (Action.SHRINK_CANDIDATE, 75, 4, 3),
    ),
    "an aborted candidate keeps one replica more than are hung": (
        allocation(side(4, 4, 3), side(4, 3, 1, hung=2), 25),
        ABORT,
        (Action.WAIT, 25, 4, 3),
    ),
    "a failing candidate loses all traffic to one ready replica": (
        allocation(side(4, 1), side(4, 3, is_failing=True), 75),
        ABORT,
        (Action.LOWER_WEIGHT, 0, 4, 3),
    ),
    "on a full cluster, an abort gives up one more replica": (
        allocation(side(4, 4, 2), side(4, 2), 50, room=Room.FULL),
        ABORT,
        (Action.LOWER_WEIGHT, 33, 4, 2),
    ),
    "while stable is down, the candidate keeps a replica that is loading": (
        allocation(side(3, 3, 0), side(3, 2, 1), 100, **NO_SURGE),
        ABORT,
        (Action.WAIT, 100, 3, 2),
    ),
    "a newer commit gives up no replica on a full cluster": (
        allocation(side(4, 4, 2), side(4, 2), 50, room=Room.FULL),
        replace(ABORT, is_urgent=False),
        (Action.WAIT, 50, 4, 2),
    ),
    "a postponement hands the candidate's surplus to stable": (
        allocation(side(3, 1), side(3, 3, 2), 33),
        Goal(Direction.BACK, {WHOLE: 1}, 33),
        (Action.SHRINK_CANDIDATE, 33, 2, 1),
    ),
    "a postponement moves no traffic to a stable that is down": (
        allocation(side(3, 2, 0), side(3, 3, 2), 50),
        Goal(Direction.BACK, {WHOLE: 1}, 33),
        (Action.WAIT, 50, 2, 3),
    ),
}


@pytest.mark.parametrize(("now", "goal", "expected"), CASES.values(), ids=CASES)
def test_next_move(now, goal, expected):
    move = next_move(now, goal)
    assert (move.action, move.weight, move.stable[WHOLE], move.candidate[WHOLE]) == expected


@pytest.mark.parametrize(("weight", "expected"), [(50, 0), (100, 100)])
def test_divided_traffic_returns_to_stable_before_a_scale_from_zero(weight, expected):
    before = allocation(side(0, 0), side(0, 0), weight)
    assert weight_for_counts(before, allocation(side(4, 2), side(4, 4), weight)) == expected
