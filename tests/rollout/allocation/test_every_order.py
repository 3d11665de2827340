"""Explore every order of moves, syncs, starts, losses and an abort, for up to four replicas.

The cluster is a few numbers. Its two folders sync separately, late, and may skip commits.
"""

from collections import defaultdict
from itertools import product
from typing import NamedTuple

import pytest

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.rollout.allocation.model import Action, Room
from gitops_rollout.rollout.allocation.next_move import next_move
from tests.rollout.allocation.support import ABORT, allocation, side, step

STABLE, CANDIDATE = 0, 1


class Policy(NamedTuple):
    size: int
    surge: int | None
    unavailable: int
    losses: int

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
    is_aborted: bool = False
    losses: int = 0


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
        sides.append(side(policy.size, published, ready, hung=hung, unfit=unfit))
    is_applied = len(world.replicas) == 1
    placed = count_placed(policy, world, STABLE)
    is_full = is_applied and world.ready[STABLE] + world.hung[STABLE] >= placed < world.replicas[0][STABLE]
    return allocation(
        *sides,
        world.weight,
        surge=policy.surge,
        unavailable=policy.unavailable,
        room=Room.FULL if is_full else Room.FREE,
        is_diverted=world.is_diverted,
        is_settled=len(world.weights) == 1 and (is_applied or world.is_aborted),
    )


def check_move(policy, world, now, move):
    is_diverted = move.action is Action.DIVERT or (
        world.is_diverted and move.action is not Action.END_DIVERSION
    )
    weight = 100 if is_diverted else move.weight
    after = (move.stable[WHOLE], move.candidate[WHOLE])
    for index, described in enumerate((now.stable, now.candidate)):
        ready, published = described.ready[WHOLE], described.published[WHOLE]
        if share(weight, index) > share(world.weights[-1], index):
            assert ready, "traffic moves to a revision without a ready replica"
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


def make_move(policy, world):
    now = describe(policy, world)
    move = next_move(now, ABORT if world.is_aborted else step(*policy.steps[world.step]))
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
    yield from (apply_replicas(world, commit) for commit in range(1, len(world.replicas)))
    yield from (world._replace(weights=world.weights[commit:]) for commit in range(1, len(world.weights)))
    for index in (STABLE, CANDIDATE):
        if world.ready[index] + world.hung[index] < count_placed(policy, world, index):
            yield world._replace(ready=changed(world.ready, index, world.ready[index] + 1))
        if world.hung[index]:
            yield world._replace(hung=changed(world.hung, index, world.hung[index] - 1))


def list_faults(policy, world):
    if not world.is_aborted and not has_ended(policy, world):
        yield world._replace(is_aborted=True, weight=world.weights[-1], is_diverted=False, step=0)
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
    explore(Policy(3, *budget, losses=0))


@pytest.mark.slow
@pytest.mark.parametrize(("size", "budget"), [*product((1, 2, 3, 4), BUDGETS)], ids=str)
def test_every_order_is_safe_and_can_end(size, budget):
    explore(Policy(size, *budget, losses=2))
