"""Validation rules for the settings of a DynamoGraphDeployment (a "graph") that apply to all components.

They cover the backend framework, variables, restart requests, topology constraints, the policy for
transferring the key-value (KV) cache between workers, operator annotations and volume claims. They mirror the
checks of the CRD and the operator's webhook.
"""

import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, Object, at, mapping, parse_natural, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.dynamograph.constants import (
    DEFAULT_RESTART,
    DISCOVERY_MODE,
    EXECUTOR_BACKEND,
    FRAMEWORKS,
    GROVE_GROUP_RESTART,
    GROVE_STRATEGY,
    INTRA_POD,
    POWER_LIMIT,
    PROVIDERS,
    WORKLOAD_PROVIDER,
)
from gitops_rollout.workloads.dynamograph.grove import pods_per_node
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.validation.names import runs_on_grove
from gitops_rollout.workloads.dynamograph.validation.pods import written_pod_metadata
from gitops_rollout.workloads.dynamograph.validation.versions import SINCE_1_8
from gitops_rollout.workloads.validation.names import label_error
from gitops_rollout.workloads.validation.upstream import check_enum, schema_problem, webhook_rule
from gitops_rollout.workloads.values import problem

_PARALLEL = "Parallel"
_DOMAIN = re.compile(r"[a-z0-9]([a-z0-9-]*[a-z0-9])?", re.ASCII)
_TRANSFER_POLICY_PATH = "spec.experimental.kvTransferPolicy"
_ANNOTATION_VALUES = {
    GROVE_STRATEGY: ("RollingRecreate", "OnDelete", "Coherent"),
    DISCOVERY_MODE: ("pod", "container"),
    WORKLOAD_PROVIDER: PROVIDERS,
}
_EXECUTOR_BACKENDS = ("mp", "ray")
_REQUIRED_CLAIM_FIELDS = ("size", "storageClass", "volumeAccessMode")


def check_backend_framework(graph: GraphManifest) -> Iterator[Problem]:
    return check_enum("spec.backendFramework", graph.spec.get("backendFramework"), FRAMEWORKS)


@webhook_rule(SINCE_1_8)
def check_variables(graph: GraphManifest) -> Iterator[Problem]:
    """Check that each of the graph's variables is defined once. v1alpha1 has no such rule."""
    seen = set()
    for index, entry in enumerate(() if graph.is_v1alpha1 else graph.variables):
        path, name = f"spec.env[{index}]", text(at(entry, "name"))
        if name in seen:
            yield problem(f"{path}.name", "DUPLICATE_ENTRY", f"{name} is set twice; keep only the last one")
        if at(entry, "value") and at(entry, "valueFrom") is not None:
            yield problem(f"{path}.valueFrom", "STRATEGY", "write either value or valueFrom")
        seen.add(name)


@webhook_rule(SINCE_1_8)
def check_group_restart(graph: GraphManifest) -> Iterator[Problem]:
    """Check the annotation that replaces a whole multi-node replica when one of its pods restarts."""
    path, value = f"metadata.annotations[{GROVE_GROUP_RESTART}]", graph.annotations().get(GROVE_GROUP_RESTART)
    if value in (None, "false"):
        return
    groups = [component for component in graph.components() if component.multinode]
    if value != "true":
        yield problem(path, "ENUM", 'write "true" or "false"')
    elif not groups or runs_on_grove(graph) is False:
        yield problem(path, "STRATEGY", "it needs a multinode component that Grove runs; remove it")
    for component in groups:
        if component.feature("failover") is not None or pods_per_node(component) > 1:
            yield problem(
                path, "STRATEGY", f"{component.name} has failover or the inter-pod layout; remove it"
            )


