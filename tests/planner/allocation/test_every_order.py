"""Explore every order of moves, syncs, starts, losses, an abort and its deadlines, for up to four replicas.

The cluster is a few numbers. Its two folders sync separately, late, and may skip commits.
"""

from collections import defaultdict
from dataclasses import replace
from itertools import product
from typing import NamedTuple

import pytest

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.abort.evidence import (
    CandidateFacts,
    DrainFacts,
    LiveRoute,
    StableFacts,
)
from gitops_rollout.planner.abort.machine import advance_abort
from gitops_rollout.planner.allocation.model import Action, Room
from gitops_rollout.planner.allocation.next_move import next_move
from gitops_rollout.planner.state.abort import Abort, Stage
from tests.planner.allocation.support import LATE, START, abort_at, allocation, evidence, side, step

STABLE, CANDIDATE = 0, 1


class Policy(NamedTuple):
    size: int
    surge: int | None
    unavailable: int
    losses: int
    is_hasty: bool = False
    """Whether a user may force the abort, and its wait for stable may reach the deadline."""

    @property
    def steps(self):
        return sorted({(1, 100 // self.size // 2), (-(-self.size // 2), 50), (self.size, 100)})

    @property
    def spare(self):
        """Return the GPUs beyond the workload's size. A single replica always surges."""
        return self.size if self.surge is None else max(self.surge, self.size == 1)


class World(NamedTuple):
    replicas: tuple
    """The counts of both revisions in each commit, from the live one to the newest."""
    weights: tuple
    """The same for the candidate's traffic."""
    ready: tuple
    hung: tuple = (0, 0)
    weight: int = 0
    """The published weight, apart from a diversion."""
    is_diverted: bool = False
    step: int = 0
    abort: Abort | None = None
    is_late: bool = False
    """Whether the abort's current wait has reached its deadline."""
    is_hurried: bool = False
    """Whether `--force` or a deadline has given up capacity."""
    losses: int = 0

    @property
    def is_aborted(self):
        return self.abort is not None


def changed(pair, index, value):
    return (value, pair[1]) if index == STABLE else (pair[0], value)


def share(weight, index):
    return weight if index == CANDIDATE else 100 - weight


def count_placed(policy, world, index):
    """The revision that is growing gets the GPUs that the other leaves."""
    live = world.replicas[0]
    if index == (CANDIDATE if world.is_aborted else STABLE):
        return live[index]
    return min(live[index], policy.size + policy.spare - live[1 - index])


def describe(policy, world):
    sides = []
    for index in (STABLE, CANDIDATE):
        published = world.replicas[-1][index]
        # A replica that a late sync will stop does not count.
        stopped = world.replicas[0][index] - min(counts[index] for counts in world.replicas)
        loading = world.replicas[0][index] - world.ready[index] - world.hung[index]
        ready = max(0, world.ready[index] - max(0, stopped - loading))
        hung = min(world.hung[index], published - ready) if ready else 0
        unfit = published - ready if world.losses else 0
        is_failing = index == CANDIDATE and world.is_aborted and world.abort.is_failing
        sides.append(side(policy.size, published, ready, hung=hung, unfit=unfit, is_failing=is_failing))
    is_applied = len(world.replicas) == 1
    placed = count_placed(policy, world, STABLE)
    is_full = is_applied and world.ready[STABLE] + world.hung[STABLE] >= placed < world.replicas[0][STABLE]
    return allocation(
        *sides,
        world.weight,
        surge=policy.surge,
        unavailable=policy.unavailable,
        room=Room.FULL if is_full else Room.FREE,
        is_diverted=world.is_diverted and not world.is_aborted,
        is_settled=len(world.weights) == 1 and (is_applied or world.is_aborted),
    )


def is_candidate_worthless(world, now):
    """Return whether an abort loses nothing if stable gets the traffic before it is ready."""
    needs_last_gpu = now.candidate.is_failing and now.budget.room is Room.FULL
    return world.is_aborted and (now.candidate.is_down or needs_last_gpu)


def check_move(policy, world, now, move):
    is_diverted = move.action is Action.DIVERT or (
        world.is_diverted and move.action is not Action.END_DIVERSION and not world.is_aborted
    )
    weight = 100 if is_diverted else move.weight
    after = (move.stable[WHOLE], move.candidate[WHOLE])
    for index, described in enumerate((now.stable, now.candidate)):
        ready, published = described.ready[WHOLE], described.published[WHOLE]
        if share(weight, index) > share(world.weights[-1], index):
            assert ready or is_candidate_worthless(world, now), (
                "traffic moves to a revision without a ready replica"
            )
        if (
            after[index] < published
            and ready
            and any(share(each, index) for each in (*world.weights, weight))
        ):
            assert after[index] > described.hung[WHOLE], "a scale-down may stop the last ready replica"
    if not world.is_aborted:
        replicas, step_weight = policy.steps[world.step]
        assert after[CANDIDATE] <= replicas, "it exceeds its step's replicas"
        assert move.weight <= step_weight, "it exceeds its step's weight"
        assert sum(after) <= policy.size + max(policy.spare, any(world.hung) or world.losses > 0)
    return is_diverted, weight, after


def advance(world, now):
    """Return the abort's next value and move. At `STOPPING`, the strategy stops the candidate's pods."""
    is_applied = len(world.replicas) == 1
    stable = StableFacts(
        needs_replicas=now.stable.capacity < 1,
        was_down=world.is_diverted,
        is_ready=now.stable.is_ready,
        is_observed=is_applied,
        cannot_serve=now.stable.is_down,
        capacity=now.stable.capacity,
    )
    candidate = CandidateFacts(
        is_needed=not now.candidate.is_down,
        is_short=not now.candidate.is_ready,
        capacity=now.candidate.capacity,
    )
    drain = DrainFacts(route=LiveRoute(is_current=len(world.weights) == 1))
    seen = evidence(now, stable=stable, candidate=candidate, drain=drain)
    taken = advance_abort(world.abort, seen, LATE if world.is_late else START)
    abort = taken.abort
    is_new_wait = (abort.stage, abort.since) != (world.abort.stage, world.abort.since)
    if is_new_wait and abort.since is not None:  # the model's clock starts again with each wait
        abort = replace(abort, since=START, deadline=abort_at(abort.stage).deadline)
    world = world._replace(abort=abort, is_late=world.is_late and not is_new_wait)
    if abort.stage is not Stage.STOPPING:
        return world, taken.move
    assert world.weights == (0,), "pods stop while a route may send them requests"
    return world, replace(taken.move, candidate={WHOLE: 0})


def make_move(policy, world):
    now = describe(policy, world)
    if world.is_aborted:
        world, move = advance(world, now)
    else:
        move = next_move(now, step(*policy.steps[world.step]))
    if move.action is Action.DONE:
        return world._replace(step=min(world.step + 1, len(policy.steps) - 1))
    is_diverted, weight, after = check_move(policy, world, now, move)
    return world._replace(
        replicas=world.replicas + (after,) * (after != world.replicas[-1]),
        weights=world.weights + (weight,) * (weight != world.weights[-1]),
        weight=move.weight,
        is_diverted=is_diverted,
    )


def apply_replicas(world, commit):
    """Loading replicas stop first. The controller may then take ready ones, and leave those that are hung."""
    live = world.replicas[commit]
    hung = tuple(map(min, world.hung, live))
    ready = tuple(min(count, size - each) for count, size, each in zip(world.ready, live, hung, strict=True))
    return world._replace(replicas=world.replicas[commit:], ready=ready, hung=hung)


def list_progress(policy, world):
    """Yield what follows by itself, or when a person deletes a hung pod."""
    yield make_move(policy, world)
    if world.is_aborted and world.abort.stage is Stage.DRAINING:
        yield world._replace(is_late=True)
    yield from (apply_replicas(world, commit) for commit in range(1, len(world.replicas)))
    yield from (world._replace(weights=world.weights[commit:]) for commit in range(1, len(world.weights)))
    for index in (STABLE, CANDIDATE):
        if world.ready[index] + world.hung[index] < count_placed(policy, world, index):
            yield world._replace(ready=changed(world.ready, index, world.ready[index] + 1))
        if world.hung[index]:
            yield world._replace(hung=changed(world.hung, index, world.hung[index] - 1))


def list_faults(policy, world):
    if not world.is_aborted and not has_ended(policy, world):
        abort = abort_at(Stage.RECORDED if world.weights[-1] else Stage.DRAINING)
        yield world._replace(abort=abort, weight=world.weights[-1], step=0)
    if policy.is_hasty and world.is_aborted and world.abort.has_traffic_to_move:
        yield world._replace(abort=replace(world.abort, is_failing=True), is_hurried=True)
        if world.abort.stage is Stage.RESTORING:
            yield world._replace(is_late=True, is_hurried=True)
    for index in (STABLE, CANDIDATE):
        if world.ready[index] and world.losses < policy.losses:
            lost = world._replace(
                ready=changed(world.ready, index, world.ready[index] - 1), losses=world.losses + 1
            )
            yield lost
            yield lost._replace(hung=changed(world.hung, index, world.hung[index] + 1))


def has_ended(policy, world):
    replicas, weight = ((policy.size, 0), 0) if world.is_aborted else ((0, policy.size), 100)
    return (world.replicas, world.weights, world.ready) == ((replicas,), (weight,), replicas)


def check_clients(policy, world):
    """Without a loss, every request finds a pod, and at most one round's replicas are missing."""
    for index in (STABLE, CANDIDATE):
        assert world.ready[index] or not share(world.weights[0], index), "requests find no pod"
    if world.is_hurried:
        return
    is_short_of_room = world.is_aborted and policy.spare == 0
    missing = max(policy.unavailable, is_short_of_room)
    assert sum(world.ready) >= policy.size - missing, "too few replicas serve"


def explore(policy):
    start = World(((policy.size, 0),), (0,), (policy.size, 0))
    predecessors = defaultdict(list)
    seen = {start}
    pending = [start]
    while pending:
        world = pending.pop()
        try:
            if not world.losses:
                check_clients(policy, world)
            progress = [*list_progress(policy, world)]
        except AssertionError as error:
            raise AssertionError(f"{error}: {world}") from None
        for successor in progress:
            predecessors[successor].append(world)
        fresh = {*progress, *list_faults(policy, world)} - seen
        seen |= fresh
        pending += fresh
    ending = {world for world in seen if has_ended(policy, world)}
    pending = [*ending]
    while pending:
        fresh = set(predecessors[pending.pop()]) - ending
        ending |= fresh
        pending += fresh
    assert not seen - ending, f"it never ends: {min(seen - ending)}"
    assert {world.is_aborted for world in seen if has_ended(policy, world)} == {False, True}


BUDGETS = [(None, 0), (None, 1), (1, 0), (1, 1), (2, 0), (0, 1), (0, 2)]


@pytest.mark.parametrize("budget", BUDGETS, ids=str)
def test_three_replicas_without_a_loss(budget):
    explore(Policy(3, *budget, losses=0, is_hasty=True))


@pytest.mark.slow
@pytest.mark.parametrize(("size", "budget"), [*product((1, 2, 3, 4), BUDGETS)], ids=str)
def test_every_order_is_safe_and_can_end(size, budget):
    explore(Policy(size, *budget, losses=2))


@pytest.mark.slow
@pytest.mark.parametrize(("size", "budget"), [*product((1, 2, 3, 4), BUDGETS)], ids=str)
def test_every_order_with_force_and_deadlines_is_safe_and_can_end(size, budget):
    explore(Policy(size, *budget, losses=1, is_hasty=True))
