"""A ChartRelease is replaced by what the real helm renders from its chart and values."""

import sys
from dataclasses import replace

import pytest

from gitops_rollout.source.helm.release import NamedChart
from gitops_rollout.source.helm.runner import HelmRunner, TimedOut
from tests.source.helm.charts import (
    RELEASE,
    SERVING,
    chart,
    chart_file,
    config_map,
    helm_reader,
    objects,
    pack,
    pod_template,
    release,
    render,
)
from tests.source.source_repo import codes, key, kustomize_runner, policy, warning_codes

pytestmark = pytest.mark.slow

SUBCHART = config_map("greeting: {{ .Values.greeting }}", "{{ .Chart.Name }}")


@pytest.fixture
def rendered_names(monkeypatch):
    """The names of the releases for which helm has run."""
    names, template = set(), HelmRunner.template

    def record(self, release, given):
        names.add(release.name)
        return template(self, release, given)

    monkeypatch.setattr(HelmRunner, "template", record)
    return names


def test_values_and_capabilities_reach_the_chart(repo, helm, monkeypatch):
    monkeypatch.setenv("HELM_NAMESPACE", "leaked")
    data = """\
order: {{ .Values.a }}-{{ .Values.b }}-{{ .Values.c }}-{{ .Values.d }}
release: {{ .Release.Namespace }}/{{ .Release.Name }}
kubernetes: {{ .Capabilities.KubeVersion.Version }}
dynamo: {{ .Capabilities.APIVersions.Has "nvidia.com/v1beta1" | quote }}
nested: {{ tpl .Values.nested . }}"""
    spec = """\
releaseName: llama
valuesFiles: [first.yaml, ../shared/second.yaml]
values: {d: inline, nested: "{{ .Release.Name }}"}
kubeVersion: 1.31.2
apiVersions: [nvidia.com/v1beta1]"""
    files = chart("specs/llm", "{a: chart, b: chart, c: chart, d: chart}", settings=config_map(data)) | {
        RELEASE: release(spec=spec, chart="llm", namespace="prod"),
        "specs/first.yaml": "{b: first, c: first, d: first}",
        "shared/second.yaml": "{c: second, d: second}",
        "specs/llm/templates/NOTES.txt": "Installed at {{ now }}",
        "specs/llm/templates/off.yaml": "# nothing\n---\n{{ if false }}kind: Pod{{ end }}\n",
    }
    source = render(repo, files, helm)
    assert (source.problems, source.warnings, source.partly_unreadable) == ((), (), False)
    assert objects(source)["settings"]["metadata"]["namespace"] == "prod"
    assert objects(source)["settings"]["data"] == {
        "order": "chart-first-second-inline",
        "release": "prod/llama",
        "kubernetes": "v1.31.2",
        "dynamo": "true",
        "nested": "llama",
    }


def test_dependencies_come_from_folders_archives_and_siblings(repo, helm):
    dependencies = """\
dependencies:
- {name: folder, version: 0.1.0, repository: "https://charts.example.test"}
- {name: packed, version: 0.1.0, repository: "oci://registry.example.test"}
- {name: sibling, version: 0.1.0, repository: "file://../sibling", alias: renamed}
"""
    files = chart(values="packed: {greeting: overridden}", more=dependencies)
    files |= chart("charts/llm/charts/folder", "greeting: a", settings=SUBCHART)
    files["charts/llm/charts/packed-0.1.0.tgz"] = pack(chart("packed", "greeting: b", settings=SUBCHART))
    files |= chart("charts/sibling", "greeting: c", settings=SUBCHART)

    def greetings(source):
        return {name: value["data"]["greeting"] for name, value in objects(source).items()}

    assert greetings(render(repo, files, helm)) == {"folder": "a", "packed": "overridden", "renamed": "c"}
    assert greetings(render(repo, {"charts/sibling/values.yaml": "greeting: d"}, helm))["renamed"] == "d"


