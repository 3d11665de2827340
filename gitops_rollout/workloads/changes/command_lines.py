"""Read an engine's flags and variables from its container."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from itertools import takewhile

from gitops_rollout.api.json_values import Json, at, sequence, text
from gitops_rollout.api.metrics.engines import Engine, infer_engine
from gitops_rollout.api.semantics.environment_variables import expand_variables

_WORD = re.compile(r"""[;&|>\n]|[^\s"';&|>]+""")
_COMMENT = re.compile(r"(?m)(^|\s)#.*")
_CONTINUATION = re.compile(r"\\(\s|$)")
_SIZE = re.compile(r"(\d{1,9}(?:\.\d{1,9})?)([kKmM]?)")
_UNITS = {"": 1, "k": 1000, "K": 1024, "m": 1000**2, "M": 1024**2}
_THINKING = re.compile(r"(?:enable_)?thinking\W+(true|false)", re.IGNORECASE)
_NEED_PARSERS = (Engine.VLLM, Engine.SGLANG, Engine.DYNAMO, Engine.TRTLLM)
"""They are named after their model, and parse reasoning and tool calls only if a flag says how."""
_SETTINGS_FILES = (
    "--config",
    "--extra-llm-api-options",
    "--extra-engine-args",
    "--override-engine-args",
    "--disagg-config",
    "--models-preset",
)
_CONTEXT_FLAGS = ("--max-model-len", "--context-length", "--max-seq-len", "--ctx-size")
_TEMPLATE_FLAGS = ("--default-chat-template-kwargs", "--chat-template-kwargs")


