"""Soaks, clock jumps, and changes to the policy or the controls in the middle of a rollout."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.json_values import Json, at
from gitops_rollout.api.policy.policy import Policy, Step
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.planner.state.inputs import Presence
from tests.drawn import drawn
from tests.planner.support.stage import Stage, groups, rolling, steps

B = "engine:b"
SOAKED = steps(1, "50%", "100%", soak=1800)


def test_gate_opens_after_the_previous_step_has_soaked() -> None:
    stage = rolling("1", policy=SOAKED)
    assert stage.gate is None
    assert stage.later(minutes=29, seconds=59).settle().gate is None
    assert stage.later(seconds=1).settle().gate is not None


def test_plan_reports_when_the_soak_ends() -> None:
    stage = rolling("1", policy=SOAKED)
    assert stage.last is not None
    assert stage.last.plan.gate_from is not None
    assert (stage.last.plan.gate_from - stage.now).total_seconds() == 1800


def test_the_last_step_soaks_before_complete() -> None:
    stage = rolling("1", policy=SOAKED).later(hours=1).settle().through("50pct")
    stage.later(hours=1).settle().through("100pct")
    assert stage.gate is None
    assert stage.later(minutes=30).settle().through("complete").state.stable == stage.revision(B)


@pytest.mark.parametrize("jump", [{"days": 1}, {"minutes": 1}])
def test_clock_jumping_back_restarts_the_soak(jump: dict[str, float]) -> None:
    stage = rolling("1", policy=SOAKED).later(**{unit: -span for unit, span in jump.items()}).settle()
    assert stage.later(minutes=29, seconds=59).settle().gate is None
    assert stage.later(seconds=1).settle().gate is not None


def test_rollback_does_not_wait_for_the_soak() -> None:
    stage = rolling("1", policy=SOAKED).source(groups("engine:a")).settle()
    assert stage.gate is not None
    assert stage.gate.step == "complete"


def test_longer_soak_closes_the_open_gate() -> None:
    stage = rolling("1")
    stage.policy = SOAKED
    assert stage.settle().gate is None


@pytest.mark.parametrize("policy", [Policy(), steps("100%"), steps("50%", "100%")])
def test_removed_or_shortened_policy_takes_effect_after_the_rollout(policy: Policy) -> None:
    stage = rolling("1")
    stage.policy = policy
    stage.run_pass()
    assert "POLICY_FROZEN" in stage.codes
    stage.settle().through("50pct", "100pct", "complete").settle()
    assert Policy.from_json(stage.state.accepted.policy) == policy


def test_unreadable_policy_leaves_the_last_one_in_force() -> None:
    stage = rolling("1")
    stage.policy = None
    assert stage.settle().gate is not None
    assert stage.through("50pct").in_force == (2, 2, "50pct")


def test_a_spec_that_is_refused_leaves_its_rollout_going() -> None:
    stage = rolling("1")
    stage.wanted, stage.presence = None, Presence.REFUSED
    assert stage.settle().through("50pct", "100pct", "complete").image == B


def test_change_of_an_immutable_field_is_refused_and_the_rollout_continues() -> None:
    wanted = groups("engine:c")
    spec = wanted["spec"]
    assert isinstance(spec, dict)
    stage = rolling("1").source({**wanted, "spec": {**spec, "schedulerName": "other"}}).settle()
    assert stage.last is not None
    assert [problem.code for problem in stage.last.plan.problems] == ["IMMUTABLE"]
    assert stage.through("50pct").in_force == (2, 2, "50pct")


def test_editing_a_step_changes_its_gate() -> None:
    stage = rolling("1")
    before = stage.gate
    stage.policy = Policy(
        steps=(
            Step(name="1", replicas=Share(1)),
            Step(name="50pct", replicas=Share(75, percent=True)),
            SOAKED.steps[2],
        )
    )
    assert before is not None
    assert stage.settle().gate is not None
    assert stage.gate is not None
    assert (before.effect == stage.gate.effect, stage.partition) == (False, 3)


def test_merged_gate_keeps_its_effect_when_its_step_is_edited() -> None:
    stage = rolling("1").merge(settle=False)
    stage.policy = Policy(
        steps=(
            Step(name="1", replicas=Share(1)),
            Step(name="50pct", replicas=Share(75, percent=True)),
            SOAKED.steps[2],
        )
    )
    assert stage.settle().in_force == (2, 2, "50pct")


def test_inserted_step_gets_a_gate() -> None:
    stage = rolling("1")
    stage.policy = steps(1, "25%", "50%", "75%", "100%")
    stage.settle().through("50pct", "75pct", "100pct")
    assert stage.in_force == (0, 0, "100pct")


@drawn(15)
@given(
    policies=st.lists(
        st.lists(st.sampled_from([10, 25, 40, 50, 75]), unique=True, max_size=4).map(sorted), max_size=5
    )
)
def test_policy_edit_never_moves_the_partition(policies: list[list[int]]) -> None:
    stage = rolling("1", "50pct")
    for shares in policies:
        stage.policy = steps(*[f"{share}%" for share in shares], "100%")
        assert stage.settle().in_force[:2] == (2, 2)


@pytest.mark.parametrize(
    ("path", "before", "after"),
    [
        (("rolloutStrategy", "rollingUpdateConfiguration", "maxUnavailable"), 1, 3),
        (("recoveryPolicy",), "RoleRecreate", "None"),
    ],
)
def test_riskier_controls_wait_for_the_end_of_the_rollout(
    path: tuple[str, ...], before: Json, after: Json
) -> None:
    def wanted(value: Json) -> Stage:
        loose = groups(B, 4, 0, **({path[-1]: value} if len(path) > 1 else {}))
        spec = loose["spec"]
        assert isinstance(spec, dict)
        return stage.source({**loose, "spec": {**spec, **({path[0]: value} if len(path) == 1 else {})}})

    stage = rolling("1")
    wanted(after).run_pass()
    assert [note.message.partition(":")[0] for note in stage.notes] == ["/".join(path)]
    assert at(stage.settle().published, "spec", *path) in (before, None)
    stage.through("50pct", "100pct", "complete")
    assert at(stage.published, "spec", *path) == after
