"""The `roles` of a Dynamo component: the kinds of pod that make up one of its replicas.

A multi-node component has one `leader` pod and `nodeCount - 1` `worker` pods, whether or not it names them.
An LPX component, which runs a compiled model on LPU accelerators, has `agent` pods and usually a `conductor`.
Roles share the component's pod template, or else each has a complete one of its own.

Both API versions spell roles alike, so the functions here take a component or a service.
"""

from collections.abc import Callable

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.workloads.dynamograph.constants import DEFAULT_NODES
from gitops_rollout.workloads.values import read_count, without, without_nulls

LEADER, WORKER = "leader", "worker"
CONDUCTOR, AGENT = "conductor", "agent"
MULTINODE_ROLES = (LEADER, WORKER)
LPX_ROLES = (CONDUCTOR, AGENT)


def list_roles(component: Object) -> list[Object]:
    return [mapping(role) for role in sequence(component.get("roles"))]


def has_role_templates(component: Object) -> bool:
    return any(isinstance(role.get("podTemplate"), dict) for role in list_roles(component))


def map_role_templates(component: Object, transform: Callable[[Object], Object]) -> Object:
    """Return the component with `transform` applied to the pod template of each role that has one."""
    if not has_role_templates(component):
        return component
    roles: list[Json] = [
        {**role, "podTemplate": transform(template)}
        if isinstance(template := role.get("podTemplate"), dict)
        else role
        for role in list_roles(component)
    ]
    return {**component, "roles": roles}


def count_role_pods(component: Object, role: Object) -> int:
    """Count a role's pods in one replica. If a model build decides that, return the least possible."""
    default = default_role_replicas(component, text(role.get("name")))
    if default is None:
        # An LPX component that runs all partitions of its model on the conductor's GPU has no agents.
        default = 0 if at(component, "lpx", "experimental", "localPartitions", "mode") == "All" else 1
    return read_count(role.get("replicas"), default)


def default_role_replicas(component: Object, role: str) -> int | None:
    """Return a role's pods per replica if it states none. None for agents, whose model build decides."""
    if role == WORKER:
        return read_count(at(component, "multinode", "nodeCount"), DEFAULT_NODES) - 1
    return 1 if role in (LEADER, CONDUCTOR) else None


def normalize_roles(component: Object) -> Object:
    """Sort the roles by name and drop their default counts. Drop the list if it only names the default roles.

    The operator leaves these differences out of its hash, so they restart no pod.
    """
    roles: list[Json] = []
    for role in sorted(list_roles(component), key=lambda role: text(role.get("name"))):
        is_default = role.get("replicas") == default_role_replicas(component, text(role.get("name")))
        roles.append(without_nulls(without(role, ("replicas",) if is_default else ())))
    if not roles or roles == [{"name": name} for name in MULTINODE_ROLES]:
        return without(component, ("roles",))
    return {**component, "roles": roles}
