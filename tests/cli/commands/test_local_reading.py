"""Test that `validate` and `diff` read what a pass reads, and name what they cannot read."""

import io
import os
import subprocess
import sys
from contextlib import closing

import pytest

from gitops_rollout.infra.git.local_trees import CommitTree, DiskTree
from gitops_rollout.source.kustomize.runner import KustomizeRunner
from tests import gitrepo
from tests.cli.shell import run
from tests.cli.support.local_files import PLAIN, commit, settings, write
from tests.programs import program
from tests.reconcile.support.specs import config, policy, serving

pytestmark = pytest.mark.slow

BASE = {"base/chat.yaml": PLAIN, "base/kustomization.yaml": "resources: [chat.yaml]\n"}
SUBMODULE = '[submodule "shared"]\npath = specs/shared\nurl = ./shared\n'


def overlay(namespace, tag="1"):
    return f"namespace: {namespace}\nresources: [../../base]\nimages: [{{name: engine, newTag: '{tag}'}}]\n"


def codes(problems):
    return [(problem["file"], problem["code"]) for problem in problems]


def verdicts(result):
    return {workload["namespace"]: workload["verdict"] for workload in result.json["workloads"]}


@pytest.fixture
def checkout(tmp_path, monkeypatch):
    gitrepo.git(tmp_path, "init", "--quiet", "--initial-branch=main")
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.fixture
def builds(monkeypatch):
    """The kustomizations that the real kustomize has built."""
    program("kustomize")
    built, build = [], KustomizeRunner.build

    def record(self, files, file, *arguments, **options):
        built.append(file)
        return build(self, files, file, *arguments, **options)

    monkeypatch.setattr(KustomizeRunner, "build", record)
    return built


def test_files_on_disk_have_the_ids_of_their_commit(checkout):
    write(checkout, {"a/b.yaml": "1", "a.b/c": "2", "a-z": "3", "run": "4"})
    (checkout / "run").chmod(0o755)
    (checkout / "link").symlink_to("a/b.yaml")
    (checkout / "a/empty").mkdir()
    os.mkfifo(checkout / "a/pipe.yaml")
    commit(checkout, {})
    disk = DiskTree(checkout)
    with closing(CommitTree(checkout, "HEAD")) as committed:
        assert list(disk.walk("")) == list(committed.walk(""))
        assert list(disk.walk("", "a")) == list(committed.walk("", "a"))
        assert disk.tree("") == committed.tree("")


@pytest.mark.parametrize("is_checkout", [True, False])
def test_overlay_finds_its_base_and_names_it_from_here(tmp_path, monkeypatch, builds, is_checkout):
    write(tmp_path, {**BASE, "apps/prod/kustomization.yaml": overlay("prod")})
    if is_checkout:
        gitrepo.git(tmp_path, "init", "--quiet")
    monkeypatch.chdir(tmp_path / "apps")
    assert run("validate", "prod/kustomization.yaml").out == "1 workload valid, 0 problems.\n"
    write(tmp_path, {"base/chat.yaml": PLAIN.replace("replicas: 4", "replicas: -1")})
    assert [error["file"] for error in run("validate", "prod", "-o", "json").json["errors"]] == [
        "../base/chat.yaml"
    ]


def test_base_outside_the_checkout_is_refused_as_in_a_pass(tmp_path, builds):
    write(tmp_path, {**BASE, "repository/prod/kustomization.yaml": overlay("prod")})
    gitrepo.git(tmp_path / "repository", "init", "--quiet")
    result = run("validate", tmp_path / "repository/prod")
    assert (result.code, "KUSTOMIZE_REMOTE" in result.err) == (3, True)


def test_settings_in_the_current_folder_choose_paths_and_namespace(checkout):
    commit(checkout, {"gitops-rollout.yaml": settings("defaultNamespace: team"), "specs/chat.yaml": PLAIN})
    write(checkout, {"specs/chat.yaml": PLAIN.replace("engine:1", "engine:2")})
    assert run("validate", ".").out == "1 workload valid, 0 problems.\n"
    assert verdicts(run("diff", "HEAD", ".", "-o", "json")) == {"team": "RESTART"}
    assert verdicts(run("diff", "HEAD", "specs", "-n", "other", "-o", "json")) == {"other": "RESTART"}


def test_limits_and_cluster_of_the_settings_apply(checkout):
    write(checkout, {"specs/all.yaml": f"{serving(policy='p')}---\n{policy('p', '{proof: Cluster}')}"})
    assert run("validate", "specs").code == 0
    write(
        checkout,
        {"plain.yaml": settings("name: a"), "small.yaml": settings("name: a") + "limits: {documents: 1}"},
    )
    assert "POLICY_INVALID" in run("validate", "specs", "-c", "plain.yaml").err
    assert "limits.documents" in run("validate", "specs", "-c", "small.yaml").err


