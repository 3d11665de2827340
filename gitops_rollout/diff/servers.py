"""Compare model servers that no policy governs, as Flux, Argo CD or kubectl will update them.

The same name may occur in several environments, so objects are compared within their `Site`. No I/O.
"""

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from gitops_rollout.api.config_maps import GENERATOR_SUFFIX
from gitops_rollout.api.impact import FieldChange, Impact, Verdict
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.diff.objects import Action, ObjectChange, _changed_fields, _hidden, _shapes_pods
from gitops_rollout.diff.workloads import WorkloadComparison
from gitops_rollout.kinds.accelerators import CLAIM_FIELDS, count_claimed_devices
from gitops_rollout.kinds.chart_labels import version_labels
from gitops_rollout.kinds.config_map_diff import compare_specs
from gitops_rollout.kinds.deployment import manifest
from gitops_rollout.kinds.own_counts import _separate_scaling
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.kinds.revision.references import find_references
from gitops_rollout.kinds.values import count_pod_gpus, read_count
from gitops_rollout.source.model_servers import find_server
from gitops_rollout.source.parsed_source import ObjectKey

DEPLOYING_KINDS = ("Application", "ApplicationSet", "HelmRelease", "Kustomization", "ResourceSet")
_CONFIG_KINDS = ("ConfigMap", "Secret")
_MAY_FILL_SECRET = re.compile(
    r"values|parameters|patch|substitute|postRenderers|generators|env|resources", re.IGNORECASE
)
_HARMLESS_VALUE = re.compile(r"/(image|tag|version|repository|replicas|replicaCount)$")


@dataclass(frozen=True, slots=True)
class Site:
    """The objects of one folder or release."""

    identity: tuple[str, ...]
    """Equal on both sides of a comparison, unless it was moved or renamed."""
    title: str
    objects: Mapping[ObjectKey, Object]
    environment: str = ""
    destination: str = ""
    """The cluster, if its sync object names one."""
    is_assumed: bool = False
    """Whether the repository has sync objects, but none that leads here."""


class _Placed(NamedTuple):
    site: Site
    key: ObjectKey

    @property
    def value(self) -> Object:
        return self.site.objects[self.key]

    @property
    def stem(self) -> ObjectKey:
        """Its key without the hash that kustomize's generators append."""
        is_config = self.key.kind in _CONFIG_KINDS
        return replace(self.key, name=GENERATOR_SUFFIX.sub("", self.key.name)) if is_config else self.key


@dataclass(slots=True)
class SiteChanges:
    workloads: list[WorkloadComparison] = field(default_factory=list)
    objects: list[ObjectChange] = field(default_factory=list)
    errors: list[Problem] = field(default_factory=list)


def compare_sites(
    before: Sequence[Site], after: Sequence[Site], kinds: Mapping[tuple[str, str], Kind]
) -> SiteChanges:
    result = SiteChanges()
    servers = []
    edited_configs = []
    for old, new in _pair_objects(before, after):
        present = [side for side in (new, old) if side]
        key = present[0].key
        kind = kinds.get((key.group, key.kind))
        if kind and (not kind.needs_opt_in or any(find_server(key, side.value) for side in present)):
            servers.append((kind, old, new))
        elif change := _compare_object(old, new, present[0]):
            result.objects.append(change)
            if old and new and old.key == key and key.kind in _CONFIG_KINDS:
                edited_configs += [new] if any(map(_is_data, change.fields)) else []
    for kind, old, new in servers:
        was, now = (side and _read_spec(kind, side, result.errors) for side in (old, new))
        placed, spec = new or old, now or was
        if placed is None or spec is None or (old and not was) or (new and not now):
            continue
        if was and now:
            impact = _predict_update(kind, was, now, placed, edited_configs)
        else:
            verdict = Verdict.NEW if now else Verdict.DELETED
            impact = Impact(verdict, kind.footprint(spec, verdict))
        impact = replace(impact, notes=tuple(_list_notes(impact.verdict, spec, placed, old)))
        result.workloads.append(WorkloadComparison(spec.key, impact, was, now, placed.site.title))
    return result


