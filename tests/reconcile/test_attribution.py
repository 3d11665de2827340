"""Gates, status and history name the commit and the author of a change, not the source's newest."""

from copy import replace

import pytest

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.api.errors import Refused
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.report.workload_view import view_of
from gitops_rollout.service.history.events import read_events
from gitops_rollout.service.history.output_history import fetch_output_history
from gitops_rollout.source import change_search
from gitops_rollout.source.reader import SourceReader
from tests import gitrepo
from tests.programs import program
from tests.reconcile.support.authors import commit_as, reading_notes
from tests.reconcile.support.specs import config, policy, routed, serving
from tests.reconcile.support.world import World, key

pytestmark = pytest.mark.slow

CHAT = "specs/chat.yaml"
NEW = serving(image="engine:2")
README = {"README.md": "words"}


@pytest.fixture
def world(tmp_path):
    return World(tmp_path)


def publish(world, files):
    commit_as(world, "first", files)
    world.poll()


def last_event(world, name="chat"):
    with world.open() as runner:
        return next(read_events(fetch_output_history(runner), key(name).namespace, name))


def gate_text(world, name="chat"):
    return gitrepo.git(world.output, "log", "-1", "--format=%B", world.gate(name))


def assert_names(world, who, commit, name="chat"):
    report = next(report for report in world.poll().workloads if report.key == key(name))
    change = view_of(report, world.now).change
    assert (change.commit, change.subject) == (commit, who)
    assert f"commit {commit[:10]}), written by `{who}`" in gate_text(world, name)
    assert last_event(world, name).who == f"{who} <{who}@example.test> (source)"


def test_later_edits_that_keep_the_revision_do_not_count(world):
    publish(world, {CHAT: f"{serving()}---\n{serving('code')}"})
    chat = commit_as(world, "ana", {CHAT: f"{NEW}---\n{serving('code')}"})
    both = f"{NEW}---\n{serving('code', 'engine:3')}"
    code = commit_as(world, "bob", {CHAT: both})
    commit_as(world, "breaker", {CHAT: "{"})
    commit_as(world, "commenter", {CHAT: f"# Models\n{both}"})
    commit_as(world, "mover", {CHAT: None, "specs/all.yaml": both.replace("replicas: 4", "replicas: 6")})
    assert_names(world, "ana", chat)
    assert_names(world, "bob", code, "code")


def test_a_base_and_a_shared_kustomization_count_for_their_workloads(world):
    world.settings = replace(world.settings, kustomize=str(program("kubectl")))
    overlay = "resources: [../base]\nimages: [{name: coder, newTag: '%d'}]"
    base = {"base/kustomization.yaml": "resources: [chat.yaml, code.yaml]", "base/chat.yaml": serving()}
    publish(
        world, {**base, "base/code.yaml": serving("code", "coder:1"), "specs/kustomization.yaml": overlay % 1}
    )
    chat = commit_as(world, "ana", {"base/chat.yaml": NEW})
    code = commit_as(world, "bob", {"specs/kustomization.yaml": overlay % 2})
    assert_names(world, "ana", chat)
    assert_names(world, "bob", code, "code")


def test_only_helm_values_that_reach_the_pods_count(world):
    world.settings = replace(world.settings, helm=str(program("helm")))
    files = {
        "chart/Chart.yaml": "{apiVersion: v2, name: llm, version: 0.1.0}",
        "chart/templates/chat.yaml": serving(image="engine:{{ .Values.tag }}"),
        "values.yaml": "tag: 1",
        CHAT: "apiVersion: gitops-rollout.io/v1alpha1\nkind: ChartRelease\n"
        "metadata: {name: chat, namespace: serving}\nspec: {chart: /chart, valuesFiles: [/values.yaml]}",
    }
    publish(world, files)
    commit = commit_as(world, "ana", {"values.yaml": "tag: 2"})
    commit_as(world, "other", {"values.yaml": "tag: 2\nunused: true"})
    assert_names(world, "ana", commit)


@pytest.mark.parametrize(("mode", "who"), [("Versioned", "bob"), ("Unversioned", "ana")])
def test_a_config_map_counts_if_it_is_versioned(world, mode, who):
    world.configure(config_maps=ConfigMapMode(mode))
    publish(world, {CHAT: reading_notes(), "specs/notes.yaml": config()})
    commits = {
        "ana": commit_as(world, "ana", {CHAT: reading_notes("engine:2")}),
        "bob": commit_as(world, "bob", {"specs/notes.yaml": config(value="two")}),
    }
    commit_as(world, "other", {"specs/notes.yaml": "# Notes\n" + config(value="two")})
    assert_names(world, who, commits[who])


def test_a_merge_names_the_authors_and_one_pass_groups_its_gates(world):
    world.configure(gate_group=True)
    publish(world, {f"specs/{name}.yaml": serving(name) for name in ("chat", "code", "search")})
    gitrepo.point(world.source, "side", gitrepo.head(world.source))
    commit = commit_as(world, "ana", {CHAT: NEW}, "side")
    commit_as(world, "bob", {"specs/code.yaml": serving("code", "engine:2")}, "side")
    gitrepo.merge(world.source, "main", "side")
    head = commit_as(world, "cy", {"specs/search.yaml": serving("search", "engine:2")})
    assert_names(world, "ana", commit)
    (group,) = (branch for branch in world.refs() if head[:10] in branch)
    assert world.log(group)[0].startswith("3 workloads")


