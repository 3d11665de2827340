"""List the pod templates of a workload, with the pods that one replica creates from each."""

from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest, find_container
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_name, roles_of, worker_count
from gitops_rollout.workloads.modelserving.revision.controls import role_replicas
from gitops_rollout.workloads.modelserving.schema import KIND as SERVING
from gitops_rollout.workloads.registry import kind_named

_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_DYNAMO_WORKER_STARTUP = 7200
_MAX_STARTUP = 86400
"""A probe that allows more than a day is a way to write "no limit", and a rollout needs one."""


@dataclass(frozen=True, slots=True)
class PodSet:
    """The pods of one replica that have the same template."""

    name: str
    """The role or component."""
    unit: str
    """The key of its replicas in `kind.counts`, under strategy Parallel."""
    template: Object
    count: int
    default_startup: int = 0
    """The seconds of the startup probe that the controller adds, if the template has none."""

    @property
    def declared_startup(self) -> int:
        """The seconds that the template's longest startup probe allows, or 0 if it has none."""
        probes = (
            mapping(at(container, "startupProbe")) for container in sequence(self.spec.get("containers"))
        )
        return max(map(_allowed_seconds, filter(None, probes)), default=0)

    @property
    def startup(self) -> int:
        """The seconds that the pods may take to start, as far as a startup probe says."""
        return max(self.declared_startup, self.default_startup)

    @property
    def has_init_step(self) -> bool:
        """Whether an init container runs to its end before the server starts, as one that downloads does."""
        return any(
            at(each, "restartPolicy") != "Always" for each in sequence(self.spec.get("initContainers"))
        )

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


def _allowed_seconds(probe: Object) -> int:
    numbers = {name: value for name, value in probe.items() if isinstance(value, int) and value > 0}
    retries = numbers.get("periodSeconds", 10) * numbers.get("failureThreshold", 3)
    return min(numbers.get("initialDelaySeconds", 0) + retries, _MAX_STARTUP)


def list_pod_sets(spec: Spec) -> Iterator[PodSet]:
    """Yield nothing for a kind that does not describe its pods."""
    if spec.key.kind == GRAPH:
        for component in GraphManifest(spec.text).components():
            for group in component.pod_groups:
                has_probe = find_container(group.template, "containers", "main").get("startupProbe")
                default = _DYNAMO_WORKER_STARTUP if component.is_worker and not has_probe else 0
                yield PodSet(component.name, component.name, group.template, group.count, default)
    elif spec.key.kind == SERVING:
        for role in roles_of(spec.text):
            name = role_name(role)
            for field, pods in (("entryTemplate", 1), ("workerTemplate", worker_count(role))):
                if count := pods * role_replicas(spec.controls, name):
                    yield PodSet(name, WHOLE, mapping(role.get(field)), count)
    elif kind := kind_named(spec.key.kind):
        for name, template in kind.pod_templates(spec.text).items():
            yield PodSet(name, WHOLE, template, 1)
