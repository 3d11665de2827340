"""Warn about metric and external checks that cannot take effect at the step where they are configured.

A check judges the candidate. Under `proof: Cluster` the service acts on its result; under `proof: Manual` it
acts only on a failure, and shows any other metric result to the reviewer.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from math import inf

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import REVISION_LABEL, find_metric_source
from gitops_rollout.api.metrics.presets import MEASURES, Preset
from gitops_rollout.api.policy.checks import Check, OnFailure, needs_stable
from gitops_rollout.api.policy.policy import FAILURE_THRESHOLD, PolicySpec, Proof, Step
from gitops_rollout.api.problems import Problem
from gitops_rollout.planner.state.metric_subjects import subject_of_spec, why_unusable
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.source.lint.steps import StepForecast
from gitops_rollout.workloads.routes.kthena.selection import needs_prefill_partner

_IMPLAUSIBLE_SECONDS = {"ttft": 200, "itl": 10}
"""A latency limit of at least this many seconds was probably meant in milliseconds."""
_INEFFECTIVE = "CHECK_INEFFECTIVE"
_NEEDLESS_MANUAL_PROOF = (
    "a crashing revision is not rolled back under Manual proof, and the metric checks have no Prometheus; "
    "write proof: Cluster, and remove those checks and any `cleanup`"
)
_TRTLLM_ERRORS = (
    "TensorRT-LLM counts only malformed requests as errors, so a candidate that fails some requests passes; "
    "let Prometheus scrape the route's Istio gateway or Kthena router (after v1.0), or add a query on your "
    "gateway's metrics"
)


@dataclass(frozen=True, slots=True)
class LintContext:
    """Information from outside the merged policy. `validate` reads no settings, so there some is unknown."""

    proof_known: bool
    """Whether the policy's `proof` is certain. Its default depends on the settings."""
    has_metrics: bool | None
    """Whether the pipeline names a Prometheus; None without settings."""
    steps_with_own_checks: frozenset[str]
    """The steps that list their own checks instead of inheriting the policy's."""
    lacks_cluster: bool = False
    """Whether the settings are known, and observe no cluster."""


def document_warnings(fields: PolicySpec) -> Iterator[Problem]:
    """Warn about the checks of one document, whichever workload uses it."""
    steps = fields.steps
    lists = {
        "checks": fields.default_checks,
        **{f"steps[{n}].checks": step.checks for n, step in enumerate(steps)},
    }
    for path, checks in lists.items():
        for index, check in enumerate(checks):
            for reason in _why_cannot_fail(check):
                yield _warn(f"{path}[{index}]", check, reason, "CHECK_CANNOT_FAIL")
    if all(step.is_written("checks") and not step.checks for step in steps):
        for index, check in enumerate(fields.default_checks):
            yield _warn(f"checks[{index}]", check, "every step turns it off with `checks: []`; remove it")


def check_warnings(forecast: StepForecast, context: LintContext) -> Iterator[Problem]:
    """Warn about the checks of a workload's merged policy."""
    manual = context.proof_known and forecast.policy.proof is Proof.MANUAL
    if manual and forecast.policy.failure_threshold != FAILURE_THRESHOLD:
        message = "pods are not watched under Manual proof; write proof: Cluster, or remove failureThreshold"
        yield Problem(path="failureThreshold", code="CHECK_INEFFECTIVE", message=message)
    has_metric_checks = any(not check.external for step in forecast.policy.steps for check in step.checks)
    if manual and has_metric_checks and context.has_metrics is False and not context.lacks_cluster:
        yield Problem(path="proof", code="CHECK_INEFFECTIVE", message=_NEEDLESS_MANUAL_PROOF)
    for position, step in enumerate(forecast.policy.steps):
        listed_on_step = step.name in context.steps_with_own_checks
        for index, check in enumerate(step.checks):
            if check.external:
                reasons = [*_external_reasons(forecast, position, check, context)]
            elif step.name in forecast.weight_by_taken_step:
                reasons = [
                    *_setup_reasons(forecast, check, context),
                    *_step_reasons(forecast, step, check, listed_on_step=listed_on_step),
                ]
            else:
                continue  # the warning about the skipped step already mentions this check
            path = f"steps[{position}].checks[{index}]" if listed_on_step else f"checks[{index}]"
            yield from (_warn(path, check, reason) for reason in reasons)
            if check.preset is Preset.ERRORS and _is_measured_on_trtllm(forecast, check):
                yield _warn(path, check, _TRTLLM_ERRORS, "CHECK_CANNOT_FAIL")


def _is_measured_on_trtllm(forecast: StepForecast, check: Check) -> bool:
    source = find_metric_source(
        subject_of_spec(forecast.kind, forecast.spec.text), check.preset, check.engine
    )
    return source is not None and source.engine is Engine.TRTLLM


