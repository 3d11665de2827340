"""Metric checks: their validation, their stored form, and their PromQL queries.

A check decides whether the candidate is healthy enough for the next step. It is a preset (a built-in check),
a custom query, or a verdict that an external system reports. A query may contain the `PLACEHOLDERS`; `{pods}`
and `{stable}` expand to label matchers for the pods of the candidate and of stable, the revision it replaces.
This module only builds queries and descriptions. `checks.metrics` runs and evaluates them.
"""

import re
from collections.abc import Iterator
from enum import StrEnum
from math import inf, isfinite
from typing import Annotated, Literal

from pydantic import (
    AfterValidator,
    BeforeValidator,
    Field,
)

from gitops_rollout.api.base_model import Duration, WrittenAs
from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.metrics.engines import TITLES, Engine, parse_engine
from gitops_rollout.api.metrics.pod_selectors import (
    QuerySubject,
    escape_label_value,
    find_mean_source,
    find_metric_source,
    pod_matchers,
)
from gitops_rollout.api.metrics.presets import (
    COUNTERS,
    MEASURES,
    QUERIES,
    REQUEST_COUNTERS,
    REQUESTS,
    TOKEN_TIME,
    CounterRole,
    Preset,
    token_time_query,
)
from gitops_rollout.api.policy.check_limits import Limit, Ratio
from gitops_rollout.api.policy.fields import (
    StoredModel,
    declared_fields,
)
from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.api.value_model import Choice, Derived, OrNull

QUERY_LIMIT = 2_000
_MAX_OPERATORS = 250
"""Each operator or parenthesis may nest a query one level deeper, and queries are walked recursively."""
PLACEHOLDERS = ("namespace", "workload", "revision", "window", "pods", "stable")
_PLACEHOLDER = re.compile(r"\{([A-Za-z_][A-Za-z0-9_]*)\}", re.ASCII)
_DOUBLE_BRACES = re.compile(r"\{\{\s*(namespace|workload|revision|window)\s*\}\}")
"""Matches a placeholder in the style of other rollout tools, such as `{{ namespace }}`."""
_NAME = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?", re.ASCII)
_STRING_OR_COMMENT = r""""(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|`[^`]*`|#[^\n]*+"""
_OPERATOR = re.compile(
    rf"{_STRING_OR_COMMENT}|([-+*/%^(<>]|[=!]=|\b(?:and|or|unless|atan2)\b)", re.IGNORECASE
)
_SELECTOR = re.compile(
    rf"""{_STRING_OR_COMMENT}|(?P<name>[\w:]*+)\s*+\{{(?P<body>(?:{_STRING_OR_COMMENT}|\{{\s*\w+\s*\}}|[^{{}}"'`#])*+)\}}"""
)
"""Matches a PromQL selector, `name{body}`. Its body may contain placeholders such as `{pods}`."""
_PODS = re.compile(rf"{_STRING_OR_COMMENT}|(?:^|(?<=,))\s*\{{?\s*(?P<side>pods|stable)\s*\}}?\s*(?=,|$)")
"""Matches `{pods}` or `{stable}`, with or without braces, as one matcher in the body of a selector.

Both patterns also match strings and comments, so that nothing inside those is taken for a selector.
"""


class NoData(StrEnum):
    """The reaction to a query that returns no data. The only option is to wait."""

    HOLD = "Hold"


class LowTraffic(StrEnum):
    """The reaction to too few requests for a verdict: wait for more, or pass if they show no fault."""

    HOLD = "Hold"
    PASS = "Pass"  # noqa: S105  # not a password


class OnFailure(StrEnum):
    """The reaction to a failed check: wait for a person, or roll back to stable."""

    HOLD = "Hold"
    ROLLBACK = "Rollback"


def check_query(query: str) -> str:
    """Return `query` if it is PromQL with a numeric result; otherwise raise ValueError for the user."""
    if not query.strip() or len(query) > QUERY_LIMIT:
        raise ValueError(f"write a PromQL query of at most {QUERY_LIMIT} characters")
    if sum(map(bool, _OPERATOR.findall(query))) > _MAX_OPERATORS:
        raise ValueError(f"write a PromQL query of at most {_MAX_OPERATORS} operators and parentheses")
    unknown = next((name for name in _PLACEHOLDER.findall(query) if name not in PLACEHOLDERS), None)
    if unknown is not None:
        known = ", ".join(f"{{{name}}}" for name in PLACEHOLDERS)
        raise ValueError(f"unknown placeholder {{{unknown[:40]}}}; the placeholders are {known}")
    # The sample names contain a space, which becomes an escape sequence. That parses only inside quotes, so
    # an unquoted placeholder is rejected.
    _check_promql(fill_placeholders(query, QuerySubject("a b", "a b", "a b"), 300))
    return query


