"""The built-in metric checks (presets), and the Prometheus metrics that each engine exports for them.

`COUNTERS` maps a preset and an engine to the counters from which a verdict is computed. `QUERIES` holds the
same measurement as a single PromQL query, to show to users. Both leave the placeholder `{pods}` for the label
matchers of the revision under test.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from math import inf

from gitops_rollout.api.metrics.engines import Engine


class Preset(StrEnum):
    """A built-in check that a policy can select by name."""

    ERRORS = "errors"
    TTFT = "ttft"
    """Time to first token."""
    ITL = "itl"
    """Inter-token latency: the time per token after the first."""
    TRUNCATED = "truncated"
    """Answers that were cut off at the token limit."""
    ANSWERS = "answers"
    """How answers end and how long they are, compared with stable's."""


@dataclass(frozen=True, slots=True)
class Measure:
    """The quantity that a preset measures, and the upper limit that applies if a policy sets none."""

    description: str
    unit: str
    default_max: float
    tolerated_share: float = 0.01
    """`maxRatio` always allows this share of bad requests: any multiple of a flawless stable's is zero."""


MEASURES: Mapping[Preset, Measure] = {
    Preset.ERRORS: Measure("share of failed requests", "", 0.01, tolerated_share=0.002),
    Preset.TTFT: Measure("p95 time to first token", " s", 2.0),
    Preset.ITL: Measure("p95 inter-token latency", " s", 0.2),
    Preset.TRUNCATED: Measure("share of truncated answers", "", 0.05),
    Preset.ANSWERS: Measure("endings and mean length of answers", "", inf, tolerated_share=0.05),
}
ANSWERS_RATIO = 3
"""The default `maxRatio` of `answers`, which has no absolute limit."""
SLOW_SHARE = 0.2
"""Slow means above the lowest bucket edge that at most this share of stable's requests exceeds."""


class CounterRole(StrEnum):
    """The role of one counter within a preset."""

    GOOD = "good"
    BAD = "bad"
    HTTP_BAD = "http_bad"
    """Failures at the HTTP server. They overlap with BAD, so the larger of the two counts."""
    REFUSED = "refused"
    """Requests that were turned down, mostly with 4xx. Only stable's share tells whose mistake they are."""
    ACCEPTED = "accepted"
    """Inference requests that got a 2xx and have ended, in whatever way."""
    DECODED = "decoded"
    """Those of them that were due a first token, unlike those of prefill pods."""
    REJECTED = "rejected"
    """Derived: those of them that got none."""
    ANSWERS = "answers"
    """The answers that the engine has ended: one for each input of a batch, and for each of `n` choices."""
    BROKEN = "broken"
    """Derived: the accepted requests that the engine did not finish, if some had several prompts."""
    RUNNING = "running"
    """Not a counter: the answers that are being generated at the end of a slice."""
    FINISHED = "finished"
    """Requests that the engine has ended itself, for an engine that does not count the others."""
    ABANDONED = "abandoned"
    """Requests that were cancelled, usually because the client left."""
    ROUTED = "routed"
    """Requests that a router or gateway sent to the revision's backend."""
    ROUTED_BAD = "routed_bad"
    """Those of them that failed or were refused, also if they never reached the engine."""
    IN_FLIGHT = "in_flight"
    """Not a counter: the requests in flight at the end of a slice."""
    SAMPLED = "sampled"
    """Not a counter: positive if the engine was scraped within a slice."""
    NOT_FOUND = "not_found"
    """No longer read: `REFUSED` includes it."""
    ANSWER_TOKENS = "answer_tokens"
    """The tokens of the answers that have ended."""
    EMPTY = "empty"
    """The answers of at most two tokens, one of which marks the end."""
    OUTAGE = "outage"
    BUCKETS = "buckets"
    REQUESTS = "requests"
    CACHED_TOKENS = "cached_tokens"
    PROMPT_TOKENS = "prompt_tokens"
    GENERATED_TOKENS = "generated_tokens"
    LATENCY_SUM = "latency_sum"
    """The seconds of all observations of a latency. For `errors`, that is the time to the first token."""
    PODS = "pods"
    """Not a counter: the pods that share the work."""
    CLASSIFIED = "classified"
    """Not a counter: present if a Dynamo frontend tells the clients' mistakes from its own failures."""
    STEPS = "steps"
    """The batches that the engine has computed."""


