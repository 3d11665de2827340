"""Probe real weights on llama.cpp. Needs the long suite, the packages gguf and huggingface_hub, and 1 GB."""

from contextlib import ExitStack

import pytest

from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.rollout.state.facts import Answer
from tests.drawn import LONG
from tests.probe.support import probe_ports
from tests.servers import llama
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
