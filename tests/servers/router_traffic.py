"""Send continuous requests to the reference routers, choosing backends by the live HTTPRoute."""

from collections import Counter
from dataclasses import dataclass, field
from random import Random
from threading import Event, Thread
from typing import Any

from gitops_rollout.workloads.routes.gateway_api.precedence import Request, route_request
from tests.servers.api_server import ApiServer
from tests.servers.routers import REVISION, RoutedPlayer, send_request

ROUTES = "/apis/gateway.networking.k8s.io/v1/namespaces/{}/httproutes"


@dataclass
class Traffic:
    """Acts as both client and gateway, using the routes and Services from its last tick."""

    server: ApiServer
    player: RoutedPlayer
    host: str
    marked: dict[str, str]
    """The header of every fourth request."""
    answered: Counter[str] = field(default_factory=Counter)
    """Request counts by the revision of the router that handled them."""
    failed: list[str] = field(default_factory=list)
    mixed: list[str] = field(default_factory=list)
    """Requests that reached a worker of a different revision than their router's."""
    _routes: list[Any] = field(default_factory=list)
    _services: dict[str, Any] = field(default_factory=dict)
    _ends: Event = field(default_factory=Event)

    def tick(self) -> None:
        """Reload the routes and Services from the cluster."""
        path = f"/api/v1/namespaces/{self.player.namespace}/services"
        services = self.server.ask("GET", path).body["items"]
        self._services = {
            service["metadata"]["name"]: service["spec"].get("selector", {}) for service in services
        }
        self._routes = self.server.ask("GET", ROUTES.format(self.player.namespace)).body["items"]

    def run(self) -> Thread:
        """Send requests in a thread until `end` is called."""
        thread = Thread(target=self._sends, daemon=True)
        thread.start()
        return thread

    def end(self) -> None:
        self._ends.set()

    def _sends(self) -> None:
        rng, number = Random(7), 0
        while not self._ends.wait(0.02):
            if self._routes:
                number += 1
                self._send(rng, self.marked if number % 4 == 0 else {})

    def _send(self, rng: Random, headers: dict[str, str]) -> None:
        backends = route_request(self._routes, Request(self.host, "/v1/chat", headers=headers)) or ()
        weights = [weighted.weight for weighted in backends]
        (backend,) = rng.choices(backends, weights) if any(weights) else (None,)
        selector = self._services.get(backend.name, {}) if backend is not None else {}
        ready = [
            process
            for process in [*self.player.routers.values()]
            if process.ready and selector.items() <= process.pod.labels.items()
        ]
        if not ready:
            self.failed.append(f"{backend}: no router is ready")
            return
        router = rng.choice(ready)
        status, body = send_request(router.requests, "GET", "/v1/chat")
        own = router.pod.labels[REVISION]
        self.answered[own] += 1
        if status != 200:
            self.failed.append(f"{status} {body}")
        elif set(body.split()) != {own} or len(body.split()) != 2:  # decode and prefill
            self.mixed.append(f"{own} met {body}")