def test_unusable_settings_in_the_current_folder_are_named(checkout):
    write(checkout, {"gitops-rollout.yaml": "pipelines: 3\n", "specs/chat.yaml": PLAIN})
    result = run("validate", "specs")
    assert (result.code, "gitops-rollout.yaml is not used" in result.err) == (0, True)


def test_standard_input_is_compared_with_a_pipe(monkeypatch):
    secret = "---\napiVersion: v1\nkind: Secret\nmetadata: {name: key}\nstringData: {a: %s}\n"
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO((serving() + secret % "x").encode())))
    reading, writing = os.pipe()
    with open(reading, "rb"):
        with open(writing, "w") as pipe:
            pipe.write(serving(image="engine:2") + secret % "y")
        result = run("diff", "-", f"/dev/fd/{reading}", "--exit-code")
    assert (result.code, "RESTART" in result.out, "Secret/key -n default: CHANGED" in result.out) == (
        4,
        True,
        True,
    )


@pytest.mark.parametrize(
    ("content", "arguments", "code", "message"),
    [
        ("\n", ("validate", "-"), 2, "<stdin> is empty"),
        (serving(), ("diff", "-", "-"), 2, "only once"),
        (serving(replicas=-1), ("validate", "-"), 3, "<stdin> (document 1): spec.replicas"),
        ("#" * 5_000_000, ("validate", "-"), 3, "limits.fileBytes"),
        (serving(), ("diff", os.devnull, "-"), 0, "ms/chat -n serving: NEW"),
    ],
    ids=["empty", "twice", "invalid", "huge", "null"],
)
def test_unusual_standard_input(monkeypatch, content, arguments, code, message):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(content.encode())))
    result = run(*arguments)
    assert (result.code, message in result.out + result.err) == (code, True)


CHART = {
    "specs/llm/Chart.yaml": "apiVersion: v2\nname: llm\nversion: 0.1.0\n",
    "specs/llm/values.yaml": "tag: a\n",
}


@pytest.mark.parametrize(
    ("files", "edited", "unread"),
    [
        (CHART, "specs/llm/values.yaml", ("specs/llm", "CHART_SKIPPED")),
        ({"specs/talk.yaml.tpl": PLAIN}, "specs/talk.yaml.tpl", ("specs/talk.yaml.tpl", "FILE_SKIPPED")),
        ({"specs/.old/a.yaml": PLAIN}, "specs/.old/a.yaml", ("specs/.old/a.yaml", "FILE_SKIPPED")),
    ],
    ids=["chart", "template", "hidden"],
)
def test_change_to_something_unread_is_not_no_change(checkout, files, edited, unread):
    commit(checkout, {"specs/chat.yaml": serving(), "specs/README.md": PLAIN, **files})
    assert codes(run("validate", "specs", "-o", "json").json["warnings"]) == [unread]
    compare = ("diff", "HEAD", "specs", "--path", "specs", "--exit-code")
    write(checkout, {"specs/README.md": PLAIN * 2})
    same = run(*compare)
    assert (same.code, unread[1] in same.err) == (0, True)
    write(checkout, {edited: files[edited] + "more: 1\n"})
    for form in ("text", "markdown"):
        changed = run(*compare, "-o", form)
        assert (changed.code, unread[1] in changed.out, "NO_CHANGE" in changed.out) == (4, True, False)
    assert run(*compare, "-o", "json").json["notCompared"] == [unread[0]]


def test_named_chart_is_rendered_with_each_revisions_values(checkout):
    program("helm")
    template = PLAIN.replace("chat", "{{ .Release.Name }}").replace("engine:1", "engine:{{ .Values.tag }}")
    commit(checkout, {**CHART, "specs/llm/templates/a.yaml": template, "prod.yaml": "tag: b\n"})
    write(checkout, {"prod.yaml": "tag: c\n"})
    result = run(
        "diff", "HEAD", ".", "--path", "specs/llm", "-f", "prod.yaml", "--release", "talk", "-n", "prod"
    )
    assert result.out.startswith("ms/talk -n prod: RESTART")
    assert "engine:b → engine:c" in result.out
    assert run("validate", "specs/llm").out == "1 workload valid, 0 problems.\n"
    assert run("validate", "specs", "-f", "prod.yaml").code == 2


def test_change_to_an_unlisted_file_is_not_no_change(checkout, builds):
    commit(checkout, {**BASE, "base/talk.yaml": serving("talk")})
    commit(checkout, {"base/talk.yaml": serving("talk", "engine:2")})
    result = run("diff", "HEAD~1", "HEAD", "--exit-code", "-o", "json")
    assert (result.code, result.json["notCompared"]) == (4, ["HEAD:base/talk.yaml"])


def test_change_behind_a_link_to_a_folder_is_not_no_change(checkout):
    write(checkout, {"specs/chat.yaml": serving(), "shared/talk.yaml": serving("talk")})
    (checkout / "specs/more").symlink_to("../shared")
    commit(checkout, {})
    write(checkout, {"shared/talk.yaml": serving("talk", "engine:2")})
    result = run("diff", "HEAD", ".", "--path", "specs", "--exit-code", "-o", "json")
    assert (result.code, result.json["notCompared"]) == (4, ["shared"])
    assert run("validate", ".").err == ""


