"""Predict how its own controller updates one model server that has no policy. No I/O.

A kind that we can roll out is compared by its own rules, and any other by its `PodSet`s.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from gitops_rollout.api.impact import ComponentImpact, FieldChange, Impact, Verdict
from gitops_rollout.api.json_values import Object, at, mapping, text, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import DeviceClaims, Spec, WorkloadKey
from gitops_rollout.preview.diff.objects import list_changed_fields
from gitops_rollout.preview.diff.without_policy.pod_sets import (
    POD_FIELD,
    Downtime,
    PodSet,
    describe_update,
    is_stopped,
    list_field_names,
    list_pod_sets,
)
from gitops_rollout.preview.diff.without_policy.related_objects import find_autoscaler_minimum
from gitops_rollout.preview.diff.without_policy.request_paths import RequestPath, find_breaks
from gitops_rollout.preview.diff.workloads import WorkloadComparison, added_problems
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.workloads.accelerators import CLAIM_FIELDS, count_claimed_devices
from gitops_rollout.workloads.chart_labels import version_labels
from gitops_rollout.workloads.config_map_diff import compare_specs
from gitops_rollout.workloads.deployment import manifest
from gitops_rollout.workloads.own_counts import separate_scaling
from gitops_rollout.workloads.protocol import Kind


@dataclass(frozen=True)
class ServerVersion:
    """A model server on one side of a comparison."""

    key: ObjectKey
    written: Object
    neighbours: Mapping[ObjectKey, Object]
    """The objects that may be in its cluster."""
    runtimes: Sequence[Object]
    edited_configs: Sequence[tuple[str, str]]
    """The kind and name of each object that it uses, and that has new content."""

    @cached_property
    def minimum(self) -> int | None:
        """Its autoscaler's lowest count, if Git states no other."""
        is_stated = at(self.written, "spec", "replicas") is not None
        return None if is_stated else find_autoscaler_minimum(self.key, self.neighbours)

    @cached_property
    def value(self) -> Object:
        return with_at(self.written, ("spec", "replicas"), self.minimum) if self.minimum else self.written

    @cached_property
    def claims(self) -> DeviceClaims:
        return {
            (other.kind, other.name): count_claimed_devices(claim)
            for other, claim in self.neighbours.items()
            if other.namespace == self.key.namespace and other.kind in CLAIM_FIELDS
        }

    @cached_property
    def volume_claims(self) -> dict[str, Object]:
        return {
            other.name: claim
            for other, claim in self.neighbours.items()
            if (other.namespace, other.kind) == (self.key.namespace, "PersistentVolumeClaim")
        }

    @cached_property
    def path(self) -> RequestPath:
        return RequestPath(self.key.namespace, self.written, self.neighbours)

    @cached_property
    def parts(self) -> list[PodSet]:
        return list_pod_sets(self.key, self.value, self.runtimes, self.claims)

    def read_spec(self, kind: Kind | None) -> tuple[Spec, Sequence[Problem]]:
        """Return the whole manifest as the spec if the kind is not ours, or refuses it."""
        key = WorkloadKey(self.key.namespace, self.key.kind, self.key.name)
        if kind is None:
            return Spec(key, self.value, {}), ()
        if kind.kind == manifest.KIND:  # not validated: it may hold variables, and we do not publish it
            controls = manifest.controls_of(self.value)
            return Spec(key, manifest.source_text(self.value), controls, claims=self.claims), ()
        checked = kind.check(self.value, key.namespace)
        if checked.spec is None:
            return Spec(key, self.value, {}), checked.problems
        return replace(checked.spec, claims=self.claims), ()

    def count(self, kind: Kind | None, verdict: Verdict) -> Sequence[ComponentImpact]:
        if kind:
            return kind.footprint(self.read_spec(kind)[0], verdict)
        return [part.count(verdict, part.replicas) for part in self.parts]


def compare_server(
    kind: Kind | None, old: ServerVersion, new: ServerVersion
) -> tuple[WorkloadComparison, Sequence[Problem]]:
    """Return the comparison, and the problems that only the new version has."""
    was, old_problems = old.read_spec(kind)
    now, problems = new.read_spec(kind)
    kind = None if old_problems or problems else kind
    impact = _compare_specs(kind, was, now) if kind else _compare_parts(old, new)
    workload = WorkloadComparison(now.key, _add_configs(impact, kind, new), was, now)
    workload = note_breaks(_describe_downtime(workload, kind, old, new), old.path, new.path)
    return workload, added_problems(old_problems, problems)