def test_the_chart_itself_may_be_an_archive(repo):
    files = {"llm-0.1.0.tgz": pack(chart("llm", serving=SERVING)), RELEASE: release(chart="../llm-0.1.0.tgz")}
    assert set(render(repo, files).specs) == {key("chat")}


def test_only_the_changed_release_is_rendered_again(repo, rendered_names):
    files = chart(serving=SERVING) | {
        "specs/search.yaml": release("search", "valuesFiles: [values.yaml]"),
        "specs/values.yaml": "tag: one",
        "specs/broken.yaml": release("broken", "values: {tag: 'a: b'}"),
    }
    first = render(repo, files)
    assert (set(first.specs), first.partly_unreadable) == ({key("chat"), key("search")}, True)
    rendered_names.clear()
    second = render(repo, {"specs/values.yaml": "tag: two"})
    assert (rendered_names, codes(second)) == ({"search"}, [("specs/broken.yaml", "HELM_FAILED")])
    changed = {name for name in first.specs if first.specs.digest(name) != second.specs.digest(name)}
    assert changed == {key("search")}


def test_workloads_inherit_the_policy_of_their_release(repo):
    annotated = release().replace("serving}", "serving, annotations: {gitops-rollout.io/policy: slow}}")
    render(repo, chart(serving=SERVING) | {"specs/policy.yaml": policy("slow", "{steps: [1, 100%]}")})
    source = render(repo, {RELEASE: annotated})
    assert (source.problems, len(source.policy(key("chat")).policy.steps)) == ((), 2)


def test_evicted_content_is_rendered_again(repo):
    source = render(repo, chart(serving=SERVING))
    repo.cache.entries.clear()
    assert pod_template(source)["spec"]["containers"][0]["image"] == "engine:one"


def test_a_link_is_followed_and_its_target_is_an_input(repo):
    repo.write(chart() | {"shared/serving.yaml": SERVING})
    repo.link("charts/llm/templates/serving.yaml", "../../../shared/serving.yaml")
    assert set(render(repo, {}).specs) == {key("chat")}
    assert set(render(repo, {"shared/serving.yaml": config_map("a: b")}).specs) == set()
    repo.link("charts/llm/outside", "../../../outside")
    assert codes(render(repo, {"specs/README.md": ""})) == [(RELEASE, "OUT_OF_BOUNDS")]


def test_an_overlay_can_patch_a_release(repo):
    overlay = """\
resources: [../base]
namespace: prod
patches:
- target: {kind: ChartRelease}
  patch: "- {op: add, path: /spec/values, value: {tag: patched}}"
"""
    base = {
        "base/kustomization.yaml": "resources: [release.yaml]",
        "base/release.yaml": release(chart="../charts/llm"),
    }
    repo.write(chart(serving=SERVING) | base | {"specs/kustomization.yaml": overlay})
    reader = helm_reader(repo, builder=kustomize_runner())
    source = repo.read(reader)
    assert set(source.specs) == {key("chat", "prod")}
    assert pod_template(source)["spec"]["containers"][0]["image"] == "engine:patched"
    (build,) = reader.list_builds(source.commit)
    assert {"charts/llm", "specs/kustomization.yaml"} <= set(build.inputs)
    skipped = reader.read(source.commit, {build.key})
    assert (len(skipped.specs), skipped.warnings) == (0, ())
    repo.write({"charts/llm/values.yaml": "tag: two"})
    assert reader.list_builds(repo.read().commit)[0].key != build.key


def test_the_parts_of_an_overlay_that_cannot_reach_rendered_objects_are_named(repo):
    overlay = """\
resources: [release.yaml]
images: [{name: eng, newTag: two}, {name: engine, newTag: two}]
labels: [{pairs: {team: chat}}]
patches:
- {target: {kind: ModelServing}, patch: "- {op: replace, path: /spec/replicas, value: 4}"}
- {target: {kind: ModelServing, name: other}, patch: "- {op: replace, path: /spec/replicas, value: 4}"}
"""
    source = render(
        repo, chart(serving=SERVING) | {"specs/kustomization.yaml": overlay}, builder=kustomize_runner()
    )
    assert set(warning_codes(source)) == {("specs/kustomization.yaml", "NO_EFFECT")}
    assert sorted(warning.path for warning in source.warnings) == ["images[1]", "labels", "patches[0]"]


