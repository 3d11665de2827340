"""Ask as a client that sets nothing: no sampling settings, no token limit, and ordinary HTTP headers. No I/O.

The server's defaults then decide the answer, and a proxy may compress its stream. One request shows all of
that. It is repeated only while the candidate's answers have a flaw that stable's lack.
"""

from collections.abc import Sequence
from dataclasses import replace
from enum import StrEnum

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.probe import AnswerChange, Api, Expectation, Probe, ProbeRequest
from gitops_rollout.checks.probe.conversation import Call, Conversation
from gitops_rollout.checks.probe.grading import is_word_salad
from gitops_rollout.checks.probe.remedies import advise_declaration
from gitops_rollout.checks.probe.replies import Ending, Pair, Reply, describe_fault, excerpt, quote
from gitops_rollout.planner.state.facts import Answer, Finding, Sample

DEFAULTS_REQUEST = ProbeRequest("defaults", Api.CHAT)
_TOPICS = ("a lighthouse", "a lost dog", "a long journey", "an old bridge", "a cold winter", "two sisters")
_NEEDED = 3
"""The answers with a flaw that fail the candidate. Sampling may garble some, so that flaw needs all."""
_RECORDED = 4
_EVENTS = 264
"""The probe hangs up after this many. That shows the usual default limits, of up to 256 tokens."""
_EVENTS_FOR_TEXT = 80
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
    CUT = "cut"
    BUFFERED = "buffered"
    FLOWING = "flowing"


_FLAWS = {
    _Mark.FAILED: ("fails or hangs", None),
    _Mark.GARBLED: ("gives garbled answers; check its default temperature", None),
    _Mark.CUT: ("cuts answers off", AnswerChange.CUT_OFF),
    _Mark.BUFFERED: ("holds a stream back, as a proxy that compresses does", AnswerChange.NO_STREAMING),
}
_Marks = frozenset[str]


def compare_defaults(conversation: Conversation, model: str, warnings: list[str]) -> Finding | None:
    """Return a finding only if the probe cannot pass."""
    probe = conversation.probe
    stable: list[_Marks] = []
    candidate: list[_Marks] = []
    events = _EVENTS
    for number, topic in enumerate(_TOPICS):
        prompt = f"Write a story of 300 words about {topic}."
        pair = _send(conversation, model, prompt, number, events)
        if not pair.stable.is_stand_in or pair.stable.is_for_record:
            stable.append(describe_defaults(pair.stable))
        if not stable or _Mark.SERVED not in stable[0]:
            if not stable and conversation.listed[0].is_recorded:
                warnings.append("not compared: the server's defaults, which stable's record lacks")
            return None
        if pair.stable.is_for_record:
            if len(stable) >= _RECORDED:
                return None
            events = _EVENTS_FOR_TEXT
            continue
        candidate.append(describe_defaults(pair.candidate))
        missing = _count_missing(probe, stable, candidate)
        if flaw := next((flaw for flaw, count in missing.items() if count <= 0), None):
            description, change = _FLAWS[flaw]
            if flaw is _Mark.CUT:
                description += f" after {pair.candidate.tokens} tokens" * pair.candidate.is_cut_off
            remedy = f"; {advise_declaration(probe, [change])}" if change else ""
            subject = f"{Api.CHAT} of {excerpt(model)}, unlike stable: for a client that sets no options"
            sample = Sample(
                f'"{prompt}"', "" if pair.stable.is_stand_in else _show(pair.stable), _show(pair.candidate)
            )
            return Finding(Answer.NO, f"{subject}, the candidate {description}{remedy}", answers=(sample,))
        possible = [flaw for flaw, count in missing.items() if count <= len(_TOPICS) - len(candidate)]
        if not possible:
            return None
        events = _EVENTS if _Mark.CUT in possible else _EVENTS_FOR_TEXT
    return None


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
        if not probe.allows(change) and (count := _count(flaw, stable, candidate)):
            missing[flaw] = (len(_TOPICS) if flaw is _Mark.GARBLED else _NEEDED) - count
    return missing


def _count(flaw: _Mark, stable: Sequence[_Marks], candidate: Sequence[_Marks]) -> int:
    """Count the candidate's answers with a flaw; 0 unless stable has shown that it does better."""
    flawed = [marks for marks in candidate if flaw in marks]
    if flaw is _Mark.CUT:
        return sum(any(_is_cut_sooner(old, new) for old in stable) for new in flawed)
    if flaw is _Mark.GARBLED and flawed:  # an engine may fail or stall on bytes that it cannot decode
        flawed += [marks for marks in candidate if _Mark.SERVED not in marks][:_NEEDED]
    if flaw is _Mark.BUFFERED:  # a long answer that is held back may not arrive in time at all
        flawed += [marks for marks in candidate if _Mark.LATE in marks]
        return len(flawed) if all(_Mark.FLOWING in marks for marks in stable) else 0
    return 0 if any(flaw in marks for marks in stable) else len(flawed)


def _is_cut_sooner(old: _Marks, new: _Marks) -> bool:
    """An event may hold several tokens, and the characters of a token vary. So both counts must agree."""
    characters = _read_count(new, _CHARACTER_COUNT)
    share = 0.75 if _Mark.CUT in old else 1.2
    has_fewer_events = _read_count(new, _EVENT_COUNT) < _read_count(old, _EVENT_COUNT)
    return has_fewer_events and _MIN_CHARACTERS <= characters < share * _read_count(old, _CHARACTER_COUNT)


def _read_count(marks: _Marks, prefix: str) -> int:
    counts = (mark.removeprefix(prefix) for mark in marks if mark.startswith(prefix))
    return next((int(count) for count in counts if count.isdecimal()), 0)


def _send(conversation: Conversation, model: str, prompt: str, number: int, events: int) -> Pair:
    def send(stable_call: Call, candidate_call: Call) -> Pair:
        return conversation.send(
            replace(stable_call, max_events=events), replace(candidate_call, max_events=events)
        )

    body: Object = {"messages": [{"role": "user", "content": prompt}], "stream": True}
    return replace(conversation, send=send).send_once(DEFAULTS_REQUEST, model, body, number)


def _show(reply: Reply) -> str:
    return "" if reply.is_recorded else quote(describe_fault(reply, Expectation()), 140) or reply.sample
