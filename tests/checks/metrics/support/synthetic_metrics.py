"""A Metrics port that answers the count queries of presets from made-up traffic, without a server."""

import re
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass

from gitops_rollout.infra.ports import Series


@dataclass(frozen=True)
class Traffic:
    """Requests per second, and shares of them. A request takes up to 0.1 s, a slow one 5 to 10 s."""

    rate: float = 10
    bad: float = 0
    slow: float = 0
    cached: float = 0

    def shares(self):
        return {
            ("good", ""): 1 - self.bad,
            ("bad", ""): self.bad,
            ("requests", ""): 1,
            ("cached_tokens", ""): self.cached,
            ("prompt_tokens", ""): 1,
            **{("buckets", edge): 1 - self.slow for edge in ("0.1", "5")},
            **{("buckets", edge): 1 for edge in ("10", "+Inf")},
        }


@dataclass
class SyntheticMetrics:
    """`traffic(query, second)` describes the slice that ends then; None means that nothing was scraped."""

    traffic: Callable[[str, float], Traffic | None]

    def at(self, query, moments):
        step = int(re.search(r"offset (\d+)s", query)[1])
        parts, samples = set(re.findall(r'"part", "(\w+)"', query)), defaultdict(list)
        for second in (moment.timestamp() for moment in moments):
            traffic = self.traffic(query, second)
            for key, share in traffic.shares().items() if traffic else ():
                if key[0] in parts:
                    samples[key].append((second, share * traffic.rate * step))
        return tuple(
            Series({"part": part, "le": edge}, tuple(values)) for (part, edge), values in samples.items()
        )

    def samples(self, selector, at):
        return ()

    def close(self):
        pass
