"""Gates and partitions adapt to the behaviour of each Kthena version."""

from copy import replace
from typing import ClassVar

import pytest

from gitops_rollout.api.json_values import Json, Object, at, sequence
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, Policy
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.message_layout import gate_body_lines
from gitops_rollout.reconcile.rendered_plan import offered_impact
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.protocol import Kind
from tests.planner.support.stage import KEY, Stage, groups, images, role_of, roles, steps

RELEASED = ModelServingKind()
STEPS = steps(1, "50%", "100%")
TWO: dict[str, Object] = {
    "prefill": {"image": "engine:a", "replicas": 2},
    "decode": {"image": "engine:a", "replicas": 4},
}


class Released(Stage):
    """A workload with no Kthena version set, so that v1.0 is assumed."""

    kind: ClassVar[Kind] = RELEASED


def start_rollout(stage: Stage, *gates: str) -> Stage:
    """Start rolling out engine:b, and merge these gates."""
    return stage.settle().source(groups("engine:b")).settle().through(*gates)


def by_role(image: str = "engine:a", **decode: Json) -> Object:
    return roles({**TWO, "decode": {**TWO["decode"], "image": image, **decode}})


def gate_body(stage: Stage) -> str:
    """Return the body of the open gate."""
    assert stage.last is not None
    plan = stage.last.plan
    assert plan.gate is not None
    impact = offered_impact(stage.kind, KEY, plan)
    context = GateContext(
        plan.state, impact, plan.gate.revision, "ms/chat -n serving", stage.kind, plan.pruned_history
    )
    return "\n".join(gate_body_lines(KEY, context, plan.gate))


def role_order(stage: Stage) -> list[Json]:
    return [at(role, "name") for role in sequence(at(stage.published, "spec", "template", "roles"))]


def test_release_without_stable_ordinals_gets_one_gate_at_partition_0() -> None:
    stage = start_rollout(Released(groups("engine:a"), STEPS))
    assert (stage.gate and stage.gate.step, stage.codes) == ("all", {"STEPS_NOT_KEPT"})
    assert stage.merge().in_force == (0, 0, "all")
    assert stage.through("complete").partition is None


def test_single_gate_explains_restarts_and_how_to_set_the_kthena_version() -> None:
    body = gate_body(start_rollout(Released(groups("engine:a"), STEPS)))
    assert "4 pods restart, at most 1 group unavailable at once (maxUnavailable)" in body
    assert "- every unprotected group moves to" in body
    assert "No Kthena version is set" in body
    assert "--kthena" in body


def test_single_gate_is_followed_by_the_soak() -> None:
    policy = steps(1, "50%", "100%", soak=60)
    stage = Released(groups("engine:a"), policy)
    assert start_rollout(stage, "all").gate is None
    assert stage.later(minutes=2).settle().gate is not None


def test_changing_the_kthena_version_invalidates_the_open_gate() -> None:
    stage = start_rollout(Stage(groups("engine:a"), STEPS), "1")
    late = Released(groups("engine:b"), STEPS, now=stage.now, line=stage.line)
    late.line.commit(stage.gate_changes)
    late.settle()
    assert (late.in_force, late.gate and late.gate.step) == ((3, 2, "1"), "all")


def test_single_gate_respects_the_source_partition() -> None:
    stage = Released(groups("engine:a", floor=2), STEPS).settle()
    stage.source(groups("engine:b", floor=2)).settle().through("all")
    assert stage.in_force == (2, 2, "all")


@pytest.mark.parametrize("stage", [Released, Stage])
def test_rollback_drops_the_partition(stage: type[Stage]) -> None:
    back = start_rollout(stage(groups("engine:a"), STEPS)).merge().source(groups("engine:a")).settle()
    assert (back.image, back.partition, back.gate and back.gate.step) == ("engine:a", None, "complete")


def test_last_rollback_gate_shows_how_to_list_candidate_pods() -> None:
    stage = start_rollout(Stage(groups("engine:a"), STEPS), "1").source(groups("engine:a")).settle()
    label = f"gitops-rollout.io/revision={stage.revision('engine:b')}"
    assert f"kubectl get pods -n serving -l modelserving.volcano.sh/name=chat,{label}" in gate_body(stage)


def test_complete_gate_shows_how_to_list_outdated_pods() -> None:
    stage = start_rollout(Stage(groups("engine:a"), STEPS), "1", "50pct", "100pct")
    assert f"gitops-rollout.io/revision!={stage.revision('engine:b')}`" in gate_body(stage)


