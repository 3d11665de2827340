"""Check that a cluster matches the pipeline's assumptions: its clock, CRDs, controllers and gateways.

All checks are read-only. They compare the cluster with the `Fleet`, the objects that the pipeline is about to
publish.
"""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime

from gitops_rollout.api.controllers import LATEST_KTHENA, Kthena
from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.gateway_profiles import KTHENA_ROUTER, profile_for, profile_name_of
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.apply.messages import sanitize_cluster_text
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.cluster.observe.routing.kthena_router import check_no_rival_route, check_pods_served
from gitops_rollout.cluster.observe.routing.route_acceptance import (
    is_kthena_router,
)
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.rollout_file import API_VERSION
from gitops_rollout.setup.doctor.fleet import Fleet
from gitops_rollout.setup.doctor.permissions import ResourceLookup
from gitops_rollout.setup.doctor.sync_checks import check_sync_tools
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.workload_objects import is_workload_manifest
from gitops_rollout.workloads.routes.gateway_api.parents import ParentRef
from gitops_rollout.workloads.routes.kthena.objects import NamespacedName
from gitops_rollout.workloads.routes.kthena.selection import (
    ENTRY_LABEL,
    NAME_LABEL,
    ROLE_NAME_LABEL,
    is_object_of,
)
from gitops_rollout.workloads.routes.step_traffic import step_traffic_problems
from gitops_rollout.workloads.routes.validation import backend_problems
from gitops_rollout.workloads.values import without

NamedFindings = Iterator[tuple[str, Finding]]
"""Findings, each with the name of its check."""
MAX_CLOCK_SKEW = 5
"""The tolerated clock difference in seconds: half of the shortest default wait of a policy."""
_MAX_LISTED = 3


def check_clock(local_time: datetime, server_time: datetime) -> Finding:
    """Compare the local clock with the API server's.

    Drain times start at a timestamp that the server wrote.
    """
    ahead = round((local_time - server_time).total_seconds())
    if abs(ahead) <= MAX_CLOCK_SKEW:
        return Finding(Answer.YES, f"within {MAX_CLOCK_SKEW} s of the API server's")
    direction, drains = ("ahead of", "early") if ahead > 0 else ("behind", "late")
    return Finding(
        Answer.NO,
        f"{abs(ahead)} s {direction} the API server's, so drains end {drains}: synchronize both with NTP",
    )


def check_crds(
    observer: ClusterObserver, pipeline: Pipeline, fleet: Fleet, resource_name_of: ResourceLookup
) -> NamedFindings:
    """Check that the cluster serves each published kind and version, and that its CRD knows every field."""
    by_kind: dict[tuple[str, str], list[Object]] = {(version, kind): [] for version, kind, _ in fleet.kinds()}
    for manifest in fleet.objects:
        by_kind[text(manifest["apiVersion"]), text(manifest["kind"])].append(manifest)
    if pipeline.cluster is not None and pipeline.cluster.status:
        # The service also writes status objects, which are not in the output. This stands in for them.
        by_kind[API_VERSION, "RevisionRollout"] = [{"status": {"phase": ""}}]
    for (api_version, kind), values in sorted(by_kind.items()):
        (group, _, version), resource = api_version.rpartition("/"), resource_name_of(api_version, kind)
        check = f"CRD: {kind} {version}"
        if not resource:
            yield check, Finding(Answer.NO, f"the cluster serves no {kind} of {api_version}: install its CRD")
        # Only a group with a dot can have a CRD; `v1` and `apps/v1` are built in.
        elif "." in group and (live := observer.read_crd(f"{resource}.{group}")) is not None:
            yield check, _check_fields(live, version, values)


def _check_fields(crd: Object | Unreadable, version: str, manifests: Sequence[Object]) -> Finding:
    """Check the published objects against the schema of one version of their CRD."""
    if isinstance(crd, Unreadable):
        return crd.finding
    versions = sequence(at(crd, "spec", "versions"))
    schema = next(
        (at(served, "schema", "openAPIV3Schema") for served in versions if at(served, "name") == version), {}
    )
    bodies = (without(value, ("apiVersion", "kind", "metadata")) for value in manifests)
    unknown = sorted({path[1:] for body in bodies for path in _unknown_fields(body, mapping(schema), "")})
    if unknown:
        return Finding(
            Answer.NO,
            f"it does not know {first_few(unknown, _MAX_LISTED)}: upgrade the CRD, or leave the field out",
        )
    return Finding(Answer.YES, "it knows every field that is published" if manifests else "it is installed")


def _unknown_fields(value: Json, schema: Object, path: str) -> Iterator[str]:
    """Yield the paths of fields that the schema lacks.

    The API server prunes those, or refuses to apply them.
    """
    for item in sequence(value) if "items" in schema else ():
        yield from _unknown_fields(item, mapping(schema["items"]), f"{path}[]")
    for name, part in mapping(value).items():
        field_schema = at(schema, "properties", name) or schema.get("additionalProperties")
        if isinstance(field_schema, dict):
            yield from _unknown_fields(part, field_schema, f"{path}.{name}")
        elif not field_schema and not schema.get("x-kubernetes-preserve-unknown-fields"):
            yield f"{path}.{name}"


