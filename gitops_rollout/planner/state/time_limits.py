"""The length of every wait in a rollout."""

from dataclasses import dataclass
from datetime import timedelta
from typing import Literal

from gitops_rollout.api.policy.policy import Policy, Timeouts

SCHEDULING_TIME = timedelta(minutes=1)
"""An ordinary wait for the scheduler."""
SYNC_TIME = timedelta(minutes=2)
"""The time in which Flux or Argo CD usually applies a commit."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TimeLimits:
    """The policy's timeouts, and their extensions for the waits in which a model loads."""

    drain: timedelta
    settle: timedelta
    progress: timedelta
    rollback: timedelta
    load: timedelta
    """`progress`, or as long as the startup probes allow."""
    reload: timedelta
    """`rollback`, or as long as the startup probes allow."""

    @property
    def outage(self) -> timedelta:
        """Return the longest wait for room or for a verdict while nothing serves."""
        return min(self.rollback, self.progress)


def is_left_out(policy: Policy, name: Literal["progress", "rollback"]) -> bool:
    """Return whether a policy leaves a timeout to the service, which may then extend it."""
    timeouts = policy.timeouts
    return not timeouts.is_written(name) and getattr(timeouts, name) == getattr(Timeouts(), name)
