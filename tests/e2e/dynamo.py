"""NVIDIA's Dynamo packages in a cached environment, and a tiny model for the mocker worker."""

import hashlib
import json
import re
import subprocess
import sys
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

from tests.programs import cached, create_engine_environment

REQUIREMENTS = Path(__file__).with_name("dynamo-requirements.txt")
PLANNER_REQUIREMENTS = Path(__file__).with_name("planner-requirements.txt")
_VOCABULARY_SIZE = 4096


def _venv_of(*requirements: Path) -> Path:
    return cached(f"dynamo-{hashlib.sha256(b''.join(map(Path.read_bytes, requirements))).hexdigest()[:16]}")


VENV, PLANNER_VENV = _venv_of(REQUIREMENTS), _venv_of(REQUIREMENTS, PLANNER_REQUIREMENTS)


def install(*, planner: bool = False) -> Path:
    """Build the environment, unless a complete one is cached. The planner's takes a gigabyte more."""
    venv = PLANNER_VENV if planner else VENV
    stamp, python = venv / ".installed", venv / "bin/python"
    if not (stamp.exists() and python.exists()):
        create_engine_environment(venv)
        options = ["--quiet", "--disable-pip-version-check", "--only-binary=:all:", "--no-deps"]
        for file in (REQUIREMENTS, PLANNER_REQUIREMENTS) if planner else (REQUIREMENTS,):
            subprocess.run([python, "-m", "pip", "install", *options, "--requirement", file], check=True)
        stamp.touch()
    return venv


def write_model(folder: Path, prefix: str = "") -> None:
    """Write a model without weights. Every token is `<prefix><folder>:<id>`, so answers name the model."""
    words = [f"{prefix}{folder.name}:{number}" for number in range(_VOCABULARY_SIZE)]
    vocabulary = {word: number for number, word in enumerate(words)}
    files = {
        "config.json": {
            "architectures": ["LlamaForCausalLM"],
            "model_type": "llama",
            "max_position_embeddings": 2048,
            "vocab_size": len(words),
            "eos_token_id": 1,
        },
        "tokenizer.json": {
            "version": "1.0",
            "added_tokens": [],
            "pre_tokenizer": {"type": "WhitespaceSplit"},
            "model": {"type": "WordLevel", "vocab": vocabulary, "unk_token": words[0]},
        },
        "tokenizer_config.json": {
            "chat_template": "{% for message in messages %}{{ message.content }} {% endfor %}",
            "eos_token": words[1],
        },
    }
    folder.mkdir(parents=True)
    for name, content in files.items():
        (folder / name).write_text(json.dumps(content), encoding="utf-8")


def environment(folder: Path, address: str) -> dict[str, str]:
    """Return the variables of a process that listens on `address` and finds its peers through `folder`."""
    return {
        "PATH": str(VENV / "bin"),
        "HOME": str(folder),
        "HF_HUB_OFFLINE": "1",
        "DYN_LOG": "warn",
        "DYN_SDK_DISABLE_ANSI_LOGGING": "1",
        "DYN_DISCOVERY_BACKEND": "file",
        "DYN_FILE_KV": str(folder / "discovery"),
        "DYN_REQUEST_PLANE": "tcp",
        "DYN_EVENT_PLANE": "zmq",
        "DYN_HTTP_HOST": address,
        "DYN_SYSTEM_HOST": address,
        "DYN_TCP_RPC_HOST": address,
        "DYN_EVENT_PLANE_HOST": address,
        "DYN_TCP_RESPONSE_STREAM_HOST": "lo",
    }


def count_requests(address: str) -> int:
    """Return how many requests the worker at `address` has received, by its own counter."""
    with build_opener(ProxyHandler({})).open(f"http://{address}:9090/metrics", timeout=30) as response:
        metrics = response.read().decode()
    counter = r'^dynamo_component_requests_total\{.*dynamo_endpoint="generate".*\} (\d+)'
    return sum(map(int, re.findall(counter, metrics, re.MULTILINE)))


if __name__ == "__main__":
    print(install(planner=sys.argv[1:] == ["planner"]))
