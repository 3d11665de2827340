"""The traffic part of a policy: the settings of a workload's route, and each step's traffic.

To split traffic between the stable revision and the candidate, the service writes and owns one route per
workload: an HTTPRoute, or a ModelRoute for Kthena's router. Or else it changes the selectors of Services.
`Gateway` holds the parts of that route that do not change during a rollout, and `Traffic` the part that each
step changes. Both are stored in the rollout file, the workload's state on the output branch.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Annotated, Any

from pydantic import (
    BeforeValidator,
    Field,
)

from gitops_rollout.api.base_model import WrittenAs
from gitops_rollout.api.json_values import Json, Object, mapping, sequence, text
from gitops_rollout.api.kind_names import names_kind
from gitops_rollout.api.policy.fields import (
    StoredModel,
)
from gitops_rollout.api.spelling.numbers import match_percentage
from gitops_rollout.api.value_model import ValueModel

HTTP_ROUTE, MODEL_ROUTE = "HTTPRoute", "ModelRoute"
MODEL_ROUTE_GROUP = "networking.serving.volcano.sh"
ROUTE_GROUPS: Mapping[str, str] = {HTTP_ROUTE: "gateway.networking.k8s.io", MODEL_ROUTE: MODEL_ROUTE_GROUP}
"""The API group of each kind of generated route. A reference without a kind tries them in this order."""
SERVICE_ROUTE = "Service"
RATE_LIMIT = "rateLimit"
UNGATED_RULE_FIELDS = ("name", "guarded")


def parse_route_reference(reference: str) -> tuple[str, str]:
    """Split `[kind/]name` into the kind of route, which is empty if it is left out, and the name.

    Raises ValueError for another kind, or without a name.
    """
    spelling, slash, name = (part.strip() for part in reference.rpartition("/"))
    groups = {**ROUTE_GROUPS, SERVICE_ROUTE: ""}
    kind = next((kind for kind, group in groups.items() if names_kind(spelling, group, kind)), "")
    if not name or (slash and not kind):
        raise ValueError(
            "write NAME, HTTPRoute/NAME, ModelRoute/NAME or Service/NAME, for a route in this namespace"
        )
    return kind, name


class Backend(StrEnum):
    """The kind of object that receives a revision's traffic."""

    POOL = "InferencePool"
    SERVICE = "Service"
    MODEL_SERVER = "ModelServer"


def _parse_weight(value: object) -> object:
    weight = match_percentage(value) if isinstance(value, str) else value
    if not isinstance(weight, int):
        raise ValueError("write a whole percentage from 0 to 100, such as 10 or 10%")
    return weight


_Weight = Annotated[int, Field(ge=0, le=100), BeforeValidator(_parse_weight)]


class Traffic(StoredModel):
    """The traffic that a step sends to the candidate."""

    header: bool = Field(False, description="Requests with the canary header reach the candidate.")
    weight: Annotated[int | None, WrittenAs(_Weight)] = Field(
        0, description="Percent of all other requests that reach the candidate."
    )
    """None stands for its share of the replicas, rounded down. Users get that by leaving out `traffic`."""

    def __post_init__(self) -> None:
        if self.weight is not None and not 0 <= self.weight <= 100:
            raise ValueError("a weight must be a percentage from 0 to 100")


class Header(ValueModel):
    """An exact header match."""

    name: Annotated[str, Field(pattern=r"^[A-Za-z0-9!#$%&'*+\-.^_`|~]+$", max_length=256)]
    """It is case-insensitive (RFC 9110); the value is not."""
    value: Annotated[str, Field(min_length=1, max_length=4096)]


DEFAULT_CANARY_HEADER = Header(name="x-canary", value="true")


@dataclass(frozen=True, slots=True)
class PickerTemplate:
    """The parts of the user's endpoint picker that are copied for each pool."""

    objects: tuple[Object, ...]
    """Its Deployment, its Service and any DestinationRule, in this order, without names and selectors."""
    pool: Object
    """The `failureMode`, `appProtocol` and `targetPorts` of the user's pool, where they are not ours."""


