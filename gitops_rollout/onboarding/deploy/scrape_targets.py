"""Describe the pods whose metrics the checks need: engines, graph components and Kthena's router."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.kinds.modelserving.observation.pod_labels import LABEL_DOMAIN, find_server_container
from gitops_rollout.kinds.modelserving.revision.canonical_form import roles_by_name
from gitops_rollout.kinds.observation.pod_labels import PodLabels
from gitops_rollout.kinds.registry import exposure_of
from gitops_rollout.onboarding.proposal.cluster_facts import ClusterFacts, namespace_of
from gitops_rollout.onboarding.proposal.server_ports import find_port
from gitops_rollout.revision.record import NO_INJECTION

ENGINE_MONITOR = "rollout-checks-kthena"
ROUTER_MONITOR = "rollout-checks-kthena-router"
GRAPH_MONITOR = "rollout-checks-dynamo"
DEFAULT_PORT = 8000
"""The port in deploy/checks/kthena."""
_ROUTER_LABELS = {"app.kubernetes.io/component": "kthena-router"}
_COMPONENT_TYPE = "nvidia.com/dynamo-component-type"
_GRAPH_PORTS: dict[str, tuple[Json, ...]] = {
    "frontend": ("http", 8000),
    **dict.fromkeys(("worker", "prefill", "decode"), ("system", 9090)),
}


@dataclass(frozen=True, slots=True)
class ScrapeTarget:
    """A group of pods that one of the shipped PodMonitors selects."""

    monitor: str
    title: str
    namespace: str
    pod: PodLabels
    identity: Mapping[str, str]
    """A regular expression for each label that tells these pods from others, in every revision."""
    ports: tuple[Json, ...] = ()
    """The names and numbers of the port with the metrics; empty if any port may be the one."""
    engine_port: int | None = None


def list_targets(known: ClusterFacts) -> Iterator[ScrapeTarget]:
    for key, manifest in known.workloads.items():
        for pod in exposure_of(manifest, key, NO_INJECTION).pods:
            component_type = text(pod.fixed.get(_COMPONENT_TYPE))
            if pod.fixed.get(f"{LABEL_DOMAIN}/entry") == "true":
                yield _describe_engine(key, manifest, pod)
            elif ports := _GRAPH_PORTS.get(component_type):
                identity = {_COMPONENT_TYPE: component_type}
                yield ScrapeTarget(GRAPH_MONITOR, key.name, key.namespace, pod, identity, ports)
    routers = {}
    # A Deployment shows all labels of its pods, so it comes last.
    for value in (*known.of_kind("Service"), *known.of_kind("Deployment")):
        labels = mapping(at(value, "spec", "template", "metadata", "labels") or at(value, "spec", "selector"))
        if _ROUTER_LABELS.items() <= labels.items():
            routers[namespace_of(value)] = PodLabels(labels)
    for namespace, pod in (routers or {"": PodLabels(_ROUTER_LABELS)}).items():
        yield ScrapeTarget(ROUTER_MONITOR, "Kthena's router", namespace, pod, {})


def _describe_engine(key: WorkloadKey, manifest: Object, pod: PodLabels) -> ScrapeTarget:
    role = text(pod.fixed.get(f"{LABEL_DOMAIN}/role"))
    server = find_server_container(mapping(at(roles_by_name(manifest).get(role), "entryTemplate")))
    port = find_port(server)
    identity = {
        f"{LABEL_DOMAIN}/name": f"(?:r[0-9a-f]{{10}}-)?{re.escape(key.name)}",
        f"{LABEL_DOMAIN}/role": re.escape(role),
    }
    return ScrapeTarget(
        ENGINE_MONITOR, key.name, key.namespace, pod, identity, _name_port(server, port), port
    )


def describe_deployment(key: WorkloadKey, manifest: Object) -> ScrapeTarget:
    """Describe pods that need a monitor of their own, because no label is common to all such workloads."""
    (pod,) = exposure_of(manifest, key, NO_INJECTION).pods
    server = find_server_container(mapping(at(manifest, "spec", "template")))
    port = find_port(server)
    monitor = f"rollout-checks-{key.name}.{key.namespace}"
    return ScrapeTarget(monitor, key.name, key.namespace, pod, {}, _name_port(server, port), port)


def _name_port(server: Object, port: int | None) -> tuple[Json, ...]:
    """Return the number of the port with the metrics, and the names that the container gives it."""
    number = port or DEFAULT_PORT
    declared = sequence(server.get("ports"))
    return number, *(at(entry, "name") for entry in declared if at(entry, "containerPort") == number)
