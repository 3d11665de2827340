"""Read the answers of a model that serves requests, and compare them with stable's. No I/O.

At temperature 0 a repeated question repeats its luck, so each pair gets another question. The candidate fails
only if it is far behind stable over all of them. The questions end as soon as that cannot happen any more,
usually after two.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.probe import Api, Expectation, Probe, ProbeRequest
from gitops_rollout.checks.probe.grading import ENOUGH_TOKENS, GARBAGE, SOUND, TOO_LONG, Grade, grade_answer
from gitops_rollout.checks.probe.questions import QUESTIONS, long_text
from gitops_rollout.checks.probe.remedies import choose_remedies
from gitops_rollout.checks.probe.replies import Ending, Pair, Reply, describe_fault, excerpt, quote
from gitops_rollout.checks.probe.vector_comparison import VectorComparer
from gitops_rollout.planner.state.facts import Answer, Finding, Sample

_LEAD = 7
"""Stable's lead, in good answers, that fails the candidate, whose own count twice.

Luck gives it less than once in 1,000 runs, although the first model is read twice.
"""
_ENOUGH = 2
"""The good answers that clear the candidate."""
_GARBLED = 4
"""The garbled answers that fail the candidate even so, if stable is reliable or it has no others."""
_STANDARDS = (
    (SOUND | {Grade.LOOPING, Grade.INCOHERENT}, SOUND | {Grade.LOOPING, Grade.INCOHERENT}),
    (SOUND, SOUND),
    (frozenset({Grade.RIGHT}), frozenset({Grade.RIGHT, Grade.UNFINISHED})),
)
"""The grades that are good for stable and for the candidate. Each standard is applied by itself."""
LONG_PROMPTS = (3000, 1200, 300)
"""In tokens. The next is tried if one does not fit a revision's context or the timeout."""
MAX_STALL_SECONDS = 10
"""How long a prompt may occupy stable. A server with one slot answers no client meanwhile."""
_QUESTION_TOKENS = 30
MIN_TOKENS = 16
_MAX_TOKENS = {Api.CHAT: 256, Api.COMPLETIONS: 64}
_ANSWER_SECONDS = 15
"""A model that never stops takes this long for every answer, so it must not grow with the timeout."""
_MAX_SAMPLES = 4

Ask = Callable[[ProbeRequest, str, Object, int | None], Pair]
"""Sends a request for a model with this body. The number is the question's place in QUESTIONS."""


class _Graded(NamedTuple):
    stable: Grade
    candidate: Grade
    sample: Sample


