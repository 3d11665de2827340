"""Interpret the objects of a cluster: controller versions, gateways, Prometheus and running workloads."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Protocol

from gitops_rollout.api.json_values import Object, at, mapping, name_of, namespace_of, sequence, text
from gitops_rollout.api.workload import Spec, Thresholds, WorkloadKey
from gitops_rollout.source.lint.manifests.sync_objects import is_sync_tool_object
from gitops_rollout.source.model_servers import find_server
from gitops_rollout.source.passthrough.attachments.findings import LivePolicies
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.workloads.registry import KINDS, kind_of, known_kinds

_QUERY_SERVICE = re.compile(r"(^|-)(prometheus(-k8s|-server|-operated)?|thanos-query)$")
_QUERY_PORTS = ("web", "http-web", "http")


class Room(Protocol):
    """The GPUs that are left for one workload. `FreeGpus` documents the members."""

    def fits(self, replicas: Thresholds) -> bool: ...

    def describe(self) -> str: ...

    def describe_rivals(self) -> str: ...


@dataclass(frozen=True)
class ClusterFacts:
    """The objects that were read from a cluster. The default stands for no cluster."""

    objects: tuple[Object, ...] = ()
    crds: Mapping[str, Object] = field(default_factory=dict)
    """The relevant CustomResourceDefinitions that are installed, by name."""
    forbidden: tuple[str, ...] = ()
    """The kinds that the user may not read."""
    served: frozenset[str] = frozenset()
    """The kinds that were listed, even if there is no object of them."""
    policies: LivePolicies | None = None
    optional: Mapping[str, tuple[Object, ...]] = field(default_factory=dict)
    """Nodes, pods, quotas, queues and other objects by kind, as far as they may be read."""
    find_room: Callable[[Spec], Room] | None = None
    unready: Thresholds = field(default_factory=dict)
    """For a single workload: the replicas of its stable revision that may still need their GPUs."""
    scaled: frozenset[WorkloadKey] = frozenset()
    """The workloads whose count is known to be set in the cluster, with or without an autoscaler."""
    _version: str = ""
    """The API server's, such as v1.33.2-eks-1234."""

    def with_sync_objects(self, other: ClusterFacts) -> ClusterFacts:
        """Take the objects of Flux and Argo CD from the cluster in which they run."""
        own = (value for value in self.objects if not is_sync_tool_object(value))
        return replace(self, objects=(*own, *filter(is_sync_tool_object, other.objects)))

    def optional_in(self, kind: str, namespace: str) -> dict[str, Object]:
        """Return a namespace's objects of an optional kind, by name."""
        found = self.optional.get(kind, ())
        return {name_of(value): value for value in found if namespace_of(value) == namespace}

    def of_kind(self, *kinds: str) -> list[Object]:
        """Return the objects of these kinds."""
        return [value for value in self.objects if value["kind"] in kinds]

    @cached_property
    def workloads(self) -> dict[WorkloadKey, Object]:
        """The workloads that exist, and the model servers that a RevisionRollout could make workloads."""
        return {
            WorkloadKey(namespace_of(value), text(value["kind"]), name_of(value)): value
            for value in self.objects
            if kind_of(value) is not None
            or ((server := find_server(key_of(value), value)) and not server.obstacle)
        }

    def is_workload(self, group: str, kind: str, namespace: str, name: str) -> bool:
        """Return whether an object is a workload by its kind, or is a running model server."""
        return (group, kind) in KINDS or WorkloadKey(namespace, kind, name) in self.workloads

    @property
    def controller_settings(self) -> dict[str, str]:
        """The pipeline settings that describe the installed controllers."""
        images = [
            text(at(container, "image"))
            for deployment in self.of_kind("Deployment")
            for container in sequence(at(deployment, "spec", "template", "spec", "containers"))
        ]
        detected: dict[str, str] = {}
        for kind in known_kinds().values():
            if setting := kind.controller_setting():
                detected.update(setting.detect(self.crds, images))
        return detected

    @property
    def runs_service(self) -> bool:
        """Whether gitops-rollout is installed under its usual name."""
        return any(
            name_of(value) == namespace_of(value) == "gitops-rollout" for value in self.of_kind("Deployment")
        )

    @property
    def prometheus_urls(self) -> list[str]:
        """The in-cluster URLs of the Services that answer Prometheus queries."""
        services = [value for value in self.of_kind("Service") if _QUERY_SERVICE.search(name_of(value))]
        # The Prometheus operator adds this headless Service beside the one that a chart creates.
        preferred = [value for value in services if name_of(value) != "prometheus-operated"] or services
        return [
            f"http://{name_of(service)}.{namespace_of(service)}.svc:{port}"
            for service in preferred
            if (port := _query_port(service))
        ]


def _query_port(service: Object) -> object:
    ports = [mapping(port) for port in sequence(at(service, "spec", "ports"))]
    named = (port for port in ports if port.get("name") in _QUERY_PORTS or len(ports) == 1)
    return next((port.get("port") for port in named), None)
