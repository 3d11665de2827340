"""List the pod templates of a workload, with the pods that one replica creates from each."""

from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.kinds.dynamograph.manifest import GraphManifest
from gitops_rollout.kinds.dynamograph.schema import KIND as GRAPH
from gitops_rollout.kinds.modelserving.revision.canonical_form import role_name, roles_of, worker_count
from gitops_rollout.kinds.modelserving.revision.controls import role_replicas
from gitops_rollout.kinds.modelserving.schema import KIND as SERVING

_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


@dataclass(frozen=True, slots=True)
class PodSet:
    """The pods of one replica that have the same template."""

    name: str
    """The role or component."""
    unit: str
    """The key of its replicas in `kind.counts`, under strategy Parallel."""
    template: Object
    count: int

    @property
    def spec(self) -> Object:
        return mapping(self.template.get("spec"))

    @property
    def node_terms(self) -> list[Json]:
        """The terms of its required node affinity, of which a node must match one."""
        return [*sequence(at(self.spec, "affinity", "nodeAffinity", _REQUIRED, "nodeSelectorTerms"))]

    @property
    def anti_affinity_terms(self) -> list[Json]:
        return [*sequence(at(self.spec, "affinity", "podAntiAffinity", _REQUIRED))]


def list_pod_sets(spec: Spec) -> Iterator[PodSet]:
    """Yield nothing for a kind that a plugin adds."""
    if spec.key.kind == GRAPH:
        for component in GraphManifest(spec.text).components():
            for group in component.pod_groups:
                yield PodSet(component.name, component.name, group.template, group.count)
    elif spec.key.kind == SERVING:
        for role in roles_of(spec.text):
            name = role_name(role)
            for field, pods in (("entryTemplate", 1), ("workerTemplate", worker_count(role))):
                if count := pods * role_replicas(spec.controls, name):
                    yield PodSet(name, WHOLE, mapping(role.get(field)), count)