def test_keys_without_a_value_are_dropped_from_a_workload(repo):
    empty = SERVING.replace("metadata: {}", "metadata:\n          annotations:") + "            env:\n"
    source = render(repo, chart(serving=empty))
    assert source.problems == ()
    assert pod_template(source)["spec"]["containers"] == [{"name": "main", "image": "engine:one"}]


def test_a_subchart_outside_the_range_of_its_alias_is_refused(repo, helm):
    dependency = "dependencies: [{name: sub, version: ~0.1.0, alias: small, repository: 'file://../sub'}]"
    files = chart(values="small: {greeting: hello}", more=dependency) | chart("charts/sub", settings=SUBCHART)
    assert objects(render(repo, files, helm))["small"]["data"] == {"greeting": "hello"}
    bumped = render(repo, {"charts/sub/Chart.yaml": chart_file("sub", "0.2.0")}, helm)
    assert codes(bumped) == [(RELEASE, "HELM_FAILED")]
    assert "would ignore the alias 'small'" in bumped.problems[0].message


def test_a_pin_or_a_policy_that_applies_to_nothing_is_named(repo):
    declared = release(spec="pinnedVersions: [{name: llm, version: 0.1.0}, {name: lmm, version: 0.1.0}]")
    declared = declared.replace("serving}", "serving, annotations: {gitops-rollout.io/policy: slow}}")
    source = render(repo, chart(settings=config_map("a: b")) | {RELEASE: declared})
    assert sorted((warning.path, warning.code) for warning in source.warnings) == [
        ("metadata.annotations", "NO_EFFECT"),
        ("spec.pinnedVersions[1].name", "NO_EFFECT"),
    ]


def test_a_chart_without_a_release_is_skipped_unless_it_is_named(repo):
    repo.write(chart("specs", serving=SERVING))
    skipped = repo.read(helm_reader(repo))
    assert (len(skipped.specs), warning_codes(skipped)) == (0, [("specs", "CHART_SKIPPED")])
    assert "ChartRelease" in skipped.warnings[0].message
    options = NamedChart((("two.yaml", b"tag: two"),), "chat", "prod")
    named = repo.read(replace(helm_reader(repo), named_chart=options))
    assert (set(named.specs), named.warnings) == ({key("chat", "prod")}, ())
    assert pod_template(named)["spec"]["containers"][0]["image"] == "engine:two"


def test_without_helm_a_release_is_refused_and_is_no_deletion(repo):
    repo.write(chart(serving=SERVING) | {RELEASE: release()})
    source = repo.read()
    assert (codes(source), source.partly_unreadable) == ([(RELEASE, "HELM_MISSING")], True)


def depends_on(repository):
    return chart(more=f"dependencies: [{{name: other, version: 0.1.0, repository: '{repository}'}}]")


def with_values(text):
    return {RELEASE: release(spec="valuesFiles: [values.yaml]"), "specs/values.yaml": text}


