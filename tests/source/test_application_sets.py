"""The Applications that an ApplicationSet generates."""

from contextlib import closing

import pytest
import yaml

from gitops_rollout.api.semantics.budget import Budget
from gitops_rollout.source.application_sets import NotGenerated, generate_applications
from gitops_rollout.source.go_template import render_go_template
from tests.source.source_repo import SourceRepo

FOLDERS = "{git: {directories: [{path: apps/*}, {path: apps/old, exclude: true}]}}"
SITES = "{list: {elements: [{site: east}, {site: west, spare: true}]}}"


@pytest.fixture(scope="module")
def generate(tmp_path_factory):
    with closing(SourceRepo(tmp_path_factory.mktemp("sets"))) as repo:
        files = ("apps/My_Chat/deep/app.yaml", "apps/old/a.txt", "apps/.hidden/a.txt")
        commit = repo.write(dict.fromkeys(files, "model: {size: 8}"))
        repo.repository.fetch(repo.repository.refs("refs/heads/main"))

        def run(generator, name, budget=None, **fields):
            spec = {"generators": [yaml.safe_load(generator)], "template": {"metadata": {"name": name}}}
            value = {"metadata": {"namespace": "cd"}, "spec": spec | {"goTemplate": " ." in name} | fields}
            return generate_applications(value, repo.repository, commit, "https://git.example/ours", budget)

        yield run


@pytest.mark.parametrize(
    ("generator", "name", "expected"),
    [
        (FOLDERS, "{{path[0]}}-{{ path.basenameNormalized }}-{{other}}", ["apps-my-chat-{{other}}"]),
        (FOLDERS, "{{ index .path.segments 1 | lower }}", ["my_chat"]),
        ("{git: {files: [{path: apps/*/app.yaml}]}}", "{{path.basename}}{{model.size}}", ["deep8"]),
        (
            f"{{matrix: {{generators: [{SITES}, {FOLDERS}]}}}}",
            "{{site}}{{path[0]}}",
            ["eastapps", "westapps"],
        ),
        (
            SITES[:-1] + ", selector: {matchExpressions: [{key: spare, operator: NotIn, values: ['true']}]}}",
            "{{ .site }}",
            ["east"],
        ),
    ],
)
def test_generators_name_their_applications(generate, generator, name, expected):
    assert [value["metadata"]["name"] for value in generate(generator, name)] == expected


def test_generator_replaces_the_values_of_the_template(generate):
    def with_values(**values):
        return {"spec": {"project": "a", "source": {"helm": {"valuesObject": values}}}}

    generator = {"list": {"elements": [{}], "template": with_values(cache=False)}}
    (application,) = generate(yaml.safe_dump(generator), "", template=with_values(cache=True, size=2))
    assert application["spec"] == with_values(cache=False)["spec"]


MANY = yaml.safe_dump({"list": {"elements": [{"n": str(number)} for number in range(95)]}})
SQUARE = yaml.safe_dump({"matrix": {"generators": [yaml.safe_load(MANY), yaml.safe_load(MANY)]}})
LONG = yaml.safe_dump({"list": {"elements": [{"text": "x" * 100_000, "all": [*range(1000)]}]}})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("generator", "name"),
    [
        (SQUARE, "{{ .n | indent 500000 }}"),
        (SQUARE, "x" * 100_000),
        (LONG, "{{text}}" * 20_000),
        (LONG, "{{ range .all }}{{ range $.all }}{{ range $.all }}{{ end }}{{ end }}{{ end }}"),
        (LONG, "{{ $a := .text }}" + "{{ $a = print $a $a }}" * 60 + "{{ toJson $a }}"),
    ],
    ids=["results", "literal", "placeholders", "loops", "doubling"],
)
def test_small_pieces_that_multiply_are_refused(generate, generator, name):
    with pytest.raises(NotGenerated, match="too large"):
        generate(generator, name)


@pytest.mark.slow
def test_several_sets_of_a_thousand_applications_fit_one_budget(generate):
    elements = [{"name": f"model-{number}", "size": "8", "team": "ai"} for number in range(1000)]
    values = {f"key{number}": "{{ .size }}" if number < 10 else "plain" for number in range(60)}
    template = {"metadata": {"name": "{{ .name }}"}, "spec": {"source": {"helm": {"valuesObject": values}}}}
    generator, budget = yaml.safe_dump({"list": {"elements": elements}}), Budget()
    assert [len(generate(generator, " .", budget, template=template)) for _ in range(5)] == [1000] * 5


def test_template_patch_is_applied(generate):
    east, west = generate(SITES, "{{ .site }}", templatePatch="{{ if .spare }}spec: {info: []}{{ end }}")
    assert east == {"kind": "Application", "metadata": {"name": "east", "namespace": "cd"}}
    assert west["spec"] == {"info": []}


def test_template_patch_cannot_change_the_project(generate):
    fields = {"template": {"spec": {"project": "a"}}, "templatePatch": "spec: {project: b}"}
    assert [value["spec"] for value in generate(SITES, "", **fields)] == [{"project": "a"}] * 2


@pytest.mark.parametrize(
    ("generator", "name", "reason"),
    [
        ("{clusters: {}}", "a", "generator 'clusters'"),
        ("{git: {repoURL: 'https://git.example/theirs'}}", "a", "another repository"),
        (SITES, "{{ sha1sum .site }}", "'sha1sum' is not supported"),
        (SITES, "{{ if .site }}", "if has no end"),
        (SITES, "{{ .site .site }}", "malformed"),
        (SITES, "{{ .site | indent 99999999999 }}", "too large"),
    ],
)
def test_unknown_input_is_refused_with_a_reason(generate, generator, name, reason):
    with pytest.raises(NotGenerated, match=reason):
        generate(generator, name)


@pytest.mark.parametrize(
    ("template", "expected"),
    [
        ("{{ range $k, $v := .map }} {{- $k }}={{ $v | quote }};{{ end }}", 'a="1";b="2";'),
        ('{{ if hasKey . "x" }}1{{ else if and .map (not .x) }}2{{ else }}3{{ end }}!', "2!"),
        ('{{ eq (print "a" "b") "c" "ab" }} {{ eq (print "a") "ab" }}', "true false"),
        ("{{ $v := 0 -}} {{ with .map }}{{ $v = .b }}{{ end }}{{ $v }}{{/* note */}}", "2"),
        ('{{ .x | default "d" }}{{ dig "map" "a" 7 . }}{{ .map | toYaml | nindent 1 }}', "d1\n a: 1\n b: 2"),
    ],
)
def test_go_templates(template, expected):
    assert render_go_template(template, {"map": {"b": 2, "a": 1}}) == expected
