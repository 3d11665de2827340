"""Work out the Kubernetes RBAC permissions that a pipeline needs, and check that it has them.

Only the kinds and namespaces that the pipeline publishes count, so a narrowly scoped Role passes.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import cache
from itertools import groupby

from gitops_rollout.api.json_values import at, text
from gitops_rollout.api.policy.gateway import MODEL_ROUTE_GROUP
from gitops_rollout.api.policy.parsing import GROUP
from gitops_rollout.api.rbac import Permission
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.cluster.observe.observer import TRAFFIC_KINDS
from gitops_rollout.cluster.observe.room import volcano
from gitops_rollout.cluster.observe.room.node_autoscalers import KARPENTER
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.setup.doctor.fleet import Fleet
from gitops_rollout.workloads.changes.references import find_config_maps
from gitops_rollout.workloads.protocol import ROUTER
from gitops_rollout.workloads.registry import kind_of
from gitops_rollout.workloads.revisions.workload_objects import is_published_workload
from gitops_rollout.workloads.routes.gateway_api.defaults import GATEWAY_GROUP
from gitops_rollout.workloads.routes.gateway_api.parents import ParentRef

ResourceLookup = Callable[[str, str], str]
"""Maps an API version and a kind to the resource name, or to an empty string if the cluster lacks it."""
_ROOM_KINDS = (
    ("v1", "Node"),
    ("v1", "Pod"),
    ("scheduling.k8s.io/v1", "PriorityClass"),
    (volcano.API_VERSION, "Queue"),
    (volcano.API_VERSION, "PodGroup"),
    (KARPENTER, "NodePool"),
    (KARPENTER, "NodeClaim"),
)


def required_permissions(
    settings: Settings, pipeline: Pipeline, fleet: Fleet, resource_name_of: ResourceLookup
) -> Iterator[tuple[str, set[Permission]]]:
    """Yield the required permissions by purpose.

    The purposes are named after the roles in deploy/components.
    """
    cluster, replicas = pipeline.cluster, settings.replicas
    if cluster is None:
        return
    yield "observe", {*_observe_permissions(fleet, resource_name_of)}
    if pipeline.apply:
        own_state = _permissions("list create update delete", "", "configmaps", cluster.namespace)
        yield "apply", {*own_state, *_apply_permissions(pipeline, fleet, resource_name_of)}
    if cluster.status:
        yield "status", {*_status_permissions(fleet)}
    if replicas and replicas.context == cluster.context and replicas.kubeconfig == cluster.kubeconfig:
        leases = _permissions("list create patch delete", "coordination.k8s.io", "leases", replicas.namespace)
        yield "replicas", set(leases)


def check_permissions(
    permissions: Iterable[Permission], ask_cluster: Callable[[Permission], bool]
) -> Finding:
    """Return a finding that lists the missing permissions. `ask_cluster` checks one of them."""
    if missing := _describe_missing(permissions, ask_cluster):
        return Finding(Answer.NO, f"{missing}. The roles are in deploy/components")
    return Finding(Answer.YES)


def check_wide_proxy(ask_cluster: Callable[[Permission], bool]) -> Iterator[tuple[str, Finding]]:
    """Warn if the account may call every pod. A person who may read all Secrets is not the service."""
    if ask_cluster(Permission("", "pods/proxy", "", "get")) and not ask_cluster(
        Permission("", "secrets", "", "get")
    ):
        message = (
            "this account may call any pod in any namespace. Bind the role gitops-rollout-ask-frontends only "
            "where a graph runs, and then run: kubectl delete clusterrolebinding gitops-rollout-ask-frontends"
        )
        yield "rights: pods/proxy", Finding(Answer.UNKNOWN, message)


def _describe_missing(permissions: Iterable[Permission], ask_cluster: Callable[[Permission], bool]) -> str:
    """Return "" if none is missing. Each is tried cluster-wide first, to save one request per namespace."""
    is_allowed = cache(ask_cluster)
    missing = sorted(
        permission
        for permission in permissions
        if not is_allowed(replace(permission, namespace="")) and not is_allowed(permission)
    )
    lines = (
        f"{', '.join(permission.verb for permission in denied)} "
        f"{resource} in {namespace or 'the whole cluster'}"
        for (resource, namespace), denied in groupby(
            missing, lambda permission: (permission.resource, permission.namespace)
        )
    )
    return f"the service's account may not {'; '.join(lines)}" if missing else ""


def check_room_permissions(
    resource_name_of: ResourceLookup, ask_cluster: Callable[[Permission], bool]
) -> Finding:
    """Check the cluster-wide lists that precede the stop of a serving pod. They are optional."""
    permissions = [
        permission
        for version, kind in _ROOM_KINDS
        for permission in _permissions(
            "list", version.rpartition("/")[0], resource_name_of(version, kind), ""
        )
    ]
    if missing := _describe_missing(permissions, ask_cluster):
        risk = "a serving pod may stop although its successor gets no room"
        return Finding(
            Answer.UNKNOWN, f"{risk}, because {missing}. The roles are in deploy/components/observe"
        )
    return Finding(Answer.YES)


def _observe_permissions(fleet: Fleet, resource_name_of: ResourceLookup) -> Iterator[Permission]:
    """Yield the permissions for reading workloads, pods, routes and gateways."""
    yield from _permissions("get", "apiextensions.k8s.io", "customresourcedefinitions", "")
    related = (("v1", "Pod"), ("apps/v1", "ControllerRevision"), *TRAFFIC_KINDS)
    for version, kind, namespace in fleet.workload_kinds():
        for read_version, read_kind in ((version, kind), *related):
            group = read_version.rpartition("/")[0]
            yield from _permissions("get list", group, resource_name_of(read_version, read_kind), namespace)
    for manifest in fleet.objects:
        if (workload_kind := kind_of(manifest)) is not None and ROUTER in workload_kind.roles(
            manifest
        ).values():
            yield from _permissions("get", "", "pods/proxy", text(at(manifest, "metadata", "namespace")))
    yield from _route_permissions(fleet, resource_name_of)


def _route_permissions(fleet: Fleet, resource_name_of: ResourceLookup) -> Iterator[Permission]:
    for key, _, gateway in fleet.routed_workloads():
        if gateway.services:
            continue
        if gateway.model_routing is not None:
            for resource in ("modelroutes", "modelservers"):
                yield from _permissions("get list", MODEL_ROUTE_GROUP, resource, key.namespace)
            continue
        for template in gateway.picker.template.objects if gateway.picker and gateway.picker.template else ():
            version, kind = text(template["apiVersion"]), text(template["kind"])
            yield from _permissions(
                "get list", version.rpartition("/")[0], resource_name_of(version, kind), key.namespace
            )
        yield from _permissions("list", GATEWAY_GROUP, "httproutes", "")
        yield from _permissions("get", GATEWAY_GROUP, "gatewayclasses", "")
        for parent in (parent for route in gateway.routes for parent in route.parents):
            yield from _permissions(
                "get", GATEWAY_GROUP, "gateways", ParentRef.read(parent, key.namespace).namespace
            )


def _apply_permissions(
    pipeline: Pipeline, fleet: Fleet, resource_name_of: ResourceLookup
) -> Iterator[Permission]:
    verbs = "get list create patch delete"
    for version, kind, namespace in fleet.kinds():
        yield from _permissions(verbs, version.rpartition("/")[0], resource_name_of(version, kind), namespace)
    # The copies of ConfigMaps appear only with the first change.
    for manifest in fleet.objects if pipeline.versions_config_maps else ():
        namespace = text(at(manifest, "metadata", "namespace"))
        if is_published_workload(manifest) and find_config_maps(manifest, namespace):
            yield from _permissions(verbs, "", "configmaps", namespace)


def _status_permissions(fleet: Fleet) -> Iterator[Permission]:
    """Yield the permissions for publishing RevisionRollout status objects and Events."""
    yield from _permissions("list", GROUP, "revisionrollouts", "")
    for namespace in {workload.key.namespace for workload in fleet.report.workloads}:
        yield from _permissions("create delete", GROUP, "revisionrollouts", namespace)
        yield from _permissions("update", GROUP, "revisionrollouts/status", namespace)
        yield from _permissions("create", "", "events", namespace)


def _permissions(verbs: str, group: str, resource: str, namespace: str) -> list[Permission]:
    """Return one permission per space-separated verb; none if `resource` is empty."""
    return [Permission(group, resource, namespace, verb) for verb in verbs.split() if resource]
