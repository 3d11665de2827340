"""Test that `diff` finds the same changes whether or not it builds the unchanged releases."""

import tarfile

import pytest

from gitops_rollout.preview.diff import changed_builds
from tests import gitrepo
from tests.cli.shell import run
from tests.cli.support.local_files import PLAIN, commit, write
from tests.programs import program
from tests.reconcile.support.specs import config, policy, serving

pytestmark = pytest.mark.slow

WORKLOAD = PLAIN.replace("name: chat", "name: {{ .Release.Name }}\n  namespace: {{ .Values.target }}") + (
    "            envFrom: [{configMapRef: {name: {{ .Release.Name }}-engine}}]\n"
)
FOLDER_POLICY = policy().replace(
    "{name: steps}", "{name: steps, annotations: {gitops-rollout.io/folder: on}}"
)


def release(name, namespace, target, chart="llm"):
    return (
        "apiVersion: gitops-rollout.io/v1alpha1\nkind: ChartRelease\n"
        f"metadata: {{name: {name}, namespace: {namespace}}}\n"
        f"spec: {{chart: /charts/{chart}, values: {{target: {target}}}}}\n"
    )


@pytest.fixture
def releases(tmp_path, monkeypatch):
    """A checkout with a release that is unrelated to every change, and with no threshold for skipping it."""
    program("helm")
    monkeypatch.setattr(changed_builds, "_FEW_BUILDS", 0)
    monkeypatch.chdir(tmp_path)
    gitrepo.git(tmp_path, "init", "--quiet")
    chart = {"Chart.yaml": "apiVersion: v2\nname: llm\nversion: 0.1.0\n", "templates/a.yaml": WORKLOAD}
    write(tmp_path / "charts/llm", chart)
    with tarfile.open(tmp_path / "charts/llm.tgz", "w:gz") as archive:
        archive.add(tmp_path / "charts/llm", "llm")
    return write(tmp_path, {"specs/other.yaml": release("other", "far", "far")})


def compare(*options):
    return run(
        "diff",
        "HEAD",
        ".",
        "--path",
        "specs",
        "--config-maps",
        "Versioned",
        "--exit-code",
        "-o",
        "json",
        *options,
    )


@pytest.mark.parametrize(
    ("namespace", "chart"),
    [("serving", "llm"), ("releases", "llm"), ("serving", "llm.tgz")],
    ids=["assembled name", "other namespace", "archive"],
)
def test_release_restarts_for_a_config_map_whose_name_it_assembles(releases, namespace, chart):
    talk = release("talk-7b", namespace, "serving", chart)
    commit(releases, {"specs/talk.yaml": talk, "specs/engine.yaml": config("talk-7b-engine", "1")})
    write(releases, {"specs/engine.yaml": config("talk-7b-engine", "2")})
    result = compare()
    assert [(found["name"], found["verdict"]) for found in result.json["workloads"]] == [
        ("talk-7b", "RESTART")
    ]
    assert (result.code, result.json["unchangedBuilds"]) == (4, 1)


def test_moved_release_gets_the_policy_of_its_new_folder(releases):
    commit(releases, {"specs/talk.yaml": release("talk", "a", "a"), "specs/slow/policy.yaml": FOLDER_POLICY})
    (releases / "specs/talk.yaml").rename(releases / "specs/slow/talk.yaml")
    assert "policy/steps" in compare().out


def test_copied_release_is_a_duplicate(releases):
    commit(releases, {"specs/talk.yaml": release("talk", "a", "a")})
    write(releases, {"specs/copy.yaml": release("talk", "a", "a")})
    assert compare().code == 3


def test_swapped_config_map_is_read_from_its_unchanged_release(releases):
    reads = serving() + "            envFrom: [{configMapRef: {name: %s}}]\n"
    chart = {"Chart.yaml": "apiVersion: v2\nname: a\nversion: 0.1.0\n", "templates/a.yaml": config("fast")}
    write(releases / "charts/engine", chart)
    files = {"specs/engine.yaml": release("engine", "serving", "serving", "engine")}
    commit(releases, {**files, "specs/chat.yaml": reads % "slow"})
    write(releases, {"specs/chat.yaml": reads % "fast"})
    result = compare()
    assert (result.json["workloads"], result.json["unchangedBuilds"]) == (
        compare("--all").json["workloads"][1:],
        1,
    )


def test_workload_restarts_for_a_config_map_that_a_patch_in_another_part_renames(tmp_path, monkeypatch):
    program("kustomize")
    monkeypatch.setattr(changed_builds, "_FEW_BUILDS", 0)
    monkeypatch.chdir(tmp_path)
    gitrepo.git(tmp_path, "init", "--quiet")
    folders = {name: config(name) for name in "abcdefg"} | {
        "engine": config("engine", "1"),
        "talk": serving("talk") + "            envFrom: [{configMapRef: {name: engine}}]\n",
    }
    files = {"specs/kustomization.yaml": f"resources: [{', '.join(folders)}]\n"}
    for name, content in folders.items():
        files |= {
            f"specs/{name}/kustomization.yaml": "resources: [a.yaml]\n",
            f"specs/{name}/a.yaml": content,
        }
    files["specs/engine/kustomization.yaml"] += "patches: [{target: {kind: ConfigMap}, path: name.yaml}]\n"
    files["specs/engine/name.yaml"] = "- {op: replace, path: /metadata/name, value: tuned}\n"
    commit(tmp_path, files)
    write(tmp_path, {"specs/engine/a.yaml": config("engine", "2")})
    assert [(found["name"], found["verdict"]) for found in compare().json["workloads"]] == [
        ("talk", "RESTART")
    ]


def test_a_root_that_lists_folders_named_after_workloads_relates_none_of_them(tmp_path, monkeypatch):
    program("kustomize")
    monkeypatch.setattr(changed_builds, "_FEW_BUILDS", 0)
    monkeypatch.chdir(tmp_path)
    gitrepo.git(tmp_path, "init", "--quiet")
    names = [f"model-{number}" for number in range(12)]
    files = {f"specs/{name}/a.yaml": serving(name) for name in names}
    files |= {f"specs/{name}/kustomization.yaml": "resources: [a.yaml]" for name in names}
    commit(tmp_path, files | {"specs/kustomization.yaml": f"resources: {names}"})
    write(tmp_path, {"specs/model-0/a.yaml": serving("model-0", image="engine:2")})
    result = compare()
    assert (result.code, result.json["unchangedBuilds"]) == (4, 3)