@dataclass(frozen=True, slots=True)
class Counter:
    """A Prometheus counter: its possible names, the preferred one first, and label matchers for it."""

    names: tuple[str, ...]
    matchers: str = ""

    def where(self, matchers: str) -> Counter:
        """Return a copy with additional label matchers."""
        return Counter(self.names, f"{self.matchers},{matchers}")

    @property
    def histogram_sum(self) -> Counter:
        """Return the sum of the observations, if this counter is the buckets of a histogram."""
        return Counter(tuple(f"{name.removesuffix('_bucket')}_sum" for name in self.names), self.matchers)

    def selectors(self, pods: str = "{pods}") -> list[str]:
        """Return one PromQL selector for each possible name."""
        return [f"{name}{{{pods}{self.matchers}}}" for name in self.names]


def _counter(*names: str) -> Counter:
    return Counter(names)


def _sglang(name: str) -> Counter:
    # Depending on the scrape protocol, the colon is stored as an underscore.
    return _counter(f"sglang:{name}", f"sglang_{name}")


_VLLM = _counter("vllm:request_success_total")
_VLLM_HTTP = _counter("http_requests_total").where('method="POST"')
_SGLANG = _sglang("http_responses_total").where('method="POST"')  # probes and scrapes are GET
_TRTLLM = _counter("trtllm_request_success_total")
_DYNAMO = _counter("dynamo_frontend_requests_total")
_DYNAMO_FAILURES = "internal|overload|unavailable|response_timeout|"
"""The error types that are known to be the server's. An old frontend has no such label."""
_LLAMA_STEPS = _counter("llamacpp:n_decode_total")

_INFERENCE = (
    ".*/(completions|batch|responses|messages|chat|generate|transcriptions|translations"
    "|embeddings|embed|pooling|classify|score|generative_scoring|rerank|decisions|systemone|invocations)"
)
_VLLM_ACCEPTED = _VLLM_HTTP.where(f'status=~"2..",handler=~"{_INFERENCE}"')
_AUXILIARY = "/.*(token|parse_|reasoning|abort|cancel|show|session|cache|lora|weight).*"
# The Prometheus Operator sets `endpoint` to the port's name, which renames SGLang's label.
_SGLANG_ACCEPTED = _SGLANG.where(
    f'status_code=~"2..",endpoint!~"{_AUXILIARY}",exported_endpoint!~"{_AUXILIARY}"'
)

BATCH_SIZE: Mapping[Engine, Mapping[CounterRole, Counter]] = {
    Engine.VLLM: {CounterRole.ANSWERS: _VLLM, CounterRole.ACCEPTED: _VLLM_ACCEPTED},
    Engine.SGLANG: {
        CounterRole.ANSWERS: _sglang("num_requests_total"),
        CounterRole.ACCEPTED: _SGLANG_ACCEPTED,
    },
}
"""The counters whose quotient is the answers per request. Dynamo's frontend counts only requests, and
TensorRT-LLM only answers.
"""

MODEL_READY = "dynamo_frontend_model_ready"
CLASSIFIED_FAILURES = "dynamo_frontend_failures_total"
"""Exported from runtime 1.6 on, once a request has failed or was refused."""
VLLM_FAILURES = (_VLLM.where('finished_reason="error"'), _VLLM_HTTP)
"""A vLLM that exports neither cannot report a failure, so its successes prove nothing."""

