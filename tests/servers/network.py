"""A stand-in for pods and kube-proxy on loopback. Each Service's cluster IP answers as one of its Ready pods.

Readiness is read from the API server. A terminating pod gets no new connections, finishes its open requests
and closes idle connections, as in a graceful shutdown. A Service without pods drops connections.
"""

import asyncio
import random
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from tests.servers.api_server import ApiServer

type Address = tuple[str, int]
_SECONDS = 0.005
"""The time a pod takes to answer a request."""


@dataclass(frozen=True)
class Pod:
    """A Ready pod. It answers every request with its image."""

    uid: str
    image: str


@dataclass
class Network:
    """The pods and Services of a namespace. The caller runs `loop`."""

    server: ApiServer
    namespace: str
    loop: asyncio.AbstractEventLoop
    behind: dict[Address, list[Pod]] = field(default_factory=dict)
    _listening: dict[Address, asyncio.Server] = field(default_factory=dict)
    _open: set[Connection] = field(default_factory=set)

    def tick(self) -> None:
        """Update the listeners and their pods from the API server."""
        pods = [pod for pod in self._all("pods") if _is_ready(pod)]
        behind = {
            (service["spec"]["clusterIP"], port["port"]): [
                _pod(pod) for pod in pods if _selects(service, pod)
            ]
            for service in self._all("services")
            for port in service["spec"]["ports"]
        }
        asyncio.run_coroutine_threadsafe(self._take(behind), self.loop).result()

    def _all(self, plural: str) -> list[Any]:
        items = self.server.ask("GET", f"/api/v1/namespaces/{self.namespace}/{plural}").body["items"]
        return list(items)

    async def _take(self, behind: Mapping[Address, list[Pod]]) -> None:
        for address in behind.keys() - self._listening.keys():
            self._listening[address] = await self.loop.create_server(
                partial(Connection, self, address), *address
            )
        for address in self._listening.keys() - behind.keys():
            self._listening.pop(address).close()
        self.behind = dict(behind)
        for connection in list(self._open):
            connection.leave_if_gone()

    def close(self) -> None:
        """Close all listeners and connections."""
        asyncio.run_coroutine_threadsafe(self._end(), self.loop).result()

    async def _end(self) -> None:
        for listening in self._listening.values():
            listening.close()
        for connection in list(self._open):
            connection.end()
        while self._open:
            await asyncio.sleep(0)

    def opened(self, connection: Connection) -> None:
        self._open.add(connection)

    def closed(self, connection: Connection) -> None:
        self._open.discard(connection)


class Connection(asyncio.Protocol):
    """A client connection, bound to one randomly chosen pod."""

    def __init__(self, network: Network, address: Address) -> None:
        self._network, self._address = network, address
        self._waiting = b""
        self._busy = 0

    def connection_made(self, transport: Any) -> None:
        self._transport = transport
        pods = self._network.behind.get(self._address, [])
        if not pods:
            transport.abort()
            return
        self._pod = random.choice(pods)
        self._network.opened(self)

    def data_received(self, data: bytes) -> None:
        """Parse requests, which must have no body, and schedule their responses."""
        *requests, self._waiting = (self._waiting + data).split(b"\r\n\r\n")
        for _ in requests:
            self._busy += 1
            self._network.loop.call_later(_SECONDS, self._answer)

    def connection_lost(self, _why: Exception | None) -> None:
        self._network.closed(self)

    def end(self) -> None:
        self._transport.abort()

    def leave_if_gone(self) -> None:
        """Close the connection if it is idle and its pod is gone."""
        if not self._busy and self._pod not in self._network.behind.get(self._address, []):
            self._transport.close()

    def _answer(self) -> None:
        self._busy -= 1
        body = self._pod.image.encode()
        self._transport.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
        self.leave_if_gone()


def _pod(pod: Any) -> Pod:
    return Pod(pod["metadata"]["uid"], pod["spec"]["containers"][0]["image"])


def _is_ready(pod: Any) -> bool:
    conditions = pod.get("status", {}).get("conditions", [])
    ready = any((condition["type"], condition["status"]) == ("Ready", "True") for condition in conditions)
    return ready and "deletionTimestamp" not in pod["metadata"]


def _selects(service: Any, pod: Any) -> bool:
    selector = service["spec"].get("selector") or {}
    return bool(selector) and selector.items() <= pod["metadata"].get("labels", {}).items()
