"""Test that the settings in the current folder refuse nothing that their pipeline would not refuse."""

import pytest

from tests import gitrepo
from tests.cli.shell import run
from tests.cli.support.local_files import commit, settings, write
from tests.reconcile.support.specs import policy, serving


@pytest.fixture
def checkout(tmp_path, monkeypatch):
    gitrepo.git(tmp_path, "init", "--quiet")
    monkeypatch.chdir(tmp_path)
    files = {"specs/team/chat.yaml": serving(), "staging/talk.yaml": serving("talk")}
    commit(tmp_path, {**files, "gitops-rollout.yaml": settings("allowedNamespaces: [production]")})
    return tmp_path


@pytest.mark.parametrize(
    "command",
    [
        "validate staging",
        "validate staging/talk.yaml",
        "validate specs staging",
        "diff HEAD HEAD --path staging",
        "diff HEAD . --path staging",
    ],
)
def test_settings_are_not_used_for_files_outside_their_paths(checkout, command):
    result = run(*command.split())
    assert (result.code, "its pipeline reads only specs" in result.err) == (0, True)


@pytest.mark.parametrize(
    "command",
    [
        "validate .",
        "validate HEAD",
        "validate specs/team/chat.yaml",
        "validate staging --config gitops-rollout.yaml",
        "diff HEAD HEAD --path ./specs/team/",
        "diff staging specs",
    ],
)
def test_settings_are_used_for_their_own_files_or_if_named(checkout, command):
    result = run(*command.split())
    assert (result.code, "NOT_ALLOWED" in result.err) == (3, True)


def test_default_policy_is_missing_only_from_the_whole_source(checkout):
    write(checkout, {"gitops-rollout.yaml": settings("defaultPolicy: steps")})
    assert [run("validate", folder).code for folder in ("specs/team", "specs", ".")] == [0, 3, 3]
    write(checkout, {"specs/policies/steps.yaml": policy()})
    assert "STEPS_NOT_KEPT" in run("validate", "specs/team", "specs/policies").err


@pytest.mark.slow
def test_huge_kustomization_outside_a_checkout_is_refused(tmp_path):
    write(tmp_path, {"kustomization.yaml": f"resources: [{'a' * 5_000_000}]"})
    result = run("validate", tmp_path)
    assert (result.code, "limits.fileBytes" in result.err) == (3, True)