def note_breaks(workload: WorkloadComparison, old: RequestPath, new: RequestPath) -> WorkloadComparison:
    """Warn of the links between the clients and a server that a change breaks."""
    if not (breaks := find_breaks(old, new)):
        return workload
    warnings = (Problem(code="PATH_BROKEN", message=f"requests may fail: {each}") for each in breaks)
    return replace(
        workload,
        impact=replace(workload.impact, warnings=(*workload.impact.warnings, *warnings)),
        downtime=max(workload.downtime, Downtime.UNKNOWN),
        is_cut_off=True,
    )


def describe_lone_server(
    kind: Kind | None, server: ServerVersion, verdict: Verdict
) -> tuple[WorkloadComparison, Sequence[Problem]]:
    """Describe a server that is NEW or DELETED. Only a new one has problems."""
    spec, problems = server.read_spec(kind)
    components = server.count(None if problems else kind, verdict)
    impact = Impact(verdict, tuple(components), notes=(*_note_count(server),))
    if verdict is Verdict.NEW:
        return WorkloadComparison(spec.key, impact, None, spec), problems
    return WorkloadComparison(spec.key, impact, spec, None), ()


def create_note(message: str) -> Problem:
    return Problem(code="OWN_UPDATE", message=message)


def _compare_specs(kind: Kind, old: Spec, new: Spec) -> Impact:
    impact = compare_specs(kind, old, new)
    if any(change.path.startswith("selector") for change in impact.changes):
        message = "Kubernetes refuses a new selector, so the Deployment has to be deleted and created again"
        impact = replace(impact, warnings=(*impact.warnings, Problem(code="IMMUTABLE", message=message)))
    labels = [*_compare_version_labels(kind, old, new)]
    if labels and not impact.restarts:
        impact = replace(impact, verdict=Verdict.RESTART, components=kind.footprint(new, Verdict.RESTART))
    return replace(separate_scaling(kind, old, new, impact), changes=(*impact.changes, *labels))


def _compare_version_labels(kind: Kind, old: Spec, new: Spec) -> Iterator[FieldChange]:
    """A pass holds these labels back, but Helm does not."""
    earlier = kind.pod_templates(old.text)
    for component, template in kind.pod_templates(new.text).items():
        was, now = (
            version_labels(mapping(at(side, "metadata", "labels")))
            for side in (earlier.get(component, template), template)
        )
        for label in sorted(was.keys() | now.keys()):
            if was.get(label) != now.get(label):
                yield FieldChange(f"{component}/metadata/labels[{label}]", was.get(label), now.get(label))


def _compare_parts(old: ServerVersion, new: ServerVersion) -> Impact:
    before, after = ({part.name: part for part in side.parts} for side in (old, new))
    components = []
    for name, part in (before | after).items():
        if name not in before or name not in after:
            components.append(part.count(Verdict.TOPOLOGY, part.replicas))
            continue
        was = before[name]
        kept = min(was.replicas, part.replicas)
        if list_changed_fields(new.key, {"shape": was.shape}, {"shape": part.shape}):
            components.append(part.count(Verdict.RESTART, kept))
        elif part.partition < min(kept, was.partition):
            components.append(part.count(Verdict.RESTART, min(kept, was.partition) - part.partition))
        if added := part.replicas - was.replicas:
            components.append((part if added > 0 else was).count(Verdict.SCALE_ONLY, added))
    changes = list_changed_fields(new.key, *map(_with_runtimes, (old, new)))
    verdicts = [
        Verdict.CONTROL_ONLY if changes else Verdict.NO_CHANGE,
        *(part.verdict for part in components),
    ]
    return Impact(max(verdicts, key=list(Verdict).index), tuple(components), changes)


def _with_runtimes(server: ServerVersion) -> Object:
    value = dict(server.value)
    for runtime in server.runtimes:
        value[f"{runtime['kind']}[{at(runtime, 'metadata', 'name')}]"] = runtime.get("spec")
    return value


