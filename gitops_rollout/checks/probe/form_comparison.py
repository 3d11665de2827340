"""Compare the form of a chat model's answers with stable's. No I/O.

Each kind of request is sent once or twice. It is repeated, with other prompts, only while the candidate shows
a trait that stable does not. The trait fails the candidate once chance cannot explain the difference.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from math import comb
from typing import NamedTuple, Protocol

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.probe import AnswerChange, Api, Expectation, Probe, ProbeRequest
from gitops_rollout.checks.probe.form import (
    AMPLE_FOR_TEXT,
    CASES,
    TOKEN_PREFIX,
    Case,
    Form,
    Mark,
    describe_form,
)
from gitops_rollout.checks.probe.grading import ENOUGH_TOKENS
from gitops_rollout.checks.probe.left_out import NOT_SHOWN, OptionalTest
from gitops_rollout.checks.probe.markup import find_tokens, has_reasoning
from gitops_rollout.checks.probe.questions import QUESTIONS
from gitops_rollout.checks.probe.reading import MIN_TOKENS, build_body, choose_limit
from gitops_rollout.checks.probe.remedies import advise_declaration, advise_setting
from gitops_rollout.checks.probe.replies import Ending, Pair, Reply, describe_fault, excerpt, quote
from gitops_rollout.planner.state.facts import Answer, Finding, Sample

_MAX_PAIRS = 20
_CHANCE = 1e-4
"""The highest probability with which equal revisions may show a difference that fails the candidate."""
_MIN_CHOICES = 12
"""A sound but weaker model misses often, so it must miss this many times in a row."""
_MIN_FAULTS = 4
_PATIENCE = 4
"""The tries that stable gets to call the tool, or to fill the schema."""
_TOOL_TOKENS = 16
"""A chat template that passes the tool on makes the prompt longer than this."""
_TRIAL_TOKENS = 32
"""A plain call fits. A model that does not see the tool would write a long answer."""
_MIN_RECORDED = 4
"""Against fewer answers of stable, chance could explain even a trait that the candidate always has."""
_RECORDED = 6
_RECORDED_IF_UNRELIABLE = 14
_MAX_TOKENS = 1536
"""Enough for most reasoning. With its prompt, it fits a context of 2,048."""
_MAX_REFUSALS = 2
"""How many models of stable may refuse a kind of request. Engines count each refusal as an error."""
_MODELS_WITH_FEATURES = 4
_MAX_SECONDS = 120
"""After this time no further model is compared, and only a suspicious request is repeated."""
_MAX_SAMPLES = 4
_FLAWS = frozenset(
    {
        Mark.WRONG_FINISH,
        Mark.LEAKS_REASONING,
        Mark.LEAKS_TOKENS,
        Mark.NO_PROMPT_TOKENS,
        Mark.NO_COMPLETION_TOKENS,
        Mark.NO_TOTAL_TOKENS,
        Mark.NO_CALL_ID,
    }
)


class _Ask(Protocol):
    def __call__(
        self, request: ProbeRequest, model: str, body: Object, question: int, *, spares_stable: bool
    ) -> Pair: ...


class _Trait(NamedTuple):
    """A way in which an answer can differ for its client."""

    description: str
    """Completes "the candidate …"."""
    change: AnswerChange | None
    mark: str
    is_absence: bool = False
    """Whether an answer has the trait if it lacks the mark."""
    needs: tuple[Mark, ...] = (Mark.SERVED,)
    """An answer counts only if it has one of these."""
    is_choice: bool = False
    """Whether a sound model has it in some answers. The candidate then fails only if it always has it."""

    def observe(self, forms: Sequence[Form]) -> list[bool]:
        return [(self.mark in form) != self.is_absence for form in forms if not form.isdisjoint(self.needs)]


_SETTLED = (Mark.ENDED, Mark.ENDLESS)
_TEXT_TRAITS = (
    _Trait("gives empty answers", None, Mark.EMPTY, needs=_SETTLED),
    _Trait("gives garbled answers", None, Mark.GARBLED),
    _Trait("gives wrong answers", None, Mark.WRONG, is_choice=True),
    _Trait("returns reasoning", AnswerChange.NEW_REASONING, Mark.REASONS, is_choice=True),
    _Trait("returns no reasoning", AnswerChange.NO_REASONING, Mark.REASONS, is_absence=True, is_choice=True),
    *(
        _Trait(f"has no field {mark} for its reasoning", change, mark, is_absence=True, needs=(Mark.REASONS,))
        for mark, change in (
            (Mark.REASONING_CONTENT, AnswerChange.RENAMED_TO_REASONING),
            (Mark.REASONING, AnswerChange.RENAMED_TO_REASONING_CONTENT),
        )
    ),
    _Trait("runs to the token limit", AnswerChange.NO_STOP, Mark.ENDLESS, needs=_SETTLED, is_choice=True),
)
_COMMON_TRAITS = (
    _Trait("has reasoning in its content", AnswerChange.REASONING_IN_CONTENT, Mark.LEAKS_REASONING),
    _Trait("gives a wrong finish reason", AnswerChange.FINISH_REASON, Mark.WRONG_FINISH, needs=(Mark.ENDED,)),
    *(
        _Trait(f"reports no plausible usage.{mark.removeprefix('no_')}", AnswerChange.NO_USAGE, mark)
        for mark in (Mark.NO_COMPLETION_TOKENS, Mark.NO_PROMPT_TOKENS, Mark.NO_TOTAL_TOKENS)
    ),
)
_MISSES = {
    AnswerChange.NO_TOOLS: ("makes no tool call", "calls the tool with invalid arguments"),
    AnswerChange.NO_JSON_SCHEMA: ("returns no JSON object", "returns JSON that does not fit the schema"),
}


class _Difference(NamedTuple):
    change: AnswerChange | None
    description: str
    samples: tuple[Sample, ...]


@dataclass(slots=True)
class _Answers:
    """Both revisions' answers to one kind of request. A record may have fewer of stable's."""

    case: Case
    stable: list[Form] = field(default_factory=list)
    candidate: list[Form] = field(default_factory=list)
    samples: list[Sample] = field(default_factory=list)
    prompt_tokens: tuple[int, int] = (0, 0)
    """Stable's and the candidate's count for the last request that both got."""

    @property
    def is_comparable(self) -> bool:
        """Whether stable has shown that it can do what the request asks."""
        return _count(self.stable, Mark.STRUCTURED if self.case.feature else Mark.SERVED) > 0

    @property
    def has_fired(self) -> bool:
        return self.is_comparable or _count(self.candidate, Mark.VALID) > 0

    @property
    def is_unfinished(self) -> bool:
        """Whether only stable's answers ended, with too little time to blame the candidate."""
        has_ended = self.is_comparable and _count(self.stable, Mark.ENDED) > 0
        return has_ended and not _count(self.candidate, *_SETTLED, Mark.FAILED)

    def list_traits(self) -> Iterator[_Trait]:
        feature = self.case.feature
        yield _Trait("fails or hangs", feature, Mark.FAILED, needs=(Mark.SERVED, Mark.FAILED))
        if feature is None:
            yield from _TEXT_TRAITS
        else:
            for miss, mark in zip(_MISSES[feature], (Mark.STRUCTURED, Mark.VALID), strict=True):
                yield _Trait(miss, feature, mark, is_absence=True, needs=_SETTLED, is_choice=True)
            yield _Trait("gives its tool call no id", feature, Mark.NO_CALL_ID, needs=(Mark.STRUCTURED,))
        for token in sorted({found for form in self.candidate for found in form}):
            if token.startswith(TOKEN_PREFIX):
                leak = f"has the template token {token.removeprefix(TOKEN_PREFIX)} in its content"
                yield _Trait(leak, AnswerChange.TEMPLATE_TOKENS, token)
        yield _Trait("has template tokens in its content", AnswerChange.TEMPLATE_TOKENS, Mark.LEAKS_TOKENS)
        yield from _COMMON_TRAITS

    def is_behind(self, trait: _Trait) -> bool:
        """Return whether the candidate has a trait so much more often that further answers may prove it."""
        old, new = self._observe(trait)
        if not old or not new:
            return False
        if trait.is_choice:
            return all(new) and not all(old)
        return sum(new) / len(new) - sum(old) / len(old) > 1 / 3

    def proves(self, trait: _Trait) -> bool:
        old, new = self._observe(trait)
        if trait.mark is Mark.FAILED and all(new) and not any(old):
            return len(new) >= _MIN_FAULTS
        if trait.is_choice and len(new) < _MIN_CHOICES:
            return False
        return _chance_of_split(old, new) <= _CHANCE

    def describe(self, trait: _Trait) -> _Difference:
        new = trait.observe(self.candidate)
        shown = zip(self.samples, self.candidate, strict=True)
        samples = [sample for sample, form in shown if any(trait.observe([form]))]
        description = f"{self.case.subject}, the candidate {trait.description}"
        return _Difference(trait.change, f"{description} ({sum(new)} of {len(new)})", tuple(samples[:2]))

    def _observe(self, trait: _Trait) -> tuple[list[bool], list[bool]]:
        stable = self.stable
        if trait.mark is Mark.ENDLESS:  # a stable that only just fits the limit is no different
            stable = [form for form in stable if Mark.BRIEF in form or Mark.ENDLESS in form]
        return trait.observe(stable), trait.observe(self.candidate)


