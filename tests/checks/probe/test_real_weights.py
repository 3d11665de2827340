"""Probe real weights on llama.cpp. Needs the long suite, the packages gguf and huggingface_hub, and 1 GB."""

from contextlib import ExitStack

import pytest
import requests

from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.planner.state.facts import Answer
from tests.checks.probe.support import probe_ports
from tests.drawn import LONG
from tests.reconcile.support.single_replica import fault_of, open_owner, tag_of
from tests.servers import llama
from tests.servers.engine import PORT
from tests.servers.ports import reserve_port

pytestmark = [pytest.mark.real, pytest.mark.skipif(not LONG, reason="downloads models, and takes minutes")]
weights = pytest.importorskip("tests.servers.real_weights", reason="real weights: see CONTRIBUTING.md")


def probe_weights(folder, repository, kind, damage, *options):
    intact = weights.write_model(repository, folder / "intact.gguf")
    changed = weights.write_model(repository, folder / "damaged.gguf", *damage) if damage else intact
    models = (
        weights.quantise(intact, folder / "stable.gguf", "Q8_0"),
        weights.quantise(changed, folder / "candidate.gguf", kind),
    )
    with ExitStack() as stack:
        ports = [stack.enter_context(reserve_port()) for _ in models]
        for model, port in zip(models, ports, strict=True):
            stack.enter_context(llama.serve(model, "127.0.0.1", port, "--alias", "model", *options))
        for file in folder.iterdir():
            file.unlink()
        return probe_ports(ports, Probe(max_ratio=20), timeout=120, nonce="1")


@pytest.mark.parametrize(
    ("kind", "damage", "expected"),
    [
        ("Q8_0", (), Answer.YES),
        ("Q4_K_M", (), Answer.YES),
        ("Q8_0", ("ffn_down",), Answer.NO),
        ("Q8_0", ("blk.11.",), Answer.NO),
    ],
)
def test_instruction_model(tmp_path, kind, damage, expected):
    result = probe_weights(tmp_path, weights.CHAT, kind, damage, "--ctx-size", "2048")
    assert (result.answer, "not compared" in result.description) == (expected, False), result
    assert "(right); candidate:" in result.samples[0]


@pytest.mark.parametrize(
    ("kind", "damage", "expected", "words"),
    [
        ("Q4_K_M", (), Answer.YES, "the candidate lists 1 model"),
        ("Q8_0", ("token_embd.",), Answer.YES, "the vectors of model are not comparable"),
        ("F32", ("norm.weight", lambda values: values * 0), Answer.NO, "/v1/embeddings of model"),
    ],
)
def test_embedding_model(tmp_path, kind, damage, expected, words):
    result = probe_weights(tmp_path, weights.EMBEDDER, kind, damage, "--embeddings")
    assert (result.answer, result.description.startswith(words)) == (expected, True), result


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "policy", [{}, {"strategy": "Recreate", "renames": None}], ids=["beside", "downtime"]
)
def test_rollout_stops_a_template_that_loses_the_system_message_before_any_client(
    tmp_path, monkeypatch, policy
):
    model = weights.quantise(weights.write_model(weights.CHAT, tmp_path / "full"), tmp_path / "chat", "Q8_0")
    # llama.cpp would move a system message that the template never reads into the user's turn.
    loses_system = (
        "{% for message in messages %}{% set text = message.content + '' %}{% if message.role != 'system' %}"
        "<|im_start|>{{ message.role + '\n' + text }}<|im_end|>{{ '\n' }}{% endif %}{% endfor %}"
        "<|im_start|>assistant{{ '\n' }}"
    )
    messages = [
        {"role": "system", "content": "You are Max, who helps the guests of a hotel."},
        {"role": "user", "content": "What is your name?"},
    ]
    answers = []

    def serve(pod, address):
        template = ("--jinja", "--chat-template", loses_system) if fault_of(pod) == "lossy" else ()
        return llama.serve(model, address, PORT, "--alias", "chat", "--ctx-size", "1024", *template)

    def ask_as_client(owner):
        for pod in owner.cluster().pods:
            if tag_of(pod) in owner.served.split("+"):
                url = f"http://{pod['status']['podIP']}:{PORT}/v1/chat/completions"
                reply = requests.post(
                    url, json={"messages": messages, "temperature": 0, "max_tokens": 8}, timeout=60
                )
                answers.append(reply.json()["choices"][0]["message"]["content"])

    with open_owner(tmp_path, monkeypatch) as owner:
        turn = owner.turn
        reasons = []

        def turn_with_client(*arguments, **options):
            report = turn(*arguments, **options)
            ask_as_client(owner)
            reasons.append(str(report and report.state and report.state.rejected))
            return report

        owner.serve = serve
        owner.adopt(probe={"maxRatio": 20, "timeout": "2m"}, steps=["100%"], gate="Automatic", **policy)
        owner.turn = turn_with_client
        owner.write("lossy")
        owner.run_until(
            lambda: "drops the system message" in str(reasons) and owner.served == "old", merging=False
        )
        owner.write("fixed")
        owner.run_until(lambda: owner.served == "fixed", merging=False)
    assert ("lossy" in owner.started, "lossy" in str(owner.answered)) == (True, False)
    assert answers
    assert all("Max" in answer for answer in answers), answers
