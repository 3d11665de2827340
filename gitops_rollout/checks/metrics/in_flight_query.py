"""Build and interpret the PromQL queries for the requests still in flight on a draining revision.

vLLM, SGLang, TensorRT-LLM and llama.cpp report their running and waiting requests. A Dynamo frontend
counts a request from its first byte to the last byte of the response. The metric names of vLLM, SGLang and
Dynamo are from the catalogs of versions 0.12, 0.5 and 1.6 respectively.

Frontends are read from `dynamo_frontend_active_requests`, or the deprecated
`dynamo_frontend_inflight_requests`. One that never had a request counts as idle.

Each metric has a query of its own, because Google's managed Prometheus matches only exact metric names.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject, find_metric_source
from gitops_rollout.api.text.wording import plural
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.timestamps import format_timestamp

_SGLANG_GAUGES = (
    "num_running_reqs",
    "num_queue_reqs",
    "num_grammar_queue_reqs",
    "num_prefill_prealloc_queue_reqs",
    "num_prefill_bootstrap_queue_reqs",
    "num_prefill_inflight_queue_reqs",
    "num_decode_prealloc_queue_reqs",
    "num_decode_transfer_queue_reqs",
    "num_decode_host_receive_queue_reqs",
)
IN_FLIGHT_GAUGES: Mapping[Engine, tuple[str, ...]] = {
    Engine.VLLM: ("vllm:num_requests_running", "vllm:num_requests_waiting"),
    Engine.SGLANG: tuple(f"sglang{separator}{name}" for separator in ":_" for name in _SGLANG_GAUGES),
    Engine.TRTLLM: ("trtllm_num_requests_running", "trtllm_num_requests_waiting"),
    Engine.DYNAMO: ("dynamo_frontend_active_requests", "dynamo_frontend_inflight_requests"),
    Engine.LLAMACPP: ("llamacpp:requests_processing", "llamacpp:requests_deferred"),
}
"""An engine's gauges add up. Dynamo's are two names for one value, of which the second is deprecated."""
_FRONTEND_UP = "dynamo_frontend_disconnected_clients"
"""A frontend exports this from its start, but its in-flight gauges only from its first request."""
_FRONTEND_USED = ("dynamo_frontend_requests_started_total", "dynamo_frontend_requests_total")
_SCRAPES = 2
"""How many consecutive scrapes must show no request in flight."""


def in_flight_selectors(subject: QuerySubject, since: datetime, now: datetime) -> tuple[str, ...]:
    """Build a range selector for each of a revision's in-flight gauges.

    There are none if the engine is unknown, or if the metrics are shared with another revision.
    """
    source = find_metric_source(subject, None)
    if source is None or source.shared:
        return ()
    window = format_duration(max(1, int((now - since).total_seconds())))
    signs_of_use = (_FRONTEND_UP, *_FRONTEND_USED) if source.engine is Engine.DYNAMO else ()
    names = (*IN_FLIGHT_GAUGES[source.engine], *signs_of_use)
    return tuple(f"{name}{{{source.matchers}}}[{window}]" for name in names)


def _pod_of(series: Series) -> str | None:
    return series.labels.get("pod") or series.labels.get("instance")


def _select_gauges(result: Sequence[Series]) -> list[Series]:
    """Return the series whose sum is the number of requests in flight."""
    by_pod: dict[str | None, dict[str, list[Series]]] = {}
    for series in result:
        by_pod.setdefault(_pod_of(series), {}).setdefault(series.labels.get("__name__", ""), []).append(
            series
        )
    return [series for by_name in by_pod.values() for series in _select_gauges_of_pod(by_name)]


def _select_gauges_of_pod(by_name: Mapping[str, list[Series]]) -> list[Series]:
    for name in IN_FLIGHT_GAUGES[Engine.DYNAMO]:
        if name in by_name:
            return by_name[name]
    if by_name.keys() & _FRONTEND_USED:
        return []  # this frontend has had requests, so the scrape must have dropped its gauges
    if _FRONTEND_UP in by_name:
        return [
            replace(series, samples=tuple((time, 0.0) for time, _ in series.samples))
            for series in by_name[_FRONTEND_UP]
        ]
    return [series for named in by_name.values() for series in named]


def check_requests_finished(result: Sequence[Series], replicas: int, since: datetime) -> Finding:
    """Check that at least `replicas` pods report no request in flight, in two scrapes after `since`."""
    gauges = _select_gauges(result)
    recent = [
        [(time, value) for time, value in series.samples if time > since.timestamp()][-_SCRAPES:]
        for series in gauges
    ]
    pods = set(map(_pod_of, gauges))
    reporting = plural(len(pods), "replica")
    if len(pods) < replicas or any(len(samples) < _SCRAPES for samples in recent) or not replicas:
        return Finding(Answer.UNKNOWN, f"{reporting} of {replicas} report their in-flight requests")
    in_flight = sum(latest for *_, (_, latest) in recent)
    if in_flight:
        return Finding(Answer.NO, f"{in_flight:g} requests are in flight in {reporting}")
    # The latest scrape is idle, but the one before it was not.
    if any(value for samples in recent for _, value in samples):
        return Finding(Answer.UNKNOWN, f"no request is in flight in {reporting}, seen once")
    idle_since = format_timestamp(datetime.fromtimestamp(min(time for (time, _), *_ in recent), UTC))
    return Finding(Answer.YES, f"no request is in flight in {reporting}", idle_since)


def count_pods(result: Sequence[Series], since: datetime) -> int:
    """Count the pods that were scraped after `since`."""
    return len(
        {_pod_of(series) for series in result if any(time > since.timestamp() for time, _ in series.samples)}
    )


def are_frontends_unused(result: Sequence[Series]) -> bool:
    """Return whether the series are those of Dynamo frontends that never had a request."""
    return {series.labels.get("__name__") for series in result} == {_FRONTEND_UP}


def count_finished(result: Sequence[Series]) -> float:
    """Return the fall of the requests in flight from the first scrape to the last."""
    return sum(
        series.samples[0][1] - series.samples[-1][1] for series in _select_gauges(result) if series.samples
    )


def count_in_flight(result: Sequence[Series]) -> float | None:
    """Sum the latest value of each series; None if there is no series."""
    gauges = _select_gauges(result)
    return sum(series.samples[-1][1] for series in gauges if series.samples) if gauges else None
