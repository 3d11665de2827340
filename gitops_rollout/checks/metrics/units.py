"""Convert an engine's counters to the unit that clients see: HTTP requests.

vLLM and SGLang count each input of a batch, and each of a request's `n` answers, as a request. Failures are
counted once, by the HTTP server. Nor are the inputs of one batch independent evidence of a latency.

So the engine's counters are divided by the answers per request: the finished answers over the 2xx of
inference endpoints. Where vLLM's requests have several prompts, a hang before the first token can be hidden.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import accumulate, pairwise
from operator import sub

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.presets import CounterRole
from gitops_rollout.checks.metrics.counts import Counts

_PER_ANSWER = {
    CounterRole.GOOD,
    CounterRole.BAD,
    CounterRole.ABANDONED,
    CounterRole.IN_FLIGHT,
    CounterRole.REQUESTS,
    CounterRole.LATENCY_SUM,
    CounterRole.EMPTY,
    CounterRole.ANSWER_TOKENS,
}
"""The series that count answers, besides the buckets."""
_SGLANG_HTTP = {CounterRole.GOOD, CounterRole.BAD, CounterRole.IN_FLIGHT}
"""For `errors`, these come from SGLang's HTTP server instead."""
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
        roles = _PER_ANSWER - _SGLANG_HTTP if engine is Engine.SGLANG and counts_failures else _PER_ANSWER
        for role in by_role.keys() & roles:
            by_role[role] = [count / size for count in by_role[role]]
    if engine is Engine.VLLM and counts_failures and any(raw.growth_of(CounterRole.ACCEPTED)):
        by_role.update(_count_vllm_outcomes(raw, size))
    if CounterRole.DECODED in by_role:
        by_role[CounterRole.REJECTED] = _count_rejected(raw)
    return replace(
        raw,
        by_role=by_role,
        buckets=buckets,
        tokens_per_step=_tokens_per_step(raw),
        mixes_mistakes=engine is Engine.DYNAMO and counts_failures and CounterRole.CLASSIFIED not in by_role,
    )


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
        broken = _count_broken(raw)
        if sum(broken) > max(0, sum(missing)) + _IN_PREFILL:
            missing = broken
        outcomes[CounterRole.BROKEN] = missing if sum(missing) > 0 else [0.0] * len(missing)
        outcomes[CounterRole.FINISHED] = list(map(min, finished, accepted))
    return outcomes


def _count_broken(raw: Counts) -> list[float]:
    """Count the requests whose answers got a first token, and have neither finished nor are still running."""
    if not raw.by_role.keys() >= {CounterRole.RUNNING, CounterRole.ANSWERS}:
        return []
    begun = _excess(raw, CounterRole.REQUESTS, CounterRole.ANSWERS)
    # An answer that runs but has no first token yet lowers the total only for a moment.
    broken = _rises(accumulate(map(sub, begun, raw.by_role[CounterRole.RUNNING]), max))
    # Shares within each slice, so that one cancelled batch does not count as many requests.
    slices = zip(broken, raw.by_role[CounterRole.ANSWERS], raw.by_role[CounterRole.ACCEPTED], strict=True)
    return [requests * lost / (lost + finished) if lost else 0 for lost, finished, requests in slices]


def _count_rejected(raw: Counts) -> list[float]:
    """Count the streams that SGLang's scheduler rejected after their status 200.

    None of them records a first token, but a rise of the running streams hides as many. Those that were
    turned away from the queue are also missing from the finished answers.
    """
    in_flight = raw.growth_of(CounterRole.IN_FLIGHT)
    at_start = next(filter(None, in_flight), 0)
    begun_earlier = (max(0, at_start - count) for count in in_flight)
    totals = list(map(sub, _excess(raw, CounterRole.DECODED, CounterRole.REQUESTS), begun_earlier))
    if CounterRole.ANSWERS in raw.by_role:
        totals = list(map(max, totals, _excess(raw, CounterRole.ACCEPTED, CounterRole.ANSWERS)))
    # The counters rise at different times, so only an excess that lasts is a rejection.
    lasting = reversed(list(accumulate(reversed(totals), min)))
    return _rises(max(0, total) for total in lasting)


def _excess(raw: Counts, role: CounterRole, other: CounterRole) -> list[float]:
    """Return how much more one counter has grown than another, since the end of the first slice."""
    return [0.0, *accumulate(map(sub, raw.growth_of(role)[1:], raw.growth_of(other)[1:]))]


def _rises(totals: Iterable[float]) -> list[float]:
    return [0.0, *(later - earlier for earlier, later in pairwise(totals))]


def _tokens_per_step(raw: Counts) -> Sequence[float]:
    """Return the tokens that vLLM generated for each observation of its inter-token latency, if several."""
    steps = raw.observations
    tokens = list(map(sub, raw.growth_of(CounterRole.GENERATED_TOKENS), raw.growth_of(CounterRole.REQUESTS)))
    ratios = [max(1, made / count) if count else 1 for made, count in zip(tokens, steps, strict=True)]
    return ratios if sum(tokens) > _SPECULATES * sum(steps) else ()
