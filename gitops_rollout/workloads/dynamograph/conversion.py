"""Convert a v1alpha1 service to a v1beta1 component, as the Dynamo operator's conversion webhook does.

This lets the rest of the package handle one form, and makes a graph the same revision in either API version.
The result shares structure with the input, which is not mutated.

Nothing is lost. Fields that only v1alpha1 has are kept (`annotations`, `labels`, and a `subComponentType`
that does not become the type). Unknown fields keep their name, or become `v1alpha1.<name>` if v1beta1 uses
that name for something else.
"""

from collections.abc import Iterable

from gitops_rollout.api.json_values import Json, Object, mapping, sequence, text
from gitops_rollout.workloads.dynamograph.constants import (
    ALPHA_MODES,
    DEFAULT_GPU,
    FRONTEND_SIDECAR,
    MAIN_CONTAINER,
)
from gitops_rollout.workloads.dynamograph.roles import has_role_templates
from gitops_rollout.workloads.dynamograph.schema import type_table
from gitops_rollout.workloads.values import without, without_nulls

_UNCHANGED_FIELDS = (
    "runtimeVersionOverride",
    "globalDynamoNamespace",
    "replicas",
    "minAvailable",
    "multinode",
    "roles",
    "lpx",
    "retune",
    "modelRef",
    "eppConfig",
    "topologyConstraint",
    "providerOverride",
    "annotations",
    "labels",
)
_POD_FIELDS = (
    "extraPodSpec",
    "extraPodMetadata",
    "resources",
    "envs",
    "envFromSecret",
    "livenessProbe",
    "readinessProbe",
    "frontendSidecar",
)
_SUBTYPES_THAT_BECOME_TYPES = ("prefill", "decode")
_EMPTY: tuple[Json, ...] = (None, "", 0, False, [], {})


def service_to_component(name: str, service: Object) -> Object:
    """Convert the service `name`. The name is its key in `spec.services`; `serviceName` is ignored."""
    component: Object = {
        "name": name,
        **without_nulls({field: service.get(field) for field in _UNCHANGED_FIELDS}),
    }
    component_type, subtype = text(service.get("componentType")), text(service.get("subComponentType"))
    subtype_is_type = component_type == "worker" and subtype in _SUBTYPES_THAT_BECOME_TYPES
    only_roles_have_pods = has_role_templates(service) and not written_pod_fields(service)
    added: Object = {
        "type": (subtype if subtype_is_type else component_type) or None,
        "subComponentType": None if subtype_is_type else subtype or None,
        "sharedMemorySize": _shared_memory(mapping(service.get("sharedMemory"))),
        "compilationCache": _compilation_cache(service),
        "scalingAdapter": {} if mapping(service.get("scalingAdapter")).get("enabled") is True else None,
        "experimental": _experimental(service),
        "podTemplate": None if only_roles_have_pods else pod_template(service),
        "frontendSidecar": FRONTEND_SIDECAR if service.get("frontendSidecar") is not None else None,
    }
    return {**component, **without_nulls(added), **_unknown_service_fields(service)}


def written_pod_fields(service: Object) -> list[str]:
    """Return the fields of a service from which the conversion builds a pod template."""
    has_mounts = any(mount.get("useAsCompilationCache") is not True for mount in _mounts(service))
    return [field for field in _POD_FIELDS if service.get(field)] + (["volumeMounts"] if has_mounts else [])


def _unknown_service_fields(service: Object) -> Object:
    """Return the unknown fields of a service, including those in structs that the conversion takes apart."""
    unknown = _unknown_fields("dynamo.Service", service)
    for field, struct in (("sharedMemory", "dynamo.SharedMemory"), ("resources", "dynamo.Resources")):
        if nested := _unknown_fields(struct, mapping(service.get(field))):
            unknown[field] = dict(nested)
    known = type_table()["dynamo.Projected"]
    return {f"v1alpha1.{key}" if key in known else key: part for key, part in unknown.items()}


def _unknown_fields(struct: str, value: Object) -> Object:
    return {key: part for key, part in value.items() if key not in type_table()[struct] and part is not None}


def _shared_memory(shared: Object) -> Json:
    """Return the shared memory size: "0" if it is disabled, None for the operator's default."""
    return "0" if shared.get("disabled") is True else shared.get("size")


def _mounts(service: Object) -> list[Object]:
    return [mapping(mount) for mount in sequence(service.get("volumeMounts"))]


def _compilation_cache(service: Object) -> Json:
    for mount in _mounts(service):
        if mount.get("useAsCompilationCache") is True:
            return without_nulls({"pvcName": mount.get("name"), "mountPath": mount.get("mountPoint")})
    return None


