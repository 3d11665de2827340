"""Find the places where a rollout could pair prefill of one revision with decode of another."""

from collections.abc import Collection, Iterator

from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import mapping, text
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, Backend, Gateway
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.lint.steps import StepForecast
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.modelserving.observation.metrics import PHASE_LABEL, PREPARING_PHASES
from gitops_rollout.workloads.modelserving.observation.pod_labels import GROUP_LABEL, REVISION_LABELS
from gitops_rollout.workloads.observation.ports import list_client_ports
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.history import REVISION_LABEL
from gitops_rollout.workloads.routes.kthena import selection
from gitops_rollout.workloads.routes.kthena.objects import pd_group
from gitops_rollout.workloads.routes.neighbours import Neighbours, backend_selector
from gitops_rollout.workloads.routes.objects import route_backends
from gitops_rollout.workloads.routes.pool_roles import Roles

PAIRS_MIXED = "PAIRS_MIXED"
_ONE_REVISION_KEYS = frozenset({GROUP_LABEL, REVISION_LABEL, *REVISION_LABELS})


def warn_of_mixed_pairs(
    source: Source,
    key: WorkloadKey,
    policy: Policy,
    neighbours: Neighbours | None = None,
    *,
    changed: Collection[str] | None = None,
) -> Iterator[Problem]:
    """Yield a warning for each such place.

    `neighbours` may add the cluster's objects to the source's. `changed` are the roles that a rollout
    changes, if that is known: an unchanged role belongs to both revisions, so it takes two to mix them.
    """
    spec, kind = source.specs[key], source.kinds[key.kind].under(policy.strategy)
    roles = Roles(kind, spec.text, key.name)
    labelled = any(PHASE_LABEL in pods.template_labels for pods in roles.endpoints.values())
    if not roles.prefill and not labelled:
        return
    neighbours = neighbours or source.passthrough.neighbours(key.namespace)
    causes = list(_describe_other_workloads(source, key, roles, neighbours))
    can_mix = changed is None or len(changed) > 1
    if roles.prefill and can_mix and _runs_two_revisions(StepForecast(policy, kind, spec)):
        causes += _describe_pools(roles, neighbours, policy.gateway)
        causes += _describe_services(roles, neighbours)
        causes += _describe_model_servers(source, key, roles, policy.gateway)
        if kind.by_component(spec.controls):
            causes.append(
                "RoleRollingUpdate replaces each role by itself. Write strategy: Parallel before a commit "
                "changes both"
            )
    for cause in causes:
        message = f"{workload_ref(key)}: prefill and decode of two revisions can serve one request: {cause}"
        yield Problem(spec.file, spec.document, code=PAIRS_MIXED, message=message)


def _runs_two_revisions(forecast: StepForecast) -> bool:
    if is_parallel(forecast.policy.strategy):
        return not forecast.stops_stable_first
    return [*forecast.counts.values()] != [1]


def _describe_pools(roles: Roles, neighbours: Neighbours, gateway: Gateway | None) -> Iterator[str]:
    is_replaced = gateway is not None and gateway.route_kind == HTTP_ROUTE
    replaced = {route.replaces for route in gateway.routes} if gateway else set()
    for name, held in roles.by_pool(neighbours).items():
        if roles.prefill.isdisjoint(held) or roles.prefill.issuperset(held):
            continue
        routes = [
            route_name
            for route_name, route in neighbours.of_kind(HTTP_ROUTE)
            if (Backend.POOL.value, name) in route_backends(route) and route_name not in replaced
        ]
        cause = f"InferencePool {name} holds both revisions"
        if routes:
            yield (
                f"{cause}, and HTTPRoute {' and '.join(routes)} leads to it. Name that under `route`, with "
                "endpointPicker.template, so that each revision gets a pool"
            )
        elif not is_replaced:
            yield f"{cause}. Write `gateway` with endpointPicker.template, so that each revision gets a pool"


def _describe_services(roles: Roles, neighbours: Neighbours) -> Iterator[str]:
    """Describe the Services through which the workload's own pods call prefill."""
    for name, service in neighbours.of_kind("Service"):
        if (
            list_client_ports(service)
            and roles.prefill.intersection(roles.behind(service))
            and selection.PER_POD_LABELS.isdisjoint(backend_selector(service))
            and any(f"//{name}{end}" in word for word in iter_strings(roles.spec_text) for end in ":./")
        ):
            yield f"its pods call Service {name}, which selects both. Let them call their own group"


def _describe_model_servers(
    source: Source, key: WorkloadKey, roles: Roles, gateway: Gateway | None
) -> Iterator[str]:
    objects = source.passthrough.router_objects
    copied = gateway.model_routing.server_name if gateway and gateway.model_routing else ""
    for found in selection.servers_of(objects, key, roles.endpoints):
        group_key = text(pd_group(mapping(objects.servers[found].get("spec"))).get("groupKey"))
        if group_key and group_key not in _ONE_REVISION_KEYS and found[1] != copied:
            yield f"ModelServer {found[1]} pairs by {group_key}. Write groupKey: {GROUP_LABEL}"


def _describe_other_workloads(
    source: Source, key: WorkloadKey, roles: Roles, neighbours: Neighbours
) -> Iterator[str]:
    """Describe the pools in which prefill and decode belong to different workloads."""
    owners = source.passthrough.pod_owners(key.namespace, source.specs)
    for name in roles.by_pool(neighbours):
        selector = backend_selector(neighbours.get(Backend.POOL, name))
        phases = {
            (title, pod.fixed[PHASE_LABEL] in PREPARING_PHASES)
            for title, exposure in owners.find((Backend.POOL.value, name), selector)
            for pod in exposure.pods
            if PHASE_LABEL in pod.fixed and selector.items() <= pod.fixed.items()
        }
        own = {prepares for title, prepares in phases if title == f"{key.kind} {key.name}"}
        others = {title for title, prepares in phases if own - {prepares}} - {f"{key.kind} {key.name}"}
        if others:
            yield (
                f"InferencePool {name} also holds {' and '.join(sorted(others))}, which rolls out by itself. "
                "Make them roles of one ModelServing"
            )
