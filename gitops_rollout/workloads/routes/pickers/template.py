"""Read the template for the pools' endpoint pickers from the user's own picker in the source.

The template is stored with the route's settings, so that an abort needs no source. It leaves out the labels
that select the user's picker: its Service must not send requests to a copy, which serves another pool.
"""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import Backend, Picker, PickerTemplate
from gitops_rollout.api.policy.gateway_schema import PickerModel
from gitops_rollout.api.semantics.canonical import canonicalize
from gitops_rollout.api.semantics.go_types import POD_TEMPLATE, core_types
from gitops_rollout.api.text.wording import describe_absence
from gitops_rollout.workloads.routes.neighbours import Neighbours
from gitops_rollout.workloads.routes.pickers.pool_argument import read_pool_name
from gitops_rollout.workloads.values import without

DEFAULT_PORT = 9002
"""The port on which the pickers of the Inference Extension and of llm-d listen."""
COMPANION_KINDS = ("Service", "InferencePool", "DestinationRule")
"""The kinds that a template is read from, besides its Deployment."""
_PACKAGING_LABELS = ("helm.sh/chart", "app.kubernetes.io/instance", "app.kubernetes.io/managed-by")
"""Argo CD and Helm would take a copy with these labels for an object of their own."""
_LABEL_FIELDS = ("metadata", "selector", "matchLabels", "nodeSelector", "volumes")
_NUMBER_FIELDS = (
    "port",
    "targetPort",
    "number",
    "replicas",
    "maxSurge",
    "maxUnavailable",
    "minReadySeconds",
    "progressDeadlineSeconds",
    "revisionHistoryLimit",
)


class BadTemplate(Exception):
    """The Deployment cannot serve as a template. The message explains why, and how to fix it."""


def read_picker(
    settings: PickerModel, neighbours: Neighbours, namespace: str, unreadable_files: tuple[str, ...] = ()
) -> Picker:
    """Read the picker that `endpointPicker.template` names, or raise `BadTemplate`."""
    name = settings.template or ""
    deployment = neighbours.get("Deployment", name)
    if not deployment:
        raise BadTemplate(
            f"a valid Deployment {name} in namespace {namespace} "
            f"{describe_absence(unreadable_files)}; "
            "commit your endpoint picker's Deployment and Service or its chart, and name that Deployment. "
            "`init --context` can copy them from the cluster"
        )
    if not (pool_name := read_pool_name(deployment)):
        raise BadTemplate(
            f"Deployment {name} has no argument --pool-name, so a copy could not serve another pool; add it"
        )
    pool = mapping(neighbours.get(Backend.POOL, pool_name).get("spec"))
    pool_port = at(pool, "endpointPickerRef", "port", "number")
    port = settings.port or (pool_port if isinstance(pool_port, int) else DEFAULT_PORT)
    services = find_services(deployment, neighbours)
    for fault in _type_faults(deployment, services, pool_name, pool):
        raise BadTemplate(f"{fault}. The API server would refuse its copy")
    service = _choose_service(name, services, port)
    host = text(at(service, "metadata", "name")) or name
    objects = (
        _deployment_template(deployment, services, settings.replicas),
        _service_template(service, port),
        *_destination_rule_template(host, namespace, neighbours),
    )
    return Picker(name, port, PickerTemplate(objects, _pool_settings(pool)))


def _type_faults(
    deployment: Object, services: dict[str, Object], pool_name: str, pool: Object
) -> Iterator[str]:
    title = f"Deployment {at(deployment, 'metadata', 'name')}"
    for problem in canonicalize(at(deployment, "spec", "template"), POD_TEMPLATE, core_types()).problems:
        yield f"{title}: spec.template.{problem.path}: {problem.message}"
    specs = {title: deployment.get("spec"), f"InferencePool {pool_name}": pool}
    specs |= {f"Service {name}": service.get("spec") for name, service in services.items()}
    for owner, spec in specs.items():
        yield from (
            f"{owner}: {path} is a number in quotes; remove them" for path in _find_quoted(spec, "spec")
        )


