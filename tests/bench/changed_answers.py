"""Measure the probe's distance on real engines: `python -m tests.bench.changed_answers [MODEL [PATTERN]]`.

It needs gguf, numpy and huggingface_hub, and Ollama on the PATH or in the variable OLLAMA.
"""

import os
import re
import shutil
import signal
import subprocess
import sys
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

import gguf
import numpy as np
import requests

from gitops_rollout.api.policy.probe import Api
from gitops_rollout.probe.distance import LIMIT, PROMPTS, build_body, compare, read_answer
from tests.servers import llama, real_weights
from tests.servers.api_server import wait_until
from tests.servers.ports import reserve_port

_SYSTEM = "<|im_start|>system\nYou are a helpful AI assistant named SmolLM, trained by Hugging Face"
_TURN = "<|im_start|>user\nPROMPT<|im_end|>\n<|im_start|>assistant\n"


@dataclass(frozen=True)
class Revision:
    """The defaults are stable's."""

    weights: str = "Q8_0"
    noisy_layer: str = ""
    rope_factor: float = 1
    template: str = f"{_SYSTEM}<|im_end|>\n{_TURN}"
    cache: str = "f16"
    context: int = 2048
    batch: int = 512
    flash_attention: bool = True
    slots: int = 1


REVISIONS = {
    "harmless": {
        "restart": Revision(),
        "batch size 32": Revision(batch=32),
        "two requests at once": Revision(slots=2),
        "flash attention off": Revision(flash_attention=False),
        "F16 weights": Revision(weights="F16"),
        "8-bit KV cache": Revision(cache="q8_0"),
    },
    "degraded": {
        "RoPE base times 10": Revision(rope_factor=10),
        "RoPE base divided by 10": Revision(rope_factor=0.1),
        "Q4_K_M weights": Revision(weights="Q4_K_M"),
        "Q4_0 weights": Revision(weights="Q4_0"),
        "one layer with 30 % noise": Revision(noisy_layer="blk.15."),
        "4-bit KV cache": Revision(cache="q4_0"),
        "system prompt dropped": Revision(template=_TURN),
        "wrong chat template": Revision(template="### Instruction:\nPROMPT\n\n### Response:\n"),
        "context cut to 512": Revision(context=512),
    },
    "harmless, but another prompt": {
        "date in the template": Revision(template=f"{_SYSTEM}\nToday is 3 May 2026.<|im_end|>\n{_TURN}"),
    },
}
_ON_LLAMA_CPP = "restart|flash|RoPE base times|Q4_0|wrong"
"""To save time, Ollama gets only the other revisions. A PATTERN, such as `.`, runs its matches on both."""


def add_noise(weights):
    if weights.ndim == 1:
        return weights
    return weights + np.random.default_rng(1).normal(0, 0.3 * weights.std(), weights.shape)


def write_weights(model, folder, revision):
    full = folder / f"{revision.noisy_layer}F16.gguf"
    path = folder / f"{revision.noisy_layer}{revision.weights}.gguf"
    if not full.exists():
        real_weights.write_model(model, full, revision.noisy_layer, add_noise)
    if not path.exists():
        real_weights.quantise(full, path, revision.weights)
    if revision.rope_factor != 1:
        path = shutil.copy(path, folder / "rope.gguf")
        gguf.GGUFReader(path, "r+").fields["llama.rope.freq_base"].parts[-1][0] *= revision.rope_factor
    return path


def serve_llama(weights, revision, port):
    # Jinja drops a template's last newline.
    template = revision.template.replace("PROMPT", "{{ messages[-1].content }}") + "{{ '' }}"
    options = f"-c {revision.context * revision.slots} -np {revision.slots} -ub {revision.batch}"
    options += f" -ctk {revision.cache} -ctv {revision.cache} -fa {int(revision.flash_attention)}"
    return llama.serve(weights, "127.0.0.1", port, *options.split(), "--jinja", "--chat-template", template)


@contextmanager
def serve_ollama(weights, revision, port):
    ollama = os.environ.get("OLLAMA") or shutil.which("ollama")
    with TemporaryDirectory() as home:
        Path(home, "Modelfile").write_text(
            f'FROM {weights}\nTEMPLATE """{revision.template.replace("PROMPT", "{{ .Prompt }}")}"""\n'
            f"PARAMETER num_thread 1\nPARAMETER num_batch {revision.batch}\n"
        )
        settings = {
            "HOME": home,
            "OLLAMA_HOST": f"127.0.0.1:{port}",
            "OLLAMA_NO_CLOUD": "1",
            "OLLAMA_CONTEXT_LENGTH": str(revision.context),
            "OLLAMA_FLASH_ATTENTION": str(revision.flash_attention),
            "OLLAMA_KV_CACHE_TYPE": revision.cache,
            "OLLAMA_NUM_PARALLEL": str(revision.slots),
        }
        options = {"env": settings, "cwd": home, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
        with subprocess.Popen([ollama, "serve"], process_group=0, **options) as process:
            try:
                wait_until(lambda: subprocess.call([ollama, "list"], **options) == 0)
                subprocess.check_call([ollama, "create", "chat"], **options)
                yield
            finally:
                os.killpg(process.pid, signal.SIGKILL)


def collect_answers(port, slots):
    def send(prompt):
        body = {"model": "chat", **build_body(Api.CHAT, prompt)}
        with requests.Session() as session:
            session.trust_env = False
            response = session.post(f"http://127.0.0.1:{port}/v1/chat/completions", json=body, timeout=900)
        return prompt, read_answer([response.json()], "")

    with ThreadPoolExecutor(slots) as pool:
        return dict(pool.map(send, PROMPTS))


def main(model="HuggingFaceTB/SmolLM2-360M-Instruct", pattern=""):
    engines = {"Ollama": (serve_ollama, f"^(?!{_ON_LLAMA_CPP})"), "llama.cpp": (serve_llama, _ON_LLAMA_CPP)}
    stable = {}
    flags = defaultdict(list)

    def run(serve, revision):
        with reserve_port() as port, serve(write_weights(model, Path(folder), revision), revision, port):
            return collect_answers(port, revision.slots)

    def report(engine, kind, name, answers):
        found = compare(stable[engine], answers)
        flags[kind].append(found.distance > LIMIT)
        means = ["none" if mean is None else f"{mean:.3f}" for mean in (found.short, found.long)]
        print(engine, kind, name, *means, "flagged" if flags[kind][-1] else "passed", sep=" | ", flush=True)

    with TemporaryDirectory() as folder:
        for engine, (serve, chosen) in engines.items():
            stable[engine] = run(serve, Revision())
            if engine != "Ollama":
                report(engine, "harmless", "replaced by Ollama", stable["Ollama"])
            for kind, revisions in REVISIONS.items():
                for name in filter(re.compile(pattern or chosen).search, revisions):
                    report(engine, kind, name, run(serve, revisions[name]))
    for kind, flagged in flags.items():
        print(f"{kind}: {sum(flagged)} of {len(flagged)} flagged")


if __name__ == "__main__":
    main(*sys.argv[1:])
