"""Predict the container that listens behind a Service's port. A pod need not declare its ports."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.metrics.engines import Engine, infer_engine
from gitops_rollout.api.semantics.paths import find_fields
from gitops_rollout.workloads.observation.endpoint import Endpoint

USUAL_PORTS: Mapping[Engine | None, int] = {Engine.SGLANG: 30000, Engine.LLAMACPP: 8080, Engine.OLLAMA: 11434}
_DEFAULT_PORT = 8000
_MENTIONING_FIELDS = ("command", "args", "env", "readinessProbe", "startupProbe", "livenessProbe")
_PORT_OPTION = re.compile(r"--port[= ](\d{1,5})\b")
_METRICS = re.compile("metric|prom(?!pt)|exporter|monitor|telemetry")


class Listener(NamedTuple):
    port: int
    container: str


def target_of(service_port: Json) -> Json:
    return at(service_port, "targetPort") or at(service_port, "port")


def is_for_metrics(port: Json) -> bool:
    """Judge a port, or an object's metadata, by its names."""
    return any(_METRICS.search(text(at(port, name))) for name in ("name", "targetPort"))


def list_client_ports(service: Object) -> list[Object]:
    """Return the ports of a Service that may take a model's requests."""
    ports = map(mapping, sequence(at(service, "spec", "ports")))
    return [port for port in ports if port.get("protocol") in (None, "TCP") and not is_for_metrics(port)]


def list_running_containers(pod_spec: Json) -> list[Object]:
    """Return the containers, and the init containers that are sidecars."""
    sidecars = (
        each for each in sequence(at(pod_spec, "initContainers")) if at(each, "restartPolicy") == "Always"
    )
    return [*map(mapping, (*sequence(at(pod_spec, "containers")), *sidecars))]


@dataclass(frozen=True, slots=True)
class PodPorts:
    containers: Sequence[Object] = ()
    implied: Mapping[str, int] = field(default_factory=dict)
    """The ports that the controller adds, by name."""

    @classmethod
    def of(cls, value: Json, endpoint: Endpoint | None) -> PodPorts:
        """Read a component of a workload."""
        found = find_fields(value, ("containers", "initContainers"))
        containers = [each for name, listed in found for each in list_running_containers({name: listed})]
        return cls(containers, _list_implied(endpoint))

    @classmethod
    def of_pod(cls, pod: Object, template: Json, endpoint: Endpoint | None) -> PodPorts:
        """A listed pod has few fields, but among them the ports that a controller or a webhook has added."""
        written = {text(each.get("name")): each for each in list_running_containers(at(template, "spec"))}
        live = list_running_containers(pod.get("spec"))
        return cls([written.get(text(each.get("name")), {}) | each for each in live], _list_implied(endpoint))

    def list_declared(self) -> Iterator[tuple[str, Listener]]:
        """Yield each declared port with its name."""
        for container in self.containers:
            for port in sequence(container.get("ports")):
                if isinstance(number := at(port, "containerPort"), int):
                    yield text(at(port, "name")), Listener(number, text(container.get("name")))
        for name, number in self.implied.items():
            yield name, Listener(number, "main")

    def find_listener(self, target: Json) -> Listener | None:
        """Return the container that declares a port's name or number, or else uses the number."""
        for name, listener in self.list_declared():
            if target in (name, listener.port):
                return listener
        if not isinstance(target, int):
            return None
        for container in self.containers:
            mentions = json.dumps([*map(container.get, _MENTIONING_FIELDS)])
            if re.search(rf"(?<![\d.]){target}\b", mentions) or target == _find_default_port(container):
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


def _list_implied(endpoint: Endpoint | None) -> dict[str, int]:
    if endpoint is None or not endpoint.ports:
        return {}
    return {text(port["targetPort"]): next(iter(endpoint.ports)) for port in endpoint.service_ports}


def find_server_port(container: Object) -> int | None:
    """Return the port on which a model server most likely takes requests."""
    ports = [port for port in sequence(container.get("ports")) if not is_for_metrics(port)]
    declared = [number for port in ports if isinstance(number := at(port, "containerPort"), int)]
    words = " ".join(map(str, (*sequence(container.get("command")), *sequence(container.get("args")))))
    checked = PodPorts([container]).resolve(at(container, "readinessProbe", "httpGet", "port"))
    usual = USUAL_PORTS.get(infer_engine(container), _DEFAULT_PORT)
    if option := _PORT_OPTION.search(words):
        return int(option[1])
    if declared:
        return next((port for port in (checked, usual) if port in declared), declared[0])
    return checked or _find_default_port(container)


def _find_default_port(container: Object) -> int | None:
    """Return the usual port of a known engine, if its container gives no sign of another."""
    engine = infer_engine(container)
    if engine is None or _has_port_option(container) or not _declares_no_port(container):
        return None
    return USUAL_PORTS.get(engine, _DEFAULT_PORT)


def _may_listen(container: Object, port: int) -> bool:
    """Return whether a container may use a port that it neither declares nor mentions."""
    is_usual = port == USUAL_PORTS.get(infer_engine(container), _DEFAULT_PORT)
    return _declares_no_port(container) or (is_usual and not _has_port_option(container))


def _has_port_option(container: Object) -> bool:
    return "--port" in json.dumps([container.get("command"), container.get("args")])


def _declares_no_port(container: Object) -> bool:
    return all(map(is_for_metrics, sequence(container.get("ports"))))
