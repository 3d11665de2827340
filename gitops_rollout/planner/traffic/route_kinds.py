"""One class for each kind of route: its possible shares, its live share, its drain and its description.

Modules above `planner/state` ask `route_of(state)`, and do not test for a kind of route themselves.
"""

from collections.abc import Mapping
from typing import Protocol

from gitops_rollout.api.policy.gateway import HTTP_ROUTE, MODEL_ROUTE, SERVICE_ROUTE, Gateway
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.allocation import service_limits
from gitops_rollout.planner.allocation.describe import describe
from gitops_rollout.planner.state.facts import LiveTraffic
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.router_state import manages_routers
from gitops_rollout.planner.strategies.candidate_size import component_sizes
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import kind_named
from gitops_rollout.workloads.revisions.history import History


class TrafficReader(Protocol):
    """Reads the live traffic from a cluster. The result is None if it is unknown."""

    def read_route_weights(self) -> LiveTraffic | None: ...

    def read_selected_pods(self) -> LiveTraffic | None: ...


class Route:
    """The defaults are those of a generated route with weights."""

    is_generated = True
    """Whether the service publishes a route object, which names each revision's pool."""
    selects_pods = False
    """Whether a selected revision's share follows its ready pods, and no weight."""
    keeps_connections = False
    """Whether open connections stay on a revision that has lost its traffic, until its pods end."""
    acceptance = "each of its Gateways reports Accepted and ResolvedRefs for the newest generation"
    """The evidence that the route is in effect."""
    awaited = "the gateway to accept the route"
    """Completes "waiting for" while that evidence is missing."""

    def __init__(self, state: State) -> None:
        self.state = state

    def limit_weight(self, kind: Kind, history: History, weight: int, asked: int | None, /) -> int:
        """Return the possible weight, given the part of a step's weight that the replicas can carry."""
        return service_limits.nearest_weight(describe(kind, history, self.state), weight, asked)

    @property
    def published_share(self) -> int:
        return self.state.published.weight or 0

    def read_live_traffic(self, reader: TrafficReader) -> LiveTraffic | None:
        return reader.read_route_weights()

    @property
    def stops_frontends_first(self) -> bool:
        """Whether a graph's workers drain only after its frontends, to which clients connect, are gone."""
        # The second wait would cost Manual proof a merge. Managed routers have their own drain.
        return self.state.accepted.parsed_policy.proof is Proof.CLUSTER and not manages_routers(self.state)


class HttpRoute(Route):
    """A Gateway divides the requests."""


class ModelRoute(Route):
    """Kthena's router divides the requests. It writes no status."""

    acceptance = "its ModelServers exist, and no older ModelRoute matches the same requests"


class ServiceRoute(Route):
    """The user's Services select one revision or both."""

    is_generated = False
    selects_pods = True
    keeps_connections = True
    stops_frontends_first = True
    acceptance = "each of its Services has the published selector"
    awaited = "the Service to get its selector"

    @property
    def published_share(self) -> int:
        state = self.state
        weight = state.published.weight or 0
        settings = state.routed.route if state.routed else None
        kind = kind_named(state.workload.kind)
        if settings is None or kind is None or weight in (0, 100):
            return weight
        if not state.can_select_both:
            return 100 if state.selects_candidate else 0
        sizes = component_sizes(kind.under(state.strategy), state)
        entry = sizes.get(WHOLE) or sizes.get(settings.component)
        if entry is None or not entry.candidate:
            return weight
        return round(100 * entry.candidate / (entry.candidate + entry.stable))

    def read_live_traffic(self, reader: TrafficReader) -> LiveTraffic | None:
        return reader.read_selected_pods()


class NoRoute(Route):
    """The service moves no traffic."""

    is_generated = False
    stops_frontends_first = False

    def read_live_traffic(self, _reader: TrafficReader) -> None:
        return None


_ROUTES: Mapping[str, type[Route]] = {
    HTTP_ROUTE: HttpRoute,
    MODEL_ROUTE: ModelRoute,
    SERVICE_ROUTE: ServiceRoute,
}


def route_of(state: State, settings: Gateway | None = None) -> Route:
    """Return the route with these settings; by default the published one."""
    settings = settings or (state.routed.route if state.routed else None)
    return _ROUTES[settings.route_kind](state) if settings else NoRoute(state)


def published_share(state: State) -> int:
    """Return the candidate's percentage of the traffic, once all published replicas are ready."""
    return route_of(state).published_share
