"""Find the parts of a request that reach stable's model, but not the candidate's. No I/O.

A chat template may drop a system message, earlier turns or a tool's result, and the answers stay fluent. The
counts in `prompt_tokens` prove that, also across tokenizers and templates: a longer history must add tokens.
"""

import re
from collections.abc import Iterator
from typing import NamedTuple

from gitops_rollout.api.policy.probe import AnswerChange
from gitops_rollout.probe.distance import ScoredAnswer, ScoredAnswers
from gitops_rollout.probe.scored_prompts import (
    LENGTH_PAIRS,
    SCRIPT_PROMPT,
    STOP_PROMPT,
    STOP_SEQUENCES,
    Prompt,
    Shape,
)

DECLARATIONS = {Shape.TOOL_RESULT: AnswerChange.NO_TOOLS, Shape.STOP: AnswerChange.NO_STOP}
"""The declarations that allow a candidate to ignore or refuse a shape."""
_HISTORIES = {
    Shape.SYSTEM: "the system message",
    Shape.TURNS: "earlier turns",
    Shape.TOOL_RESULT: "a tool's result",
}
_SAME_GROWTH = 0.65
_MIN_GROWTH = 20
_MIN_COUNT = 6
"""An engine that counts fewer tokens for a prompt leaves out those that it had cached."""
_MISDECODED = re.compile(r"\ufffd[^\ufffd]|\ufffd{3}|\?{3}|[\xc2-\xf4][\xa1-\xbf]")
"""The token limit may cut the last character in two. The last choice is UTF-8 that was read as Latin-1."""


class IgnoredInput(NamedTuple):
    prompt: Prompt
    description: str
    """Completes "the candidate …"."""


def list_ignored_input(stable: ScoredAnswers, candidate: ScoredAnswers) -> Iterator[IgnoredInput]:
    for brief, full in LENGTH_PAIRS:
        old = _count_growth(stable, brief, full)
        new = _count_growth(candidate, brief, full)
        if old is not None and new is not None and old >= _MIN_GROWTH and new < old * _SAME_GROWTH:
            counts = f"a longer one adds {max(0, new)} prompt_tokens instead of {old}"
            yield IgnoredInput(full, f"drops {_HISTORIES[full.shape]} ({counts})")
    if _runs_past_stop(stable.get(STOP_PROMPT), candidate.get(STOP_PROMPT)):
        yield IgnoredInput(STOP_PROMPT, "ignores stop sequences")


def list_suspicions(stable: ScoredAnswers, candidate: ScoredAnswers) -> Iterator[str]:
    """Yield the signs of lost input that are no proof. Each completes "the candidate …"."""
    for brief, full in LENGTH_PAIRS:
        old = stable.get(full)
        new = candidate.get(full)
        is_counted = None not in (_count_growth(stable, brief, full), _count_growth(candidate, brief, full))
        is_measured = old and new and old.positions and new.positions
        if old and new and not is_counted and not is_measured and full.fact in old.sample:
            yield from [f"misses a fact from {_HISTORIES[full.shape]}"] * (full.fact not in new.sample)
    # A token may be part of a character, and then has no comparable probabilities.
    old = stable.get(SCRIPT_PROMPT)
    new = candidate.get(SCRIPT_PROMPT)
    if old and new and _MISDECODED.search(new.sample) and not _MISDECODED.search(old.sample):
        yield "garbles other scripts in a stream"


def _count_growth(answers: ScoredAnswers, brief: Prompt, full: Prompt) -> int | None:
    counts = [answer.prompt_tokens if answer else 0 for answer in map(answers.get, (brief, full))]
    return counts[1] - counts[0] if min(counts) >= _MIN_COUNT else None


def _runs_past_stop(old: ScoredAnswer | None, new: ScoredAnswer | None) -> bool:
    if not old or not new or not old.sample:
        return False
    # Some engines stop in time, but keep the sequence.
    return new.sample.startswith(tuple(f"{old.sample}{stop} " for stop in STOP_SEQUENCES))
