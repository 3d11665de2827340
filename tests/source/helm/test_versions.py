"""A new chart version alone restarts nothing, and separates no pod from its selectors."""

import json

import pytest
import yaml

from gitops_rollout.workloads.registry import kind_of
from tests.source.helm.charts import (
    ALL_LABELS,
    BUMP,
    LABELLED_SERVING,
    POD_METADATA,
    RELEASE,
    SERVING,
    SETTINGS,
    chart,
    config_map,
    labelled_chart,
    objects,
    pod_template,
    release,
    render,
)
from tests.source.source_repo import codes, key, serving, warning_codes

DEPLOYMENT = f"""\
apiVersion: apps/v1
kind: Deployment
metadata: {{name: picker}}
spec:
  selector: {{matchLabels: {ALL_LABELS} }}
  template:
    metadata: {POD_METADATA}
    spec: {{containers: [{{name: main, image: "picker:1"}}]}}
"""


def service(selector):
    return f"apiVersion: v1\nkind: Service\nmetadata: {{name: chat}}\nspec:\n  selector: {selector}\n"


def revision_form(source):
    return source.kinds["ModelServing"].canonical(source.specs[key("chat")].text)


@pytest.mark.slow
def test_a_bump_changes_no_pod_and_no_selector_but_new_settings_do(repo, helm):
    files = labelled_chart(
        serving=LABELLED_SERVING, settings=SETTINGS, picker=DEPLOYMENT, service=service(ALL_LABELS)
    )
    before, after = render(repo, files, helm), render(repo, BUMP, helm)
    assert revision_form(before) == revision_form(after)
    assert pod_template(after)["metadata"]["labels"]["helm.sh/chart"] == "llm-0.2.0"
    assert objects(before)["picker"] == objects(after)["picker"]
    assert objects(after)["chat"]["spec"]["selector"] == {
        "app.kubernetes.io/instance": "chat",
        "app.kubernetes.io/managed-by": "Helm",
    }
    assert warning_codes(after) == [(RELEASE, "HELM_VERSION_PINNED"), (RELEASE, "SELECTOR_WIDENED")]
    resized = render(repo, {RELEASE: release(spec="values: {size: 2}")}, helm)
    assert revision_form(resized) != revision_form(after)


@pytest.mark.slow
def test_pinned_versions_keep_the_labels_of_the_installed_release(repo):
    pins = "pinnedVersions: [{name: llm, version: 0.1.0, appVersion: app-0.1.0}]"
    files = labelled_chart(settings=SETTINGS, picker=DEPLOYMENT) | BUMP | {RELEASE: release(spec=pins)}
    source = render(repo, files)
    labels = objects(source)["picker"]["spec"]["template"]["metadata"]["labels"]
    assert (labels["helm.sh/chart"], labels["app.kubernetes.io/version"]) == ("llm-0.1.0", "app-0.1.0")
    assert source.warnings == ()
    misspelt = render(repo, {RELEASE: release(spec=pins.replace("llm", "lmm"))})
    assert warning_codes(misspelt) == [(RELEASE, "HELM_VERSION_PINNED"), (RELEASE, "NO_EFFECT")]


def test_a_version_that_reaches_a_label_indirectly_is_pinned_too(repo):
    labels = '{labels: {a: "v{{ with .Chart }}{{ .Version }}{{ end }}", b: "v{{ tpl .Values.b . }}"}}'
    template = SERVING.replace("metadata: {}", f"metadata: {labels}")
    source = render(repo, chart(values='{tag: one, b: "{{ .Chart.Version }}"}', serving=template))
    assert pod_template(source)["metadata"]["labels"] == {"a": "v0.0.0", "b": "v0.0.0"}


@pytest.mark.slow
def test_a_version_in_the_settings_is_a_real_change(repo):
    files = labelled_chart(serving=LABELLED_SERVING, settings=config_map("version: {{ .Chart.Version }}"))
    before, after = render(repo, files), render(repo, BUMP)
    assert revision_form(before) != revision_form(after)
    assert warning_codes(after) == [(RELEASE, "HELM_VERSION_RESTARTS")]


def test_a_selector_of_nothing_but_the_version_is_refused(repo):
    source = render(repo, chart(service=service("{release: {{ .Chart.Version }} }")))
    assert codes(source) == [(RELEASE, "HELM_VERSION_SELECTOR")]
    assert "spec.selector.release of Service chat" in source.problems[0].message


def test_committed_output_of_helm_loses_the_version_in_selectors_too(repo):
    repo.write({"specs/service.yaml": service("{app: chat, helm.sh/chart: llm-0.2.0}")})
    source = repo.read()
    assert objects(source)["chat"]["spec"]["selector"] == {"app": "chat"}
    assert warning_codes(source) == [("specs/service.yaml", "SELECTOR_WIDENED")]