@dataclass(slots=True)
class FormComparer:
    """Compares the chat models of one probe, one after the other."""

    probe: Probe
    ask: _Ask
    warnings: list[str]
    is_suspicious: bool = False
    """Whether the candidate is behind in requests that have not ended."""
    spares_schema: bool = field(default=False, kw_only=True)
    _models: int = 0
    _seconds: float = 0
    _refusals: list[Case] = field(default_factory=list)
    _has_stable: bool = True
    _differences: list[_Difference] = field(default_factory=list)
    _model: str = ""
    _first_limit: int = 0
    _max_tokens: int = 0
    _may_raise: bool = True
    _plain_tokens: int = 0
    """The tokens of stable's prompt without a tool."""
    changes: list[str] = field(default_factory=list, init=False)
    """The differences from stable that a person must accept."""
    left_out: dict[OptionalTest, str] = field(default_factory=dict, kw_only=True)
    _own_plain_tokens: int = field(default=0, init=False)
    """The same as `_plain_tokens`, for the candidate."""
    _is_tool_unseen: bool = field(default=False, init=False)
    """Whether requests with a tool get only `_TRIAL_TOKENS`."""

    @property
    def _subject(self) -> str:
        return f"{Api.CHAT} of {excerpt(self._model)}"

    def compare(self, model: str, served: Pair) -> Finding | None:
        """Return a finding only if the probe cannot pass. `served` holds the model's first replies."""
        if not self._has_stable:
            return None
        if self._seconds > _MAX_SECONDS:
            self._warn(f"no time was left to compare the form of more than {self._models} models' answers")
            return None
        if not self._models and (declared := ", ".join(self.probe.answer_changes)):
            self.warnings.insert(0, f"not compared, until answerChanges is removed: {declared}")
        self._models += 1
        self._model = model
        self._first_limit = self._max_tokens = choose_limit(self.probe, Api.CHAT, served)
        self._may_raise = True
        self._plain_tokens = self._own_plain_tokens = 0
        self._is_tool_unseen = False
        refusals = len(self._refusals)
        for case in CASES:
            if not self._is_due(case, refused=self._refusals[refusals:]):
                continue
            answers = _Answers(case)
            if case.feature and self._is_flawless_alone(answers):
                continue
            if self._has_crashed(answers):
                return self.conclude() or self._report_crash(answers)
            self._ask(answers)
            if not answers.stable:
                self._has_stable = False
                if served.stable.is_recorded:
                    self._warn("not compared: the form of answers, which stable's record lacks")
                break
        return self.conclude()

    def _is_due(self, case: Case, refused: Sequence[Case]) -> bool:
        if any(difference.change is None for difference in self._differences):
            return False
        if self._refusals.count(case) >= _MAX_REFUSALS:
            return False
        if case.feature is None:
            return True
        if case.feature is AnswerChange.NO_JSON_SCHEMA and self.spares_schema:
            return False
        refused = [*refused, *(other for other in CASES if self._refusals.count(other) >= _MAX_REFUSALS)]
        is_refused = any(other.feature is case.feature for other in refused)
        return self._models <= _MODELS_WITH_FEATURES and not is_refused and not self._is_settled(case.feature)

    def _is_settled(self, change: AnswerChange | None) -> bool:
        return self.probe.allows(change) or change in (found.change for found in self._differences)

    def _is_flawless_alone(self, answers: _Answers) -> bool:
        """Try the candidate first. Stable has users, and some engines end on a request with a grammar."""
        pair = self._send(answers, spares_stable=True)
        form = answers.candidate[-1]
        return Mark.VALID in form and form.isdisjoint(_FLAWS) and not pair.stable.is_for_record

    def _has_crashed(self, answers: _Answers) -> bool:
        """Return whether the candidate no longer serves after a request that stable has not had."""
        if answers.stable or not answers.candidate:
            return False
        if not answers.candidate[0].isdisjoint((Mark.SERVED, Mark.REFUSED, Mark.NO_ROOM)):
            return False
        # Only a short stream is known to work. Another kind of request may never have, or may take too long.
        body = build_body(Api.CHAT, QUESTIONS[0].chat, MIN_TOKENS)
        pair = self.ask(ProbeRequest("sign of life", Api.CHAT), self._model, body, 0, spares_stable=True)
        return bool(describe_fault(pair.candidate, Expectation()))

    def _report_crash(self, answers: _Answers) -> Finding:
        reason = (
            f"{self._subject}: the candidate stopped serving after a request {answers.case.subject}, which "
            f"stable was spared; if stable cannot serve it either, {self._advise([answers.case.feature])}"
        )
        return Finding(Answer.UNKNOWN, reason, answers=tuple(answers.samples), is_broken=True)

    def _ask(self, answers: _Answers) -> None:
        """Repeat one kind of request for as long as it may show a difference."""
        case = answers.case
        while len(answers.candidate) < _MAX_PAIRS and not _is_refused(answers.stable):
            limit = self._max_tokens
            pair = self._send(answers)
            if not answers.stable:
                return
            if case.feature is None:
                self._plain_tokens = self._plain_tokens or pair.stable.usage[0]
                self._own_plain_tokens = self._own_plain_tokens or pair.candidate.usage[0]
                reasons = not answers.stable[-1].isdisjoint((Mark.REASONS, Mark.LEAKS_REASONING))
                self._is_tool_unseen = bool(self._plain_tokens) and not reasons
            elif self._drops_tool(answers):
                self._refusals.append(case)
                self._note_unfired(answers)
                return
            if pair.stable.is_for_record:
                if limit == self._max_tokens and _is_record_complete(answers):
                    break
                continue
            behind = self._note_differences(answers)
            self.is_suspicious = behind and len(answers.candidate) > _PATIENCE
            if not behind and limit == self._max_tokens and not self._needs_more(answers):
                break
        self.is_suspicious = False
        self._note_gaps(answers)
        self._note_unfired(answers)

    def _note_unfired(self, answers: _Answers) -> None:
        if answers.case.feature and self._models == 1 and not answers.has_fired:
            is_tool = answers.case.feature is AnswerChange.NO_TOOLS
            self.left_out[OptionalTest.TOOLS if is_tool else OptionalTest.JSON_SCHEMA] = NOT_SHOWN

    def _note_gaps(self, answers: _Answers) -> None:
        if self._has_lost_tool(answers):
            self.changes.append(f"{self._subject}: the candidate's prompt no longer includes the tools")
        if _is_refused(answers.stable):
            self._refusals.append(answers.case)
        elif answers.is_unfinished and not self._is_settled(AnswerChange.NO_STOP):
            self._warn(
                f"{self._subject}: no answer of the candidate ended in time; raise the probe's timeout"
            )

    def _drops_tool(self, answers: _Answers) -> bool:
        """Return whether stable's template leaves the tool out, so that further tries would be in vain."""
        # A gateway may estimate the count from the messages alone, so one miss is not enough.
        if (
            answers.case.feature is not AnswerChange.NO_TOOLS
            or answers.is_comparable
            or len(answers.stable) < 2
        ):
            return False
        return self._lacks_tool(answers.prompt_tokens[0])

    def _has_lost_tool(self, answers: _Answers) -> bool:
        """The counts show it even for a model that does not call this tool."""
        is_tried = answers.case.feature is AnswerChange.NO_TOOLS and not answers.case.is_streamed
        if not is_tried or answers.is_comparable or _count(answers.candidate, Mark.STRUCTURED):
            return False
        old, new = answers.prompt_tokens
        is_counted = all((old, new, self._plain_tokens, self._own_plain_tokens))
        return is_counted and new - self._own_plain_tokens < _TOOL_TOKENS <= (old - self._plain_tokens) / 2

    def _lacks_tool(self, tokens: int) -> bool:
        return bool(tokens and self._plain_tokens) and abs(tokens - self._plain_tokens) < _TOOL_TOKENS

    def _note_differences(self, answers: _Answers) -> bool:
        """Keep the traits that are proven, and return whether another one may be."""
        is_behind = False
        for trait in answers.list_traits() if answers.is_comparable else ():
            if self._is_settled(trait.change) or not answers.is_behind(trait):
                continue
            # The raw text of a lost tool call is no second change, so the loss is decided first.
            if not answers.proves(trait) or (is_behind and answers.case.feature):
                is_behind = is_behind or len(answers.candidate) < _MAX_PAIRS
                continue
            self._differences.append(answers.describe(trait))
            if trait.change in (None, answers.case.feature):
                return False
        return is_behind

    def _needs_more(self, answers: _Answers) -> bool:
        """Return whether too few answers have been seen, although none is suspicious."""
        if self._seconds > _MAX_SECONDS:
            return False
        asked = len(answers.candidate)
        if answers.case.feature and not answers.is_comparable:
            may_succeed = asked <= _PATIENCE and _count(answers.stable, *_SETTLED) + 1 >= len(answers.stable)
            return may_succeed and not _count(answers.candidate, Mark.VALID)
        is_unseen = not (answers.is_comparable and _count(answers.candidate, Mark.SERVED))
        return asked < 2 and (is_unseen or self._models == 1)

    def _send(self, answers: _Answers, *, spares_stable: bool = False) -> Pair:
        case = answers.case
        number = len(answers.candidate)
        is_trial = case.feature is AnswerChange.NO_TOOLS and self._is_tool_unseen
        limit = min(self._max_tokens, _TRIAL_TOKENS) if is_trial else self._max_tokens
        body = case.build_body(number, limit)
        pair = self.ask(case.request, self._model, body, number, spares_stable=spares_stable)
        old, new = (describe_form(case, number, reply, limit) for reply in pair)
        has_stable = not pair.stable.is_stand_in or pair.stable.is_for_record
        if has_stable:
            answers.stable.append(old)
            answers.prompt_tokens = (pair.stable.usage[0], pair.candidate.usage[0])
        is_quick = pair.stable.seconds * self.probe.max_ratio < self.probe.timeout / 4
        if pair.candidate.ending is Ending.TIMED_OUT and Mark.ENDED in old and is_quick:
            new = frozenset({Mark.FAILED})
        if self._is_settled(AnswerChange.NO_STOP):
            new -= {Mark.ENDLESS}  # proving it again for each kind of request would take minutes
        answers.candidate.append(new)
        shown = _show(pair.stable) if has_stable and not pair.stable.is_recorded else ""
        answers.samples.append(Sample(f'"{quote(case.prompt(number))}"', shown, _show(pair.candidate)))
        called = [reply for reply in pair if not reply.is_recorded]
        self._seconds += max((_waited(reply, self.probe) for reply in called), default=0)
        if is_trial:
            self._is_tool_unseen = self._lacks_tool(pair.stable.usage[0]) and Mark.STRUCTURED not in old
        else:
            self._adjust_limit(called, old if has_stable else frozenset(), new)
        return pair

    def _adjust_limit(self, replies: Sequence[Reply], old: Form, new: Form) -> None:
        """Give a model that needs them as many tokens as the timeout and its context allow."""
        limit = self._max_tokens
        long = [reply for reply in replies if reply.is_cut_off or reply.tokens > limit / 2]
        if Mark.NO_ROOM in old | new:
            self._max_tokens = max(limit // 2, min(limit, 64))
            self._may_raise = False
        elif Mark.LATE in old | new:
            self._max_tokens = max(limit // 2, min(limit, self._first_limit))
        elif long and self._may_raise:
            # Without streaming and usage counts, only the finish reason tells the length.
            per_token = max(reply.seconds / (limit if reply.is_cut_off else reply.tokens) for reply in long)
            affordable = int(self.probe.timeout * 0.75 / max(per_token, 1e-3))
            self._max_tokens = max(limit, min(_MAX_TOKENS, affordable))
            self._may_raise = False
        elif Mark.SERVED in old & new and Mark.ENDED not in old | new:
            self._max_tokens = min(limit, self._first_limit)  # more tokens only cost time
            is_reasoning = not (old | new).isdisjoint((Mark.REASONS, Mark.LEAKS_REASONING))
            if self._max_tokens < AMPLE_FOR_TEXT and not is_reasoning:  # too few to prove `noStop` anyway
                self._max_tokens = min(self._max_tokens, ENOUGH_TOKENS)

    def conclude(self) -> Finding | None:
        """Return the failure that the answers have proven so far."""
        if not self._differences:
            return None
        changes = [difference.change for difference in self._differences]
        reason = "; ".join(difference.description for difference in self._differences)
        remedy = "" if None in changes else f"; {advise_declaration(self.probe, changes)}"
        samples = dict.fromkeys(sample for found in self._differences for sample in found.samples)
        return Finding(
            Answer.NO,
            f"{self._subject}, unlike stable: {reason}{remedy}",
            fails_most_requests=None in changes,
            answers=tuple(samples)[:_MAX_SAMPLES],
        )

    def _advise(self, changes: Sequence[AnswerChange | None]) -> str:
        names = sorted({*self.probe.answer_changes, *filter(None, changes)})
        return advise_setting(self.probe, f"answerChanges: [{', '.join(names)}]")

    def _warn(self, warning: str) -> None:
        if warning not in self.warnings:
            self.warnings.append(warning)


def describe_leak(probe: Probe, request: ProbeRequest, pair: Pair) -> str:
    """Complete "the candidate …" if only its answer to a user's request has reasoning or template tokens."""
    stable, candidate = pair
    if stable.is_recorded or not request.api.generates or not stable.content.strip():
        return ""
    known = f"{stable.content} {request.body}"
    if has_reasoning(candidate.content) and not has_reasoning(known):
        change = AnswerChange.REASONING_IN_CONTENT
        leak = "reasoning"
    elif find_tokens(candidate.content, any_tag=False) and not find_tokens(known, any_tag=False):
        change = AnswerChange.TEMPLATE_TOKENS
        leak = "template tokens"
    else:
        return ""
    if probe.allows(change):
        return ""
    return f"has {leak} in its content, unlike stable; {advise_declaration(probe, [change])}"


def _is_refused(stable: Sequence[Form]) -> bool:
    """Return whether stable does not serve a kind of request. llama.cpp refuses tools with status 500."""
    has_tried = _count(stable, Mark.REFUSED) > 0 or _count(stable, Mark.FAILED, Mark.LATE) > 1
    return has_tried and not _count(stable, Mark.SERVED)


def _is_record_complete(answers: _Answers) -> bool:
    forms = answers.stable
    if len(forms) - _count(forms, Mark.ENDED) > 2 + _count(forms, Mark.ENDED):  # each such answer takes long
        return len(forms) >= _MIN_RECORDED or not answers.is_comparable
    if not answers.is_comparable:
        return len(forms) >= _PATIENCE
    is_reliable = not answers.case.feature or _count(forms, Mark.STRUCTURED) == len(forms)
    return len(forms) >= (_RECORDED if is_reliable else _RECORDED_IF_UNRELIABLE)


def _chance_of_split(old: Sequence[bool], new: Sequence[bool]) -> float:
    """Return the chance that at least as many of all traits fall to the candidate: Fisher's exact test."""
    total = sum(old) + sum(new)
    ways = sum(comb(len(new), own) * comb(len(old), total - own) for own in range(sum(new), total + 1))
    return ways / comb(len(old) + len(new), total)


def _count(forms: Sequence[Form], *marks: Mark) -> int:
    return sum(not form.isdisjoint(marks) for form in forms)


def _waited(reply: Reply, probe: Probe) -> float:
    return probe.timeout if reply.ending is Ending.TIMED_OUT else reply.seconds


def _show(reply: Reply) -> str:
    usage = ", usage {}+{}={}".format(*reply.usage) if any(reply.usage) else ", no usage"
    return quote(describe_fault(reply, Expectation()), 140) or reply.sample + usage
