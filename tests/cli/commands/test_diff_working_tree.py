"""`diff` without arguments compares HEAD with the working tree."""

import json
import shutil

import pytest

from tests import gitrepo
from tests.cli.shell import run
from tests.cli.support.local_files import commit, settings, write
from tests.reconcile.support.specs import serving

SETTINGS = {"gitops-rollout.yaml": settings("name: prod")}


@pytest.fixture
def checkout(tmp_path, monkeypatch):
    gitrepo.git(tmp_path, "init", "--quiet")
    monkeypatch.chdir(tmp_path)
    return tmp_path


def verdicts(*options):
    result = run("diff", "-o", "json", *options)
    assert result.code == 0, result.err + result.out
    return {workload["name"]: workload["verdict"] for workload in json.loads(result.out)["workloads"]}


@pytest.mark.slow
@pytest.mark.parametrize("folder", [".", "specs"])
@pytest.mark.parametrize("more", [{}, {**SETTINGS, "examples/chat.yaml": serving()}])
def test_every_change_that_git_would_commit_is_compared(checkout, monkeypatch, folder, more):
    commit(checkout, {"specs/chat.yaml": serving(), "specs/old.yaml": serving("old"), **more})
    monkeypatch.chdir(folder)
    assert verdicts() == {"chat": "NO_CHANGE", "old": "NO_CHANGE"}
    (checkout / "specs/old.yaml").unlink()
    write(checkout, {"specs/chat.yaml": serving(image="engine:2"), "specs/team/new.yaml": serving("new")})
    write(checkout, {".gitignore": "built/", "specs/team/built/chat.yaml": serving(), "HEAD": "text"})
    assert verdicts() == verdicts("--path", "specs") == {"chat": "RESTART", "new": "NEW", "old": "DELETED"}
    assert run("diff", "--exit-code").code == 4


@pytest.mark.parametrize("committed", [None, {}, {**SETTINGS, "examples/old.yaml": serving("old")}])
def test_specs_that_were_never_committed_are_new(checkout, committed):
    if committed is not None:
        commit(checkout, committed)
    write(checkout, {"specs/chat.yaml": serving()})
    assert verdicts() == verdicts("--path", "specs") == {"chat": "NEW"}


def test_a_removed_folder_deletes_its_workloads(checkout):
    commit(checkout, {**SETTINGS, "specs/chat.yaml": serving()})
    shutil.rmtree("specs")
    assert verdicts() == {"chat": "DELETED"}


@pytest.mark.parametrize(("sides", "message"), [((), "not a Git repository"), (("a",), "B is missing")])
def test_the_error_says_what_is_missing(tmp_path, monkeypatch, sides, message):
    monkeypatch.chdir(tmp_path)
    result = run("diff", *sides)
    assert (result.code, message in result.err) == (2, True)
