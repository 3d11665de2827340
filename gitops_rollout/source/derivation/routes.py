"""Find a route that can split a workload's traffic: an existing route, or a new one on a Gateway."""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, cached_property
from itertools import chain

from gitops_rollout.api.gateway_profiles import DEFAULT_PROFILE, PROFILES, profile_name_of
from gitops_rollout.api.json_values import Json, Object, at, name_of, namespace_of, sequence, text
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, MODEL_ROUTE, Backend
from gitops_rollout.api.policy.gateway_schema import GatewayModel
from gitops_rollout.api.policy.parsing import RouteFields
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.derivation.pickers import PickerProposal, propose_picker, with_live_objects
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.references import Ref
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.protocol import ROUTER
from gitops_rollout.workloads.routes.gateway_api.defaults import GATEWAY_GROUP
from gitops_rollout.workloads.routes.gateway_api.ownership import backends_of, filter_reaching, list_rules
from gitops_rollout.workloads.routes.gateway_api.parents import ParentRef
from gitops_rollout.workloads.routes.gateway_api.target_port import pod_port
from gitops_rollout.workloads.routes.kthena import selection
from gitops_rollout.workloads.routes.kthena.objects import NamespacedName, target_names
from gitops_rollout.workloads.routes.neighbours import Neighbours
from gitops_rollout.workloads.routes.objects import route_backends
from gitops_rollout.workloads.routes.pool_roles import Roles
from gitops_rollout.workloads.routes.route_input import RouteInput

WORKLOAD_HEADER = "x-workload"
"""Tells the workloads apart that get new routes on one Gateway, unless each has a hostname."""
STREAM_TIMEOUT = "1h"
"""Covers a whole streamed answer. Envoy's default would cut it off after 15 seconds."""


@dataclass(frozen=True, slots=True)
class GatewayChoice:
    """The user's options for new routes."""

    name: str = ""
    namespace: str = ""
    """Empty for the workload's own."""
    implementation: str = ""
    hostname: str = ""
    """`{name}` and `{namespace}` stand for the workload's."""


@dataclass(frozen=True, slots=True)
class Route:
    """The routing fields of a RevisionRollout."""

    fields: Object
    title: str
    notes: tuple[str, ...] = ()
    objects: tuple[Object, ...] = ()
    """Objects that the fields refer to and the source lacks."""
    selected: str = ""
    """If Services are the route, the component that they select."""
    new_service: Object | None = None
    """The Service that the source lacks. It gets its own file, so that it outlasts a revised policy."""
    rivals: tuple[str, ...] = ()
    """If several routes lead to the pods, all of them as KIND/NAME."""

    @property
    def is_service(self) -> bool:
        return bool(self.selected)


