"""Gates on a server that refuses force-pushes, and perhaps deletions too."""

import pytest

from gitops_rollout.reconcile import gate_push
from tests.forge.support.push_rules import NO_DELETION, NO_FORCE, enforce, protect_gates_on_gitea
from tests.forge.support.testbed import MEL
from tests.reconcile.support import specs
from tests.reconcile.support.world import image

pytestmark = pytest.mark.slow


def rebuild(team, limit=5):
    spec = f"{{steps: [1, 50%, 100%], revisionHistoryLimit: {limit}}}"
    team.commit({"specs/policy.yaml": specs.policy(spec=spec)})
    return team.poll()


@pytest.mark.parametrize("ground", ["github"], indirect=True)
def test_a_rebuilt_gate_moves_and_leaves_its_approval_behind(asked):
    enforce(asked.bare, NO_FORCE)
    for number in (1, 2):
        asked.on.approve(MEL, number)
        report = rebuild(asked, 4 + number)
        request = asked.request()
        assert (report.failures, report.workloads[0].gate_branch) == ((), request.branch)
        assert (request.number, asked.on.forge.approvals(request)) == (number + 1, [])
        assert (asked.poll().warnings, asked.gates()) == ((), [request.branch])
    assert "Replaced by #2" in asked.on.hosted.requests[1].body


@pytest.mark.parametrize("ground", ["gitlab"], indirect=True)
def test_closing_declines_a_gate_that_moves_in_the_same_pass(asked):
    enforce(asked.bare, NO_FORCE)
    asked.on.shut(MEL, 1)
    rebuild(asked)
    assert (asked.requests(), asked.gates()) == ([], [])


@pytest.mark.parametrize("ground", ["gitlab"], indirect=True)
def test_branches_that_cannot_be_deleted_stay_closed_and_block_no_gate(asked, monkeypatch):
    monkeypatch.setattr(gate_push, "_MAX_REFUSALS", 0)
    enforce(asked.bare, NO_FORCE, NO_DELETION)
    rebuild(asked, 5)
    rebuild(asked, 6)
    assert asked.poll().failures
    asked.on.merge(MEL, asked.request().number)
    asked.poll()
    assert (image(asked), asked.request().number) == ("vllm:2", 4)
    assert "Previous gate: !3." in asked.request().content.body
    assert "Replaced by !2." in asked.on.hosted.requests[1].body


@pytest.mark.parametrize("ground", ["gitea"], indirect=True)
def test_a_protected_gate_moves_on_gitea(asked):
    protect_gates_on_gitea(asked.on)
    rebuild(asked)
    assert asked.request().number == 2


@pytest.mark.parametrize("ground", ["github"], indirect=True)
def test_a_group_follows_its_moved_members(asked):
    asked.configure(gate_group=True)
    enforce(asked.bare, NO_FORCE)
    for tag in ("vllm:1", "vllm:3"):
        names = ("chat", "search")
        asked.commit({f"specs/{name}.yaml": specs.serving(name, tag, policy="steps") for name in names})
        asked.poll()
    rebuild(asked)
    asked.on.merge(MEL, asked.request().number)
    assert image(asked) == "vllm:3"
