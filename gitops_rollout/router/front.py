"""What stands at the port of requests: probes and figures of the router, and for all else the proxy."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector
from starlette.responses import PlainTextResponse, Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from gitops_rollout.router.router import Router

_PREFIX = "gitops_rollout_router"


@dataclass(eq=False)
class Front(Collector):
    """An ASGI application; `/livez`, `/readyz` and `/metrics` are its own."""

    router: Router
    proxy: ASGIApp
    answered: Counter[int] = field(default_factory=Counter)
    """Requests by the status that their senders got."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer what is asked of the router, and pass on what is asked of its workers."""
        if scope["type"] != "http":
            return
        own = {"/livez": self._lives, "/readyz": self._ready, "/metrics": self._figures}.get(scope["path"])
        if own is not None:
            await own()(scope, receive, send)
            return

        async def send_and_count(message: Message) -> None:
            if message["type"] == "http.response.start":
                self.answered[message["status"]] += 1
            await send(message)

        await self.proxy(scope, receive, send_and_count)

    @staticmethod
    def _lives() -> Response:
        return PlainTextResponse("ok\n")

    def _ready(self) -> Response:
        router = self.router
        if router.ready:
            return PlainTextResponse("ready\n")
        lacks = router.lacking(router.policy)
        rows = (
            (router.leaving, "it is shutting down"),
            (router.policy.version == 0, "it has no policy yet"),
            (not router.chosen, f"policy {router.policy.version} does not name {router.revision}"),
            (bool(lacks), f"no worker answers for {lacks}"),
        )
        return PlainTextResponse(next(why for holds, why in rows if holds) + "\n", 503)

    def _figures(self) -> Response:
        registry = CollectorRegistry()
        registry.register(self)
        return Response(generate_latest(registry), media_type="text/plain; version=0.0.4")

    def collect(self) -> Iterator[Metric]:
        """Give the figures, as they are when they are asked for."""
        router, known = self.router, self.router.workers.by_revision()
        yield GaugeMetricFamily(
            f"{_PREFIX}_policy_version", "The policy that is held; 0: none", router.policy.version
        )
        yield GaugeMetricFamily(f"{_PREFIX}_ready", "Whether requests may be sent here", router.ready)
        flying = GaugeMetricFamily(
            f"{_PREFIX}_requests_in_flight", "Requests that need workers of a revision", labels=["revision"]
        )
        workers = GaugeMetricFamily(
            f"{_PREFIX}_workers", "Workers by whether they answer", labels=["revision", "role", "routable"]
        )
        for revision, one in known.items():
            flying.add_metric([revision], one.in_flight or 0)
            for role, crew in one.workers.items():
                workers.add_metric([revision, role, "true"], crew.routable)
                workers.add_metric([revision, role, "false"], crew.registered - crew.routable)
        answered = CounterMetricFamily(f"{_PREFIX}_requests", "Requests by their status", labels=["code"])
        for status, many in sorted(self.answered.items()):
            answered.add_metric([str(status)], many)
        yield from (flying, workers, answered)
