"""A stand-in for a Gateway controller that supports InferencePools. It carries no requests.

Tests that need real traffic use Traefik, which supports only Service backends.
"""

from dataclasses import dataclass, field
from typing import Any

from tests.servers.api_server import ApiServer
from tests.servers.kthena import MERGE

GATEWAY = "/apis/gateway.networking.k8s.io/v1"
POOLS = "/apis/inference.networking.k8s.io/v1"
CONTROLLER = "example.com/gateway-controller"


def create_gateway(server: ApiServer, controller: str, namespace: str, name: str, **listener: Any) -> None:
    """Create a GatewayClass for this controller, and a Gateway of that class."""
    class_name = f"{name}-{namespace}"
    kind = {"apiVersion": "gateway.networking.k8s.io/v1"}
    server.ask(
        "POST",
        f"{GATEWAY}/gatewayclasses",
        {
            **kind,
            "kind": "GatewayClass",
            "metadata": {"name": class_name},
            "spec": {"controllerName": controller},
        },
    )
    listeners = [
        {
            "name": "https",
            "port": 8080,
            "protocol": "HTTP",
            "allowedRoutes": {"namespaces": {"from": "All"}},
            **listener,
        }
    ]
    spec = {"gatewayClassName": class_name, "listeners": listeners}
    answer = server.ask(
        "POST",
        f"{GATEWAY}/namespaces/{namespace}/gateways",
        {**kind, "kind": "Gateway", "metadata": {"name": name}, "spec": spec},
    )
    assert answer.status == 201, answer.message


@dataclass
class GatewayPlayer:
    """Accepts every route in a namespace and its pools, or rejects all with the reason in `refuses`."""

    server: ApiServer
    namespace: str
    refuses: str = ""
    unresolved: set[str] = field(default_factory=set)
    """The pools that it rejects."""
    unready: set[str] = field(default_factory=set)
    """The pools whose endpoint picker has no ready endpoint."""
    controller: str = CONTROLLER

    def tick(self) -> None:
        """Write the status of every route, and of every pool that a route refers to."""
        routes = self._all(f"{GATEWAY}/namespaces/{self.namespace}/httproutes")
        pools = self._all(f"{POOLS}/namespaces/{self.namespace}/inferencepools")
        for name, route in routes.items():
            for parent in route["spec"]["parentRefs"]:
                self._say(f"{GATEWAY}/namespaces/{self.namespace}/httproutes/{name}", route, parent)
        named = {
            ref["name"]: parent
            for route in routes.values()
            for parent in route["spec"]["parentRefs"]
            for rule in route["spec"]["rules"]
            for ref in rule.get("backendRefs", [])
        }
        for name, pool in pools.items():
            self._run_picker(pool["spec"].get("endpointPickerRef"), is_ready=name not in self.unready)
            if "status" in pool and name not in named:
                self._say(
                    f"{POOLS}/namespaces/{self.namespace}/inferencepools/{name}",
                    pool,
                    pool["status"]["parents"][0]["parentRef"],
                )
        for name in named.keys() & pools.keys():
            parent = {key: value for key, value in named[name].items() if key != "sectionName"}
            self._say(f"{POOLS}/namespaces/{self.namespace}/inferencepools/{name}", pools[name], parent)

    def _run_picker(self, reference: Any, *, is_ready: bool) -> None:
        """Write the EndpointSlice of a picker's Service."""
        if reference is None:
            return
        labels = {"kubernetes.io/service-name": reference["name"]}
        endpoints = {
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": {"name": reference["name"], "namespace": self.namespace, "labels": labels},
            "addressType": "IPv4",
            "endpoints": [{"addresses": ["192.0.2.1"], "conditions": {"ready": is_ready}}],
        }
        answer = self.server.apply(endpoints, "endpointslices")
        assert answer.status in (200, 201), answer.message

    def _all(self, path: str) -> dict[str, Any]:
        answer = self.server.ask("GET", path)
        return (
            {item["metadata"]["name"]: item for item in answer.body["items"]} if answer.status == 200 else {}
        )

    def _say(self, path: str, value: Any, parent: Any) -> None:
        refuses = "InvalidExtensionRef" if value["metadata"]["name"] in self.unresolved else self.refuses
        conditions = [
            {
                "type": name,
                "status": "False" if refuses else "True",
                "reason": refuses or name,
                "message": "",
                "lastTransitionTime": "2026-01-05T12:00:00Z",
                "observedGeneration": value["metadata"]["generation"],
            }
            for name in ("Accepted", "ResolvedRefs")
        ]
        parent_status = {"parentRef": parent, "controllerName": self.controller, "conditions": conditions}
        # Like agentgateway, it sends no annotations. They stay, but lose their field manager.
        body = {"metadata": {"annotations": None}, "status": {"parents": [parent_status]}}
        answer = self.server.ask("PATCH", f"{path}/status", body, MERGE)
        assert answer.status in (200, 404), answer.message
