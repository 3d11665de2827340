"""Invariants of ModelServing rollouts, checked on Kthena's groups under random sequences of user actions."""

from collections.abc import Callable

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from tests.drawn import drawn
from tests.planner.support.ordinal_simulation import LAST_STEP, Move, OrdinalSimulation, Turn

pytestmark = pytest.mark.slow

MERGES: list[Move] = [("merge", None)] * 4
SOURCE: list[Move] = [
    *[("image", f"engine:{name}") for name in "abc"],
    *[("replicas", number) for number in (0, 2, 6)],
    *[("floor", floor) for floor in (3, None)],
]
COMMANDS: list[Move] = [("abort", None), ("decline", None), ("retry", None)]
DISTURBANCES: list[Move] = [("die", 0), ("die", 3), ("edit", 1), ("edit", 4)]
START: list[Move] = [("image", "engine:b"), ("merge", None)]
TO_C: Move = ("image", "engine:c")


def runs(*moves: Move) -> st.SearchStrategy[list[Move]]:
    """Generate move sequences that start a rollout. Few distinct moves make the interesting ones likely."""
    return st.lists(st.sampled_from(moves), max_size=8).map(lambda rest: [*START, *rest])


def only_stable_and_candidate_serve(turn: Turn) -> bool:
    known = {turn.pods[revision] for revision in (turn.state.stable, turn.state.candidate) if revision}
    return set(turn.revisions) <= known


def merge_replaces_no_group_below_the_partition(turn: Turn) -> bool:
    return turn.kept


def rollback_restarts_no_stable_group(turn: Turn) -> bool:
    return not turn.going_back or not turn.rolled_from_stable


def rollback_ends_with_all_groups_on_stable(turn: Turn) -> bool:
    return not turn.going_back or set(turn.revisions) <= {turn.pods[turn.state.stable]}


def only_a_merge_or_an_edit_updates_a_group(turn: Turn) -> bool:
    asked = turn.move[0] in ("merge", "edit") or turn.before.published.step == LAST_STEP
    return asked or turn.before.stable != turn.state.stable or not turn.rolled_from_stable


def numbers_only_rise(turn: Turn) -> bool:
    return turn.state.seq >= turn.before.seq and turn.state.attempt >= turn.before.attempt


def lowest_never_rises_within_a_rollout(turn: Turn) -> bool:
    low, before = turn.state.lowest_partition, turn.before.lowest_partition
    return low is None or before is None or all(low[name] <= number for name, number in before.items())


def stable_changes_only_by_complete(turn: Turn) -> bool:
    return turn.state.stable == turn.before.stable or (
        turn.move[0] == "merge" and turn.before.published.partition == 0 and bool(turn.revisions)
    )


CHECKS: tuple[Callable[[Turn], bool], ...] = (
    only_stable_and_candidate_serve,
    merge_replaces_no_group_below_the_partition,
    rollback_restarts_no_stable_group,
    rollback_ends_with_all_groups_on_stable,
    only_a_merge_or_an_edit_updates_a_group,
    numbers_only_rise,
    lowest_never_rises_within_a_rollout,
    stable_changes_only_by_complete,
)


@drawn(120)
@given(moves=runs(*MERGES, *SOURCE, *COMMANDS, *DISTURBANCES), prompt=st.booleans())
@example(moves=[*START, *MERGES[:1], ("floor", 3), TO_C, *MERGES[:2]], prompt=False)
@example(moves=[*START, *MERGES[:1], ("replicas", 6), TO_C, *MERGES[:2]], prompt=True)
@example(moves=[*START, *MERGES[:1], ("replicas", 0), ("replicas", 2), *MERGES[:1]], prompt=True)
def test_invariants_hold_and_every_run_ends_stable(moves: list[Move], prompt: bool) -> None:
    play = OrdinalSimulation(prompt=prompt)
    for turn in play.turns(moves):
        broken = [check.__name__ for check in CHECKS if not check(turn)]
        assert (turn.move, broken) == (turn.move, [])
    play.finish()
    state = play.state
    assert (state.candidate, state.offered, play.stage.gate) == (None, None, None)
    assert play.kthena.revisions() == [play.pods_of(state.stable)] * play.replicas
    assert play.stage.image == play.image
