"""Collect both revisions' answers to the `scored_prompts`, for one model. No I/O.

Log-probabilities have crashed some engines. So a running stable is asked for them only after the candidate
has returned them, and a revision that fails on them gets the same prompts without.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from gitops_rollout.api.policy.probe import Api, Expectation, ProbeRequest
from gitops_rollout.checks.probe.conversation import Conversation
from gitops_rollout.checks.probe.distance import REFUSED, ScoredAnswer
from gitops_rollout.checks.probe.form import EXCEEDS_CONTEXT
from gitops_rollout.checks.probe.replies import Ending, Reply, describe_fault
from gitops_rollout.checks.probe.scored_prompts import PROMPTS, Prompt, build_body

FIRST, REPEATED = SCORED_REQUESTS = ("log-probabilities", "log-probabilities again")
"""The identities of these requests in the record of stable's answers."""
_TRIES = 3
_MAX_FAULTS = 2


@dataclass(slots=True)
class AnswerCollector:
    conversation: Conversation
    model: str
    api: Api
    why_no_logprobs: str
    """Empty for as long as they are asked for."""
    stable: dict[Prompt, ScoredAnswer] = field(default_factory=dict)
    candidate: dict[Prompt, ScoredAnswer] = field(default_factory=dict)
    repeated: dict[Prompt, ScoredAnswer] = field(default_factory=dict)
    """Stable's second answers."""
    refused: dict[Prompt, str] = field(default_factory=dict)
    """The candidate's fault on each prompt that stable serves."""
    unrecorded: list[Prompt] = field(default_factory=list)
    fault: str = ""
    """Completes "the candidate …" once it serves no prompt any more."""
    has_crashed: bool = False
    """Whether that began with a request for log-probabilities."""
    _stable_faults: int = 0

    @property
    def is_for_record(self) -> bool:
        """Whether stable is the only pod, so that the candidate's answers are its own."""
        return self.conversation.listed[0].is_for_record

    def collect(self, prompts: Iterable[Prompt]) -> None:
        for prompt in prompts:
            if not self.fault:
                self._ask_candidate(prompt)
        if self.is_for_record:
            self.stable = dict(self.candidate)
        else:
            self._ask_stable(FIRST, self.candidate, self.stable)

    def repeat(self) -> None:
        """Ask stable again, to learn how far it disagrees with itself."""
        self._ask_stable(REPEATED, self.stable, self.repeated)

    def _ask_candidate(self, prompt: Prompt) -> None:
        with_logprobs = not self.why_no_logprobs
        first = self._send_to_candidate(prompt, with_logprobs=with_logprobs)
        if first.is_recorded:  # stable has not served it, so the candidate was spared
            self.unrecorded += [prompt] * (first.logprobs is None)
            return
        if prompt.is_long and (first.status == 400 or first.ending is Ending.TIMED_OUT):
            return
        reply = first
        for _ in range(_TRIES):
            if not _describe(reply):
                break
            reply = self._send_to_candidate(prompt, with_logprobs=False)
        if _describe(reply):
            self._examine_fault(prompt, reply, may_have_crashed=with_logprobs and not first.withheld)
            return
        self.candidate[prompt] = reply.answer
        if with_logprobs and not any(answer.positions for answer in self.candidate.values()):
            if fault := _describe(first):
                self.why_no_logprobs = f"when asked for them, the candidate {fault}"
            elif len(self.candidate) > _MAX_FAULTS:
                is_recorded = self.conversation.listed[0].is_recorded
                self.why_no_logprobs = "a revision has none" if is_recorded else "the candidate returns none"
        elif with_logprobs and first.status >= 500:
            self.why_no_logprobs = f"when asked for them, the candidate {_describe(first)}"

    def _examine_fault(self, prompt: Prompt, reply: Reply, *, may_have_crashed: bool) -> None:
        """Find out whether the candidate refuses only this shape, and whether stable does too."""
        body = build_body(self.api, PROMPTS[0], with_logprobs=False)
        request = ProbeRequest("sign of life", self.api)
        last = self.conversation.send_to_candidate(request, self.model, body, None)
        if _describe(last):
            self.fault = _describe(last)
            self.has_crashed = may_have_crashed and not 400 <= last.status < 500
        elif prompt.shape and not self.is_for_record and not _lacks_time_or_room(reply):
            old = self._send_to_stable(FIRST, prompt, with_logprobs=False)
            if not _describe(old):
                self.refused[prompt] = _describe(reply)

    def _ask_stable(
        self, name: str, known: dict[Prompt, ScoredAnswer], answers: dict[Prompt, ScoredAnswer]
    ) -> None:
        """Add its answers to the prompts in `known`, with log-probabilities where those have them."""
        for prompt in [prompt for prompt in known if prompt not in answers]:
            if self._stable_faults >= _MAX_FAULTS:
                return
            has_none = len(self.stable) > _MAX_FAULTS and not any(
                old.positions for old in self.stable.values()
            )
            with_logprobs = bool(known[prompt].positions) and not has_none and not self._stable_faults
            reply = self._send_to_stable(name, prompt, with_logprobs=with_logprobs)
            is_refusal = 400 <= reply.status < 500 or bool(reply.withheld)
            if with_logprobs and _describe(reply):
                reply = self._send_to_stable(name, prompt, with_logprobs=False)
                self._stable_faults += not is_refusal and not _describe(reply)
            if not _describe(reply):
                answers[prompt] = reply.answer
            elif not is_refusal and not prompt.shape and not reply.is_recorded:
                self._stable_faults += 1

    def _send_to_candidate(self, prompt: Prompt, *, with_logprobs: bool) -> Reply:
        body = build_body(self.api, prompt, with_logprobs=with_logprobs)
        request = ProbeRequest(FIRST, self.api)
        return self.conversation.send_to_candidate(request, self.model, body, PROMPTS.index(prompt))

    def _send_to_stable(self, name: str, prompt: Prompt, *, with_logprobs: bool) -> Reply:
        body = build_body(self.api, prompt, with_logprobs=with_logprobs)
        request = ProbeRequest(name, self.api)
        return self.conversation.send_to_stable(request, self.model, body, PROMPTS.index(prompt))


def _lacks_time_or_room(reply: Reply) -> bool:
    """Other tests judge the speed and the context."""
    return reply.ending is Ending.TIMED_OUT or bool(EXCEEDS_CONTEXT.search(reply.error))


def _describe(reply: Reply) -> str:
    if reply.is_recorded and reply.logprobs in (None, REFUSED):
        return "is not recorded"
    return describe_fault(reply, Expectation())
