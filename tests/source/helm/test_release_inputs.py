"""What a release gives its chart besides values files: the text of files, and the APIs that it sees."""

import pytest

from tests.source.helm.charts import RELEASE, chart, config_map, objects, release, render

pytestmark = pytest.mark.slow

API = "monitoring.coreos.com/v1"
HAS = ".Capabilities.APIVersions.Has"


def monitored(condition):
    monitor = f"apiVersion: {API}\nkind: PodMonitor\nmetadata: {{name: chat}}\n"
    return chart(
        values=f"monitor: true\napi: {API}\n",
        settings=config_map("a: b"),
        monitor=f"{{{{ if and .Values.monitor {condition} }}}}\n{monitor}{{{{ end }}}}",
    )


@pytest.mark.parametrize(
    "condition",
    [f'({HAS} "{API}/PodMonitor")', f"({HAS} .Values.api)", f'({HAS} "keda.sh/v1alpha1") ({HAS} "{API}")'],
)
def test_object_that_needs_an_unlisted_api_is_named(repo, condition):
    (warning,) = render(repo, monitored(condition)).warnings
    assert (warning.code, warning.file) == ("HELM_API_MISSING", RELEASE)
    assert "PodMonitor chat" in warning.message
    assert API in warning.message


@pytest.mark.parametrize("spec", [f"apiVersions: [{API}]", "values: {monitor: false}"])
def test_either_remedy_ends_the_warning(repo, spec):
    source = render(repo, monitored(f'({HAS} "{API}")') | {RELEASE: release(spec=spec)})
    assert (source.problems, source.warnings) == ((), ())


BUDGET = f"""\
apiVersion: policy/{{{{ ternary "v1" "v1beta1" ({HAS} "policy/v1/PodDisruptionBudget") }}}}
kind: PodDisruptionBudget
metadata: {{name: budget}}
{{{{ if {HAS} "batch/v1/CronJob" }}}}
---
{{apiVersion: batch/v1, kind: CronJob, metadata: {{name: warm}} }}
{{{{ end }}}}
"""


def test_chart_sees_the_built_in_kinds_of_its_kubernetes_version(repo, helm):
    source = render(repo, chart(main=BUDGET), helm)
    assert (objects(source)["budget"]["apiVersion"], "warm" in objects(source)) == ("policy/v1", True)
    assert source.warnings == ()
    assert "warm" not in objects(render(repo, {RELEASE: release(spec="kubeVersion: 1.20.0")}, helm))


@pytest.mark.parametrize("api", ["scheduling.volcano.sh/v1beta1", "apps/v1/Deployment"])
def test_pod_field_behind_a_test_is_named_and_no_upgrade_restarts_the_pods(repo, api):
    pods = f'{{ {{{{ if {HAS} "{api}" }}}}schedulerName: volcano{{{{ end }}}} }}'
    template = "apiVersion: apps/v1\nkind: StatefulSet\nmetadata: {name: cache}\n"
    template += f"spec:\n  template:\n    spec: {pods}"
    source = render(repo, chart(main=template))
    (warning,) = source.warnings
    assert "changes spec.template.spec of StatefulSet cache" in warning.message
    assert api in warning.message
    assert objects(source)["cache"]["spec"]["template"]["spec"] == {}
    listed = render(repo, {RELEASE: release(spec=f"apiVersions: [{api}]")})
    assert objects(listed)["cache"]["spec"]["template"]["spec"] == {"schedulerName": "volcano"}


def test_object_that_the_built_in_kinds_would_remove_stays_with_a_warning(repo):
    template = f'{{{{ if not ({HAS} "v1/Pod") }}}}\n{config_map("a: b")}{{{{ end }}}}'
    source = render(repo, chart(main=template))
    (warning,) = source.warnings
    assert ("settings" in objects(source), "adds ConfigMap settings" in warning.message) == (True, True)


def test_empty_keys_are_dropped_from_custom_resources_but_not_from_values(repo):
    template = (
        "apiVersion: example.com/v1\nkind: Monitor\nmetadata: {name: monitor}\n"
        "spec: {endpoints: [{port: a, relabelings: null}], values: {limits: null}}\n---\n"
    )
    found = objects(render(repo, chart(main=template + config_map("empty:"))))
    assert found["monitor"]["spec"] == {"endpoints": [{"port": "a"}], "values": {"limits": None}}
    assert found["settings"]["data"] == {"empty": None}


def with_file(text, name=r"files[0].engine\.yaml", path="engine.yaml"):
    spec = f"values: {{files: [{{engine.yaml: old}}]}}\nfileValues: [{{name: '{name}', path: '{path}'}}]"
    settings = config_map('a: {{ tpl (index .Values.files 0 "engine.yaml") . | toJson }}')
    return chart(settings=settings) | {RELEASE: release(spec=spec), "specs/engine.yaml": text}


def test_value_follows_the_text_of_its_file(repo, helm):
    for text in ("batch: 8 # é\r\n", "apiVersion: a.b/v1\nkind: EngineConfig\n", "not: [yaml"):
        source = render(repo, with_file(text), helm)
        assert (objects(source)["settings"]["data"], source.problems, source.warnings) == (
            {"a": text},
            (),
            (),
        )


@pytest.mark.parametrize(
    ("files", "code"),
    [
        (with_file("", path="missing.yaml"), "HELM_NOT_FOUND"),
        (with_file("", path="../../engine.yaml"), "HELM_REMOTE"),
        (with_file("", name="a=other.yaml,b"), "HELM_RELEASE_INVALID"),
        (with_file("a: ENC[AES256_GCM,data:AA==,type:str]"), "HELM_VALUES"),
        (with_file('{{ now | date "2006" }}'), "HELM_NOT_DETERMINISTIC"),
    ],
)
def test_unusable_file_value_refuses_the_release(repo, files, code):
    assert [problem.code for problem in render(repo, files).problems] == [code]
