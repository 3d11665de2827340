"""Record the series of a revision's pods, and answer the checks' queries from them in Prometheus's place."""

import re
from bisect import bisect_left
from collections import Counter
from itertools import accumulate
from math import inf

from gitops_rollout.analysis.preset_queries import Counts
from gitops_rollout.ports import Series

SCRAPE = 15
TTFT_EDGES = (0.001, 0.005, 0.01, 0.02, 0.04, 0.06, 0.08, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10, 20, 40)
TTFT_EDGES += (80, 160, 640, 2560)
ITL_EDGES = (0.01, 0.025, 0.05, 0.075, 0.1, 0.15, 0.2, 0.3, 0.4, 0.5, 0.75, 1, 2.5, 5, 7.5, 10, 20, 40, 80)


class Recorder:
    """The growth of one revision's counters between scrapes, summed over its pods."""

    def __init__(self):
        self.scrapes = {}
        """The values of each part of a query, by the second of the scrape."""
        self._slices = {}
        self._reset()

    def _reset(self):
        self.ttft, self.ttft_sum = [0] * (len(TTFT_EDGES) + 1), 0
        self.itl, self.itl_sum = [0] * (len(ITL_EDGES) + 1), 0
        self.counts = Counter()

    def first_token(self, seconds, prompt_tokens, cached_tokens):
        self.ttft[bisect_left(TTFT_EDGES, seconds)] += 1
        self.ttft_sum += seconds
        self.counts["prompt_tokens"] += prompt_tokens
        self.counts["cached_tokens"] += cached_tokens

    def end(self, *, is_finished):
        """Count a request that was accepted. vLLM's engine counts only those that it finishes."""
        self.counts["accepted"] += 1
        self.counts["good"] += is_finished
        self.counts["finished"] += is_finished

    def scrape(self, second, pods):
        if pods:
            in_flight = sum(pod.in_flight for pod in pods)
            self.counts.update(requests=sum(self.ttft), pods=len(pods), in_flight=in_flight, sampled=1)
            self.scrapes[second] = {
                "counts": self.counts,
                "ttft": (list(accumulate(self.ttft)), self.ttft_sum),
                "itl": (list(accumulate(self.itl)), self.itl_sum),
            }
        self._reset()

    def p95(self, histogram):
        """Return the 95th percentile of all latencies so far."""
        edges = (*(ITL_EDGES if histogram == "itl" else TTFT_EDGES), inf)
        columns = zip(*(scrape[histogram][0] for scrape in self.scrapes.values()), strict=True)
        return Counts([], {}, dict(zip(edges, columns, strict=True))).quantile(0.95, 0, len(self.scrapes))

    def _slice(self, end, length):
        """Add up the scrapes of a slice. Gauges have their last value."""
        if length == SCRAPE:
            return self.scrapes[end]
        if (end, length) not in self._slices:
            scrapes = [self.scrapes[at] for at in range(end, end - length, -SCRAPE) if at in self.scrapes]
            total = {"counts": sum((scrape["counts"] for scrape in scrapes), Counter())}
            for gauge in ("pods", "in_flight", "sampled"):
                total["counts"][gauge] = self.scrapes[end]["counts"][gauge]
            for name in ("ttft", "itl"):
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
        histogram, edges = ("itl", ITL_EDGES) if "inter_token" in query else ("ttft", TTFT_EDGES)
        for part in re.findall(r'"part", "(\w+)"', query) if seconds else ():
            if part == "buckets":
                columns = zip(*(scrape[histogram][0] for scrape in scrapes), strict=True)
                rows = {str(edge): column for edge, column in zip((*edges, "+Inf"), columns, strict=True)}
            elif part == "latency_sum":
                rows = {"": [scrape[histogram][1] for scrape in scrapes]}
            else:
                rows = {"": [scrape["counts"][part] for scrape in scrapes]}
            for edge, values in rows.items():
                result.append(Series({"part": part, "le": edge}, tuple(zip(seconds, values, strict=True))))
        return result
