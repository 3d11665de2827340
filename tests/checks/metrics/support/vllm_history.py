"""Generate the samples that Prometheus would have scraped from a vLLM pod, starting at a fixed noon."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from tests.servers.prometheus import History

NOON = datetime(2026, 5, 1, 12, tzinfo=UTC)
SCRAPE = 15
_BUCKETS = (0.5, 1.0, 2.5, 5.0)


@dataclass(frozen=True)
class Minutes:
    """An interval, in minutes after noon."""

    start: float = 0
    end: float = 0

    def __contains__(self, seconds: float) -> bool:
        return self.start * 60 <= seconds < self.end * 60


@dataclass(frozen=True)
class Pod:
    """A pod that serves 20 requests per second from noon on, with intervals in which it misbehaves."""

    revision: str
    namespace: str = "serving"
    name: str = "chat-0"
    failing: Minutes = Minutes()
    slow: Minutes = Minutes()
    idle: Minutes = Minutes()
    unseen: Minutes = Minutes()
    """The interval in which it is not scraped."""
    restarts: float = 1e9
    """The minute at which its counters reset."""

    def history(self, minutes: int = 60) -> History:
        """Return the pod's samples by series."""
        samples: dict[str, list[tuple[float, float]]] = {}
        counted: dict[str, float] = {}
        for second in range(0, minutes * 60 + 1, SCRAPE):
            if second == self.restarts * 60:
                counted = {}
            for name, more in self._added(second):
                counted[name] = counted.get(name, 0) + more
            for metric in ("vllm:num_requests_running", "vllm:num_requests_waiting"):
                counted[self._series(metric)] = 0 if second in self.idle else 3
            for name, value in counted.items() if second not in self.unseen else ():
                samples.setdefault(name, []).append((NOON.timestamp() + second, value))
        return samples

    def _added(self, second: int) -> Iterator[tuple[str, float]]:
        served = 0 if second in self.idle else 20 * SCRAPE
        failed = served // 10 if second in self.failing else 0
        took = 4.0 if second in self.slow else 0.3
        yield self._series("vllm:request_success_total", finished_reason="stop"), served - failed
        yield self._series("vllm:request_success_total", finished_reason="error"), failed
        for limit in (*_BUCKETS, float("inf")):
            within = served if took <= limit else 0
            name = "vllm:time_to_first_token_seconds_bucket"
            yield self._series(name, le="+Inf" if limit == float("inf") else str(limit)), within

    def _series(self, metric: str, **labels: str) -> str:
        all_labels: Mapping[str, str] = {
            "gitops_rollout_io_revision": self.revision,
            "namespace": self.namespace,
            "pod": self.name,
            **labels,
        }
        matchers = ",".join(f'{name}="{value}"' for name, value in sorted(all_labels.items()))
        return f"{metric}{{{matchers}}}"


def after_noon(minutes: float) -> datetime:
    """Return the time this many minutes after noon."""
    return NOON + timedelta(minutes=minutes)
