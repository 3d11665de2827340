"""Grove's minimum and its update budget, which newer operators read from a component's provider override."""

import pytest

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.workloads.dynamograph.kind import DynamoGraphKind
from gitops_rollout.workloads.rendering.injection import Injection
from tests.workloads.checker import KindChecker
from tests.workloads.dynamograph.role_manifests import alpha, by_role

KIND = DynamoGraphKind(operator_mode=Dynamo.GROVE)
CHECKER, PARALLEL = KindChecker(KIND), KIND.under(Strategy.PARALLEL)
FOUR = {"spec": {"minAvailable": 4}}


def graph(override, strategy="RollingRecreate", image="vllm:1.7.0", replicas=8):
    worker = {
        "name": "Decode",
        "type": "decode",
        "replicas": replicas,
        "podTemplate": {"spec": {"containers": [{"name": "main", "image": image}]}},
    }
    if override is not None:
        worker["providerOverride"] = {"apiVersion": "grove.io/v1alpha1", "value": override}
    return {
        "apiVersion": "nvidia.com/v1beta1",
        "kind": "DynamoGraphDeployment",
        "metadata": {"name": "chat", "annotations": {"nvidia.com/grove-update-strategy": strategy}},
        "spec": {"components": [worker]},
    }


def test_the_minimum_in_an_override_limits_the_replicas():
    assert PARALLEL.guarantees(CHECKER.accepted(graph(FOUR)).controls).min_replicas == {"Decode": 4}
    assert CHECKER.refused(graph(FOUR, replicas=2)) == [
        ("spec.components[0].providerOverride.value", "RANGE")
    ]


@pytest.mark.parametrize(
    ("override", "strategy", "stopped"),
    [
        (FOUR, "RollingRecreate", 1),
        (FOUR, "Coherent", 4),
        ({**FOUR, "rollingUpdate": {"maxUnavailable": 6}}, "Coherent", 6),
        ({"rollingUpdate": {"maxUnavailable": 2}}, "RollingRecreate", 2),
    ],
)
def test_grove_stops_as_many_replicas_as_its_budget_allows(override, strategy, stopped):
    old, new = (CHECKER.accepted(graph(override, strategy, image)) for image in ("vllm:1.7.0", "vllm:1.7.1"))
    assert KIND.count_stopped_first(old.text, new.text, new.controls) == {"Decode": stopped}


def budget(count):
    return {"rollingUpdate": {"maxUnavailable": count}}


def render_override(text, controls):
    (worker,) = KIND.render(text, controls, Injection({}), None)["spec"]["components"]
    return worker.get("providerOverride")


@pytest.mark.parametrize(
    ("before", "after"),
    [(budget(1), budget(2)), (None, budget(2)), (budget(2), None), (FOUR, FOUR | budget(6))],
)
def test_another_update_budget_is_no_new_revision(before, after):
    old, new = (CHECKER.accepted(graph(override)) for override in (before, after))
    assert KIND.canonical(old.text) == KIND.canonical(new.text)
    impact = KIND.impact(old, new)
    assert impact.verdict is Verdict.CONTROL_ONLY
    assert [change.path for change in impact.changes] == [
        "Decode/providerOverride/value/rollingUpdate/maxUnavailable"
    ]
    (written,) = graph(after)["spec"]["components"]
    assert render_override(old.text, new.controls) == written.get("providerOverride")


def test_the_budget_of_a_v1alpha1_service_is_a_control():
    override = {
        "apiVersion": "grove.io/v1alpha1",
        "target": "PodCliqueScalingGroupConfig",
        "value": budget(2),
    }
    old, new = (CHECKER.accepted(alpha(part)) for part in (by_role(), by_role(providerOverride=override)))
    assert old.text == new.text
    services = KIND.render(old.text, new.controls, Injection({}), None)["spec"]["services"]
    assert override in [service.get("providerOverride") for service in services.values()]


def test_the_rest_of_an_override_stays_in_the_revision():
    packed = {"topologyConstraint": {"packDomain": "rack"}}
    old, new = (CHECKER.accepted(graph(override)) for override in (budget(1), packed | budget(2)))
    assert KIND.impact(old, new).verdict is Verdict.RESTART
    assert render_override(old.text, new.controls)["value"] == budget(2)


def test_stable_gets_no_override_that_fits_only_the_candidate():
    stable = CHECKER.accepted(graph(FOUR))
    assert render_override(stable.text, CHECKER.accepted(graph(budget(2))).controls)["value"] == FOUR
    multinode = graph(budget(2))
    multinode["spec"]["components"][0]["multinode"] = {"nodeCount": 2}
    multinode["spec"]["components"][0]["providerOverride"]["target"] = "PodCliqueScalingGroupConfig"
    stable = CHECKER.accepted(graph(None))
    assert "target" not in render_override(stable.text, CHECKER.accepted(multinode).controls)


@pytest.mark.parametrize(
    ("before", "after", "published"), [(2, 4, 2), (4, 2, 2), (None, 2, None), (2, None, None)]
)
def test_a_budget_only_falls_during_a_rollout(before, after, published):
    old, new, expected = (
        CHECKER.accepted(graph(count and budget(count))) for count in (before, after, published)
    )
    assert KIND.hold_loosening(old.controls, new.controls) == expected.controls
