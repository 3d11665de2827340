"""A misspelt kind, group or version is refused as the object that was meant, and is never a deletion."""

import pytest

from gitops_rollout.source.items import ItemCategory
from tests.reconcile.support.world import World
from tests.source.manifests import classify, manifest
from tests.source.source_repo import codes, key, policy, serving

KTHENA, OURS = "workload.serving.volcano.sh/v1alpha1", "gitops-rollout.io/v1alpha1"


@pytest.mark.parametrize(
    ("written", "hint"),
    [
        (f"{KTHENA} Modelserving", "kind: ModelServing"),
        (f"{KTHENA} modelserving", "kind: ModelServing"),
        (f"{KTHENA} ModelServings", "kind: ModelServing"),
        (f"{KTHENA} ModelService", "kind: ModelServing"),
        ("workloads.serving.volcano.sh/v1alpha1 ModelServing", f"apiVersion: {KTHENA}"),
        ("networking.serving.volcano.sh/v1alpha1 ModelServing", f"apiVersion: {KTHENA}"),
        ("workload.serving.volcano.sh ModelServing", f"apiVersion: {KTHENA}"),
        ("apps/v1 ModelServing", f"apiVersion: {KTHENA}"),
        ("serving.volcano.sh/v1 ModleServing", f"kind: ModelServing and apiVersion: {KTHENA}"),
        ("nvidia.com/v1alpha1 DynamoGraphDeploymnet", "kind: DynamoGraphDeployment"),
        ("nvidia.com/v1alpha1 DGD", "kind: DynamoGraphDeployment"),
        ("nvida.com/v1beta1 DynamoGraphDeployment", "apiVersion: nvidia.com/v1beta1"),
        ("dynamo.nvidia.com/v1beta1 DynamoGraphDeployment", "apiVersion: nvidia.com/v1beta1"),
        (f"{OURS} RollOutPolicy", "kind: RolloutPolicy"),
        (f"{KTHENA} RolloutPolicy", f"apiVersion: {OURS}"),
        ("gitops-rollouts.io/v1alpha1 Freeze", f"apiVersion: {OURS}"),
        ("gitops-rollout.dev/v1alpha1 RevisionRollout", f"apiVersion: {OURS}"),
        (f"{OURS} ChartRelase", "kind: ChartRelease"),
        ("v1 Configmap", "kind: ConfigMap"),
        ("v1 Secrets", "kind: Secret"),
        ("core/v1 Secret", "apiVersion: v1"),
        ("gateway.networking.k8s.io/v1beta1 HttpRoute", "kind: HTTPRoute"),
    ],
)
def test_a_near_miss_is_refused_with_the_right_spelling(written, hint):
    item = classify(manifest(*written.split()))
    (problem,) = item.problems
    assert (problem.code, item.content_digest) == ("UNKNOWN_KIND", "")
    assert problem.message.endswith(f"did you mean {hint}?")


@pytest.mark.parametrize(
    "written",
    [
        "networking.serving.volcano.sh/v1alpha1 ModelServer",
        "networking.serving.volcano.sh/v1alpha1 ModelRoute",
        f"{KTHENA} ModelBooster",
        f"{KTHENA} AutoscalingPolicy",
        "nvidia.com/v1beta1 DynamoGraphDeploymentRequest",
        "nvidia.com/v1alpha1 DynamoGraphDeploymentScalingAdapter",
        "nvidia.com/v1beta1 DynamoComponentDeployment",
        "llm-d.ai/v1alpha1 ModelService",
        "argoproj.io/v1alpha1 Rollout",
        "example.com/v1 Freeze",
        "secretsmanager.aws.upbound.io/v1beta1 Secret",
        "gateway.networking.k8s.io/v1alpha2 TCPRoute",
        "gateway.networking.k8s.io/v1 GRPCRoute",
        "policy.linkerd.io/v1beta3 HTTPRoute",
        "gateway.networking.k8s.io/v2 HTTPRoute",
        "v1 Service",
    ],
)
def test_a_real_neighbour_passes_through(written):
    spec = "spec: {modelName: chat, rules: []}\n" if written.endswith("ModelRoute") else ""
    item = classify(manifest(*written.split()) + spec)
    assert (item.category, item.problems) == (ItemCategory.OTHER, ())


def test_a_misspelt_policy_or_freeze_still_holds_its_workloads(repo):
    folder_policy = policy("slow", "{steps: [1, 100%]}", '{gitops-rollout.io/folder: "true"}')
    repo.write(
        {
            "specs/chat.yaml": serving("chat"),
            "specs/policy.yaml": folder_policy.replace("rollout.io/v1alpha1", "rollouts.io/v1alpha1"),
            "specs/stop.yaml": manifest(OURS, "Freez", "spec: {}"),
        }
    )
    source = repo.read()
    assert codes(source) == [("specs/policy.yaml", "UNKNOWN_KIND"), ("specs/stop.yaml", "UNKNOWN_KIND")]
    assert "RolloutPolicy slow (folder specs) is refused" in source.policy(key("chat")).problems[0].message
    assert (len(source.policies.freezes), len(source.passthrough)) == (1, 0)


def test_a_typo_neither_deletes_nor_publishes_anything(tmp_path):
    world = World(tmp_path)
    files = {"specs/chat.yaml": serving("chat"), "specs/notes.yaml": manifest("v1", "ConfigMap")}
    world.commit({**files, "specs/other.yaml": serving("other")})
    world.settle()
    before = world.tree()
    world.commit(
        {path: text.replace("lServing", "lserving").replace("gMap", "gmap") for path, text in files.items()}
    )
    world.settle()
    assert (world.gates(), world.tree()) == ([], before)


@pytest.mark.parametrize(
    ("written", "spec", "category"),
    [
        ("nvidia.com/v1beta1 DynamoGraph", "components: [{name: a}]", ItemCategory.REFUSED),
        ("nvidia.com/v1alpha1 GraphDeployment", "services: {a: {}}", ItemCategory.REFUSED),
        (f"{KTHENA} ModelServer", "template: {roles: [{name: a}]}", ItemCategory.REFUSED),
        (f"{KTHENA} ModelServingGroup", "template: {roles: [{name: a}]}", ItemCategory.REFUSED),
        ("nvidia.com/v1alpha1 DynamoModel", "modelName: a", ItemCategory.OTHER),
        ("apps.nvidia.com/v1alpha1 NIMPipeline", "services: [{name: a}]", ItemCategory.OTHER),
    ],
)
def test_a_workload_under_a_wrong_kind_is_recognised_by_its_spec(written, spec, category):
    item = classify(manifest(*written.split(), f"spec: {{{spec}}}"))
    expected = ["UNKNOWN_KIND"] if category is ItemCategory.REFUSED else []
    assert (item.category, [problem.code for problem in item.problems]) == (category, expected)