def _parse_engine(value: object) -> object:
    engine = parse_engine(value) if isinstance(value, str) else None
    return engine.value if engine else value


_PresetName = Literal["errors", "ttft", "itl", "truncated", "answers", "probe"]
_EngineName = Annotated[
    Literal["VLLM", "SGLANG", "DYNAMO", "TRTLLM", "LLAMACPP"],
    BeforeValidator(_parse_engine),
    AfterValidator(parse_engine),
]


class Check(StoredModel):
    """One check of a candidate: a preset, a custom query, or an external verdict.

    If `engine` is None, it is inferred from the workload. If `warmup` (seconds) or `min_requests` is None,
    its default depends on the soak: the time that the rollout stays at a step.
    """

    name: OrNull[str] = Field("", description="Name of the check; the name of its preset by default.")
    query: Annotated[str, AfterValidator(check_query)] | None = Field(
        None,
        description=(
            "A PromQL query that returns numbers; {namespace}, {workload}, {revision}, {window}, {pods} and "
            "{stable} (the matchers of the candidate's and of stable's pods) are filled in."
        ),
    )
    preset: Annotated[Preset | None, WrittenAs(_PresetName | None)] = Field(
        None,
        description=(
            "errors: share of failed requests. ttft: p95 time to first token. itl: p95 inter-token"
            " latency. truncated: share of answers cut off at the token limit."
            " Defaults: 1%, a maxRatio of 1.5 for both latencies, and 5%."
            " answers: a gross change from stable in how answers end and how long they are."
            " probe: the same few requests to stable and the candidate, before the candidate gets traffic."
        ),
    )
    engine: Annotated[Engine | None, WrittenAs(_EngineName | None)] = Field(
        None, description="The engine whose metrics a preset reads; inferred from the workload by default."
    )
    maximum: Annotated[Limit | None, Field(alias="max")] = Field(
        None, description="The highest value that passes."
    )
    minimum: Annotated[Limit | None, Field(alias="min")] = Field(
        None, description="The lowest value that passes."
    )
    no_data: OrNull[Choice[NoData]] = Field(
        NoData.HOLD,
        description="What missing data means. Hold: wait for data; the check never passes without it.",
    )
    on_failure: OrNull[Choice[OnFailure]] = Field(
        OnFailure.HOLD,
        description="What a failed check does. Rollback (default): return to stable. Hold: wait for a "
        "person.",
    )
    warmup: Duration | None = Field(None, description="How long metrics are ignored at the start of a step.")
    min_requests: Annotated[int, Field(ge=0, le=10**12)] | None = Field(
        None, description="How many requests the candidate must serve before the check has a verdict."
    )
    low_traffic: OrNull[Choice[LowTraffic]] = Field(
        LowTraffic.HOLD,
        description=(
            "What a preset does with too few requests for a verdict. Hold: wait for more. "
            "Pass (default): after a longer soak, pass if they show no fault, and repeat the probe."
        ),
    )
    max_ratio: Ratio | None = Field(
        None,
        description="Limit on the candidate's rate of failed, slow or truncated requests, as a multiple "
        "of stable's.",
    )
    external: OrNull[bool] = Field(False, description="Your own evaluation reports the verdict.")
    before_traffic: OrNull[bool] = Field(
        False, description="The external check must pass before the candidate gets its first traffic."
    )
    probe: Derived[Probe | None] = None
    """Set for the probe, an external check before traffic that the service reports itself."""

    def __post_init__(self) -> None:
        fault = next(self._faults(), "")
        if fault:
            raise ValueError(fault)
        if self.query is not None:
            check_query(self.query)

    @property
    def needs_route(self) -> bool:
        """Return whether a user's evaluation sends its requests through the route. The probe calls pods."""
        return self.external and self.probe is None

    def _faults(self) -> Iterator[str]:
        if not _NAME.fullmatch(self.name):
            yield (
                f"{self.name[:40]!r} is not a valid check name; use at most 63 characters: a-z, 0-9 and "
                "inner dashes"
            )
        yield from self._external_faults() if self.external else self._metric_faults()

    def _external_faults(self) -> Iterator[str]:
        allowed = {"name", "external", "beforeTraffic", "noData", "onFailure", "probe"}
        fields = declared_fields(Check).items()
        changed = (field.key for attribute, field in fields if getattr(self, attribute) != field.default)
        if extra := [name for name in changed if name not in allowed]:
            subject = "the probe" if self.probe else "an external check"
            yield f"{subject} reads no metrics; remove {', '.join(extra)}"

    def _metric_faults(self) -> Iterator[str]:
        if (self.query is None) == (self.preset is None):
            yield "write either a query or a preset, or external: true"
        if self.before_traffic:
            yield "beforeTraffic needs external: true, because there are no metrics before traffic"
        if self.engine is not None and (fault := why_engine_unsupported(self, self.engine)):
            yield fault
        if self.max_ratio is not None and self.preset is None:
            yield "maxRatio applies only to a preset; in a query, divide by the same expression over {stable}"
        if self.low_traffic is LowTraffic.PASS and self.preset is None:
            yield "lowTraffic applies only to a preset, whose requests can be counted; remove it"
        if self.max_ratio is not None and not 1 < self.max_ratio < inf:
            yield "write a maxRatio above 1, such as 1.5: otherwise a candidate equal to stable cannot pass"
        yield from self._limit_faults()

    def _limit_faults(self) -> Iterator[str]:
        limits = [limit for limit in (self.minimum, self.maximum) if limit is not None]
        if not (limits or self.max_ratio) or not all(map(isfinite, limits)):
            yield "write max, min or both, each a number"
        if limits and self.preset is Preset.ANSWERS:
            yield "answers only compares with stable; write maxRatio, or use the preset truncated"
        if limits != sorted(limits):
            yield "min is above max, so the check can never pass"


