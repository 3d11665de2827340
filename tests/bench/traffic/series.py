"""Record the series of a revision's pods, and answer the checks' queries from them in Prometheus's place."""

import re
from bisect import bisect_left
from collections import Counter
from functools import lru_cache
from itertools import accumulate
from math import inf

from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.infra.ports import Series

SCRAPE = 15
TTFT_EDGES = (0.001, 0.005, 0.01, 0.02, 0.04, 0.06, 0.08, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10, 20, 40)
TTFT_EDGES += (80, 160, 640, 2560)
ITL_EDGES = (0.01, 0.025, 0.05, 0.075, 0.1, 0.15, 0.2, 0.3, 0.4, 0.5, 0.75, 1, 2.5, 5, 7.5, 10, 20, 40, 80)
_TOKEN_EDGES = (1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000)
_EDGES = {"ttft": TTFT_EDGES, "itl": ITL_EDGES, "per_token": ITL_EDGES, "tokens": _TOKEN_EDGES}
_HISTOGRAMS = {
    "vllm:time_to_first_token_seconds": "ttft",
    "vllm:inter_token_latency_seconds": "itl",
    "vllm:request_time_per_output_token_seconds": "per_token",
    "vllm:request_generation_tokens": "tokens",
}


@lru_cache(256)
def _list_parts(query):
    """Return each part of a query, with the histogram and the finish reason that it selects, if any."""
    parts = []
    for term, part in re.findall(r'(.*?)"part", "(\w+)"', query):
        histogram = re.search("|".join(_HISTOGRAMS), term)
        reason = re.search('finished_reason=~?"(stop|length)', term)
        parts.append((part, histogram and _HISTOGRAMS[histogram[0]], reason and reason[1]))
    return parts


class Recorder:
    """The growth of one revision's counters between scrapes, summed over its pods."""

    def __init__(self):
        self.scrapes = {}
        """The values of each part of a query, by the second of the scrape."""
        self._slices = {}
        self._reset()

    def _reset(self):
        self._buckets = {name: [0] * (len(edges) + 1) for name, edges in _EDGES.items()}
        self._sums = Counter()
        self.counts = Counter()

    def _observe(self, histogram, value, times=1):
        self._buckets[histogram][bisect_left(_EDGES[histogram], value)] += times
        self._sums[histogram] += value * times

    def first_token(self, seconds, prompt_tokens, cached_tokens, *, inputs=0):
        self._observe("ttft", seconds, inputs or 1)
        self.counts["generated_tokens"] += not inputs
        self.counts["prompt_tokens"] += prompt_tokens
        self.counts["cached_tokens"] += cached_tokens

    def decode(self, seconds, steps, tokens_per_step):
        """Observe each step of each request once, however many tokens it yields."""
        self._observe("itl", seconds, steps)
        self.counts["generated_tokens"] += steps * tokens_per_step

    def finish(self, reason, tokens, decode_seconds, times=1):
        self.counts[reason] += times
        self._observe("tokens", tokens, times)
        self._observe("per_token", decode_seconds / max(1, tokens - 1), times)

    def embed(self, inputs):
        self.counts.update(accepted=1, good=inputs, finished=inputs)
        self.finish("stop", 0, 0, inputs)

    def end(self, *, is_finished):
        """Count a request that was accepted. vLLM's engine counts only those that it finishes."""
        self.counts["accepted"] += 1
        self.counts["good"] += is_finished
        self.counts["finished"] += is_finished

    def scrape(self, second, pods):
        if pods:
            in_flight = sum(pod.in_flight for pod in pods)
            self.counts.update(
                requests=sum(self._buckets["ttft"]), pods=len(pods), in_flight=in_flight, sampled=1
            )
            self.counts.update(answers=self.counts["good"], running=sum(len(pod.running) for pod in pods))
            self.scrapes[second] = {
                "counts": self.counts,
                **{name: (list(accumulate(self._buckets[name])), self._sums[name]) for name in _EDGES},
            }
        self._reset()

    def p95(self, histogram):
        """Return the 95th percentile of all latencies so far."""
        edges = (*_EDGES[histogram], inf)
        columns = zip(*(scrape[histogram][0] for scrape in self.scrapes.values()), strict=True)
        return Counts([], {}, dict(zip(edges, columns, strict=True))).quantile(0.95, 0, len(self.scrapes))

    def _slice(self, end, length):
        """Add up the scrapes of a slice. Gauges have their last value."""
        if length == SCRAPE:
            return self.scrapes[end]
        if (end, length) not in self._slices:
            scrapes = [self.scrapes[at] for at in range(end, end - length, -SCRAPE) if at in self.scrapes]
            total = {"counts": sum((scrape["counts"] for scrape in scrapes), Counter())}
            for gauge in ("pods", "in_flight", "running", "sampled"):
                total["counts"][gauge] = self.scrapes[end]["counts"][gauge]
            for name in _EDGES:
                buckets, sums = zip(*(scrape[name] for scrape in scrapes), strict=True)
                total[name] = (list(map(sum, zip(*buckets, strict=True))), sum(sums))
            self._slices[end, length] = total
        return self._slices[end, length]

    def answer(self, query, moments, origin=0):
        """Return one series for each part of a preset's query. `origin` is the time of second 0."""
        first = int(moments[0].timestamp())
        step = int(moments[1].timestamp()) - first if len(moments) > 1 else SCRAPE
        assert step % SCRAPE == 0, query
        seconds = [
            at for at in range(first, first + step * len(moments), step) if at - origin in self.scrapes
        ]
        scrapes = [self._slice(at - origin, step) for at in seconds]
        result = []
        for part, histogram, reason in _list_parts(query) if seconds else ():
            if part == "buckets":
                edges = _EDGES[histogram]
                columns = zip(*(scrape[histogram][0] for scrape in scrapes), strict=True)
                rows = {str(edge): column for edge, column in zip((*edges, "+Inf"), columns, strict=True)}
            elif part == "empty":
                rows = {"2.0": [scrape[histogram][0][_TOKEN_EDGES.index(2)] for scrape in scrapes]}
            elif part in ("latency_sum", "answer_tokens"):
                rows = {"": [scrape[histogram][1] for scrape in scrapes]}
            else:
                rows = {"": [scrape["counts"][reason or part] for scrape in scrapes]}
            for edge, values in rows.items():
                result.append(Series({"part": part, "le": edge}, tuple(zip(seconds, values, strict=True))))
        return result
