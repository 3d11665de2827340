"""Send one prompt that nearly fills the reported context, to find a limit that is not reported. No I/O.

Only the candidate gets it. A running stable gets one only if the candidate falls short, and no longer one
than it takes to show the difference. The measured speed limits every prompt, so that none stalls a server.
"""

from dataclasses import dataclass
from typing import NamedTuple

from gitops_rollout.api.policy.probe import Api, Expectation, ProbeRequest
from gitops_rollout.checks.probe.context_length import (
    MAX_CONFIRMED,
    MAX_SENT,
    SAME_CONTEXT,
    ContextComparer,
    TokenCounts,
)
from gitops_rollout.checks.probe.conversation import UNRECORDED, Conversation
from gitops_rollout.checks.probe.grading import TOO_LONG, is_garbled
from gitops_rollout.checks.probe.left_out import NO_RECORD, NO_TIME, NOT_SHOWN, OptionalTest
from gitops_rollout.checks.probe.questions import RECALL_QUESTIONS, tell_story
from gitops_rollout.checks.probe.reading import MAX_STALL_SECONDS, MIN_TOKENS, build_body
from gitops_rollout.checks.probe.remedies import advise_setting
from gitops_rollout.checks.probe.replies import Ending, Reply, describe_fault, excerpt
from gitops_rollout.planner.state.facts import Answer, Finding, Sample

_SHARE_WITH_CLIENTS = 0.75
"""Of the context. Where all slots share one cache, the requests of clients need the rest."""
_GROWTH = 1.5
"""The time to read a prompt grows with this power of its length, because attention is quadratic."""
_LONGER = 1.25
"""A prompt shows something new only if it is this many times as long."""
_MIN_TOKENS_PER_PADDING = 0.7
"""An engine that counts fewer leaves out the tokens that it had cached."""
_GARBLED = 3
_TEST = OptionalTest.FULL_CONTEXT


class ReadPrompt(NamedTuple):
    """The longest prompt that both revisions have read so far."""

    model: str
    api: Api
    padding: int
    seconds: float
    """The longest wait for a first token after it."""


