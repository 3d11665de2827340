"""The inputs from which a workload's route configuration is resolved."""

from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import DEFAULT_CANARY_HEADER, HTTP_ROUTE, MODEL_ROUTE, Backend, Header
from gitops_rollout.api.policy.gateway_schema import parse_backend
from gitops_rollout.api.policy.parsing import RouteFields
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import describe_absence
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.routes.kthena.objects import RouterObjects
from gitops_rollout.workloads.routes.neighbours import Neighbours, PodOwners
from gitops_rollout.workloads.routes.pool_roles import Roles


def route_name(key: WorkloadKey, routing: RouteFields) -> str:
    """Return the generated route's name. It gets a suffix if it replaces a user's route, as both coexist."""
    return f"{key.name}-rollout" if routing.route else key.name


def further_route_name(key: WorkloadKey, replaced: str) -> str:
    """Return the name of a generated route other than the workload's first."""
    return f"{key.name}-rollout-{replaced}"


def canary_header(routing: RouteFields) -> Header:
    written = routing.gateway.canary_header
    return written or DEFAULT_CANARY_HEADER


@dataclass(frozen=True, slots=True)
class RouteInput:
    """A workload's routing settings, with the context that is needed to resolve them."""

    key: WorkloadKey
    kind: Kind
    source_text: Object
    """The fields of the workload's spec that make up a revision, such as its pod templates."""
    routing: RouteFields
    route: Object | None = None
    """The route in the source that `routing` references, if it exists."""
    document_name: str = ""
    """The document that holds the settings, for messages. For example "RevisionRollout chat"."""
    route_kind: str = HTTP_ROUTE
    router_objects: RouterObjects = field(default_factory=RouterObjects)
    """The ModelRoutes and ModelServers of the source, if Kthena's router serves the route."""
    rolls_by_component: bool = False
    """Whether the workload's components are replaced independently of each other."""
    route_is_refused: bool = False
    """Whether `route` is None because the route is invalid, or is defined twice."""
    unreadable_files: tuple[str, ...] = ()
    """Files of the source that cannot be read, and so may hold an object that is not found."""
    neighbours: Neighbours = field(default_factory=Neighbours)
    pod_owners: PodOwners = field(default_factory=PodOwners)
    sharers: tuple[RouteFields, ...] = ()
    """The settings of the other workloads that name this route."""
    refused_backends: frozenset[tuple[str, str]] = frozenset()
    more_routes: tuple[RouteInput, ...] = ()
    """The input for each further route that the workload names."""

    @property
    def endpoint(self) -> Endpoint | None:
        """Describe the pods that serve requests; None if the component is unknown."""
        return self.kind.endpoint(self.source_text, self.key.name, self.component)

    @property
    def generates_pools(self) -> bool:
        """Return whether the backends are InferencePools that no operator creates."""
        endpoint = self.endpoint
        return parse_backend(self.routing.gateway.backend) is Backend.POOL and not (
            endpoint and endpoint.pool
        )

    @property
    def component(self) -> str:
        """Return the component that serves requests, as configured or inferred, or "" if unknown."""
        component = self.routing.gateway.component or self.kind.entry_component(self.source_text)
        if component or parse_backend(self.routing.gateway.backend) is not Backend.POOL:
            return component
        roles = self.roles
        pools = roles.list_shared(self.neighbours) or roles.by_pool(self.neighbours).values()
        entries = set(map(roles.choose_entry, pools))
        return entries.pop() if len(entries) == 1 else ""

    @property
    def roles(self) -> Roles:
        return Roles(self.kind, self.source_text, self.key.name)

    @property
    def generated_name(self) -> str:
        return route_name(self.key, self.routing)

    @property
    def header(self) -> Header:
        """Return the canary header, as configured or by default."""
        return canary_header(self.routing)

    @property
    def adopt(self) -> tuple[str, str] | None:
        """Return the key and value of `adopt.revisionLabel`, if it is set."""
        label = self.routing.adopt
        return (label.key, label.value) if label is not None else None

    def unknown_route_problem(self) -> Problem:
        """Explain why the route that `routing` references is not available."""
        name = f"{self.routing.route} in namespace {self.key.namespace}"
        if self.route_is_refused:
            message = f"{self.route_kind} {name} is refused; correct it"
        else:
            kind = self.routing.route_kind or f"{HTTP_ROUTE} or {MODEL_ROUTE}"
            message = f"{kind} {name} {describe_absence(self.unreadable_files)}"
            if not self.routing.route_kind and self.neighbours.get("Service", self.routing.route):
                message += f". For the Service of that name, write Service/{self.routing.route}"
        return Problem(path="route", code="ROUTE_UNKNOWN", message=message)

    def origin_of(self, setting: object) -> str:
        """Name the origin of a value, given the user's setting for it, which is false if absent."""
        return self.document_name if setting else "derived"
