"""Gates that an earlier release worded stay open, keep their approvals, and are still understood."""

import pytest

from gitops_rollout.output.gates.metadata import GateBranch, parse_gate_metadata
from gitops_rollout.output.gates.text.group_gate import render_group_message
from gitops_rollout.output.gates.text.metric_checks_section import hides_failure
from gitops_rollout.output.gates.text.pull_request_body import render_pull_request
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Observation
from gitops_rollout.reconcile import pending_gate
from tests import gitrepo
from tests.forge.support.fake_testbeds import on_github
from tests.forge.support.team import create_team
from tests.forge.support.testbed import MEL
from tests.reconcile.support.specs import policy
from tests.reconcile.support.world import partition
from tests.upgrade.recordings import read_snapshots, restore

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def recorded_gate(tmp_path_factory):
    """The first gate of a rollout, as release f067b3e wrote it."""
    snapshot = next(each for each in read_snapshots() if str(each) == "f067b3e-groups-update-gate-1")
    stage = restore(snapshot, tmp_path_factory.mktemp("recorded"))
    (branch,) = stage.gates()
    message = gitrepo.git(stage.team.output, "log", "-1", "--format=%B", branch)
    return GateBranch(branch, snapshot.output[branch], parse_gate_metadata(message), message)


def test_an_old_gate_keeps_its_identity_labels_and_link(recorded_gate):
    body = render_pull_request(recorded_gate, 0, "https://git.example.com/specs").body
    assert parse_gate_metadata(body) == recorded_gate.metadata
    assert body.startswith("- **Merge:** ")
    assert "- **To stop:** close this to stay here, comment `/rollout abort`" in body
    assert "](https://git.example.com/specs/commit/" in body


def test_a_group_is_built_from_old_gates(recorded_gate):
    message = render_group_message([recorded_gate, recorded_gate])
    assert "| Restarts: 1 pod" in message
    assert "To abort it: `gitops-rollout abort ms/chat -n serving`" in message
    assert "What changes over the whole rollout, in each of them:" in message


@pytest.mark.parametrize(
    "label", ["good", "unknown", "check yourself", "passed", "undecided", "not evaluated"]
)
def test_a_gate_is_outdated_once_its_check_fails(label):
    failed = Observation({Fact(FactType.PASSED, "ttft"): Answer.NO})
    assert hides_failure(f"- {label}: ttft: p95 0.4 s\n  `query`\n", failed)


@pytest.mark.parametrize("is_draft", [False, True], ids=["approved", "draft"])
def test_new_wording_leaves_the_branch_pull_request_and_approval(tmp_path, monkeypatch, is_draft):
    render = pending_gate.render_gate_message

    def render_as_before(*arguments):
        return render(*arguments).replace("- Waiting:", "- Waits:").replace("- On merge:", "- Merge:")

    with on_github(tmp_path) as forge:
        team = create_team(forge, tmp_path)
        forge.require_approvals(1)
        with monkeypatch.context() as old_release:
            old_release.setattr(pending_gate, "render_gate_message", render_as_before)
            team.commit({"specs/policy.yaml": policy(spec="{steps: [1, 100%], soak: 30m}")})
            team.offer("vllm:2")
            forge.approve(MEL, team.request().number)
            if is_draft:
                team.merge()
                team.poll()
        before = team.refs(), team.requests(None)
        assert team.request().content.draft == is_draft
        assert "**Merge:**" in team.request().content.body

        team.settle()

        assert (team.refs(), team.requests(None)) == before
        if not is_draft:
            forge.comment(MEL, team.request().number, "/rollout promote")
            team.settle()
        assert partition(team) == "3"