_ERRORS = {
    Engine.VLLM: {
        CounterRole.GOOD: _VLLM.where('finished_reason!="error"'),
        CounterRole.BAD: _VLLM.where('finished_reason="error"'),
        CounterRole.HTTP_BAD: _VLLM_HTTP.where('status=~"5.."'),
    },
    Engine.SGLANG: {
        CounterRole.GOOD: _SGLANG_ACCEPTED,
        CounterRole.BAD: _SGLANG.where('status_code=~"5.."'),
    },
    Engine.TRTLLM: {
        CounterRole.GOOD: _TRTLLM,
        CounterRole.BAD: _counter("trtllm_request_error_total").where('http_code!~"4.."'),
    },
    Engine.DYNAMO: {
        CounterRole.GOOD: _DYNAMO.where('status!="error"'),
        CounterRole.BAD: _DYNAMO.where(f'status="error",error_type=~"{_DYNAMO_FAILURES}"'),
    },
}
_TRUNCATED = {
    engine: {
        CounterRole.GOOD: finished.where('finished_reason="stop"'),
        CounterRole.BAD: finished.where('finished_reason="length"'),
    }
    for engine, finished in ((Engine.VLLM, _VLLM), (Engine.TRTLLM, _TRTLLM))
}
_ANSWERS = {
    Engine.VLLM: {
        CounterRole.GOOD: _VLLM.where('finished_reason="stop"'),
        CounterRole.BAD: _VLLM.where('finished_reason=~"length|repetition"'),
        CounterRole.EMPTY: _counter("vllm:request_generation_tokens_bucket").where('le=~"2|2[.]0"'),
        CounterRole.ANSWER_TOKENS: _counter("vllm:request_generation_tokens_sum"),
    },
    Engine.SGLANG: {
        CounterRole.GOOD: _sglang("num_requests_total"),
        CounterRole.ANSWER_TOKENS: _sglang("generation_tokens_total"),
    },
    Engine.TRTLLM: _TRUNCATED[Engine.TRTLLM],
    Engine.DYNAMO: {
        CounterRole.GOOD: _ERRORS[Engine.DYNAMO][CounterRole.GOOD],
        CounterRole.ANSWER_TOKENS: _counter("dynamo_frontend_output_sequence_tokens_sum"),
    },
}
_TTFT = {
    Engine.VLLM: _counter("vllm:time_to_first_token_seconds_bucket"),
    Engine.SGLANG: _sglang("time_to_first_token_seconds_bucket"),
    Engine.TRTLLM: _counter("trtllm_time_to_first_token_seconds_bucket"),
    Engine.DYNAMO: _counter("dynamo_frontend_time_to_first_token_seconds_bucket"),
}
_ITL = {
    Engine.VLLM: _counter(
        "vllm:inter_token_latency_seconds_bucket", "vllm:time_per_output_token_seconds_bucket"
    ),
    Engine.SGLANG: _sglang("inter_token_latency_seconds_bucket"),
    Engine.TRTLLM: _counter("trtllm_time_per_output_token_seconds_bucket"),
    Engine.DYNAMO: _counter("dynamo_frontend_inter_token_latency_seconds_bucket"),
}

REQUESTS: Mapping[Engine, Counter] = {engine: buckets.where('le="+Inf"') for engine, buckets in _TTFT.items()}
"""The counter of requests that received a first token, by engine."""
REQUEST_COUNTERS: Mapping[Engine, tuple[Counter, ...]] = {
    Engine.VLLM: (_VLLM, REQUESTS[Engine.VLLM], _VLLM_ACCEPTED),
    Engine.SGLANG: (_sglang("num_requests_total"), REQUESTS[Engine.SGLANG], _SGLANG_ACCEPTED),
    Engine.TRTLLM: (_TRTLLM,),
    Engine.DYNAMO: (_DYNAMO, _counter("dynamo_frontend_requests_started_total")),
    Engine.LLAMACPP: (_counter("llamacpp:prompt_tokens_total"), _LLAMA_STEPS),
}
"""The counters that inference requests raise, but scrapes and ordinary health checks do not."""

