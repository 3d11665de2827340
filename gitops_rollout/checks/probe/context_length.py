"""Compare how much of a prompt each revision reads, and how much of its model is on the GPU. No I/O.

Ollama cuts the beginning off a prompt that does not fit, and moves layers to the CPU, both without an error.

A difference is only mentioned for declared or approved weights, unless that has left the GPU entirely. So is
a smaller share on the GPU if the GPU is shared or the candidate has traffic, and another count of a short
prompt's tokens.
"""

from dataclasses import dataclass, field
from itertools import cycle, islice
from typing import NamedTuple

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.probe import AnswerChange, Api, ProbeRequest
from gitops_rollout.checks.probe.conversation import FILLER, Conversation
from gitops_rollout.checks.probe.grading import TOO_LONG, Grade, grade_answer
from gitops_rollout.checks.probe.questions import (
    FACT_TOKENS,
    QUESTIONS,
    RECALL_QUESTIONS,
    RECALL_TOPIC,
    SAME_PROMPT,
    tell_story,
)
from gitops_rollout.checks.probe.reading import build_body
from gitops_rollout.checks.probe.remedies import advise_setting
from gitops_rollout.checks.probe.replies import Pair, excerpt
from gitops_rollout.planner.state.facts import Answer, Finding

SAME_CONTEXT = 0.9
"""An engine that fits its context into the free memory finds a little more or less at each start."""
MAX_CONFIRMED = 8192
"""A longer prompt could stall stable's clients, so only the candidate gets it."""
MAX_SENT = 200_000
_GPU_POINTS = 10
_MAX_COUNTED = 4
"""The number of models whose prompt tokens are compared."""


class TokenCount(NamedTuple):
    """How many prompt tokens one revision counts for a story."""

    template: int
    per_padding: float

    def to_tokens(self, padding: int) -> int:
        return int(self.template + (FACT_TOKENS + padding) * self.per_padding)

    def to_padding(self, tokens: float) -> int:
        return int((tokens - self.template) / self.per_padding) - FACT_TOKENS


class TokenCounts(NamedTuple):
    stable: TokenCount
    candidate: TokenCount