def why_engine_unsupported(check: Check, engine: Engine | None) -> str:
    """Explain why a check cannot work with an engine; empty if it can."""
    if check.preset is None and not check.min_requests:
        return (
            "" if check.engine is None else "engine applies only to a preset; remove it, or remove the query"
        )
    if engine is None:
        measurable = ", ".join(known for known in Engine if known in REQUEST_COUNTERS)
        return f"cannot infer the engine that serves {check.name}; write engine: {measurable}"
    if engine not in REQUEST_COUNTERS:
        return f"{TITLES[engine]} exports no metrics; remove {check.name} and use the probe, or write a query"
    if check.min_requests and engine not in REQUESTS:
        return f"{TITLES[engine]} counts no requests; remove minRequests"
    if (
        check.preset is None
        or (check.preset, engine) in QUERIES
        or (check.preset is Preset.ITL and engine in TOKEN_TIME)
    ):
        return ""
    supported = " or ".join(other for preset, other in QUERIES if preset is check.preset)
    return f"engine {engine} has no metric for {check.preset}, which needs engine {supported}; write a query"


def why_unmeasurable(check: Check, subject: QuerySubject) -> str:
    """Explain why no pod of a revision has the metrics of a check; empty if some have."""
    source = find_metric_source(subject, check.preset, check.engine)
    if source is not None and source.engine in REQUESTS:
        return ""
    if not check.min_requests and (
        check.preset is None or find_mean_source(subject, check.preset, check.engine)
    ):
        return ""
    engine = check.engine or subject.engine
    remedy = "remove engine, or write a query" if check.engine else "write a query"
    return (
        why_engine_unsupported(check, engine)
        or f"no component exports the {engine} metrics for {check.name}; {remedy}"
    )


def needs_stable(check: Check) -> bool:
    """Return whether a check reads stable's metrics too."""
    bodies = (selector["body"] or "" for selector in _SELECTOR.finditer(check.query or ""))
    sides = {match["side"] for body in bodies for match in _PODS.finditer(body)}
    return check.max_ratio is not None or "stable" in sides


def build_check_query(check: Check, subject: QuerySubject, window_seconds: int) -> str:
    """Return the query for a check's value over the last `window_seconds`; ValueError if there is none."""
    if fault := why_unmeasurable(check, subject):
        raise ValueError(fault)
    mean_source = find_mean_source(subject, check.preset, check.engine)
    source = mean_source or find_metric_source(subject, check.preset, check.engine)
    if check.preset is None or source is None:
        return fill_placeholders(check.query or "", subject, window_seconds)
    query = token_time_query(source.engine) if mean_source else QUERIES[check.preset, source.engine]
    query = query.replace("{window}", format_duration(max(1, window_seconds)))
    return query.replace("{pods}", source.matchers)