@dataclass(frozen=True, slots=True)
class ServerCommand:
    """One container's command line. A property is None if the spec does not show it."""

    engine: Engine | None
    words: tuple[str, ...]
    variables: Mapping[str, str]
    imports_variables: bool = False
    """Whether a whole ConfigMap becomes its variables."""

    def values(self, *flags: str) -> list[str]:
        """Return the words after the first of these flags that it has. A repeated flag's last use counts."""
        for flag in flags:
            if positions := [index for index, word in enumerate(self.words) if word == flag]:
                return [*takewhile(_is_value, self.words[positions[-1] + 1 :])]
        return []

    @property
    def is_dynamo(self) -> bool:
        return self.engine is Engine.DYNAMO or any(word.startswith("dynamo.") for word in self.words)

    @property
    def reads_settings_file(self) -> bool:
        return any(flag in self.words for flag in _SETTINGS_FILES)

    @property
    def _hides_flags(self) -> bool:
        pairs = zip(("", *self.words), self.words, strict=False)
        has_more = any(word.startswith("$") and not before.startswith("-") for before, word in pairs)
        return has_more or self.reads_settings_file

    @property
    def shows_all_flags(self) -> bool:
        return bool(self.model) and not self._hides_flags

    def may_hide(self, topic: str, *flags: str) -> bool:
        """Return whether a file, a variable that matches `topic` or another spelling may set the flags."""
        reads_variables = self.is_dynamo or self.engine is Engine.LLAMACPP
        if self._hides_flags or (self.imports_variables and reads_variables):
            return True
        if any(re.search(topic, name) for name in self.variables):
            return True
        # Python's parsers accept the start of a flag, and vLLM's the keys of a JSON value after a dot.
        options = [word for word in self.words if re.match(r"--\w", word) and word not in flags]
        return self.engine is not Engine.LLAMACPP and any(
            flag.startswith(word) or word.startswith(f"{flag}.") for word in options for flag in flags
        )

    @property
    def model(self) -> list[str]:
        is_positional = self.engine is Engine.VLLM and self.words[1:2] and self.words[1].startswith("--")
        # The entry point of vLLM's image takes the model as its first argument.
        first = [word for word in self.words[:1] if is_positional and re.fullmatch(r"\w[^/]*/[^/]+", word)]
        return (self.values("--model-name", "--model", "--model-path", "serve") or first)[:1]

    @property
    def names(self) -> list[str] | None:
        names = self.values("--served-model-name")
        if not names and self._lacks("SERVED", "--served-model-name"):
            names = self.model
        return names if names and not any("$" in name for name in names) else None

    @property
    def adapters(self) -> list[str]:
        return [
            word.partition("=")[0] for word in self.values("--lora-modules", "--lora-paths") if "=" in word
        ]

    @property
    def context(self) -> int | None:
        """The tokens for one request."""
        values = self.values(*_CONTEXT_FLAGS)
        if self.engine is Engine.LLAMACPP:
            values = values or self.values("-c")
        values += filter(None, map(self.variables.get, ("OLLAMA_CONTEXT_LENGTH", "LLAMA_ARG_CTX_SIZE")))
        size = _SIZE.fullmatch(values[0]) if values else None
        # The files of TensorRT-LLM override its flags.
        is_overridden = self.reads_settings_file and self.engine not in (Engine.VLLM, Engine.SGLANG)
        if not size or not self._slots or is_overridden:
            return None
        return int(float(size[1]) * _UNITS[size[2]]) // self._slots or None

    @property
    def has_default_context(self) -> bool:
        return self._lacks("MODEL_LEN$|CONTEXT_LEN|SEQ_LEN", *_CONTEXT_FLAGS)

    @property
    def _slots(self) -> int | None:
        """The number of requests among which llama.cpp divides its context."""
        if self.engine is not Engine.LLAMACPP or {"--kv-unified", "-kvu"} & {*self.words}:
            return 1
        count, *_ = (*self.values("--parallel", "-np"), self.variables.get("LLAMA_ARG_N_PARALLEL", "1"))
        return (
            int(count) if re.fullmatch(r"[1-9]\d{0,3}", count) and not self.may_hide("KV_UNIFIED") else None
        )

    @property
    def parses_reasoning(self) -> bool | None:
        if self.engine is not Engine.LLAMACPP:
            return self._has_parser("REASONING", "--reasoning-parser", "--dyn-reasoning-parser")
        if stated := self.values("--reasoning-format"):
            return None if "$" in stated[0] else stated[0] != "none"
        return None if self.may_hide("THINK$") else True

    @property
    def thinking(self) -> str | None:
        """Return `true` or `false`, or "" if the model decides."""
        switch = self.values("--reasoning", "-rea")[:1]
        if self.values("--reasoning-budget")[:1] == ["0"] or switch == ["off"]:
            return "false"
        options = " ".join(self.values(*_TEMPLATE_FLAGS))
        if found := _THINKING.search(options):
            return found[1].lower()
        is_variable = "$" in " ".join((options, *switch, *self.values("--reasoning-budget")))
        if is_variable or self.may_hide("THINK|ARG_REASONING|TEMPLATE_KWARGS", *_TEMPLATE_FLAGS):
            return None
        return "true" if switch == ["on"] else ""

    @property
    def calls_tools(self) -> bool | None:
        if self.engine is Engine.LLAMACPP:
            return None if self.may_hide("JINJA") else "--no-jinja" not in self.words
        if self.engine is Engine.VLLM and "--dyn-tool-call-parser" not in self.words:
            return self._has_parser("TOOL", "--enable-auto-tool-choice")
        return self._has_parser("TOOL", "--tool-call-parser", "--dyn-tool-call-parser", "--tool-parser")

    def _has_parser(self, topic: str, *flags: str) -> bool | None:
        if any(flag in self.words for flag in flags):
            return True
        return False if self._lacks(topic, *flags) else None

    def _lacks(self, topic: str, *flags: str) -> bool:
        """Return whether a setting is certainly absent."""
        is_shown = self.engine in _NEED_PARSERS and self.shows_all_flags and not self.may_hide(topic, *flags)
        return is_shown and not any(flag in self.words for flag in flags)


def _is_value(word: str) -> bool:
    return word[0] not in "-;&|>\n"


def read_server(container: Mapping[str, Json]) -> ServerCommand:
    variables = {text(at(each, "name")): text(at(each, "value")) for each in sequence(container.get("env"))}
    line = " ".join(map(text, (*sequence(container.get("command")), *sequence(container.get("args")))))
    line = expand_variables(_COMMENT.sub(r"\1", line), variables)
    words: list[str] = []
    for word in _WORD.findall(_CONTINUATION.sub(" ", line).replace(" 2>", " >")):
        flag, _, value = word.partition("=")
        words += filter(None, (flag.replace("_", "-"), value)) if word.startswith("--") else [word]
    imports_variables = any(at(each, "configMapRef") for each in sequence(container.get("envFrom")))
    return ServerCommand(infer_engine(dict(container)), tuple(words), variables, imports_variables)
