"""Validation rules for the roles of a Dynamo component, and for sidecar mode.

They mirror the operator's webhook. The roles' pod templates are checked like any other, in `pods`.
"""

from collections.abc import Iterator

from gitops_rollout.api.json_values import at, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.dynamograph.constants import (
    LPX,
    POWER_LIMIT,
    RUNTIME_CONTAINER,
    WORKER_TYPES,
)
from gitops_rollout.workloads.dynamograph.conversion import written_pod_fields
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest, find_container
from gitops_rollout.workloads.dynamograph.roles import (
    AGENT,
    LPX_ROLES,
    MULTINODE_ROLES,
    default_role_replicas,
    has_role_templates,
    list_roles,
)
from gitops_rollout.workloads.dynamograph.validation.versions import ONLY_1_6, SINCE_1_6
from gitops_rollout.workloads.validation.upstream import webhook_problem, webhook_rule
from gitops_rollout.workloads.values import problem, read_count

_SHARED_GPU_FEATURES = ("gpuMemoryService", "failover")


@webhook_rule()
def check_roles(graph: GraphManifest) -> Iterator[Problem]:
    """Check that a component names exactly the roles of its shape, with the counts that the shape implies."""
    for component in graph.components():
        path, roles = f"{component.path}.roles", list_roles(component.as_v1beta1)
        if not roles and not component.is_lpx:
            continue
        if not component.multinode and not component.is_lpx:
            yield problem(path, "STRATEGY", f"only a multinode or {LPX} component has roles")
            continue
        allowed, required = (LPX_ROLES, (AGENT,)) if component.is_lpx else (MULTINODE_ROLES, MULTINODE_ROLES)
        names = [text(role.get("name")) for role in roles]
        if missing := [name for name in required if name not in names]:
            yield problem(path, "REQUIRED", f"add the role {' and the role '.join(missing)}")
        for index, (name, role) in enumerate(zip(names, roles, strict=True)):
            expected = default_role_replicas(component.as_v1beta1, name) or 1
            if name not in allowed:
                yield problem(f"{path}[{index}].name", "ENUM", f'"{name}" is not one of {", ".join(allowed)}')
            elif component.multinode and read_count(role.get("replicas"), expected) != expected:
                message = (
                    f"with {component.nodes} nodes the role {name} has {expected}; write that or remove it"
                )
                yield problem(f"{path}[{index}].replicas", "RANGE", message)


@webhook_rule()
def check_role_templates(graph: GraphManifest) -> Iterator[Problem]:
    """Check that either all roles have a pod template or the component has one, never both."""
    for component in graph.components():
        value, path = component.as_v1beta1, component.path
        if not has_role_templates(value) and not component.is_lpx:
            continue
        for index, role in enumerate(list_roles(value)):
            template_path = f"{path}.roles[{index}].podTemplate"
            if role.get("podTemplate") is None:
                yield problem(
                    template_path, "REQUIRED", "roles inherit no template; write one for every role"
                )
            if component.multinode and at(role, "podTemplate", "metadata", "annotations", POWER_LIMIT):
                message = "a role cannot have a power limit; remove it"
                yield problem(f"{template_path}.metadata.annotations[{POWER_LIMIT}]", "STRATEGY", message)
        for field in _own_pod_fields(graph, component):
            message = "the pods come from the templates of the roles; move it into each of them"
            yield problem(f"{path}.{field}", "STRATEGY", message)
        for feature in _SHARED_GPU_FEATURES:
            if component.feature(feature) is not None:
                message = "it needs one podTemplate for the whole component, not one per role"
                yield problem(component.feature_path(feature), "STRATEGY", message)


def _own_pod_fields(graph: GraphManifest, component: Component) -> list[str]:
    if graph.is_v1alpha1:
        return written_pod_fields(component.as_written)
    return [] if component.as_written.get("podTemplate") is None else ["podTemplate"]


@webhook_rule(SINCE_1_6)
def check_multinode_type(graph: GraphManifest) -> Iterator[Problem]:
    """Check that only workers span several nodes. Endpoint pickers and LPX have rules of their own."""
    for component in graph.components():
        if component.multinode and component.type not in (*WORKER_TYPES, "epp", LPX):
            message = f"only {', '.join(WORKER_TYPES)} components can span several nodes"
            yield problem(f"{component.path}.multinode", "STRATEGY", message)


@webhook_rule(SINCE_1_6)
def check_sidecar_mode(graph: GraphManifest) -> Iterator[Problem]:
    """Check each init container named `runtime`, which moves Dynamo out of the main container."""
    for component in graph.components():
        for group in component.pod_groups:
            sidecar = find_container(group.template, "initContainers", RUNTIME_CONTAINER)
            if not sidecar:
                continue
            in_service = graph.is_v1alpha1 and not group.role
            spec_path = f"{component.path}.extraPodSpec" if in_service else f"{group.path}.spec"
            path, subject = f"{spec_path}.initContainers", f'"{RUNTIME_CONTAINER}" names Dynamo\'s sidecar'
            if not component.runs_model:
                yield problem(path, "STRATEGY", f"{subject}, which only workers have; rename the container")
            elif sidecar.get("restartPolicy") != "Always":
                yield problem(path, "REQUIRED", f"{subject}; write restartPolicy: Always, or rename it")
            elif group.role:
                yield webhook_problem(
                    path, "STRATEGY", f"{subject}; in a role it needs Dynamo v1.7", ONLY_1_6
                )
            elif component.multinode:
                yield problem(
                    path, "STRATEGY", f"{subject}; on several nodes it needs a podTemplate per role"
                )


@webhook_rule(SINCE_1_6)
def check_sidecar_features(graph: GraphManifest) -> Iterator[Problem]:
    """Check that the role which answers requests has the sidecar, and that no feature rules it out."""
    for component in graph.components():
        templates = (group.template for group in component.pod_groups)
        if not any(find_container(template, "initContainers", RUNTIME_CONTAINER) for template in templates):
            continue
        if not find_container(component.template, "initContainers", RUNTIME_CONTAINER):
            message = f'the sidecar "{RUNTIME_CONTAINER}" belongs in the role that answers requests'
            yield problem(f"{component.path}.roles", "REQUIRED", message)
        features = [name for name in _SHARED_GPU_FEATURES if component.feature(name) is not None]
        for name in (*features, *(["checkpoint"] if component.uses_checkpoint else [])):
            message = f'it does not work beside the sidecar "{RUNTIME_CONTAINER}"; remove one of the two'
            yield problem(component.feature_path(name), "STRATEGY", message)