COUNTERS: Mapping[tuple[Preset, Engine], Mapping[CounterRole, Counter]] = {
    **{(Preset.ERRORS, engine): parts for engine, parts in _ERRORS.items()},
    **{(Preset.ANSWERS, engine): parts for engine, parts in _ANSWERS.items()},
    **{(Preset.TRUNCATED, engine): parts for engine, parts in _TRUNCATED.items()},
    **{(Preset.TTFT, engine): {CounterRole.BUCKETS: buckets} for engine, buckets in _TTFT.items()},
    **{
        (Preset.ITL, engine): {CounterRole.BUCKETS: buckets, CounterRole.REQUESTS: REQUESTS[engine]}
        for engine, buckets in _ITL.items()
    },
    # vLLM observes each step once, however many tokens it yields. The other engines divide by the tokens.
    (Preset.ITL, Engine.VLLM): {
        CounterRole.BUCKETS: _ITL[Engine.VLLM],
        CounterRole.REQUESTS: REQUESTS[Engine.VLLM],
        CounterRole.GENERATED_TOKENS: _counter("vllm:generation_tokens_total"),
    },
}

TOKEN_TIME: Mapping[Engine, Mapping[CounterRole, Counter]] = {
    Engine.LLAMACPP: {
        CounterRole.ANSWER_TOKENS: _counter("llamacpp:tokens_predicted_total"),
        CounterRole.LATENCY_SUM: _counter("llamacpp:tokens_predicted_seconds_total"),
        CounterRole.STEPS: _LLAMA_STEPS,
    },
}
"""The counters of `itl` for engines that have no histogram and count no requests. They give only a mean."""

LOST_REQUESTS: Mapping[Engine, Mapping[CounterRole, Counter]] = {
    Engine.VLLM: {
        CounterRole.REFUSED: _VLLM_HTTP.where('status=~"4.."'),
        CounterRole.ACCEPTED: _VLLM_ACCEPTED,
        # The first counts a request with `n` answers once.
        CounterRole.FINISHED: _counter("vllm:request_params_n_count", *_VLLM.names),
        CounterRole.ABANDONED: _VLLM.where('finished_reason="abort"'),
        CounterRole.REQUESTS: REQUESTS[Engine.VLLM],
        CounterRole.LATENCY_SUM: _TTFT[Engine.VLLM].histogram_sum,
    },
    Engine.SGLANG: {
        CounterRole.REFUSED: _SGLANG.where('status_code=~"4.."'),
        CounterRole.ACCEPTED: _SGLANG_ACCEPTED,
        CounterRole.ABANDONED: _sglang("num_aborted_requests_total"),
        CounterRole.REQUESTS: REQUESTS[Engine.SGLANG],
        CounterRole.LATENCY_SUM: _TTFT[Engine.SGLANG].histogram_sum,
    },
    # It records the time to the first token only when a request finishes.
    Engine.TRTLLM: {CounterRole.REFUSED: _counter("trtllm_request_error_total").where('http_code=~"4.."')},
    Engine.DYNAMO: {
        CounterRole.REFUSED: _DYNAMO.where(f'status="error",error_type!~"cancelled|{_DYNAMO_FAILURES}"'),
        CounterRole.ABANDONED: _DYNAMO.where('error_type="cancelled"'),
        CounterRole.REQUESTS: REQUESTS[Engine.DYNAMO],
        CounterRole.LATENCY_SUM: _TTFT[Engine.DYNAMO].histogram_sum,
    },
}
"""The further counters of `errors`, for requests that get no answer although the engine counts no failure."""
LOST_TOLERANCE = 0.01
"""The excess over stable's share of such requests that never fails. The check's `max` applies if higher."""

IN_FLIGHT: Mapping[Engine, tuple[Counter, ...]] = {
    Engine.VLLM: (_counter("vllm:num_requests_running"), _counter("vllm:num_requests_waiting")),
    Engine.SGLANG: (_sglang("http_requests_active").where('method="POST"'),),
    Engine.TRTLLM: (_counter("trtllm_num_requests_running"), _counter("trtllm_num_requests_waiting")),
    Engine.DYNAMO: (_counter("dynamo_frontend_active_requests", "dynamo_frontend_inflight_requests"),),
}
"""The gauges that add up to an engine's requests in flight."""

