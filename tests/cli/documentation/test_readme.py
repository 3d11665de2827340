"""The README's policy for a Deployment leads to the pull request that it quotes."""

import pytest

from gitops_rollout.output.gates.metadata import GateBranch, parse_gate_metadata
from gitops_rollout.output.gates.text.pull_request_body import render_pull_request
from tests import gitrepo
from tests.manual.guide import read_blocks
from tests.project.checkout import ROOT
from tests.reconcile.support import single_replica
from tests.servers.engine import Engine

README = (ROOT / "README.md").read_text(encoding="utf-8")
(DEPLOYMENT,) = (block.text for block in read_blocks(README) if "workload: Deployment" in block.text)
ANSWERS = {
    "0.10.1": {
        "Who is Biscuit?": ("The captain's parrot.", 0.8),
        "What did the captain hide": ("A silver key, under the piano.", 0.8),
    },
    "0.10.2": {
        "Who is Biscuit?": ("A small baked snack.", 0.1),
        "What did the captain hide": ("The text does not say.", 0.3),
    },
}
"""For each image, the answers to two of the probe's prompts, with the probability of their first token."""


class ScriptedEngine:
    def __init__(self, answers):
        self._answers = answers
        self._engine = Engine()

    def __getattr__(self, name):
        return getattr(self._engine, name)

    @property
    def deltas(self):
        return ({"content": self._find_answer()[0]},)

    def confidence(self):
        return self._find_answer()[1]

    def _find_answer(self):
        request = str(self.received[-1])
        scripted = (answer for prompt, answer in self._answers.items() if prompt in request)
        return next(scripted, ("Paris, 12", 0.8))


@pytest.mark.derived
def test_policy_stops_changed_answers_with_the_quoted_pull_request(tmp_path, monkeypatch):
    with single_replica.open_owner(tmp_path, monkeypatch) as owner:
        monkeypatch.setattr(single_replica, "Engine", lambda **_: ScriptedEngine(ANSWERS[owner.started[-1]]))
        monkeypatch.setattr(owner, "write_policy", lambda: owner.commit({"specs/rollout.yaml": DEPLOYMENT}))
        owner.adopt(replicas=4, tag="0.10.1")
        owner.write("0.10.2", replicas=4)
        owner.run_until(lambda: owner.gates() and "distance" in owner.gate_text())
        message = gitrepo.git(owner.output, "log", "-1", "--format=%B", owner.gates()[0])
    assert (owner.answered, owner.merges) == ({"0.10.1"}, 1)

    request = render_pull_request(GateBranch("", "", parse_gate_metadata(message), message), 0)
    written = [f"**{request.title}**", *request.body.splitlines()]
    assert "weakened" not in request.body
    quoted = [line.removeprefix("> ") for line in README.splitlines() if line.startswith("> ")]
    assert quoted
    assert [line for line in written if line in quoted] == quoted, "\n".join(written)
