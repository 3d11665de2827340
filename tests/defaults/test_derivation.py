"""What each field means if it is left out."""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import load_published
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.planner.state.model import Accepted
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.derivation.derive import derive_policy
from gitops_rollout.source.derivation.subject import Subject
from tests.defaults.manifests import GRAPH, autoscaler, others, workload
from tests.reconcile.support.deployments import deployment, dump

SERVING = "ModelServing"


def derive(kind, text, *, kthena=Kthena.V1_1, has_metrics=False, **spec):
    manifests = dict.fromkeys((BEFORE, AFTER), dump(workload(kind, "a", **spec)).encode())
    names, files = dict.fromkeys(manifests, "workload.yaml"), {"others.yaml": text.encode()} if text else {}
    source = SimulatedSource(manifests, names, files, kthena, observes=True, has_metrics=has_metrics)
    merged = derive_policy(Subject(source.state(AFTER).parsed, source.key)).merged
    assert not merged.problems
    return merged


@pytest.mark.parametrize(
    ("kind", "way", "options", "strategy", "route"),
    [
        (SERVING, "ModelRoute", {}, None, "ModelRoute/chat"),
        (SERVING, "ModelRoute", {"kthena": Kthena.V1_0}, "Parallel", "ModelRoute/chat"),
        (SERVING, "Service", {}, "Parallel", "Service/chat"),
        (SERVING, "none", {}, None, None),
        ("Deployment", "HTTPRoute", {}, "Parallel", "HTTPRoute/models"),
        ("Deployment", "none", {}, "Parallel", None),
        (GRAPH, "HTTPRoute", {}, "Parallel", "HTTPRoute/models"),
    ],
)
def test_strategy_and_route(kind, way, options, strategy, route):
    fields = derive(kind, others(kind, way), **options).derivation.fields
    assert (fields.get("strategy"), fields.get("route"), fields["gate"]) == (strategy, route, "Once")
    assert len(fields["steps"]) > 1


@pytest.mark.parametrize("way", ["HTTPRoute", "ModelRoute"])
def test_settings_of_the_gateway_apply_to_the_derived_route(way):
    gateway = {"canaryHeader": {"name": "x-new", "value": "yes"}}
    derived = derive(SERVING, others(SERVING, way, gateway=gateway))
    named = derive(SERVING, others(SERVING, way, gateway=gateway, route=derived.derivation.fields["route"]))
    assert derived.policy == named.policy
    assert "x-new" in str(derived.policy.gateway)


def test_route_to_a_service_gets_no_pool():
    assert derive(SERVING, others(SERVING, "HTTPRoute")).derivation.fields["gateway"]["backend"] == "Service"


@pytest.mark.parametrize(
    ("has_metrics", "written", "names"),
    [
        (False, {}, {"probe"}),
        (True, {}, {"probe", "errors", "ttft", "itl", "answers"}),
        (True, {"checks": []}, set()),
        (True, {"checks": ["errors"]}, {"errors"}),
    ],
)
def test_checks(has_metrics, written, names):
    policy = derive(SERVING, others(SERVING, "ModelRoute", **written), has_metrics=has_metrics).policy
    assert {check.name for step in policy.steps for check in step.checks} == names


@pytest.mark.parametrize(("was", "now"), [("true", "false"), ("false", "true"), ("true", "true")])
def test_length_of_answers_is_not_compared_if_a_flag_switches_reasoning(was, now):
    def thinking(value):
        options = f'--default-chat-template-kwargs={{"enable_thinking": {value}}}'
        return deployment("vllm/vllm-openai:a", args=["--model", "chat", "--reasoning-parser=qwen3", options])

    manifests = dict.fromkeys((BEFORE, AFTER), dump(thinking(now)).encode())
    files = {"others.yaml": others("Deployment", "Service").encode()}
    names = dict.fromkeys(manifests, "workload.yaml")
    source = SimulatedSource(manifests, names, files, Kthena.V1_1, observes=True, has_metrics=True)
    subject = Subject(source.state(AFTER).parsed, source.key, cluster=ClusterFacts((thinking(was),)))
    checks = {check.name for check in derive_policy(subject).merged.policy.steps[0].checks}
    assert checks == {"probe", "errors", "ttft", "itl"} | ({"answers"} if was == now else set())


def test_checks_of_a_step_add_to_the_derived_ones():
    steps = [{"replicas": 1, "checks": [{"name": "evaluation", "external": True}]}, "100%"]
    first, last = derive(SERVING, others(SERVING, "ModelRoute", steps=steps)).policy.steps
    assert {check.name for check in first.checks} == {"probe", "evaluation"}
    assert {check.name for check in last.checks} == {"probe"}


def test_storing_a_derived_policy_keeps_its_approval():
    policy = derive(SERVING, others(SERVING, "ModelRoute"), has_metrics=True).policy.to_json()
    stored = load_published(emit(policy).encode())[0]
    assert Accepted("", {}, policy).policy_digest == Accepted("", {}, stored).policy_digest


def test_routed_groups_on_an_old_kthena_do_not_recurse():
    text = others(SERVING, "ModelRoute", capacity={"maxSurge": 0, "maxUnavailable": 1})
    assert derive(SERVING, text, kthena=Kthena.V1_0).policy.gateway is not None


def test_written_fields_win():
    written = {"route": [], "strategy": "Parallel", "gate": "Merge", "steps": ["100%"], "soak": "1m"}
    merged = derive(SERVING, others(SERVING, "ModelRoute", **written))
    assert not merged.derivation.fields.keys() & written.keys()
    assert (merged.policy.gateway, merged.policy.strategy) == (None, Strategy.PARALLEL)


@pytest.mark.parametrize(("kind", "is_scaled"), [(SERVING, True), (SERVING, False), (GRAPH, False)])
def test_only_an_autoscaler_takes_the_count(kind, is_scaled):
    fields = derive(kind, others(kind, "none", *[autoscaler(kind)] * is_scaled)).derivation.fields
    assert fields.get("replicasFrom") == ("Cluster" if is_scaled else None)


@pytest.mark.parametrize(
    ("written", "strategy", "route"),
    [({}, Strategy.PARALLEL, "ModelRoute/chat"), ({"strategy": "InPlace"}, None, None)],
)
def test_no_weight_is_derived_for_groups_that_a_scale_down_removes(written, strategy, route):
    merged = derive(SERVING, others(SERVING, "ModelRoute", autoscaler(SERVING), **written))
    assert (merged.policy.strategy, merged.derivation.fields.get("route")) == (strategy, route)
