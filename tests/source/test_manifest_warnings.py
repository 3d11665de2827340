"""What Flux, Argo CD or Helm did with a manifest, and what a manifest asks for in vain, gets a warning."""

import json

import pytest

from gitops_rollout.api.config_maps import ConfigMapStatus
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.source.classify.classification import ParseOptions, classify_document
from gitops_rollout.source.config_maps import classify_config_map
from gitops_rollout.source.items import ItemCategory
from gitops_rollout.workloads.registry import KINDS
from tests.project.checkout import ROOT
from tests.source.manifests import classify, graph, manifest, warnings_of
from tests.source.source_repo import policy, serving

CONTAINER = "spec.template.roles[0].entryTemplate.spec.containers[0]"
FLUX = ("kustomize.toolkit.fluxcd.io/v1", "Kustomization")
RELEASE = ("helm.toolkit.fluxcd.io/v2", "HelmRelease")
APPLICATION = ("argoproj.io/v1alpha1", "Application")
POLICY = "gitops-rollout.io/policy: slow"


def with_field(line):
    return f"{serving('chat')}            {line}\n"


def annotated(annotations):
    return serving("chat", extra=f"  annotations: {{{annotations}}}\n")


def config_map(data, annotations=""):
    return manifest("v1", "ConfigMap", f"data: {data}", annotations)


@pytest.mark.parametrize(
    ("text", "path", "shown"),
    [
        (serving("chat", image="engine:${TAG}"), f"{CONTAINER}.image", "${TAG}"),
        (serving("chat", image="engine:${tag:=hush}"), f"{CONTAINER}.image", "${tag…}"),
        (serving("chat", image="$IMAGE"), f"{CONTAINER}.image", "$IMAGE"),
        (serving("chat", image="engine:$(TAG)"), f"{CONTAINER}.image", "$(TAG)"),
        (serving("chat", image="<registry>/engine"), f"{CONTAINER}.image", "<registry>"),
        (with_field("args: [--model, '${MODEL}']"), f"{CONTAINER}.args[1]", "${MODEL}"),
        (with_field("command: [run.sh, '${MODEL}']"), f"{CONTAINER}.command[1]", "${MODEL}"),
        (with_field("command: [engine, -c, '${FILE}']"), f"{CONTAINER}.command[2]", "${FILE}"),
        (
            with_field("env: [{name: A, value: '<path:kv/a#b>'}]"),
            f"{CONTAINER}.env[0].value",
            "<path:kv/a#b>",
        ),
        (graph("command: [python3], args: ['${M}']"), "spec.components[0].podTemplate", "${M}"),
        (annotated("example.com/role: 'arn:${ACCOUNT}'"), "metadata.annotations", "${ACCOUNT}"),
        (config_map("{MODEL: '${model}'}"), "data.MODEL", "${model}"),
        (config_map('{engine.yaml: "a: 1\\nmodel: ${MODEL}\\n"}'), "data[engine.yaml]", "${MODEL}"),
        (config_map('{run.sh: "set -e\\necho $${HOME}\\n"}'), "data[run.sh]", "$${HOME}"),
    ],
    ids=lambda value: value if len(value) < 16 else "",
)
def test_a_placeholder_that_nothing_fills_is_named(text, path, shown):
    item = classify(text)
    (warning,) = item.warnings
    assert (item.problems, warning.code) == ((), "PLACEHOLDER")
    assert warning.path.startswith(path)
    assert f"`{shown}`" in warning.message


@pytest.mark.parametrize(
    "text",
    [
        with_field("command: [/bin/bash, -ec, 'exec engine ${MODEL:-a} $PORT']"),
        with_field("args: [-c, 'exec engine ${MODEL}']"),
        with_field("args: ['$(MODEL)', '$${LITERAL}', '<think>']"),
        with_field("env: [{name: A, value: 'pa$WORD $(B)'}]"),
        with_field("readinessProbe: {exec: {command: [sh, -c, 'curl localhost:${PORT}']}}"),
        graph("args: ['python3 -m engine ${MODEL}']"),
        annotated("example.com/target: '${host}'"),
        config_map('{run.sh: "set -e\\nengine ${MODEL}\\n", board.json: \'{"a": "${DS}"}\'}'),
        config_map("{MODEL: '${MODEL}'}", "kustomize.toolkit.fluxcd.io/substitute: disabled"),
        manifest("example.com/v1", "Monitor", "spec: {replacement: '${name}', target: '${1}'}"),
    ],
    ids=range(10),
)
def test_variables_of_a_shell_or_of_kubernetes_are_left_alone(text):
    item = classify(text)
    assert (item.problems, item.warnings) == ((), ())


