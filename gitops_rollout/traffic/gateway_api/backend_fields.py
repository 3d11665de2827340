"""Read the fields that the pools copy from the user's Services and InferencePools.

Each field of their specs is copied, listed here as irrelevant, or refused.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import Backend
from gitops_rollout.traffic.gateway_api.defaults import SERVICE_SETTINGS
from gitops_rollout.traffic.gateway_api.target_port import pod_ports
from gitops_rollout.traffic.metadata import copy_metadata
from gitops_rollout.traffic.route_input import RouteInput

_ADDRESS_FIELDS = (
    "allocateLoadBalancerNodePorts",
    "clusterIP",
    "clusterIPs",
    "externalIPs",
    "externalName",
    "externalTrafficPolicy",
    "healthCheckNodePort",
    "loadBalancerClass",
    "loadBalancerIP",
    "loadBalancerSourceRanges",
    "type",
)
"""They say how other clients reach the user's Service, which stays. A gateway needs only its endpoints."""
_KNOWN_FIELDS: dict[str, set[str]] = {
    # A pool never publishes addresses that are not ready: a candidate may load for a long time.
    Backend.SERVICE: {"selector", "ports", "publishNotReadyAddresses", *SERVICE_SETTINGS, *_ADDRESS_FIELDS},
    Backend.POOL: {
        "selector",
        "targetPorts",
        "targetPortNumber",
        "appProtocol",
        "endpointPickerRef",
        "extensionRef",
    },
}
_DEFAULTS: Object = {**SERVICE_SETTINGS, "portName": "http", "failureMode": "FailClose"}


@dataclass(slots=True)
class BackendFields:
    """The fields of all backends that the pools stand for."""

    metadata: Object = field(default_factory=dict)
    settings: Object = field(default_factory=dict)
    faults: list[str] = field(default_factory=list)


def read_backend_fields(route_input: RouteInput, references: Sequence[Object]) -> BackendFields:
    result = BackendFields()
    first_seen: dict[str, tuple[str, Json]] = {}
    for reference in references:
        kind = text(reference.get("kind")) or "Service"
        name = text(reference.get("name"))
        backend = route_input.neighbours.get(kind, name)
        title = f"{kind} {name}"
        result.faults += [
            f"spec.{unknown} of {title} would be lost, because the generated backends have no such field. "
            "Remove it, or let the route use a plain Service"
            for unknown in mapping(backend.get("spec"))
            if unknown not in _KNOWN_FIELDS.get(kind, ())
        ]
        settings = _read_settings(backend, reference.get("port"))
        result.settings = settings | result.settings
        compared = {key: value for key, value in settings.items() if key != "portName"}
        if port := next(pod_ports(route_input, reference), None) if backend else reference.get("port"):
            compared["the pods' port"] = port
        metadata = copy_metadata(backend, is_backend=True)
        for section, entries in metadata.items():
            result.metadata[section] = mapping(entries) | mapping(result.metadata.get(section))
        compared |= {
            f"the annotation {key}": value for key, value in mapping(metadata.get("annotations")).items()
        }
        for key, value in compared.items():
            first_title, first_value = first_seen.setdefault(key, (title, value))
            if value != first_value:
                result.faults.append(
                    f"its rules differ in {key} ({first_title}: {first_value}, {title}: {value}), but "
                    "a revision gets one backend. Make them agree, or move a rule to a route that is not "
                    "named here"
                )
    result.settings = {key: value for key, value in result.settings.items() if value != _DEFAULTS.get(key)}
    return result


def _read_settings(backend: Object, service_port: Json) -> Object:
    spec = mapping(backend.get("spec"))
    if not spec:
        return {}
    if backend.get("kind") == Backend.POOL:
        picker = spec.get("endpointPickerRef") or spec.get("extensionRef")
        return {
            "appProtocol": None if spec.get("appProtocol") == "http" else spec.get("appProtocol"),
            "failureMode": at(picker, "failureMode") or _DEFAULTS["failureMode"],
            "targetPorts": spec["targetPorts"] if len(sequence(spec.get("targetPorts"))) > 1 else None,
        }
    port = next((port for port in sequence(spec.get("ports")) if at(port, "port") == service_port), None)
    return {
        **{name: spec.get(name) or default for name, default in SERVICE_SETTINGS.items()},
        "appProtocol": at(port, "appProtocol"),
        "portName": at(port, "name") or _DEFAULTS["portName"],
    }
