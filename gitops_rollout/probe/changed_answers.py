"""Notice fluent but different answers by their `distance`. This never fails a candidate. No I/O.

Log-probabilities have crashed some engines, so a running stable gets only requests that the candidate has
answered.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.policy.probe import AnswerChange, Api, Expectation, ProbeRequest
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.probe.conversation import Call, Judgement, Stopped, _Conversation, is_sound
from gitops_rollout.probe.distance import (
    PROMPTS,
    Comparison,
    Prompt,
    ScoredAnswer,
    build_body,
    choose_limit,
    compare,
)
from gitops_rollout.probe.replies import Pair, describe_fault, excerpt, quote
from gitops_rollout.rollout.state.facts import Distance, Finding, Sample

_ASKS_FOR_MERGE = True
"""If False, the distance is only evidence in the probe's result."""
_FIRST, _REPEATED = SCORED_REQUESTS = ("log-probabilities", "log-probabilities again")
_MAX_MODELS = 4
_MAX_RECORDED_MODELS = 2
"""Each adds up to 20 kB to the rollout file."""
_MAX_SAMPLES = 3
_MAX_FAULTS = 2


@dataclass(slots=True)
class AnswerComparer:
    conversation: _Conversation
    with_long_prompts: bool
    _changes: list[str] = field(default_factory=list)
    _notes: list[str] = field(default_factory=list)
    _samples: list[Sample] = field(default_factory=list)
    _distances: list[Distance] = field(default_factory=list)
    _needs_merge: bool = False

    def add_to(self, passed: Finding, answered: Mapping[str, Judgement]) -> Finding:
        """Compare the models that generate, and add the outcome to the result of a probe that has passed."""
        stable = self.conversation.listed[0]
        limit = _MAX_RECORDED_MODELS if stable.is_recorded or stable.is_for_record else _MAX_MODELS
        skipped: dict[str, list[str]] = {}
        for index, model in enumerate(model for model in answered if answered[model].api.generates):
            try:
                obstacle = self._compare(model, answered[model]) if index < limit else "too many models"
            except Stopped:
                obstacle = "no time was left"
            if obstacle:
                skipped.setdefault(obstacle, []).append(excerpt(model))
        for obstacle, models in skipped.items():
            self._notes.append(f"log-probabilities not compared for {first_few(models)}: {obstacle}")
        samples = sorted(self._samples, key=lambda sample: (sample.distance, str(sample)), reverse=True)
        return replace(
            passed,
            description="; ".join((*self._changes, passed.description, *self._notes)),
            samples=tuple(map(str, samples[:_MAX_SAMPLES])) or passed.samples,
            answers=tuple(samples) or passed.answers,
            distances=tuple(self._distances),
            answers_changed=self._needs_merge and _ASKS_FOR_MERGE,
        )

    def _compare(self, model: str, served: Judgement) -> str:
        """Return the reason if the model cannot be compared."""
        stable = served.pair.stable
        if risk := self.conversation.circumstances.logprobs_risk:
            return risk
        if stable.withheld or (stable.is_stand_in and not stable.is_for_record):
            return "stable does not serve it now"
        new = self._ask_candidate(model, served.api)
        if isinstance(new, str):
            return new
        old = (
            new if stable.is_for_record else self._ask_stable(ProbeRequest(_FIRST, served.api), model, [*new])
        )
        comparison = compare(old, new)
        if comparison is None:
            return "too few answers of both revisions have them"
        limit = choose_limit()
        if comparison.distance > limit or stable.is_for_record:
            again = self._ask_stable(ProbeRequest(_REPEATED, served.api), model, [*old])
            limit = choose_limit(compare(old, again))
        if not stable.is_for_record:
            self._report(model, served, comparison, limit)
        return ""

    def _ask_candidate(self, model: str, api: Api) -> dict[Prompt, ScoredAnswer] | str:
        """Return its answers, or else the reason why there are none."""
        answers: dict[Prompt, ScoredAnswer] = {}
        for number, prompt in enumerate(PROMPTS):
            if prompt.is_long and not self.with_long_prompts:
                continue
            body = build_body(api, prompt)
            pair = self.conversation.send_once(
                ProbeRequest(_FIRST, api), model, body, number, spares_stable=True
            )
            if fault := describe_fault(pair.candidate, Expectation()):
                return (
                    answers if prompt.is_long and pair.candidate.status == 400 else f"the candidate {fault}"
                )
            if scored := pair.candidate.scored:
                answers[prompt] = scored
            elif not answers and number >= _MAX_FAULTS:
                return (
                    "stable's record has none" if pair.candidate.is_recorded else "the candidate returns none"
                )
        return answers

    def _ask_stable(
        self, request: ProbeRequest, model: str, prompts: Sequence[Prompt]
    ) -> dict[Prompt, ScoredAnswer]:
        def send(stable_call: Call, same_call: Call) -> Pair:
            is_for_record = self.conversation.listed[0].is_for_record  # stable is then the only pod
            return self.conversation.send(stable_call, same_call if is_for_record else Call(Api.MODELS))

        ask = replace(self.conversation, send=send).send_once
        answers = {}
        faults = 0
        for prompt in prompts:
            reply = ask(request, model, build_body(request.api, prompt), PROMPTS.index(prompt)).stable
            if scored := reply.scored:
                answers[prompt] = scored
            faults += bool(describe_fault(reply, Expectation()))
            if faults >= _MAX_FAULTS:
                break
        return answers

    def _report(self, model: str, served: Judgement, comparison: Comparison, limit: float) -> None:
        self._distances.append(Distance(excerpt(model), comparison.short, comparison.long, limit))
        subject = f"the answers of {excerpt(model)}"
        figures = f"distance {comparison.distance:.3f}, limit {limit:.3f}"
        figures += ", short prompts only" if comparison.long is None else ""
        if comparison.distance <= limit:
            self._notes.append(f"{subject} are like stable's ({figures})")
            return
        stable, candidate = served.pair
        is_repair = stable.tokens > 0 and not is_sound(stable) and is_sound(candidate)
        is_expected = (
            self.conversation.is_other_model(model)
            or any(
                map(self.conversation.probe.allows, (AnswerChange.NEW_REASONING, AnswerChange.NO_REASONING))
            )
            or is_repair
        )
        self._needs_merge |= not is_expected
        self._changes.append(
            f"{subject} differ from stable's{', as expected' if is_expected else ''} ({figures})"
        )
        for distance, prompt, old, new in comparison.differences:
            question = (
                "after a long text: " if prompt.is_long else ""
            ) + f'"{quote(prompt.question(served.api))}"'
            self._samples.append(Sample(question, f'"{old}"', f'"{new}"', distance))
