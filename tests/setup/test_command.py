"""Test the options of `init`, and that it only ever creates files."""

import subprocess
from pathlib import Path

import pytest

from tests import gitrepo
from tests.cli.shell import run
from tests.servers import canned_http
from tests.setup.specs import model_server, serving

pytestmark = pytest.mark.slow


def new_files(user):
    return gitrepo.git(user.checkout, "status", "--porcelain").splitlines()


def test_nothing_is_overwritten_or_pushed(user):
    user.has({"specs/chat.yaml": model_server(), "specs/chat-rollout.yaml": "# notes\n"})
    before = gitrepo.branches(user.origin)
    user("init")
    assert run("init").code == 2
    assert new_files(user) == ["?? .schemas/", "?? gitops-rollout.yaml", "?? specs/chat-rollout-2.yaml"]
    assert gitrepo.branches(user.origin) == before


def test_commit_holds_only_the_new_files_and_is_not_pushed(user):
    user.has({"specs/chat.yaml": model_server(), "notes": "old"})
    before = gitrepo.branches(user.origin)
    user.write({"staged": "x", "notes": "new", "specs/draft.txt": "x"})
    user.git("add", "staged")
    assert "also commit specs/draft.txt" in user("init", "--commit").out
    committed = user.git("show", "--name-only", "--format=").split()
    schemas = [f".schemas/gitops-rollout-{name}.json" for name in ("policy", "settings")]
    assert committed == [*schemas, "gitops-rollout.yaml", "specs/chat-rollout.yaml"]
    assert sorted(new_files(user)) == [" M notes", "?? specs/draft.txt", "A  staged"]
    assert gitrepo.branches(user.origin) == before


def test_commit_that_a_hook_rejects_leaves_nothing(user):
    user.has({"specs/chat.yaml": serving()})
    user.write({".git/hooks/pre-commit": "#!/bin/sh\necho Name a ticket; exit 1\n"})
    Path(".git/hooks/pre-commit").chmod(0o755)
    result = run("init", "--commit")
    assert (result.code, "Name a ticket" in result.err, new_files(user)) == (1, True, [])


@pytest.mark.parametrize("source", ["origin", "checkout"])
def test_two_named_repositories_get_only_settings_for_main(user, monkeypatch, source):
    user.has({"specs/chat.yaml": model_server()})
    user.git("switch", "--quiet", "--create", "develop")
    user.git("push", "--quiet", "origin", "HEAD")
    gitrepo.git(user.origin, "symbolic-ref", "HEAD", "refs/heads/develop")
    output, elsewhere = gitrepo.make_bare(user.folder / "output.git"), user.folder / "elsewhere"
    elsewhere.mkdir()
    monkeypatch.chdir(elsewhere)
    assert "kind: RevisionRollout" in user("init", getattr(user, source), output).out
    assert ([file.name for file in elsewhere.iterdir()], new_files(user)) == (["gitops-rollout.yaml"], [])
    assert user.pipelines[0]["source"]["branch"] == "main"
    user("once")


def test_dry_run_prints_the_files_of_a_new_workload(user):
    user.has({"specs/chat.yaml": model_server()})
    user("init", "--no-policy")
    assert "kind: RevisionRollout" in user("init", "--dry-run").out
    assert new_files(user) == ["?? .schemas/", "?? gitops-rollout.yaml"]


def test_failure_to_write_leaves_no_file(user):
    user.has({"specs/chat.yaml": serving()})
    assert (run("init", "-c", "missing/settings.yaml").code, new_files(user)) == (2, [])


@pytest.mark.parametrize("options", [[], ["--commit"]])
def test_next_commands_work_as_printed(user, options):
    user.has({"my specs/chat.yaml": model_server()})
    commands = user("init", *options).out.partition("Next\n")[2]
    subprocess.run(["bash", "-ec", commands], check=True, capture_output=True)
    assert "my specs/chat-rollout.yaml" in gitrepo.paths(user.origin)
    assert "rollouts" in gitrepo.branches(user.origin)


def test_checkout_without_an_origin_is_its_own_source(user):
    user.has({"specs/chat.yaml": serving()})
    gitrepo.git(user.checkout, "remote", "remove", "origin")
    assert "git push" not in user("init").out
    user("once")
    assert "rollouts" in gitrepo.branches(user.checkout)


@pytest.mark.parametrize("source", ["specs.git", "missing.git"])
def test_empty_or_unreachable_source_still_gets_settings(user, monkeypatch, source):
    monkeypatch.chdir(user.folder)
    result = user("init", source, "output.git", "-o", "json")
    assert result.json["settings"]["pipelines"][0]["source"]["paths"] == ["specs"]
    assert "no specs were read" in result.err


def test_token_in_the_origin_stays_out_of_the_settings(user):
    user.has({"specs/chat.yaml": model_server()})
    with canned_http.serve() as server:
        server.reply, url = canned_http.Reply(403), server.url
        gitrepo.git(
            user.checkout, "remote", "set-url", "origin", url.replace("//", "//ci:hunter2@") + "/specs"
        )
        result = user("init")
    assert "hunter2" not in result.out + result.err + Path("gitops-rollout.yaml").read_text(encoding="utf-8")
    assert "credentials" in result.err
    assert Path("specs/chat-rollout.yaml").is_file()


@pytest.mark.parametrize(
    "options",
    [
        ["--path", "missing"],
        ["--path", "../.."],
        ["--gateway", "a/b/c"],
        ["--gateway-implementation", "other"],
        ["--hostname", "{model}.example.com"],
        ["--automatic"],
        ["--approve-once"],
        ["--apply"],
        ["--commit", "--dry-run"],
        ["--gateway", "edge", "--no-policy"],
        ["--context", "prod=a"],
        ["--context", "a", "--context", "b"],
        ["--kubeconfig", "missing"],
        ["--namespace", "No"],
        ["--prometheus", "prometheus"],
        ["--forge", "other"],
    ],
    ids=" ".join,
)
def test_bad_option_is_refused_before_anything_is_written(user, options):
    user.has({"specs/chat.yaml": serving()})
    result = run("init", *options)
    assert (result.code, new_files(user)) == (2, [])
    assert options[0] in result.err


def test_outside_a_checkout_the_repositories_must_be_named(user, monkeypatch):
    monkeypatch.chdir(user.folder)
    result = run("init")
    assert (result.code, "SOURCE" in result.err) == (2, True)


def test_shared_lines_and_placeholders_are_printed_once(user):
    user.has({f"specs/{name}.yaml": serving(name, "vllm:${VERSION}") for name in ("chat", "coder")})
    printed = user("init").out
    assert (printed.count("Steps:"), printed.count("${VERSION}")) == (1, 1)
