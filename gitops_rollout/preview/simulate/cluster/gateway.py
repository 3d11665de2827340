"""The simulated gateway: which revisions receive traffic, and which still have requests in flight.

A changed HTTPRoute takes effect ("is programmed") only after a delay, and requests outlive the route that
sent them. These two lags expose a rollout that moves traffic too early or removes pods too soon. A pool is a
backend of the route that selects the pods of one revision.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from fractions import Fraction

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import MODEL_ROUTE, Header
from gitops_rollout.api.policy.gateway import Gateway as GatewaySettings
from gitops_rollout.preview.simulate.cluster.manifests import KindAndName, Manifest
from gitops_rollout.workloads.routes.gateway_api.precedence import (
    Request,
    backend_shares,
    request_for,
    route_request,
)
from gitops_rollout.workloads.routes.kthena.objects import (
    MODEL_SERVER,
    rules_of,
    server_name,
    targets_of,
    weight_of,
)

ROUTE = "HTTPRoute"
ROUTES = (ROUTE, MODEL_ROUTE)
POOLS = ("InferencePool", "Service", MODEL_SERVER)
NOWHERE = "(no pool)"
"""The placeholder revision for a backend that does not exist. Requests sent to it fail."""
type Shares = Mapping[str, Fraction]


@dataclass(frozen=True, slots=True)
class TrafficSplit:
    """The traffic share of each revision, for requests without (`plain`) and with (`marked`) the canary
    header.
    """

    plain: Shares = field(default_factory=dict)
    marked: Shares = field(default_factory=dict)

    @property
    def revisions(self) -> frozenset[str]:
        """Return the revisions that receive any traffic."""
        return frozenset(self.plain) | frozenset(self.marked)


@dataclass
class SimulatedGateway:
    """Programs the live route `delay` ticks after it changed, and keeps requests in flight for `drain` ticks.

    Requests sent under an earlier route are tracked separately. Their pods must stay until they have
    finished, even if the same revision also receives new requests.
    """

    delay: int = 2
    drain: int = 3
    programmed_route: Manifest | None = None
    """The route that is in effect."""
    _ticks_to_program: int = 0
    _pending_route: Manifest | None = None
    """The live route at the last tick. It takes effect in `_ticks_to_program` ticks."""
    _in_flight: dict[str, int] = field(default_factory=dict)
    """Ticks until the last request finishes, by revision."""
    _draining: dict[str, int] = field(default_factory=dict)
    """The same, for requests that were sent under an earlier route."""
    divide_by_endpoints: Callable[[Manifest], Shares] = lambda _service: {}
    """Returns the traffic of a Service that is the route."""
    _split_cache: dict[tuple[Manifest, tuple[Manifest, ...]], TrafficSplit] = field(default_factory=dict)

    def tick(self, live: Mapping[KindAndName, Manifest], settings: GatewaySettings | None) -> bool:
        """Advance the pending route and the requests in flight by one tick; return whether anything
        changed.
        """
        route = find_route(live, settings)
        before = (self.programmed_route, dict(self._in_flight), dict(self._draining))
        self._draining = {revision: ticks - 1 for revision, ticks in self._draining.items() if ticks > 1}
        # Every change of the live route restarts the delay.
        if route is not self._pending_route:
            # Kthena's router and kube-proxy write no status that would reveal a delay.
            is_immediate = route is not None and route.kind != ROUTE
            self._pending_route, self._ticks_to_program = route, 0 if is_immediate else self.delay
        self._ticks_to_program = max(0, self._ticks_to_program - 1)
        if self._ticks_to_program == 0 and self.programmed_route is not self._pending_route:
            # The route takes effect, and all running requests now belong to an earlier route.
            self.programmed_route = self._pending_route
            self._draining |= dict.fromkeys(self._in_flight, self.drain)
        # Revisions with traffic get new requests, so their countdown starts again.
        routed = self.traffic_split(live, settings).revisions
        unfinished = {revision: ticks - 1 for revision, ticks in self._in_flight.items() if ticks > 1}
        self._in_flight = {**unfinished, **dict.fromkeys(routed, self.drain)}
        return before != (self.programmed_route, self._in_flight, self._draining)

    def end_old_requests(self) -> None:
        """End the requests that were sent under an earlier route."""
        self._draining = {}

    @property
    def in_flight(self) -> frozenset[str]:
        """Return the revisions that have requests in flight."""
        return frozenset(self._in_flight)

    @property
    def draining(self) -> frozenset[str]:
        """Return the revisions that have requests in flight from an earlier route."""
        return frozenset(self._draining)

    def traffic_split(
        self, live: Mapping[KindAndName, Manifest], settings: GatewaySettings | None
    ) -> TrafficSplit:
        """Return the traffic split of the programmed route."""
        if self.programmed_route is None:
            return TrafficSplit()
        if self.programmed_route.follows_rollout:
            return TrafficSplit(self.divide_by_endpoints(self.programmed_route))
        pools = tuple(pool for (kind, _), pool in live.items() if kind in POOLS)
        key = (self.programmed_route, pools)
        if key not in self._split_cache:
            self._split_cache[key] = _compute_split(self.programmed_route, pools, settings)
        return self._split_cache[key]


def find_route(objects: Mapping[KindAndName, Manifest], settings: GatewaySettings | None) -> Manifest | None:
    """Return the generated route, or the first Service of a Service route."""
    if settings is not None and settings.services:
        return objects.get(("Service", settings.services[0]))
    return next((manifest for (kind, _), manifest in objects.items() if kind in ROUTES), None)


def _compute_split(
    route: Manifest, pools: tuple[Manifest, ...], settings: GatewaySettings | None
) -> TrafficSplit:
    pool_revisions = {pool.key: pool.revision for pool in pools}
    return TrafficSplit(
        shares_by_revision(route, pool_revisions),
        shares_by_revision(route, pool_revisions, settings.header) if settings is not None else {},
    )


def shares_by_revision(
    route: Manifest, pool_revisions: Mapping[KindAndName, str], header: Header | None = None
) -> Shares:
    """Return each revision's share of the workload's requests that carry `header`, or no canary header."""
    find_shares = _model_route_shares if route.kind == MODEL_ROUTE else _http_route_shares
    by_revision: dict[str, Fraction] = {}
    for backend, share in find_shares(route, header):
        revision = pool_revisions.get(backend, NOWHERE)
        if share:
            by_revision[revision] = by_revision.get(revision, Fraction(0)) + share
    return by_revision


def _http_route_shares(route: Manifest, header: Header | None) -> list[tuple[KindAndName, Fraction]]:
    request = plain_request(route.value)
    if header is not None:
        request = replace(request, headers={**request.headers, header.name: header.value})
    backends = route_request([route.value], request) or ()
    names = ((backend.kind, backend.name) for backend in backends)
    return list(zip(names, backend_shares(backends), strict=True))


def _model_route_shares(route: Manifest, header: Header | None) -> list[tuple[KindAndName, Fraction]]:
    """Divide the requests of the last rule that leads to the workload, or of its canary rule."""
    own = {name for _, name in route.backends}
    rules = [
        (rule, targets)
        for rule in rules_of(route.value)
        if (
            targets := [
                target for target in targets_of(rule) if server_name(target) in own and weight_of(target)
            ]
        )
    ]
    # A canary rule directly precedes the rule that it was copied from, so the last rule is never one.
    marked = [targets for rule, targets in rules if header and at(rule, "modelMatch", "headers", header.name)]
    targets = marked[-1] if marked else rules[-1][1] if rules else []
    total = sum(map(weight_of, targets))
    return [((MODEL_SERVER, server_name(target)), Fraction(weight_of(target), total)) for target in targets]


def plain_request(route: Object) -> Request:
    """Build a request that matches the route's last rule, the one without the canary header."""
    rules = [mapping(rule) for rule in sequence(at(route, "spec", "rules"))]
    matches = sequence(rules[-1].get("matches")) if rules else []
    match = mapping(matches[0]) if matches else {}
    hosts = sequence(at(route, "spec", "hostnames"))
    return request_for(text(hosts[0]) if hosts else "chat.example.com", match)
