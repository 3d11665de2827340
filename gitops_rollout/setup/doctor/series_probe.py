"""Run one check's query against Prometheus, and explain why it has no value.

A selector that matches nothing is rebuilt one matcher at a time. The first matcher that empties it is the
cause: the metric's name, a label that Prometheus does not store, or a value that no series has.
"""

import copy
import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from math import isnan

from gitops_rollout.api.metrics.engines import TITLES, Engine
from gitops_rollout.api.metrics.pod_selectors import (
    REVISION_LABEL,
    ROLE_LABEL,
    QuerySubject,
    find_metric_source,
    pod_matchers,
)
from gitops_rollout.api.metrics.presets import CLASSIFIED_FAILURES, REQUESTS, VLLM_FAILURES, Preset
from gitops_rollout.api.policy.checks import (
    Check,
    build_check_query,
    needs_stable,
    required_series,
    why_engine_unsupported,
    why_unmeasurable,
)
from gitops_rollout.checks.metrics.client_mistakes import USUAL_MISTAKES
from gitops_rollout.checks.metrics.custom_check import excess_over_limits
from gitops_rollout.checks.metrics.exported_engines import find_exported_engines
from gitops_rollout.checks.metrics.wording import describe_bounds, format_value
from gitops_rollout.infra.ports import Metrics
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.workloads.revisions import history

_WINDOW = 300
"""The range of each query, in seconds."""
_BROADEST_FIRST = {"__name__": 0, "namespace": 1, "pod": 2}
_POD_LABELS = {REVISION_LABEL: history.REVISION_LABEL, ROLE_LABEL: history.ROLE_LABEL}
_LAZY_FAMILY = re.compile("dynamo_frontend|sglang|trtllm")
"""These engines create their request series with the first request."""
_NO_TRAFFIC = Finding(
    Answer.UNKNOWN,
    "no traffic: its pods are scraped, but no request gave the query a value in the last 5m; send some, "
    "or the check will hold a rollout",
)
_NO_LATER_TOKENS = Finding(
    Answer.UNKNOWN,
    "its pods report first tokens but no later ones, so the check compares nothing. That is right for "
    "embeddings; otherwise keep the inter-token latency in the scrape configuration",
)


@dataclass(frozen=True, slots=True)
class _Matcher:
    """One label matcher of a PromQL selector."""

    label: str
    operator: str
    value: str

    def __str__(self) -> str:
        return f"{self.label}{self.operator}{json.dumps(self.value, ensure_ascii=False)}"


