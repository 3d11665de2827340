"""The revision that each of Kthena's groups runs, after merges, rollbacks and scaling."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.workload import WHOLE
from tests.planner.support.kthena import Group, Kthena
from tests.planner.support.ordinal_simulation import Move, OrdinalSimulation
from tests.planner.support.stage import OneStepStage, accepted, groups

MERGE: Move = ("merge", None)
A, B, C = "engine:a", "engine:b", "engine:c"


def simulate(*moves: Move, replicas: int = 4) -> OrdinalSimulation:
    """Make each move, then run a pass and let the controller settle."""
    play = OrdinalSimulation(replicas=replicas)
    for move in moves:
        play.move(move)
        play.run_pass()
        play.kthena.settle()
    return play


def placement(play: OrdinalSimulation) -> str:
    """Return one letter per ordinal for the image that it runs, such as "aabb"."""
    return "".join(revision.partition("engine:")[2][0] for revision in play.kthena.revisions())


TO_B: Move = ("image", B)
UP_TO_50: tuple[Move, ...] = (TO_B, MERGE, MERGE)


@pytest.mark.parametrize(
    ("merges", "ordinals"), [(0, "aaaa"), (1, "aaab"), (2, "aabb"), (3, "bbbb"), (4, "bbbb")]
)
def test_each_gate_moves_exactly_the_ordinals_that_it_names(merges: int, ordinals: str) -> None:
    assert placement(simulate(TO_B, *[MERGE] * merges)) == ordinals


def test_rollback_restarts_only_candidate_groups() -> None:
    play = simulate(*UP_TO_50, ("image", A))
    since = [
        death.pod.place
        for death in play.kthena.deaths
        if death.pod.made_from == play.pods_of(play.stage.revision(B))
    ]
    assert (placement(play), sorted(since, key=str)) == ("aaaa", [2, 3])


def test_group_below_the_partition_is_recreated_on_stable() -> None:
    play = simulate(*UP_TO_50, ("image", C), MERGE)
    assert placement(play) == "aacc"
    play.kthena.kill(1).settle()
    assert placement(play) == "aacc"


def test_raised_partition_affects_a_group_only_when_it_is_recreated() -> None:
    play = simulate(*UP_TO_50, ("floor", 3))
    assert placement(play) == "aabb"
    play.kthena.kill(2).kill(3).settle()
    assert placement(play) == "aaab"


def test_rollback_replaces_unready_groups_first_without_waiting() -> None:
    play = simulate(TO_B, MERGE)
    play.kthena.groups[3] = replace(play.kthena.groups[3], ticks_to_ready=1)
    play.move(("image", A))
    play.run_pass()
    play.kthena.apply(play.stage.published).act()
    assert [death.pod.place for death in play.kthena.deaths][-1] == 3


@pytest.mark.parametrize(("back", "ordinals"), [(2, "aa"), (4, "aaaa"), (6, "aaaaaa")])
def test_scaling_to_zero_and_back_recreates_groups_on_stable(back: int, ordinals: str) -> None:
    assert placement(simulate(*UP_TO_50, ("replicas", 0), ("replicas", back))) == ordinals


def test_scaling_to_zero_after_the_last_step_recreates_the_candidate() -> None:
    assert placement(simulate(*UP_TO_50, MERGE, ("replicas", 0), ("replicas", 2))) == "bb"


def test_scaled_up_half_way_new_ordinals_are_stable_and_old_ones_stay() -> None:
    play = simulate(*UP_TO_50, ("replicas", 6))
    assert placement(play) == "aabbaa"
    play.move(MERGE)
    play.run_pass()
    play.kthena.settle()
    assert placement(play) == "bbbbbb"


def test_scaling_down_removes_candidate_groups_first() -> None:
    assert placement(simulate(*UP_TO_50, ("replicas", 2))) == "aa"


def test_partition_applies_to_ordinals_not_positions_when_there_are_gaps() -> None:
    play = simulate(TO_B, replicas=3)
    old = play.pods_of(play.stage.state.stable)
    play.kthena.groups = {ordinal: Group(old, old, 90 + ordinal, ticks_to_ready=0) for ordinal in (0, 2, 5)}
    play.move(MERGE)
    play.kthena.settle()
    moved = {ordinal for ordinal, group in play.kthena.groups.items() if group.made_from != old}
    assert (play.stage.partition, moved) == (2, {2})
    assert play.kthena.groups[0].uid == 90


def test_rollout_with_ordinal_gaps_completes() -> None:
    play = simulate(TO_B, replicas=3)
    first = play.kthena.groups[0]
    play.kthena.groups = {ordinal: replace(first, uid=90 + ordinal) for ordinal in (0, 2, 5)}
    play.finish()
    assert set(placement(play)) == {"b"}


def test_scaling_applies_at_once_while_the_template_change_waits_for_a_gate() -> None:
    play = OrdinalSimulation()
    play.image, play.replicas = B, 6
    play.stage.source(play.wanted)
    play.run_pass()
    play.kthena.settle()
    assert placement(play) == "aaaaaa"
    assert play.stage.gate is not None
    assert play.stage.gate.partition == {WHOLE: 5}


@pytest.mark.parametrize("partition", [0, 1, 3, 4, 5])
def test_groups_below_the_partition_stay_stable_and_the_rest_update(partition: int) -> None:
    kthena = Kthena(groups(A)).settle()
    kthena.apply(groups(B, floor=partition)).settle()
    letters = "".join(revision.partition("engine:")[2][0] for revision in kthena.revisions())
    assert letters == "a" * min(partition, 4) + "b" * max(0, 4 - partition)


@given(replicas=st.integers(0, 50), floor=st.integers(0, 60) | st.integers(0, 100).map("{}%".format))
def test_percentage_partition_rounds_towards_stable(replicas: int, floor: int | str) -> None:
    kind = OneStepStage.kind  # it accepts a partition above the replicas
    (resolved,) = kind.floors(accepted(groups(A, replicas, floor), kind).controls).values()
    exact = floor if isinstance(floor, int) else int(floor[:-1]) * replicas / 100
    assert exact <= resolved < exact + 1
