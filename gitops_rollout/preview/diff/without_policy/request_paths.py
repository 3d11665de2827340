"""Follow a client's way to a model server's pods, and find the links that a change breaks. No I/O.

The way leads from a Gateway's listener over a route and the port of a Service or a pool to a container's
port. A link that was broken before is not the change's fault.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.paths import find_fields
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.references import Ref, Reference, Relation, read_references
from gitops_rollout.workloads.observation.ports import (
    PodPorts,
    find_server_port,
    list_client_ports,
    target_of,
)
from gitops_rollout.workloads.values import without

BACKEND_KINDS = ("Service", "InferencePool", "ModelServer")
ROUTE_ENDINGS = ("Route", "Ingress", "VirtualService")


@dataclass(frozen=True)
class RequestPath:
    """The objects between the clients and one version of a server."""

    namespace: str
    server: Object
    objects: Mapping[ObjectKey, Object]
    """All that may be in its cluster."""

    @cached_property
    def ports(self) -> PodPorts:
        return PodPorts.of(self.server, None)

    @cached_property
    def backends(self) -> dict[Ref, Object]:
        """The Services and pools that select its pods."""
        return {
            _as_ref(key): value
            for key, value in self.objects.items()
            if key.kind in BACKEND_KINDS and key.namespace == self.namespace and selects(value, self.server)
        }

    @cached_property
    def by_ref(self) -> dict[Ref, Object]:
        return {_as_ref(key): value for key, value in self.objects.items()}

    @cached_property
    def links(self) -> list[Reference]:
        """The references by which routes send requests to its backends."""
        routes = (key for key in self.objects if self.backends and key.kind.endswith(ROUTE_ENDINGS))
        links = (link for key in routes for link in list_backend_links(key, self.objects[key]))
        return [link for link in links if link.target in self.backends]

    def list_faults(self) -> Iterator[str]:
        """Describe the links that certainly lead nowhere."""
        for backend, value in self.backends.items():
            for target in filter(self.ports.is_closed, _list_targets(value) if self.ports.containers else ()):
                yield _describe_target(backend, target)
        for link in self.links:
            port = _read_port(link.entry)
            if link.target.kind == "Service" and port and not _has_port(self.backends[link.target], port):
                yield f"{_title(link.origin)} uses port {port}, which {_title(link.target)} does not have"
        for route in dict.fromkeys(link.origin for link in self.links):
            for parent in list_parents(route, self.objects[route]):
                if parent.target in self.by_ref and not _has_listener(
                    self.by_ref[parent.target], parent.entry
                ):
                    yield f"{_title(route)} names a listener that {_title(parent.target)} does not have"


def find_breaks(old: RequestPath, new: RequestPath) -> list[str]:
    """Describe each link that may have carried requests before, and does not now."""
    known = set(old.list_faults())
    found = (*new.list_faults(), *_list_backend_breaks(old, new), *_list_route_breaks(old, new))
    return [fault for fault in dict.fromkeys(found) if fault not in known]


def _list_backend_breaks(old: RequestPath, new: RequestPath) -> Iterator[str]:
    for backend, was in old.backends.items():
        now = new.backends.get(backend)
        if now is None:
            if new.by_ref.get(backend) == was:  # an edited one is reported as a changed object
                yield f"{_title(backend)} no longer selects its pods"
            continue
        before, after = _list_targets(was), _list_targets(now)
        # A pod need not declare its ports, so one that replaces another is suspect until it is found.
        if set(map(old.ports.resolve, before)) - set(map(new.ports.resolve, after)):
            unproven = (each for each in after if each not in before and not new.ports.find_listener(each))
            yield from (_describe_target(backend, target) for target in unproven)
        engine_ports = [set(map(find_server_port, side.ports.containers)) - {None} for side in (old, new)]
        if engine_ports[1] and engine_ports[1].isdisjoint(map(new.ports.resolve, after)):
            left = (target for target in after if new.ports.resolve(target) in engine_ports[0])
            yield from (_describe_target(backend, target) for target in left)
        # The routes show whether a port is still needed. Other clients are not in Git.
        if all(link.target != backend for link in new.links):
            for port in list_client_ports(was):
                if not _has_port(now, port.get("port")):
                    yield f"{_title(backend)} no longer has port {port.get('port')}"


def _list_route_breaks(old: RequestPath, new: RequestPath) -> Iterator[str]:
    for route in dict.fromkeys(link.origin for link in old.links if link.origin in new.objects):
        was, now = old.objects[route], new.objects[route]
        for parent in list_parents(route, now):
            if parent.target in old.by_ref and parent.target not in new.by_ref:
                yield f"{_title(route)} needs {_title(parent.target)}, which is removed"
        before, after = (sum(link.origin == route for link in side.links) for side in (old, new))
        known = {*new.by_ref, *(link.target for link in list_backend_links(route, was))}
        # A route that no longer reaches the server at all is reported as a changed object.
        for link in list_backend_links(route, now) if 0 < after < before else ():
            if link.target not in known:
                yield f"{_title(route)} now uses {_title(link.target)}, which was not found"


def is_on_path(key: ObjectKey) -> bool:
    return key.kind in (*BACKEND_KINDS, "Gateway") or key.kind.endswith(ROUTE_ENDINGS)


def read_selector(backend: Object) -> Object:
    written = at(backend, "spec", "selector") or at(backend, "spec", "workloadSelector")
    return mapping(at(written, "matchLabels") or written)


def selects(backend: Object, server: Object) -> bool:
    selector = read_selector(backend)
    pod_labels = (mapping(labels) for _, labels in find_fields(without(server, ("metadata",)), ("labels",)))
    return bool(selector) and any(selector.items() <= labels.items() for labels in pod_labels)


def list_backend_links(key: ObjectKey, route: Object) -> list[Reference]:
    return [link for link in read_references(key, route) if link.relation is Relation.BACKEND]


def list_parents(key: ObjectKey, route: Object) -> list[Reference]:
    return [link for link in read_references(key, route) if link.target.kind == "Gateway"]


def _as_ref(key: ObjectKey) -> Ref:
    return Ref(key.kind, key.namespace, key.name)


def _list_targets(backend: Object) -> list[int | str]:
    """Return the pods' ports to which a backend sends requests, without those that are variables."""
    spec = mapping(backend.get("spec"))
    targets = [
        *map(target_of, list_client_ports(backend)),
        *(at(port, "number") for port in sequence(spec.get("targetPorts"))),
        spec.get("targetPortNumber"),
        at(spec, "workloadPort", "port"),
    ]
    return [target for target in targets if isinstance(target, int | str) and "$" not in str(target)]


def _read_port(entry: Json) -> Json:
    """Return the number or the name of the Service's port that a route asks for."""
    port = at(entry, "port") or at(entry, "destination", "port")
    port = at(port, "number") or at(port, "name") or port
    return None if "$" in text(port) else port


def _has_port(service: Object, wanted: Json) -> bool:
    ports = sequence(at(service, "spec", "ports"))
    return any(
        wanted in (at(port, "port"), at(port, "name")) or "$" in text(at(port, "port")) for port in ports
    )


def _has_listener(gateway: Object, parent: Json) -> bool:
    listeners = sequence(at(gateway, "spec", "listeners"))  # Istio's own Gateway has none
    return not listeners or any(
        at(parent, "sectionName") in (None, at(listener, "name"))
        and at(parent, "port") in (None, at(listener, "port"))
        for listener in listeners
    )


def _describe_target(backend: Ref, target: Json) -> str:
    return f"{_title(backend)} targets port {target}, on which its pods are not known to listen"


def _title(key: ObjectKey | Ref) -> str:
    return f"{key.kind}/{key.name}"