@dataclass(slots=True)
class Reader:
    """Reads the answers of one probe. Its methods return a finding only if the probe cannot pass."""

    probe: Probe
    ask: Ask
    nonce: str
    samples: list[Sample] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    vectors_changed: bool = False
    is_suspicious: bool = False
    """Whether the candidate is behind in questions that have not ended."""
    on_sound: Callable[[], None] = lambda: None
    """Called when a model has answered the short questions soundly."""
    changes: list[str] = field(default_factory=list, init=False)
    """The differences from stable that a person must accept."""
    refused_padding: int = field(default=0, init=False)
    """The shortest long prompt that only stable's context has room for."""
    max_padding: int = field(default=0, init=False)
    padding: int = field(default=0, init=False)
    """The length of the long prompt that both revisions of the current model have read; else 0."""
    reading_seconds: float = field(default=0, init=False)
    """The time that the slower running revision took to read that prompt."""
    _first_tokens: list[float] = field(default_factory=list, init=False)
    """The seconds to the first token of a running stable, in the current model's answers."""
    _has_only_garbage: bool = field(default=False, init=False)
    """Whether all of both revisions' latest answers were garbage. A long prompt then shows nothing more."""

    def read(self, model: str, api: Api, served: Pair, *, with_long_prompt: bool) -> Finding | None:
        """Read a model's answers. `served` holds its first replies, which show its speed."""
        if not api.generates:
            vectors = VectorComparer(self.probe, self.ask, model, 0, longest=0)
            found = vectors.compare(api)
            self.add_vectors(vectors)
            return found
        self._first_tokens.clear()
        self.padding = 0
        self._has_only_garbage = False
        found = self._read_text(model, api, (0,), choose_limit(self.probe, api, served))
        return found or (self.read_long(model, api, served) if with_long_prompt else None)

    def read_long(self, model: str, api: Api, served: Pair) -> Finding | None:
        """Ask the model that was read last the same questions after a long prompt."""
        if self._has_only_garbage:
            return None
        return self._read_text(
            model, api, self._choose_paddings(model, api), choose_limit(self.probe, api, served)
        )

    def add_vectors(self, vectors: VectorComparer) -> None:
        """Add the outcome of one model's vectors or scores."""
        name = excerpt(vectors.model)
        self._keep(vectors.samples)
        self.warnings += vectors.warnings
        if drift := vectors.changes.get(Api.RERANK):
            self.changes.append(f"the scores of {name} differ from stable's ({drift})")
        if drift := vectors.changes.get(Api.EMBEDDINGS):  # vLLM also reranks with an embedder
            self.vectors_changed = True
            warning = f"the vectors of {name} are not comparable with stable's ({drift})"
            self.warnings.insert(0, f"{warning}, so stored indexes must be rebuilt")

    def _choose_paddings(self, model: str, api: Api) -> Sequence[int]:
        """Return the lengths of the long prompt that stable can read without stalling its clients."""
        longest, *_, shortest = LONG_PROMPTS
        if self.max_padding:
            return [size for size in LONG_PROMPTS if size <= self.max_padding] or [shortest]
        baseline = min(self._first_tokens, default=0)
        # A person may repeat the command, and the questions then come from the server's cache.
        if baseline * longest / _QUESTION_TOKENS <= MAX_STALL_SECONDS and not self.probe.is_standalone:
            return LONG_PROMPTS
        # The cause may also be a queue or the network, which do not grow with the prompt. So try a short one.
        body = build_body(api, long_text(shortest, self.nonce) + QUESTIONS[0].prompt(api), MIN_TOKENS)
        pair = self.ask(ProbeRequest("trial", api, padding=shortest), model, body, None)
        self._add_reading_time(pair)  # every long prompt begins with this one
        trial = pair.stable
        seconds = self.probe.timeout if trial.ending is Ending.TIMED_OUT else trial.first_token
        per_token = (seconds - baseline) / shortest
        paddings = [size for size in LONG_PROMPTS if size * per_token <= MAX_STALL_SECONDS] or [shortest]
        if longest not in paddings:
            server = "the server" if trial.is_stand_in else "stable"
            self.warnings.append(f"{server} reads prompts slowly, so none had over {paddings[0]} tokens")
        return paddings

    def _read_text(self, model: str, api: Api, paddings: Sequence[int], max_tokens: int) -> Finding | None:
        subject = f"{api} of {excerpt(model)}" + (" after a long prompt" if paddings[0] else "")
        for padding in paddings:
            request = ProbeRequest("questions", api, padding=padding)
            graded, is_alone = self._ask_questions(request, model, max_tokens)
            if graded:
                self.padding = 0 if is_alone else padding
                break
        else:
            self.warnings.append(f"not compared: {subject}")
            return None
        garbled = _only_garbage(graded)
        if bad := _find_failures(graded) or (garbled if len(garbled) >= _GARBLED else []):
            grade = Counter(pair.candidate for pair in bad).most_common(1)[0][0]
            samples = tuple(pair.sample for pair in bad if pair.candidate is grade)[:_MAX_SAMPLES]
            fault = "fails or hangs" if grade is Grade.FAILED else f"gives {grade} answers"
            reason = f"the candidate {fault}, unlike stable ({len(bad)} of {len(graded)})"
            return Finding(Answer.NO, f"{subject}: {reason}", fails_most_requests=True, answers=samples)
        samples = tuple(pair.sample for pair in graded[:_ENOUGH])
        is_behind = all(pair.stable in SOUND and pair.candidate not in SOUND for pair in graded)
        if is_behind or garbled:
            reason = "the candidate gives no sound answer, but too few were compared to decide"
            remedy = choose_remedies(self.probe).too_few_answers
            return Finding(Answer.UNKNOWN, f"{subject}: {reason}; {remedy}", answers=samples)
        if is_alone and not padding and _is_mostly_unsound(graded):
            reason = f"{subject}: most answers of the candidate are garbled, and none is right"
            return self._report_alone(reason, samples)
        if all(pair.candidate in GARBAGE for pair in graded):
            reason = f"{subject}: the candidate's answers are empty, repeating or undecodable"
            self.warnings.append(f"{reason}, but stable has no sound one to compare")
            self._has_only_garbage = all(pair.stable in GARBAGE for pair in graded)
        is_void = is_alone or all(pair.stable is Grade.WRONG for pair in graded)
        if is_void and not padding and all(pair.candidate is Grade.WRONG for pair in graded):
            too = "" if is_alone else ", but stable is no better, so their quality was not compared"
            self.warnings.append(f"{subject}: none of {len(graded)} answers to easy questions is right{too}")
        self._keep(samples)
        if not padding and all(pair.candidate in SOUND for pair in graded):
            self.on_sound()
        return None

    def _ask_questions(self, request: ProbeRequest, model: str, limit: int) -> tuple[list[_Graded], bool]:
        """Return the grades, and whether stable gave no answer at all."""
        story = long_text(request.padding, self.nonce)
        label = f"after {request.padding} tokens: " if story else ""
        graded: list[_Graded] = []
        is_alone = True
        for number, question in enumerate(QUESTIONS):
            prompt = question.prompt(request.api)
            pair = self.ask(request, model, build_body(request.api, story + prompt, limit), number)
            has_clients = self.probe.is_standalone or not (
                pair.stable.is_stand_in or pair.stable.is_for_record
            )
            if pair.stable.first_token and has_clients:
                self._first_tokens.append(pair.stable.first_token)
            if story and not number:  # later questions find the story in a cache
                self._add_reading_time(pair)
            stable, candidate = (grade_answer(reply, question, limit) for reply in pair)
            if self._hangs(pair, stable):
                candidate = Grade.FAILED
            if Grade.SKIPPED in (stable, candidate) and (story or candidate not in GARBAGE):
                if not graded and (story or number >= _ENOUGH):
                    if story and stable in SOUND and TOO_LONG.search(pair.candidate.error):
                        self.refused_padding = request.padding
                    break
                continue
            if stable not in (Grade.FAILED, Grade.SKIPPED) and not pair.stable.is_stand_in:
                is_alone = False
            shown = _show_text(pair.stable, stable), _show_text(pair.candidate, candidate)
            graded.append(
                _Graded(stable, candidate, _build_sample(pair, f'{label}"{quote(prompt)}"', *shown))
            )
            self.is_suspicious = bool(_find_failures(graded, _LEAD - _ENOUGH) or _only_garbage(graded))
            may_fail = _find_failures(graded, len(QUESTIONS) - 1 - number)
            needs_all = pair.stable.is_for_record or all(found.candidate in GARBAGE for found in graded)
            needs_all |= is_alone and _is_mostly_unsound(graded)
            if _find_failures(graded) or not (needs_all or may_fail):
                break
        self.is_suspicious = False
        # A rollout also records a broken stable, because the candidate may be its repair.
        is_judged_alone = self.probe.is_standalone and not story
        return graded, is_alone and (is_judged_alone or not pair.stable.is_for_record)

    def _add_reading_time(self, pair: Pair) -> None:
        called = (reply for reply in pair if not reply.is_recorded)
        self.reading_seconds += max((reply.first_token or reply.seconds for reply in called), default=0)

    def _hangs(self, pair: Pair, stable: Grade) -> bool:
        is_quick = stable in SOUND and pair.stable.seconds * self.probe.max_ratio < self.probe.timeout / 4
        return is_quick and pair.candidate.ending is Ending.TIMED_OUT

    def _report_alone(self, reason: str, samples: tuple[Sample, ...]) -> Finding:
        remedy = choose_remedies(self.probe).nothing_to_compare
        return Finding(Answer.UNKNOWN, f"{reason}; {remedy}", answers=samples, is_broken=True)

    def _keep(self, samples: Sequence[Sample]) -> None:
        self.samples = [*self.samples, *samples][:_MAX_SAMPLES]


