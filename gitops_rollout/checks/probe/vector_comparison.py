"""Compare an embedder's vectors, or a reranker's scores, with stable's. The worst text counts. No I/O."""

import json
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.probe import Api, Expectation, Probe, ProbeRequest
from gitops_rollout.checks.probe.questions import (
    PLAIN_TEXTS,
    QUESTIONS,
    SAME_PROMPT,
    VECTOR_BODIES,
    tell_story,
)
from gitops_rollout.checks.probe.remedies import advise_setting, choose_remedies
from gitops_rollout.checks.probe.replies import Ending, Pair, Reply, describe_fault, excerpt, quote
from gitops_rollout.checks.probe.vectors import REPEATED_INDEX, find_drift, find_score_drift
from gitops_rollout.planner.state.facts import Answer, Finding, Sample

_TRIES = 3
_MAX_STALL_SECONDS = 10
_VARIED = (
    "Zürich",
    "Le café était déjà fermé à Noël.",
    "Paris ist die Hauptstadt von Frankreich.",
    "法国的首都是巴黎。",
    "Париж находится во Франции.",
    "القاهرة مدينة كبيرة",
    "Great trip 🙂👍 see you soon!",
    "def capital(country):\n\treturn CAPITALS.get(country, None)",
    '{"country": "France", "city": "Lyon", "population": 522250}',
    "WHERE IS THE EIFFEL TOWER?",
    "Order 4711-B costs $1,299.50 (19% tax).",
    "  <p>France &amp; Spain share a border.</p>\r\n\r\nIt’s long — and high.  ",
    "The French government has its seat in Paris, on the Seine.",
    "Berlin is the capital of Germany.",
    PLAIN_TEXTS[0],  # a cache has this one, but not its neighbours
    "no",
)
_LENGTHS = (200, 440, 3000)
"""In tokens. They rise until stable refuses one, because its report may overstate its context."""
_NEAR = 0.85
_ENDING = (
    "At last they reached Paris, the capital of France. There they studied quantum physics, database indexes "
    "and tax law, and wrote software for a hospital."
)
"""Unlike the story before it, so that a text without its end gets another vector or score."""
_FRAME_TOKENS = 64


