"""Compare the promises of the API that each revision keeps, by their `trials`. No I/O.

The candidate is tried first, and one kept trial settles a promise. After a broken one, stable must keep the
promise twice and never break it, or else the test is left out. The candidate has then lost the promise if it
breaks it four times before it keeps it twice. Against a record, it is tried only on the promises that stable
has kept.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.probe import AnswerChange, Api, ProbeRequest
from gitops_rollout.checks.probe import trials
from gitops_rollout.checks.probe.conversation import UNRECORDED, Conversation, Judgement
from gitops_rollout.checks.probe.left_out import NO_RECORD, NO_TIME, NOT_SHOWN, OptionalTest
from gitops_rollout.checks.probe.reading import choose_limit
from gitops_rollout.checks.probe.remedies import advise_declaration
from gitops_rollout.checks.probe.replies import Reply, excerpt
from gitops_rollout.checks.probe.trials import Respondent, Result, Trial
from gitops_rollout.planner.state.facts import Answer, Finding, Sample

_KEPT = 2
_BROKEN = 4
_UNCLEAR = 2
_MAX_SECONDS = 90
"""After this time no further promise is tried."""
_MAX_SECONDS_FOR_OPTIONS = 20
"""They take half of the requests, which is not worth it on a slow engine."""
_NO_EFFECT = "the answers show no effect to compare"


class Promise(NamedTuple):
    test: OptionalTest
    trial: Trial
    breach: str
    """Completes "the candidate …"."""
    declaration: AnswerChange | None = None
    needs_chat: bool = False


ESSENTIAL = (
    Promise(
        OptionalTest.STREAMS, trials.try_stream, "streams another text than it returns without streaming"
    ),
    Promise(
        OptionalTest.STOP,
        partial(trials.try_stop, is_streamed=False),
        "ignores stop sequences",
        AnswerChange.NO_STOP,
    ),
    Promise(
        OptionalTest.STREAMED_STOP,
        partial(trials.try_stop, is_streamed=True),
        "ignores stop sequences in streams",
        AnswerChange.NO_STOP,
    ),
    Promise(OptionalTest.MAX_TOKENS, trials.try_token_limit, "ignores max_tokens"),
    Promise(OptionalTest.MANY_TURNS, trials.try_many_turns, "drops turns of a conversation", needs_chat=True),
    Promise(
        OptionalTest.LATE_TURNS, trials.try_late_turn, "breaks down after several turns", needs_chat=True
    ),
)
"""A candidate that loses one of these fails."""
OPTIONS = (
    Promise(
        OptionalTest.TOP_P, partial(trials.try_repeatable, fields={"top_p": 0.01}), "does not apply top_p"
    ),
    Promise(OptionalTest.SEED, partial(trials.try_repeatable, fields={"seed": 7}), "does not apply seed"),
    Promise(OptionalTest.PENALTY, trials.try_penalty, "does not apply frequency_penalty"),
    Promise(OptionalTest.CHOICES, trials.try_choices, "does not apply n"),
)
"""Engines differ in these, and many clients send none. So a person decides about their loss."""


@dataclass(slots=True)
class PromiseComparer:
    """Tries one model, because the others share its server's code."""

    conversation: Conversation
    model: str
    served: Judgement
    changes: list[str]
    """Receives the differences from stable that a person must accept."""
    is_suspicious: bool = False
    seconds: float = 0
    _stable: Respondent = field(init=False)
    _candidate: Respondent = field(init=False)

    def __post_init__(self) -> None:
        conversation = self.conversation
        self._stable = self._connect(conversation.send_to_stable)
        self._candidate = self._connect(conversation.send_to_candidate)

    def compare(self, promises: Iterable[Promise]) -> Finding | None:
        """Return a finding only if the probe cannot pass."""
        conversation = self.conversation
        for promise in filter(self._applies, promises):
            if obstacle := self._find_obstacle(promise):
                conversation.left_out[promise.test] = obstacle
            elif conversation.listed[0].is_for_record:
                is_kept = self._is_kept_by_stable(promise)
                conversation.record(self.model, promise.test, int(is_kept))
                if not is_kept:
                    conversation.left_out[promise.test] = _NO_EFFECT
            elif found := self._compare(promise):
                return found
        return None

    def _applies(self, promise: Promise) -> bool:
        is_declared = self.conversation.probe.allows(promise.declaration)
        return not is_declared and (self.served.api is Api.CHAT or not promise.needs_chat)

    def _find_obstacle(self, promise: Promise) -> str:
        conversation = self.conversation
        circumstances = conversation.circumstances
        if self.seconds > (_MAX_SECONDS_FOR_OPTIONS if promise in OPTIONS else _MAX_SECONDS):
            return NO_TIME
        if promise.test is OptionalTest.CHOICES and (
            circumstances.logprobs_risk or circumstances.spares_schema
        ):
            return "unusual requests may crash this engine"
        if conversation.listed[0].is_recorded:
            recorded = conversation.recall(self.model, promise.test)
            return NO_RECORD if recorded is None else "" if recorded else NOT_SHOWN
        return ""

    def _compare(self, promise: Promise) -> Finding | None:
        conversation = self.conversation
        results: Counter[Result] = Counter()
        stable_keeps = True
        for number in range(len(trials.SUBJECTS)):
            result = self._candidate.run(promise.trial, number)
            results[result] += 1
            if result is Result.BROKEN and results[result] == 1:
                self.is_suspicious = True
                stable_keeps = conversation.listed[0].is_recorded or self._is_kept_by_stable(promise)
            is_cleared = results[Result.KEPT] >= (_KEPT if results[Result.BROKEN] else 1)
            is_void = results[Result.UNCLEAR] == results.total() >= _UNCLEAR or not stable_keeps
            if is_cleared or is_void or results[Result.BROKEN] >= _BROKEN:
                break
        self.is_suspicious = False
        if results[Result.BROKEN] >= _BROKEN:
            return self._report(promise)
        if not is_cleared:
            conversation.left_out[promise.test] = _NO_EFFECT if stable_keeps else NOT_SHOWN
        return None

    def _is_kept_by_stable(self, promise: Promise) -> bool:
        results: Counter[Result] = Counter()
        while results[Result.KEPT] < _KEPT:
            results[self._stable.run(promise.trial, results.total())] += 1
            if results[Result.BROKEN] or results[Result.UNCLEAR] >= _UNCLEAR + results[Result.KEPT]:
                return False
        return True

    def _report(self, promise: Promise) -> Finding | None:
        subject = f"{self.served.api} of {excerpt(self.model)}"
        breach = f"the candidate {promise.breach}"
        if promise in OPTIONS:
            self.changes.append(f"{subject}, unlike stable: {breach}")
            return None
        declaration = promise.declaration
        remedy = f"; {advise_declaration(self.conversation.probe, [declaration])}" if declaration else ""
        sample = Sample(f"{_BROKEN} trials", self._stable.shown, self._candidate.shown)
        return Finding(Answer.NO, f"{subject}, unlike stable: {breach}{remedy}", answers=(sample,))

    def _connect(self, send: Callable[[ProbeRequest, str, Object, int], Reply]) -> Respondent:
        probe, api = self.conversation.probe, self.served.api

        def send_timed(body: Object) -> Reply:
            reply = send(ProbeRequest(UNRECORDED, api), self.model, body, 0)
            self.seconds += reply.seconds
            return reply

        return Respondent(
            api, send_timed, min(trials.ANSWER_TOKENS, choose_limit(probe, api, self.served.pair))
        )
