"""`probe` on the real Ollama and llama.cpp. Real weights need the long suite, gguf and huggingface_hub."""

from contextlib import ExitStack

import pytest

from tests.drawn import LONG
from tests.servers import llama, ollama
from tests.servers.ports import reserve_port

pytestmark = pytest.mark.real
PATIENT = ("--set", "maxRatio: 99", "--timeout", "2m", "-o", "json")


def test_ollama_loads_a_model_only_if_asked(probe, tmp_path):
    weights = llama.write_model(tmp_path / "model.gguf").read_bytes()
    with ollama.serve(tmp_path / "store", OLLAMA_CONTEXT_LENGTH="512") as server:
        url = f"127.0.0.1:{server.port}"
        server.add("old:1b", weights[:-4] + bytes(4))  # equal weights would share one process
        server.add("chat:latest", weights)
        ended = probe(url, *PATIENT)
        assert (ended.json["verdict"], "idleModels" in ended.left_out, server.loaded) == ("unknown", True, [])
        server.load("chat:latest")
        assert (probe(url, *PATIENT).json["verdict"] != "unreachable", server.loaded) == (
            True,
            ["chat:latest"],
        )
        probe(url, "--model", "old:1b", "--load-models", *PATIENT)
        assert "old:1b" in server.loaded


@pytest.mark.skipif(not LONG, reason="downloads a model, and takes minutes")
def test_a_recording_of_real_weights_gives_the_verdicts_of_a_live_stable(probe, tmp_path):
    weights = pytest.importorskip("tests.servers.real_weights", reason="real weights: see CONTRIBUTING.md")
    model = weights.quantise(weights.write_model(weights.CHAT, tmp_path / "full"), tmp_path / "chat", "Q8_0")
    with ExitStack() as stack:

        def serve(*options):
            port = stack.enter_context(reserve_port())
            stack.enter_context(llama.serve(model, "127.0.0.1", port, "--ctx-size", "2048", *options))
            return f"127.0.0.1:{port}"

        stable = serve()
        assert probe(stable, "--record", "before.json", *PATIENT).code == 0
        for options, verdicts in ((), ["passed"]), (("--chat-template", "zephyr"), ["failed", "changed"]):
            candidate = serve("--no-jinja", *options) if options else serve()
            live, recorded = (
                probe(candidate, "--against", old, *PATIENT).json for old in (stable, "before.json")
            )
            assert (live["verdict"] in verdicts, recorded["verdict"]) == (True, live["verdict"])
            assert live["answers"][0]["stable"]