@dataclass(frozen=True, slots=True)
class SeriesProbe:
    """Runs diagnostic queries at a fixed time. Every method may raise MetricsUnavailable."""

    metrics: Metrics
    now: datetime

    def examine(self, check: Check, subject: QuerySubject) -> Finding:
        """Return whether a check has data for a revision (`subject`).

        The value is reported, not compared with limits. The answer is NO if something needs a fix, and
        UNKNOWN if the data may still appear, for example with the first request. A preset is a built-in
        query.
        """
        if reason := why_unmeasurable(check, subject):
            return Finding(Answer.NO, reason)
        if self._has_only_first_tokens(check, subject):
            return _NO_LATER_TOKENS
        return self._examine_query(check, subject)

    def describe_excess(self, check: Check, stable: QuerySubject) -> str:
        """Return a warning if stable's measured value violates the check's `max` or `min`; else ""."""
        if why_unmeasurable(check, stable) or (check.query and needs_stable(check)):
            return ""
        values = self._values(build_check_query(check, stable, _WINDOW))
        worst = max(values, key=lambda value: excess_over_limits(check, value), default=None)
        if worst is None or excess_over_limits(check, worst) <= 0:
            return ""
        excess = f"stable itself has {format_value(check, worst)} ({describe_bounds(check)})"
        source = find_metric_source(stable, check.preset, check.engine)
        if (
            check.preset is Preset.ERRORS
            and source is not None
            and source.engine is Engine.DYNAMO
            and worst <= USUAL_MISTAKES
            and not self._values(f"count({CLASSIFIED_FAILURES}{{{source.matchers}}})")
        ):
            return f"{excess}. Before runtime 1.6 that includes clients' mistakes, so the check allows for it"
        return f"{excess}, so a candidate like it would fail: repair stable, or change the limit"

    def has_revision_labels(self, subject: QuerySubject) -> bool:
        """Return whether the pods that count a revision's requests have series with a revision label."""
        source = find_metric_source(subject, None)
        matchers = source.matchers if source else pod_matchers(subject)
        return any(self._values(f'count({{{matchers},{label}!=""}})') for label in _POD_LABELS)

    def _examine_query(self, check: Check, subject: QuerySubject) -> Finding:
        query = build_check_query(check, subject, _WINDOW)
        values = self._values(query)
        # A fallback such as `or vector(0)` gives a value without any series, so look for them in any case.
        sources = required_series(check, subject) or (query,)
        required = [matchers for source in sources for matchers in _selectors(source)]
        missing = [matchers for matchers in required if not self._exists(matchers)]
        # Series are missing, and the query has no value, or has one although all of them are missing.
        if missing and (not values or missing == required):
            return self._suspect_engine(check, subject) or self._explain(check, subject, missing[0])
        if self._cannot_count_failures(check, subject):
            return Finding(
                Answer.NO, "metric absent: this vLLM exports no failures; upgrade it, or write a query"
            )
        if missing:  # perhaps an alternative name, or a counter that appears with the first failure
            return Finding(
                Answer.UNKNOWN, f"part of its query is empty: {self._find_cause(missing[0]).description}"
            )
        if values:
            return Finding(Answer.YES, f"its query returns {max(values):.4g}")
        # The required series exist, yet there is no value. A custom query may have further matchers that
        # select nothing; otherwise only requests are lacking.
        empty = (
            [] if check.preset else [matchers for matchers in _selectors(query) if not self._exists(matchers)]
        )
        return self._find_cause(empty[0]) if empty else _NO_TRAFFIC

    def _suspect_engine(self, check: Check, subject: QuerySubject) -> Finding | None:
        """Return a finding if a preset reads the metrics of another engine than the pods run."""
        source = find_metric_source(subject, None, check.engine)
        if check.preset is None or source is None:
            return None
        exported = find_exported_engines(self.metrics.at, source.matchers, self.now)
        if source.engine in exported:
            return None
        if exported:
            actual = exported[0]
            sign = f"these pods export the metrics of {TITLES[actual]}"
        elif subject.engine in (Engine.LLAMACPP, Engine.OLLAMA) and subject.engine is not source.engine:
            actual = subject.engine
            sign = f"the image or command of these pods names {TITLES[actual]}"
        else:
            return None
        can_measure = not why_engine_unsupported(check, actual)
        remedy = (
            f"write engine: {actual}" if can_measure else "remove the check, which that engine cannot answer"
        )
        metric = next(_selectors(required_series(check, subject)[0]))[0].value.partition("|")[0]
        cause = f"the check reads {metric} of {TITLES[source.engine]}, but {sign}"
        return Finding(Answer.NO, f"another engine: {cause}; {remedy}")

    def _explain(self, check: Check, subject: QuerySubject, matchers: Sequence[_Matcher]) -> Finding:
        """Explain an empty selector. A request metric that the engine has yet to create means no traffic."""
        name, *labels = matchers
        lazy_prefix = _LAZY_FAMILY.match(name.value)
        source = find_metric_source(subject, check.preset, check.engine)
        if check.preset and lazy_prefix and source:
            requests = _Matcher("__name__", "=~", "|".join(REQUESTS[source.engine].names))
            related = [_Matcher("__name__", "=~", f"{lazy_prefix[0]}[:_].+"), *labels]
            # `related` is any metric of this engine from these pods. They are scraped, but have had no
            # request.
            if self._exists(related) and not self._exists([requests, *labels]):
                return _NO_TRAFFIC
            # The engine's metrics exist, but not with these labels. Blame the label and not the metric's
            # name, which may be absent only for lack of requests.
            if not self._exists(related) and self._exists(related[:1]):
                return self._find_cause(related)
        return self._find_cause(matchers)

    def _find_cause(self, matchers: Sequence[_Matcher]) -> Finding:
        """Find the first matcher that leaves the selector empty, and suggest a remedy."""
        last, metric = len(matchers) - 1, matchers[0].value
        index = next((index for index in range(last) if not self._exists(matchers[: index + 1])), last)
        culprit = matchers[index]
        # Matchers are sorted broadest first, so the first is normally the metric's name.
        if index == 0:
            cause = f"metric absent: Prometheus has no {metric}"
            remedy = "scrape the pods (deploy/checks), enable their metrics, or correct the check"
            if metric.startswith("llamacpp:"):
                remedy = "start llama.cpp with --metrics, and scrape the pods (deploy/checks)"
        elif self._exists([*matchers[:index], _Matcher(culprit.label, "!=", "")]):
            cause = f"no matching series: {metric} exists, but not with {culprit}"
            remedy = "check that these pods run and that a PodMonitor selects them, or correct the query"
        else:
            cause = f"label not kept: the series of {metric} have no label {culprit.label}"
            remedy = (
                f"add {_POD_LABELS[culprit.label]} to podTargetLabels of their PodMonitor"
                if culprit.label in _POD_LABELS
                else "keep it in the scrape configuration, or correct the query"
            )
        return Finding(Answer.NO, f"{cause}; {remedy}")

    def _has_only_first_tokens(self, check: Check, subject: QuerySubject) -> bool:
        """Return whether the check is an `itl` that has no value, and would pass without one."""
        if check.preset is not Preset.ITL or check.maximum is not None or check.minimum is not None:
            return False
        first_tokens = copy.replace(check, preset=Preset.TTFT)
        if why_unmeasurable(first_tokens, subject) or self._values(
            build_check_query(check, subject, _WINDOW)
        ):
            return False
        return bool(self._values(build_check_query(first_tokens, subject, _WINDOW)))

    def _cannot_count_failures(self, check: Check, subject: QuerySubject) -> bool:
        """Return whether the check is an error rate of a vLLM that exports no failure counter."""
        source = find_metric_source(subject, check.preset, check.engine)
        if check.preset is not Preset.ERRORS or source is None or source.engine is not Engine.VLLM:
            return False
        selectors = (selector for counter in VLLM_FAILURES for selector in counter.selectors(source.matchers))
        return not any(self._values(f"count({selector})") for selector in selectors)

    def _exists(self, matchers: Sequence[_Matcher]) -> bool:
        return bool(self._values(f"count({{{','.join(map(str, matchers))}}})"))

    def _values(self, query: str) -> list[float]:
        answer = self.metrics.at(query, [self.now])
        return [value for series in answer for _, value in series.samples if not isnan(value)]


def _selectors(query: str) -> Iterator[list[_Matcher]]:
    """Yield the matchers of each selector in a query, the broadest first."""
    import promql_parser as promql  # noqa: PLC0415  # large, and only pipelines with metrics need it

    match = promql.MatchOp
    operators = ((match.Equal, "="), (match.NotEqual, "!="), (match.Re, "=~"), (match.NotRe, "!~"))
    nodes = [promql.parse(query)]
    while nodes:
        node = nodes.pop(0)
        if isinstance(node, promql.VectorSelector):
            matchers = [_Matcher("__name__", "=", node.name)] if node.name else []
            for matcher in node.matchers.matchers:
                operator = next(symbol for known, symbol in operators if known == matcher.op)
                matchers.append(_Matcher(matcher.name, operator, matcher.value))
            if matchers:
                yield sorted(matchers, key=lambda matcher: _BROADEST_FIRST.get(matcher.label, 3))
        nodes += [
            getattr(node, part) for part in ("expr", "lhs", "rhs", "vector_selector") if hasattr(node, part)
        ]
        nodes += getattr(node, "args", [])
