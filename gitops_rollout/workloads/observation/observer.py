"""The protocol for finding and counting a workload's replicas in a live cluster.

Before a rollout advances, its pods may have to be seen running and serving. The cluster code fetches the
objects; each kind's `WorkloadObserver` interprets them: which pods form a replica, how many replicas are
wanted, and whether a Ready pod can really serve. Nothing here does I/O.
"""

# ruff: noqa: ARG002 (the defaults ignore their arguments)

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.workload import Spec

PodQuery = Callable[[str], Json]
"""GET a path from a pod and return the JSON, or None if the path does not exist.

Raises ClusterUnavailable.
"""


@dataclass(frozen=True, slots=True)
class PodMembership:
    """The component and the replica that a pod belongs to. A replica serves only if all its pods do."""

    component: str
    replica: str
    ordinal: int | None = field(default=None, compare=False)
    """The replica's number, if a partition applies to it."""
    group: str = field(default="", compare=False)
    """The group within which the ordinal counts, unless the replica is a whole group."""
    is_surge: bool = field(default=False, compare=False)
    """Whether the controller runs the replica only during an update, and then deletes it."""


@dataclass(frozen=True, slots=True)
class DesiredReplicas:
    """The desired replicas of one component. The partition keeps `protected` of them on the old revision."""

    replicas: int
    protected: int = 0


@dataclass(frozen=True, slots=True)
class ExpectedModels:
    """The models that a frontend must serve, and the Dynamo namespace prefix of its workers.

    An empty value means unknown.
    """

    models: tuple[str, ...] = ()
    namespace_prefix: str = ""


NOTHING_EXPECTED = ExpectedModels()


class WorkloadObserver(Protocol):
    """How to find the pods of one kind and group them into replicas.

    In the methods, `published` is the object on the output branch, `live` the object in the cluster, and
    `text` the part of a manifest that defines a revision. Where no replica count is published, an autoscaler
    owns it and the live count applies.
    """

    @property
    def definition(self) -> str:
        """The name of the kind's CustomResourceDefinition; empty for a built-in kind."""
        ...

    def pods(self, name: str) -> Mapping[str, str]:
        """Return the labels that select exactly the pods of the object `name`."""
        ...

    def member(self, pod: Object, published: Object) -> PodMembership | None:
        """Return the component and replica of a pod, or None if its labels do not identify them."""
        ...

    def desired_replicas(self, published: Object, live: Object) -> Mapping[str, DesiredReplicas]:
        """Return the desired replicas of each component."""
        ...

    def pods_per_replica(self, text: Object, published: Object) -> Mapping[str, int]:
        """Return the number of pods per replica of each component in the revision `text`."""
        ...

    def read(self, live: Object) -> Spec | None:
        """Parse a live object, ignoring fields written by the API server or controller; None if invalid."""
        ...

    def describe_update(self, live: Object) -> str:
        """Explain why the status shows more than one revision running. Return "" if it shows one."""
        ...

    def template(self, text: Object, pod: Object) -> Object:
        """Return the template for this pod in the revision `text`, or an empty mapping."""
        ...

    # The remaining methods are optional.

    def selector_of(self, pods: Sequence[Object]) -> Mapping[str, str]:
        """Return a selector for only these pods, which are adopted and so lack the label of their object."""
        return {}

    def revision_label(self, live: Object, pods: Sequence[Object]) -> dict[str, str] | None:
        """Return a label of the controller's that all pods have, and that only their like will ever get."""
        return None

    def replica_spans_components(self, published: Object) -> bool:
        """Return whether a replica spans all components and serves only when all of them do."""
        return False

    def protected_revision(self, live: Object) -> str:
        """Return the controller's name for the revision from which it re-creates pods below the partition.

        Return an empty string if it needs no such revision.
        """
        return ""

    def readiness_port(self, pod: Object, published: Object) -> int | None:
        """Return the port on which to ask a pod whether it can serve, or None if Ready is enough."""
        return None

    def expected_models(
        self, pod: Object, published: Object, ready: Sequence[tuple[Object, Object]]
    ) -> ExpectedModels:
        """Return the models that a pod must serve, if `readiness_port` returns a port for it.

        `ready` holds a (published object, pod) pair for every Ready pod of the workload.
        """
        return NOTHING_EXPECTED

    def why_not_serving(self, ask: PodQuery, expected: ExpectedModels = NOTHING_EXPECTED) -> str:
        """Query a pod and explain why it cannot serve yet, or return "". Errors from `ask` propagate."""
        return ""

    def keeps_partitions(self, definition: Object, live: Object) -> bool:
        """Return whether the cluster's CRD stores per-component partitions and its controller obeys them.

        If the CRD pruned them, all replicas would update at once.
        """
        return False

    def versions(self, definition: Object) -> tuple[str, ...]:
        """Return the Kthena versions that ship such a CRD, most likely first; empty for other controllers."""
        return ()

    def __repr__(self) -> str:
        # A kind's repr is part of the parser's cache keys, so it must not contain a memory address.
        return f"{type(self).__name__}()"


def crd_field_schema(crd: Object, *path: str) -> Json:
    """Return a field's schema in a CRD's storage version, or None if the CRD lacks the field."""
    versions = (mapping(version) for version in sequence(at(crd, "spec", "versions")))
    storage_version = next((version for version in versions if version.get("storage") is True), {})
    steps = (step for name in path for step in ("properties", name))
    return at(storage_version, "schema", "openAPIV3Schema", *steps)
