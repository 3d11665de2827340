"""Compare the replicas of two revisions: their counts, and their size in pods, GPUs and parallelism."""

import hashlib
import re
from collections import Counter
from dataclasses import replace
from fractions import Fraction
from math import ceil

from gitops_rollout.api.json_values import Json, Object, at, sequence
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds
from gitops_rollout.workloads.accelerators import accelerators_by_resource, count_accelerators
from gitops_rollout.workloads.own_counts import list_counts
from gitops_rollout.workloads.pod_sets import PodSet, list_pod_sets
from gitops_rollout.workloads.protocol import DEFAULT_REPLICAS, Kind
from gitops_rollout.workloads.worker_counts import has_no_workers

_PARALLELISM = re.compile(
    r"(?<![\w-])--?(?:(t|p|d|e)p(?:[-_]size)?|(t|p|d|e)[a-z]+[-_]parallel[-_]size)[= ]+(\d+)"
)
_NODE_FIELDS = ("nodeSelector", "affinity")


def measure_replicas(spec: Spec) -> Object:
    """Return a comparable size of each component. A single pod without a GPU, such as a router, has none."""
    sizes: dict[str, list[Json]] = {}
    for pods in list_pod_sets(replace(spec, controls={})):
        gpus = count_accelerators(pods.template, spec.claims)
        resources: Json = [*sorted(+accelerators_by_resource(pods.template))]
        sizes.setdefault(pods.name, []).append([pods.count, gpus, resources, _read_parallelism(pods)])
    return {name: size for name, size in sizes.items() if size != [[1, 0, [], {}]]}


def _read_parallelism(pods: PodSet) -> Object:
    words = (
        str(word)
        for container in sequence(pods.spec.get("containers"))
        for word in (*sequence(at(container, "command")), *sequence(at(container, "args")))
    )
    flags = _PARALLELISM.findall(" ".join(words))
    return {short or long: degree for short, long, degree in flags if degree != "1"}


def digest_size(size: Object) -> str:
    return hashlib.sha256(canonical_bytes(size)).hexdigest()[:10]


def compare_gpus(old: Spec, new: Spec, name: str) -> Fraction:
    """Return how many old replicas have the GPUs of a new one; 1 if either has none."""
    before, after = (_count_replica_gpus(spec)[name] for spec in (old, new))
    return Fraction(after, before) if before and after else Fraction(1)


def compare_smaller_workers(kind: Kind, old: Spec, new: Spec) -> dict[str, Fraction]:
    """Return `compare_gpus` for the workers that lose GPUs. A renamed one replaces those of its role."""
    before = _count_replica_gpus(old)
    after = _count_replica_gpus(new)
    by_role = {role: before[name] for name, role in kind.roles(old.text).items()}
    ratios = {}
    for name, role in kind.roles(new.text).items():
        gpus = before.get(name, by_role.get(role, 0))
        if 0 < after[name] < gpus:
            ratios[name] = Fraction(after[name], gpus)
    return ratios


def scale_count(kept: int, written: int, count: int, gpu_ratio: Fraction) -> int:
    """Scale `kept` as the source has scaled `written` to `count`, but not below the GPUs of `count`."""
    scaled = ceil(Fraction(kept * count, written)) if written else kept
    return max(scaled, min(kept, ceil(count * gpu_ratio)))


def scale_same_size(kept: int, written: int, count: int) -> int:
    """Scale like `scale_count`, except that taking a decrease back adds no replica."""
    if written <= min(kept, count):
        return max(kept, count)
    return scale_count(kept, written, count, Fraction(1))


def _count_replica_gpus(spec: Spec) -> Counter[str]:
    """Count the GPUs of one replica of each component, and under `WHOLE` those of a group."""
    gpus: Counter[str] = Counter()
    for pods in list_pod_sets(replace(spec, controls={})):
        gpus[pods.name] += pods.count * count_accelerators(pods.template, spec.claims)
    for pods in list_pod_sets(spec):
        gpus[WHOLE] += pods.count * count_accelerators(pods.template, spec.claims)
    return gpus


def is_resized(kind: Kind, old: Spec, new: Spec) -> bool:
    """Return whether two revisions have replicas of different sizes. Regrouping the roles counts too."""
    if measure_replicas(old) != measure_replicas(new):
        return True
    changed = list_changed_counts(list_counts(kind, old.controls), list_counts(kind, new.controls))
    roles = {*kind.git_owned_counts(old.controls), *kind.git_owned_counts(new.controls)}
    is_parked = any(has_no_workers(kind, spec.text, spec.controls) for spec in (old, new))
    is_regrouped = bool(changed & roles and changed - roles) and not is_parked
    return is_regrouped and kind.canonical(old.text) != kind.canonical(new.text)


def keeps_own_counts(kind: Kind, old: Spec, new: Spec) -> bool:
    """Return whether `old` keeps its counts if one commit changes it to `new`."""
    if is_resized(kind, old, new):
        return True
    if kind.canonical(old.text) == kind.canonical(new.text) or has_no_workers(kind, new.text, new.controls):
        return False
    return lowers_count(kind, old, new, list_counts(kind, new.controls))


def check_abort(kind: Kind, old: Spec, new: Spec) -> tuple[Problem, ...]:
    """Return why the controller would refuse an abort, which restores the counts that `old` keeps."""
    problems = kind.check_restored_counts(old.controls, new)
    return problems if problems and keeps_own_counts(kind, old, new) else ()


def lowers_count(kind: Kind, old: Spec, new: Spec, counts: Thresholds) -> bool:
    """Return whether `counts` take replicas from a component of both revisions that no planner sizes."""
    before = list_counts(kind, old.controls)
    names = {WHOLE, *kind.components(old.text).keys() & kind.components(new.text)}
    names -= kind.planned_components(old.text, old.controls)
    return any(counts.get(name, DEFAULT_REPLICAS) < before.get(name, DEFAULT_REPLICAS) for name in names)


def compete_for_gpus(old: Spec, new: Spec) -> bool:
    """Return whether a replica of `new` could take the place of one of `old`."""
    before, after = (
        {pods.name: [*map(pods.spec.get, _NODE_FIELDS)] for pods in list_pod_sets(spec)}
        for spec in (old, new)
    )
    has_same_nodes = all(before[name] == after[name] for name in before.keys() & after.keys())
    return has_same_nodes and measure_replicas(old) == measure_replicas(new)


def list_changed_counts(old: Thresholds, new: Thresholds) -> set[str]:
    return {
        name for name in {*old, *new} if old.get(name, DEFAULT_REPLICAS) != new.get(name, DEFAULT_REPLICAS)
    }
