"""Steps, source partitions ("floors") and scaling in a rollout by whole groups."""

import pytest

from gitops_rollout.api.json_values import Json, at
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.planner.state.partition_math import build_stages
from tests.planner.support.stage import Stage, groups, idle_workload, rolling, steps

B = "engine:b"


@pytest.mark.parametrize(
    ("replicas", "partitions"), [(1, [0]), (2, [1, 0]), (3, [2, 1, 0]), (10, [7, 5, 2, 0])]
)
def test_every_step_moves_something_and_the_last_ends_at_zero(replicas: int, partitions: list[int]) -> None:
    stages = build_stages(steps("25%", "50%", "75%", "100%").steps, {"*": replicas})
    assert [stage.partition["*"] for stage in stages] == partitions


def test_steps_with_the_same_partition_collapse_into_the_last() -> None:
    def named(steps: tuple[Step, ...], replicas: int) -> list[str]:
        return [stage.step.name for stage in build_stages(steps, {"*": replicas})]

    assert named(steps(1, "50%", "100%").steps, 1) == ["100pct"]
    assert named(steps(1, "50%", "100%").steps, 2) == ["50pct", "100pct"]


def test_new_revision_is_only_recorded_before_its_first_gate() -> None:
    stage = idle_workload()
    before = stage.line.files
    changed = {
        path for path, raw in stage.source(groups(B)).settle().line.files.items() if before.get(path) != raw
    }
    assert {path.rpartition("/")[2].removesuffix(".yaml") for path in changed} == {
        "rollout",
        "kustomization",
        f"chat-{stage.revision(B)}",
    }


@pytest.mark.parametrize(
    ("floor", "partition", "gate"),
    [
        (0, 0, "complete"),
        (1, 1, None),
        (3, 3, None),
        ("50%", 2, None),
        ("1%", 1, None),
        (None, 0, "complete"),
    ],
)
def test_rollout_stops_at_the_source_partition(floor: Json, partition: int, gate: str | None) -> None:
    stage = idle_workload(floor=floor)
    stage.source(groups(B, floor=floor)).settle()
    while stage.gate is not None and stage.gate.step != "complete":
        stage.merge()
    assert (stage.partition, stage.gate and stage.gate.step) == (partition, gate)


@pytest.mark.parametrize("floor", [4, "100%"])
def test_floor_covering_all_replicas_opens_no_gate(floor: Json) -> None:
    stage = idle_workload(floor=floor).source(groups(B, floor=floor)).settle()
    assert (stage.gate, stage.image, stage.partition) == (None, "engine:a", floor)


def test_a_lower_floor_approves_nothing_beyond_the_step_in_force() -> None:
    stage = rolling("1", "50pct", floor=1)
    assert stage.source(groups(B, floor=0)).settle().partition == 2
    assert stage.gate is not None


def test_with_everything_approved_a_lower_floor_is_followed() -> None:
    stage = idle_workload(floor=3, policy=steps("100%")).source(groups(B, floor=3)).settle().through("100pct")
    assert stage.partition == 3
    assert stage.source(groups(B, floor=1)).settle().in_force == (1, 1, "100pct")


def test_a_higher_floor_is_published_and_takes_nothing_back() -> None:
    stage = rolling("1", "50pct").source(groups(B, floor=3))
    stage.run_pass()
    assert "PARTITION_RAISED" in stage.codes
    assert stage.in_force == (3, 2, "50pct")


@pytest.mark.parametrize("steps_taken", [("1",), ("1", "50pct")])
def test_scaling_up_creates_new_replicas_on_stable(steps_taken: tuple[str, ...]) -> None:
    stage = rolling(*steps_taken)
    lowest = stage.state.published.lowest
    stage.source(groups(B, 6)).run_pass()
    assert stage.in_force == (6, lowest, steps_taken[-1])
    assert "CANDIDATE_UNPINNED" in stage.codes


@pytest.mark.parametrize("replicas", [3, 2])
def test_a_step_whose_canary_is_scaled_away_is_offered_again_with_one_replica(replicas):
    stage = rolling("1").source(groups(B, replicas)).settle()
    assert (stage.partition, stage.gate.step, stage.gate.partition) == (replicas, "1", {"*": replicas - 1})
    stage.merge().settle()
    assert stage.in_force[2] == "1"
    assert stage.gate.step == ("50pct" if replicas == 3 else "100pct")


def test_no_gate_opens_once_scaling_has_left_only_a_replica_of_stable():
    stage = rolling("1").source(groups(B, 1)).settle()
    assert (stage.partition, stage.gate) == (1, None)
    assert "scaling has left it none" in stage.last.plan.hold.message


def test_scaling_down_keeps_the_partition_while_a_replica_of_the_candidate_stays():
    stage = rolling("1", "50pct").source(groups(B, 3)).settle()
    assert (stage.partition, stage.gate.step) == (2, "100pct")


@pytest.mark.parametrize("replicas", [2, 6])
def test_with_everything_approved_scaling_moves_nothing(replicas: int) -> None:
    stage = rolling("1", "50pct", "100pct").source(groups(B, replicas)).settle()
    assert stage.in_force == (0, 0, "100pct")


@pytest.mark.parametrize("replicas", [2, 6])
def test_before_the_first_gate_scaling_is_only_scaling(replicas: int) -> None:
    stage = rolling().source(groups(B, replicas)).settle()
    assert (stage.image, stage.partition) == ("engine:a", None)
    assert at(stage.published, "spec", "replicas") == replicas


def test_scaling_during_a_rollback_keeps_the_lowest_partition() -> None:
    stage = rolling("1", "50pct").source(groups("engine:a", 6)).settle()
    assert (stage.image, stage.partition, stage.in_force[1]) == ("engine:a", None, 2)


def test_scaling_never_takes_a_step_back_or_forward() -> None:
    stage = rolling("1", "50pct")
    for replicas in (6, 2, 8, 4):
        stage.source(groups(B, replicas)).settle()
        assert stage.in_force[2] == "50pct"


def test_complete_gate_stays_closed_at_zero_replicas() -> None:
    stage = rolling("1", "50pct", "100pct").source(groups(B, 0)).settle()
    assert stage.gate is None
    assert stage.source(groups(B, 2)).settle().gate is not None


def test_rollout_waits_at_zero_replicas_and_then_starts_whole() -> None:
    stage = idle_workload(0).source(groups(B, 0)).settle()
    assert (stage.image, stage.gate) == ("engine:a", None)
    stage.source(groups(B, 4)).settle().through("all")
    assert (stage.image, stage.partition) == (B, 0)


def test_without_steps_one_gate_asks_for_everything() -> None:
    stage = Stage(groups("engine:a"), None).settle().source(groups(B)).settle()
    assert stage.through("all", "complete").state.stable == stage.revision(B)


@pytest.mark.parametrize(("replicas", "partition"), [(5, 5), (1, 1)])
def test_a_raised_partition_protects_no_replica_that_a_scale_down_removes(replicas, partition) -> None:
    stage = rolling("1").source(groups(B, 6)).settle()
    assert stage.partition == 6
    assert stage.source(groups(B, replicas)).settle().partition == partition
