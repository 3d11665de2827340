"""The example kind as it was released. Do not update it: it stands for a third-party kind.

It models only the fields of a LeaderWorkerSet (leaderworkerset.x-k8s.io/v1) that a rollout needs: groups of a
leader and its workers, updated by partition.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.kinds.mixins import SingleControllerDefaults, SingleObjectDefaults

from gitops_rollout.api.impact import ComponentImpact, FieldChange, Impact, Verdict
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds, WorkloadKey
from gitops_rollout.kinds.guarantees import OrdinalScope
from gitops_rollout.kinds.observation.observer import (
    DesiredReplicas,
    PodMembership,
    PodQuery,
    WorkloadObserver,
)
from gitops_rollout.kinds.protocol import CheckResult, Kind
from gitops_rollout.kinds.rendering.injection import Injection
from gitops_rollout.kinds.rendering.metadata import publishable_metadata, with_labels
from gitops_rollout.kinds.revision.diff import diff_leaves
from gitops_rollout.kinds.validation.names import check_object_identity
from gitops_rollout.kinds.values import count_pod_gpus, problem, read_count, without
from gitops_rollout.semantics.canonical import canonicalize, forms_equal
from gitops_rollout.semantics.go_types import POD_TEMPLATE, core_types

LABELS = "leaderworkerset.sigs.k8s.io"
GROUP, NAME = "leaderworkerset.x-k8s.io", "LeaderWorkerSet"
PARTITION = ("rolloutStrategy", "rollingUpdateConfiguration", "partition")
TEMPLATES = {"leader": "leaderTemplate", "worker": "workerTemplate"}
CONTROLS = ("replicas", "rolloutStrategy", "startupPolicy")


class LeaderWorkerSetObserver:
    """Finds a LeaderWorkerSet's groups by the pod labels that its controller documents."""

    definition = f"leaderworkersets.{GROUP}"

    def door(self, pod: Object, published: Object) -> int | None:
        return None

    def lacks(self, ask: PodQuery) -> str:
        return ""

    def pods(self, name: str) -> Mapping[str, str]:
        return {f"{LABELS}/name": name}

    def member(self, pod: Object, published: Object) -> PodMembership | None:
        group = at(pod, "metadata", "labels", f"{LABELS}/group-index")
        return PodMembership("group", str(group)) if group is not None else None

    def asked(self, published: Object, live: Object) -> Mapping[str, DesiredReplicas]:
        groups = read_count(at(published, "spec", "replicas"), 1)
        return {"group": DesiredReplicas(groups, read_count(at(published, "spec", *PARTITION), 0))}

    def sizes(self, text: Object, published: Object) -> Mapping[str, int]:
        return {"group": read_count(at(text, "spec", "leaderWorkerTemplate", "size"), 1)}

    def serves_whole(self, published: Object) -> bool:
        return False

    def kept_for(self, live: Object) -> str:
        return ""

    def read(self, live: Object) -> Spec | None:
        return LEADER_WORKER_SET.check(live, "").spec

    def unsettled(self, live: Object) -> str:
        return ""

    def keeps_partitions(self, definition: Object, live: Object) -> bool:
        return True

    def versions(self, definition: Object) -> tuple[str, ...]:
        return ()

    def template(self, text: Object, pod: Object) -> Object:
        return mapping(at(text, "spec", "leaderWorkerTemplate", "workerTemplate"))


OBSERVED: WorkloadObserver = LeaderWorkerSetObserver()