def _experimental(service: Object) -> Json:
    """Group the three experimental features, which v1alpha1 has at the top level of a service.

    A GPU memory service or failover that is not enabled is omitted.
    """
    features: Object = {}
    for field in ("gpuMemoryService", "failover"):
        feature = mapping(service.get(field))
        if feature.get("enabled") is True:
            features[field] = {**without(feature, ("enabled",)), **_mode(feature)}
    if isinstance(service.get("checkpoint"), dict):
        features["checkpoint"] = service["checkpoint"]
    return features or None


def _mode(feature: Object) -> Object:
    mode = feature.get("mode")
    return {"mode": ALPHA_MODES.get(mode, mode)} if isinstance(mode, str) else {}


def pod_template(service: Object) -> Object:
    """Build the pod template: the main container, then the other containers, then the frontend sidecar."""
    extra = mapping(service.get("extraPodSpec"))
    others = [
        container
        for container in sequence(extra.get("containers"))
        if mapping(container).get("name") != MAIN_CONTAINER
    ]
    containers: list[Json] = [main_container(service), *others, *_sidecar(service, others)]
    template: Object = {"spec": {**without(extra, ("mainContainer",)), "containers": containers}}
    metadata = service.get("extraPodMetadata")
    return {**template, "metadata": metadata} if metadata is not None else template


def main_container(service: Object) -> Object:
    """Build the `main` container from the service's own fields and `extraPodSpec.mainContainer`.

    `mainContainer` wins, except that variables are merged by name, and their sources and volume mounts are
    concatenated.
    """
    from_fields = _container_from_service_fields(service)
    override = mapping(mapping(service.get("extraPodSpec")).get("mainContainer"))
    merged = mapping(overlay(from_fields, override))
    env = merge_env(sequence(from_fields.get("env")), sequence(override.get("env")))
    lists: Object = {"env": env or None}
    for field in ("envFrom", "volumeMounts"):
        lists[field] = [*sequence(override.get(field)), *sequence(from_fields.get(field))] or None
    return {**without(merged, tuple(lists)), **without_nulls(lists), "name": MAIN_CONTAINER}


def _container_from_service_fields(service: Object) -> Object:
    probes = {field: service.get(field) for field in ("livenessProbe", "readinessProbe")}
    mounts: list[Json] = [
        {
            **without(mount, ("mountPoint", "useAsCompilationCache")),
            **without_nulls({"mountPath": mount.get("mountPoint")}),
        }
        for mount in _mounts(service)
    ]
    resources = service.get("resources")
    return without_nulls(
        {
            "env": service.get("envs"),
            "envFrom": _env_from(service),
            "resources": to_container_resources(mapping(resources)) if resources is not None else None,
            "volumeMounts": mounts or None,
            **probes,
        }
    )


def _env_from(settings: Object) -> Json:
    secret = text(settings.get("envFromSecret"))
    return [{"secretRef": {"name": secret}}] if secret else None


def _sidecar(service: Object, others: Iterable[Json]) -> list[Json]:
    sidecar = service.get("frontendSidecar")
    if sidecar is None or any(mapping(container).get("name") == FRONTEND_SIDECAR for container in others):
        return []
    written = mapping(sidecar)
    env = {"env": written.get("envs"), "envFrom": _env_from(written)}
    return [{"name": FRONTEND_SIDECAR, **without(written, ("envs", "envFromSecret")), **without_nulls(env)}]


def to_container_resources(resources: Object) -> Object:
    """Convert v1alpha1 resources to container resources, with GPUs listed under their resource name."""
    lists = {field: _resource_list(mapping(resources.get(field))) for field in ("requests", "limits")}
    claims = resources.get("claims")
    return without_nulls({**{field: part or None for field, part in lists.items()}, "claims": claims})


def _resource_list(item: Object) -> Object:
    known: Object = {field: item.get(field) for field in ("cpu", "memory")}
    known[text(item.get("gpuType")) or DEFAULT_GPU] = item.get("gpu")
    amounts = {**known, **mapping(item.get("custom"))}
    return {name: amount for name, amount in amounts.items() if amount not in (None, "")}


def merge_env(base: list[Json], override: list[Json]) -> list[Json]:
    """Merge two lists of variables. An entry of `override` replaces the same name in `base` in place."""
    merged = list(base)
    positions = {_name(entry): position for position, entry in enumerate(base)}
    for entry in override:
        if _name(entry) in positions:
            merged[positions[_name(entry)]] = entry
        else:
            positions[_name(entry)] = len(merged)
            merged.append(entry)
    return merged


def _name(entry: Json) -> str:
    return text(mapping(entry).get("name"))


def overlay(base: Json, override: Json) -> Json:
    """Merge `override` into `base` recursively. An empty value in it does not replace one in `base`."""
    if not isinstance(base, dict) or not isinstance(override, dict):
        return override
    merged = dict(base)
    for key, part in override.items():
        if key not in base:
            merged[key] = part
        elif part not in _EMPTY or (part == 0 and isinstance(base[key], str)):
            # A service's own quantities are strings, so 0 over a string is a real quantity, not an empty
            # value.
            merged[key] = overlay(base[key], part)
    return merged