ALWAYS_EXPORTED: Mapping[Engine, Counter] = {
    Engine.VLLM: IN_FLIGHT[Engine.VLLM][0],
    Engine.SGLANG: _sglang("http_requests_active"),  # the scrape itself is such a request
    Engine.TRTLLM: IN_FLIGHT[Engine.TRTLLM][0],
    Engine.DYNAMO: _counter("dynamo_frontend_disconnected_clients"),
}
"""A series that exists before the first request. Unlike `up`, it cannot come from a sidecar."""

PREFIX_CACHE: Mapping[Engine, Mapping[CounterRole, Counter]] = {
    Engine.VLLM: {
        CounterRole.CACHED_TOKENS: _counter("vllm:prefix_cache_hits_total"),
        CounterRole.PROMPT_TOKENS: _counter("vllm:prefix_cache_queries_total"),
    },
    Engine.SGLANG: {
        CounterRole.CACHED_TOKENS: _sglang("cached_tokens_total"),
        CounterRole.PROMPT_TOKENS: _sglang("prompt_tokens_total"),
    },
    Engine.DYNAMO: {
        CounterRole.CACHED_TOKENS: _counter("dynamo_frontend_cached_tokens_sum"),
        CounterRole.PROMPT_TOKENS: _counter("dynamo_frontend_input_sequence_tokens_sum"),
    },
}


def _rate(counter: Counter, by: str = "") -> str:
    return " or ".join(f"sum{by}(rate({selector}[{{window}}]))" for selector in counter.selectors())


def in_flight_total(engine: Engine, pods: str = "{pods}") -> str:
    """Return the query for the number of requests in flight."""
    gauges = (" or ".join(gauge.selectors(pods)) for gauge in IN_FLIGHT[engine])
    return " + ".join(f"sum({gauge})" for gauge in gauges)


def per_token(latency: str, counters: Mapping[CounterRole, Counter]) -> str:
    """Divide the query for a latency by the tokens of a step, if the histogram holds steps."""
    if CounterRole.GENERATED_TOKENS not in counters:
        return latency
    tokens = f"{_rate(counters[CounterRole.GENERATED_TOKENS])} - {_rate(counters[CounterRole.REQUESTS])}"
    steps = _rate(counters[CounterRole.BUCKETS].where('le="+Inf"'))
    return f"{latency} / (({tokens}) / ({steps}) > 1 or vector(1))"


def token_time_query(engine: Engine) -> str:
    """Return the query for the mean seconds per token, with the placeholders of `QUERIES`."""
    counters = TOKEN_TIME[engine]
    return f"{_rate(counters[CounterRole.LATENCY_SUM])} / {_rate(counters[CounterRole.ANSWER_TOKENS])}"


def share_query(part: str, rest: str) -> str:
    """Return part / (part + rest), naming each once. Without requests it is not a number."""
    return f"1 / (1 + ({rest} or vector(0)) / ({part} or vector(0)))"


def _value_query(counters: Mapping[CounterRole, Counter]) -> str:
    if CounterRole.ANSWER_TOKENS in counters and CounterRole.BAD not in counters:
        return f"({_rate(counters[CounterRole.ANSWER_TOKENS])}) / ({_rate(counters[CounterRole.GOOD])})"
    if CounterRole.BUCKETS in counters:
        buckets = _rate(counters[CounterRole.BUCKETS], " by (le) ")
        return per_token(f"histogram_quantile(0.95, {buckets})", counters)
    good = _rate(counters[CounterRole.GOOD])
    share = share_query(_rate(counters[CounterRole.BAD]), good)
    if CounterRole.HTTP_BAD not in counters:
        return share
    http = share_query(_rate(counters[CounterRole.HTTP_BAD]), f"{_rate(_VLLM_ACCEPTED)} or {good}")
    return f'max({share} or label_replace({http}, "unit", "requests", "", ""))'


QUERIES: Mapping[tuple[Preset, Engine], str] = {key: _value_query(parts) for key, parts in COUNTERS.items()}
"""The value of each preset as one query, for users to paste. Verdicts come from the counters."""