@dataclass(slots=True)
class FullContextComparer:
    conversation: Conversation
    context: ContextComparer
    read: ReadPrompt
    changes: list[str]
    """Receives the differences that a person must accept."""

    def compare(self) -> Finding | None:
        """Return a finding only if the probe cannot pass."""
        padding = self._choose_padding()
        if not padding:
            return None
        reply = self._ask(padding)
        is_read = self._has_read(reply, padding)
        if self.conversation.listed[0].is_for_record:
            self.conversation.record(
                self.read.model, _TEST, padding if is_read and not is_garbled(reply) else 0
            )
            return None
        if is_read:
            return self._judge_answers(reply, padding)
        if reply.status == 200 and reply.usage[0]:
            return self._judge_truncation(reply.usage[0], padding)
        return (
            self._judge_refusal(padding) if 400 <= reply.status < 500 else self._judge_fault(reply, padding)
        )

    def _judge_fault(self, reply: Reply, padding: int) -> Finding | None:
        """Stable may share the fault, so it is spared the prompt."""
        is_busy = (
            reply.ending is Ending.TIMED_OUT or reply.status in (503, 504) or TOO_LONG.search(reply.error)
        )
        fault = describe_fault(reply, Expectation())
        if is_busy or reply.withheld or not fault:
            self._leave_out(f"the candidate {fault or 'counts no prompt_tokens'}")
            return None
        remedy = advise_setting(self.conversation.probe, f"contextLength: {self._count(self.read.padding)}")
        reason = f"the candidate {fault}, for a prompt of about {self._count(padding)} tokens"
        reason += f"; if stable cannot serve such a prompt either, {remedy}"
        return Finding(Answer.UNKNOWN, f"{excerpt(self.read.model)}: {reason}", is_broken=True)

    def _choose_padding(self) -> int:
        """Return 0 if no prompt is worth sending, and list the test as left out unless one comes near."""
        conversation, read = self.conversation, self.read
        listing = conversation.listed[0]
        contexts = (self.context.candidate_contexts.get(read.model), self.context.contexts.get(read.model))
        context = min(filter(None, (*contexts, conversation.probe.context_length)), default=0)
        if not context:
            return self._leave_out("no context is reported")
        counts = self.context.counts.get(read.model)
        if counts is None or counts.candidate.per_padding < _MIN_TOKENS_PER_PADDING:
            return self._leave_out("prompt_tokens do not show how much is read")
        count = counts.candidate
        has_clients = listing.is_for_record or conversation.circumstances.has_users
        near = count.to_padding(context * _SHARE_WITH_CLIENTS)
        seconds = min(MAX_STALL_SECONDS, conversation.probe.timeout / 3)
        limits = {
            "": near if has_clients else count.to_padding(context * SAME_CONTEXT - 2 * MIN_TOKENS),
            NO_TIME: int(read.padding * (seconds / max(read.seconds, 1e-3)) ** (1 / _GROWTH)),
            "a longer one could disturb clients": self._limit_for_clients
            if has_clients
            else count.to_padding(MAX_SENT),
        }
        if listing.is_recorded:
            recorded = conversation.recall(read.model, _TEST)
            limits[NO_RECORD if recorded != 0 else NOT_SHOWN] = recorded or 0
        reason = min(limits, key=limits.__getitem__)
        padding = limits[reason] if limits[reason] >= read.padding * _LONGER else 0
        if (longest := padding or read.padding) * _LONGER < near:
            self._leave_out(f"{reason}, so none had over {self._count(longest)} of {context} tokens")
        return padding

    @property
    def _limit_for_clients(self) -> int:
        """The longest padding for a server that has clients. The command's user has chosen to load it."""
        tokens = MAX_SENT if self.conversation.probe.is_standalone else MAX_CONFIRMED * SAME_CONTEXT
        return self._counts.candidate.to_padding(tokens)

    def _judge_truncation(self, tokens: int, padding: int) -> Finding | None:
        needed = min(padding, self._counts.candidate.to_padding(tokens * _LONGER))
        change = f"truncates a prompt of about {self._count(padding)} tokens to a context of {tokens}"
        return self._judge_limit(change, tokens, needed)

    def _judge_refusal(self, padding: int) -> Finding | None:
        change = f"refuses a prompt of about {self._count(padding)} tokens, which fits its reported context"
        return self._judge_limit(change, self._count(self.read.padding), padding)

    def _judge_limit(self, change: str, tokens: int, padding: int) -> Finding | None:
        """A record has shown that stable reads the prompt, or else it would not have been sent."""
        if not self.conversation.listed[0].is_recorded:
            if padding > self._limit_for_clients:
                return self._ask_person(change, tokens)
            if not self._has_read(self._ask(padding, of_stable=True), padding, of_stable=True):
                self._leave_out("stable does not read it either")
                return None
        return self.context.judge_context(self.read.model, change, tokens)

    def _judge_answers(self, first: Reply, padding: int) -> Finding | None:
        change = f"gives garbled answers after a prompt of about {self._count(padding)} tokens"
        later = (self._ask(padding, number) for number in range(1, _GARBLED))
        if not is_garbled(first) or not all(reply.status == 200 and is_garbled(reply) for reply in later):
            return None
        # A record has only one answer, which may have been lucky.
        if self.conversation.listed[0].is_recorded or padding > self._limit_for_clients:
            return self._ask_person(change, self._count(self.read.padding))
        for number in range(_GARBLED):
            stable = self._ask(padding, number, of_stable=True)
            if not self._has_read(stable, padding, of_stable=True) or is_garbled(stable):
                self._leave_out("stable has no sound answer to it either")
                return None
        reason = f"{self.read.api} of {excerpt(self.read.model)}, unlike stable: the candidate {change}"
        return Finding(Answer.NO, reason, answers=(Sample("after a long text", stable.sample, first.sample),))

    def _ask_person(self, change: str, tokens: int) -> Finding | None:
        remedy = advise_setting(self.conversation.probe, f"contextLength: {tokens}")
        self.changes.append(
            f"{excerpt(self.read.model)}: the candidate {change}; if stable does too, {remedy}"
        )
        return None

    def _ask(self, padding: int, number: int = 0, *, of_stable: bool = False) -> Reply:
        conversation, api = self.conversation, self.read.api
        # No cache may hold its beginning, from an earlier prompt or from the other revision.
        story = tell_story(padding, f"{conversation.nonce} {of_stable}")
        body = {**build_body(api, story + RECALL_QUESTIONS[number].prompt(api), MIN_TOKENS), "stream": False}
        send = conversation.send_to_stable if of_stable else conversation.send_to_candidate
        return send(ProbeRequest(UNRECORDED, api), self.read.model, body, number)

    def _has_read(self, reply: Reply, padding: int, *, of_stable: bool = False) -> bool:
        expected = (self._counts.stable if of_stable else self._counts.candidate).to_tokens(padding)
        return not describe_fault(reply, Expectation()) and reply.usage[0] >= max(1, expected * SAME_CONTEXT)

    @property
    def _counts(self) -> TokenCounts:
        return self.context.counts[self.read.model]

    def _count(self, padding: int) -> int:
        return self._counts.candidate.to_tokens(padding)

    def _leave_out(self, reason: str) -> int:
        self.conversation.left_out[_TEST] = reason
        return 0