@dataclass(frozen=True, slots=True)
class LeaderWorkerSetKind(SingleObjectDefaults, SingleControllerDefaults):
    kind: str = NAME
    short: str = "lws"
    api_versions: Sequence[str] = (f"{GROUP}/v1",)
    splits: bool = True
    filename: str = "leaderworkerset.yaml"
    parallel: None = None
    component_partitions: None = None
    observed: WorkloadObserver = OBSERVED

    def under(self, strategy: Strategy | None) -> Kind:
        return self

    def check(self, value: Object, default_namespace: str) -> CheckResult:
        problems = [*check_object_identity(value, "a LeaderWorkerSet", text(at(value, "metadata", "name")))]
        if not at(value, "spec", "leaderWorkerTemplate", "workerTemplate", "spec", "containers"):
            path = "spec.leaderWorkerTemplate.workerTemplate"
            problems.append(problem(path, "REQUIRED", "a group needs the template of its pods"))
        if problems:
            return CheckResult(None, tuple(problems))
        namespace = text(at(value, "metadata", "namespace")) or default_namespace
        key = WorkloadKey(namespace, NAME, text(at(value, "metadata", "name")))
        return CheckResult(Spec(key, self._text(value), self._controls(value)))

    @staticmethod
    def _text(value: Object) -> Object:
        top = {key: part for key, part in value.items() if key in ("apiVersion", "kind")}
        return {**top, "spec": without(mapping(value.get("spec")), CONTROLS)}

    @staticmethod
    def _controls(value: Object) -> Object:
        spec = mapping(value.get("spec"))
        written: Object = {name: spec[name] for name in CONTROLS if spec.get(name) is not None}
        controls: Object = {**written, "metadata": publishable_metadata(mapping(value.get("metadata")))}
        return {name: part for name, part in controls.items() if part}

    def check_update(self, text: Object, controls: Object, new: Spec) -> tuple[Problem, ...]:
        return ()

    def canonical(self, text: Object) -> Json:
        rest = without(mapping(at(text, "spec", "leaderWorkerTemplate")), (*TEMPLATES.values(),))
        return [*self.components(text).values(), rest]

    def components(self, text: Object) -> Mapping[str, Json]:
        written = mapping(at(text, "spec", "leaderWorkerTemplate"))
        templates = {name: written.get(field) for name, field in TEMPLATES.items() if written.get(field)}
        return {
            name: canonicalize(template, POD_TEMPLATE, core_types()).form
            for name, template in templates.items()
        }

    def counts(self, controls: Object) -> Thresholds:
        return {WHOLE: read_count(controls.get("replicas"), 1)}

    def floors(self, controls: Object) -> Thresholds:
        return {WHOLE: read_count(at(controls, *PARTITION), 0)}

    def hold_loosening(self, old: Object, new: Object) -> Object:
        return new

    def reach(self, controls: Object) -> Mapping[str, OrdinalScope]:
        return {WHOLE: OrdinalScope()}

    def without_replicas(self, controls: Object) -> Object:
        return without(controls, ("replicas",))

    def written_counts(self, controls: Object) -> Thresholds:
        return self.counts(controls) if "replicas" in controls else {}

    def with_counts(self, controls: Object, counts: Thresholds) -> Object:
        return {**controls, "replicas": counts[WHOLE]} if WHOLE in counts else controls

    def without_counts(self, controls: Object, components: Collection[str]) -> Object:
        return self.without_replicas(controls) if WHOLE in components else controls

    def render(
        self, text: Object, controls: Object, injection: Injection, partition: Thresholds | None
    ) -> Object:
        spec = {**mapping(text.get("spec")), **without(controls, ("metadata",))}
        template = mapping(spec.get("leaderWorkerTemplate"))
        labels = injection.labels.get(WHOLE, {})
        pods: Object = {
            field: {**pod_template, "metadata": with_labels(pod_template.get("metadata"), labels)}
            for field in TEMPLATES.values()
            if labels and (pod_template := mapping(template.get(field)))
        }
        spec["leaderWorkerTemplate"] = {**template, **pods}
        if partition is not None:
            spec["rolloutStrategy"] = {"rollingUpdateConfiguration": {"partition": partition[WHOLE]}}
        metadata: Object = {"metadata": controls["metadata"]} if "metadata" in controls else {}
        return {**text, **metadata, "spec": spec}

    def read_partition(self, published: Object, controls: Object) -> Thresholds:
        return {WHOLE: read_count(at(published, "spec", *PARTITION), 0)}

    def footprint(self, spec: Spec, verdict: Verdict) -> tuple[ComponentImpact, ...]:
        template = mapping(at(spec.text, "spec", "leaderWorkerTemplate"))
        size, groups = read_count(template.get("size"), 1), self.counts(spec.controls)[WHOLE]
        devices = count_pod_gpus(template.get("workerTemplate")) * size
        return (ComponentImpact("group", verdict, groups * size, groups * devices),)

    def impact(self, old: Spec, new: Spec) -> Impact:
        if not forms_equal(self.canonical(old.text), self.canonical(new.text)):
            changes = tuple(diff_leaves(old.text.get("spec"), new.text.get("spec"), ""))
            return Impact(Verdict.RESTART, self.footprint(new, Verdict.RESTART), changes)
        scaled = tuple(
            FieldChange("replicas", before, after)
            for before, after in [(self.counts(spec.controls)[WHOLE] for spec in (old, new))]
            if before != after
        )
        if scaled:
            return Impact(Verdict.SCALE_ONLY, (), scaled)
        equal = forms_equal(old.controls, new.controls)
        return Impact(Verdict.NO_CHANGE if equal else Verdict.CONTROL_ONLY)


LEADER_WORKER_SET: Kind = LeaderWorkerSetKind()
