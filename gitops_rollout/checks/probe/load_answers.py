"""Judge each answer of the load test against its own request. No I/O.

A batch may garble answers, or hand one request another's. A weak model does similar things by itself, so a
flawed answer counts only if the same request is answered soundly when it is repeated alone. Otherwise the
flaw is the model's own, and is no longer looked for.
"""

import math
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from enum import Enum

from gitops_rollout.api.policy.probe import Api, Expectation
from gitops_rollout.checks.probe.conversation import Call
from gitops_rollout.checks.probe.grading import is_garbled
from gitops_rollout.checks.probe.questions import NAME_QUESTIONS
from gitops_rollout.checks.probe.reading import MIN_TOKENS, build_body
from gitops_rollout.checks.probe.replies import Reply, describe_fault
from gitops_rollout.checks.probe.vectors import parse_sketch

_NAMES = [
    re.compile(rf"(?<![a-z])(?:{question.chat.split()[-1][:-1]}|{question.answer})(?![a-z])", re.I)
    for question in NAME_QUESTIONS
]
"""For each question, its subject or its answer."""
_MANY = 4


class _Flaw(Enum):
    """The value completes "the candidate …"."""

    GARBLED = "garbles answers under load, but not alone"
    FOREIGN = "mixes up the answers of different requests"
    OFF_TOPIC = "misses the question under load, but not alone"


def build_call(api: Api, number: int) -> Call:
    """Return a request without its model. The number keeps it out of caches."""
    question = NAME_QUESTIONS[number % len(NAME_QUESTIONS)]
    if api.generates:
        instruction = "Answer in two sentences." if api is Api.CHAT else ""
        return Call(api, build_body(api, f"[{number}] {instruction}\n{question.prompt(api)}", MIN_TOKENS))
    text = f"[{number}] {question.chat}"
    return Call(api, {"input": text} if api is Api.EMBEDDINGS else {"query": text, "documents": ["one, two"]})


@dataclass(slots=True)
class AnswerJudge:
    api: Api
    _excused: set[_Flaw] = field(default_factory=set)
    _sound: dict[_Flaw, int] = field(default_factory=dict)
    """For each flaw, the first request that was answered without it."""
    _references: dict[int, list[float]] = field(default_factory=dict)
    """The embedding of each question, from a request without a batch."""

    def list_faults(self, replies: Mapping[int, Reply], ask_alone: Callable[[int], Reply]) -> list[str]:
        """Return a description for each flawed answer of a batch. The keys are the requests' numbers."""
        served = {
            number: reply for number, reply in replies.items() if not describe_fault(reply, Expectation())
        }
        for number in served if self.api is Api.EMBEDDINGS else ():
            if (own := number % len(NAME_QUESTIONS)) not in self._references:
                vectors = ask_alone(number).vectors
                self._references[own] = parse_sketch(vectors.sketch) if vectors else []
        faults: dict[int, str] = {}
        for flaw in _Flaw:
            if flaw in self._excused:
                continue
            flawed = [number for number, reply in served.items() if self._has(flaw, number, reply)]
            if flaw not in self._sound and (sound := served.keys() - flawed):
                self._sound[flaw] = min(sound)
            # A model that samples misses a question now and then.
            is_rare = len(flawed) < max(_MANY, len(served) / 2)
            if flaw is _Flaw.OFF_TOPIC and (is_rare or flaw not in self._sound):
                continue
            if flawed := [number for number in flawed if number not in faults]:
                if self._is_own_flaw(flaw, flawed, ask_alone):
                    self._excused.add(flaw)
                else:
                    faults |= dict.fromkeys(flawed, flaw.value)
        return [*faults.values()]

    def describe_gap(self) -> str:
        """Return why some faults could not have been seen, or ""."""
        if self.api is Api.RERANK:
            return "a score does not show its request"
        if _Flaw.GARBLED in self._excused:
            return "some look garbled without load too"
        is_blind = _Flaw.OFF_TOPIC not in self._sound or _Flaw.FOREIGN in self._excused
        return "they do not show their request" if is_blind else ""

    def _is_own_flaw(self, flaw: _Flaw, numbers: list[int], ask_alone: Callable[[int], Reply]) -> bool:
        def recurs(number: int) -> bool:
            reply = ask_alone(number)
            return not describe_fault(reply, Expectation()) and self._has(flaw, number, reply)

        # If a request that was answered soundly has the flaw too, the load has damaged the engine for good.
        return any(map(recurs, numbers)) and not (flaw in self._sound and recurs(self._sound[flaw]))

    def _has(self, flaw: _Flaw, number: int, reply: Reply) -> bool:
        own = number % len(NAME_QUESTIONS)
        if not self.api.generates:
            return self._has_in_vector(flaw, own, reply)
        if flaw is _Flaw.GARBLED:
            return is_garbled(reply)
        text = f"{reply.reasoning} {reply.content}"
        named = {index for index, names in enumerate(_NAMES) if names.search(text)}
        return bool(named - {own}) if flaw is _Flaw.FOREIGN else own not in named

    def _has_in_vector(self, flaw: _Flaw, own: int, reply: Reply) -> bool:
        vectors = reply.vectors
        if vectors is None or vectors.flaw:
            return flaw is _Flaw.GARBLED
        if flaw is not _Flaw.FOREIGN or not self._references.get(own):
            return False
        sketch = parse_sketch(vectors.sketch)
        distances = {index: math.dist(sketch, other) for index, other in self._references.items() if other}
        return min(distances.values()) < distances[own] / 2
