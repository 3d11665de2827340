"""A pod template that sets one of Kthena's labels is published safely, or refused with the remedy."""

import copy
from copy import replace

import pytest

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.phases.observation.advance import is_taken_automatically
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import Fact, FactType
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.planner.strategies.parallel import creation
from gitops_rollout.planner.transitions import required_facts
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.kthena_groups import KthenaGroups
from gitops_rollout.preview.simulate.controllers.per_object import PerObjectController
from gitops_rollout.workloads.modelserving.observation.observer import SERVING_OBSERVER
from gitops_rollout.workloads.registry import exposure_of, renamed_exposure
from gitops_rollout.workloads.revisions.record import NO_INJECTION
from tests.planner.support.parallel_serving import NEW, OLD, PARALLEL, ParallelStage, image_of
from tests.planner.support.stage import OneStepStage, Stage, accepted, groups, steps
from tests.workloads.routes.kthena.files import (
    EXAMPLE,
    LABELS,
    with_constant_group,
    with_pod_labels,
    with_spec,
)
from tests.workloads.routes.kthena.source import KEY, read_source

GROUP = f"{LABELS}/group-name"


def labelled(image, replicas=4):
    value = copy.deepcopy(groups(image, replicas))
    for role in value["spec"]["template"]["roles"]:
        role["entryTemplate"]["metadata"] = {"labels": {"app": "chat", GROUP: "group-0"}}
    return value


def group_labels(stage):
    templates = {image_of(value): value["spec"]["template"]["roles"][0] for value in stage.objects}
    return {
        image: role["entryTemplate"]["metadata"]["labels"].get(GROUP) for image, role in templates.items()
    }


def canary():
    return ParallelStage(labelled(OLD), PARALLEL).settle().source(labelled(NEW)).settle().through("1")


def test_only_new_objects_lose_the_group_label():
    stage = canary()
    assert group_labels(stage) == {OLD: "group-0", NEW: None}
    assert "LABEL_SHARED" not in stage.codes
    stage.through("50pct", "100pct", "drained", "complete")
    assert (group_labels(stage), stage.gate) == ({NEW: None}, None)
    stage.source(labelled(OLD)).settle().merge()
    assert group_labels(stage) == {NEW: None, OLD: None}


@pytest.mark.parametrize(("build", "waits"), [(groups, True), (labelled, False)])
def test_completion_does_not_wait_for_pods_that_stop_only_with_their_object(build, waits):
    stage = ParallelStage(build(OLD), PARALLEL).settle().source(groups(NEW)).settle()
    stage.through("1", "50pct", "100pct", "drained")
    facts = required_facts(stage.state, stage.gate)
    assert (stage.gate.step, Fact(FactType.GONE, stage.state.stable) in facts) == ("complete", waits)


def test_v1_1_refuses_an_update_in_place_of_pods_that_it_ignores():
    old = accepted(labelled(OLD))

    def check(kind, new):
        return [problem.code for problem in kind.check_update(old.text, old.controls, accepted(new))]

    assert (check(Stage.kind, groups(NEW)), check(Stage.kind, labelled(OLD, 5))) == (["STRATEGY"], [])
    assert check(OneStepStage.kind, groups(NEW)) == []


def test_changing_the_strategy_does_not_bring_the_label_back():
    stage = canary().through("50pct", "100pct", "drained", "complete")
    for policy in (steps("100%"), PARALLEL):
        stage.policy = policy
        assert group_labels(stage.settle()) == {NEW: None}
    stage.policy = steps("100%")
    assert group_labels(stage.source(labelled("engine:c")).settle().merge()) == {"engine:c": None}


@pytest.fixture
def begun_earlier(monkeypatch):
    """A canary whose object an earlier release has published with the label."""
    with monkeypatch.context() as earlier:
        earlier.setattr(creation, "deletion_labels", lambda _: ())
        stage = canary()
    return stage.settle()


def test_abort_of_objects_that_share_the_label_waits_for_approval(begun_earlier):
    stage = begun_earlier
    assert group_labels(stage) == {OLD: "group-0", NEW: "group-0"}
    stage.run_command(Command.ABORT).later(hours=1).settle()
    assert (stage.sizes, "LABEL_SHARED" in stage.codes) == ({OLD: 4, NEW: 1}, True)
    assert stage.through("drained").sizes == {OLD: 4, NEW: 0}


def test_stable_that_shares_the_label_is_not_stopped_automatically(begun_earlier):
    policy = replace(PARALLEL, proof=Proof.CLUSTER).to_json()
    for stage, automatic in ((begun_earlier, False), (canary(), True)):
        stage.through("50pct", "100pct")
        inputs = replace(stage.plan_input(), kind=stage.kind.under(PARALLEL.strategy))
        state = replace(stage.state, accepted=replace(stage.state.accepted, policy=policy))
        builder = PlanBuilder(state, None, stage.head().history)
        assert is_taken_automatically(inputs, builder, stage.gate) is automatic


@pytest.mark.parametrize(
    ("label", "value", "warns", "refused"),
    [
        ("group-name", "group-0", True, False),
        ("name", "chat", False, True),
        ("name", "other", True, True),
        ("role", "server", False, False),
        ("role", "other", True, True),
        ("entry", "true", False, False),
        ("entry", "false", True, True),
        ("role-id", "server-0", True, False),
        ("revision", "v1", True, False),
        ("role-template-hash", "v1", True, False),
        ("rolename", "P-instance", False, False),
    ],
)
def test_each_label_is_accepted_warned_about_or_refused(label, value, warns, refused):
    source = read_source(with_pod_labels(EXAMPLE, {f"{LABELS}/{label}": value}))
    assert ("CONTROLLER_LABEL" in {warning.code for warning in source.warnings}) == warns
    assert ["Remove the label" in problem.message for problem in source.policy(KEY).problems] == [
        True
    ] * refused


def test_selectors_of_the_constant_group_lose_the_new_object():
    files = with_constant_group(EXAMPLE)
    source, selector = read_source(files), {"matchLabels": {GROUP: "group-0", "app": "chat"}}
    assert source.policy(KEY).problems == ()
    text = source.specs[KEY].text
    exposures = exposure_of(text, KEY, NO_INJECTION), renamed_exposure(text, KEY, "new-chat")
    assert [exposure.pods[0].may_match(selector) for exposure in exposures] == [True, False]
    (problem,) = read_source(with_spec(files, "server.yaml", workloadSelector=selector)).policy(KEY).problems
    assert "remove that label" in problem.message


def test_groups_are_counted_by_pod_name():
    labels = {GROUP: "group-0", f"{LABELS}/role": "decode", f"{LABELS}/role-id": "decode-0"}
    pods = [{"metadata": {"name": f"chat-{group}-decode-0-0", "labels": labels}} for group in (0, 1)]
    assert [SERVING_OBSERVER.member(pod, labelled(OLD)).replica for pod in pods] == ["chat-0", "chat-1"]


@pytest.mark.parametrize(("build", "survives"), [(groups, True), (labelled, False)])
def test_simulated_kthena_deletes_by_the_label_across_objects(build, survives):
    def objects(**sizes):
        return [
            Manifest(b"", {**build(name, size), "metadata": {"name": name}}) for name, size in sizes.items()
        ]

    controller = PerObjectController(KthenaGroups)
    controller.tick(objects(old=1, new=1))
    new = [pod.uid for pod in controller.pods if pod.graph == "new"]
    controller.tick(objects(old=0, new=1))
    assert [pod.uid for pod in controller.pods] == (new if survives else [])