@webhook_rule()
def check_restart(graph: GraphManifest) -> Iterator[Problem]:
    """Check that a restart request has an id, and that its order, if any, names every component once."""
    restart = graph.spec.get("restart")
    if not isinstance(restart, dict):
        return
    if not text(restart.get("id")):
        yield schema_problem("spec.restart.id", "REQUIRED", "a restart needs a unique id")
    strategy = mapping(restart.get("strategy"))
    strategy_type, order = strategy.get("type"), sequence(strategy.get("order"))
    path = "spec.restart.strategy"
    yield from check_enum(f"{path}.type", strategy_type, (DEFAULT_RESTART, _PARALLEL))
    if not order:
        return
    if strategy_type == _PARALLEL:
        yield problem(f"{path}.order", "STRATEGY", "a parallel restart has no order")
        return
    yield from _check_restart_order(f"{path}.order", [text(name) for name in order], graph.by_name())


def _check_restart_order(path: str, order: list[str], components: dict[str, Component]) -> Iterator[Problem]:
    for index, name in enumerate(order):
        if name not in components:
            message = f'there is no component "{name}"; components are {", ".join(sorted(components))}'
            yield problem(f"{path}[{index}]", "UNKNOWN_COMPONENT", message)
        elif order.index(name) < index:
            yield problem(f"{path}[{index}]", "DUPLICATE_NAME", f"{name} stands twice")
    if missing := sorted(components.keys() - set(order)):
        yield problem(path, "REQUIRED", f"name every component: {', '.join(missing)} is missing")


@webhook_rule()
def check_topology(graph: GraphManifest) -> Iterator[Problem]:
    """Check that component constraints come with a graph constraint, and that a domain is named."""
    constrained = [
        component
        for component in graph.components()
        if isinstance(component.as_v1beta1.get("topologyConstraint"), dict)
    ]
    path, constraint = "spec.topologyConstraint", graph.topology()
    if constrained and not isinstance(constraint, dict):
        message = f"{constrained[0].name} has a topologyConstraint, so the graph needs one, too"
        yield problem(path, "REQUIRED", message)
    for component in constrained:
        domain = at(component.as_v1beta1, "topologyConstraint", "packDomain")
        yield from _check_domain(f"{component.path}.topologyConstraint.packDomain", domain, needed=True)
    if not isinstance(constraint, dict):
        return
    if not text(constraint.get("clusterTopologyName")):
        field = "topologyProfile" if graph.is_v1alpha1 else "clusterTopologyName"
        yield schema_problem(f"{path}.{field}", "REQUIRED", "name the topology")
    yield from _check_domain(f"{path}.packDomain", constraint.get("packDomain"), needed=not constrained)


def _check_domain(path: str, domain: Json, *, needed: bool) -> Iterator[Problem]:
    if domain is None and needed:
        yield problem(path, "REQUIRED", "name the domain")
    if isinstance(domain, str) and not _DOMAIN.fullmatch(domain):
        yield schema_problem(path, "NAME", f'"{domain}": use lower-case letters, digits and "-"')


@webhook_rule()
def check_kv_transfer_policy(graph: GraphManifest) -> Iterator[Problem]:
    """Check that the KV transfer policy has one source of domains, and a weight only if `preferred`."""
    policy = at(graph.spec, "experimental", "kvTransferPolicy")
    if not isinstance(policy, dict):
        return
    yield from _check_domain(f"{_TRANSFER_POLICY_PATH}.domain", policy.get("domain"), needed=True)
    key, name = policy.get("labelKey"), policy.get("clusterTopologyName")
    if (key is None) == (name is None):
        yield problem(_TRANSFER_POLICY_PATH, "REQUIRED", "write either labelKey or clusterTopologyName")
    if isinstance(key, str) and (why := label_error(key, "")):
        yield problem(f"{_TRANSFER_POLICY_PATH}.labelKey", "LABEL", why)
    enforcement, weight = policy.get("enforcement"), policy.get("preferredWeight")
    yield from check_enum(f"{_TRANSFER_POLICY_PATH}.enforcement", enforcement, ("required", "preferred"))
    if (enforcement == "preferred") != (weight is not None):
        message = "a weight is required with enforcement: preferred, and not allowed otherwise"
        yield problem(f"{_TRANSFER_POLICY_PATH}.preferredWeight", "STRATEGY", message)
    elif weight is not None and not _is_fraction(weight):
        yield schema_problem(
            f"{_TRANSFER_POLICY_PATH}.preferredWeight", "RANGE", "write a number from 0 to 1"
        )


