"""Let a preset pass under `soak: Auto` although its own requests do not rule out a regression.

A quiet service passes on the probe's load test, if its users' requests show no sign of a fault. The load test
cannot show a fault that depends on their prompts or on the route. So a step still waits for as many of their
requests as it can expect in a useful time.
"""

from dataclasses import replace

from gitops_rollout.api.metrics.pod_selectors import MetricSource
from gitops_rollout.api.metrics.presets import Preset
from gitops_rollout.api.policy.checks import Check, LowTraffic
from gitops_rollout.checks.metrics.low_traffic import USUAL_REQUESTS, forecast_rate, judge_low_traffic
from gitops_rollout.checks.metrics.preset_check import LONG_BASELINE, SLICE_SECONDS, grid_before
from gitops_rollout.checks.metrics.preset_queries import Query, TimeGrid
from gitops_rollout.checks.metrics.significance import MIN_REQUESTS
from gitops_rollout.checks.metrics.sizing_load import evaluate_under_load
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.metric_window import Soak

_CLEAR_REQUESTS = 60
"""About this many requests make a step before the last one clear."""
_FEW_REQUESTS = 8
"""A last step that can expect fewer in its whole wait would learn next to nothing from it."""
_LONGEST_SOAKS = 3
"""The soaks after which `lowTraffic: Pass` ends a step anyway."""


def pass_without_waiting(
    check: Check, source: MetricSource, soak: Soak, query: Query, finding: Finding
) -> Finding:
    """Return a pass, or else `finding`, which has neither failed nor is clear."""
    if finding.answer is Answer.YES and soak.now >= soak.ends_at(check):
        return replace(finding, is_clear=True)
    passed = _pass_on_load_test(check, source, soak, query, finding)
    return passed or _keep_early_pass(check, source, soak, query, finding)


def may_rely_on_load_test(check: Check, soak: Soak) -> bool:
    is_allowed = check.low_traffic is LowTraffic.PASS and soak.test_requests >= USUAL_REQUESTS
    return is_allowed and soak.may_be_clear(check, measured=0)


def _pass_on_load_test(
    check: Check, source: MetricSource, soak: Soak, query: Query, finding: Finding
) -> Finding | None:
    if not may_rely_on_load_test(check, soak) or finding.requests >= USUAL_REQUESTS:
        return None
    expected = finding.requests * soak.length / max(1, soak.now - soak.warmup_ends_at(check))
    if finding.requests >= MIN_REQUESTS and expected >= USUAL_REQUESTS:
        return None  # this spares Prometheus the forecast's queries
    needed = _count_needed_requests(check, soak, query)
    if needed is None:
        return None
    undecided = replace(finding, answer=Answer.UNKNOWN)
    sample = judge_low_traffic(check, source, replace(soak, has_ended_early=True), query, undecided)
    # A few slow answers may come from a cold cache, and the next step has more to judge by.
    is_sound = sample.is_clear or (check.preset is not Preset.ERRORS and not soak.is_last and not needed)
    if sample.answer is not Answer.YES or not (
        soak.has_ended_early or (is_sound and sample.requests >= needed)
    ):
        return None
    description = f"{sample}; it passed {soak.test_requests} test requests before its traffic"
    return replace(sample, description=description, is_clear=True)


def _count_needed_requests(check: Check, soak: Soak, query: Query) -> int | None:
    """Return the users' requests that the step waits for; None if the load test cannot shorten it."""
    if not soak.is_last and soak.now >= soak.ends_at(check):
        return 0  # as when pooled connections stay with stable
    recent = grid_before(soak.now, soak)
    if soak.is_last:
        # A recent lull may only lie between two conversations.
        hours = TimeGrid.between(soak.now - LONG_BASELINE, soak.now, 4 * SLICE_SECONDS)
        rates = (forecast_rate(check, soak, grid, query)[0] for grid in (recent, hours))
        idle_rate = _FEW_REQUESTS / (_LONGEST_SOAKS * soak.length)
        return 0 if all(rate is not None and rate < idle_rate for rate in rates) else None
    rate, _ = forecast_rate(check, soak, recent, query)
    if rate is None or rate * soak.length >= _CLEAR_REQUESTS:
        return None
    return MIN_REQUESTS if rate * soak.length >= MIN_REQUESTS else 0


def _keep_early_pass(
    check: Check, source: MetricSource, soak: Soak, query: Query, finding: Finding
) -> Finding:
    """Keep a check passed until its requests suggest a fault, so that chance does not close an open gate."""
    if (
        check.preset is None
        or not soak.has_ended_early
        or finding.answer is Answer.YES
        or not finding.is_measuring
    ):
        return finding
    sample = evaluate_under_load(
        check, check.preset, source, replace(soak, small_sample=finding.requests), query
    )
    return sample if sample.answer is Answer.YES else finding