def _pair_objects(
    before: Sequence[Site], after: Sequence[Site]
) -> Iterator[tuple[_Placed | None, _Placed | None]]:
    """Pair the objects within each site, and then those that have moved to another one."""
    old, new = (
        {(site.identity, key): _Placed(site, key) for site in side for key in sorted(site.objects)}
        for side in (before, after)
    )
    gone = [placed for place, placed in old.items() if place not in new]
    for place, placed in new.items():
        if place in old:
            yield old[place], placed
            continue
        origins = [other for other in gone if other.stem == placed.stem and _may_share_cluster(other, placed)]
        origins.sort(key=lambda other: (other.site.identity != place[0], other.value != placed.value))
        if origins:
            gone.remove(origins[0])
        yield next(iter(origins), None), placed
    yield from ((placed, None) for placed in gone)


def _may_share_cluster(first: _Placed, second: _Placed) -> bool:
    one, other = first.site, second.site
    # An unknown environment may be any, and `prod` is `production`.
    short, long = sorted((one.environment, other.environment), key=len)
    is_alike = not short or (long.startswith(short) and long.isalpha()) or short == long
    has_one_cluster = len({one.destination, other.destination} - {""}) < 2
    return one.identity == other.identity or (is_alike and has_one_cluster)


def _compare_object(old: _Placed | None, new: _Placed | None, placed: _Placed) -> ObjectChange | None:
    key = placed.key
    if old is None or new is None:
        return ObjectChange(key, Action.ADDED if new else Action.REMOVED, site=placed.site.title)
    fields = _changed_fields(key, old.value, new.value) if old.value != new.value else ()
    if not fields:
        return None
    change = ObjectChange(key, Action.CHANGED, fields, site=placed.site.title, values=(old.value, new.value))
    if _shapes_pods(change, old.value, new.value):
        return replace(change, note="its pods may restart", may_restart=True)
    return hide_chart_values(change)


def hide_chart_values(change: ObjectChange) -> ObjectChange:
    """A chart or a patch may put any value into a Secret, whatever its name."""
    if change.key.kind not in DEPLOYING_KINDS:
        return change
    fields = []
    for edit in change.fields:
        is_scalar = not any(isinstance(side, dict | list) for side in (edit.old, edit.new))
        is_shown = is_scalar and (_HARMLESS_VALUE.search(edit.path) or not _MAY_FILL_SECRET.search(edit.path))
        fields.append(edit if is_shown else FieldChange(edit.path, _hidden(edit.old), _hidden(edit.new)))
    return replace(change, fields=tuple(fields), values=None)


def _is_data(change: FieldChange) -> bool:
    return change.path.startswith(("data", "binaryData", "stringData"))


def _read_spec(kind: Kind, placed: _Placed, errors: list[Problem]) -> Spec | None:
    key, value = placed.key, placed.value
    claims = {
        (other.kind, other.name): count_claimed_devices(claim)
        for other, claim in placed.site.objects.items()
        if other.namespace == key.namespace and other.kind in CLAIM_FIELDS
    }
    if kind.kind == manifest.KIND:  # not validated: it may hold variables, and we do not publish it
        workload = WorkloadKey(key.namespace, key.kind, key.name)
        return Spec(workload, manifest.source_text(value), manifest.controls_of(value), claims=claims)
    checked = kind.check(value, key.namespace)
    errors += [problem.within(placed.site.title, 0) for problem in checked.problems]
    return checked.spec and replace(checked.spec, claims=claims)


