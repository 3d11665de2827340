"""Read the fields of ModelRoutes and ModelServers. A field of the wrong type reads as absent."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import MODEL_ROUTE, MODEL_ROUTE_GROUP, Backend, Gateway, ModelRouting

API_VERSION = f"{MODEL_ROUTE_GROUP}/v1alpha1"
MODEL_SERVER = Backend.MODEL_SERVER.value
MAX_WEIGHT = 100
"""The highest weight of a target, which is also the default."""

type NamespacedName = tuple[str, str]


@dataclass(frozen=True, slots=True)
class RouterObjects:
    """The ModelRoutes and ModelServers of a source or a cluster."""

    routes: Mapping[NamespacedName, Object] = field(default_factory=dict)
    servers: Mapping[NamespacedName, Object] = field(default_factory=dict)
    needs_parents: bool = False
    """Whether only `parentRefs` attach a route to a Gateway, as in a router known to be older than v1.1."""

    @classmethod
    def index(cls, objects: Iterable[tuple[str, NamespacedName, Object]]) -> RouterObjects:
        """Index objects that are given with their kind and name."""
        by_kind: dict[str, dict[NamespacedName, Object]] = {MODEL_ROUTE: {}, MODEL_SERVER: {}}
        for kind, name, value in objects:
            by_kind.get(kind, {})[name] = value
        return cls(by_kind[MODEL_ROUTE], by_kind[MODEL_SERVER])

    def routes_to(self, server: NamespacedName) -> list[NamespacedName]:
        """Return the routes that target a ModelServer."""
        namespace, name = server
        return [
            key for key, route in self.routes.items() if key[0] == namespace and name in target_names(route)
        ]


def routing_of(gateway: Gateway) -> ModelRouting:
    """Return the settings of a configuration that is known to describe a ModelRoute."""
    if gateway.model_routing is None:
        raise ValueError(f"{gateway.name} is not a ModelRoute")
    return gateway.model_routing


def rules_of(route: Json) -> list[Object]:
    return [mapping(rule) for rule in sequence(at(route, "spec", "rules"))]


def targets_of(rule: Object) -> list[Object]:
    return [mapping(target) for target in sequence(rule.get("targetModels"))]


def server_name(target: Object) -> str:
    """Return the ModelServer of a target; empty for another kind of target, such as an external provider."""
    return text(target.get("modelServerName"))


def weight_of(target: Object) -> int:
    """Return a target's weight, which is relative to the others of its rule."""
    weight = target.get("weight")
    return weight if isinstance(weight, int) else MAX_WEIGHT


def has_target(rule: Object, name: str) -> bool:
    """Return whether a rule targets this ModelServer."""
    return any(server_name(target) == name for target in targets_of(rule))


def target_names(route: Json) -> set[str]:
    """Return the names of the ModelServers that a ModelRoute targets."""
    return {server_name(target) for rule in rules_of(route) for target in targets_of(rule)} - {""}


def match_labels(server_spec: Json) -> Object:
    """Return the labels by which a ModelServer selects its pods."""
    return mapping(at(server_spec, "workloadSelector", "matchLabels"))


def pd_group(server_spec: Json) -> Object:
    """Return how a ModelServer pairs prefill and decode pods; empty if it does not."""
    return mapping(at(server_spec, "workloadSelector", "pdGroup"))
