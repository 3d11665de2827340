"""Find when Argo CD may sync a stopped Application once more.

A self-heal that it has put off runs even if the Application has got `skip-reconcile` meanwhile. Nothing shows
that retry, so its time is worked out from the last one and Argo CD's default backoff.
"""

from collections.abc import Iterable
from datetime import datetime, timedelta

from gitops_rollout.api.json_values import at, text
from gitops_rollout.cluster.sync_tools.owners import OldOwner, OwnerState
from gitops_rollout.workloads.values import read_count

_FIRST_SECONDS = 2
_FACTOR = 3
_MAX_SECONDS = 300
_MAX_STEPS = 6
_MARGIN = timedelta(seconds=10)
"""For the sync itself."""


def find_last_retry(owners: Iterable[OldOwner], now: datetime) -> datetime | None:
    """Return when the stopped owners' pending self-heals will have run; None if none can be pending."""
    times = []
    for owner in owners:
        if owner.state is not OwnerState.STOPPED or owner.syncer is None:
            continue
        last = at(owner.syncer.live, "status", "operationState")
        attempts = read_count(at(last, "operation", "sync", "autoHealAttemptsCount"), 0)
        if attempts and (finished := text(at(last, "finishedAt"))):
            seconds = min(_MAX_SECONDS, _FIRST_SECONDS * _FACTOR ** (min(attempts, _MAX_STEPS) - 1))
            # The controller's clock may be ahead of ours.
            times.append(min(now, datetime.fromisoformat(finished)) + timedelta(seconds=seconds) + _MARGIN)
    return max((time for time in times if time > now), default=None)
