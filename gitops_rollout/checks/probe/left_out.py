"""The tests that a probe may leave out. A test that could not have fired is listed too, and is no pass."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum


class OptionalTest(StrEnum):
    LOAD_TEST = "loadTest"
    IDLE_MODELS = "idleModels"
    LOGPROBS = "logprobs"
    LONG_PROMPTS = "longPrompts"
    JSON_SCHEMA = "jsonSchema"
    COMPARISON = "comparison"
    REQUESTS = "requests"
    TOOLS = "tools"
    STREAMS = "streams"
    STOP = "stop"
    STREAMED_STOP = "streamedStop"
    MANY_TURNS = "manyTurns"
    LATE_TURNS = "lateTurns"
    MAX_TOKENS = "maxTokens"
    TEMPERATURE = "temperature"
    TOP_P = "topP"
    SEED = "seed"
    PENALTY = "frequencyPenalty"
    CHOICES = "choices"
    LONG_ANSWERS = "longAnswers"
    FULL_CONTEXT = "fullContext"
    LOAD_ANSWERS = "loadAnswers"


_TITLES = {
    OptionalTest.LOAD_TEST: "the load test",
    OptionalTest.IDLE_MODELS: "models that are not loaded",
    OptionalTest.LOGPROBS: "the comparison of token probabilities",
    OptionalTest.LONG_PROMPTS: "the comparison of answers after long prompts",
    OptionalTest.JSON_SCHEMA: "requests with a JSON schema",
    OptionalTest.COMPARISON: "every comparison",
    OptionalTest.REQUESTS: "the comparison of your requests",
    OptionalTest.TOOLS: "tool calls",
    OptionalTest.STREAMS: "the completeness of streams",
    OptionalTest.STOP: "stop sequences",
    OptionalTest.STREAMED_STOP: "stop sequences in streams",
    OptionalTest.MANY_TURNS: "the length of a long conversation",
    OptionalTest.LATE_TURNS: "answers late in a conversation",
    OptionalTest.MAX_TOKENS: "max_tokens",
    OptionalTest.TEMPERATURE: "temperature",
    OptionalTest.TOP_P: "top_p",
    OptionalTest.SEED: "seed",
    OptionalTest.PENALTY: "frequency_penalty",
    OptionalTest.CHOICES: "several choices (n)",
    OptionalTest.LONG_ANSWERS: "long answers",
    OptionalTest.FULL_CONTEXT: "a prompt near the context's length",
    OptionalTest.LOAD_ANSWERS: "the content of answers under load",
}
NOT_SHOWN = "stable shows no effect to compare"
NO_RECORD = "missing from stable's record"
NO_TIME = "the servers are too slow"


@dataclass(frozen=True, slots=True)
class LeftOut:
    """A test that did not run, or that could not have found its fault."""

    test: OptionalTest
    reason: str
    option: str = ""
    """The option that makes it run."""

    def __str__(self) -> str:
        return f"{_TITLES[self.test]}: {self.reason}" + (self.option and f" (add {self.option})")


def summarize_left_out(left_out: Iterable[tuple[OptionalTest, str]]) -> str:
    by_reason: dict[str, list[str]] = {}
    for test, reason in left_out:
        by_reason.setdefault(reason, []).append(_TITLES[test])
    return "left out: " + "; ".join(f"{', '.join(titles)} ({why})" for why, titles in by_reason.items())
