"""Grove's minimum and its update budget, which newer operators read from a component's provider override."""

import pytest

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.kinds.dynamograph.kind import DynamoGraphKind
from tests.kinds.checker import KindChecker

KIND = DynamoGraphKind(operator_mode=Dynamo.GROVE)
CHECKER, PARALLEL = KindChecker(KIND), KIND.under(Strategy.PARALLEL)
FOUR = {"spec": {"minAvailable": 4}}


def graph(override, strategy="RollingRecreate", image="vllm:1.7.0", replicas=8):
    worker = {
        "name": "Decode",
        "type": "decode",
        "replicas": replicas,
        "providerOverride": {"apiVersion": "grove.io/v1alpha1", "value": override},
        "podTemplate": {"spec": {"containers": [{"name": "main", "image": image}]}},
    }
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


@pytest.mark.xfail(strict=True, reason="the whole override is a part of the revision")
def test_another_update_budget_is_no_new_revision():
    old, new = (CHECKER.accepted(graph({"rollingUpdate": {"maxUnavailable": count}})) for count in (1, 2))
    assert KIND.canonical(old.text) == KIND.canonical(new.text)