def required_series(check: Check, subject: QuerySubject) -> tuple[str, ...]:
    """Return instant selectors that must each match a series once the revision has served a request.

    A custom query may select series that exist only after a failure, so only their metric and pods count.
    """
    selectors = [
        fill_placeholders(f"{selector['name']}{{{match['side']}}}", subject, 1)
        for selector in _SELECTOR.finditer(check.query or "")
        for match in _PODS.finditer(selector["body"] or "")
        if match["side"]
    ]
    source = find_metric_source(subject, check.preset, check.engine)
    if mean_source := find_mean_source(subject, check.preset, check.engine):
        selectors += TOKEN_TIME[mean_source.engine][CounterRole.ANSWER_TOKENS].selectors(mean_source.matchers)
    elif source is not None and source.engine in REQUESTS and (check.preset or check.min_requests):
        counters = COUNTERS[check.preset, source.engine] if check.preset else {}
        names = (
            counters.get(CounterRole.GOOD) or counters.get(CounterRole.BUCKETS) or REQUESTS[source.engine]
        ).names
        start = f"{names[0]}{{" if len(names) == 1 else f'{{__name__=~"{"|".join(names)}",'
        selectors.append(f"{start}{source.matchers}}}")
    return tuple(dict.fromkeys(selectors))


def list_query_metrics(check: Check) -> list[str]:
    """Return the names of the metrics that a custom query selects with label matchers."""
    return [*dict.fromkeys(filter(None, (found["name"] for found in _SELECTOR.finditer(check.query or ""))))]


def describe_check(check: Check, window_seconds: int) -> str:
    """Describe a check in one line: `ttft: p95 time to first token at most 2 s over 30m`."""
    over = (
        f" over {format_duration(max(1, window_seconds))}"
        if "{window}" in (check.query or "{window}")
        else ""
    )
    return f"{check.name}: {describe_measure(check)} {describe_limits(check)}{over}"


def describe_measure(check: Check) -> str:
    """Describe the quantity that a check measures."""
    return MEASURES[check.preset].description if check.preset else "its query"


def describe_limits(check: Check) -> str:
    """Describe the values that pass a check: `at most 2 s`."""
    if check.preset is Preset.ANSWERS:
        return f"within {check.max_ratio:g} times stable's"
    unit = MEASURES[check.preset].unit if check.preset else ""
    bounds = (("at least", check.minimum), ("at most", check.maximum))
    parts = [f"{word} {limit:.12g}{unit}" for word, limit in bounds if limit is not None]
    if check.max_ratio is not None:
        times = f"at most {check.max_ratio:g} times stable's"
        parts.append(f"with {times} mean and share of slow requests" if unit else times)
    return " and ".join(parts)


def _check_promql(query: str) -> None:
    """Raise ValueError unless the query is valid, and returns numbers."""
    import promql_parser as promql  # noqa: PLC0415  # large, and only custom queries need it

    try:
        parsed = promql.parse(query)
    except BaseException as error:
        # The parser panics on some numbers (`offset 1e400`), and its panic class cannot be imported.
        if not isinstance(error, ValueError | OverflowError) and type(error).__name__ != "PanicException":
            raise
        fault = " ".join(str(error).split())
        quotes = "; put namespace, workload and revision in quotes" if "'\\" in fault else ""
        raise ValueError(f"the query is not valid PromQL: {fault}"[: 200 - len(quotes)] + quotes) from None
    while isinstance(parsed, promql.ParenExpr):
        parsed = parsed.expr
    if isinstance(parsed, promql.StringLiteral | promql.MatrixSelector | promql.SubqueryExpr):
        raise ValueError(
            "the query returns a string or a range; write one that returns numbers, such as sum(rate(…))"
        )


def fill_placeholders(query: str, subject: QuerySubject, window_seconds: int) -> str:
    """Replace the placeholders. Names are escaped, so none can end its quotes or act as a placeholder."""
    sides = {"pods": subject, "stable": subject.stable or subject}

    def fill_selector(selector: re.Match[str]) -> str:
        def fill_pods(match: re.Match[str]) -> str:
            return _matchers_for(selector["name"], sides[match["side"]]) if match["side"] else match[0]

        body = selector["body"]
        return (
            selector[0].removesuffix(f"{body}}}") + _PODS.sub(fill_pods, body) + "}" if body else selector[0]
        )

    replacements = {
        "namespace": escape_label_value(subject.namespace),
        "workload": escape_label_value(subject.workload),
        "revision": escape_label_value(subject.revision),
        "window": format_duration(max(1, window_seconds)),
        **{name: pod_matchers(side) for name, side in sides.items()},
    }
    with_matchers = _SELECTOR.sub(fill_selector, _DOUBLE_BRACES.sub(r"{\1}", query))
    return _PLACEHOLDER.sub(lambda match: replacements[match[1]], with_matchers)


def _matchers_for(metric: str, subject: QuerySubject) -> str:
    """Return the pod matchers for a metric. Frontend metrics come from the frontend, even if unchanged."""
    source = (
        find_metric_source(subject, None, Engine.DYNAMO) if metric.startswith("dynamo_frontend_") else None
    )
    return source.matchers if source else pod_matchers(subject)