@dataclass(frozen=True, slots=True)
class Picker:
    """The endpoint picker of an InferencePool. `{revision}` in its name expands to the pool's revision."""

    name: str
    """The name of its Service, or with a template, of the user's Deployment."""
    port: int
    template: PickerTemplate | None = None
    """Set if the service publishes the picker."""

    def to_json(self) -> Object:
        """Return the form that is stored in the rollout file."""
        value: Object = {"name": self.name, "port": self.port}
        if self.template is not None:
            value["template"] = {"objects": [*self.template.objects], "pool": self.template.pool}
        return value

    @classmethod
    def from_json(cls, value: Object) -> Picker:
        """Parse the output of `to_json`."""
        stored = mapping(value.get("template"))
        template = PickerTemplate(
            tuple(map(mapping, sequence(stored.get("objects")))), mapping(stored.get("pool"))
        )
        return cls(
            text(value.get("name")), _int_or_none(value.get("port")) or 0, template if stored else None
        )


@dataclass(frozen=True, slots=True)
class ModelRouting:
    """The settings that only a ModelRoute has, taken from the user's ModelRoute and ModelServer."""

    route_fields: Object
    """The route's spec without `rules` and `parentRefs`, such as `modelName` and `loraAdapters`."""
    server_name: str
    """The user's ModelServer. The rules' targets of this name stand for the workload's revisions."""
    server: Object
    """Its spec, which is the template for the ModelServer of the source's revision."""
    kept_servers: Mapping[str, Object] = field(default_factory=dict)
    """The templates of the revisions that keep an earlier one, by revision."""

    def server_for(self, revision: str) -> Object:
        """Return the template for a revision's ModelServer."""
        return self.kept_servers.get(revision, self.server)

    def to_json(self) -> Object:
        """Return the form that is stored in the rollout file."""
        value: Object = {"route": self.route_fields, "serverName": self.server_name, "server": self.server}
        return {**value, "keptServers": {**self.kept_servers}} if self.kept_servers else value

    @classmethod
    def from_json(cls, value: Object) -> ModelRouting:
        """Parse the output of `to_json`."""
        kept = {revision: mapping(server) for revision, server in mapping(value.get("keptServers")).items()}
        return cls(
            mapping(value.get("route")), text(value.get("serverName")), mapping(value.get("server")), kept
        )


@dataclass(frozen=True, slots=True)
class _Route:
    """The fields of `Gateway` that differ between the routes of one workload."""

    name: str
    replaces: str
    parents: tuple[Object, ...]
    hostnames: tuple[str, ...]
    rules: tuple[Object, ...]
    metadata: Object
    last_rule_number: int
    is_idle: bool


_ROUTE_KEYS = ("name", "replaces", "parentRefs", "hostnames", "rules", "metadata", "lastRuleNumber", "idle")


def _route_fields(route: _Route | Gateway) -> dict[str, Any]:
    return {name: getattr(route, name) for name in _Route.__match_args__}


