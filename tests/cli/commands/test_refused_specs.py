"""Test that every command reports a refused spec, and that its last accepted version stays published."""

import pytest

from tests import gitrepo
from tests.cli.shell import Team
from tests.reconcile.support.specs import serving

pytestmark = pytest.mark.slow

BAD = serving(image="engine:2", replicas=-4, policy="steps")


@pytest.fixture
def refused(stable: Team) -> Team:
    stable.commit({"chat.yaml": BAD})
    return stable


@pytest.mark.parametrize(("command", "code"), [("once", 3), ("plan", 3), ("status", 0)])
def test_error_names_file_document_path_and_problem(refused: Team, command: str, code: int) -> None:
    result = refused(command)
    assert result.code == code
    assert result.err.count("specs/chat.yaml (document 1): spec.replicas: -4 is negative [RANGE]") == 1


@pytest.mark.parametrize("command", ["once", "plan", "status"])
def test_json_lists_the_error_for_the_workload_and_at_the_top_level(refused: Team, command: str) -> None:
    output = refused.json(command)
    (chat,) = output["workloads"]
    assert chat["reason"] == "Refused"
    assert chat["errors"] == output["errors"]
    assert [error["path"] for error in output["errors"]] == ["spec.replicas"]
    assert {condition["type"]: condition["status"] for condition in chat["conditions"]}["Stalled"] == "True"


def test_last_accepted_spec_stays_published(refused: Team) -> None:
    refused("once")
    assert "engine:1" in refused.published()
    assert "remain in effect" in " ".join(refused("status", "chat").out.split())


def test_every_pass_exits_3_until_the_spec_is_fixed(refused: Team) -> None:
    assert [refused("once").code for _ in range(3)] == [3, 3, 3]
    refused.commit({"chat.yaml": serving(policy="steps")})
    assert refused("once").code == 0


def test_refused_new_spec_is_reported_as_unpublished(team: Team) -> None:
    team.commit({"chat.yaml": BAD})
    result = team("once")
    assert result.code == 3
    assert "✖ ms/chat  spec refused" in result.out
    assert "so it is not published" in team("status", "chat").out


def test_unreadable_file_leaves_its_workload_published(stable: Team) -> None:
    stable.commit({"chat.yaml": "kind: [\n"})
    assert stable("once").code == 3
    assert "engine:1" in stable.published()
    assert stable.gates() == []


def test_other_workloads_are_still_published(refused: Team) -> None:
    refused.commit({"other.yaml": serving("other")})
    assert refused("once").code == 3
    assert "engine:1" in refused.published("other")


def test_a_protected_branch_is_an_error_with_what_to_do(stable: Team) -> None:
    gitrepo.install_hook(stable.output, "pre-receive", "echo protected; exit 1")
    stable.commit({"chat.yaml": serving(image="engine:2", policy="steps")})
    result = stable("once")
    assert result.code == 1
    assert "[BranchProtected]" in result.err
    assert "to do: let the configured identity push" in result.err
