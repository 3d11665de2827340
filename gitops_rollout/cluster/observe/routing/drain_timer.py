"""Decide by elapsed time whether the requests sent under an earlier route have finished.

This is the default, used when no metric counts in-flight requests.
"""

from datetime import datetime, timedelta

from gitops_rollout.cluster.observe.read_results import Live
from gitops_rollout.cluster.observe.routing.live_traffic import last_spec_write
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp


def check_drain_time(route: Live, shifted_at: str, wait: timedelta, now: datetime) -> Finding:
    """Check that `wait` has passed since traffic was last shifted and the route last written.

    A route that synced late starts draining late, so the time of its last spec write is taken from
    `managedFields`.
    """
    since = max(shifted_at, last_spec_write(route) if isinstance(route, dict) else "")
    ends = parse_timestamp(since) + wait
    if now >= ends:
        message = "in-flight requests are not counted; the drain time has passed"
        return Finding(Answer.YES, message, since)
    message = f"in-flight requests are not counted; the drain lasts until {format_timestamp(ends)}"
    return Finding(Answer.NO, message, since)
