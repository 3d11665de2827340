"""Scaling, source partitions and pauses in the middle of an InPlace rollout."""

from collections.abc import Mapping

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.strategy import ReleaseGroup
from tests.drawn import drawn
from tests.planner.support.graphs import SIZES, graph
from tests.planner.support.in_place import InPlaceStage, all_pods_on, in_place_policy, mid_rollout, resting
from tests.planner.support.observed import NEW, OLD


def rollout(*entries: Object) -> Json:
    return {"components": [*entries]}


def kept(name: str, partition: int) -> Object:
    return {"name": name, "partition": partition}


def paused(name: str) -> Object:
    return {"name": name, "paused": True}


def sizes(**changes: int) -> Mapping[str, int]:
    return {**SIZES, **changes}


BIG = sizes(Decode=8)


@pytest.mark.parametrize(("replicas", "left"), [(8, 4), (6, 3), (3, 1), (2, 1), (1, 1)])
def test_scaling_recomputes_partitions_for_the_current_step(replicas: int, left: int) -> None:
    stage = mid_rollout("1", "50pct").source(graph(NEW, sizes(Decode=replicas))).settle()
    assert stage.partitions == {"Frontend": 1, "Decode": left, "Prefill": 2}


def test_scaling_restarts_nothing() -> None:
    stage = mid_rollout("1", "50pct")
    before = dict(stage.operator.deaths)
    stage.source(graph(NEW, sizes(Decode=8, Prefill=8))).run()
    assert stage.operator.deaths == before


def test_scaling_to_zero_and_back_resumes_the_step() -> None:
    stage = mid_rollout("1", "50pct").source(graph(NEW, sizes(Decode=0))).settle()
    assert stage.partitions["Decode"] == 0
    assert stage.source(graph(NEW)).settle().partitions["Decode"] == 2


def test_the_next_gate_is_counted_from_the_new_replicas() -> None:
    stage = mid_rollout("1").source(graph(NEW, sizes(Decode=10))).settle()
    assert stage.through("50pct").partitions["Decode"] == 5


def test_partition_in_the_source_is_respected() -> None:
    floor = rollout(kept("Decode", 3))
    stage = mid_rollout("1", wanted=graph(NEW, rollout=floor))
    assert stage.pods["Decode"] == {OLD: 3, NEW: 1}
    assert (stage.gate, stage.state.stable) == (None, stage.revision_of(OLD))


def test_source_partition_also_limits_the_other_components() -> None:
    stage = mid_rollout("1", wanted=graph(NEW, rollout=rollout(kept("Decode", 3))))
    assert stage.partitions == {"Frontend": 1, "Decode": 3, "Prefill": 3}


def test_component_of_another_release_group_advances_independently() -> None:
    policy = in_place_policy(
        release_groups=(
            ReleaseGroup(name="one", components=("Frontend", "Prefill", "Decode")),
            ReleaseGroup(name="two", components=("Planner",)),
        )
    )
    more = sizes(Planner=1)
    stage = InPlaceStage(graph(OLD, more), policy).settle()
    stage.source(graph(NEW, more, rollout(kept("Decode", 3)))).settle()
    for gate in ("1", "50pct", "100pct"):
        stage = stage.through(gate).run(times=3) if stage.gate and stage.gate.step == gate else stage
    assert stage.partitions == {"Frontend": 1, "Decode": 3, "Prefill": 3, "Planner": 0}


def test_a_partition_that_is_lowered_when_everything_is_approved_is_followed() -> None:
    stage = mid_rollout("1", "50pct", "100pct", wanted=graph(NEW, BIG, rollout(kept("Decode", 3))))
    stage.source(graph(NEW, BIG, rollout(kept("Decode", 2)))).run(times=3)
    assert stage.pods["Decode"] == {OLD: 2, NEW: 6}
    assert stage.source(graph(NEW, BIG)).run().pods == all_pods_on(NEW, BIG)


def test_a_partition_that_is_lowered_approves_nothing_beyond_the_step() -> None:
    stage = resting().source(graph(NEW, rollout=rollout(kept("Decode", 4)))).settle()
    assert (stage.gate, stage.pods) == (None, all_pods_on(OLD))
    stage.source(graph(NEW)).settle()
    assert stage.pods["Decode"] == {OLD: 4}
    assert stage.through("1").pods["Decode"] == {OLD: 3, NEW: 1}


def test_raised_partition_returns_replicas_to_stable() -> None:
    stage = mid_rollout("1", "50pct").source(graph(NEW, rollout=rollout(kept("Decode", 4)))).settle()
    assert (stage.pods["Decode"], "PARTITION_RAISED" in stage.all_codes) == ({OLD: 4}, True)