def _is_fraction(weight: Json) -> bool:
    return isinstance(weight, int | float) and not isinstance(weight, bool) and 0 <= weight <= 1


@webhook_rule()
def check_annotations(graph: GraphManifest) -> Iterator[Problem]:
    """Check the values of the annotations that the operator reads."""
    for key, allowed in _ANNOTATION_VALUES.items():
        value = graph.annotations().get(key)
        if isinstance(value, str) and value not in allowed:
            message = f'"{value}" is not one of {", ".join(allowed)}'
            yield problem(f"metadata.annotations[{key}]", "ENUM", message)
    yield from _check_executor_backend("metadata.annotations", graph.annotations())
    for component in graph.components():
        for path, pod_annotations in written_pod_metadata(graph, component, "annotations"):
            yield from _check_executor_backend(path, mapping(pod_annotations))
            yield from _check_power_limit(path, mapping(pod_annotations), component)
        failover = component.feature("failover")
        if failover is not None and (text(failover.get("mode")) or INTRA_POD) == INTRA_POD:
            yield from _require_container_discovery(graph)


def _check_executor_backend(path: str, entries: Object) -> Iterator[Problem]:
    backend = entries.get(EXECUTOR_BACKEND)
    if isinstance(backend, str) and backend.lower() not in _EXECUTOR_BACKENDS:
        message = f'"{backend}" is not one of {", ".join(_EXECUTOR_BACKENDS)}'
        yield problem(f"{path}[{EXECUTOR_BACKEND}]", "ENUM", message)


def _check_power_limit(path: str, entries: Object, component: Component) -> Iterator[Problem]:
    watts = entries.get(POWER_LIMIT)
    if not isinstance(watts, str):
        return
    if not parse_natural(watts):
        yield problem(f"{path}[{POWER_LIMIT}]", "RANGE", f'"{watts}" is not a whole number of watts above 0')
    pod = mapping(component.template.get("spec"))
    containers = (*sequence(pod.get("containers")), *sequence(pod.get("initContainers")))
    has_claims = any(at(container, "resources", "claims") for container in containers)
    if has_claims or component.feature("gpuMemoryService") is not None:
        message = "a power limit cannot be combined with GPUs from resource claims; remove one of the two"
        yield problem(f"{path}[{POWER_LIMIT}]", "STRATEGY", message)


def _require_container_discovery(graph: GraphManifest) -> Iterator[Problem]:
    if graph.annotations().get(DISCOVERY_MODE) != "container":
        message = f'failover within a pod needs the annotation {DISCOVERY_MODE}: "container"'
        yield problem(f"metadata.annotations[{DISCOVERY_MODE}]", "REQUIRED", message)


@webhook_rule()
def check_volume_claims(graph: GraphManifest) -> Iterator[Problem]:
    """Check that v1alpha1 claims have a name, and a size, class and access mode if they are to be created."""
    for index, entry in enumerate(sequence(graph.spec.get("pvcs")) if graph.is_v1alpha1 else ()):
        claim, path = mapping(entry), f"spec.pvcs[{index}]"
        if not text(claim.get("name")):
            yield problem(f"{path}.name", "REQUIRED", "write the name of the PersistentVolumeClaim")
        for field in _REQUIRED_CLAIM_FIELDS if claim.get("create") is True else ():
            if claim.get(field) is None:
                yield problem(f"{path}.{field}", "REQUIRED", "this field is required with create: true")
