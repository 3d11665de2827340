"""Whatever a chart does that Git alone does not determine, or that is not carried out, is named."""

import pytest

from tests.source.helm.charts import RELEASE, SERVING, chart, config_map, objects, pack, release, render
from tests.source.source_repo import codes, key, warning_codes

pytestmark = pytest.mark.slow


def hook(events):
    name = "hook-{{ randAlpha 5 | lower }}"
    return config_map("a: b", name, f"  annotations: {{helm.sh/hook: '{events}'}}\n")


def test_every_field_that_depends_on_chance_or_time_is_named(repo, helm):
    data = """\
random: {{ randAlphaNum 16 | quote }}
year: {{ printf "{%s}" (now | date "2006") | quote }}
fixed: {{ toDate "2006" "2020" | date "2006" | quote }}
indirect: {{ tpl .Values.stamp . | sha256sum | quote }}"""
    source = render(repo, chart(values="stamp: '{{ now.Year }}'", settings=config_map(data)), helm)
    assert codes(source) == [(RELEASE, "HELM_NOT_DETERMINISTIC")]
    where = "of ConfigMap settings (llm/templates/settings.yaml)"
    assert f"data.random {where}, data.year {where}, data.indirect {where}." in source.problems[0].message


@pytest.mark.parametrize(
    "expression", ["randInt 0 2", 'keys .Values.pair | join ","', 'date "2006" .Release.Time']
)
def test_output_that_two_renderings_often_agree_on_is_refused(repo, expression):
    template = config_map(f"value: {{{{ {expression} | quote }}}}")
    files = chart(values="") | {
        "charts/llm/charts/packed.tgz": pack(chart("packed", "pair: {a: 1, b: 2}", settings=template))
    }
    (problem,) = render(repo, files).problems
    assert (problem.code, "data.value of" in problem.message) == ("HELM_NOT_DETERMINISTIC", True)


def test_functions_that_do_not_reach_the_output_are_accepted(repo, helm):
    data = """\
password: {{ .Values.password | default (randAlphaNum 8) }}
sorted: {{ keys .Values | sortAlpha | join "," }}
jinja: {{ .Values.jinja | quote }}
text: {{ tpl "keys now lookup" . }}
{{- if false }}{{ lookup "v1" "Secret" "" "" }}{{ now }}{{ end }}"""
    values = "password: given\njinja: 'Today is {{ now }}'"
    source = render(repo, chart(values=values, settings=config_map(data)), helm)
    assert (source.problems, source.warnings) == ((), ())
    assert objects(source)["settings"]["data"]["jinja"] == "Today is {{ now }}"


def test_a_lookup_finds_nothing_and_is_named(repo, helm):
    template = config_map('found: {{ lookup "v1" "Secret" "a" "b" | len | quote }}')
    source = render(repo, chart(settings=template), helm)
    assert (objects(source)["settings"]["data"], warning_codes(source)) == (
        {"found": "0"},
        [(RELEASE, "HELM_LOOKUP")],
    )


def test_hooks_are_refused_until_the_release_skips_them(repo, helm):
    source = render(repo, chart(serving=SERVING, job=hook("pre-install, pre-upgrade")), helm)
    assert (codes(source), len(source.specs)) == ([(RELEASE, "HELM_HOOK")], 0)
    assert "llm/templates/job.yaml" in source.problems[0].message
    source = render(repo, {RELEASE: release(spec="hooks: skip")}, helm)
    assert (set(source.specs), objects(source), source.warnings) == ({key("chat")}, {}, ())


def test_a_chart_test_is_left_out_with_a_warning(repo):
    source = render(repo, chart(serving=SERVING, probe=hook("test")))
    assert (set(source.specs), objects(source)) == ({key("chat")}, {})
    assert warning_codes(source) == [(RELEASE, "HELM_TEST_HOOK")]


def test_objects_are_completed_as_helm_install_would(repo, helm):
    crd = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {name: a.b.test}\n"
    listed = "apiVersion: v1\nkind: List\nitems: [{apiVersion: v1, kind: Service, metadata: {name: listed}}]"
    kept = config_map("a: b", "kept", "  namespace: other\n  annotations: {helm.sh/resource-policy: keep}\n")
    files = chart(listed=listed, kept=kept) | {
        "charts/llm/crds/a.yaml": crd,
        RELEASE: release(namespace="prod"),
    }
    found = {name: value["metadata"] for name, value in objects(render(repo, files, helm)).items()}
    namespaces = {name: metadata.get("namespace") for name, metadata in found.items()}
    assert namespaces == {"a.b.test": None, "listed": "prod", "kept": "other"}
    assert found["kept"]["annotations"]["kustomize.toolkit.fluxcd.io/prune"] == "disabled"
    assert "a.b.test" not in objects(render(repo, {RELEASE: release(spec="crds: Skip")}, helm))


def test_an_error_names_the_template_and_the_cause_but_no_secret(repo, helm):
    template = '{{ fail (printf "cannot use %s or %s" .Values.hfToken (b64enc .Values.secrets.db)) }}'
    values = "values: {hfToken: made-up-one, secrets: {db: made-up-two}}"
    (problem,) = render(repo, chart(broken=template) | {RELEASE: release(spec=values)}, helm).problems
    assert (problem.file, problem.document, problem.code) == (RELEASE, 1, "HELM_FAILED")
    assert "llm/templates/broken.yaml:1" in problem.message
    assert problem.message.endswith("cannot use *** or ***")


def test_a_bad_spec_is_traced_to_its_template(repo):
    source = render(repo, chart(serving=SERVING.replace("replicas: 2", "replicas: -1")))
    (problem,) = source.refused[key("chat")]
    assert (problem.file, problem.path) == (RELEASE, "spec.replicas")
    assert "(llm/templates/serving.yaml) of release serving/chat" in problem.message


def test_a_schema_is_checked_unless_it_refers_to_other_documents(repo):
    schema = "charts/llm/values.schema.json"
    (problem,) = render(repo, chart(serving=SERVING) | {schema: '{"required": ["model"]}'}).problems
    assert (problem.code, "model" in problem.message) == ("HELM_FAILED", True)
    source = render(repo, {schema: '{"$ref": "other.json"}'})
    assert (source.problems, warning_codes(source)) == ((), [(RELEASE, "HELM_SCHEMA_UNCHECKED")])


def test_a_chart_that_renders_nothing_is_named(repo):
    assert warning_codes(render(repo, chart())) == [(RELEASE, "HELM_EMPTY")]
