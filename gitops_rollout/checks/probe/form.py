"""The requests that show the form of a chat model's answers, and the marks that describe one answer."""

import re
from collections.abc import Iterator
from enum import StrEnum
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object, parse_json, text
from gitops_rollout.api.policy.probe import AnswerChange, Api, ProbeRequest
from gitops_rollout.checks.probe.grading import Grade, find_garbage, grade_answer
from gitops_rollout.checks.probe.markup import find_tokens, has_reasoning
from gitops_rollout.checks.probe.questions import QUESTIONS, Question
from gitops_rollout.checks.probe.replies import Ending, Reply


class Mark(StrEnum):
    """A fact about one answer. The values are stored in the record of stable's answers."""

    LATE = "late"
    """The pod did not get the request, or took too long."""
    NO_ROOM = "noRoom"
    """The request exceeds the model's context."""
    FAILED = "failed"
    REFUSED = "refused"
    """It failed with a status that a retry would get too."""
    SERVED = "served"
    ENDED = "ended"
    """The model ended it before the token limit."""
    BRIEF = "brief"
    """It ended within half of the token limit."""
    ENDLESS = "endless"
    """It reached a token limit that is ample for the request."""
    EMPTY = "empty"
    GARBLED = "garbled"
    WRONG = "wrong"
    WRONG_FINISH = "wrongFinish"
    REASONS = "reasons"
    REASONING = "reasoning"
    REASONING_CONTENT = "reasoning_content"
    LEAKS_REASONING = "leaksReasoning"
    LEAKS_TOKENS = "leaksTokens"
    NO_PROMPT_TOKENS = "no_prompt_tokens"
    NO_COMPLETION_TOKENS = "no_completion_tokens"
    NO_TOTAL_TOKENS = "no_total_tokens"
    """The usage count is missing, zero or implausible."""
    STRUCTURED = "structured"
    """It has the tool call or a JSON object."""
    VALID = "valid"
    """That also fits the schema."""
    NO_CALL_ID = "noCallId"


TOKEN_PREFIX = "token:"  # noqa: S105
"""Starts the mark of each template token in an answer."""
Form = frozenset[str]
"""The marks of one answer."""


class Case(NamedTuple):
    """A kind of request. Each of its requests has another prompt."""

    subject: str
    is_streamed: bool
    feature: AnswerChange | None = None
    """For tools or a schema: the declaration that the candidate may lack them."""

    @property
    def request(self) -> ProbeRequest:
        """Return its identity in the record of stable's answers."""
        return ProbeRequest(
            f"form {self.feature or 'text'}{' streamed' if self.is_streamed else ''}", Api.CHAT
        )

    def prompt(self, number: int) -> str:
        if self.feature is AnswerChange.NO_TOOLS:
            return _TOOL_PROMPTS[number % len(_TOOL_PROMPTS)].format(_CITIES[number % len(_CITIES)])
        # The prompt does not mention JSON, so only an engine that applies the schema returns it.
        return ("Here is a quiz.\n" if number >= len(QUESTIONS) else "") + self.question(number).chat

    def question(self, number: int) -> Question:
        # Both kinds of request together show more questions.
        return _QUESTIONS[(number + 2 * self.is_streamed) % len(QUESTIONS)]

    def build_body(self, number: int, max_tokens: int) -> Object:
        messages: Json = [{"role": "user", "content": self.prompt(number)}]
        body: Object = {"temperature": 0, "max_tokens": max_tokens, "messages": messages}
        if self.is_streamed:
            body |= {"stream": True, "stream_options": {"include_usage": True}}
        if self.feature is AnswerChange.NO_TOOLS:
            about = "Get the current weather in a city."
            function: Json = {"name": _TOOL, "description": about, "parameters": _build_schema("city")}
            body |= {"tools": [{"type": "function", "function": function}], "tool_choice": "auto"}
        elif self.feature is AnswerChange.NO_JSON_SCHEMA:
            schema: Json = {"name": "answer", "strict": True, "schema": _build_schema("answer")}
            body["response_format"] = {"type": "json_schema", "json_schema": schema}
        return body


