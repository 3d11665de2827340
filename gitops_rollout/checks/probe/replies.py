"""Interpret an engine's response to a request of the probe. Everything in a response is untrusted."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object, at, mapping, parse_json, sequence, text
from gitops_rollout.api.policy.probe import Api, Expectation
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.checks.probe.dialect import find_refused_field
from gitops_rollout.checks.probe.distance import ScoredAnswer, read_answer
from gitops_rollout.checks.probe.vectors import read_embeddings, read_scores
from gitops_rollout.planner.state.stable_answers import ModelReport, Vectors, fingerprint


class Ending(Enum):
    """How an exchange with a pod ended."""

    COMPLETE = auto()
    UNREACHABLE = auto()
    """The attempt to connect got no response, as behind a network policy."""
    REFUSED = auto()
    """Nothing listens on the port."""
    TIMED_OUT = auto()
    BROKEN = auto()
    """The connection ended early, or the response was not HTTP."""
    TOO_LONG = auto()
    UNTRUSTED = auto()
    """Its TLS certificate could not be verified."""


class Withheld(Enum):
    """Why a request was not sent to a pod. The value completes "the pod …"."""

    OTHER_KIND = "has another kind of model, so the request was not sent"
    UNKNOWN_KIND = "runs SGLang and does not say whether its model generates, so the request was not sent"
    RISKY = "might fail on it, so the request was not sent"
    NOT_LOADED = "might evict another model to load this one, so the request was not sent"


_REASONING_FIELDS = ("reasoning", "reasoning_content")
_FAULTS = {
    Ending.UNREACHABLE: "cannot be reached",
    Ending.REFUSED: "refuses the connection",
    Ending.TIMED_OUT: "does not answer",
    Ending.BROKEN: "closes the connection without an answer",
    Ending.TOO_LONG: "sends an answer that is too long to read",
    Ending.UNTRUSTED: "has a certificate that cannot be verified",
}
_FAULTS_AFTER_HEADERS = {
    Ending.TIMED_OUT: "starts an answer and does not finish it in time",
    Ending.BROKEN: "breaks off its answer",
}


@dataclass(frozen=True, slots=True)
class Reply:
    """One pod's response to one request. The defaults describe a complete and empty answer."""

    ending: Ending = Ending.COMPLETE
    status: int = 200
    """0 if no headers arrived."""
    seconds: float = 0
    first_token: float = 0
    """Seconds until a stream's first token; 0 for other answers."""
    tokens: int = 0
    """The number of generated tokens, or of embeddings or scores."""
    content: str = ""
    """The generated text without reasoning; for other responses, the body."""
    tool_calls: tuple[tuple[str, str], ...] = ()
    """Pairs of a function's name and its arguments."""
    models: tuple[str, ...] = ()
    """The listed models, with adapters last."""
    defect: str = ""
    """Why a response with status 200 is no answer."""
    error: str = ""
    """The server's own error message, as one short line."""
    is_recorded: bool = False
    """Whether it was stored without its content. A missed expectation is then its `defect`."""
    reasoning: str = ""
    is_cut_off: bool = False
    """Whether it ended at the token limit."""
    vectors: Vectors | None = None
    recorded_grade: str = ""
    is_stand_in: bool = False
    """Whether it is the candidate's own reply, in the place of a stable that cannot be called."""
    is_for_record: bool = False
    """Whether stable is about to stop, and so must get every question that a candidate may need."""
    withheld: Withheld | None = None
    base_models: tuple[str, ...] = ()
    """The listed models that are no adapters."""
    unloaded: tuple[str, ...] = ()
    """The listed models that a request would have to load."""
    finish_reason: str = ""
    reasoning_fields: tuple[str, ...] = ()
    """The names under which its reasoning came."""
    usage: tuple[int, int, int] = (0, 0, 0)
    """The prompt, completion and total tokens that it reports."""
    has_call_id: bool = False
    recorded_form: str = ""
    reports: tuple[ModelReport, ...] = ()
    logprobs: ScoredAnswer | None = None
    pieces: int = 0
    """The number of times at which some of its text arrived."""
    refused_field: str = ""
    """A field of the request that the server does not support."""
    retry_after: float = 0
    choices: int = 0
    """The number of choices in a whole answer. Only the first is read."""

    @property
    def answer(self) -> ScoredAnswer:
        """Return its text, from which the client has removed the API key, with any log-probabilities."""
        positions = self.logprobs.positions if self.logprobs else ()
        return ScoredAnswer(quote(self.content or self.reasoning), positions, self.usage[0])

    def report_on(self, model: str) -> ModelReport:
        name = fingerprint(model)
        return next((report for report in self.reports if report.model == name), ModelReport(name))

    @property
    def sample(self) -> str:
        """Return the start of each field, with its name, as plain text."""
        fields = [f'reasoning "{quote(self.reasoning, 40)}"'] if self.reasoning.strip() else []
        fields.append(f'content "{quote(self.content)}"')
        fields += [f'tool call "{quote(" ".join(call), 40)}"' for call in self.tool_calls[:1]]
        return ", ".join((*fields, f"finish {quote(self.finish_reason, 20) or 'none'}"))


