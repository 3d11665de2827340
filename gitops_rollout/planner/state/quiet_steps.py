"""The record of a step whose checks passed although its traffic was too low for a full verdict."""

from collections.abc import Sequence
from dataclasses import dataclass

from gitops_rollout.api.text.wording import plural


@dataclass(frozen=True, slots=True)
class QuietStep:
    """Times are RFC 3339 in UTC."""

    step: str
    attempt: int
    soak: str
    """When its soak began."""
    requests: int
    at: str
    """When its checks passed."""
    repeatsProbe: bool = False  # noqa: N815  # a key of the rollout file
    probed: str = ""
    """When the repeated probe reached its verdict."""
    testRequests: int = 0  # noqa: N815
    """The size of the load test that the candidate had passed."""


def describe_quiet_steps(steps: Sequence[QuietStep]) -> str:
    """Describe how little was measured: `low traffic: step canary passed on 3 requests`."""
    parts = (f"step {step.step} passed on {plural(step.requests, 'request')}" for step in steps)
    tests = max((step.testRequests for step in steps), default=0)
    basis = f", after a load test of {plural(tests, 'request')}" if tests else ""
    return f"low traffic: {', '.join(parts)}{basis}" if steps else ""