def _add_configs(impact: Impact, kind: Kind | None, server: ServerVersion) -> Impact:
    causes, warnings = [], []
    for config_kind, name in server.edited_configs:
        if config_kind not in ("ConfigMap", "Secret"):
            continue
        if _is_reloaded(server.value, config_kind, name):
            causes.append(FieldChange(f"{config_kind}[{name}]", "…", "…", "Reloader restarts the pods"))
        else:
            message = (
                f"{config_kind} {name} changes, which restarts no pod. Each pod gets the new content when "
                "it next starts, or earlier if it reads a mounted file again"
            )
            warnings.append(Problem(code="UNGATED_CONFIG", message=message))
    if causes and not impact.restarts:
        impact = replace(impact, verdict=Verdict.RESTART, components=(*server.count(kind, Verdict.RESTART),))
    if not impact.restarts:
        impact = replace(impact, warnings=(*impact.warnings, *warnings))
    return replace(impact, changes=(*impact.changes, *causes))


def _is_reloaded(workload: Object, config_kind: str, name: str) -> bool:
    # Reloader also reads the annotations of the pod template.
    annotations = mapping(at(workload, "spec", "template", "metadata", "annotations")) | mapping(
        at(workload, "metadata", "annotations")
    )
    prefix = f"{config_kind.lower()}.reloader.stakater.com"
    switches = (annotations.get(switch) for switch in ("reloader.stakater.com/auto", f"{prefix}/auto"))
    return "true" in switches or name in re.split(r", *", text(annotations.get(f"{prefix}/reload")))


def _describe_downtime(
    workload: WorkloadComparison, kind: Kind | None, old: ServerVersion, new: ServerVersion
) -> WorkloadComparison:
    impact = workload.impact
    if impact.verdict in (Verdict.NO_CHANGE, Verdict.CONTROL_ONLY):
        return workload
    was_running, is_running = (any(part.replicas for part in side.parts) for side in (old, new))
    is_certain = True
    downtime = Downtime.UNKNOWN
    messages = []
    if (was_running and not is_running) or is_stopped(
        old.count(kind, Verdict.NEW), new.count(kind, Verdict.NEW)
    ):
        downtime = Downtime.STOPPED
        messages = ["No pod remains, so its requests fail."]
    elif is_running and not was_running:
        scaled = tuple(part for part in impact.components if part.verdict is Verdict.SCALE_ONLY)
        impact = replace(impact, verdict=Verdict.SCALE_ONLY, components=scaled)
    elif impact.restarts and not is_running:
        is_certain = False
        messages = ["Git states zero replicas. Pods that an autoscaler or a person has started are replaced."]
    elif impact.restarts and at(new.value, "spec", "paused"):
        is_certain = False
        messages = ["It is paused, so its pods are replaced once it is resumed."]
    elif impact.restarts:
        # Under an unknown operator, only a field's name shows that it shapes the pods.
        names = (name for change in impact.changes for name in list_field_names(change.path))
        is_certain = (
            bool(kind) or all(part.pods for part in new.parts) or any(map(POD_FIELD.fullmatch, names))
        )
        restarted = {part.name for part in impact.components if part.verdict is not Verdict.SCALE_ONLY}
        parts = [part for part in new.parts if part.name in restarted and part.replicas]
        updates = [describe_update(part, new.volume_claims) for part in parts]
        downtime = max((each for each, _ in updates), default=Downtime.UNKNOWN)
        for part, (_, sentence) in zip(parts, updates, strict=True):
            if sentence:
                messages.append(f"{part.name}: {sentence}" if len(new.parts) > 1 else sentence)
        if downtime < Downtime.UNKNOWN and not _keeps_old_pods(old, new):
            downtime = Downtime.UNKNOWN
            messages.append(
                "With the new selector or port, the old pods get no requests while new ones load."
            )
    notes = (*map(create_note, messages), *_note_count(new))
    return replace(workload, impact=replace(impact, notes=notes), downtime=downtime, is_certain=is_certain)


def _keeps_old_pods(old: ServerVersion, new: ServerVersion) -> bool:
    """Return whether the old pods still get requests once the other objects have changed."""
    meanwhile = replace(new.path, server=old.written)
    has_same_selector = at(old.written, "spec", "selector") == at(new.written, "spec", "selector")
    is_selected = old.path.backends.keys() <= meanwhile.backends.keys()
    return has_same_selector and is_selected and not find_breaks(old.path, meanwhile)


def _note_count(server: ServerVersion) -> Iterator[Problem]:
    if server.minimum:
        yield create_note("An autoscaler sets its replica count, so the minimum is counted.")
    elif server.key.kind == manifest.KIND and not isinstance(at(server.value, "spec", "replicas"), int):
        yield create_note("Git does not state its replica count, so one replica is counted.")
