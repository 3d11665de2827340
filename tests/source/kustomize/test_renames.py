"""References of workloads and policies follow the objects that kustomize renames."""

from dataclasses import replace

import pytest

from gitops_rollout.workloads.changes.references import find_references
from tests.source.kustomize.support import (
    beta_graph,
    dump,
    generator,
    manifest,
    model_serving,
    old_graph,
    pod_spec,
    read,
)
from tests.source.source_repo import key, kustomize_runner, policy, warning_codes
from tests.workloads.dynamograph.manifests import alpha_graph, service

pytestmark = pytest.mark.slow

POD = {
    "serviceAccountName": "runner",
    "imagePullSecrets": [{"name": "token"}, {"name": "external"}],
    "containers": [
        {
            "name": "main",
            "image": "engine:1.4.0",
            "args": ["engine"],
            "envFrom": [{"configMapRef": {"name": "engine"}}, {"secretRef": {"name": "token"}}],
            "env": [
                {"name": "A", "valueFrom": {"configMapKeyRef": {"name": "engine", "key": "LENGTH"}}},
                {"name": "B", "valueFrom": {"secretKeyRef": {"name": "token", "key": "LENGTH"}}},
            ],
        }
    ],
    "volumes": [
        {"name": "engine", "configMap": {"name": "engine"}},
        {"name": "token", "secret": {"secretName": "token"}},
        {"name": "models", "persistentVolumeClaim": {"claimName": "models"}},
        {
            "name": "all",
            "projected": {"sources": [{"configMap": {"name": "engine"}}, {"secret": {"name": "token"}}]},
        },
    ],
}
OBJECTS = [manifest("ServiceAccount", "runner"), manifest("PersistentVolumeClaim", "models")]
RENAMING = {
    "resources": ["all.yaml"],
    "namePrefix": "prod-",
    "nameSuffix": "-eu",
    "configMapGenerator": generator(),
    "secretGenerator": generator("token"),
}


def references(source):
    return {key.name: set(find_references(spec.text)) for key, spec in source.specs.items()}


def published(source):
    return {(key.kind, key.name) for key in source.passthrough}


def dangling(source):
    return [warning for warning in source.warnings if warning.code == "NAME_DANGLING"]


@pytest.mark.parametrize("workload", [model_serving, beta_graph, old_graph])
def test_every_reference_of_a_pod_follows(repo, workload):
    files = {"kustomization.yaml": RENAMING, "all.yaml": [workload(POD), *OBJECTS]}
    source = read(repo, files, secrets=True)
    assert (source.problems, dangling(source), len(source.passthrough)) == ((), [], 4)
    assert references(source) == {"prod-chat-eu": {*published(source), ("Secret", "external")}}
    (spec,) = source.specs.values()
    assert dump(spec.text).count('"engine"') == 2  # the argument and the volume's own name


def test_the_claims_of_an_old_graph_follow_unless_its_operator_creates_them(repo):
    mounts = [{"name": "models", "mountPoint": "/models"}, {"name": "cache", "mountPoint": "/cache"}]
    created = {
        "name": "cache",
        "create": True,
        "size": "1Gi",
        "storageClass": "a",
        "volumeAccessMode": "ReadWriteOnce",
    }
    graph = alpha_graph(
        {"decode": service(volumeMounts=mounts, envFromSecret="token")}, pvcs=[{"name": "models"}, created]
    )
    objects = [graph, *OBJECTS, manifest("PersistentVolumeClaim", "cache")]
    (spec,) = read(repo, {"kustomization.yaml": RENAMING, "all.yaml": objects}, secrets=True).specs.values()
    decode = spec.text["spec"]["services"]["decode"]
    assert [claim["name"] for claim in spec.text["spec"]["pvcs"]] == ["prod-models-eu", "cache"]
    assert [mount["name"] for mount in decode["volumeMounts"]] == ["prod-models-eu", "cache"]
    assert decode["envFromSecret"].startswith("prod-token-eu-")


@pytest.mark.parametrize("route", ["edge", ["HTTPRoute/edge"]])
def test_policy_documents_follow(repo, route):
    annotated = model_serving(pod_spec("external"), "coder")
    annotated["metadata"]["annotations"] = {"gitops-rollout.io/policy": "slow"}
    rollout = {"workload": "ms/chat", "policyRef": "slow", "route": route}
    objects = [
        model_serving(pod_spec("external")),
        annotated,
        manifest("HTTPRoute", "edge", "gateway.networking.k8s.io/v1"),
        manifest("RevisionRollout", "chat", "gitops-rollout.io/v1alpha1", spec=rollout),
    ]
    kustomization = {"resources": ["all.yaml", "slow.yaml"], "namePrefix": "p-", "namespace": "serving"}
    source = read(
        repo,
        {"kustomization.yaml": kustomization, "all.yaml": objects, "slow.yaml": policy("slow", "{soak: 1h}")},
    )
    followed = source.policies.revision_rollouts[key("p-chat")]
    assert (followed.policy_ref, followed.routing.route) == ("p-slow", "p-edge")
    assert source.annotations[key("p-coder")] == {"gitops-rollout.io/policy": "p-slow"}