def choose_limit(probe: Probe, api: Api, served: Pair) -> int:
    """Return the tokens that an answer may have, so that it takes at most half of the timeout."""
    complete = (reply for reply in served if reply.ending is Ending.COMPLETE)
    per_token = max([1e-3, *(reply.seconds / max(1, reply.tokens) for reply in complete)])
    affordable = int(probe.timeout / 2 / per_token)
    useful = max(ENOUGH_TOKENS, int(_ANSWER_SECONDS / per_token))
    return max(MIN_TOKENS, min(_MAX_TOKENS[api], affordable, useful))


def _find_failures(graded: Sequence[_Graded], further: int = 0) -> list[_Graded]:
    """Return the pairs that fail the candidate, or that would if stable won `further` questions."""
    pairs = [*graded, *[_Graded(Grade.RIGHT, Grade.EMPTY, Sample("", "", ""))] * further]
    for for_stable, for_candidate in _STANDARDS:
        good = sum(pair.candidate in for_candidate for pair in pairs)
        if good < _ENOUGH and sum(pair.stable in for_stable for pair in pairs) - 2 * good >= _LEAD:
            return [
                pair for pair in pairs if pair.stable in for_stable and pair.candidate not in for_candidate
            ]
    garbled = [pair for pair in pairs if pair.candidate in GARBAGE]
    stable = [pair.stable for pair in pairs]
    is_reliable = SOUND.issuperset(stable) and stable.count(Grade.RIGHT) >= _LEAD
    return garbled if is_reliable and len(garbled) >= max(_GARBLED, further + 1) else []