class Pair(NamedTuple):
    """The replies of both revisions to one request."""

    stable: Reply
    candidate: Reply


def parse_reply(api: Api, status: int, lines: Sequence[tuple[float, str]], seconds: float) -> Reply:
    """Interpret a complete response. Each line of its body comes with the time of its arrival."""
    body = "\n".join(line for _, line in lines)
    reply, document = Reply(status=status, seconds=seconds, content=body), parse_json(body)
    if status != 200:
        error = _error_message(document) or excerpt(body)
        return replace(reply, error=error, refused_field=find_refused_field(status, error))
    if api.generates:
        data = [(time, line[5:].strip()) for time, line in lines if line.startswith("data:")]
        events = [(time, mapping(parse_json(event))) for time, event in data]
        is_done = any(event == "[DONE]" for _, event in data)
        logprobs = read_answer([event for _, event in events] or [document], "")
        reply = replace(reply, logprobs=logprobs, choices=len(sequence(at(document, "choices"))))
        return _parse_generation(reply, events or [(0, mapping(document))], is_done=is_done)
    # Rerankers return `results`, or a bare list.
    entries = sequence(document) or sequence(at(document, "data")) or sequence(at(document, "results"))
    if api is not Api.MODELS:
        if not entries:
            return replace(reply, defect="returns no result")
        read = read_embeddings if api is Api.EMBEDDINGS else read_scores
        counts = (_count(at(document, "usage", name)) for name in ("prompt_tokens", "total_tokens"))
        usage = (next(filter(None, counts), 0), 0, 0)
        return replace(reply, tokens=len(entries), vectors=read(entries), usage=usage)
    if not isinstance(mapping(document).get("data", ""), list | None):  # Ollama's empty list is null
        return replace(reply, defect="returns no list of models")
    names = (text(at(entry, "id")) for entry in sorted(entries, key=lambda entry: bool(at(entry, "parent"))))
    return replace(reply, models=tuple(dict.fromkeys(filter(None, names))))