@pytest.mark.parametrize(
    ("files", "code", "words"),
    [
        ({RELEASE: release(spec="valueFiles: []")}, "UNKNOWN_FIELD", "did you mean valuesFiles"),
        ({RELEASE: release(spec="kubeVersion: 1.30")}, "HELM_RELEASE_INVALID", "quote it"),
        ({RELEASE: release(spec="releaseName: --help")}, "HELM_RELEASE_INVALID", "spec.releaseName"),
        ({RELEASE: release(chart="oci://registry.example.test/llm")}, "HELM_REMOTE", "spec.chart"),
        ({RELEASE: release(chart="../../llm")}, "HELM_REMOTE", "spec.chart"),
        ({RELEASE: release(chart="llm")}, "HELM_NOT_FOUND", "specs/llm/Chart.yaml"),
        ({RELEASE: release(spec="valuesFiles: [gone.yaml]")}, "HELM_NOT_FOUND", "specs/gone.yaml"),
        (with_values("a: 1\na: 2"), "DUPLICATE_KEY", "specs/values.yaml"),
        (with_values("a: 1\n---\nb: 2"), "HELM_VALUES", "one mapping"),
        (with_values("a: ENC[x]\nsops: {mac: x}"), "HELM_VALUES", "encrypted"),
        (depends_on("https://charts.example.test"), "HELM_REMOTE", "helm dependency build charts/llm"),
        (depends_on("file://../../../other"), "HELM_REMOTE", "not vendored"),
        (depends_on("file://."), "LIMIT", "cycle"),
        ({"charts/llm/charts/a.tgz": "version https://git-lfs"}, "HELM_FAILED", "not a chart archive"),
        ({"charts/llm/charts/a.tgz": pack({"a/../../b": ""})}, "OUT_OF_BOUNDS", "outside its chart"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_bad_input_is_refused_before_helm_runs(repo, rendered_names, files, code, words):
    source = render(repo, chart() | files)
    assert (codes(source), source.partly_unreadable, rendered_names) == ([(RELEASE, code)], True, set())
    assert words in str(source.problems[0])


def test_an_archive_that_unpacks_to_too_much_is_refused(repo):
    source = render(repo, chart() | {"charts/llm/charts/a.tgz": pack({"a/zeros": bytes(65 * 2**20)})})
    assert codes(source) == [(RELEASE, "LIMIT")]


def test_a_chart_times_out_once_per_read_and_its_other_releases_get_their_turn(repo, monkeypatch):
    timeouts, template = [], HelmRunner.template

    def hang_for_two(self, given_release, given):
        if given_release.name == "c":
            return template(self, given_release, given)
        timeouts.append(given_release.name)
        raise TimedOut("HELM_FAILED", "helm took too long", is_transient=True)

    monkeypatch.setattr(HelmRunner, "template", hang_for_two)
    releases = {RELEASE: "---\n".join(map(release, "abc"))}
    repo.write(chart(settings=config_map("a: b", "{{ .Release.Name }}")) | releases)
    reader = helm_reader(repo)
    assert [list(objects(repo.read(reader))) for _ in range(3)] == [[], [], ["c"]]
    assert timeouts == ["a", "b", "a"]


def test_output_and_time_are_limited(repo):
    large = render(repo, chart(settings=config_map('a: {{ repeat 5000 "x" }}')), max_output_bytes=1000)
    assert codes(large) == [(RELEASE, "LIMIT")]
    endless = "{{ $all := until 9999 }}" + "{{ range $all }}" * 3 + "{{ end }}" * 3
    assert "longer than" in render(repo, chart(settings=endless), timeout=0.1).problems[0].message


@pytest.mark.parametrize(
    ("right", "wrong", "code"),
    [("name: chat", "name: Chat_1", "NAME"), ("ChartRelease", "ChartRelase", "UNKNOWN_KIND")],
)
def test_a_release_with_a_wrong_identity_gets_one_error(repo, right, wrong, code):
    files = with_values("replicas: 2")
    source = render(repo, chart() | files | {RELEASE: files[RELEASE].replace(right, wrong)})
    assert (codes(source), source.partly_unreadable) == ([(RELEASE, code)], True)


@pytest.mark.skipif(sys.platform != "linux", reason="memory is limited only on Linux")
def test_a_chart_that_needs_too_much_memory_is_refused_and_not_rendered_again(repo, rendered_names):
    greedy = chart(settings='{{ repeat 2000000000 "x" }}')
    # At the limit, Go's runtime sometimes crashes without naming the cause. The next pass then tries again.
    assert any("1024 MiB of memory" in render(repo, greedy).problems[0].message for _ in range(5))
    rendered_names.clear()
    assert (codes(render(repo, greedy)), rendered_names) == ([(RELEASE, "LIMIT")], set())
