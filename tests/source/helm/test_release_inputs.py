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
