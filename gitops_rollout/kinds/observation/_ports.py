"""Predict the container that listens behind a Service's port. A pod need not declare its ports."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.metrics.engines import Engine, infer_engine
from gitops_rollout.kinds.observation.endpoint import Endpoint
from gitops_rollout.semantics.paths import find_fields

USUAL_PORTS: Mapping[Engine | None, int] = {Engine.SGLANG: 30000, Engine.LLAMACPP: 8080, Engine.OLLAMA: 11434}
_DEFAULT_PORT = 8000
_MENTIONING_FIELDS = ("command", "args", "env", "readinessProbe", "startupProbe", "livenessProbe")
_METRICS = re.compile("metric|prom(?!pt)|exporter|monitor|telemetry")


class Listener(NamedTuple):
    port: int
    container: str


def target_of(service_port: Json) -> Json:
    return at(service_port, "targetPort") or at(service_port, "port")


def is_for_metrics(port: Json) -> bool:
    """Judge a port of a Service or a container by its names."""
    return any(_METRICS.search(text(at(port, name))) for name in ("name", "targetPort"))


def list_client_ports(service: Object) -> list[Object]:
    """Return the ports of a Service that may take a model's requests."""
    ports = map(mapping, sequence(at(service, "spec", "ports")))
    return [port for port in ports if port.get("protocol") in (None, "TCP") and not is_for_metrics(port)]


@dataclass(frozen=True, slots=True)
class PodPorts:
    containers: Sequence[Object] = ()
    implied: Mapping[str, int] = field(default_factory=dict)
    """The ports that the controller adds, by name."""

    @classmethod
    def of(cls, value: Json, endpoint: Endpoint | None = None) -> "PodPorts":
        """Read a pod, or a component of a workload."""
        containers: list[Object] = []
        for name, listed in find_fields(value, ("containers", "initContainers")):
            containers += (
                mapping(container)
                for container in sequence(listed)
                if name == "containers" or at(container, "restartPolicy") == "Always"
            )
        if endpoint is None or not endpoint.ports:
            return cls(containers)
        names = (text(port["targetPort"]) for port in endpoint.service_ports)
        return cls(containers, dict.fromkeys(names, next(iter(endpoint.ports))))

    def list_declared(self) -> Iterator[tuple[str, Listener]]:
        """Yield each declared port with its name."""
        for container in self.containers:
            for port in sequence(container.get("ports")):
                if isinstance(number := at(port, "containerPort"), int):
                    yield text(at(port, "name")), Listener(number, text(container.get("name")))
        for name, number in self.implied.items():
            yield name, Listener(number, "main")

    def find_listener(self, target: Json) -> Listener | None:
        """Return the container that declares a port's name or number, or else mentions the number."""
        for name, listener in self.list_declared():
            if target in (name, listener.port):
                return listener
        if not isinstance(target, int):
            return None
        for container in self.containers:
            if re.search(rf"(?<![\d.]){target}\b", json.dumps([*map(container.get, _MENTIONING_FIELDS)])):
                return Listener(target, text(container.get("name")))
        return None

    def resolve(self, target: Json) -> int | None:
        """Return the number of a port; None if these pods lack its name."""
        if isinstance(target, int):
            return target
        listener = self.find_listener(target)
        return listener.port if listener else None

    def is_closed(self, target: Json) -> bool:
        """Return whether all evidence is against a listener on a port."""
        if self.find_listener(target):
            return False
        return not isinstance(target, int) or not any(_may_listen(each, target) for each in self.containers)


def _may_listen(container: Object, port: int) -> bool:
    """Return whether a container may use a port that it neither declares nor mentions."""
    if "--port" in json.dumps([container.get("command"), container.get("args")]):
        return not container.get("ports")
    is_usual = port == USUAL_PORTS.get(infer_engine(container), _DEFAULT_PORT)
    return is_usual or all(map(is_for_metrics, sequence(container.get("ports"))))
