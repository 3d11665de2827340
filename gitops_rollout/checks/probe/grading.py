"""Grade one generated answer. A grade is a rough sign; only many of them, beside stable's, decide."""

import re
import unicodedata
from dataclasses import replace
from enum import StrEnum

from gitops_rollout.checks.probe.questions import Question
from gitops_rollout.checks.probe.replies import Ending, Reply


class Grade(StrEnum):
    """The kind of an answer. The values are stored in the record of stable's answers."""

    RIGHT = "right"
    UNFINISHED = "unfinished"
    """Sound so far, and the answer may have been still to come."""
    WRONG = "wrong"
    LOOPING = "looping"
    """It repeats a phrase, as a sound base model sometimes does."""
    INCOHERENT = "incoherent"
    REPEATING = "repeating"
    EMPTY = "empty"
    UNDECODABLE = "undecodable"
    FAILED = "failed"
    SKIPPED = "skipped"
    """The engine is busy or slow, or its context is too short. That says nothing about its answers."""


GARBAGE = frozenset({Grade.REPEATING, Grade.EMPTY, Grade.UNDECODABLE})
SOUND = frozenset({Grade.RIGHT, Grade.UNFINISHED, Grade.WRONG})

_MAX_CHARACTERS = 32_000
_PASSAGE = 32
"""The words that are judged together, so that a sound start does not hide a garbled end."""
_LOOP_WORDS = (40, 120)
"""The words at the end of a text in which a phrase, or a long sentence, repeats."""
_LOOP_CHARACTERS = 240
_SHORT_UNIT = 16
"""The characters of a token, or of a few."""
ENOUGH_TOKENS = 64
"""The tokens within which even a wordy model gets to the point."""
TOO_LONG = re.compile(r"context|length|too (long|large)|tokens", re.I)
_THINK_TAG = re.compile(r"[<\[◁]/?(?:\w{1,9}:)?think(?:ing)?[>\]▷]", re.I)
_THINKS_ALOUD = re.compile(
    r"\W*((okay|ok|alright|hmm|first|so),|let me|let's|"
    r"(we|i) need|the user|thinking|analysis|channel|嗯|好的)",
    re.I,
)
"""Without a reasoning parser, and with the opening tag in the chat template, only this shows reasoning."""
_PREAMBLE = re.compile(r"(sure|certainly|of course|great|good|that|here|thank|well)\b", re.I)
_UNDECODED = re.compile(r"[\x00-\x08\ud800-\udfff\ufffd]|\w[Ġ▁]\w")
_COMMON_WORD = re.compile(
    r"the|an?|is|are|of|to|in|and|it|that|this|i|we|you|me|so|for|by|what|if|de|l[ae]|que|est?|der|die|und"
)
_EAST_ASIAN = ("hiragana", "katakana", "ideographic")


def grade_answer(reply: Reply, question: Question, max_tokens: int) -> Grade:
    if reply.recorded_grade:
        return Grade(reply.recorded_grade)
    if reply.ending is not Ending.COMPLETE:
        return Grade.SKIPPED if reply.ending in (Ending.TIMED_OUT, Ending.UNREACHABLE) else Grade.FAILED
    if reply.status != 200 or reply.defect:
        is_declined = 400 <= reply.status < 500 or reply.status == 503 or TOO_LONG.search(reply.error)
        return Grade.SKIPPED if is_declined else Grade.FAILED
    return find_garbage(reply) or _grade_text(reply, question, max_tokens)


def find_garbage(reply: Reply) -> Grade | None:
    """Recognize text that is no answer, whatever the question."""
    reasoning, content = _split(reply)
    for part in filter(None, (reasoning, content)):
        # The token limit may cut the last character in two.
        if _UNDECODED.search(part.removesuffix("\ufffd") or part):
            return Grade.UNDECODABLE
        if _ends_in_repeats(part, _SHORT_UNIT, 4):
            return Grade.REPEATING
    # Clients show only the content. Reasoning stands in for it only if the token limit left no room.
    has_text = re.search(r"[^\W_]|\{\s*\}|\[\s*\]", content + (reasoning if reply.is_cut_off else ""))
    return None if has_text or any(name for name, _ in reply.tool_calls) else Grade.EMPTY


