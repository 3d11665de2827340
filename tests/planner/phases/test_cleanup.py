"""`cleanup: Deadline`: under Manual proof, unused pods and objects go without a merge."""

from dataclasses import replace
from datetime import timedelta

import pytest

from gitops_rollout.api.policy.policy import Cleanup
from gitops_rollout.planner.state.facts import ACCEPTED, LIVE, Answer, Fact, FactType, Finding, Observation
from gitops_rollout.planner.state.inputs import Presence
from tests.planner.support.graphs import GraphStage, graph, policy
from tests.planner.support.observed import NEW, OLD
from tests.planner.support.routed import step
from tests.planner.support.waiting import freeze, is_promoted, wait
from tests.prepared import built_once


@built_once
def with_all_traffic(**fields):
    stage = GraphStage(graph(OLD), policy(step("100%", name="all"), cleanup=Cleanup.DEADLINE, **fields))
    return stage.settle().through("attach").source(graph(NEW)).settle().through("all", "all-traffic")


def stable_runs(stage):
    return stage.state.graph(stage.state.stable).replicas["Decode"] > 0


@pytest.mark.parametrize(("retire_delay", "seconds"), [(0, 600), (3600, 3600)])
def test_each_gate_waits_for_its_own_deadline_and_never_opens(retire_delay, seconds):
    stage = with_all_traffic(retire_delay=retire_delay)
    stage.is_seen_synced = True
    assert stable_runs(stage.later(seconds=seconds - 1).settle())
    plan = stage.later(seconds=1).run_pass().plan
    assert (stable_runs(stage), plan.gate_from) == (False, stage.now + timedelta(minutes=10))
    assert is_promoted(stage)
    assert stage.asked[-1][0].step == "all-traffic"


def test_without_a_cluster_stable_stops_only_after_a_merge_has_confirmed_the_route():
    stage = wait(with_all_traffic())
    assert (stable_runs(stage), stage.gate.step, stage.codes) == (True, "drained", {"CLEANUP_HELD"})
    assert is_promoted(stage.merge())


@pytest.mark.parametrize(
    ("fact", "answer"),
    [
        (ACCEPTED, Answer.NO),
        *((Fact(FactType.PASSED, "ttft"), answer) for answer in (Answer.NO, Answer.UNKNOWN)),
    ],
)
def test_evidence_against_it_opens_the_gate(fact, answer):
    stage = with_all_traffic()
    plan_input, seen = (
        stage.plan_input,
        Observation({LIVE: Answer.YES, fact: answer}, findings={fact: Finding(answer)}),
    )
    stage.plan_input = lambda command: replace(plan_input(command), observation=seen)
    assert (stable_runs(wait(stage)), stage.codes) == (True, {"CLEANUP_HELD"})
    assert is_promoted(stage.through("drained"))


def test_an_object_that_is_not_seen_to_stop_stays_empty_until_the_next_merge():
    stage = with_all_traffic()
    name = stage.state.graph(stage.state.stable).name
    wait(stage).through("drained")
    for _ in ("prefill", "the object"):
        stage.later(minutes=10).run_pass()
    assert (stage.state.candidate, stage.codes, [*stage.state.orphans]) == (None, set(), [name])
    assert {component["replicas"] for component in stage.state.orphans[name]["spec"]["components"]} == {0}
    assert stage.source(graph("engine:third")).settle().through("all").state.orphans == {}


def test_stable_stays_during_a_freeze_or_while_one_could_be_missed():
    stage = with_all_traffic()
    stage.is_seen_synced = True
    freeze(stage)
    assert stable_runs(wait(stage))
    del stage.plan_input
    stage.wanted, stage.presence = None, Presence.UNSEEN
    assert stable_runs(wait(stage))


def test_an_object_that_still_has_a_pod_is_removed_with_a_warning():
    def with_picker(image):
        value = graph(image)
        picker = {**value["spec"]["components"][0], "name": "Epp", "type": "epp", "replicas": 1}
        value["spec"]["components"].append(
            picker | {"eppConfig": {"configMapRef": {"name": "epp", "key": "config"}}}
        )
        return value

    stage = GraphStage(with_picker(OLD), policy(step("100%", name="all"), cleanup=Cleanup.DEADLINE))
    stage.settle().through("attach").source(with_picker(NEW)).settle()
    wait(wait(stage.through("all", "all-traffic")).through("drained"))
    assert (stage.state.candidate, stage.state.orphans) == (None, {})
    assert "CLEANUP_UNCONFIRMED" in stage.all_codes