CASES = (
    Case("without streaming", is_streamed=False),
    Case("with streaming", is_streamed=True),
    Case("with a tool, without streaming", is_streamed=False, feature=AnswerChange.NO_TOOLS),
    Case("with a tool and streaming", is_streamed=True, feature=AnswerChange.NO_TOOLS),
    Case("with a JSON schema, without streaming", is_streamed=False, feature=AnswerChange.NO_JSON_SCHEMA),
    Case("with a JSON schema and streaming", is_streamed=True, feature=AnswerChange.NO_JSON_SCHEMA),
)
_QUESTIONS = sorted(QUESTIONS, key=lambda question: "capital" not in question.chat)
"""Usually only the first four are asked, and even a wordy model names a capital in a few tokens."""
_TOOL = "get_weather"
_TOOL_PROMPTS = (
    "What is the weather in {} right now?",
    "Look up the current weather in {}.",
    "Use the tool to get the weather in {}.",
)
_CITIES = ("Oslo", "Madrid", "Cairo", "Sydney", "Toronto", "Lima", "Vienna")
AMPLE_FOR_TEXT = 256
_AMPLE_FOR_REASONING = 1024
EXCEEDS_CONTEXT = re.compile(
    r"context (length|size|window)|max_(new_|completion_)?tokens|too (long|large)", re.I
)


def find_case(request: ProbeRequest | None) -> Case | None:
    return next((case for case in CASES if case.request == request), None)


def describe_form(case: Case, number: int, reply: Reply, max_tokens: int) -> Form:
    if reply.recorded_form:
        return frozenset(reply.recorded_form.split())
    if reply.withheld or reply.ending in (Ending.TIMED_OUT, Ending.UNREACHABLE):
        return frozenset({Mark.LATE})
    if reply.ending is not Ending.COMPLETE or reply.status != 200 or reply.defect:
        if EXCEEDS_CONTEXT.search(reply.error):
            return frozenset({Mark.NO_ROOM})
        is_final = 400 <= reply.status < 500 and reply.status not in (408, 429)
        return frozenset({Mark.FAILED, Mark.REFUSED} if is_final else {Mark.FAILED})
    return frozenset(
        (
            Mark.SERVED,
            *_mark_ending(reply, max_tokens),
            *_mark_fields(reply),
            *_mark_usage(reply, max_tokens),
            *_mark_result(case, number, reply, max_tokens),
        )
    )


def _mark_ending(reply: Reply, max_tokens: int) -> Iterator[str]:
    if reply.is_cut_off:
        is_answering = reply.content.strip() and not has_reasoning(reply.content)
        if max_tokens >= (AMPLE_FOR_TEXT if is_answering else _AMPLE_FOR_REASONING):
            yield Mark.ENDLESS
        return
    yield Mark.ENDED
    if reply.tokens <= max_tokens / 2:
        yield Mark.BRIEF
    if reply.finish_reason != ("tool_calls" if reply.tool_calls else "stop"):
        yield Mark.WRONG_FINISH


def _mark_fields(reply: Reply) -> Iterator[str]:
    if reply.reasoning.strip():
        yield from (Mark.REASONS, *reply.reasoning_fields)
    if has_reasoning(reply.content, reply.reasoning):
        yield Mark.LEAKS_REASONING
    if tokens := find_tokens(reply.content, any_tag=True):
        yield from (Mark.LEAKS_TOKENS, *(TOKEN_PREFIX + name for name in tokens))


def _mark_usage(reply: Reply, max_tokens: int) -> Iterator[str]:
    prompt, completion, total = reply.usage
    if not 1 < prompt < 20_000:
        yield Mark.NO_PROMPT_TOKENS
    size = len(
        "".join((reply.reasoning, reply.content, *map("".join, reply.tool_calls))).encode(errors="replace")
    )
    # A token has 1 to about 16 bytes. Parsers remove some tokens, and all those of an unfinished call.
    most = 2 * max_tokens if reply.is_cut_off else size + 64
    if not max(1, size / 16) <= completion <= most:
        yield Mark.NO_COMPLETION_TOKENS
    if not total or total != prompt + completion:
        yield Mark.NO_TOTAL_TOKENS


def _mark_result(case: Case, number: int, reply: Reply, max_tokens: int) -> Iterator[str]:
    if case.feature is None:
        if garbage := find_garbage(reply):
            yield Mark.EMPTY if garbage is Grade.EMPTY else Mark.GARBLED
        elif grade_answer(reply, case.question(number), max_tokens) not in (Grade.RIGHT, Grade.UNFINISHED):
            yield Mark.WRONG
        return
    raw = reply.content
    key = "answer"
    if case.feature is AnswerChange.NO_TOOLS:
        raw = next((arguments for name, arguments in reply.tool_calls if name == _TOOL), "")
        key = "city"
    if isinstance(value := parse_json(raw), dict):
        yield Mark.STRUCTURED
        if value.keys() == {key} and text(value[key]):
            yield Mark.VALID
        if reply.tool_calls and not reply.has_call_id:
            yield Mark.NO_CALL_ID


def _build_schema(key: str) -> Object:
    properties: Json = {key: {"type": "string"}}
    return {"type": "object", "properties": properties, "required": [key], "additionalProperties": False}
