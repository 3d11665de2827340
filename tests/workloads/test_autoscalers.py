"""Reading and rewriting the autoscalers of Kubernetes, KEDA and Kthena."""

import pytest
import yaml

from gitops_rollout.workloads.autoscalers import targets
from gitops_rollout.workloads.autoscalers.metric_selectors import Rename

RENAME = Rename("serving", "chat", "r0123456789-chat", ["Decode"])
SCALED_OBJECT = yaml.safe_load("""
kind: ScaledObject
metadata: {name: chat}
spec: {scaleTargetRef: {kind: ModelServing, name: chat}, idleReplicaCount: 0, minReplicaCount: 1}
""")
TWO_TARGETS = yaml.safe_load("""
kind: AutoscalingPolicy
metadata: {name: chat}
spec:
  heterogeneousTarget:
    params:
    - {target: {targetRef: {name: small}}, minReplicas: 1, maxReplicas: 4}
    - {target: {targetRef: {name: large, namespace: gpus}}, minReplicas: 2, maxReplicas: 5}
""")


@pytest.mark.parametrize(
    "query",
    [
        'sum(waiting{dynamo_namespace="serving-NAME", model="chat"})',
        'sum(waiting{dynamo_namespace=~"serving-NAME.*"})',
        "avg(waiting{pod=~'NAME-.*'}) + avg(waiting{exported_pod =~ \"^NAME-decode-.+\"})",
        'count(kube_pod_labels{label_modelserving_volcano_sh_name="NAME", app="chat"})',
        'up{"nvidia.com/dynamo-graph-deployment-name"="NAME"}',
        'up{pod=~"chat-large-.*", dynamo_namespace="serving-chatter", modelserving_volcano_sh_name="chat-2"}',
    ],
)
def test_queries_follow_the_object_and_leave_other_names_alone(query):
    assert RENAME.apply({"query": query.replace("NAME", RENAME.old)}) == {
        "query": query.replace("NAME", RENAME.new)
    }


def test_selectors_and_described_objects_follow_the_object():
    metric = """
    describedObject: {kind: ModelServing, name: NAME}
    other: {kind: Service, name: chat}
    matchLabels: {modelserving.volcano.sh/name: NAME, app: chat}
    matchExpressions: [{key: dynamo_namespace, values: [serving-NAME]}, {key: app, values: [chat]}]
    """
    old, new = (yaml.safe_load(metric.replace("NAME", name)) for name in (RENAME.old, RENAME.new))
    assert RENAME.apply(old) == new


def test_each_of_kthenas_targets_has_its_own_limits():
    small, large = targets.find_targets(TWO_TARGETS)
    assert (large.kind, large.namespace, large.minimum, large.maximum) == ("ModelServing", "gpus", 2, 5)
    changed = targets.with_target_name(targets.with_minimum(TWO_TARGETS, large, 8), large, "new")
    assert [(each.name, each.minimum) for each in targets.find_targets(changed)] == [
        (small.name, 1),
        ("new", 5),
    ]


def test_floor_keeps_keda_from_idling_and_can_be_undone():
    (target,) = targets.find_targets(SCALED_OBJECT)
    floored = targets.with_source_spec(targets.with_minimum(SCALED_OBJECT, target, 6), SCALED_OBJECT)
    assert floored["spec"] == {
        "scaleTargetRef": {"kind": "ModelServing", "name": "chat"},
        "minReplicaCount": 6,
    }
    assert targets.restore_source_spec(floored) == SCALED_OBJECT


@pytest.mark.parametrize(
    "spec",
    [None, "chat", {"scaleTargetRef": []}, {"heterogeneousTarget": {"params": [3, {"target": "chat"}]}}],
)
def test_malformed_autoscaler_has_no_target(spec):
    assert not list(targets.find_targets({"kind": "AutoscalingPolicy", "spec": spec}))
