"""The planner corrects partitions and parking for the ordinals that really run."""

from copy import replace
from dataclasses import dataclass
from typing import ClassVar

import pytest

from gitops_rollout.api.policy.policy import Proof, ReplicasFrom
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.state.facts import Numbering, Observation
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from tests.planner.support.stage import Stage, groups, roles, steps

STEPS = steps(1, "50%", "100%")
PARKED = replace(STEPS, parking=True)


@dataclass
class Observed(Stage):
    numberings: tuple[Numbering, ...] = ()

    def plan_input(self, command=None):
        observation = Observation(numberings=self.numberings, stable_recorded=True)
        return replace(super().plan_input(command), observation=observation)


class Released(Observed):
    kind: ClassVar = ModelServingKind()


@pytest.mark.parametrize(
    ("ordinals", "renumbered"),
    [((0, 1, 2, 3), {}), ((0, 1, 2, 9), {}), ((0, 1, 3, 4), {WHOLE: 1}), ((4, 5, 6, 7), {WHOLE: 3})],
)
def test_only_gaps_below_the_partition_restart_stable(ordinals, renumbered):
    stage = Observed(groups("engine:a"), STEPS, numberings=(Numbering(WHOLE, ordinals),)).settle()
    stage.source(groups("engine:b")).settle()
    assert stage.last.plan.gate.renumbered == renumbered
    assert ("ORDINAL_GAPS" in stage.codes) == (stage.gate is None) == bool(renumbered)
    stage.numberings = (Numbering(WHOLE, (0, 1, 2, 3)),)
    assert stage.settle().through("1").partition == 3


def offer_with_gap():
    stage = Observed(groups("engine:a"), STEPS, numberings=(Numbering(WHOLE, (0, 2, 3, 4)),)).settle()
    return stage.source(groups("engine:b")).settle()


def test_promotion_over_gaps_needs_an_override():
    stage = offer_with_gap()
    command = Command(CommandKind.PROMOTE, step="1")
    assert "ordinals without gaps" in stage.refusal(command)
    assert stage.run_command(replace(command, override=True, reason="quiet hour")).partition == 3


def test_promotion_to_the_last_step_protects_no_gap():
    stage = offer_with_gap().run_command(Command(CommandKind.PROMOTE, step="100pct"))
    assert stage.partition == 0


def test_gap_in_mid_rollout_holds_the_next_step_but_no_abort():
    stage = Observed(groups("engine:a"), STEPS).settle()
    stage.source(groups("engine:b")).settle().through("1")
    stage.numberings = (Numbering(WHOLE, (0, 2, 3, 4), first_candidate=3),)
    assert stage.settle().gate is None
    assert stage.run_command(Command(CommandKind.ABORT)).gate is not None


def test_gaps_are_counted_against_a_partition_in_percent():
    policy = replace(steps("50%", "100%"), replicas_from=ReplicasFrom.CLUSTER)
    stage = Observed(groups("engine:a"), policy, numberings=(Numbering(WHOLE, (0, 4, 5, 6, 7, 8)),)).settle()
    assert stage.source(groups("engine:b")).settle().last.plan.gate.renumbered == {WHOLE: 2}


def test_gaps_among_the_instances_of_a_role_are_counted_in_the_worst_group():
    def manifest(image):
        return roles({"prefill": {"image": "engine:a"}, "decode": {"image": image, "replicas": 4}})

    numberings = (
        Numbering("decode", (0, 3, 4, 5)),
        Numbering("decode", (0, 2, 3, 4)),
        Numbering("prefill", (1,)),
    )
    stage = Observed(manifest("engine:a"), STEPS, numberings=numberings).settle()
    assert stage.source(manifest("engine:b")).settle().last.plan.gate.renumbered == {"decode": 2}


@pytest.mark.parametrize(("first_candidate", "partition"), [(None, 2), (3, 2), (1, 1)])
def test_rollback_lowers_its_partition_only_to_the_candidate(first_candidate, partition):
    stage = Observed(groups("engine:a"), PARKED).settle()
    stage.source(groups("engine:b")).settle().through("1", "50pct").run_command(Command(CommandKind.ABORT))
    stage.numberings = (Numbering(WHOLE, (0, 1, 2, 3), first_candidate),)
    assert stage.settle().partition == partition
    stage.numberings = ()
    assert stage.settle().partition == partition


def test_workload_published_parked_without_a_cluster_is_warned():
    stage = Stage(groups("engine:a"), PARKED)
    stage.run_pass()
    assert stage.partition == "100%"
    assert "PARKED_UNRECORDED" in stage.codes


def test_rollout_on_v1_0_ends_parking_until_it_is_asked_for_again():
    stage = Released(groups("engine:a"), PARKED).settle()
    assert (stage.partition, stage.codes) == ("100%", {"PARTITION_RESTARTS"})
    stage.source(groups("engine:b")).settle().through("all", "complete")
    assert (stage.partition, stage.codes) == (None, {"NOT_PARKED"})
    for stage.policy in (STEPS, PARKED):
        stage.settle()
    assert stage.partition == "100%"


@pytest.mark.parametrize(("ordinals", "partition"), [((0, 1, 2, 3, 4), "100%"), ((3, 4, 5, 6, 7), None)])
def test_scale_up_on_v1_0_is_published_unparked_and_parks_again_without_gaps(ordinals, partition):
    stage = Released(groups("engine:a"), replace(PARKED, proof=Proof.CLUSTER)).settle()
    stage.source(groups("engine:a", 5)).run_pass()
    assert (stage.published["spec"]["replicas"], stage.partition) == (5, None)
    stage.numberings = (Numbering(WHOLE, ordinals),)
    assert stage.settle().partition == partition