def test_a_placeholder_in_a_secret_is_not_shown():
    (warning,) = classify(manifest("v1", "Secret", "stringData: {a: 'x${hush}'}"), secrets=True).warnings
    assert (warning.code, warning.path) == ("PLACEHOLDER", "stringData.a")
    assert "hush" not in warning.message


@pytest.mark.parametrize(
    "text",
    [
        serving("chat").replace("replicas: 2", "replicas: ${N}"),
        with_field("resources: {limits: {nvidia.com/gpu: '${N}'}}"),
        with_field("resources: {limits: {memory: '${N}Gi'}}"),
        with_field("ports: [{containerPort: '${N}'}]"),
        policy("slow", "{soak: '${N}'}"),
    ],
    ids=["replicas", "gpu", "memory", "port", "policy"],
)
def test_a_placeholder_in_a_typed_field_is_given_as_the_cause(text):
    item = classify(text)
    assert item.warnings == ()
    assert {problem.message.partition(",")[0] for problem in item.problems} == {"holds `${N}`"}


@pytest.mark.parametrize(
    ("annotation", "on_workload", "on_job"),
    [
        ("argocd.argoproj.io/hook: PreSync", "HOOK_IGNORED", "HOOK_IGNORED"),
        ("helm.sh/hook: 'pre-install,pre-upgrade'", "HOOK_IGNORED", "HOOK_IGNORED"),
        ("argocd.argoproj.io/sync-wave: '-1'", "HOOK_IGNORED", "HOOK_IGNORED"),
        ("argocd.argoproj.io/sync-wave: '0'", "", ""),
        ("argocd.argoproj.io/hook: Skip", "SYNC_OPTION_UNSAFE", "HOOK_IGNORED"),
        ("argocd.argoproj.io/sync-options: 'Validate=false, Replace=true'", "SYNC_OPTION_UNSAFE", ""),
        ("argocd.argoproj.io/sync-options: 'Replace=false,ServerSideApply=true'", "", ""),
        ("kustomize.toolkit.fluxcd.io/force: Enabled", "SYNC_OPTION_UNSAFE", ""),
        ("kustomize.toolkit.fluxcd.io/ssa: IfNotPresent", "SYNC_OPTION_UNSAFE", ""),
        ("kustomize.toolkit.fluxcd.io/reconcile: disabled", "SYNC_OPTION_UNSAFE", ""),
    ],
)
def test_sync_annotations_are_judged_by_the_kind_that_has_them(annotation, on_workload, on_job):
    assert warnings_of(annotated(annotation)) == on_workload.split()
    assert warnings_of(manifest("batch/v1", "Job", "", annotation)) == on_job.split()


def test_objects_that_another_tool_applies_keep_their_hooks_and_variables():
    job = manifest("batch/v1", "Job", "spec: {image: '${A}'}", "helm.sh/hook: pre-install")
    assert warnings_of(job) == ["HOOK_IGNORED", "PLACEHOLDER"]
    assert warnings_of(job, publishes_passthrough=False) == []