def test_moved_submodule_is_not_no_change(checkout):
    shared = write(checkout / "specs/shared", {"talk.yaml": serving("talk")})
    gitrepo.git(shared, "init", "--quiet")
    commit(shared, {})
    commit(checkout, {"specs/chat.yaml": serving(), ".gitmodules": SUBMODULE})
    assert run("validate", "specs").out == "1 workload valid, 0 problems.\n"
    assert run("diff", "HEAD", ".", "--exit-code").code == 0
    commit(shared, {"talk.yaml": serving("talk", "engine:2")})
    result = run("diff", "HEAD", ".", "--exit-code", "-o", "json")
    assert (result.code, codes(result.json["warnings"])) == (4, [("specs/shared", "SUBMODULE_SKIPPED")])


def test_edit_of_an_unmanaged_serving_kind_may_restart_pods(checkout):
    booster = (
        "apiVersion: workload.serving.volcano.sh/v1alpha1\nkind: ModelBooster\nmetadata: {name: chat}\n"
        "spec: {backend: {type: vLLM, workers: [{type: server, image: 'engine:1'}]}}\n"
    )
    commit(checkout, {"chat.yaml": booster})
    commit(checkout, {"chat.yaml": booster.replace("engine:1", "engine:2")})
    assert [run("diff", old, "HEAD", "--exit-code").code for old in ("HEAD", "HEAD~1")] == [0, 4]


def test_objects_that_the_pipeline_ignores_are_listed_as_such(checkout):
    commit(checkout, {"gitops-rollout.yaml": settings("others: Ignore"), "specs/a.yaml": config()})
    commit(checkout, {"specs/a.yaml": config("renamed")})
    result = run("diff", "HEAD~1", "HEAD", "--exit-code")
    assert (result.code, "REMOVED (not published: others: Ignore)" in result.out) == (0, True)


def test_output_is_the_same_under_every_hash_seed(tmp_path):
    def source(folder, fields, value):
        files = {f"{name}.yaml": serving(name, policy="p") + f"---\n{config(name, value)}" for name in "abc"}
        return write(tmp_path / folder, {**files, "policy.yaml": policy("p", fields)})

    old = source("old", "{soak: 1m}", "1")
    new = source("new", "{soak: 2m, checks: [ttft], deletion: Keep, rollbackWindow: 2}", "2")
    command = [sys.executable, "-m", "gitops_rollout", "diff", old, new, "-o", "json"]
    first, second = (
        subprocess.check_output(command, env={**os.environ, "PYTHONHASHSEED": seed}) for seed in "12"
    )
    assert (first, b"policy/soak" in first) == (second, True)


@pytest.fixture
def fleet(checkout, builds):
    """Twelve overlays of one base, each in its own namespace."""
    commit(checkout, {**BASE, **{f"specs/t{n}/kustomization.yaml": overlay(f"t{n}") for n in range(12)}})
    return checkout


def compare_with_head(*options):
    return run("diff", "HEAD", ".", "--path", "specs", "-o", "json", *options)


def test_only_the_changed_overlay_is_built(fleet, builds):
    write(fleet, {"specs/t3/kustomization.yaml": overlay("t3", "2")})
    result = compare_with_head()
    assert (verdicts(result), result.json["unchangedBuilds"]) == ({"t3": "RESTART"}, 11)
    assert builds == ["specs/t3/kustomization.yaml"] * 2
    assert len(verdicts(compare_with_head("--all"))) == 12


def test_copy_of_an_unchanged_overlay_is_a_duplicate(fleet):
    write(fleet, {"specs/copy/kustomization.yaml": overlay("t3", "2")})
    assert compare_with_head().code == 3


def test_unchanged_overlay_is_built_for_a_config_map_that_it_uses(fleet):
    reads = PLAIN + "            envFrom: [{configMapRef: {name: engine}}]\n"
    commit(fleet, {"base/chat.yaml": reads, "specs/engine.yaml": config("engine", "1", "t5")})
    write(fleet, {"specs/engine.yaml": config("engine", "2", "t5")})
    assert verdicts(compare_with_head("--config-maps", "Versioned")) == {"t5": "RESTART"}


def test_policy_of_an_unchanged_overlay_is_found(fleet):
    shared = {"specs/shared/kustomization.yaml": "resources: [p.yaml]\n", "specs/shared/p.yaml": policy()}
    commit(fleet, {**shared, "specs/talk.yaml": serving("talk", policy="steps")})
    write(fleet, {"specs/talk.yaml": serving("talk", "engine:2", policy="steps")})
    result = compare_with_head()
    assert (result.code, verdicts(result), result.json["unchangedBuilds"]) == (0, {"serving": "RESTART"}, 12)
    assert "STEPS_NOT_KEPT" in result.out
