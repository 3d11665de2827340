"""Identify the inference engine of a workload from its images and commands."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import StrEnum
from itertools import chain

from gitops_rollout.api.json_values import Json, mapping, sequence, text

_DYNAMO_FRONTEND = re.compile(r"dynamo[._/-]frontend")


class Engine(StrEnum):
    """The software that serves requests. It determines which metric names a check queries."""

    VLLM = "VLLM"
    SGLANG = "SGLANG"
    DYNAMO = "DYNAMO"
    TRTLLM = "TRTLLM"
    LLAMACPP = "LLAMACPP"
    OLLAMA = "OLLAMA"
    """It exports no metrics."""


TITLES = {
    Engine.VLLM: "vLLM",
    Engine.SGLANG: "SGLang",
    Engine.TRTLLM: "TensorRT-LLM",
    Engine.DYNAMO: "Dynamo's frontend",
    Engine.LLAMACPP: "llama.cpp",
    Engine.OLLAMA: "Ollama",
}


_NAMES = {
    Engine.VLLM: re.compile("vllm"),
    Engine.SGLANG: re.compile("sg[-_ ]?lang"),
    Engine.TRTLLM: re.compile("(trt|tensorrt)[-_ ]?llm"),
    Engine.DYNAMO: re.compile("dynamo([._/ -]?frontend)?"),
}
_LIKE_MODELS = {
    Engine.LLAMACPP: re.compile(r"(?<![a-z])llama[-_. ]?(cpp|server)(?![-_]python|\.server)"),
    Engine.OLLAMA: re.compile("(?<![a-z])ollama"),
}
"""Models and paths have such names too, so only an image or a program counts."""
_WITHOUT_PRESETS = {
    "Text Generation Inference": re.compile("text-generation-(inference|launcher)"),
    "Text Embeddings Inference": re.compile("text-embeddings-(inference|router)"),
    "llama-cpp-python": re.compile(r"llama[-_]cpp([-_]python|\.server)"),
    "LocalAI": re.compile("local-?ai"),
    "LMDeploy": re.compile("lmdeploy"),
    "Triton": re.compile("tritonserver"),
}
_PROGRAM = re.compile(
    r"(?:^|[;&|\n]|\bexec |\s-[a-z]{0,4}c |python[\d.]* -m )"
    r"(?=[ \t]*+(?:\w++=\S*+ +){0,9}([^\s;&|-][^\s;&|]*))"
)
"""Finds the words of a command line or shell script that name a program or a Python module."""


def parse_engine(name: str) -> Engine | None:
    """Parse an engine's name in any usual spelling, such as `vLLM` or `TensorRT-LLM`."""
    patterns = (_NAMES | _LIKE_MODELS).items()
    return next((engine for engine, pattern in patterns if pattern.fullmatch(name.strip().lower())), None)


def infer_engine(value: Json) -> Engine | None:
    """Guess the engine of the containers within a value.

    If images and commands together name several engines, the commands alone decide.
    """
    programs, images = _list_software(value)
    named = _match_names(programs, re.Pattern.fullmatch) or _match_names(images, re.Pattern.search)
    if len(named) == 1 and named[0] in _LIKE_MODELS:
        return named[0]
    fields = (("image", "command", "args"), ("command", "args"))
    return next(filter(None, (match_engine(list(_field_strings(value, names))) for names in fields)), None)


def name_other_server(value: Json) -> str:
    """Name the server within a value if it is a known one that is no `Engine`; else return ""."""
    names = " ".join(chain(*_list_software(value)))
    return next((title for title, pattern in _WITHOUT_PRESETS.items() if pattern.search(names)), "")


def _match_names(names: Sequence[str], match: Callable[[re.Pattern[str], str], object]) -> list[Engine]:
    """Return the engines in the names. `match` compares a name with the pattern of a model-like one."""
    distinct = [engine for engine, pattern in _NAMES.items() if any(map(pattern.search, names))]
    return distinct + [
        engine for engine, pattern in _LIKE_MODELS.items() if any(match(pattern, name) for name in names)
    ]


def _list_software(value: Json) -> tuple[list[str], list[str]]:
    """Return the names of the programs that the containers run, and of their images, without any path."""
    programs = []
    images = []
    for container in find_containers(value):
        words = (*sequence(container.get("command")), *sequence(container.get("args")))
        for path in _PROGRAM.findall(" ".join(map(text, words)).lower()):
            programs.append(path.rpartition("/")[2])
        images.append(text(container.get("image")).lower().rpartition("/")[2])
    return programs, images


def find_containers(value: Json) -> Iterator[Mapping[str, Json]]:
    """Yield the containers at any depth. An init container may only download a model."""
    fields = mapping(value)
    if fields.keys() & {"image", "command", "args"}:
        yield fields
    for member in (*(fields[name] for name in fields if name != "initContainers"), *sequence(value)):
        if isinstance(member, (dict, list)):
            yield from find_containers(member)


def _field_strings(value: Json, fields: Sequence[str], field: str = "") -> Iterator[str]:
    """Yield the strings stored under any of `fields`, at any depth."""
    if isinstance(value, dict):
        for name, member in value.items():
            yield from _field_strings(member, fields, name)
    elif isinstance(value, list):
        for member in value:
            yield from _field_strings(member, fields, field)
    elif isinstance(value, str) and field in fields:
        yield value


def match_engine(images_and_commands: Sequence[str]) -> Engine | None:
    """Guess the engine from image names and commands; None if they name no engine or several.

    A Dynamo frontend takes precedence over the engine behind it, because the frontend answers the clients.
    """
    joined = " ".join(images_and_commands).lower()
    if _DYNAMO_FRONTEND.search(joined):
        return Engine.DYNAMO
    engines = [
        engine for engine, pattern in _NAMES.items() if engine is not Engine.DYNAMO and pattern.search(joined)
    ]
    return engines[0] if len(engines) == 1 else None