@dataclass(slots=True)
class ContextComparer:
    """Its methods return a finding only if the probe cannot pass."""

    conversation: Conversation
    warnings: list[str] = field(default_factory=list)
    _counted: int = 0
    _shortened: set[str] = field(default_factory=set)
    """The models whose shorter context is allowed."""
    contexts: dict[str, int] = field(default_factory=dict, init=False)
    """The context that stable reports for each model."""
    candidate_contexts: dict[str, int] = field(default_factory=dict, init=False)
    counts: dict[str, TokenCounts] = field(default_factory=dict, init=False)
    """For each model that has read a long prompt."""

    def compare_reports(self, model: str, api: Api = Api.CHAT) -> Finding | None:
        """Compare the engines' own numbers. Ollama has them only while the model is loaded."""
        conversation = self.conversation
        if not any(listing.reports or listing.unloaded for listing in conversation.listed):
            return None
        listings = conversation.list_again()
        old = listings.stable.report_on(model)
        self.contexts[model] = old.context
        new = listings.candidate.report_on(conversation.new_name(model))
        self.candidate_contexts[model] = new.context
        if 0 < new.context < old.context:
            change = f"has a context of {new.context} tokens instead of {old.context}"
            is_slight = new.context >= old.context * SAME_CONTEXT
            needs_proof = not is_slight and not self._allows_context(new.context)
            if needs_proof and not self._confirm_context(model, api, new.context):
                self.warnings.append(f"{excerpt(model)}: a request disproves the report of a shorter context")
            elif found := self.judge_context(model, change, new.context, is_slight=is_slight):
                return found
        elif conversation.listed[0].is_for_record and not api.generates and 0 < old.context <= MAX_CONFIRMED:
            self._send_beyond(model, api, old.context)  # a later candidate cannot ask it
        if old.gpuPercent is None or new.gpuPercent is None or new.gpuPercent >= old.gpuPercent:
            return None
        is_allowed = (
            old.gpuPercent - new.gpuPercent < _GPU_POINTS
            or conversation.probe.allows(AnswerChange.CPU_OFFLOAD)
            or conversation.circumstances.shares_gpu
            or conversation.circumstances.has_users  # their models take memory too
            or (conversation.has_other_weights and new.gpuPercent > 0)
        )
        change = f"has {new.gpuPercent}% of the model on the GPU instead of {old.gpuPercent}%"
        declared = ", ".join(sorted((*conversation.probe.answer_changes, AnswerChange.CPU_OFFLOAD)))
        return self._judge(model, change, f"answerChanges: [{declared}]", is_allowed=is_allowed)

    def _confirm_context(self, model: str, api: Api, context: int) -> bool:
        """Return whether a text beyond the candidate's reported context fails to disprove the reports.

        Some releases report a setting, and others the model's own limit.
        """
        stable, candidate = self._send_beyond(model, api, context)
        new = candidate.usage[0]
        if new > context / SAME_CONTEXT:
            return False
        if stable.is_stand_in:
            return True
        is_refused = stable.status != 200 and bool(TOO_LONG.search(stable.error))
        return not is_refused and not 0 < stable.usage[0] * SAME_CONTEXT <= (new or context)

    def _send_beyond(self, model: str, api: Api, context: int) -> Pair:
        tokens = min(context * 5 // 4 + 32, MAX_SENT)
        text = " ".join(islice(cycle(FILLER.split()), tokens))
        body: Object = {"input": text} if api is Api.EMBEDDINGS else {"query": "dog", "documents": [text]}
        if api.generates:
            body = {**build_body(api, f"{self.conversation.nonce} {text}", 1), "stream": False}
        # Without a length in its identity, the request finds a recorded one of any length.
        request = ProbeRequest("context", api)
        return self.conversation.send_once(request, model, body, None, spares_stable=context > MAX_CONFIRMED)

    def compare_prompts(self, model: str, api: Api, padding: int, max_tokens: int) -> Finding | None:
        """Compare the tokens that a short prompt becomes, and then a long one if it has a `padding`."""
        self._counted += 1
        if self._counted > _MAX_COUNTED and not padding:
            return None
        body = {**build_body(api, QUESTIONS[0].prompt(api), 1), "stream": False}
        short = self.conversation.send_once(ProbeRequest("prompt tokens", api), model, body, None)
        old, new = (reply.usage[0] for reply in short)
        if old and new and old != new:
            self.warnings.append(
                f"{excerpt(model)}: the same prompt has {new} prompt_tokens instead of {old}, "
                "so its chat template or tokenizer has changed"
            )
        if not padding or model in self._shortened:
            return None
        return self._ask_for_beginning(
            ProbeRequest(RECALL_TOPIC, api, padding=padding), model, max_tokens, short
        )

    def _ask_for_beginning(
        self, request: ProbeRequest, model: str, limit: int, short: Pair
    ) -> Finding | None:
        """Ask for facts from the long prompt's first lines, for as long as only stable recalls them."""
        story = tell_story(request.padding, self.conversation.nonce)
        for number, question in enumerate(RECALL_QUESTIONS):
            body = {**build_body(request.api, story + question.prompt(request.api), limit), "stream": False}
            pair = self.conversation.send_once(request, model, body, number)
            old, new = (reply.usage[0] for reply in pair)
            # Subtracting the short prompt leaves out the template's own tokens.
            counts = TokenCounts._make(
                TokenCount(brief.usage[0], (long.usage[0] - brief.usage[0]) / (FACT_TOKENS + request.padding))
                for brief, long in zip(short, pair, strict=True)
            )
            self.counts.setdefault(model, counts)
            if old and new and counts.candidate.per_padding < counts.stable.per_padding * SAME_PROMPT:
                change = f"truncates a prompt of {old} tokens to a context of {new}"
                return self.judge_context(model, change, new)
            stable, candidate = (grade_answer(reply, question, limit) for reply in pair)
            is_lost = candidate in (Grade.WRONG, Grade.LOOPING) or pair.stable.is_for_record
            if stable is not Grade.RIGHT or not is_lost:
                return None
        change = f"recalls nothing from the beginning of a context of {request.padding} tokens, unlike stable"
        return None if pair.stable.is_for_record else self.judge_context(model, change, request.padding // 2)

    def is_shortened(self, model: str) -> bool:
        return model in self._shortened

    def _allows_context(self, tokens: int) -> bool:
        is_declared = 0 < self.conversation.probe.context_length * SAME_CONTEXT <= tokens
        return is_declared or self.conversation.has_other_weights

    def judge_context(
        self, model: str, change: str, tokens: int, *, is_slight: bool = False
    ) -> Finding | None:
        is_allowed = is_slight or self._allows_context(tokens)
        self._shortened.add(model)
        return self._judge(model, change, f"contextLength: {tokens}", is_allowed=is_allowed)

    def _judge(self, model: str, change: str, setting: str, *, is_allowed: bool) -> Finding | None:
        description = f"{excerpt(model)}: the candidate {change}"
        if not is_allowed:
            remedy = advise_setting(self.conversation.probe, setting)
            return Finding(Answer.NO, f"{description}; if that is intended, {remedy}")
        self.warnings.append(description)
        return None