def check_controllers(
    observer: ClusterObserver, kinds: Iterable[Kind], pipeline: Pipeline, fleet: Fleet
) -> NamedFindings:
    """Check the controller of each published kind, and then the sync tools.

    If a CRD reveals its controller's version, compare that with the settings. Otherwise check that a
    controller runs at all, which shows in a workload having a status.
    """
    for kind in kinds:
        published = [manifest for manifest in fleet.objects if is_workload_manifest(manifest, kind.kind)]
        definition = observer.read_crd(kind.observed.definition) if published else None
        if definition is None or isinstance(definition, Unreadable):
            continue  # `check_crds` has already reported the reason
        versions, planned = kind.observed.versions(definition), pipeline.kthena or LATEST_KTHENA
        if planned in versions:
            finding = Finding(Answer.YES, f"its CRD matches Kthena {planned}")
        elif versions:
            message = f"its CRD belongs to Kthena {versions[0]}, not {planned}: write `kthena: {versions[0]}`"
            finding = Finding(Answer.NO, message)
        elif any(isinstance(live, dict) and live.get("status") for live in map(observer.live, published)):
            finding = Finding(Answer.YES, "it has written a status; its CRD shows no version")
        else:
            finding = Finding(Answer.UNKNOWN, "no workload has a status yet, and its CRD shows no version")
        yield f"controller: {kind.kind}", finding
    yield from check_sync_tools(observer, pipeline, fleet)


def check_gateways(observer: ClusterObserver, fleet: Fleet, kthena: Kthena | None = None) -> NamedFindings:
    """Check each policy against the gateway implementation that really runs, whichever one it names."""
    by_gateway: dict[NamespacedName, list[tuple[WorkloadKey, Policy, Gateway]]] = {}
    for key, policy, gateway in fleet.routed_workloads():
        if gateway.services:
            yield f"route: {workload_ref(key)}", _check_services(observer, key, gateway)
        if gateway.model_routing is not None:
            yield f"route: {workload_ref(key)}", _check_model_route(observer, key, gateway)
        parents = (
            ParentRef.read(reference, key.namespace)
            for route in gateway.routes
            for reference in route.parents
        )
        for gateway_name in {parent.namespaced_name for parent in parents if parent.is_gateway}:
            by_gateway.setdefault(gateway_name, []).append((key, policy, gateway))
    for gateway_name in sorted(by_gateway):
        check, workloads = f"gateway: {'/'.join(gateway_name)}", by_gateway[gateway_name]
        controller = observer.gateway_controller(gateway_name)
        yield check, _check_gateway(controller, workloads, kthena or LATEST_KTHENA)
        for key, _, gateway in workloads if is_kthena_router(controller) else ():
            if gateway.model_routing is None:
                yield f"route: {workload_ref(key)}", _check_pools(observer, key, gateway)


def _check_services(observer: ClusterObserver, key: WorkloadKey, gateway: Gateway) -> Finding:
    """Check that each Service of the route exists."""
    for name in gateway.services:
        metadata: Object = {"name": name, "namespace": key.namespace}
        live = observer.live({"apiVersion": "v1", "kind": "Service", "metadata": metadata})
        if isinstance(live, Unreadable):
            return live.finding
        if live is None:
            return Finding(Answer.NO, f"Service {name} is not in the cluster")
    return Finding(Answer.YES, f"Service {', '.join(gateway.services)} is in the cluster")


def _check_model_route(observer: ClusterObserver, key: WorkloadKey, gateway: Gateway) -> Finding:
    finding = check_no_rival_route(gateway, key.namespace, observer.router_objects(key.namespace))
    if finding.answer is Answer.YES:
        return Finding(Answer.YES, f"no other ModelRoute takes the traffic of {gateway.replaces}")
    return finding


def _check_pools(observer: ClusterObserver, key: WorkloadKey, gateway: Gateway) -> Finding:
    """Check that Kthena's router would send an HTTPRoute's requests to the workload's running pods."""
    try:
        pods = observer.pods(key.namespace, {ENTRY_LABEL: "true", ROLE_NAME_LABEL: gateway.component})
    except ClusterUnavailable as error:
        return Finding(Answer.UNKNOWN, str(error))
    own = [pod for pod in pods if is_object_of(key.name, text(at(pod, "metadata", "labels", NAME_LABEL)))]
    parents = [parent for route in gateway.routes for parent in route.parents]
    finding = check_pods_served(own, parents, key.namespace, observer.router_objects(key.namespace))
    if finding.answer is Answer.YES and not own:
        return Finding(Answer.UNKNOWN, "untested, because none of its pods runs yet")
    if finding.answer is Answer.YES:
        return Finding(Answer.YES, "a ModelServer selects each running pod, and no ModelRoute overrides it")
    return finding


def _check_gateway(
    controller: str | Unreadable, workloads: Iterable[tuple[WorkloadKey, Policy, Gateway]], kthena: Kthena
) -> Finding:
    """Check that a gateway's controller supports the backends and traffic steps of the workloads using it."""
    if isinstance(controller, Unreadable):
        return Finding(Answer.NO, f"{controller.why}; no route there counts as accepted")
    # A profile lists the routing features of one Gateway API implementation.
    name = profile_name_of(controller)
    if name is None:
        return Finding(
            Answer.UNKNOWN,
            f"there is no profile for {sanitize_cluster_text(controller)}: the settings of each policy apply",
        )
    profile, faults = profile_for(name, kthena), []
    for key, policy, gateway in workloads:
        messages = [problem.message for problem in backend_problems(gateway.backend, profile)]
        messages += [why for _, why in step_traffic_problems(policy.steps, gateway.backend, profile)]
        if gateway.model_routing is not None:
            messages = [] if name == KTHENA_ROUTER else ["only Kthena's router serves a ModelRoute"]
        faults += [f"{workload_ref(key)}: {why}" for why in messages[:1]]
    return Finding(
        Answer.NO if faults else Answer.YES,
        f"it is {name}: {first_few(faults, _MAX_LISTED) or profile.feature_list}",
    )