def _parse_generation(reply: Reply, events: Iterable[tuple[float, Object]], *, is_done: bool) -> Reply:
    """Join the events of a stream. A plain answer is a single event."""
    content, times, finish = [], [], ""
    reasoning = []
    reasoning_fields: set[str] = set()
    usage: Object = {}
    has_call_id = False
    calls: dict[str, tuple[str, str]] = {}
    for time, event in events:
        if event.get("error") or event.get("object") == "error":
            return replace(reply, defect="reports an error in its answer", error=_error_message(event))
        choice = mapping(next(iter(sequence(event.get("choices"))), None))
        part = mapping(choice.get("delta") or choice.get("message"))
        content.append(text(part.get("content")) or text(choice.get("text")))
        reasoning.append(text(part.get("reasoning")) or text(part.get("reasoning_content")))
        reasoning_fields.update(name for name in _REASONING_FIELDS if text(part.get(name)).strip())
        for position, call in enumerate(map(mapping, sequence(part.get("tool_calls")))):
            index, function = str(call.get("index", position)), mapping(call.get("function"))
            name, arguments = calls.get(index, ("", ""))
            calls[index] = name or text(function.get("name")), arguments + text(function.get("arguments"))
            has_call_id = has_call_id or bool(call.get("id"))
        if content[-1] or any(part.get(name) for name in (*_REASONING_FIELDS, "tool_calls")):
            times.append(time)
        usage = mapping(event.get("usage")) or usage
        finish = text(choice.get("finish_reason")) or finish
    prompt, counted, total = (
        _count(usage.get(f"{name}_tokens")) for name in ("prompt", "completion", "total")
    )
    defect = ""
    if finish in ("abort", "error") or not (finish or (is_done and times)):
        defect = "does not finish its answer"
    return replace(
        reply,
        first_token=next(iter(times), 0),
        # A parser of reasoning or tool calls may hold back every token of a short answer.
        tokens=max(len(times), counted, finish == "length"),
        content="".join(content),
        tool_calls=tuple(calls.values()),
        defect=defect,
        reasoning="".join(reasoning),
        is_cut_off=finish == "length",
        finish_reason=finish,
        reasoning_fields=tuple(sorted(reasoning_fields)),
        usage=(prompt, counted, total),
        has_call_id=has_call_id,
        pieces=len(set(times)),
    )


def _count(value: Json) -> int:
    return value if isinstance(value, int) and 0 <= value < 10**6 else 0


def describe_fault(reply: Reply, expect: Expectation) -> str:
    """Complete "the pod …" if it did not serve a request at all. Return "" if it did."""
    quoted = f": {reply.error}" if reply.error else ""
    if reply.withheld:
        return reply.withheld.value
    if reply.ending is not Ending.COMPLETE:
        return (reply.status and _FAULTS_AFTER_HEADERS.get(reply.ending)) or _FAULTS[reply.ending] + quoted
    if reply.status != expect.status:
        return f"answers with status {reply.status}{quoted}"
    return f"{reply.defect}{quoted}" if reply.defect else ""


def describe_miss(reply: Reply, api: Api, expect: Expectation) -> str:
    """Complete "the pod …" if its answer misses an expectation, which sampling alone can cause."""
    if reply.is_recorded:
        return ""
    if api.generates and reply.status == 200 and not reply.tokens:
        return "generates no token"
    searched = " ".join((reply.content, *(" ".join(call) for call in reply.tool_calls)))
    if expect.contains.casefold() not in searched.casefold():
        return f"answers without {excerpt(expect.contains)!r}"
    if expect.is_json and parse_json(reply.content) is None:
        return "answers with invalid JSON"
    called = (name for name, arguments in reply.tool_calls if isinstance(parse_json(arguments), dict))
    if expect.tool_call and expect.tool_call not in called:
        return f"makes no valid call of {excerpt(expect.tool_call)}"
    return ""


def excerpt(untrusted: str) -> str:
    """Reduce a server's text to one short line without secrets, markup, mentions or links."""
    line = " ".join(re.sub(r"[^ -~]|[`<>@#]|://", " ", mask_text(untrusted[:1000])).split())
    return line if len(line) <= 100 else f"{line[:97]}..."


def quote(generated: str, length: int = 80) -> str:
    """Like `excerpt`, but keep every script, and leave a mark in the place of each removed character."""
    line = " ".join(mask_text(generated.strip()[:1000]).split())
    line = "".join(char if char.isprintable() else "\ufffd" for char in line).replace('"', "'")
    line = re.sub(r"[`<>@#&\[\]\\]|:(?=//)|!(?=\d)|(?<=www)\.|(?<=GH)-", "·", line, flags=re.I)
    return line if len(line) <= length else f"{line[: length - 3]}..."


def _error_message(document: Json) -> str:
    places = (("error", "message"), ("error",), ("message",), ("detail",))
    return excerpt(next(filter(None, (text(at(document, *place)) for place in places)), ""))