def test_each_copy_of_a_base_gets_its_own_objects(repo):
    base = {"resources": ["all.yaml"]}
    objects = [
        model_serving(pod_spec("a-engine")),
        manifest("ConfigMap", "engine"),
        manifest("ConfigMap", "a-engine"),
    ]
    files = {
        "kustomization.yaml": {"resources": ["a", "b", "c"]},
        "base/kustomization.yaml": base,
        "base/all.yaml": objects,
        "a/kustomization.yaml": {"resources": ["../base"], "namePrefix": "a-"},
        "b/kustomization.yaml": {"resources": ["../base"], "namePrefix": "b-"},
        "c/kustomization.yaml": {"resources": ["../base"], "namespace": "other"},
    }
    assert references(read(repo, files)) == {
        "a-chat": {("ConfigMap", "a-a-engine")},
        "b-chat": {("ConfigMap", "b-a-engine")},
        "chat": {("ConfigMap", "a-engine")},
    }


def test_an_object_of_another_kind_or_namespace_is_not_meant(repo):
    files = {
        "kustomization.yaml": {"resources": ["all.yaml", "other"], "secretGenerator": generator()},
        "all.yaml": model_serving(pod_spec()),
        "other/kustomization.yaml": {"namespace": "other", "configMapGenerator": generator()},
    }
    source = read(repo, files, secrets=True)
    assert (references(source), dangling(source)) == ({"chat": {("ConfigMap", "engine")}}, [])


def test_an_ambiguous_reference_is_left_and_reported(repo):
    files = {
        "kustomization.yaml": {"resources": ["all.yaml", "a", "b"]},
        "all.yaml": model_serving(pod_spec()),
    }
    for name in "ab":
        files[f"{name}/kustomization.yaml"] = {"namePrefix": f"{name}-", "configMapGenerator": generator()}
    source = read(repo, files)
    assert references(source) == {"chat": {("ConfigMap", "engine")}}
    assert warning_codes(source) == [("specs/all.yaml", "NAME_DANGLING")]


def test_a_secret_that_is_not_published_keeps_its_written_name(repo):
    repo.write(
        {"specs/kustomization.yaml": dump(RENAMING), "specs/all.yaml": dump([model_serving(POD), *OBJECTS])}
    )
    reader = repo.reader(builder=kustomize_runner())
    source = repo.read(replace(reader, parser=replace(reader.parser, withholds_secrets=True)))
    assert ("Secret", "token") in references(source)["prod-chat-eu"]
    assert all("secrets: true" in warning.message for warning in dangling(source))
    assert len(dangling(source)) == dump(POD).count('"token"') - 1


def test_a_spec_outside_the_build_is_reported_until_the_name_exists(repo):
    files = {
        "config/kustomization.yaml": {"configMapGenerator": generator()},
        "ms.yaml": model_serving(pod_spec()),
    }
    (warning,) = dangling(read(repo, files))
    assert (warning.file, warning.path) == (
        "specs/ms.yaml",
        "spec.template.roles[0].entryTemplate.spec.containers[0].envFrom[0].configMapRef.name",
    )
    assert dangling(read(repo, {"plain.yaml": manifest("ConfigMap", "engine")})) == []


def test_references_that_cannot_follow_are_reported(repo):
    rules = [{"backendRefs": [{"name": "front"}, {"name": "front", "namespace": "other"}]}]
    objects = [
        model_serving(pod_spec("external", imagePullSecrets=[{"name": "token"}])),
        manifest("SealedSecret", "token", "bitnami.com/v1alpha1"),
        manifest("Service", "front"),
        manifest("HTTPRoute", "edge", "gateway.networking.k8s.io/v1", spec={"rules": rules}),
    ]
    source = read(
        repo, {"kustomization.yaml": {"resources": ["all.yaml"], "namePrefix": "p-"}, "all.yaml": objects}
    )
    assert [warning.path for warning in dangling(source)] == [
        "spec.rules[0].backendRefs[0].name",
        "spec.template.roles[0].entryTemplate.spec.imagePullSecrets[0].name",
    ]