@dataclass(frozen=True, slots=True)
class Gateway:
    """The settings of a workload's route, apart from the weights.

    They are resolved from the fields of `gateway_schema` and from the user's routes, pools and pickers.
    This is not the Gateway API's Gateway object; `parents` refers to those.
    """

    parents: tuple[Object, ...]
    """The route's `parentRefs`."""
    rules: tuple[Object, ...]
    """The production rules in order, as in the user's HTTPRoute, but without `backendRefs`.

    Three optional keys are ours: `backendFilters`; `number`, for its generated names, if its position does
    not give that; and `guarded`, the matches that are repeated with the canary header on a shared route.
    For a ModelRoute they are the user's rules, with their targets.
    """
    component: str
    """The role or component whose pods serve requests."""
    name: str
    """The name of the generated route."""
    hostnames: tuple[str, ...] = ()
    header: Header = DEFAULT_CANARY_HEADER
    """The canary header, which marks a request for the candidate."""
    backend: Backend = Backend.POOL
    port: int | None = None
    """The pods' port; None to take it from each revision's containers."""
    picker: Picker | None = None
    replaces: str = ""
    """The name of the route in the source that this route replaces, if any."""
    adopt: tuple[str, str] | None = None
    """The (key, value) of a label that selects the pods that ran before the workload was adopted."""
    model_routing: ModelRouting | None = None
    """Set if the route is a ModelRoute."""
    drains_at_zero_weight: bool = False
    """Whether a pool that has lost its traffic stays in the route, with weight 0, until it has drained."""
    metadata: Object = field(default_factory=dict)
    """The `labels` and `annotations` that are copied from the replaced route."""
    backends: tuple[tuple[str, str], ...] = ()
    """The (kind, name) of the user's backends that the pools stand for, in all routes."""
    backend_metadata: Object = field(default_factory=dict)
    """The `labels` and `annotations` that the pools copy from those."""
    backend_settings: Object = field(default_factory=dict)
    """The other fields that they copy, such as `appProtocol`."""
    last_rule_number: int = 0
    """The highest number that a rule has had, if that rule is gone."""
    more_routes: tuple[_Route, ...] = ()
    is_idle: bool = False
    """Whether the route matches no real request yet, so that the gateway can load its policies first."""
    services: tuple[str, ...] = ()
    """The Services that are the route. No route object is generated then, and there are no `rules`."""
    pool_roles: Mapping[str, bool] = field(default_factory=dict)
    """Whether each role is in the pools. Empty if they hold only `component`."""
    names_component: bool = field(default=False, compare=False)
    """Whether the user wrote `component`. It is not stored."""

    @property
    def routes(self) -> tuple[Gateway, ...]:
        """Return the settings of each generated route. All share the pools and the weights."""
        if not self.more_routes:
            return (self,)
        routes: tuple[_Route | Gateway, ...] = (self, *self.more_routes)
        return tuple(replace(self, more_routes=(), **_route_fields(route)) for route in routes)

    def with_routes(self, routes: Sequence[Gateway]) -> Gateway:
        """Return a copy with other `routes`. The shared settings stay."""
        more = tuple(_Route(**_route_fields(route)) for route in routes[1:])
        return replace(self, more_routes=more, **_route_fields(routes[0]))

    @property
    def idle_names(self) -> set[str]:
        return {route.name for route in self.routes if route.is_idle}

    def with_idle(self, names: Collection[str]) -> Gateway:
        """Return a copy in which exactly these routes are idle."""
        return self.with_routes([replace(route, is_idle=route.name in names) for route in self.routes])

    def activate(self, published: Gateway | None) -> Gateway:
        """Return a copy in which the routes that are published already are not idle."""
        if published is None or not self.idle_names:
            return self
        return self.with_idle(self.idle_names - {route.name for route in published.routes})

    @property
    def gated(self) -> Gateway:
        """Return the settings that only a gate changes. The others follow the source at once."""
        ungated = UNGATED_RULE_FIELDS if self.model_routing is None else ()
        routes = []
        for route in self.routes:
            rules = tuple({key: rule[key] for key in rule if key not in ungated} for rule in route.rules)
            routes.append(replace(route, rules=rules, metadata={}, last_rule_number=0))
        return replace(self, backends=(), backend_metadata={}, backend_settings={}).with_routes(routes)

    @property
    def rule_numbers(self) -> list[int]:
        """Return the number in each rule's generated names; 0 for names without one."""
        positions = enumerate(self.rules, start=0 if len(self.rules) == 1 else 1)
        return [_int_or_none(rule.get("number", position)) or 0 for position, rule in positions]

    @property
    def route_kind(self) -> str:
        """Return the kind of the generated route, and of the one that it replaces."""
        if self.services:
            return SERVICE_ROUTE
        return HTTP_ROUTE if self.model_routing is None else MODEL_ROUTE

    @property
    def matches(self) -> list[Object]:
        """Return the matches of all production rules, in order."""
        return [mapping(match) for rule in self.rules for match in sequence(rule.get("matches"))]

    def to_json(self) -> Object:
        """Return the form that is stored in the rollout file."""
        value: Object = {
            "name": self.name,
            "parentRefs": [*self.parents],
            "hostnames": [*self.hostnames],
            "rules": [*self.rules],
            "canaryHeader": {"name": self.header.name, "value": self.header.value},
            "component": self.component,
            "backend": self.backend.value,
        }
        if self.port is not None:
            value["targetPort"] = self.port
        if self.picker is not None:
            value["endpointPicker"] = self.picker.to_json()
        if self.replaces:
            value["replaces"] = self.replaces
        if self.adopt is not None:
            label_key, label_value = self.adopt
            value["adopt"] = {"key": label_key, "value": label_value}
        if self.model_routing is not None:
            value["modelRouting"] = self.model_routing.to_json()
        if self.drains_at_zero_weight:
            value["drainsAtZeroWeight"] = True
        more = (route.to_json() for route in self.routes[1:])
        optional: Object = {
            "metadata": self.metadata,
            "backends": [f"{kind}/{name}" for kind, name in self.backends],
            "backendMetadata": self.backend_metadata,
            "backendSettings": self.backend_settings,
            "lastRuleNumber": self.last_rule_number,
            "idle": self.is_idle,
            "services": [*self.services],
            "poolRoles": {**self.pool_roles},
            "moreRoutes": [{key: route[key] for key in _ROUTE_KEYS if key in route} for route in more],
        }
        return value | {key: member for key, member in optional.items() if member}

    @classmethod
    def from_json(cls, value: Json) -> Gateway:
        """Parse the output of `to_json`.

        Raises ValueError if the name or the rules are missing, or the backend is unknown. Any other missing
        or mistyped field is read as empty.
        """
        fields = mapping(value)
        header, adopt = mapping(fields.get("canaryHeader")), mapping(fields.get("adopt"))
        picker, model_routing = mapping(fields.get("endpointPicker")), mapping(fields.get("modelRouting"))
        if not text(fields.get("name")) or not sequence(fields.get("rules") or fields.get("services")):
            raise ValueError("a recorded route must have a name and rules")
        backends = (text(item).partition("/") for item in sequence(fields.get("backends")))
        more = (
            cls.from_json({**mapping(route), "backend": fields.get("backend")})
            for route in sequence(fields.get("moreRoutes"))
        )
        return cls(
            parents=tuple(map(mapping, sequence(fields.get("parentRefs")))),
            rules=tuple(map(mapping, sequence(fields.get("rules")))),
            component=text(fields.get("component")),
            name=text(fields.get("name")),
            hostnames=tuple(map(text, sequence(fields.get("hostnames")))),
            header=Header(name=text(header.get("name")), value=text(header.get("value"))),
            backend=Backend(text(fields.get("backend"))),
            port=_int_or_none(fields.get("targetPort")),
            picker=Picker.from_json(picker) if picker else None,
            replaces=text(fields.get("replaces")),
            adopt=(text(adopt.get("key")), text(adopt.get("value"))) if adopt else None,
            model_routing=ModelRouting.from_json(model_routing) if model_routing else None,
            drains_at_zero_weight=fields.get("drainsAtZeroWeight") is True,
            metadata=mapping(fields.get("metadata")),
            backends=tuple((kind, name) for kind, _, name in backends),
            backend_metadata=mapping(fields.get("backendMetadata")),
            backend_settings=mapping(fields.get("backendSettings")),
            last_rule_number=_int_or_none(fields.get("lastRuleNumber")) or 0,
            is_idle=fields.get("idle") is True,
            services=tuple(map(text, sequence(fields.get("services")))),
            pool_roles={role: held is True for role, held in mapping(fields.get("poolRoles")).items()},
            more_routes=tuple(_Route(**_route_fields(route)) for route in more),
        )


def _int_or_none(value: Json) -> int | None:
    return value if isinstance(value, int) and not isinstance(value, bool) else None
