"""Compare a model's answers to the `scored_prompts` with stable's. No I/O.

Fluent but different answers never fail a candidate; a person decides. It fails only if it ignores or refuses
a part of a request that stable takes, and that is tested even without `compareAnswers`.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from gitops_rollout.api.policy.probe import AnswerChange, Api
from gitops_rollout.checks.probe.conversation import Conversation, Judgement, Stopped, is_sound
from gitops_rollout.checks.probe.distance import (
    Comparison,
    Group,
    ScoredAnswer,
    ScoredAnswers,
    compare,
    find_worst_group,
)
from gitops_rollout.checks.probe.grading import is_garbled
from gitops_rollout.checks.probe.remedies import advise_declaration, advise_setting
from gitops_rollout.checks.probe.replies import Reply, excerpt, quote
from gitops_rollout.checks.probe.scored_answers import AnswerCollector
from gitops_rollout.checks.probe.scored_prompts import (
    LENGTH_PAIRS,
    PROMPTS,
    SCRIPT_PROMPT,
    STOP_PROMPT,
    STOP_SEQUENCES,
    Prompt,
    Shape,
)
from gitops_rollout.planner.state.facts import Answer, Distance, Finding, Sample

_MAX_UNCOMPARED_MODELS = 4
"""Without `compareAnswers`, the prompts only test the chat template, which adapters share."""
_MAX_RECORDED_MODELS = 2
"""Each adds up to 20 kB to the rollout file."""
_MAX_SAMPLES = 3
_TEXTS_ONLY = "only texts were compared, so coarser weights or caches may pass"
_USELESS_LIMIT = {False: 0.2, True: 0.8}
"""For probabilities and for texts, the limit under which even another model would pass."""
_DECLARATIONS = {Shape.TOOL_RESULT: AnswerChange.NO_TOOLS, Shape.STOP: AnswerChange.NO_STOP}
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


@dataclass(slots=True)
class AnswerComparer:
    conversation: Conversation
    with_long_prompts: bool
    _collectors: dict[str, AnswerCollector] = field(default_factory=dict, init=False)
    _obstacles: dict[str, str] = field(default_factory=dict, init=False)

    def compare_short(self, model: str, served: Judgement) -> Finding | None:
        """Send the short prompts. Return a finding only if the probe cannot pass."""
        probe = self.conversation.probe
        if obstacle := self._find_obstacle(served):
            self._obstacles[model] = obstacle
            return None
        risk = self.conversation.circumstances.logprobs_risk if probe.compare_answers else "not needed"
        collector = self._collectors[model] = AnswerCollector(self.conversation, model, served.api, risk)
        self._collect(collector, is_long=False)
        subject = f"{served.api} of {excerpt(model)}"
        if collector.has_crashed:
            server = "the server" if collector.is_for_record else "the candidate"
            reason = f"{subject}: {server} stopped serving after a request for log-probabilities"
            remedy = advise_setting(probe, "compareAnswers: false")
            remedy = remedy if probe.is_standalone else "the next run will not ask for them"
            return Finding(Answer.UNKNOWN, f"{reason}; {remedy}", is_measuring=True, fails_on_logprobs=True)
        refused = (
            _IgnoredInput(prompt, f"{fault}, {prompt.shape}") for prompt, fault in collector.refused.items()
        )
        ignored = [*refused, *_list_ignored_input(collector.stable, collector.candidate)]
        if not ignored:
            return None
        changes = [_DECLARATIONS.get(found.prompt.shape) for found in ignored]
        remedy = "check its chat template" if None in changes else advise_declaration(probe, changes)
        reason = "; ".join(f"the candidate {found.description}" for found in ignored)
        samples = tuple(_show_answers(collector, found.prompt) for found in ignored)
        return Finding(Answer.NO, f"{subject}, unlike stable: {reason}; {remedy}", answers=samples)

    def compare_remaining(self, answered: Mapping[str, Judgement]) -> Finding | None:
        """Send the remaining prompts. Return a finding only if the probe cannot pass."""
        for model, served in answered.items():
            try:
                is_new = served.api.generates and model not in (*self._collectors, *self._obstacles)
                if is_new and (found := self.compare_short(model, served)):
                    return found
                if self.with_long_prompts and model in self._collectors:
                    self._collect(self._collectors[model], is_long=True)
            except Stopped:
                self._obstacles[model] = "no time was left"
        return None

    def report(self, finding: Finding, answered: Mapping[str, Judgement]) -> Finding:
        """Add the outcome of the prompts that have been answered so far."""
        if not self.conversation.probe.compare_answers:
            gaps = dict.fromkeys(filter(None, map(_describe_record, self._collectors.values())))
            return replace(finding, description="; ".join((finding.description, *gaps)))
        for model, served in answered.items():
            if model in self._collectors:
                finding = self._report_model(finding, self._collectors[model], served)
            elif model in self._obstacles:
                finding = finding.with_uncompared(model, self._obstacles[model])
        if finding.answers_changed or any(sample.distance is not None for sample in finding.answers):
            return replace(finding, samples=tuple(map(str, finding.answers[:_MAX_SAMPLES])))
        return finding

    def _find_obstacle(self, served: Judgement) -> str:
        if not served.has_stable:
            return "stable does not serve it now"
        probe = self.conversation.probe
        listing = self.conversation.listed[0]
        is_record = listing.is_recorded or listing.is_for_record
        most = _MAX_RECORDED_MODELS if is_record else _MAX_UNCOMPARED_MODELS
        compares_all = probe.compare_answers and (probe.is_standalone or not is_record)
        has_room = compares_all or len(self._collectors) < most
        return "" if has_room else "too many models"

    def _collect(self, collector: AnswerCollector, *, is_long: bool) -> None:
        collector.collect(prompt for prompt in self._list_prompts(collector.api) if prompt.is_long == is_long)
        if self.conversation.probe.compare_answers and (comparison := _compare(collector)):
            worst = find_worst_group(comparison)
            if worst.distance > worst.limit or collector.is_for_record:
                collector.repeat()

    def _list_prompts(self, api: Api) -> Iterator[Prompt]:
        probe = self.conversation.probe
        for prompt in PROMPTS:
            is_test = prompt.shape is Shape.STOP or (prompt.shape and api is Api.CHAT)
            if (probe.compare_answers or is_test) and not probe.allows(_DECLARATIONS.get(prompt.shape)):
                yield prompt

    def _report_model(self, finding: Finding, collector: AnswerCollector, served: Judgement) -> Finding:
        model = collector.model
        comparison = _compare(collector)
        if comparison is None:
            return finding.with_uncompared(model, self._obstacles.get(model) or _describe_lack(collector))
        if collector.is_for_record:
            return finding
        noise = compare(collector.stable, collector.repeated, by_text=comparison.by_text)
        worst = find_worst_group(comparison, noise)
        suspicions = [*_list_suspicions(collector.stable, collector.candidate)]
        is_changed = worst.distance > worst.limit or bool(suspicions)
        if not is_changed and worst.limit > _USELESS_LIMIT[comparison.by_text]:
            return finding.with_uncompared(model, "stable's own answers vary too much at temperature 0")
        limit = find_worst_group(replace(comparison, groups=comparison.groups[:1]), noise).limit
        distance = Distance(excerpt(model), comparison.short, comparison.long, limit, comparison.by_text)
        finding = replace(finding, distances=(*finding.distances, distance))
        subject = f"the answers of {excerpt(model)}"
        figures = "; ".join(
            (*(f"the candidate {sign}" for sign in suspicions), _describe_figures(collector, worst))
        )
        if not is_changed:
            likeness = (
                f"{subject} are like stable's ({figures})" + f", but {_TEXTS_ONLY}" * comparison.by_text
            )
            return replace(finding, description=f"{finding.description}; {likeness}")
        is_expected = self._is_expected(served)
        where = f" {worst.label}" if worst.label else ""
        change = f"{subject} differ from stable's{where}{', as expected' if is_expected else ''} ({figures})"
        samples = [sample for sample in finding.answers if sample.distance is not None]
        samples += (
            _show_answers(collector, found.prompt, found.distance) for found in comparison.differences
        )
        return replace(
            finding,
            description=f"{change}; {finding.description}",
            answers=tuple(sorted(samples, key=lambda sample: (sample.distance, str(sample)), reverse=True)),
            answers_changed=finding.answers_changed or not is_expected,
        )

    def _is_expected(self, served: Judgement) -> bool:
        stable, candidate = served.pair
        is_repair = stable.tokens > 0 and not is_sound(stable) and is_sound(candidate)
        reasoning = (AnswerChange.NEW_REASONING, AnswerChange.NO_REASONING)
        is_declared = any(map(self.conversation.probe.allows, reasoning))
        return is_repair or is_declared or self.conversation.has_other_weights


def _compare(collector: AnswerCollector) -> Comparison | None:
    """Compare the probabilities, or else the texts."""
    found = compare(collector.stable, collector.candidate)
    if found is None or found.short is None:
        found = compare(collector.stable, collector.candidate, by_text=True)
    return found if found and found.short is not None else None


def _describe_lack(collector: AnswerCollector) -> str:
    if collector.fault:
        return f"the candidate {collector.fault}"
    if collector.unrecorded:
        return "stable's record has too few answers"
    return "too few answers of both revisions have any text"


def _describe_figures(collector: AnswerCollector, worst: Group) -> str:
    comparison = _compare(collector)
    figures = f"distance {worst.distance:.3f}, limit {worst.limit:.3f}"
    if comparison is not None and comparison.long is None:
        figures += ", short prompts only"
    if comparison is not None and comparison.by_text:
        figures += f"; by text, without log-probabilities: {collector.why_no_logprobs or 'stable has none'}"
    return "; ".join(filter(None, (figures, _describe_record(collector))))


def _describe_record(collector: AnswerCollector) -> str:
    """Name the shapes that an earlier release has not recorded."""
    shapes = dict.fromkeys(prompt.shape for prompt in collector.unrecorded if prompt.shape)
    return f"stable's record has no answer {', '.join(shapes)}" if shapes else ""


def _show_answers(collector: AnswerCollector, prompt: Prompt, distance: float | None = None) -> Sample:
    shape = prompt.shape if collector.api is Api.CHAT else ""
    label = "after a long text" if prompt.is_long else shape
    question = f'"{quote(prompt.question(collector.api))}"'
    old, new = (answers.get(prompt) for answers in (collector.stable, collector.candidate))
    shown = [f'"{old.sample}"' if old else "", f'"{new.sample}"' if new else "no answer"]
    return Sample(f"{label}: {question}" if label else question, shown[0], shown[1], distance)


# Find the parts of a request that reach stable's model, but not the candidate's. No I/O. A chat template may
# drop a system message, earlier turns or a tool's result, and the answers stay fluent. The counts in
# `prompt_tokens` prove that, also across tokenizers and templates: a longer history must add tokens.


class _IgnoredInput(NamedTuple):
    prompt: Prompt
    description: str
    """Completes "the candidate …"."""


def _list_ignored_input(stable: ScoredAnswers, candidate: ScoredAnswers) -> Iterator[_IgnoredInput]:
    for brief, full in LENGTH_PAIRS:
        old = _count_growth(stable, brief, full)
        new = _count_growth(candidate, brief, full)
        if old is not None and new is not None and old >= _MIN_GROWTH and new < old * _SAME_GROWTH:
            counts = f"a longer one adds {max(0, new)} prompt_tokens instead of {old}"
            yield _IgnoredInput(full, f"drops {_HISTORIES[full.shape]} ({counts})")
    if _runs_past_stop(stable.get(STOP_PROMPT), candidate.get(STOP_PROMPT)):
        yield _IgnoredInput(STOP_PROMPT, "ignores stop sequences")


def _list_suspicions(stable: ScoredAnswers, candidate: ScoredAnswers) -> Iterator[str]:
    """Yield the signs of lost input that are no proof. Each completes "the candidate …"."""
    for brief, full in LENGTH_PAIRS:
        old = stable.get(full)
        new = candidate.get(full)
        is_counted = None not in (_count_growth(stable, brief, full), _count_growth(candidate, brief, full))
        is_measured = old and new and old.positions and new.positions
        if old and new and not is_counted and not is_measured and full.fact in old.sample:
            yield from [f"misses a fact from {_HISTORIES[full.shape]}"] * (full.fact not in new.sample)
    # By texts, the few prompts of one shape would vanish in the mean.
    for shape in (*_HISTORIES, Shape.PARTS):
        prompts = [prompt for prompt in PROMPTS if prompt.shape is shape]
        if all(_is_garbled_alone(stable.get(prompt), candidate.get(prompt)) for prompt in prompts):
            yield f"gives garbled answers {shape}"
    # A token may be part of a character, and then has no comparable probabilities.
    old = stable.get(SCRIPT_PROMPT)
    new = candidate.get(SCRIPT_PROMPT)
    if old and new and _MISDECODED.search(new.sample) and not _MISDECODED.search(old.sample):
        yield "garbles other scripts in a stream"


def _is_garbled_alone(old: ScoredAnswer | None, new: ScoredAnswer | None) -> bool:
    """An answer without text may be a tool call, or held back by a parser."""
    if not old or not new or not new.sample:
        return False
    return is_garbled(Reply(content=new.sample)) and not is_garbled(Reply(content=old.sample))


def _count_growth(answers: ScoredAnswers, brief: Prompt, full: Prompt) -> int | None:
    counts = [answer.prompt_tokens if answer else 0 for answer in map(answers.get, (brief, full))]
    return counts[1] - counts[0] if min(counts) >= _MIN_COUNT else None


def _runs_past_stop(old: ScoredAnswer | None, new: ScoredAnswer | None) -> bool:
    if not old or not new or not old.sample:
        return False
    # Some engines stop in time, but keep the sequence.
    return new.sample.startswith(tuple(f"{old.sample}{stop} " for stop in STOP_SEQUENCES))
