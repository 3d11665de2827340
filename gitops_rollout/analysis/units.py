"""Convert an engine's counters to the unit that clients see: HTTP requests.

vLLM and SGLang count each input of a batch, and each of a request's `n` answers, as a request. Failures are
counted once, by the HTTP server. Nor are the inputs of one batch independent evidence of a latency.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import accumulate, pairwise
from operator import sub

from gitops_rollout.analysis.counts import Counts
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.presets import CounterRole

_HISTOGRAM_ROLES = (CounterRole.REQUESTS, CounterRole.LATENCY_SUM)
_PER_ANSWER: Mapping[Engine, tuple[CounterRole, ...]] = {
    Engine.VLLM: (
        *_HISTOGRAM_ROLES,
        CounterRole.GOOD,
        CounterRole.BAD,
        CounterRole.ABANDONED,
        CounterRole.IN_FLIGHT,
        CounterRole.EMPTY,
        CounterRole.ANSWER_TOKENS,
    ),
    Engine.SGLANG: (*_HISTOGRAM_ROLES, CounterRole.ABANDONED),
}
"""The series that count answers, besides the buckets."""
_IN_PREFILL = 2
"""About this many running requests may have no first token yet, and would be taken for broken ones."""
_SPECULATES = 1.01
"""Fewer tokens per step are an artefact: a scrape does not read all counters at the same instant."""


def convert_units(raw: Counts, engine: Engine, *, counts_failures: bool) -> Counts:
    """Return the counts in requests. They stay as they are if the HTTP server is not scraped."""
    size = _answers_per_request(raw)
    by_role = dict(raw.by_role)
    buckets = raw.buckets
    if size > 1:
        buckets = {edge: [count / size for count in counts] for edge, counts in buckets.items()}
        for role in by_role.keys() & _PER_ANSWER[engine]:
            by_role[role] = [count / size for count in by_role[role]]
    if engine is Engine.VLLM and counts_failures and any(raw.growth_of(CounterRole.ACCEPTED)):
        by_role.update(_count_vllm_outcomes(raw, size))
    if CounterRole.DECODED in by_role:
        by_role[CounterRole.REJECTED] = _count_rejected(raw)
    return replace(raw, by_role=by_role, buckets=buckets, tokens_per_step=_tokens_per_step(raw))


def _answers_per_request(raw: Counts) -> float:
    accepted = sum(raw.growth_of(CounterRole.ACCEPTED))
    failed = sum(map(min, raw.growth_of(CounterRole.BAD), raw.growth_of(CounterRole.HTTP_BAD)))
    return max(1, sum(raw.growth_of(CounterRole.ANSWERS)) / (accepted + failed)) if accepted else 1


def _count_vllm_outcomes(raw: Counts, size: float) -> dict[str, Sequence[float]]:
    """Count by slice, since batches differ in size: the engine cannot have finished more than were sent."""
    accepted = raw.growth_of(CounterRole.ACCEPTED)
    finished = raw.growth_of(CounterRole.FINISHED)
    outcomes: dict[str, Sequence[float]] = {}
    if size > 1:
        failures = zip(raw.growth_of(CounterRole.BAD), raw.growth_of(CounterRole.HTTP_BAD), strict=True)
        failed_streams = (max(0, answers / size - responses) for answers, responses in failures)
        served = (max(0, count) for count in map(sub, accepted, failed_streams))
        outcomes[CounterRole.GOOD] = list(map(min, raw.growth_of(CounterRole.GOOD), served))
    missing = list(map(sub, accepted, finished))
    if min(missing) < 0:
        # The further prompts of a batch cancel out unfinished requests, so count those in the engine too.
        broken = [count / size for count in _count_broken_answers(raw)]
        if sum(broken) > max(0, sum(missing)) + _IN_PREFILL:
            missing = broken
        outcomes[CounterRole.BROKEN] = missing if sum(missing) > 0 else [0.0] * len(missing)
        outcomes[CounterRole.FINISHED] = list(map(min, finished, accepted))
    return outcomes


def _count_broken_answers(raw: Counts) -> list[float]:
    """Count the answers that got a first token, and have neither finished nor are still running."""
    if not raw.by_role.keys() >= {CounterRole.RUNNING, CounterRole.ANSWERS}:
        return []
    begun = map(sub, raw.growth_of(CounterRole.REQUESTS)[1:], raw.growth_of(CounterRole.ANSWERS)[1:])
    rises = (later - earlier for earlier, later in pairwise(raw.growth_of(CounterRole.RUNNING)))
    return [0.0, *map(sub, begun, rises)]


def _count_rejected(raw: Counts) -> list[float]:
    """Count the streams that SGLang's scheduler surely rejected after their status 200.

    None of them records a first token, but streams that are still running hide as many. Those that were
    turned away from the queue are also missing from the finished answers.
    """

    def excess(role: CounterRole, other: CounterRole) -> list[float]:
        return [0.0, *accumulate(map(sub, raw.growth_of(role)[1:], raw.growth_of(other)[1:]))]

    begun_earlier = next(filter(None, raw.growth_of(CounterRole.IN_FLIGHT)), 0)
    totals = [max(0, total - begun_earlier) for total in excess(CounterRole.DECODED, CounterRole.REQUESTS)]
    if CounterRole.ANSWERS in raw.by_role:
        totals = list(map(max, totals, excess(CounterRole.ACCEPTED, CounterRole.ANSWERS)))
    lasting = reversed(list(accumulate(reversed(totals), min)))
    return [later - earlier for earlier, later in pairwise((0.0, *lasting))]


def _tokens_per_step(raw: Counts) -> Sequence[float]:
    """Return the tokens that vLLM generated for each observation of its inter-token latency, if several."""
    steps = raw.observations
    tokens = list(map(sub, raw.growth_of(CounterRole.GENERATED_TOKENS), raw.growth_of(CounterRole.REQUESTS)))
    ratios = [max(1, made / count) if count else 1 for made, count in zip(tokens, steps, strict=True)]
    return ratios if sum(tokens) > _SPECULATES * sum(steps) else ()