@pytest.mark.parametrize(
    ("kind", "spec", "code", "fields"),
    [
        (
            FLUX,
            "{path: a, postBuild: {substitute: {}}, targetNamespace: a}",
            "OVERRIDE",
            "postBuild, targetNamespace",
        ),
        (FLUX, "{path: apps, decryption: {provider: sops}}", "OVERRIDE", "decryption"),
        (FLUX, "{path: ./rollouts/_capacity, force: true, decryption: {a: b}}", "SYNC", "with force,"),
        (FLUX, "{path: rollouts/_traffic, dependsOn: [{name: capacity}]}", "SYNC", "dependsOn"),
        (RELEASE, "{postRenderers: [{}]}", "OVERRIDE", "postRenderers"),
        (
            RELEASE,
            "{values: {a: b}, chart: {spec: {sourceRef: {kind: GitRepository}}}}",
            "OVERRIDE",
            "values",
        ),
        (APPLICATION, "{sources: [{path: apps, kustomize: {images: [a]}}]}", "OVERRIDE", "source.kustomize"),
        (
            APPLICATION,
            "{source: {path: r/a/b/traffic}, ignoreDifferences: [{}]}",
            "SYNC",
            "ignoreDifferences",
        ),
    ],
)
def test_the_edits_of_a_sync_object_are_named(kind, spec, code, fields):
    (warning,) = classify(manifest(*kind, f"spec: {spec}")).warnings
    assert warning.code.startswith(code)
    assert fields in warning.message


@pytest.mark.parametrize(
    ("kind", "spec"),
    [
        (FLUX, "{path: apps, prune: true, dependsOn: [{name: a}]}"),
        (FLUX, "{path: apps/prod/traffic, dependsOn: [{name: a}]}"),
        (FLUX, "{path: ./apps/prod/capacity, force: true}"),
        (RELEASE, "{values: {a: b}, chart: {spec: {sourceRef: {kind: HelmRepository}}}}"),
        (APPLICATION, "{source: {chart: redis, helm: {values: a}}, destination: {namespace: a}}"),
    ],
)
def test_a_sync_object_that_edits_no_source_file_gets_no_warning(kind, spec):
    assert warnings_of(manifest(*kind, f"spec: {spec}")) == []


def test_the_shipped_sync_objects_get_no_warning():
    files = [file for tool in ("flux", "argocd") for file in (ROOT / "deploy" / tool).rglob("*.yaml")]
    documents = [document for file in files for document in load(file.read_bytes(), Limits())]
    items = [classify_document(document, "a.yaml", ParseOptions(KINDS))[0] for document in documents]
    assert {"Kustomization", "ApplicationSet"} <= {item.kind for item in items}
    assert [warning for item in items for warning in item.warnings] == []


@pytest.mark.parametrize(
    ("kind", "annotation", "codes"),
    [
        ("workload.serving.volcano.sh/v1alpha1 ModelBooster", "", ["UNMANAGED_KIND"]),
        ("workload.serving.volcano.sh/v1alpha1 ModelBooster", POLICY, ["UNMANAGED_KIND", "POLICY_IGNORED"]),
        ("example.com/v1 ModelServing", "", ["UNMANAGED_KIND"]),
        ("rollouts.io/v1alpha1 Freeze", "", ["UNMANAGED_KIND"]),
        ("example.com/v1 Freeze", "", []),
        ("serving.kserve.io/v1beta1 InferenceService", POLICY, ["POLICY_IGNORED"]),
        ("apps/v1 Deployment", POLICY, ["POLICY_IGNORED"]),
        ("apps/v1 Deployment", "", []),
    ],
)
def test_an_object_that_is_not_rolled_out_is_named_and_published(kind, annotation, codes):
    text = manifest(*kind.split(), "", annotation)
    assert (classify(text).category, warnings_of(text)) == (ItemCategory.OTHER, codes)


