"""Ask as a client that sets nothing: no sampling settings, no token limit, and ordinary HTTP headers. No I/O.

The server's defaults then decide the answer, and a proxy may compress its stream. One request shows all of
that. It is repeated if its answer is short, or while the candidate's answers have a flaw that stable's lack.
"""

from collections.abc import Sequence
from dataclasses import replace
from enum import StrEnum

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.probe import AnswerChange, Api, Expectation, Probe, ProbeRequest
from gitops_rollout.checks.probe.conversation import Call, Conversation
from gitops_rollout.checks.probe.grading import ENOUGH_TOKENS, ends_in_loop, is_word_salad
from gitops_rollout.checks.probe.left_out import OptionalTest
from gitops_rollout.checks.probe.remedies import advise_declaration
from gitops_rollout.checks.probe.replies import Ending, Pair, Reply, describe_fault, excerpt, quote
from gitops_rollout.planner.state.facts import Answer, Finding, Sample

DEFAULTS_REQUEST = ProbeRequest("defaults", Api.CHAT)
_TOPICS = (
    *("a lighthouse", "a lost dog", "a long journey", "an old bridge"),
    *("a cold winter", "two sisters", "a night train", "a small island"),
)
_NEEDED = 3
"""The answers with a flaw that fail the candidate."""
_NEEDED_FOR_TEXT = 6
"""Sampling may garble some answers, so such a flaw needs this many, and no sound answer that is as long."""
_RECORDED = 4
_EVENTS = 264
"""The probe hangs up after this many. That shows the usual default limits, of up to 256 tokens."""
_LONG = 257
_TRIES_FOR_LENGTH = 3
_MIN_WORDS = 20
_SLOW_PIECE = 0.1
_MIN_CHARACTERS = 16
_EVENT_COUNT = "events:"
_CHARACTER_COUNT = "characters:"


class _Mark(StrEnum):
    """A fact about one answer. The values are stored in the record of stable's answers."""

    SERVED = "served"
    FAILED = "failed"
    LATE = "late"
    GARBLED = "garbled"
    LOOPING = "looping"
    VARIED = "varied"
    """It ends in no loop. A record of an earlier release has neither mark."""
    CUT = "cut"
    BUFFERED = "buffered"
    FLOWING = "flowing"


_FLAWS = {
    _Mark.FAILED: ("fails or hangs", None),
    _Mark.GARBLED: (
        "gives answers that are or become garbled; check its default temperature and KV cache",
        None,
    ),
    _Mark.LOOPING: ("ends its answers in a loop", None),
    _Mark.CUT: ("cuts answers off", AnswerChange.CUT_OFF),
    _Mark.BUFFERED: ("holds a stream back, as a proxy that compresses does", AnswerChange.NO_STREAMING),
}
_Marks = frozenset[str]


def compare_defaults(conversation: Conversation, model: str, warnings: list[str]) -> Finding | None:
    """Return a finding only if the probe cannot pass."""
    probe = conversation.probe
    stable: list[_Marks] = []
    candidate: list[_Marks] = []
    for number, topic in enumerate(_TOPICS):
        prompt = f"Write a story of 500 words about {topic}."
        pair = _send(conversation, model, prompt, number)
        if not pair.stable.is_stand_in or pair.stable.is_for_record:
            stable.append(describe_defaults(pair.stable))
        if not stable or _Mark.SERVED not in stable[0]:
            _note_lack_of_stable(conversation, warnings, has_failed=bool(stable))
            return None
        if pair.stable.is_for_record:
            if len(stable) >= _RECORDED:
                return None
            continue
        candidate.append(describe_defaults(pair.candidate))
        missing = _count_missing(probe, stable, candidate)
        if flaw := next((flaw for flaw, count in missing.items() if count <= 0), None):
            return _report(probe, model, flaw, prompt, pair)
        is_suspect = any(count <= len(_TOPICS) - len(candidate) for count in missing.values())
        if not is_suspect and not _may_get_longer(candidate, pair.candidate):
            break
    if gap := _describe_gap(probe, candidate):
        conversation.left_out[OptionalTest.LONG_ANSWERS] = gap
    return None


def _note_lack_of_stable(conversation: Conversation, warnings: list[str], *, has_failed: bool) -> None:
    if has_failed:
        conversation.left_out[OptionalTest.LONG_ANSWERS] = "stable serves no request without options"
    elif conversation.listed[0].is_recorded:
        warnings.append("not compared: the server's defaults, which stable's record lacks")


def _report(probe: Probe, model: str, flaw: _Mark, prompt: str, pair: Pair) -> Finding:
    description, change = _FLAWS[flaw]
    if flaw is _Mark.CUT:
        description += f" after {pair.candidate.tokens} tokens" * pair.candidate.is_cut_off
    remedy = f"; {advise_declaration(probe, [change])}" if change else ""
    subject = f"{Api.CHAT} of {excerpt(model)}, unlike stable: for a client that sets no options"
    stable, candidate = (_show(reply, at_end=flaw in (_Mark.GARBLED, _Mark.LOOPING)) for reply in pair)
    sample = Sample(f'"{prompt}"', "" if pair.stable.is_stand_in else stable, candidate)
    return Finding(Answer.NO, f"{subject}, the candidate {description}{remedy}", answers=(sample,))


def _may_get_longer(candidate: Sequence[_Marks], last: Reply) -> bool:
    """Return whether the model has ended its stories too early to show a late fault, and may not always."""
    longest = max(map(_count_events, candidate))
    tries = _TRIES_FOR_LENGTH if longest > _LONG / 2 else _TRIES_FOR_LENGTH - 1
    return longest < _LONG and last.finish_reason == "stop" and len(candidate) < tries