def two_roles(labels, decode_image="engine:1", env=()):
    manifest = yaml.safe_load(serving("chat"))
    (role,) = manifest["spec"]["template"]["roles"]
    manifest["spec"]["template"]["roles"] = [
        {
            **role,
            "name": name,
            "entryTemplate": {
                "metadata": {"labels": labels},
                "spec": {"containers": [{"name": "main", "image": image, "env": [*env]}]},
            },
        }
        for name, image in (("prefill", "engine:1"), ("decode", decode_image))
    ]
    return manifest


VERSION = "app.kubernetes.io/version"
FROM_HELM = {"app": "chat", "app.kubernetes.io/managed-by": "Helm"}
BY_CONTROLLER = {"modelserving.volcano.sh/name": "chat"}


@pytest.mark.parametrize(
    ("workloads", "rest", "warnings"),
    [
        ([FROM_HELM], {"app": "chat"}, ["SELECTOR_WIDENED"]),
        ([FROM_HELM], BY_CONTROLLER, ["SELECTOR_WIDENED"]),
        ([FROM_HELM], {}, ["HELM_VERSION_SELECTOR"]),
        ([FROM_HELM, FROM_HELM], {"app": "chat"}, ["HELM_VERSION_SELECTOR"]),
        ([FROM_HELM], {"app": "picker"}, []),
        ([{"app": "chat"}], {"app": "chat"}, []),
    ],
    ids=["own label", "controller's label", "nothing else", "two versions", "other pods", "not from helm"],
)
def test_a_selector_loses_the_app_version_if_the_pods_keep_theirs(repo, workloads, rest, warnings):
    selector = rest | {VERSION: "v0"}
    files = {
        "specs/service.yaml": service(json.dumps(selector)).replace("chat}", "chat, namespace: serving}", 1)
    }
    for index, labels in enumerate(workloads):
        manifest = two_roles(labels | {VERSION: f"v{index}"})
        manifest["metadata"]["name"] = f"chat-{index}"
        files[f"specs/chat-{index}.yaml"] = yaml.safe_dump(json.loads(json.dumps(manifest)))
    repo.write(files)
    source = repo.read()
    assert (source.problems, [warning.code for warning in source.warnings]) == ((), warnings)
    assert objects(source)["chat"]["spec"]["selector"] == (
        rest if "SELECTOR_WIDENED" in warnings else selector
    )


def graph(labels, decode_image="engine:1"):
    components = [
        {
            "name": name,
            "type": name,
            "podTemplate": {"spec": {"containers": [{"name": "main", "image": image}]}},
        }
        for name, image in (("frontend", "engine:1"), ("decode", decode_image))
    ]
    spec = {"labels": labels, "components": components}
    return {"apiVersion": "nvidia.com/v1beta1", "kind": "DynamoGraphDeployment", "spec": spec}


@pytest.mark.parametrize("build", [two_roles, graph])
@pytest.mark.parametrize(
    ("label", "others", "is_same"),
    [
        ("helm.sh/chart", {}, True),
        ("app.kubernetes.io/version", {"app.kubernetes.io/managed-by": "Helm"}, True),
        ("chart", {"heritage": "Helm"}, True),
        ("app.kubernetes.io/version", {}, False),
        ("tier", {"helm.sh/chart": "llm-1"}, False),
    ],
)
def test_only_version_labels_from_helm_are_outside_a_revision(build, label, others, is_same):
    old, new = (build({label: value, **others}) for value in ("1", "2"))
    assert (kind_of(old).canonical(old) == kind_of(old).canonical(new)) is is_same


def test_a_version_label_that_a_container_reads_is_part_of_the_revision():
    env = [{"name": "CHART", "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['helm.sh/chart']"}}}]
    old, new = (two_roles({"helm.sh/chart": value}, env=env) for value in ("1", "2"))
    assert kind_of(old).canonical(old) != kind_of(old).canonical(new)


def test_a_bump_that_changes_one_role_leaves_the_labels_of_the_other():
    old, new = two_roles({"helm.sh/chart": "llm-1"}), two_roles({"helm.sh/chart": "llm-2"}, "engine:2")
    prefill, decode = kind_of(old).keep_spelling([old], new)["spec"]["template"]["roles"]
    assert (prefill, decode) == (old["spec"]["template"]["roles"][0], new["spec"]["template"]["roles"][1])


def test_a_bump_that_changes_one_component_leaves_the_labels_of_the_graph():
    old, new = graph({"helm.sh/chart": "llm-1"}), graph({"helm.sh/chart": "llm-2"}, "engine:2")
    assert kind_of(old).keep_spelling([old], new) == graph({"helm.sh/chart": "llm-1"}, "engine:2")
