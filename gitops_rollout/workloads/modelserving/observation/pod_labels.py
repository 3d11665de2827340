"""The pod labels and serving endpoint of a ModelServing.

Both are predicted from the spec by reproducing the labels that Kthena adds. They are used to select a role's
pods for routing, and to tell whether another manifest's selector matches the workload.
"""

import re

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.metrics.engines import infer_engine
from gitops_rollout.api.semantics.memoize import memoize_by_value
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.accelerators import uses_accelerator
from gitops_rollout.workloads.modelserving.revision.canonical_form import (
    plugins_of,
    role_name,
    roles_by_name,
    roles_of,
    worker_count,
)
from gitops_rollout.workloads.modelserving.schema import TEMPLATE_FIELDS
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.observation.pod_labels import ANY_VALUE, Exposure, PodLabels
from gitops_rollout.workloads.observation.ports import list_running_containers
from gitops_rollout.workloads.rendering.injection import Injection

_ENTRY_TEMPLATE, _WORKER_TEMPLATE = TEMPLATE_FIELDS
LABEL_DOMAIN = "modelserving.volcano.sh"
"""The domain of Kthena's pod labels, which differs from its API group."""
GROUP_LABEL = f"{LABEL_DOMAIN}/group-name"
REVISION_LABEL = f"{LABEL_DOMAIN}/revision"
REVISION_LABELS = frozenset({REVISION_LABEL, f"{LABEL_DOMAIN}/role-template-hash"})
"""The labels in which Kthena stores the hashes of a pod's revision and role template."""
_SIDECAR = re.compile(r"sidecar|exporter|proxy|(^| )runtime\b")
"""Matches the usual names of a sidecar or its image. `runtime` is Kthena's."""


def role_endpoint(source_text: Object, name: str, role: str) -> Endpoint | None:
    """Describe the entry pods of `role`, or return None for an unknown role. Worker pods run no server."""
    target = roles_by_name(source_text).get(role)
    if target is None:
        return None
    labels = {f"{LABEL_DOMAIN}/name": name, f"{LABEL_DOMAIN}/role": role, f"{LABEL_DOMAIN}/entry": "true"}
    template_labels = mapping(at(target, _ENTRY_TEMPLATE, "metadata", "labels"))
    return Endpoint(
        labels,
        {key: value for key, value in template_labels.items() if isinstance(value, str)},
        declared_ports(mapping(target.get(_ENTRY_TEMPLATE))),
        f"{LABEL_DOMAIN}/",
        REVISION_LABELS,
    )


def list_listening_workers(source_text: Object, selector: Object, port: Json) -> list[str]:
    """Return the roles whose worker pods have a selector's labels in their template, and declare a port."""
    return [
        name
        for name, role in roles_by_name(source_text).items()
        if worker_count(role)
        and selector.items() <= mapping(at(role, _WORKER_TEMPLATE, "metadata", "labels")).items()
        and port in declared_ports(mapping(role.get(_WORKER_TEMPLATE)))
    ]


def find_server_container(template: Object) -> Object:
    """Return the container of a pod template that most likely runs the model server."""
    containers = sequence(at(template, "spec", "containers"))
    if len(containers) == 1:
        return mapping(containers[0])
    return mapping(max(containers, key=_rank_as_server, default=None))


def declared_ports(template: Object) -> dict[int, bool]:
    """Map each declared port to whether the model server's container declares it."""
    server = find_server_container(template)
    ports: dict[int, bool] = {}
    for container in list_running_containers(template.get("spec")):
        for port in sequence(mapping(container).get("ports")):
            number = mapping(port).get("containerPort")
            if isinstance(number, int) and not isinstance(number, bool):
                ports[number] = ports.get(number, False) or container is server
    return ports


@memoize_by_value
def _rank_as_server(container: Json) -> tuple[bool, ...]:
    """List the signs of a model server, strongest first. A sidecar may name the engine, or use its image."""
    image = text(at(container, "image")).rpartition("/")[2]
    return (
        uses_accelerator(container),
        not _SIDECAR.search(f"{text(at(container, 'name'))} {image}"),
        infer_engine({"command": at(container, "command")}) is not None,
        infer_engine({"image": at(container, "image")}) is not None,
        infer_engine(container) is not None,
    )


_LWS_DOMAIN = "leaderworkerset.sigs.k8s.io"


def serving_exposure(source_text: Object, key: WorkloadKey, injection: Injection) -> Exposure:
    """Describe the labels of each role's entry and worker pods."""
    patterns = {
        **dict.fromkeys(REVISION_LABELS, ANY_VALUE),
        GROUP_LABEL: rf"{re.escape(key.name)}-\d+",
    }
    if any(plugin.get("name") == "lws-standard-labels" for plugin in plugins_of(source_text)):
        patterns |= {
            f"{_LWS_DOMAIN}/{label}": ANY_VALUE for label in ("group-index", "group-key", "worker-index")
        }
        patterns[f"{_LWS_DOMAIN}/name"] = re.escape(key.name)
    pods = []
    for role in roles_of(source_text):
        name = role_name(role)
        added = {**injection.labels_for(name), f"{LABEL_DOMAIN}/name": key.name, f"{LABEL_DOMAIN}/role": name}
        varying = {**patterns, f"{LABEL_DOMAIN}/role-id": rf"{re.escape(name)}-\d+"}
        for template, marker in zip(TEMPLATE_FIELDS, ({f"{LABEL_DOMAIN}/entry": "true"}, {}), strict=True):
            if role.get(template):
                template_labels = mapping(at(role, template, "metadata", "labels"))
                # The template's labels win over Kthena's.
                left = {label: pattern for label, pattern in varying.items() if label not in template_labels}
                pods.append(PodLabels({**added, **marker, **template_labels}, left, REVISION_LABELS))
    return Exposure(tuple(pods))