def test_raised_partition_is_reported_with_counts() -> None:
    stage = mid_rollout("1", "50pct").source(graph(NEW, rollout=rollout(kept("Decode", 3))))
    messages = {note.code: note.message for note in stage.run_pass().plan.notes}
    assert "stable keeps Decode 2 → 3 of 4" in messages["PARTITION_RAISED"]


def test_paused_component_holds_its_whole_group() -> None:
    stage = mid_rollout("1", "50pct")
    before = stage.pods
    stage.source(graph(NEW, rollout=rollout(paused("Decode")))).run()
    assert (stage.pods, stage.gate, "PAUSED" in stage.all_codes) == (before, None, True)


def test_rollout_resumes_after_a_pause() -> None:
    stage = mid_rollout("1").source(graph(NEW, rollout=rollout(paused("Decode")))).settle()
    stage.source(graph(NEW)).settle()
    assert stage.through("50pct").partitions["Decode"] == 2


GROUPED: Json = [
    {"name": "a", "components": ["Frontend"]},
    {"name": "b", "components": ["Decode", "Prefill"]},
]


def test_other_groups_advance_and_the_paused_one_needs_a_new_gate() -> None:
    held: Json = {"releaseGroups": GROUPED, "components": [paused("Frontend")]}
    free: Json = {"releaseGroups": GROUPED}
    stage = resting(wanted=graph(OLD, rollout=free)).source(graph(NEW, rollout=held)).settle()
    for gate in ("1", "50pct", "100pct"):
        stage.through(gate).run(times=3)
    assert stage.pods == {"Frontend": {OLD: 2}, "Decode": {NEW: 4}, "Prefill": {NEW: 4}}
    stage.source(graph(NEW, rollout=free)).settle()
    assert stage.pods["Frontend"] == {OLD: 2}
    assert stage.through("100pct").run().pods == all_pods_on(NEW)


def test_paused_candidate_never_grows_when_scaled() -> None:
    stage = mid_rollout("1", "50pct").source(graph(NEW, rollout=rollout(paused("Decode")))).settle()
    held = rollout(paused("Decode"))
    assert stage.source(graph(NEW, sizes(Decode=8), held)).settle().partitions["Decode"] == 6
    assert stage.source(graph(NEW, sizes(Decode=2), held)).settle().partitions["Decode"] == 1


def test_one_replica_stays_on_stable_until_the_last_step() -> None:
    small = sizes(Frontend=1)
    stage = resting(wanted=graph(OLD, small)).source(graph(NEW, small)).settle()
    for gate in ("1", "50pct"):
        stage.through(gate).run(times=3)
        assert stage.pods["Frontend"] == {OLD: 1}
    assert stage.through("100pct").run().pods == all_pods_on(NEW, small)


SHARES = st.lists(st.integers(1, 99), max_size=3, unique=True).map(sorted)
COUNT = st.integers(1, 12)


@pytest.mark.slow
@drawn(20)
@given(percents=SHARES, prefill=COUNT, decode=COUNT, later=st.tuples(COUNT, COUNT))
@example(percents=[1, 2, 51], prefill=1, decode=3, later=(2, 1))  # scaling merges 51% into the last step
def test_prefill_and_decode_move_in_proportion(
    percents: list[int], prefill: int, decode: int, later: tuple[int, int]
) -> None:
    """Both round the same way and keep one stable replica, at every step and after scaling."""
    policy = in_place_policy(*(f"{percent}%" for percent in percents), "100%")
    first = {"Prefill": prefill, "Decode": decode}
    stage = InPlaceStage(graph(OLD, first), policy).settle().source(graph(NEW, first)).settle()
    while stage.gate is not None and stage.gate.step != "100pct":
        stage.merge(settle=False)
        stage.run_pass()
        share = int(stage.state.published.step.removesuffix("pct"))  # type: ignore[union-attr]
        assert stage.partitions == {name: left(share, count) for name, count in first.items()}
        stage.settle()
    if stage.state.published.step is None:
        return
    share = int(stage.state.published.step.removesuffix("pct"))
    scaled = dict(zip(("Prefill", "Decode"), later, strict=True))
    stage.source(graph(NEW, scaled)).settle()
    following = next(percent for percent in (*percents, 100) if percent > share)
    if any(updated(share, count) != updated(following, count) for count in later):
        assert stage.partitions == {name: left(share, count) for name, count in scaled.items()}
    else:
        # At the new counts the step equals the next one, which nobody approved: the candidate does not grow.
        running = {name: count - left(share, count) for name, count in first.items()}
        assert stage.partitions == {name: max(count - running[name], 1) for name, count in scaled.items()}


def updated(percent, count):
    return -(-percent * count // 100)


def left(percent: int, count: int) -> int:
    return max(count - updated(percent, count), min(1, count))
