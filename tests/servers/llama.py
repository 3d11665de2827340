"""Run llama.cpp's server with a tiny model of random weights, written here in the GGUF format."""

import os
import random
import signal
import struct
import subprocess
from contextlib import contextmanager, suppress
from pathlib import Path

import requests

from tests.programs import program
from tests.servers.api_server import wait_until

_WIDTH, _ALIGNMENT = 32, 32
_WORDS = [f"▁{word}" for word in ("one", "two", "three", "four", "five", "six", "seven", "eight")]
_TOKENS = ["<unk>", "<s>", "</s>", *(f"<0x{byte:02X}>" for byte in range(256)), *_WORDS]


def _encode(value):
    """Return a value's GGUF type and bytes."""
    if isinstance(value, str):
        return 8, struct.pack("<Q", len(value.encode())) + value.encode()
    if isinstance(value, list):
        members = [_encode(member) for member in value]
        kind = 5 if members[0][0] == 4 else members[0][0]  # the token types are signed
        return 9, struct.pack("<IQ", kind, len(value)) + b"".join(raw for _, raw in members)
    return (4, struct.pack("<I", value)) if isinstance(value, int) else (6, struct.pack("<f", value))


def write_model(path):
    """Write a Llama with one layer, which says random numbers and never stops by itself."""
    sizes = {"context_length": 4096, "embedding_length": _WIDTH, "feed_forward_length": _WIDTH}
    sizes |= {"block_count": 1, "attention.head_count": 1, "attention.layer_norm_rms_epsilon": 1e-5}
    metadata = {
        "general.architecture": "llama",
        **{f"llama.{name}": value for name, value in sizes.items()},
        "tokenizer.ggml.model": "llama",
        "tokenizer.ggml.tokens": _TOKENS,
        "tokenizer.ggml.scores": [0.0] * len(_TOKENS),
        "tokenizer.ggml.token_type": [2, 3, 3, *[6] * 256, *[1] * len(_WORDS)],
    }
    matrices = ("attn_q", "attn_k", "attn_v", "attn_output", "ffn_gate", "ffn_up", "ffn_down")
    shapes = {name: (_WIDTH, len(_TOKENS)) for name in ("token_embd", "output")}
    shapes |= dict.fromkeys(("output_norm", "blk.0.attn_norm", "blk.0.ffn_norm"), (_WIDTH,))
    shapes |= {f"blk.0.{name}": (_WIDTH, _WIDTH) for name in matrices}
    header, data, draw = struct.pack("<4sIQQ", b"GGUF", 3, len(shapes), len(metadata)), b"", random.Random(1)
    for name, value in metadata.items():
        kind, raw = _encode(value)
        header += _encode(name)[1] + struct.pack("<I", kind) + raw
    for name, shape in shapes.items():
        header += _encode(f"{name}.weight")[1] + struct.pack(
            f"<I{len(shape)}QIQ", len(shape), *shape, 0, len(data)
        )
        weights = [draw.gauss(0, 1) for _ in range(_WIDTH * (*shape, 1)[1])]
        if name == "output":  # only the words can win
            weights[: -_WIDTH * len(_WORDS)] = [0] * _WIDTH * (len(_TOKENS) - len(_WORDS))
        data += struct.pack(f"<{len(weights)}f", *weights)
    path.write_bytes(header + bytes(-len(header) % _ALIGNMENT) + data)
    return path


@contextmanager
def serve(model, address, port, *options, server=None):
    """Start the server, and wait until it has loaded the model. Yield its process.

    With a folder of models, it is a router that starts a process for each model on demand. `server` is
    the path of another build.
    """
    command = [
        server or program("llama-server"),
        "--models-dir" if Path(model).is_dir() else "-m",
        model,
        "--host",
        address,
        "--port",
        str(port),
    ]
    command += ["--threads", "1", "--parallel", "1", *options]

    def is_loaded():
        assert process.poll() is None, "llama-server has ended"
        with suppress(requests.ConnectionError), requests.Session() as session:
            session.trust_env = False
            return session.get(f"http://{address}:{port}/health", timeout=5).ok

    with subprocess.Popen(
        command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, process_group=0
    ) as process:
        try:
            wait_until(is_loaded)
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