def _describe_gap(probe: Probe, candidate: Sequence[_Marks]) -> str:
    """Return why the answers could not have shown a late fault, or ""."""
    longest = max(map(_count_events, candidate))
    if longest < _LONG and not probe.allows(AnswerChange.CUT_OFF):
        return f"none had over {longest} tokens"
    is_flawed = all({_Mark.GARBLED, _Mark.LOOPING} & marks for marks in candidate)
    return "no answer is sound, and stable's show no difference" if is_flawed else ""


def describe_defaults(reply: Reply) -> _Marks:
    if reply.recorded_form:
        return frozenset(reply.recorded_form.split())
    if reply.withheld or reply.ending in (Ending.TIMED_OUT, Ending.UNREACHABLE):
        return frozenset({_Mark.LATE})
    if describe_fault(reply, Expectation()):
        return frozenset({_Mark.FAILED})
    text = reply.reasoning + reply.content
    words_per_piece = len(text.split()) / max(1, reply.pieces)
    marks = {
        _Mark.SERVED: True,
        _Mark.GARBLED: is_word_salad(reply),
        _Mark.LOOPING if ends_in_loop(reply) else _Mark.VARIED: True,
        _Mark.CUT: reply.is_cut_off,
        _Mark.BUFFERED: words_per_piece >= _MIN_WORDS and reply.seconds >= _SLOW_PIECE * reply.pieces,
        _Mark.FLOWING: reply.pieces > 1 and words_per_piece <= _MIN_WORDS / 2,
        f"{_EVENT_COUNT}{reply.tokens}": True,
        f"{_CHARACTER_COUNT}{len(text)}": True,
    }
    return frozenset(mark for mark, applies in marks.items() if applies)


def _count_missing(probe: Probe, stable: Sequence[_Marks], candidate: Sequence[_Marks]) -> dict[_Mark, int]:
    """Return each flaw that the candidate has shown, with the further answers that would confirm it."""
    missing = {}
    for flaw, (_, change) in _FLAWS.items():
        if not probe.allows(change) and (count := _count(flaw, stable, candidate)) is not None:
            missing[flaw] = (_NEEDED_FOR_TEXT if flaw in (_Mark.GARBLED, _Mark.LOOPING) else _NEEDED) - count
    return missing


def _count(flaw: _Mark, stable: Sequence[_Marks], candidate: Sequence[_Marks]) -> int | None:
    """Count the candidate's answers with a flaw that stable's lack. None means that it is cleared."""
    flawed = [marks for marks in candidate if flaw in marks]
    if flaw is _Mark.BUFFERED:  # a long answer that is held back may not arrive in time at all
        flawed += [marks for marks in candidate if _Mark.LATE in marks]
        return len(flawed) if flawed and all(_Mark.FLOWING in marks for marks in stable) else None
    is_shared = any(flaw in marks for marks in stable)
    if flaw is _Mark.CUT:
        count = sum(any(_is_cut_sooner(old, new) for old in stable) for new in flawed)
        # A story that stable has ended by itself neither shows nor excuses a limit.
        return count if count or (flawed and not is_shared) else None
    could_loop = any(_Mark.VARIED in marks and _count_events(marks) >= ENOUGH_TOKENS for marks in stable)
    if not flawed or is_shared or (flaw is _Mark.LOOPING and not could_loop):
        return None
    if flaw is _Mark.FAILED:
        return len(flawed)
    # A shorter answer may have ended before the fault begins.
    length = min(_LONG, *map(_count_events, flawed))
    sound = (marks for marks in candidate if _Mark.SERVED in marks and flaw not in marks)
    if any(_count_events(marks) >= length for marks in sound):
        return None
    # An engine may fail or stall on bytes that it cannot decode.
    return len(flawed) + min(_NEEDED, sum(_Mark.SERVED not in marks for marks in candidate))


def _count_events(marks: _Marks) -> int:
    return _read_count(marks, _EVENT_COUNT)


def _is_cut_sooner(old: _Marks, new: _Marks) -> bool:
    """An event may hold several tokens, and the characters of a token vary. So both counts must agree."""
    characters = _read_count(new, _CHARACTER_COUNT)
    share = 0.75 if _Mark.CUT in old else 1.2
    has_fewer_events = _count_events(new) < _count_events(old)
    return has_fewer_events and _MIN_CHARACTERS <= characters < share * _read_count(old, _CHARACTER_COUNT)


def _read_count(marks: _Marks, prefix: str) -> int:
    counts = (mark.removeprefix(prefix) for mark in marks if mark.startswith(prefix))
    return next((int(count) for count in counts if count.isdecimal()), 0)


def _send(conversation: Conversation, model: str, prompt: str, number: int) -> Pair:
    def send(stable_call: Call, candidate_call: Call) -> Pair:
        return conversation.send(
            replace(stable_call, max_events=_EVENTS), replace(candidate_call, max_events=_EVENTS)
        )

    body: Object = {"messages": [{"role": "user", "content": prompt}], "stream": True}
    return replace(conversation, send=send).send_once(DEFAULTS_REQUEST, model, body, number)


def _show(reply: Reply, *, at_end: bool) -> str:
    text = reply.reasoning + reply.content
    sample = f'ends with "{quote(text[-80:])}"' if at_end else reply.sample
    return "" if reply.is_recorded else quote(describe_fault(reply, Expectation()), 140) or sample
