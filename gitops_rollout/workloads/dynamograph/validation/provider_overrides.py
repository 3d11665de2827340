"""Validation rules for `providerOverride`, a fragment of the Grove object for a graph, component or role."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.dynamograph.constants import GROVE_STRATEGY
from gitops_rollout.workloads.dynamograph.grove import CLIQUE, override_target, pods_per_node
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.revision.budgets import read_max_unavailable
from gitops_rollout.workloads.dynamograph.revision.controls import ON_DELETE
from gitops_rollout.workloads.dynamograph.roles import MULTINODE_ROLES, list_roles
from gitops_rollout.workloads.dynamograph.validation.versions import (
    BEFORE_1_6,
    BEFORE_1_7,
    SINCE_1_5,
    SINCE_1_6,
    SINCE_1_7,
)
from gitops_rollout.workloads.validation.upstream import schema_problem, webhook_problem, webhook_rule
from gitops_rollout.workloads.values import problem, read_count

_GROVE_API = "grove.io/v1alpha1"
_TOPOLOGY, _MINIMUM, _BUDGET = "topologyConstraint", "minAvailable", "rollingUpdate.maxUnavailable"
_ADDED = {
    _MINIMUM: ("v1.6", BEFORE_1_6),
    f"spec.{_MINIMUM}": ("v1.6", BEFORE_1_6),
    _BUDGET: ("v1.7", BEFORE_1_7),
}
"""The counts in a value, each with the release that added it and those that lack it."""


@dataclass(frozen=True, slots=True)
class _Override:
    path: str
    written: Object
    target: str
    allowed: tuple[str, ...]
    """The paths in its value that users may set."""

    @property
    def fields(self) -> Mapping[str, Json]:
        return dict(_flatten(self.written.get("value"), ""))

    @property
    def sets_topology(self) -> bool:
        return any(name.endswith(_TOPOLOGY) for name in self.fields)


def _flatten(value: Json, path: str) -> Iterator[tuple[str, Json]]:
    """Yield the leaves of a value by path. A topology constraint is one leaf, which Grove validates."""
    if not isinstance(value, dict) or not value or path.endswith(_TOPOLOGY):
        yield path, value
        return
    for name, member in value.items():
        yield from _flatten(member, f"{path}.{name}" if path else name)


def _find_overrides(graph: GraphManifest) -> Iterator[_Override]:
    if isinstance(written := graph.spec.get("providerOverride"), dict):
        yield _Override("spec.providerOverride", written, "PodCliqueSet", (f"spec.template.{_TOPOLOGY}",))
    for component in graph.components():
        if isinstance(written := component.as_v1beta1.get("providerOverride"), dict):
            target = override_target(component)
            allowed = (_TOPOLOGY, f"spec.{_MINIMUM}" if target == CLIQUE else _MINIMUM, _BUDGET)
            yield _Override(f"{component.path}.providerOverride", written, target, allowed)
        for path, written in role_overrides(component):
            yield _Override(path, written, CLIQUE, (_TOPOLOGY,))


def role_overrides(component: Component) -> Iterator[tuple[str, Object]]:
    """Yield the path and value of each role's override."""
    value = component.as_v1beta1
    roles = {f"multinode.{name}": at(value, "multinode", name) for name in MULTINODE_ROLES}
    roles |= {f"roles[{index}]": role for index, role in enumerate(list_roles(value))}
    for path, role in roles.items():
        if isinstance(written := at(role, "providerOverride"), dict):
            yield f"{component.path}.{path}.providerOverride", written


@webhook_rule(SINCE_1_5)
def check_overrides(graph: GraphManifest) -> Iterator[Problem]:
    """Check that each override is for Grove's type in that place, and sets only the fields open to users."""
    for override in _find_overrides(graph):
        path, written = override.path, override.written
        if not text(written.get("apiVersion")):
            yield schema_problem(f"{path}.apiVersion", "REQUIRED", "name the API version of the override")
        elif written["apiVersion"] != _GROVE_API:
            yield problem(f"{path}.apiVersion", "ENUM", f"write {_GROVE_API}")
        if text(written.get("target")) not in ("", override.target):
            yield problem(f"{path}.target", "ENUM", f"write {override.target}, or remove it")
        if written.get("value") is None:
            yield schema_problem(f"{path}.value", "REQUIRED", "an override needs a value")
        else:
            yield from _check_value(override)


def _check_value(override: _Override) -> Iterator[Problem]:
    for name, value in override.fields.items():
        path = f"{override.path}.value.{name}".rstrip(".")
        if name not in override.allowed:
            yield problem(path, "UNKNOWN_FIELD", f"this override can set only {', '.join(override.allowed)}")
        elif name in _ADDED:
            release, lacking = _ADDED[name]
            yield webhook_problem(path, "UNKNOWN_FIELD", f"it needs Dynamo {release} or newer", lacking)
            if isinstance(value, str) or read_count(value, 0) < 1:
                yield problem(path, "RANGE", "write a whole number above 0")


@webhook_rule(SINCE_1_5)
def check_override_topology(graph: GraphManifest) -> Iterator[Problem]:
    """Check that no override sets a topology beside Dynamo's own field, or for the roles of shared GPUs."""
    owners = (graph.spec, *(component.as_v1beta1 for component in graph.components()))
    for override in _find_overrides(graph) if any(owner.get(_TOPOLOGY) for owner in owners) else ():
        if override.sets_topology:
            message = f"the graph also uses Dynamo's own {_TOPOLOGY}; keep one of the two kinds"
            yield problem(f"{override.path}.value", "STRATEGY", message)
    for component in graph.components():
        for path, _ in role_overrides(component) if pods_per_node(component) > 1 else ():
            yield problem(path, "STRATEGY", "a role cannot have it in the inter-pod layout")


@webhook_rule(SINCE_1_6)
def check_one_kind_of_minimum(graph: GraphManifest) -> Iterator[Problem]:
    """Check that `minAvailable` is written in the components or in their overrides, but not in both."""
    direct = [part.name for part in graph.components() if part.as_v1beta1.get(_MINIMUM) is not None]
    for component in graph.components() if direct else ():
        if component.override_minimum is not None:
            message = f"{direct[0]} has {_MINIMUM} outside its override; write it one way in all components"
            yield problem(f"{component.path}.providerOverride.value", "STRATEGY", message)


@webhook_rule(SINCE_1_7)
def check_budgets(graph: GraphManifest) -> Iterator[Problem]:
    """Check each component's update budget against Grove's strategy."""
    strategy = graph.annotations().get(GROVE_STRATEGY)
    for component in graph.components():
        budget = read_max_unavailable(component.as_v1beta1.get("providerOverride"), 0)
        minimum = read_count(component.as_v1beta1.get(_MINIMUM) or component.override_minimum, 1)
        path = f"{component.path}.providerOverride.value.{_BUDGET}"
        if budget > 0 and strategy == ON_DELETE:
            yield problem(path, "STRATEGY", f"under {ON_DELETE}, Grove replaces no pod by itself; remove it")
        elif 0 < budget < minimum and strategy == "Coherent":
            yield problem(path, "RANGE", f"under Coherent, write at least {_MINIMUM}, which is {minimum}")