def _find_quoted(value: Json, path: str) -> Iterator[str]:
    """Yield the paths of quoted numbers. A quoted port would be a port's name, which needs a letter."""
    for index, member in enumerate(sequence(value)):
        yield from _find_quoted(member, f"{path}[{index}]")
    for name, member in without(mapping(value), _LABEL_FIELDS).items():
        if name in _NUMBER_FIELDS and text(member).isdigit():
            yield f"{path}.{name}"
        yield from _find_quoted(member, f"{path}.{name}")


def pod_labels(deployment: Json) -> Object:
    return mapping(at(deployment, "spec", "template", "metadata", "labels"))


def find_services(deployment: Object, neighbours: Neighbours) -> dict[str, Object]:
    """Return the Services that select a Deployment's pods, by name."""
    services = {}
    for name, service in neighbours.of_kind("Service"):
        selector = mapping(at(service, "spec", "selector"))
        if selector and selector.items() <= pod_labels(deployment).items():
            services[name] = service
    return services


def find_picker_deployment(pool: Object, neighbours: Neighbours) -> str:
    """Return the name of the Deployment behind an InferencePool's picker, or else that of its Service."""
    service = text(at(pool, "spec", "endpointPickerRef", "name") or at(pool, "spec", "extensionRef", "name"))
    for name, deployment in neighbours.of_kind("Deployment"):
        served = read_pool_name(deployment)
        if served == at(pool, "metadata", "name") or (
            served and service in find_services(deployment, neighbours)
        ):
            return name
    return service


def _choose_service(deployment: str, services: dict[str, Object], port: int) -> Object:
    """Return the Service that has the picker's port; empty if the Deployment has no Service at all."""
    for service in services.values():
        if any(at(entry, "port") == port for entry in sequence(at(service, "spec", "ports"))):
            return service
    if services:
        raise BadTemplate(
            f"no Service of Deployment {deployment} ({', '.join(services)}) has port {port}; "
            "write the picker's gRPC port under endpointPicker.port"
        )
    return {}


def _deployment_template(deployment: Object, services: dict[str, Object], replicas: int | None) -> Object:
    spec = mapping(deployment.get("spec"))
    selecting = [*mapping(at(spec, "selector", "matchLabels"))]
    for service in services.values():
        selecting += mapping(at(service, "spec", "selector"))
    pod = mapping(spec.get("template"))
    metadata: Object = {
        **mapping(pod.get("metadata")),
        "labels": without(pod_labels(deployment), tuple(selecting)),
    }
    copy: Object = {
        **without(spec, ("selector", "paused")),
        # A Deployment that is scaled to zero is only a template.
        "replicas": replicas or spec.get("replicas") or 1,
        "template": {**pod, "metadata": metadata},
    }
    return _template(deployment, copy)


def _service_template(service: Object, port: int) -> Object:
    """Keep only the ports: addresses and node ports cannot be shared, and a gateway needs neither."""
    ports: list[Json] = [
        without(mapping(entry), ("nodePort",)) for entry in sequence(at(service, "spec", "ports"))
    ]
    default: list[Json] = [{"name": "grpc-ext-proc", "port": port, "protocol": "TCP", "appProtocol": "http2"}]
    return _template(service or {"apiVersion": "v1", "kind": "Service"}, {"ports": ports or default})


def _destination_rule_template(service: str, namespace: str, neighbours: Neighbours) -> Iterator[Object]:
    """Yield the rule that makes Istio speak TLS to the picker, if there is one."""
    for _, rule in neighbours.of_kind("DestinationRule"):
        if text(at(rule, "spec", "host")).split(".")[:2] in ([service], [service, namespace]):
            yield _template(rule, mapping(rule.get("spec")))
            return


def _template(original: Object, spec: Object) -> Object:
    labels = without(mapping(at(original, "metadata", "labels")), _PACKAGING_LABELS)
    return {
        "apiVersion": original["apiVersion"],
        "kind": original["kind"],
        "metadata": {"labels": labels},
        "spec": spec,
    }


def _pool_settings(pool: Object) -> Object:
    settings: Object = {}
    if at(pool, "endpointPickerRef", "failureMode") == "FailOpen":
        settings["failureMode"] = "FailOpen"
    if pool.get("appProtocol") not in (None, "http"):
        settings["appProtocol"] = pool["appProtocol"]
    # A data-parallel server has one port for each rank.
    if len(sequence(pool.get("targetPorts"))) > 1:
        settings["targetPorts"] = pool["targetPorts"]
    return settings
