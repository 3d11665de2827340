"""The interface of a simulated workload controller, and the pods that it manages.

A controller turns the live objects of one kind into pods, one reconciliation per tick. The rest of the
simulator sees Kthena and Dynamo only through `SimulatedController`.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Protocol

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.preview.simulate.cluster.manifests import Manifest

DOWN = 1_000_000
"""The value of a pod's ticks-until-ready counter while a fault keeps it unready."""


def count_down(ticks: int) -> int:
    """Return the ticks until a pod is ready, one tick later."""
    return ticks if ticks == DOWN else max(0, ticks - 1)


@dataclass(frozen=True, slots=True)
class Pod:
    """A pod, or a set of pods that are created and deleted together, such as an entry pod and its workers."""

    uid: int
    """Identifies this incarnation. The roles of a Kthena group that rolls as a whole share one UID."""
    graph: str
    """The name of the object that owns it: a DynamoGraphDeployment or a ModelServing."""
    component: str
    made_from: str
    """A string that identifies its pod template."""
    ready: bool
    """Whether it can serve requests, which is stricter than the Kubernetes Ready condition."""
    place: int | None = None
    """Its ordinal (its index, as in a StatefulSet), if its kind has ordinals."""
    lacks_workers: bool = False
    """Whether it is a frontend that is Ready in Kubernetes but finds no complete set of workers."""
    is_planner: bool = False


@dataclass(frozen=True, slots=True)
class PodMember:
    """One of the Kubernetes pods that a simulated `Pod` represents."""

    name: str
    labels: Mapping[str, Json]
    spec: Object
    replica_set: str = ""
    """The name of the ReplicaSet that owns it, if one does."""
    annotations: Mapping[str, str] = field(default_factory=dict)


class DeathCause(StrEnum):
    """The reason why a pod was deleted."""

    ROLLED = "rolled"
    """An update replaced its template."""
    SCALED = "scaled"
    RENAMED = "renamed"
    """The same template got a new hash, because the controller was upgraded or the roles were reordered."""
    GIVEN_UP = "given up"
    """Its generation was abandoned in mid-update, and all pods of it were deleted at once."""
    DIED = "died"
    """A fault killed it."""


@dataclass(frozen=True, slots=True)
class Death:
    """A deleted pod and the cause."""

    pod: Pod
    cause: DeathCause


@dataclass(frozen=True, slots=True)
class ReachableWorkers:
    """The workers that a router pod discovers, in one set per Dynamo namespace.

    Each request is served by workers of a single set.
    """

    router: Pod
    worker_sets: tuple[tuple[Pod, ...], ...]


class SimulatedController(Protocol):
    """Creates and deletes pods for the live objects of one kind. Objects are reconciled independently."""

    prunes: bool
    """Whether the live CRD silently drops the partition field, so that a new revision replaces all pods."""
    strays: frozenset[int]
    """The UIDs of pods that were re-created from the wrong template, because the controller had dropped the
    revision of the pods that they replace.
    """

    @property
    def kind(self) -> str:
        """Return the Kubernetes kind that it reconciles."""
        ...

    def tick(self, objects: Sequence[Manifest]) -> bool:
        """Reconcile the live objects once; return whether anything changed."""
        ...

    @property
    def pods(self) -> tuple[Pod, ...]:
        """Return the existing pods."""
        ...

    @property
    def deaths(self) -> Sequence[Death]:
        """Return all pod deletions so far, oldest first."""
        ...

    @property
    def hurt(self) -> Collection[str]:
        """Return the templates (`Pod.made_from`) of pods that died and have no ready replacement yet."""
        ...

    def refusal(self, before: Manifest | None, new: Manifest) -> str:
        """Return why admission refuses to replace `before` with `new`, or an empty string."""
        ...

    def upgrade(self) -> bool:
        """Simulate an upgrade of the controller; return whether it changes the revision hashes."""
        ...

    def tidy(self) -> bool:
        """Delete pods that an update left behind, as a user would; return whether there were any."""
        ...

    def least(self, manifest: Manifest) -> Mapping[str, int]:
        """Return the minimum number of serving replicas during an update of an object, by component."""
        ...

    def die(self, uid: int) -> None:
        """Kill a pod."""
        ...

    def set_ready(self, uid: int, *, ready: bool) -> None:
        """Keep a pod unready, or make it ready again."""
        ...

    def members(self, pod: Pod) -> Sequence[PodMember]:
        """Return the Kubernetes pods of a simulated pod: entry pods and workers, or one for each node."""
        ...

    def live_object(self, manifest: Manifest) -> Object:
        """Return an applied object with its status and the replicas that an autoscaler wrote."""
        ...

    def controller_revisions(self, owner: Object) -> Sequence[Object]:
        """Return the ControllerRevisions that the controller keeps under an owner reference."""
        ...

    def scale(self, replicas: int) -> None:
        """Set the autoscaler's replica count. It affects only replicas that the autoscaler owns."""
        ...

    @property
    def reach(self) -> Sequence[ReachableWorkers]:
        """Return the workers that each router discovers; empty for kinds without service discovery."""
        ...

    def made_from(self, published: Object) -> Mapping[str, str]:
        """Return the template identifier (`Pod.made_from`) of each component of an object."""
        ...

    def labels(self, pod: Pod) -> Mapping[str, Json]:
        """Return the labels of a pod."""
        ...

    def wanted(self, manifest: Manifest) -> Mapping[str, int]:
        """Return the desired replicas of an object, by component."""
        ...

    def kept(self, manifest: Manifest) -> Mapping[str, int]:
        """Return how many replicas the object's partition keeps on the previous revision, by component."""
        ...


def admission_check_for(controller: SimulatedController) -> Callable[[Manifest | None, Manifest], str]:
    """Return the API server's admission check, which models the controller's CRD and webhook."""

    def admits(before: Manifest | None, new: Manifest) -> str:
        return controller.refusal(before, new) if new.kind == controller.kind else ""

    return admits
