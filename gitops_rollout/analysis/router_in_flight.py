"""Count a draining revision's requests by the gauge that Kthena's router keeps for each ModelServer.

It includes a response that is still being streamed. A router exports the gauge from its first request to the
ModelServer.
"""

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime

from gitops_rollout.analysis.in_flight_query import check_requests_finished, count_in_flight
from gitops_rollout.api.duration import format_duration
from gitops_rollout.ports import Series
from gitops_rollout.rollout.state.facts import Answer, Finding
from gitops_rollout.rollout.state.model import State

_GAUGE = "kthena_router_active_upstream_requests"


def router_in_flight_selector(
    namespace: str, state: State, revision: str, since: datetime, now: datetime
) -> str:
    """Build the range selector for the requests to a revision's ModelServers; empty if it has none."""
    pools = (*state.routed.pools, *state.routed.retiring) if state.routed is not None else ()
    names = [f"{namespace}/{pool.name}" for pool in pools if pool.revision == revision and pool.server]
    window = format_duration(max(1, int((now - since).total_seconds())))
    return f'{_GAUGE}{{model_server=~"{"|".join(names)}"}}[{window}]' if names else ""


def check_router_idle(result: Sequence[Series], since: datetime) -> Finding:
    """Check that no router reports a request in flight, in two scrapes after `since`."""
    finding = check_requests_finished(result, 1, since)
    descriptions = {
        Answer.YES: "Kthena's router has no request in flight to it",
        Answer.NO: f"Kthena's router has {count_in_flight(result) or 0:g} requests in flight to it",
        Answer.UNKNOWN: "Kthena's router has not yet reported twice that no request is in flight to it",
    }
    return replace(finding, description=descriptions[finding.answer])
