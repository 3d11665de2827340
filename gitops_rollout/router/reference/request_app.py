"""The application on the request port: health probes, metrics, and the proxy for all other paths."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector
from starlette.responses import PlainTextResponse, Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from gitops_rollout.router.reference.state import Router

_PREFIX = "gitops_rollout_router"


@dataclass(eq=False)
class RequestApp(Collector):
    """An ASGI application that serves `/livez`, `/readyz` and `/metrics`, and passes the rest to `proxy`."""

    router: Router
    proxy: ASGIApp
    response_counts: Counter[int] = field(default_factory=Counter)
    """The number of proxied requests by response status."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Serve the router's own endpoints, and proxy and count all other requests."""
        if scope["type"] != "http":
            return
        handler = {"/livez": self._livez, "/readyz": self._readyz, "/metrics": self._metrics}.get(
            scope["path"]
        )
        if handler is not None:
            await handler()(scope, receive, send)
            return

        async def send_and_count(message: Message) -> None:
            if message["type"] == "http.response.start":
                self.response_counts[message["status"]] += 1
            await send(message)

        await self.proxy(scope, receive, send_and_count)

    @staticmethod
    def _livez() -> Response:
        return PlainTextResponse("ok\n")

    def _readyz(self) -> Response:
        router = self.router
        if router.ready:
            return PlainTextResponse("ready\n")
        missing = router.lacking(router.policy)
        reasons = (
            (router.shutting_down, "it is shutting down"),
            (router.policy.version == 0, "it has no policy yet"),
            (not router.chosen, f"policy {router.policy.version} does not name {router.revision}"),
            (bool(missing), f"no worker is available for {missing}"),
        )
        return PlainTextResponse(next(why for applies, why in reasons if applies) + "\n", 503)

    def _metrics(self) -> Response:
        registry = CollectorRegistry()
        registry.register(self)
        return Response(generate_latest(registry), media_type="text/plain; version=0.0.4")

    def collect(self) -> Iterator[Metric]:
        """Yield the current Prometheus metrics."""
        router, by_revision = self.router, self.router.workers.by_revision()
        yield GaugeMetricFamily(
            f"{_PREFIX}_policy_version",
            "The version of the current policy; 0 if there is none",
            router.policy.version,
        )
        yield GaugeMetricFamily(f"{_PREFIX}_ready", "Whether the router is ready for requests", router.ready)
        in_flight = GaugeMetricFamily(
            f"{_PREFIX}_requests_in_flight", "In-flight requests by worker revision", labels=["revision"]
        )
        workers = GaugeMetricFamily(
            f"{_PREFIX}_workers", "Registered workers by health", labels=["revision", "role", "routable"]
        )
        for revision, status_of_revision in by_revision.items():
            in_flight.add_metric([revision], status_of_revision.in_flight or 0)
            for role, counts in status_of_revision.workers.items():
                workers.add_metric([revision, role, "true"], counts.routable)
                workers.add_metric([revision, role, "false"], counts.registered - counts.routable)
        answered = CounterMetricFamily(f"{_PREFIX}_requests", "Requests by HTTP status code", labels=["code"])
        for status, count in sorted(self.response_counts.items()):
            answered.add_metric([str(status)], count)
        yield from (in_flight, workers, answered)