def test_a_policy_annotation_on_a_whole_build_is_reported_only_where_pods_run():
    assert warnings_of(manifest("v1", "Service", "spec: {}", POLICY), built=True) == []
    deployment = manifest("apps/v1", "Deployment", "spec: {template: {spec: {containers: []}}}", POLICY)
    assert warnings_of(deployment, built=True) == ["POLICY_IGNORED"]


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (annotated("gitops-rollout.io/polcy: slow"), "did you mean the annotation gitops-rollout.io/policy"),
        (
            annotated("gitops-rollouts.io/policy: slow"),
            "did you mean the annotation gitops-rollout.io/policy",
        ),
        (annotated("gitops-rollout/movedFrom: ms/a"), "gitops-rollout.io/moved-from?"),
        (annotated("gitops-rollout.io/steps: '1,100%'"), "belong in a RolloutPolicy"),
        (annotated("gitops-rollout.io/moved-from: old"), "such as ms/old"),
        (annotated("gitops-rollout.io/versioned: 'false'"), "only on a ConfigMap"),
        (annotated("gitops-rollout.io/folder: 'true'"), "only on a RolloutPolicy"),
        (serving("chat", extra=f"  labels: {{{POLICY}}}\n"), "metadata.annotations of the workload"),
        (
            serving("chat").replace(
                "Template:\n", f"Template:\n        metadata: {{annotations: {{{POLICY}}}}}\n"
            ),
            "metadata.annotations of the workload",
        ),
        (config_map("{}", "gitops-rollout.io/versioned: 'never'"), 'write "false"'),
        (config_map("{}", "gitops-rollout.io/versioned: false"), "quote it"),
    ],
    ids=range(11),
)
def test_an_annotation_of_ours_that_is_not_read_is_named(text, words):
    (warning,) = classify(text).warnings
    assert warning.code == "ANNOTATION_IGNORED"
    assert words in warning.message


def test_annotations_that_are_read_or_generated_get_no_warning():
    ours = f"{POLICY}, gitops-rollout.io/moved-from: ms/old, gitops-rollout.io/seq: '3'"
    assert warnings_of(annotated(ours)) == []
    assert warnings_of(config_map("{}", "gitops-rollout.io/versioned: 'False'")) == []
    assert warnings_of(manifest("v1", "Service", "spec: {selector: {gitops-rollout.io/revision: a}}")) == []


@pytest.mark.parametrize(
    ("name", "content", "is_named"),
    [
        ("engine.yaml", "model: ${MODEL}  # from the cluster", True),
        ("engine.yaml", "models:\n- ${MODEL}", True),
        ("engine.json", '{"model": "${MODEL}"}', True),
        ("engine.json", '{"size":${SIZE}}', True),
        ("engine.yaml", "run:\n- echo ${HOME}", False),
        ("latency.json", '{"datasource": "${DS_PROMETHEUS}", "panels": []}', False),
    ],
)
def test_a_variable_in_an_engine_file_is_named(name, content, is_named):
    text = manifest("v1", "ConfigMap", f"data: {json.dumps({name: content})}")
    assert warnings_of(text) == ["PLACEHOLDER"] * is_named


@pytest.mark.parametrize("variable", ["<path:models/hub#token>", "$ARGOCD_ENV_MODEL", "${ARGOCD_ENV_MODEL}"])
def test_a_plugin_variable_is_named_even_in_a_shell(variable):
    assert "PLACEHOLDER" in warnings_of(graph(f"command: [bash, -c], args: ['serve {variable}']"))


def test_an_image_updater_is_named_unless_it_writes_to_the_source():
    def updater(spec):
        return manifest("argocd-image-updater.argoproj.io/v1alpha1", "ImageUpdater", f"spec: {spec}")

    assert warnings_of(updater("{}")) == ["OVERRIDE_IGNORED"]
    assert warnings_of(updater("{writeBackConfig: {gitConfig: {writeBackTarget: kustomization}}}")) == []


def test_the_namespace_of_a_chart_from_a_registry_is_not_named():
    spec = "spec: {targetNamespace: certificates, chart: {spec: {sourceRef: {kind: HelmRepository}}}}"
    assert warnings_of(manifest("helm.toolkit.fluxcd.io/v2", "HelmRelease", spec)) == []


@pytest.mark.parametrize(("word", "opts_out"), [("No", True), ("off", True), ("FALSE", True), ("yes", False)])
def test_the_versioned_annotation_takes_every_boolean_spelling(word, opts_out):
    written = config_map("{}", f"gitops-rollout.io/versioned: '{word}'")
    (document,) = load(written.encode(), Limits())
    assert (classify_config_map(document.value).status is ConfigMapStatus.UNVERSIONED) == opts_out
    assert warnings_of(written) == []