def is_word_salad(reply: Reply) -> bool:
    """Recognize prose whose tokens were drawn almost at random, as at a high temperature."""
    # The client may have hung up while the model was still reasoning.
    if find_garbage(replace(reply, is_cut_off=True)) in (Grade.UNDECODABLE, Grade.EMPTY):
        return True
    text = " ".join(_split(reply))
    return _count_scripts(text) > 3 or _lacks_grammar(text, least_share=1 / 10) or _has_garbled_passage(text)


def is_garbled(reply: Reply) -> bool:
    """Recognize an answer that should be prose, and is garbage or word salad."""
    is_held_back = reply.is_cut_off and not reply.content and not reply.reasoning  # by a parser
    return not is_held_back and (find_garbage(reply) is not None or is_word_salad(reply))


def ends_in_loop(reply: Reply) -> bool:
    text = " ".join(filter(None, _split(reply)))
    words = _words(text)
    for size in _LOOP_WORDS:
        tail = words[-size:]
        if len(tail) == size and len({*zip(tail, tail[1:], tail[2:], strict=False)}) <= size / 3:
            return True
    # Some scripts have no spaces between their words.
    return len(text) > _LOOP_CHARACTERS and _ends_in_repeats(text[-_LOOP_CHARACTERS:], 60, 4)


def _grade_text(reply: Reply, question: Question, max_tokens: int) -> Grade:
    reasoning, content = _split(reply)
    right = re.compile(rf"(?<![a-z0-9])(?:{question.answer})(?![a-z0-9])", re.I)
    # Some tokens arrive without an event of their own.
    is_endless = reply.is_cut_off and reply.tokens >= max_tokens * 0.75
    for part, expects_prose in ((reasoning, True), (content, is_endless)):
        if _count_scripts(part) > 3:
            return Grade.INCOHERENT
        if not right.search(part):
            if _loops(part):
                return Grade.LOOPING
            if expects_prose and _lacks_grammar(part):
                return Grade.INCOHERENT
    if is_endless and _has_garbled_passage(content) and not _loops(content):
        return Grade.INCOHERENT
    if right.search(content) or (right.search(reasoning) and reply.is_cut_off):
        return Grade.RIGHT
    is_on_topic = _PREAMBLE.match(content) or _words(question.chat)[-1] in _words(content)
    needs_more = reasoning or _THINKS_ALOUD.match(content) or (is_on_topic and max_tokens < ENOUGH_TOKENS)
    return Grade.UNFINISHED if reply.is_cut_off and (needs_more or not content) else Grade.WRONG


def _split(reply: Reply) -> tuple[str, str]:
    """Return the reasoning and the answer, each with single spaces."""
    *thoughts, content = _THINK_TAG.split(reply.content)
    if thoughts and "/" not in _THINK_TAG.findall(reply.content)[-1]:
        thoughts.append(content)
        content = ""
    reasoning = " ".join((reply.reasoning, *thoughts))
    return " ".join(reasoning[:_MAX_CHARACTERS].split()), " ".join(content[:_MAX_CHARACTERS].split())


def _ends_in_repeats(text: str, longest_unit: int, times: int) -> bool:
    """Return whether at least the second half of a text is one unit, repeated."""
    for unit in range(1, longest_unit + 1):
        length = max(8, unit * times - 1, len(text) // 2)
        tail = text[-length:]
        if len(tail) == length and tail[unit:] == tail[:-unit]:
            return True
    return False


def _loops(text: str) -> bool:
    words = _words(text)
    return _ends_in_repeats(text, 200, 3) or len(words) >= max(12, 6 * len(set(words)))


def _lacks_grammar(text: str, least_share: float = 1 / 20) -> bool:
    """Random tokens have hardly any of the short words that hold sentences together."""
    words = _words(text)
    is_latin = sum(map(str.isascii, words)) > len(words) / 2
    common = sum(bool(_COMMON_WORD.fullmatch(word)) for word in words)
    return is_latin and len(words) >= 12 and common < len(words) * least_share


def _has_garbled_passage(text: str) -> bool:
    words = _words(text)
    ends = range(len(words), _PASSAGE - 1, -_PASSAGE // 2)
    return any(_lacks_grammar(" ".join(words[end - _PASSAGE : end])) for end in ends)


def _count_scripts(text: str) -> int:
    names = (unicodedata.name(char, "").lower() for char in set(text) if char.isalpha())
    return len({"cjk" if name.startswith(_EAST_ASIAN) else name.partition(" ")[0] for name in names})


def _words(text: str) -> list[str]:
    return re.findall(r"\w+", text.casefold())