def _setup_reasons(forecast: StepForecast, check: Check, context: LintContext) -> Iterator[str]:
    """Yield the reasons why a check cannot work with this workload and pipeline, at any step."""
    kind, spec, proof = forecast.kind, forecast.spec, forecast.policy.proof
    if reason := why_unusable(check, kind, spec.text):
        yield reason
    if proof is Proof.MANUAL and context.has_metrics is False and check.on_failure is OnFailure.ROLLBACK:
        yield "without Prometheus it rolls nothing back; name one under `metrics:` in the settings"
    if proof is Proof.CLUSTER and context.has_metrics is False:
        yield "without Prometheus, a merge must skip it; name one under `metrics:` in the settings"
    # Where only changed roles get a new label, the pods have no label for the revision as a whole.
    by_role = kind.labels_by_component(spec.controls) and not strategy_traits(kind).has_graph_partitions
    if by_role and REVISION_LABEL in (check.query or ""):
        yield f"these pods carry a role revision and no {REVISION_LABEL}; select them with {{pods}}"


def _step_reasons(forecast: StepForecast, step: Step, check: Check, *, listed_on_step: bool) -> Iterator[str]:
    """Yield the reasons why a check has no data at this step."""
    # The candidate's percentage of the traffic; None without a route.
    weight = forecast.weight_by_taken_step[step.name]
    # Without requests a preset passes such a step, but a ratio or a quantile has no value and holds it.
    needs_requests = check.min_requests or re.search(r"\)\s*/\s*[a-z(]|histogram_quantile", check.query or "")
    if weight == 0 and step.traffic is not None and (check.preset or needs_requests):
        remedy = "give the step a weight, or `checks: []`"
        if forecast.service_shares:
            remedy = "remove the step's `traffic`, or give it `checks: []`"
        if not step.traffic.header:
            yield f"it needs requests, and step {step.name} sends the candidate none; {remedy}"
        # Only requests with the canary header arrive. A check written on this very step, or an external check
        # there, suggests that somebody sends them.
        elif needs_requests and not listed_on_step and not any(other.needs_route for other in step.checks):
            yield (
                f"it needs requests, and step {step.name} sends the candidate only those with the canary "
                f"header; {remedy}. If you send such requests, write the check on that step"
            )
    # Without a route, a parallel stable keeps serving until the last soak has ended.
    # Under the other strategies, a step of 100% leaves stable no pods.
    replaced = (
        weight is None
        and step.replicas.is_100_percent
        and not strategy_traits(forecast.kind).object_per_revision
    )
    if check.query and needs_stable(check) and (weight == 100 or replaced):
        yield (
            f"stable serves nothing at step {step.name}, so {{stable}} has no data there; write the check on "
            "earlier steps only, or use a preset with maxRatio"
        )


def _external_reasons(
    forecast: StepForecast, position: int, check: Check, context: LintContext
) -> Iterator[str]:
    """Yield the reasons why an external check is ineffective.

    It has one verdict per rollout, so only the first step that lists it matters.
    """
    *earlier, step = forecast.policy.steps[: position + 1]
    if any(other.name == check.name for earlier_step in earlier for other in earlier_step.checks):
        return
    if check.probe is not None:
        yield from _probe_reasons(forecast, earlier, context)
        return
    # `beforeTraffic` asks for the verdict before the candidate gets ordinary requests.
    if step.traffic is None:
        if check.before_traffic:
            yield "without a route, Ready pods get traffic despite beforeTraffic; write route or gateway"
        return
    weighted = [
        earlier_step.name
        for earlier_step in earlier
        if earlier_step.traffic and earlier_step.traffic.weight != 0
    ]
    if check.before_traffic and weighted:
        yield f"step {weighted[0]} sends traffic before beforeTraffic applies; write the check on that step"
    elif step.traffic.weight == 0 and not step.traffic.header and not forecast.service_shares:
        yield f"no evaluation can reach the candidate; add header: true to the traffic of step {step.name}"


def _probe_reasons(forecast: StepForecast, earlier: Sequence[Step], context: LintContext) -> Iterator[str]:
    if context.lacks_cluster:
        yield "it cannot find the pods, so a merge must skip it; observe a `cluster:` in the settings"
    if weighted := [other.name for other in earlier if other.traffic and other.traffic.weight != 0]:
        yield f"step {weighted[0]} sends traffic before the probe runs; write the check on that step"
    routing = forecast.policy.gateway and forecast.policy.gateway.model_routing
    if routing and needs_prefill_partner(routing.server):
        yield "only vLLM's decode pods answer alone, so it only compares the model lists, and needs a merge"


def _warn(path: str, check: Check, reason: str, code: str = _INEFFECTIVE) -> Problem:
    return Problem(path=path, code=code, message=f"check {check.name}: {reason}")


@lru_cache(maxsize=256)
def _why_cannot_fail(check: Check) -> tuple[str, ...]:
    """List the reasons why a check cannot catch a bad candidate, each with its remedy."""
    if check.query is None:
        return tuple(_preset_reasons(check))
    from gitops_rollout.source.lint.queries import find_query_faults  # noqa: PLC0415  # loads a large parser

    return tuple(find_query_faults(check, check.query))


def _preset_reasons(check: Check) -> Iterator[str]:
    if check.preset is None:
        return
    if check.maximum is None and check.max_ratio is None:
        yield f"it sets no upper limit on the {MEASURES[check.preset].description}; write max or maxRatio"
    if check.maximum is not None and check.maximum >= _IMPLAUSIBLE_SECONDS.get(check.preset, inf):
        yield f"its limit is {check.maximum:g} seconds; for milliseconds write max: {check.maximum:g}ms"
