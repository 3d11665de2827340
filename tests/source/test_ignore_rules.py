"""A rule that ignores differences holds a hand-over only if the output would reset that field."""

import pytest

from gitops_rollout.source.lint.manifests.ignore_rules import ignores_replicas
from gitops_rollout.source.lint.manifests.sync_fields import Scope, classify_fields
from tests.setup.manifests import deployment, service

CHAT = deployment()
PATHS = {"paths": ["/spec/replicas"]}


def application(**rule):
    spec = {"syncPolicy": {"automated": {"prune": True}}, "ignoreDifferences": [rule]}
    return {"kind": "Application", "spec": spec}


def holds(owner, scaled=()):
    return bool(classify_fields(owner, Scope([CHAT, service()], _scaled=scaled)))


@pytest.mark.parametrize(
    "owner",
    [
        application(kind="Deployment", name="chat", jsonPointers=["/spec/replicas"]),
        application(kind="*", jqPathExpressions=[".spec.replicas"]),
        application(kind="Deployment", jqPathExpressions=['.spec["replicas"]']),
        application(kind="Deployment", managedFieldsManagers=["kube-controller-manager"]),
        {"kind": "Kustomization", "spec": {"ignore": [PATHS]}},
        {
            "kind": "HelmRelease",
            "spec": {"driftDetection": {"ignore": [PATHS | {"target": {"name": "c.*"}}]}},
        },
    ],
)
def test_ignored_replicas_hold_only_while_git_decides_the_count(owner):
    assert ignores_replicas(owner, CHAT)
    assert (holds(owner), holds(owner, [CHAT])) == (True, False)


@pytest.mark.parametrize(
    ("rule", "is_held"),
    [
        ({"kind": "Deployment", "name": "cha", "jsonPointers": ["/spec/replicas"]}, False),
        ({"kind": "Deployment", "namespace": "shop", "jsonPointers": ["/spec/replicas"]}, False),
        ({"kind": "Service", "jsonPointers": ["/spec/clusterIP"]}, False),
        ({"kind": "Service", "jqPathExpressions": [".spec.ports[].nodePort"]}, False),
        ({"kind": "Service", "jsonPointers": ["/spec/ports/0/port"]}, True),
        ({"kind": "Service", "jqPathExpressions": [".spec.clusterIP, .spec.selector"]}, True),
        ({"kind": "Service", "managedFieldsManagers": ["somebody"]}, True),
    ],
)
def test_other_rules_hold_if_the_output_may_have_their_field(rule, is_held):
    assert not ignores_replicas(application(**rule), CHAT)
    assert holds(application(**rule), [CHAT]) is is_held


def test_inline_patch_with_several_documents_holds_only_for_its_own_objects():
    def patching(*names):
        patch = "---\n".join(f"kind: Deployment\nmetadata: {{name: {name}}}\n" for name in names)
        return {"kind": "Kustomization", "spec": {"patches": [{"patch": patch}]}}

    assert (holds(patching("shop", "blog")), holds(patching("shop", "chat"))) == (False, True)
