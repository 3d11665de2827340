"""Work out which of stable's pods a round stops, and which pods it starts."""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from gitops_rollout.api.json_values import Json, Object, at, mapping, name_of, sequence, text, with_at
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds
from gitops_rollout.workloads.modelserving.revision.canonical_form import scheduler_of
from gitops_rollout.workloads.modelserving.revision.controls import role_replicas
from gitops_rollout.workloads.modelserving.schema import KIND as SERVING
from gitops_rollout.workloads.observation.observer import PodMembership, WorkloadObserver
from gitops_rollout.workloads.pod_sets import list_pod_sets
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.validation.names import SHORTEST_REVISION_NAME

DEFAULT_SCHEDULER = "default-scheduler"
_BY_ROLE: Object = {"spec": {"rolloutStrategy": {"type": "RoleRollingUpdate"}}}


def object_name(observed: WorkloadObserver, value: Object) -> str:
    """Return the name of the workload object that a pod or a pod group belongs to, or ""."""
    return text(at(value, "metadata", "labels", next(iter(observed.pods("")), "")))


def own_name_pattern(kind: Kind, spec: Spec, stable_names: Iterable[str]) -> re.Pattern[str]:
    """Return a pattern for the names of the objects that run a workload's revisions."""
    parallel = kind.under(Strategy.PARALLEL).parallel
    shortened = parallel.name(spec.key, "", (), spec.text)[SHORTEST_REVISION_NAME:] if parallel else ""
    suffixes = "|".join(map(re.escape, (f"-{spec.key.name}", shortened)))
    names = map(re.escape, filter(None, (spec.key.name, *stable_names)))
    return re.compile("|".join((f"r[0-9a-f]{{10}}({suffixes})", *names)))


def list_started(successor: Spec, replaced: Thresholds) -> Iterator[Object]:
    """Yield the template of each pod that the round starts."""
    for pods in list_pod_sets(successor):
        count = pods.count * replaced.get(pods.unit, replaced.get(WHOLE, 0))
        if pods.unit == WHOLE and pods.name in replaced:
            count = pods.count // role_replicas(successor.controls, pods.name) * replaced[pods.name]
        template = pods.template
        if successor.key.kind == SERVING:
            template = with_at(template, ("spec", "schedulerName"), scheduler_of(successor.text))
        yield from [template] * count


Replicas = Mapping[str, Mapping[PodMembership, Sequence[Object]]]
"""The pods of each replica, by unit. The unit "" has those of components that the successor lacks."""


def group_replicas(
    observed: WorkloadObserver, successor: Spec, stable_pods: Sequence[Object], replaced: Thresholds
) -> Replicas:
    is_serving = successor.key.kind == SERVING
    layout = _BY_ROLE if is_serving and WHOLE not in replaced else successor.text
    units: dict[str, dict[PodMembership, list[Object]]] = {}
    for pod in stable_pods:
        member = observed.member(pod, layout) or PodMembership("", name_of(pod))
        if is_serving and WHOLE in replaced:
            member = replace(member, component=WHOLE)
        units.setdefault(member.component, {}).setdefault(member, []).append(pod)
    return units


def list_stopped(
    replicas: Replicas, replaced: Thresholds, is_useful: Callable[[Object], bool]
) -> list[Object]:
    """Return the pods that the round stops.

    Kthena stops the highest ordinals. Where the order is unknown, the `is_useful` pods are assumed to stop.
    """
    stopped: list[Object] = []
    for unit, members in replicas.items():
        ranks = {member: (member.ordinal or 0, sum(map(is_useful, pods))) for member, pods in members.items()}
        count = replaced.get(unit, replaced.get(WHOLE, 0)) if unit else len(members)
        for member in sorted(ranks, key=ranks.__getitem__, reverse=True)[:count]:
            stopped += members[member]
    return stopped


def as_admitted(
    template: Object, stable_pods: Sequence[Object], stable_templates: Sequence[Object]
) -> Object:
    """Add the tolerations and the scheduler that an operator or a webhook has given to stable's pods."""
    spec = dict(mapping(template.get("spec")))
    written = [at(entry, "key") for stable in stable_templates for entry in _tolerations(stable)]
    tolerations = [*_tolerations(template)]
    for pod in stable_pods:
        tolerations += [
            entry
            for entry in _tolerations(pod)
            if at(entry, "key") not in written and entry not in tolerations
        ]
        spec.setdefault("schedulerName", at(pod, "spec", "schedulerName"))
    spec["schedulerName"] = text(spec.get("schedulerName")) or DEFAULT_SCHEDULER
    return {**template, "spec": {**spec, "tolerations": tolerations}}


def _tolerations(pod: Object) -> Sequence[Json]:
    return sequence(at(pod, "spec", "tolerations"))
