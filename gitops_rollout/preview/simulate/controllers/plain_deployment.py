"""The simulated controller of Kubernetes for one Deployment that is a workload."""

import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import Json, Object, at, mapping
from gitops_rollout.api.semantics.canonical import canonical_bytes, canonicalize
from gitops_rollout.api.semantics.go_types import POD_TEMPLATE, core_types
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.deployment import (
    DeploymentSpec,
    Replica,
    age_replicas,
    plan_update,
)
from gitops_rollout.preview.simulate.controllers.protocol import (
    DOWN,
    Death,
    DeathCause,
    Pod,
    PodMember,
    ReachableWorkers,
)
from gitops_rollout.workloads.deployment.manifest import COMPONENT, KIND, template_of
from gitops_rollout.workloads.modelserving.int_or_percent import resolve_down, resolve_up
from gitops_rollout.workloads.observation.owner_label import OWNER_LABEL
from gitops_rollout.workloads.rendering.metadata import without_pod_labels
from gitops_rollout.workloads.values import read_count

_TICKS_TO_READY = 2
_NAME_CHARACTERS = "bcdfghjklmnpqrstvwxz2456789"


@dataclass
class DeploymentController:
    """Implements `SimulatedController`, which documents the methods."""

    autoscaler_replicas: int = 1
    kind: str = KIND
    prunes: bool = False
    strays: frozenset[int] = frozenset()
    deaths: list[Death] = field(default_factory=list)
    hurt: set[str] = field(default_factory=set)
    reach: Sequence[ReachableWorkers] = ()
    _name: str = ""
    _replicas: tuple[Replica, ...] = ()
    _templates: dict[str, Object] = field(default_factory=dict)
    _last_uid: int = 0

    def tick(self, objects: Sequence[Manifest]) -> bool:
        before = self._replicas
        self._replicas = age_replicas(before)
        spec = self._read_spec(objects[0]) if objects else DeploymentSpec(0, "")
        if objects:
            self._name = objects[0].object_name
            self._templates[spec.made_from] = template_of(objects[0].value)
        changes = plan_update(spec, self._replicas)
        for replica, cause in changes.to_delete:
            self._delete(replica, cause if objects else DeathCause.SCALED)
        for _ in range(changes.create_new):
            self._last_uid += 1
            self._replicas += (Replica(self._last_uid, spec.made_from, _TICKS_TO_READY),)
        if all(replica.ticks_to_ready == 0 for replica in self._replicas):
            self.hurt.clear()
        return self._replicas != before

    def _read_spec(self, manifest: Manifest) -> DeploymentSpec:
        replicas, strategy = self.wanted(manifest)[COMPONENT], at(manifest.value, "spec", "strategy")
        limits = {"maxSurge": "25%", "maxUnavailable": "25%", **mapping(at(strategy, "rollingUpdate"))}
        return DeploymentSpec(
            replicas,
            self.made_from(manifest.value)[COMPONENT],
            max_surge=resolve_up(limits["maxSurge"], replicas),
            max_unavailable=resolve_down(limits["maxUnavailable"], replicas),
            recreate=at(strategy, "type") == "Recreate",
        )

    def _delete(self, replica: Replica, cause: DeathCause) -> None:
        self.deaths.append(Death(self._as_pod(replica), cause))
        self._replicas = tuple(other for other in self._replicas if other.uid != replica.uid)

    def _as_pod(self, replica: Replica) -> Pod:
        return Pod(replica.uid, self._name, COMPONENT, replica.made_from, replica.ticks_to_ready == 0)

    @property
    def pods(self) -> tuple[Pod, ...]:
        return tuple(map(self._as_pod, self._replicas))

    def refusal(self, before: Manifest | None, new: Manifest) -> str:
        selector = at(new.value, "spec", "selector")
        if before is not None and at(before.value, "spec", "selector") != selector:
            return "spec.selector: field is immutable"
        labels = mapping(at(template_of(new.value), "metadata", "labels"))
        matches = mapping(at(selector, "matchLabels")).items() <= labels.items()
        return "" if matches else "spec.selector does not match the labels of the template"

    def upgrade(self) -> bool:
        return False

    def tidy(self) -> bool:
        return False

    def die(self, uid: int) -> None:
        for replica in self._replicas:
            if replica.uid == uid:
                self._delete(replica, DeathCause.DIED)
                self.hurt.add(replica.made_from)

    def set_ready(self, uid: int, *, ready: bool) -> None:
        self._replicas = tuple(
            replace(replica, ticks_to_ready=0 if ready else DOWN) if replica.uid == uid else replica
            for replica in self._replicas
        )

    def members(self, pod: Pod) -> Sequence[PodMember]:
        replica_set = f"{pod.graph}-{pod.made_from}"
        name = f"{replica_set}-"[:58] + _encode(f"{replica_set} {pod.uid}".encode(), 5)
        spec = mapping(self._templates[pod.made_from].get("spec"))
        return [PodMember(name, self.labels(pod), spec, replica_set)]

    def labels(self, pod: Pod) -> Mapping[str, Json]:
        written = mapping(at(self._templates[pod.made_from], "metadata", "labels"))
        return {**written, "pod-template-hash": pod.made_from}

    def live_object(self, manifest: Manifest) -> Object:
        template = self.made_from(manifest.value)[COMPONENT]
        updated = sum(replica.made_from == template for replica in self._replicas)
        spec = {**mapping(manifest.value.get("spec")), "replicas": self.wanted(manifest)[COMPONENT]}
        status: Object = {"replicas": len(self._replicas), "updatedReplicas": updated}
        return {**manifest.value, "spec": spec, "status": status}

    def controller_revisions(self, owner: Object) -> Sequence[Object]:  # noqa: ARG002
        return ()

    def scale(self, replicas: int) -> None:
        self.autoscaler_replicas = replicas

    def made_from(self, published: Object) -> Mapping[str, str]:
        # The simulator knows a revision by its template, whatever the name of its object.
        template = template_of(without_pod_labels(published, [OWNER_LABEL]))
        form = canonicalize(template, POD_TEMPLATE, core_types()).form
        return {COMPONENT: _encode(canonical_bytes(form), 10)}

    def wanted(self, manifest: Manifest) -> Mapping[str, int]:
        is_new = at(manifest.value, "spec", "selector", "matchLabels", OWNER_LABEL) is not None
        default = 1 if is_new else self.autoscaler_replicas
        return {COMPONENT: read_count(at(manifest.value, "spec", "replicas"), default)}

    def kept(self, manifest: Manifest) -> Mapping[str, int]:  # noqa: ARG002
        return {COMPONENT: 0}

    def least(self, manifest: Manifest) -> Mapping[str, int]:
        spec = self._read_spec(manifest)
        return {COMPONENT: 0 if spec.recreate else max(0, spec.replicas - spec.max_unavailable)}


def _encode(content: bytes, length: int) -> str:
    digest = hashlib.sha256(content).digest()[:length]
    return "".join(_NAME_CHARACTERS[byte % len(_NAME_CHARACTERS)] for byte in digest)
