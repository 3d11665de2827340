"""Write a revision's weights, and serve them on llama.cpp or Ollama with one thread."""

import json
import re
import shutil
import subprocess
from contextlib import contextmanager
from tempfile import TemporaryDirectory

import gguf
import numpy as np

from tests.bench.revisions import LLAMA_CPP, Template
from tests.programs import cached
from tests.servers import llama, ollama, real_weights
from tests.servers.ports import reserve_port

_MODEL = "chat:latest"
"""Ollama would add the tag, and both engines must list the same name."""


@contextmanager
def serve(setup, revision, folder):
    """Yield the server's URL. `folder` keeps the weights for later revisions."""
    is_llama = (setup.engine == LLAMA_CPP) != revision.other_engine
    start = _serve_llama if is_llama else _serve_ollama
    with start(write_weights(setup.size, revision, folder), revision) as port:
        yield f"http://127.0.0.1:{port}"


def write_weights(size, revision, folder):
    def add_noise(weights):
        if weights.ndim == 1:
            return weights
        return weights + np.random.default_rng(1).normal(0, revision.noise * weights.std(), weights.shape)

    stem = f"{size}-{revision.noisy_tensors}{revision.noise}" if revision.noise else size
    full = folder / f"{stem}-F16.gguf"
    if not full.exists():
        repository = f"HuggingFaceTB/SmolLM2-{size}-Instruct"
        real_weights.write_model(repository, full, revision.noisy_tensors, add_noise)
    path = folder / f"{stem}-{revision.weights}.gguf"
    if not path.exists():
        real_weights.quantise(full, path, revision.weights)
    if revision.rope_factor == 1:
        return path
    edited = path.with_stem(f"{path.stem}-rope{revision.rope_factor}")
    with real_weights.write_atomically(edited) as partial:
        shutil.copy(path, partial)
        gguf.GGUFReader(partial, "r+").fields["llama.rope.freq_base"].parts[-1][0] *= revision.rope_factor
    return edited


@contextmanager
def _serve_llama(weights, revision):
    options = ["--alias", _MODEL, "--ctx-size", revision.context * revision.slots]
    options += ["--parallel", revision.slots, "--ubatch-size", revision.batch]
    options += ["--cache-type-k", revision.key_cache, "--cache-type-v", revision.value_cache]
    options += ["--flash-attn", "on" if revision.flash_attention else "off"]
    options += ["--mmap" if revision.mmap else "--no-mmap", *revision.llama_options]
    if revision.template:
        options += ["--jinja", "--chat-template", _write_jinja(revision.template)]
    server = _install_llama(revision.llama_package) if revision.llama_package else None
    with reserve_port() as port, llama.serve(weights, "127.0.0.1", port, *map(str, options), server=server):
        yield port


def _install_llama(package):
    return install_server(package, "llama-server")


def install_server(package, name):
    """Install a conda-forge package into the user's cache, and return the path of its program."""
    prefix = cached(package.replace("=", "-")) / "conda"
    server = prefix / "bin" / name
    if not server.exists():
        options = ["--yes", "--quiet", "--override-channels", "--channel", "conda-forge"]
        subprocess.run(["micromamba", "create", *options, "--prefix", prefix, package], check=True)
    return server


@contextmanager
def _serve_ollama(weights, revision):
    variables = {
        "OLLAMA_CONTEXT_LENGTH": str(revision.context),
        "OLLAMA_FLASH_ATTENTION": str(revision.flash_attention),
        "OLLAMA_KV_CACHE_TYPE": revision.key_cache,
        "OLLAMA_NUM_PARALLEL": str(revision.slots),
        "OLLAMA_KEEP_ALIVE": "-1",
        **dict(revision.ollama_variables),
    }
    template = _write_go_template(revision.template or Template())
    parameters = {"num_thread": 1, "num_batch": revision.batch}
    with TemporaryDirectory() as home, ollama.serve(home, **variables) as server:
        server.add(_MODEL, weights.read_bytes(), template=template, parameters=parameters)
        server.load(_MODEL)
        yield server.port


def _split_template(template):
    """Return the text before the messages, and the text that opens the answer."""
    system = template.turn.replace("ROLE", "system").replace("TEXT", template.system)
    opening = template.turn.replace("ROLE", "assistant").partition("TEXT")[0]
    return system if template.system else "", opening


def _write_jinja(template):
    # Jinja trims newlines beside its tags, so all text is quoted.
    system, opening = map(json.dumps, _split_template(template))
    fields = {"ROLE": "message.role", "TEXT": "message.content"}
    turn = " + ".join(fields.get(part, json.dumps(part)) for part in re.split("(ROLE|TEXT)", template.turn))
    return (
        f"{{% if messages[0].role != 'system' %}}{{{{ {system} }}}}{{% endif %}}"
        f"{{% for message in messages %}}{{{{ {turn} }}}}{{% endfor %}}"
        f"{{% if add_generation_prompt %}}{{{{ {opening} }}}}{{% endif %}}"
    )


def _write_go_template(template):
    system, opening = _split_template(template)
    turn = template.turn.replace("ROLE", "{{ .Role }}").replace("TEXT", "{{ .Content }}")
    default = f"{{{{ if not .System }}}}{system}{{{{ end }}}}"
    return f"{default}{{{{ range .Messages }}}}{turn}{{{{ end }}}}{opening}"
