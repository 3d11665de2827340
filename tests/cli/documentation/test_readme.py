"""The README quotes real gates: one of a ModelServing without a policy, and one for changed answers."""

import re

import pytest

from gitops_rollout.output.gates.metadata import GateBranch, parse_gate_metadata
from gitops_rollout.output.gates.text.pull_request_body import render_pull_request
from tests import gitrepo
from tests.cluster.support.service_route import commit_objects, new_stage
from tests.cluster.support.stage import KthenaPlayers
from tests.manual.guide import read_blocks
from tests.project.checkout import ROOT
from tests.reconcile.support import single_replica
from tests.servers.crds import KTHENA, MODEL_ROUTES, install_crds
from tests.servers.engine import Engine, Engines
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD, disaggregated

README = (ROOT / "README.md").read_text(encoding="utf-8")
(DEPLOYMENT,) = (block.text for block in read_blocks(README) if "workload: Deployment" in block.text)
FIRST_GATE, CHANGED_ANSWERS = (
    [line.removeprefix(">").removeprefix(" ") for line in quote.splitlines()]
    for quote in re.findall(r"(?:^>.*\n)+", README, re.MULTILINE)
)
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

    assert_quoted(CHANGED_ANSWERS, message)


@pytest.mark.derived
def test_one_merge_of_the_quoted_gate_rolls_out_a_model_serving_without_a_policy(server, tmp_path):
    install_crds(server, KTHENA, *MODEL_ROUTES)
    stage = new_stage(server, tmp_path, "ModelServing", apply=True, name="production")
    stage.engines, stage.players = Engines(server, stage.namespace), [KthenaPlayers(stage)]
    files = {name.removesuffix(".yaml"): text for name, text in disaggregated(EXAMPLE).items()}
    del files["rollout"]
    commit_objects(stage, **files)
    stage.until("Stable", merges=0)
    stage.change(OLD, NEW)
    for _ in range(3):
        stage.turn()
    message = gitrepo.git(stage.team.output, "log", "-1", "--format=%B", *stage.gates())
    assert_quoted(FIRST_GATE, message.replace(stage.namespace, "serving"))

    stage.until("Stable", merges=1)
    assert stage.images() == {f"registry.example.com/vllm:{NEW}": 8}


def assert_quoted(quote, message):
    request = render_pull_request(GateBranch("", "", parse_gate_metadata(message), message), 0)
    written = [f"**{request.title}**", *request.body.splitlines()]
    assert "weakened" not in request.body
    quoted = [*filter(None, quote)]
    assert [line for line in written if line in quoted] == quoted, "\n".join(written)
