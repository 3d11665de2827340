"""An example of a third workload kind: LeaderWorkerSet, whose groups are updated by partition.

`python tests/workloads/leader_worker_set.py ARGUMENTS` is gitops-rollout with this kind added. It implements
the core, steps and metrics, so policies with routes, Parallel or autoscaling are refused. It validates only
the fields that a rollout needs, and has not been run against the real controller.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.__main__ import main
from gitops_rollout.api.impact import ComponentImpact, FieldChange, Impact, Verdict
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.metrics.engines import infer_engine
from gitops_rollout.api.metrics.pod_selectors import Exporter, name_pattern
from gitops_rollout.api.semantics.canonical import canonicalize, forms_equal
from gitops_rollout.api.semantics.go_types import POD_TEMPLATE, core_types
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds, WorkloadKey
from gitops_rollout.workloads.changes.diff import diff_leaves
from gitops_rollout.workloads.guarantees import OrdinalScope
from gitops_rollout.workloads.observation.observer import (
    DesiredReplicas,
    PodMembership,
    WorkloadObserver,
)
from gitops_rollout.workloads.protocol import CheckResult, Kind
from gitops_rollout.workloads.registry import register_kind
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.rendering.metadata import publishable_metadata, with_labels
from gitops_rollout.workloads.validation.names import check_object_identity
from gitops_rollout.workloads.values import count_pod_gpus, problem, read_count, without

LABELS = "leaderworkerset.sigs.k8s.io"
GROUP, NAME = "leaderworkerset.x-k8s.io", "LeaderWorkerSet"
PARTITION = ("rolloutStrategy", "rollingUpdateConfiguration", "partition")
TEMPLATES = ("leaderTemplate", "workerTemplate")
COMPONENT = "group"
CONTROLS = ("replicas", "rolloutStrategy", "startupPolicy")


class LeaderWorkerSetObserver(WorkloadObserver):
    """Finds a LeaderWorkerSet's groups by the pod labels that its controller documents."""

    definition = f"leaderworkersets.{GROUP}"

    def pods(self, name: str) -> Mapping[str, str]:
        return {f"{LABELS}/name": name}

    def member(self, pod: Object, published: Object) -> PodMembership | None:
        group = text(at(pod, "metadata", "labels", f"{LABELS}/group-index"))
        return PodMembership(COMPONENT, group, int(group)) if group.isdecimal() else None

    def desired_replicas(self, published: Object, live: Object) -> Mapping[str, DesiredReplicas]:
        groups = read_count(at(published, "spec", "replicas"), 1)
        return {
            COMPONENT: DesiredReplicas(groups, min(groups, read_count(at(published, "spec", *PARTITION), 0)))
        }

    def pods_per_replica(self, text: Object, published: Object) -> Mapping[str, int]:
        return {COMPONENT: read_count(at(text, "spec", "leaderWorkerTemplate", "size"), 1)}

    def replica_spans_components(self, published: Object) -> bool:
        return True

    def read(self, live: Object) -> Spec | None:
        return LEADER_WORKER_SET.check(live, "").spec

    def describe_update(self, live: Object) -> str:
        groups, updated = (
            read_count(at(live, "status", name), 0) for name in ("replicas", "updatedReplicas")
        )
        return "" if updated == groups else f"{updated} of its {groups} groups are updated"

    def template(self, text: Object, pod: Object) -> Object:
        group = mapping(at(text, "spec", "leaderWorkerTemplate"))
        is_leader = at(pod, "metadata", "labels", f"{LABELS}/worker-index") == "0"
        return mapping((is_leader and group.get("leaderTemplate")) or group.get("workerTemplate"))


OBSERVED: WorkloadObserver = LeaderWorkerSetObserver()


@dataclass(frozen=True, slots=True)
class LeaderWorkerSetKind(Kind):
    kind: str = NAME
    short: str = "lws"
    api_versions: Sequence[str] = (f"{GROUP}/v1",)
    splits: bool = True
    observed: WorkloadObserver = OBSERVED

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

    def canonical(self, text: Object) -> Json:
        spec = mapping(text.get("spec"))
        group = {
            name: canonicalize(part, POD_TEMPLATE, core_types()).form if name in TEMPLATES else part
            for name, part in mapping(spec.get("leaderWorkerTemplate")).items()
        }
        return {**spec, "leaderWorkerTemplate": group}

    def components(self, text: Object) -> Mapping[str, Json]:
        return {COMPONENT: self.canonical(text)}

    def exporters(self, text: Object, name: str) -> Iterator[tuple[str, Exporter]]:
        # Only leaders serve requests, and they are named NAME-GROUP.
        yield COMPONENT, Exporter(f"{name_pattern(name)}-[0-9]+", infer_engine(text))

    def counts(self, controls: Object) -> Thresholds:
        return {WHOLE: read_count(controls.get("replicas"), 1)}

    def floors(self, controls: Object) -> Thresholds:
        return {WHOLE: read_count(at(controls, *PARTITION), 0)}

    def ordinal_scopes(self, controls: Object) -> Mapping[str, OrdinalScope]:
        return {WHOLE: OrdinalScope()}

    def render(
        self, text: Object, controls: Object, injection: Injection, partition: Thresholds | None
    ) -> Object:
        spec = {**mapping(text.get("spec")), **without(controls, ("metadata",))}
        template = mapping(spec.get("leaderWorkerTemplate"))
        labels = injection.labels_for(COMPONENT)
        pods: Object = {
            field: {**pod_template, "metadata": with_labels(pod_template.get("metadata"), labels)}
            for field in TEMPLATES
            if labels and (pod_template := mapping(template.get(field)))
        }
        spec["leaderWorkerTemplate"] = {**template, **pods}
        if partition is not None:
            strategy = mapping(spec.get("rolloutStrategy"))
            rolling = {**mapping(strategy.get("rollingUpdateConfiguration")), "partition": partition[WHOLE]}
            spec["rolloutStrategy"] = {**strategy, "rollingUpdateConfiguration": rolling}
        metadata: Object = {"metadata": controls["metadata"]} if "metadata" in controls else {}
        return {**text, **metadata, "spec": spec}

    def read_partition(self, published: Object, controls: Object) -> Thresholds:
        return {WHOLE: read_count(at(published, "spec", *PARTITION), 0)}

    def footprint(self, spec: Spec, verdict: Verdict) -> tuple[ComponentImpact, ...]:
        template = mapping(at(spec.text, "spec", "leaderWorkerTemplate"))
        size, groups = read_count(template.get("size"), 1), self.counts(spec.controls)[WHOLE]
        devices = count_pod_gpus(template.get("workerTemplate")) * size
        return (ComponentImpact(COMPONENT, verdict, groups * size, groups * devices),)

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

if __name__ == "__main__":
    register_kind(LEADER_WORKER_SET)
    main()
