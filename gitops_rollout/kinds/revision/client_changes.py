"""Predict from the engines' flags what clients will notice of a new revision.

A prediction lets a person accept a change before any pod stops. A flag that may be hidden, in a file or an
unknown variable, predicts nothing, so the probe still fails the change.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import takewhile

from gitops_rollout.api.json_values import Json, Object, at, sequence, text
from gitops_rollout.api.metrics.engines import Engine, _containers, infer_engine
from gitops_rollout.api.policy.probe import AnswerChange, Probe
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.semantics.environment_variables import expand_variables

CLIENTS_AFFECTED = "CLIENTS_AFFECTED"
_WORD = re.compile(r"""[;&|>\n]|[^\s"';&|>]+""")
_COMMENT = re.compile(r"(?m)(^|\s)#.*")
_CONTINUATION = re.compile(r"\\(\s|$)")
_SIZE = re.compile(r"(\d{1,9}(?:\.\d{1,9})?)([kKmM]?)")
_UNITS = {"": 1, "k": 1000, "K": 1024, "m": 1000**2, "M": 1024**2}
_THINKING = re.compile(r"(?:enable_)?thinking\W+(true|false)", re.IGNORECASE)
_NEED_PARSERS = (Engine.VLLM, Engine.SGLANG, Engine.DYNAMO, Engine.TRTLLM)
"""They refuse a name that they do not list, and parse reasoning and tool calls only if a flag says how."""


@dataclass(frozen=True, slots=True)
class ClientChange:
    """A change that may break a client which works today."""

    description: str
    lost_names: tuple[str, ...] = ()
    successor: str = ""
    """The name of the model that replaces those; empty for adapters."""
    answer_changes: tuple[AnswerChange, ...] = ()
    context: int = 0
    """The tokens that are left for one request."""

    def is_declared_in(self, probe: Probe) -> bool:
        if self.context:
            return 0 < probe.context_length <= self.context
        if self.lost_names:
            return all(probe.new_name_of(name) or probe.ignores(name) for name in self.lost_names)
        return any(change in probe.answer_changes for change in self.answer_changes)


def predict_client_changes(old_text: Object, new_text: Object) -> tuple[ClientChange, ...]:
    old = _list_servers(old_text)
    new = _list_servers(new_text)
    if not old or not new or old == new:
        return ()
    return (*_compare_names(old, new), *_compare_context(old, new), *_compare_features(old, new))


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


def _list_servers(spec_text: Object) -> list[_Server]:
    servers = map(_read_server, _containers(spec_text))
    # A frontend or a sidecar may share the engine's image.
    return [
        server
        for server in servers
        if server.values("--served-model-name")
        or server.engine is Engine.LLAMACPP
        or (server.engine and (server.model or server.context))
    ]


def _read_server(container: Mapping[str, Json]) -> _Server:
    variables = {text(at(each, "name")): text(at(each, "value")) for each in sequence(container.get("env"))}
    line = " ".join(map(text, (*sequence(container.get("command")), *sequence(container.get("args")))))
    line = expand_variables(_COMMENT.sub(r"\1", line), variables)
    words: list[str] = []
    for word in _WORD.findall(_CONTINUATION.sub(" ", line).replace(" 2>", " >")):
        flag, _, value = word.partition("=")
        words += filter(None, (flag.replace("_", "-"), value)) if word.startswith("--") else [word]
    return _Server(infer_engine(dict(container)), tuple(words), variables)


def _compare_names(old: Sequence[_Server], new: Sequence[_Server]) -> Iterator[ClientChange]:
    if any(server.names is None for server in new):
        return
    before = [*dict.fromkeys(name for server in old for name in server.names or ())]
    after = [*dict.fromkeys(name for server in new for name in server.names or ())]
    if lost := tuple(name for name in before if name not in after):
        successor = next((name for name in after if name not in before), after[0])
        description = (
            f"requests for the model {_show(lost)} will fail; clients must ask for {_show([successor])}"
        )
        yield ClientChange(description, lost_names=lost, successor=successor)
    # An adapter can also be written as JSON, so any mention of its name keeps it.
    mentioned = {word.partition("=")[0] for server in new for word in server.words}
    adapters = sorted({name for server in old for name in server.adapters} - mentioned)
    if adapters and all(server.shows_all_flags for server in new):
        yield ClientChange(f"requests for the adapter {_show(adapters)} will fail", lost_names=(*adapters,))


def _show(names: Sequence[str]) -> str:
    return first_few([mask_text(name.partition("?")[0])[:100] for name in names])


def _compare_context(old: Sequence[_Server], new: Sequence[_Server]) -> Iterator[ClientChange]:
    before = min(filter(None, (server.context for server in old)), default=0)
    after = min(filter(None, (server.context for server in new)), default=0)
    context = after // max(server.slots for server in new)
    if 0 < after < before:
        yield ClientChange(
            f"the context shrinks from {before} to {after} tokens, so longer prompts fail or are cut",
            context=context,
        )
    elif (
        after
        and not before
        and all(server.engine in _NEED_PARSERS and server.shows_all_flags for server in old)
    ):
        yield ClientChange(
            f"the context is limited to {after} tokens, so longer prompts fail", context=context
        )


def _compare_features(old: Sequence[_Server], new: Sequence[_Server]) -> Iterator[ClientChange]:
    parses = [_combine([server.parses_reasoning for server in side]) for side in (old, new)]
    thought, thinks = (max(server.thinking for server in side) for side in (old, new))
    if parses == [True, False]:
        changes = (AnswerChange.NO_REASONING, AnswerChange.REASONING_IN_CONTENT)
        yield ClientChange(
            "answers lose their reasoning field, and any reasoning appears in their content",
            answer_changes=changes,
        )
    elif thought != thinks and (thinks == "false" or thought == "true"):
        yield ClientChange("answers may come without reasoning", answer_changes=(AnswerChange.NO_REASONING,))
    elif parses == [False, True] or thought != thinks:
        yield ClientChange(
            "answers may have reasoning, in a field of its own", answer_changes=(AnswerChange.NEW_REASONING,)
        )
    if [_combine([server.calls_tools for server in side]) for side in (old, new)] == [True, False]:
        yield ClientChange("the model no longer calls tools", answer_changes=(AnswerChange.NO_TOOLS,))


def _combine(answers: Sequence[bool | None]) -> bool | None:
    """One server is enough: a prefill worker needs no parser."""
    return any(answers) or (None if None in answers else False)