def role_by_role() -> Stage:
    """Return a rollout by role in which half of decode runs engine:b."""
    stage = Stage(by_role(), STEPS).settle().source(by_role("engine:b")).settle()
    return stage.through("1", "50pct")


def test_rollback_by_role_publishes_stable_as_it_was_written() -> None:
    stage = role_by_role().source(by_role()).settle()
    assert (role_order(stage), images(stage.published)["decode"]) == (["prefill", "decode"], "engine:a")
    assert role_of(stage.published, "decode").get("partition") is None


def test_single_role_rolls_out_in_steps() -> None:
    alone: dict[str, Object] = {"decode": {"image": "engine:a", "replicas": 4}}
    stage = Stage(roles(alone), STEPS).settle()
    stage.source(roles({"decode": {**alone["decode"], "image": "engine:b"}})).settle()
    assert stage.gate.step == "1"


def test_more_groups_wait_for_the_end_of_a_rollout_by_role() -> None:
    stage, more = role_by_role(), {**by_role("engine:b", replicas=6)}
    more = {**more, "spec": {**more["spec"], "replicas": 3}}  # type: ignore[dict-item]
    stage.source(more).settle()
    assert (at(stage.published, "spec", "replicas"), role_of(stage.published, "decode")["replicas"]) == (2, 6)
    assert "CONTROLS_HELD" in stage.codes or stage.run_pass().plan.notes
    stage.through("100pct", "complete").settle()
    assert (at(stage.published, "spec", "replicas"), role_of(stage.published, "decode")["replicas"]) == (3, 6)


def test_release_without_role_partitions_never_gets_one() -> None:
    stage = Released(by_role(), STEPS).settle().source(by_role("engine:b")).settle().through("all")
    assert (images(stage.published)["decode"], role_of(stage.published, "decode").get("partition")) == (
        "engine:b",
        None,
    )
    assert [problem.code for problem in RELEASED.check(by_role(partition=2), "serving").problems] == [
        "STRATEGY"
    ]


def test_a_partition_that_restarts_groups_is_warned_of() -> None:
    spec = RELEASED.check(groups("engine:a", floor=2), "serving").spec
    assert spec is not None
    assert [warning.code for warning in spec.warnings] == ["PARTITION_RESTARTS"]


def test_gate_counts_instances_over_all_groups_and_warns_if_none_stays_ready() -> None:
    stage = role_by_role()
    assert "decode: ordinals 0 to 1 move" in gate_body(stage)
    assert "in all 2 groups at once: 4 instances" in gate_body(stage)
    single = Stage(by_role(replicas=1), STEPS).settle().source(by_role("engine:b", replicas=1)).settle()
    assert ("NONE_READY" in single.codes, "WARN NONE_READY" in gate_body(single)) == (True, True)


def test_gate_names_the_right_ordinals_after_scaling() -> None:
    stage = (
        start_rollout(Stage(groups("engine:a"), STEPS), "1", "50pct").source(groups("engine:b", 6)).settle()
    )
    assert "ordinals 0 to 1 and ordinals 2 to 5 (unless already updated) move" in gate_body(stage)
    assert "ordinals 0 to 1 and ordinal 2 (unless already updated)" in gate_body(
        stage.source(groups("engine:b", 3)).settle()
    )


PARKED = replace(STEPS, parking=True)


def test_first_gate_lifts_parking_and_completion_restores_it() -> None:
    stage = Stage(groups("engine:a"), PARKED).settle()
    assert stage.partition == "100%"
    stage.source(groups("engine:b")).settle()
    assert "the parking partition of 100% is lifted" in gate_body(stage)
    assert stage.through("1").partition == 3
    assert stage.through("50pct", "100pct", "complete").partition == "100%"


def test_parked_workload_keeps_its_partition_during_a_rollback() -> None:
    """Groups that never left stable may still have a hash from before a controller upgrade."""
    stage = start_rollout(Stage(groups("engine:a"), PARKED), "1").source(groups("engine:a")).settle()
    assert stage.partition == 3
    assert stage.through("complete").partition == "100%"


def test_parking_round_trips_and_is_off_by_default() -> None:
    assert Policy.from_json(PARKED.to_json()) == PARKED
    assert BUILT_IN_POLICY.to_json()["parking"] is False