def _is_mostly_unsound(graded: Sequence[_Graded]) -> bool:
    """Random tokens sometimes look like a wrong answer, so one of those proves nothing."""
    grades = [pair.candidate for pair in graded]
    return Grade.RIGHT not in grades and 2 * sum(grade in SOUND for grade in grades) < len(grades)


def _only_garbage(graded: Sequence[_Graded]) -> list[_Graded]:
    """If every answer of the candidate is garbage, return the pairs in which stable's is sound."""
    if all(pair.candidate in GARBAGE for pair in graded):
        return [pair for pair in graded if pair.stable in SOUND]
    return []


def build_body(api: Api, prompt: str, max_tokens: int) -> Object:
    body: Object = {"temperature": 0, "max_tokens": max_tokens, "stream": True}
    if api is Api.CHAT:
        return {**body, "messages": [{"role": "user", "content": prompt}]}
    return {**body, "prompt": prompt}


def _build_sample(pair: Pair, question: str, stable: str, candidate: str) -> Sample:
    return Sample(question, "" if pair.stable.is_stand_in else stable, candidate)


def _show_text(reply: Reply, grade: Grade) -> str:
    if not reply.is_recorded:
        return quote(describe_fault(reply, Expectation())) or f"{reply.sample} ({grade})"
    # A recorded sample has its fields in quotes, unless an earlier release wrote it.
    sample = reply.content if '"' in reply.content else f'"{reply.content}"'
    return f"{sample} ({grade})" if reply.content else f"({grade})"