def _predict_update(kind: Kind, old: Spec, new: Spec, placed: _Placed, configs: Sequence[_Placed]) -> Impact:
    impact = compare_specs(kind, old, new)
    causes = [*_compare_version_labels(kind, old, new)]
    warnings = [*impact.warnings]
    used = set(find_references(new.text))
    for config in configs:
        key = config.key
        is_own = config.site is placed.site or (
            key not in placed.site.objects and _may_share_cluster(config, placed)
        )
        if not is_own or key.namespace != new.key.namespace or (key.kind, key.name) not in used:
            continue
        if _is_reloaded(placed.value, key):
            causes.append(FieldChange(f"{key.kind}[{key.name}]", "…", "…", "Reloader restarts the pods"))
        elif not impact.restarts:
            message = (
                f"{key.kind} {key.name} changes, which restarts no pod. Each pod gets the new content when "
                "it next starts, or earlier if it reads a mounted file again"
            )
            warnings.append(Problem(code="UNGATED_CONFIG", message=message))
    if any(change.path.startswith("selector") for change in impact.changes):
        message = "Kubernetes refuses a new selector, so the Deployment has to be deleted and created again"
        warnings.append(Problem(code="IMMUTABLE", message=message))
    if causes and not impact.restarts:
        impact = replace(impact, verdict=Verdict.RESTART, components=kind.footprint(new, Verdict.RESTART))
    impact = _separate_scaling(kind, old, new, impact)
    return replace(impact, changes=(*impact.changes, *causes), warnings=tuple(warnings))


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


def _is_reloaded(workload: Object, config: ObjectKey) -> bool:
    annotations = mapping(at(workload, "metadata", "annotations"))
    prefix = f"{config.kind.lower()}.reloader.stakater.com"
    switches = (annotations.get(name) for name in ("reloader.stakater.com/auto", f"{prefix}/auto"))
    return "true" in switches or config.name in re.split(r", *", text(annotations.get(f"{prefix}/reload")))


def _list_notes(verdict: Verdict, spec: Spec, placed: _Placed, old: _Placed | None) -> Iterator[Problem]:
    messages = []
    if verdict is Verdict.RESTART and spec.key.kind == manifest.KIND:
        messages.append(_describe_update(spec))
    if (
        verdict is Verdict.SCALE_ONLY
        and spec.key.kind == manifest.KIND
        and spec.controls.get("replicas") == 0
    ):
        messages.append("No pod remains, so its requests fail.")
    if verdict is Verdict.DELETED:
        messages.append("Its pods stop if the tool that applies it prunes; otherwise they keep running.")
    if old and old.site.identity != placed.site.identity:
        messages.append(f"It moves here from {old.site.title}. If that prunes it first, its pods restart.")
    if verdict not in (Verdict.NO_CHANGE, Verdict.CONTROL_ONLY):
        if spec.key.kind == manifest.KIND and not isinstance(spec.controls.get("replicas"), int):
            messages.append("Git does not state its replica count, so one replica is counted.")
        if placed.site.is_assumed:
            messages.append("No sync object is known to deploy it, so it is compared as it is written.")
    return (Problem(code="OWN_UPDATE", message=message) for message in messages)


def _describe_update(spec: Spec) -> str:
    """Describe how the Deployment controller replaces the pods."""
    replicas = read_count(spec.controls.get("replicas"), 1)
    if spec.controls.get("paused"):
        return "It is paused, so its pods are replaced once it is resumed."
    if not replicas:
        return "Git states zero replicas. Pods that an autoscaler or a person has started are replaced."
    outage = "requests fail until a new pod has loaded the model"
    if at(spec.controls, "strategy", "type") == "Recreate":
        return f"Recreate: all pods stop first, so {outage}."
    limits = at(spec.controls, "strategy", "rollingUpdate")
    surge = min(replicas, math.ceil(_scale(at(limits, "maxSurge"), replicas)))
    down = min(replicas, math.floor(_scale(at(limits, "maxUnavailable"), replicas)) or int(not surge))
    gpus = surge * count_pod_gpus(manifest.template_of(spec.text), spec.claims)
    extra = plural(surge, "extra pod") + (f" with {plural(gpus, 'GPU')}" if gpus else "")
    sentence = f"Rolling update: up to {extra}, and up to {down} of {replicas} unavailable"
    if down == replicas:
        return f"{sentence}, so {outage}."
    return f"{sentence}. Without free GPUs, it cannot start." if gpus and not down else f"{sentence}."


def _scale(limit: Json, replicas: int) -> float:
    percentage = re.fullmatch(r"(\d{1,9})%", text(limit))
    if percentage is None and isinstance(limit, int):
        return max(limit, 0)
    return replicas * (int(percentage[1]) if percentage else 25) / 100