def test_a_revert_is_no_retry_and_a_returning_revision_names_its_new_commit(world):
    publish(world, {CHAT: serving()})
    publish(world, {CHAT: NEW})
    world.poll(Command.ABORT)
    publish(world, {CHAT: serving()})
    assert last_event(world).what.startswith("the source is reverted to stable")
    commit = commit_as(world, "bob", {CHAT: NEW})
    commit_as(world, "other", README)
    world.poll()
    assert last_event(world).who == "bob <bob@example.test> (source)"
    world.poll(Command.RETRY)  # the very revision that was aborted needs it
    assert f"commit {commit[:10]}), written by `bob`" in gate_text(world)


def test_history_names_who_added_scaled_reconfigured_and_removed(world):
    files = {f"specs/{name}.yaml": serving(name) for name in ("scaler", "remover", "a", "b")}
    publish(world, {**files, CHAT: serving("tuner", policy="steps"), "specs/steps.yaml": policy()})
    changes = {
        "adder": {"specs/adder.yaml": serving("adder")},
        "scaler": {"specs/scaler.yaml": serving("scaler", replicas=6)},
        "tuner": {"specs/steps.yaml": policy(spec="{steps: [2, 100%]}")},
        "remover": {"specs/remover.yaml": None},
    }
    for who, change in changes.items():
        commit_as(world, who, change)
    publish(world, README)
    assert [last_event(world, name).who.split()[0] for name in changes] == [*changes]


def test_the_routes_of_a_first_pass_share_a_gate(world):
    world.configure(gate_group=True)
    for name in ("chat", "code"):
        route = routed(name).replace("chat.example", f"{name}.example")
        head = commit_as(world, name, {f"specs/{name}.yaml": f"{serving(name)}---\n{route}"})
    world.settle()
    (group,) = (branch for branch in world.refs() if head[:10] in branch)
    assert world.log(group)[0].startswith("2 workloads")


@pytest.mark.parametrize("updates_branch", [False, True])
def test_a_merge_of_two_changes_names_that_of_the_pull_request(world, updates_branch):
    publish(world, {CHAT: serving()})
    gitrepo.point(world.source, "side", gitrepo.head(world.source))
    commit = commit_as(world, "ana", {CHAT: NEW}, "side")
    publish(world, {CHAT: serving().replace("  containers:", "  hostIPC: true\n          containers:")})
    if updates_branch:
        gitrepo.merge(world.source, "side", "main")
    gitrepo.merge(world.source, "main", "side")
    assert_names(world, "ana", commit)


def test_a_file_that_stays_broken_does_not_prolong_the_search(world, monkeypatch):
    monkeypatch.setattr(change_search, "_MAX_COMMITS", 1)
    publish(world, {"specs/code.yaml": serving("code")})
    publish(world, {"specs/notes.yaml": config() + "{"})
    commit_as(world, "ana", {CHAT: serving()})
    world.poll()
    assert last_event(world).who.startswith("ana ")


def test_an_old_build_that_hangs_ends_the_search(world, monkeypatch):
    monkeypatch.setattr(change_search, "_MAX_SECONDS", 0.2)
    hanging = world.folder / "kustomize"
    hanging.write_text("#!/bin/sh\nexec /bin/sleep 60\n")
    hanging.chmod(0o755)
    world.settings = replace(world.settings, kustomize=str(hanging))
    commit_as(world, "ana", {CHAT: serving(), "specs/kustomization.yaml": "resources: [chat.yaml]"})
    publish(world, {"specs/kustomization.yaml": None})
    assert last_event(world).who == "unknown (source)"


def test_a_hydrated_source_names_the_author_of_the_dry_commit(world):
    publish(world, {CHAT: serving()})
    publish(
        world, {CHAT: NEW, "hydrator.metadata": f'{{"drySha": "{"a" * 40}", "author": "Grace <g@x.test>"}}'}
    )
    assert "written by `Grace`" in gate_text(world)


def test_a_squash_is_the_change(world):
    publish(world, {CHAT: serving()})
    gitrepo.point(world.source, "side", gitrepo.head(world.source))
    commit_as(world, "ana", {CHAT: NEW}, "side")
    squash = gitrepo.squash(world.source, "main", "side", "Update the engine")
    publish(world, README)
    assert f"commit {squash[:10]}), written by `Ada`: `Update the engine`" in gate_text(world)


def test_a_rewritten_source_is_searched_as_it_is_now(world):
    publish(world, {CHAT: serving()})
    gitrepo.point(world.source, "main", None)
    commit = commit_as(world, "ana", {CHAT: NEW})
    commit_as(world, "other", README)
    assert_names(world, "ana", commit)


def test_a_change_beyond_the_limit_names_nobody(world, monkeypatch):
    monkeypatch.setattr(change_search, "_MAX_COMMITS", 1)
    publish(world, {CHAT: serving()})
    commit_as(world, "ana", {CHAT: NEW})
    publish(world, README)
    assert "(engine:2)\n" in gate_text(world)
    assert last_event(world).who == "unknown (source)"


def test_a_shallow_source_names_nobody(world):
    commit_as(world, "ana", {CHAT: serving()})
    (world.source / "shallow").write_text(commit_as(world, "other", README) + "\n")
    with pytest.raises(Refused, match="shallow clone"):
        world.poll()
    world.poll()  # the refused fetch has left the head in the clone
    assert last_event(world).who == "unknown (source)"


def test_a_first_pass_reads_each_commit_once_for_all_workloads(world, monkeypatch):
    reads = []
    read = SourceReader.read
    monkeypatch.setattr(SourceReader, "read", lambda self, commit: reads.append(commit) or read(self, commit))
    commit_as(world, "ana", {f"specs/{number}.yaml": serving(f"m{number}") for number in range(20)})
    publish(world, README)
    assert reads == gitrepo.commits(world.source)
    assert last_event(world, "m7").who.startswith("ana ")
