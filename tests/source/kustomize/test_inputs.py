"""A kustomization that kustomize takes is accepted, and a refusal gives its reason."""

import pytest

from tests.source.kustomize.support import dump, manifest, read

pytestmark = pytest.mark.slow

SERVICE = {"service.yaml": manifest("Service", "chat")}
LABELS = manifest(
    "LabelTransformer",
    "team",
    "builtin",
    labels={"team": "ml"},
    fieldSpecs=[{"path": "metadata/labels", "create": True}],
)
LABEL_PATCH = {**manifest("Service", "chat"), "metadata": {"name": "chat", "labels": {"team": "ml"}}}
FOLDER = {"plugins/kustomization.yaml": "resources: [team.yaml]", "plugins/team.yaml": LABELS}


def patch_plugin(path):
    return manifest("PatchTransformer", "patch", "builtin", path=path)


@pytest.mark.parametrize(
    ("fields", "files"),
    [
        ({"transformers": ["team.yaml"]}, {"team.yaml": LABELS}),
        ({"transformers": [dump(LABELS)]}, {}),
        ({"transformers": ["plugins"]}, FOLDER),
        ({"transformers": ["a/p.yaml"]}, {"a/p.yaml": patch_plugin("l.yaml"), "l.yaml": LABEL_PATCH}),
        ({"patches": [{"path": "team:ml-v2.yaml"}]}, {"team:ml-v2.yaml": LABEL_PATCH}),
        ({"patchesStrategicMerge": [dump(LABEL_PATCH)]}, {}),
        (
            {
                "commonLabels": {"team": "ml"},
                "commonAnnotations": {"path": "/metrics", "files": "https://example.com"},
                "transformers": [],
                "generators": None,
                "helmCharts": [],
            },
            {},
        ),
    ],
    ids=["file", "inline", "folder", "plugin-reads-file", "colon", "one-line-patch", "empty-and-free-form"],
)
def test_valid_kustomizations_are_built(repo, fields, files):
    source = read(repo, SERVICE | files | {"kustomization.yaml": {"resources": ["service.yaml"], **fields}})
    assert (source.problems, source.warnings) == ((), ())
    (service,) = source.passthrough.values()
    assert service.value["metadata"]["labels"] == {"team": "ml"}


def test_emoji_and_line_separators_survive_in_a_literal(repo):
    kustomization = 'configMapGenerator: [{name: a, literals: ["A=👋 é \\u2028."]}]'
    (config,) = read(repo, {"kustomization.yaml": kustomization}).passthrough.values()
    assert config.value["data"] == {"A": "👋 é \u2028."}


def test_a_link_within_the_folder_is_followed(repo):
    repo.write({"specs/real/a.txt": "text"})
    repo.link("specs/a.txt", "real/a.txt")
    source = read(repo, {"kustomization.yaml": "configMapGenerator: [{name: a, files: [a.txt]}]"})
    assert [config.value["data"] for config in source.passthrough.values()] == [{"a.txt": "text"}]


@pytest.mark.parametrize(
    ("text", "files", "code", "reason"),
    [
        ("resources: [../common/a.yaml]", {"common/a.yaml": "a: 1"}, "FAILED", "only in or below"),
        ("resources: [../common]", {"common/a.yaml": "a: 1"}, "FAILED", "without a kustomization"),
        ("# nothing", {}, "FAILED", "empty"),
        ("resources: []", {"x/kustomization.yml": "resources: []"}, "FAILED", "several"),
        ("transformers: [a.yaml]", {"x/a.yaml": manifest("Exec", "a", "x/v1")}, "FORBIDDEN", "Exec is not"),
        (
            "generators: [a.yaml]",
            {"x/a.yaml": manifest("HelmChartInflationGenerator", "a", "builtin")},
            "FORBIDDEN",
            "helm",
        ),
        ("transformers: [a.yaml]", {"x/a.yaml": patch_plugin("https://example.com")}, "REMOTE", "fetched"),
        (dump({"transformers": [dump(patch_plugin("https://example.com"))]}), {}, "REMOTE", "fetched"),
        (
            "transformers: [p]",
            {"x/p/kustomization.yaml": "resources: []\npatches: [{path: a.yaml}]"},
            "FORBIDDEN",
            "cannot be checked",
        ),
    ],
)
def test_a_refusal_gives_its_reason(repo, text, files, code, reason):
    (problem,) = read(repo, files | {"x/kustomization.yaml": text}).problems[-1:]
    assert problem.code == f"KUSTOMIZE_{code}"
    assert reason in problem.message


def test_a_build_error_shows_no_value_of_a_secret(repo):
    secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData: {1: hunter2}\n"
    (problem,) = read(repo, {"kustomization.yaml": "resources: [a.yaml]", "a.yaml": secret}).problems
    assert problem.code == "KUSTOMIZE_FAILED"
    assert "hunter2" not in problem.message