@dataclass(slots=True)
class VectorComparer:
    """Compares one model."""

    probe: Probe
    ask: Callable[[ProbeRequest, str, Object, int | None], Pair]
    model: str
    context: int
    """The tokens that stable reports for one text; 0 if unknown."""
    longest: int | None = None
    """The tokens that the candidate must read, if it may read fewer than stable."""
    samples: list[Sample] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    changes: dict[Api, str] = field(default_factory=dict)
    obstacle: str = ""
    """Why the model was not compared."""

    def compare(self, api: Api) -> Finding | None:
        """Return a finding only if the probe cannot pass."""
        found = self._compare_batches(api, is_optional=False)
        if found is None and api is Api.EMBEDDINGS:  # an engine may also return embeddings for a reranker
            return self._compare_batches(Api.RERANK, is_optional=True)
        return found

    def _compare_batches(self, api: Api, *, is_optional: bool) -> Finding | None:
        first, *others = _list_batches(api, self.context)
        pair, found = self._send(api, first, is_optional=is_optional)
        if found or (is_optional and not all(reply.vectors for reply in pair)):
            return found
        if obstacle := _find_obstacle(pair):
            self.obstacle = self.obstacle if is_optional else obstacle
            return self._judge_alone(api, first, pair)
        self.obstacle = ""  # llama.cpp returns garbage as a reranker's embeddings
        self._compare(api, first, pair)
        for batch in others:
            if self.longest is not None and batch.tokens > self.longest:
                break
            pair, found = self._send(api, batch, is_optional=False)
            if found:
                return found
            if pair.stable.is_stand_in and not pair.stable.is_for_record:
                self.warnings.append(f"{self._subject(api)}: stable's record has only three short texts")
                break
            if not _find_obstacle(pair):
                self._compare(api, batch, pair)
            # The next text is up to seven times as long.
            if batch.tokens and (_find_obstacle(pair) or 7 * pair.stable.seconds > _MAX_STALL_SECONDS):
                break
        return None

    def _subject(self, api: Api) -> str:
        return f"{api} of {excerpt(self.model)}"

    def _send(self, api: Api, batch: _Batch, *, is_optional: bool) -> tuple[Pair, Finding | None]:
        request = ProbeRequest("vectors", api, json.dumps(batch.body))
        for _ in range(_TRIES):
            pair = self.ask(request, self.model, batch.body, None)
            if is_optional and not all(reply.vectors for reply in pair):
                return pair, None
            if not (problem := self._describe_problem(batch, pair)):
                return pair, None
            if pair.candidate.vectors is not None and pair.candidate.vectors.flaw == REPEATED_INDEX:
                break  # the cache that causes it would have all texts next time
        subject = self._subject(api) + (f", for {batch.label}" if self.samples else "")
        samples = (_show(batch.label, pair),)
        reason = f"{subject}: the candidate {problem}"
        return pair, Finding(Answer.NO, reason, fails_most_requests=not self.samples, answers=samples)

    def _describe_problem(self, batch: _Batch, pair: Pair) -> str:
        """Complete "the candidate …" if its vectors or scores are unusable, and stable's are not."""
        old = pair.stable.vectors
        new = pair.candidate.vectors
        if old is None:
            return ""
        if new is None:
            is_slow = bool(batch.tokens) and pair.candidate.ending is Ending.TIMED_OUT
            fault = "" if old.flaw or is_slow else describe_fault(pair.candidate, Expectation())
            return fault and fault + self._advise_context(batch, batch.tokens // 2)
        read = pair.candidate.usage[0]
        advice = self._advise_context(batch, min(read, batch.tokens - 1))
        problems = (
            (new.flaw and not old.flaw, f"returns {new.flaw}"),
            (new.count < old.count, f"returns results for {new.count} of {old.count} texts"),
            (
                old.length and new.length not in (old.length, self.probe.vector_length),
                f"returns vectors of length {new.length} instead of {old.length}, which breaks stored "
                f"indexes; if that is intended, {advise_setting(self.probe, f'vectorLength: {new.length}')}",
            ),
            (
                batch.tokens and 0 < read < pair.stable.usage[0] * SAME_PROMPT,
                f"reads {read} of {pair.stable.usage[0]} tokens{advice}",
            ),
        )
        return next((problem for applies, problem in problems if applies), "")

    def _advise_context(self, batch: _Batch, tokens: int) -> str:
        remedy = advise_setting(self.probe, f"contextLength: {tokens}")
        return f"; if that is intended, {remedy}" if batch.tokens else ""

    def _judge_alone(self, api: Api, batch: _Batch, pair: Pair) -> Finding | None:
        new = pair.candidate.vectors
        if new is None or (pair.stable.is_for_record and not self.probe.is_standalone):
            return None
        self.samples.append(_show(batch.label, pair))
        if not new.flaw or not (pair.stable.vectors is None or pair.stable.is_stand_in):
            return None
        remedy = choose_remedies(self.probe).nothing_to_compare
        reason = f"{self._subject(api)}: the candidate returns {new.flaw}; {remedy}"
        return Finding(Answer.UNKNOWN, reason, answers=tuple(self.samples), is_broken=True)

    def _compare(self, api: Api, batch: _Batch, pair: Pair) -> None:
        old = pair.stable.vectors
        new = pair.candidate.vectors
        if old is None or new is None or api in self.changes:
            return
        drift = (find_drift if api is Api.EMBEDDINGS else find_score_drift)(old, new)
        if drift is not None:
            is_single = drift.text is not None and not batch.tokens and drift.text < len(batch.texts)
            label = f'"{quote(batch.texts[drift.text or 0], 40)}"' if is_single else batch.label
            self.changes[api] = f"{drift.description}, for {label}"
            self.samples.insert(0, _show(batch.label, pair))
        elif batch.texts is PLAIN_TEXTS:
            self.samples.append(_show(batch.label, pair))


def _find_obstacle(pair: Pair) -> str:
    old = pair.stable.vectors
    if old is None or (pair.stable.is_stand_in and not pair.stable.is_for_record):
        return "stable returns no result for it"
    if old.flaw:
        return f"stable returns {old.flaw}"
    return "the candidate returns no result for it" if pair.candidate.vectors is None else ""


def _show(label: str, pair: Pair) -> Sample:
    stable = "" if pair.stable.is_stand_in else _show_vectors(pair.stable)
    return Sample(f"{label}:", stable, _show_vectors(pair.candidate))


def _show_vectors(reply: Reply) -> str:
    vectors = reply.vectors
    if vectors is None:
        return "no result"
    if vectors.length == 1:
        return vectors.flaw or f"scores {quote(vectors.sketch)}"
    return vectors.flaw or f"vectors of length {vectors.length}"


class _Batch(NamedTuple):
    """The texts of one request."""

    label: str
    texts: Sequence[str]
    body: Object
    tokens: int = 0
    """The length of its long text, if it has one."""


def _list_batches(api: Api, context: int) -> Iterator[_Batch]:
    """Yield the requests for a model whose context has this many tokens; 0 if that is unknown."""
    yield _Batch("three texts", PLAIN_TEXTS, VECTOR_BODIES[api])
    yield _Batch("varied texts", _VARIED, _build_body(api, _VARIED))
    if api is Api.EMBEDDINGS:  # OpenAI's client libraries ask like this
        yield _Batch("one text in base64", (), {"input": PLAIN_TEXTS[0], "encoding_format": "base64"})
    longest = int(context * _NEAR) or max(_LENGTHS)
    for tokens in sorted({min(length, longest) for length in _LENGTHS}):
        text = tell_story(max(0, tokens - _FRAME_TOKENS), "") + _ENDING
        # A score means something only beside others.
        texts = (text,) if api is Api.EMBEDDINGS else (text, *PLAIN_TEXTS[:2])
        yield _Batch(f"a text of about {tokens} tokens", texts, _build_body(api, texts), tokens)


def _build_body(api: Api, texts: Sequence[str]) -> Object:
    return (
        {"input": [*texts]} if api is Api.EMBEDDINGS else {"query": QUESTIONS[0].chat, "documents": [*texts]}
    )
