"""Read an engine's flags and variables from its container."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from itertools import takewhile

from gitops_rollout.api.json_values import Json, at, sequence, text
from gitops_rollout.api.metrics.engines import Engine, infer_engine
from gitops_rollout.semantics.environment_variables import expand_variables

_WORD = re.compile(r"""[;&|>\n]|[^\s"';&|>]+""")
_COMMENT = re.compile(r"(?m)(^|\s)#.*")
_CONTINUATION = re.compile(r"\\(\s|$)")
_SIZE = re.compile(r"(\d{1,9}(?:\.\d{1,9})?)([kKmM]?)")
_UNITS = {"": 1, "k": 1000, "K": 1024, "m": 1000**2, "M": 1024**2}
_THINKING = re.compile(r"(?:enable_)?thinking\W+(true|false)", re.IGNORECASE)
_NEED_PARSERS = (Engine.VLLM, Engine.SGLANG, Engine.DYNAMO, Engine.TRTLLM)
"""They refuse a name that they do not list, and parse reasoning and tool calls only if a flag says how."""


@dataclass(frozen=True, slots=True)
class _Server:
    """One container's command line. A property is None if the spec does not show it."""

    engine: Engine | None
    words: tuple[str, ...]
    variables: Mapping[str, str]

    def values(self, *flags: str) -> list[str]:
        """Return the words after the first of these flags that it has. A repeated flag's last use counts."""
        for flag in flags:
            if positions := [index for index, word in enumerate(self.words) if word == flag]:
                return [*takewhile(_is_value, self.words[positions[-1] + 1 :])]
        return []

    @property
    def shows_all_flags(self) -> bool:
        pairs = zip(("", *self.words), self.words, strict=False)
        has_more = any(word.startswith("$") and not before.startswith("-") for before, word in pairs)
        return bool(self.model) and not has_more and "--config" not in self.words

    @property
    def model(self) -> list[str]:
        is_positional = self.engine is Engine.VLLM and self.words[1:2] and self.words[1].startswith("--")
        # The entry point of vLLM's image takes the model as its first argument.
        first = [word for word in self.words[:1] if is_positional and re.fullmatch(r"\w[^/]*/[^/]+", word)]
        return (self.values("--model-name", "--model", "--model-path", "serve") or first)[:1]

    @property
    def names(self) -> list[str] | None:
        names = self.values("--served-model-name")
        if not names and self.engine in _NEED_PARSERS and self.shows_all_flags:
            names = self.model
        return names if names and not any("$" in name for name in names) else None

    @property
    def adapters(self) -> list[str]:
        return [
            word.partition("=")[0] for word in self.values("--lora-modules", "--lora-paths") if "=" in word
        ]

    @property
    def context(self) -> int | None:
        values = self.values("--max-model-len", "--context-length", "--max-seq-len", "--ctx-size")
        if self.engine is Engine.LLAMACPP:
            values = values or self.values("-c")
        values += filter(None, map(self.variables.get, ("OLLAMA_CONTEXT_LENGTH", "LLAMA_ARG_CTX_SIZE")))
        size = _SIZE.fullmatch(values[0]) if values else None
        return (int(float(size[1]) * _UNITS[size[2]]) or None) if size else None

    @property
    def slots(self) -> int:
        """Return the number of requests among which llama.cpp divides its context."""
        count, *_ = (*self.values("--parallel", "-np"), self.variables.get("LLAMA_ARG_N_PARALLEL", ""))
        return int(count) if self.engine is Engine.LLAMACPP and re.fullmatch(r"[1-9]\d{0,3}", count) else 1

    @property
    def parses_reasoning(self) -> bool | None:
        if self.engine is Engine.LLAMACPP:
            return self.values("--reasoning-format")[:1] != ["none"]
        return self._has_parser("--reasoning-parser", "--dyn-reasoning-parser")

    @property
    def thinking(self) -> str:
        """Return `true` or `false`, or "" if the model decides."""
        if self.values("--reasoning-budget")[:1] == ["0"] or self.values("--reasoning")[:1] == ["off"]:
            return "false"
        options = " ".join(self.values("--default-chat-template-kwargs", "--chat-template-kwargs"))
        return found[1].lower() if (found := _THINKING.search(options)) else ""

    @property
    def calls_tools(self) -> bool | None:
        if self.engine is Engine.LLAMACPP:
            return "--no-jinja" not in self.words
        if self.engine is Engine.VLLM and "--dyn-tool-call-parser" not in self.words:
            return self._has_parser("--enable-auto-tool-choice")
        return self._has_parser("--tool-call-parser", "--dyn-tool-call-parser", "--tool-parser")

    def _has_parser(self, *flags: str) -> bool | None:
        if any(flag in self.words for flag in flags):
            return True
        return False if self.engine in _NEED_PARSERS and self.shows_all_flags else None


def _is_value(word: str) -> bool:
    return word[0] not in "-;&|>\n"


def _read_server(container: Mapping[str, Json]) -> _Server:
    variables = {text(at(each, "name")): text(at(each, "value")) for each in sequence(container.get("env"))}
    line = " ".join(map(text, (*sequence(container.get("command")), *sequence(container.get("args")))))
    line = expand_variables(_COMMENT.sub(r"\1", line), variables)
    words: list[str] = []
    for word in _WORD.findall(_CONTINUATION.sub(" ", line).replace(" 2>", " >")):
        flag, _, value = word.partition("=")
        words += filter(None, (flag.replace("_", "-"), value)) if word.startswith("--") else [word]
    return _Server(infer_engine(dict(container)), tuple(words), variables)