@dataclass(frozen=True)
class RouteFinder:
    """Finds routes for the workloads of one pipeline."""

    source: Source
    cluster: ClusterFacts = field(default_factory=ClusterFacts)
    choice: GatewayChoice = field(default_factory=GatewayChoice)
    has_neighbours: bool = False
    """Whether the repository has several workloads, counting those of other pipelines."""

    def find(self, spec: Spec) -> list[Route]:
        """Return the candidates, best first. A new route is offered only if the source has none."""
        existing = self.find_existing(spec)
        # Without a route, traffic follows the replicas. A kind that cannot split them needs one.
        wants_route = not self.source.kinds[spec.key.kind].splits or bool(self.choice.name)
        return existing or (list(self._new_route(spec)) if wants_route else [])

    def find_existing(self, spec: Spec) -> list[Route]:
        return [*self._model_routes(spec), *self._http_routes(spec)]

    def model_servers(self, spec: Spec) -> list[NamespacedName]:
        """Return the ModelServers of the source that select a workload."""
        endpoints = selection.role_endpoints(self.source.kinds[spec.key.kind], spec.text, spec.key.name)
        return selection.servers_of(self.source.passthrough.router_objects, spec.key, endpoints)

    def gateways_for(self, namespace: str) -> list[NamespacedName]:
        """Return the Gateways that a new route in this namespace could attach to."""
        if self.choice.name:
            return [(self.choice.namespace or namespace, self.choice.name)]
        known = {*self._gateways, *(parent for _, parent in self._attachments)}
        return sorted(name for name in known if self._admits(name, namespace))

    def _model_routes(self, spec: Spec) -> Iterator[Route]:
        objects = self.source.passthrough.router_objects
        servers = self.model_servers(spec)
        for namespace, name in sorted({route for server in servers for route in objects.routes_to(server)}):
            # Only one workload can take a ModelRoute over.
            if target_names(objects.routes[namespace, name]) <= {server for _, server in servers}:
                yield Route({"route": f"{MODEL_ROUTE}/{name}"}, f"{MODEL_ROUTE} {name}")

    def _http_routes(self, spec: Spec) -> Iterator[Route]:
        """Yield all routes to one backend together, and then each alone, in case one is refused."""
        namespace = spec.key.namespace
        groups: dict[tuple[str, str], dict[str, Ref]] = {}
        routes = self._route_backends(namespace)
        reaching = {*chain(*self._find_reaching(spec, {backend for _, backend in routes}).values())}
        for name, backend in routes:
            if backend in reaching and (target := self._target(spec, backend)):
                groups.setdefault((text(target.get("component")), backend.kind), {}).setdefault(name, backend)
        for group in groups.values():
            yield self._existing_route(spec, group)
            if len(group) > 1:
                yield from (self._existing_route(spec, {name: backend}) for name, backend in group.items())

    def _existing_route(self, spec: Spec, backends: Mapping[str, Ref]) -> Route:
        """`backends` has the workload's backend in each route, by the route's name."""
        first, backend = next(iter(backends.items()))
        written = self.source.passthrough.neighbours(backend.namespace)
        parents = sequence(at(written.get(HTTP_ROUTE, first), "spec", "parentRefs"))
        gateway = ParentRef.read(next(iter(parents), {}), backend.namespace).namespaced_name
        picker = self._picker(spec, backend)
        fields = {**self._target(spec, backend), **picker.fields, **self._implementation(gateway)}
        if written.get(backend.kind, backend.name):
            fields.pop("targetPort", None)  # each pass reads it from there
        references: list[Json] = [f"{HTTP_ROUTE}/{name}" for name in backends]
        return Route(
            {"route": references if len(references) > 1 else references[0], "gateway": fields},
            f"{HTTP_ROUTE} {' and '.join(backends)}",
            picker.notes,
            picker.objects,
        )

    def _target(self, spec: Spec, backend: Ref) -> Object:
        """Return the `gateway` fields that stand for a route's backend; empty if it is not the workload's."""
        is_pool = backend.kind == Backend.POOL.value
        neighbours = (self._known if is_pool else self.source.passthrough.neighbours)(backend.namespace)
        kind = self.source.kinds[spec.key.kind].under(Strategy.PARALLEL)
        reaching = self._find_reaching(spec, {backend})
        reached = {name: endpoint for name, endpoint in self._entry_points(spec).items() if reaching[name]}
        roles = Roles(kind, spec.text, spec.key.name)
        if len(reached) != 1 and not (reached and is_pool and roles.endpoints):
            return {}
        component = roles.choose_entry(reached)
        endpoint = reached[component]
        # Each revision's pool gets all roles of this one, which each pass reads from it.
        pooled = RouteFields(gateway=GatewayModel.model_construct(backend=Backend.POOL.value))
        written = self.source.passthrough.neighbours(backend.namespace)
        implied = RouteInput(spec.key, kind, spec.text, pooled, neighbours=written).component
        is_implied = is_pool and roles.endpoints and (len(reached) > 1 or implied == component)
        fields = {} if is_implied else _backend_fields(component, endpoint)
        if is_pool:
            fields["backend"] = backend.kind
        port = pod_port(neighbours.get(backend.kind, backend.name))
        # A port that is not written follows each revision's engine.
        if isinstance(port, int) and [port] != endpoint.serving_ports:
            fields["targetPort"] = port
        return fields

    def _find_reaching(self, spec: Spec, backends: Collection[Ref]) -> dict[str, list[Ref]]:
        """Return the backends that reach each of a workload's entry points."""
        namespace, kind = spec.key.namespace, self.source.kinds[spec.key.kind].under(Strategy.PARALLEL)
        found: dict[str, list[Ref]] = {component: [] for component in self._entry_points(spec)}
        for backend_kind in {backend.kind for backend in backends}:
            is_pool = backend_kind == Backend.POOL.value
            neighbours = (self._known if is_pool else self.source.passthrough.neighbours)(namespace)
            refs = {(each.kind, each.name): each for each in backends if each.kind == backend_kind}
            for component, reaching in found.items():
                routing = RouteFields(gateway=GatewayModel.model_construct(component=component))
                route_input = RouteInput(spec.key, kind, spec.text, routing, neighbours=neighbours)
                reaching.extend(refs[name] for name in filter_reaching(route_input, refs))
        return found

    @cached_property
    def _route_backends(self) -> Callable[[str], list[tuple[str, Ref]]]:
        """Returns the name of each HTTPRoute in a namespace, with each of its backends."""

        @cache
        def list_backends(namespace: str) -> list[tuple[str, Ref]]:
            return [
                (name, Ref(kind, namespace, backend))
                for name, route in self.source.passthrough.neighbours(namespace).of_kind(HTTP_ROUTE)
                for kind, backend in sorted(backends_of(list_rules(route), namespace))
            ]

        return list_backends

    def _picker(self, spec: Spec, backend: Ref | None) -> PickerProposal:
        if backend is None or backend.kind != Backend.POOL.value:
            return PickerProposal()
        written, known = self.source.passthrough.neighbours(backend.namespace), self._known(backend.namespace)
        return propose_picker(spec.key, known.get(backend.kind, backend.name), written, known)

    def _own_pool(self, spec: Spec) -> Ref | None:
        """Find the user's InferencePool for a workload, in the source or the cluster."""
        namespace, kind = spec.key.namespace, Backend.POOL.value
        pools = (Ref(kind, namespace, name) for name, _ in self._known(namespace).of_kind(kind))
        return next((pool for pool in pools if self._target(spec, pool)), None)

    @cached_property
    def _known(self) -> Callable[[str], Neighbours]:
        """Returns a namespace's objects, with the cluster's pools and pickers."""
        written = self.source.passthrough.neighbours
        return cache(lambda namespace: with_live_objects(written(namespace), self.cluster, namespace))

    def advise_on_unknown_pools(self, spec: Spec) -> Iterator[str]:
        """Yield a note for each route to an InferencePool that may be a workload's, but cannot be read."""
        namespace = spec.key.namespace
        for name, route in self.source.passthrough.neighbours(namespace).of_kind(HTTP_ROUTE):
            for kind, pool in sorted(route_backends(route)):
                if kind == Backend.POOL.value and not self._known(namespace).get(kind, pool):
                    yield (
                        f"If {HTTP_ROUTE} {name} leads to it, commit {kind} {pool} with its picker's "
                        "Deployment and Service, or run init with --context."
                    )

    def _entry_points(self, spec: Spec) -> dict[str, Endpoint]:
        """Return the components that could receive requests: a graph's routers, or else all."""
        kind = self.source.kinds[spec.key.kind].under(Strategy.PARALLEL)
        endpoints = selection.role_endpoints(kind, spec.text, spec.key.name)
        roles = kind.roles(spec.text)
        return {name: found for name, found in endpoints.items() if roles.get(name) == ROUTER} or endpoints

    def _new_route(self, spec: Spec) -> Iterator[Route]:
        key, endpoints = spec.key, self._entry_points(spec)
        gateways = self.gateways_for(key.namespace)
        if len(gateways) != 1:
            return
        ((namespace, name),) = gateways
        requests, description = self._requests(key, (namespace, name))
        fields: Object = {"parentRefs": [{"name": name, "namespace": namespace}], **requests}
        # An endpoint picker stands in front of any frontend. If several remain, validation asks for one.
        pickers = {component: endpoint for component, endpoint in endpoints.items() if endpoint.pool}
        if len(pickers or endpoints) == 1:
            fields |= _backend_fields(*next(iter((pickers or endpoints).items())))
        notes = [f"The new route takes {description}. Send your clients there before the first rollout."]
        if kept := " and ".join(endpoint.service for endpoint in endpoints.values() if endpoint.service):
            notes[0] += f" Service {kept} keeps working, but follows the replicas instead of the weights."
        pool = self._own_pool(spec)
        picker = self._picker(spec, pool)
        if pool is not None:
            fields |= self._target(spec, pool) | picker.fields
        gateway_fields = {**fields, **self._implementation((namespace, name))}
        profile = PROFILES.get(text(gateway_fields.get("implementation")), PROFILES[DEFAULT_PROFILE])
        if profile.timeouts is not False:
            gateway_fields["timeouts"] = {"request": STREAM_TIMEOUT}
        yield Route(
            {"gateway": gateway_fields},
            f"a new {HTTP_ROUTE} on {namespace}/{name}",
            (*notes, *picker.notes),
            picker.objects,
        )

    def _requests(self, key: WorkloadKey, gateway: NamespacedName) -> tuple[Object, str]:
        """Return the hostnames and matches of a new route, which must not capture another's requests."""
        match: Object = {"path": {"type": "PathPrefix", "value": "/v1"}}
        template, is_alone = self.choice.hostname, len(self.source.specs) == 1 and not self.has_neighbours
        host = template.replace("{name}", key.name).replace("{namespace}", key.namespace)
        hosts: Object = {"hostnames": [host]} if host else {}
        is_shared = any(parent == gateway for _, parent in self._attachments)
        if "{name}" in template or (is_alone and (host or not is_shared)):
            return {**hosts, "matches": [match]}, f"{host}/v1" if host else "/v1 of any host"
        value = f"{key.namespace}/{key.name}"
        match["headers"] = [{"name": WORKLOAD_HEADER, "value": value}]
        return {**hosts, "matches": [match]}, f"{host}/v1 with the header {WORKLOAD_HEADER}: {value}"

    def _implementation(self, gateway: NamespacedName) -> Object:
        class_name = text(at(self._gateways.get(gateway), "spec", "gatewayClassName"))
        classes = (*self._objects("GatewayClass").values(), *self.cluster.of_kind("GatewayClass"))
        controllers = (
            text(at(found, "spec", "controllerName")) for found in classes if name_of(found) == class_name
        )
        name = self.choice.implementation or profile_name_of(next(controllers, ""))
        return {"implementation": name} if name else {}

    def _admits(self, gateway: NamespacedName, namespace: str) -> bool:
        """Return whether a Gateway may accept routes from a namespace."""
        if gateway not in self._gateways:
            return (namespace, gateway) in self._attachments
        listeners = sequence(at(self._gateways[gateway], "spec", "listeners"))
        origins: set[str] = {
            text(at(listener, "allowedRoutes", "namespaces", "from")) for listener in listeners
        }
        return namespace == gateway[0] or bool(origins & {"All", "Selector"})

    @cached_property
    def _gateways(self) -> dict[NamespacedName, Object]:
        in_source = {
            (key.namespace, key.name): value
            for key, value in self._objects("Gateway").items()
            if key.group == GATEWAY_GROUP
        }
        return in_source | {
            (namespace_of(live), name_of(live)): live for live in self.cluster.of_kind("Gateway")
        }

    @cached_property
    def _attachments(self) -> set[tuple[str, NamespacedName]]:
        """The namespace of each known HTTPRoute, with each of its Gateways."""
        routes: Sequence[tuple[str, Json]] = [
            *((key.namespace, route) for key, route in self._objects(HTTP_ROUTE).items()),
            *((namespace_of(route), route) for route in self.cluster.of_kind(HTTP_ROUTE)),
        ]
        parents = (
            (namespace, ParentRef.read(reference, namespace))
            for namespace, route in routes
            for reference in sequence(at(route, "spec", "parentRefs"))
        )
        return {(namespace, parent.namespaced_name) for namespace, parent in parents if parent.is_gateway}

    def _objects(self, kind: str) -> dict[ObjectKey, Object]:
        return self._objects_by_kind.get(kind, {})

    @cached_property
    def _objects_by_kind(self) -> dict[str, dict[ObjectKey, Object]]:
        objects = self.source.passthrough
        return {
            kind: {key: objects[key].value for key in sorted(objects) if key.kind == kind}
            for kind in (HTTP_ROUTE, "Gateway", "GatewayClass")
        }


def _backend_fields(component: str, endpoint: Endpoint) -> Object:
    return {"component": component, "backend": (Backend.POOL if endpoint.pool else Backend.SERVICE).value}
