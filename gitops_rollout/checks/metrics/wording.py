"""Format the measured values and the limits of checks for users."""

from gitops_rollout.api.metrics.presets import MEASURES
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.planner.state.facts import Answer, Finding


def report_no_data(metric: str) -> Finding:
    """Return the result of a check whose metric Prometheus does not have for the candidate."""
    description = f"there is no data: {metric} is missing for its pods; `doctor` finds the cause"
    return Finding(Answer.UNKNOWN, description, missing_metric=metric)


def report_no_baseline(metric: str) -> Finding:
    """Return the result of a comparison whose metric Prometheus does not have for stable."""
    description = f"stable serves but has no metrics: {metric} is missing; run `gitops-rollout doctor`"
    return Finding(Answer.UNKNOWN, description, missing_metric=metric)


def format_fraction(fraction: float) -> str:
    """Format a share of requests as a percentage: `8.89%`."""
    return f"{100 * fraction:.3g}%"


def format_value(check: Check, value: float) -> str:
    """Format a value in the unit of a check: `0.48 s`, `1.5%`, or a plain number for a custom query."""
    if check.preset is None:
        return f"{value:.6g}"
    unit = MEASURES[check.preset].unit
    return f"{value:.4g}{unit}" if unit else format_fraction(value)


def describe_bounds(check: Check) -> str:
    """Describe a check's `min` and `max`: `limit 1 s`, or `minimum 5, limit 20`."""
    bounds = (("minimum", check.minimum), ("limit", check.maximum))
    return ", ".join(f"{word} {format_value(check, bound)}" for word, bound in bounds if bound is not None)
