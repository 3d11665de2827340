"""Fit a Parallel canary to the spare GPUs, and to pods that cannot run beside each other.

For a lack of GPUs, downtime needs the user's consent. For such pods, it is proposed unless it was refused.
"""

import copy
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace

from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY
from gitops_rollout.api.policy.strategy import STOP_FIRST, Capacity, Strategy
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import Spec, Thresholds
from gitops_rollout.planner.strategies.parallel.downtime import undividable_workers
from gitops_rollout.planner.strategies.parallel.sizing import cluster_scaled_components
from gitops_rollout.setup.proposal.canary import Canary, with_running_counts
from gitops_rollout.setup.proposal.cluster_facts import ClusterFacts
from gitops_rollout.setup.proposal.free_gpus import FreeGpus
from gitops_rollout.setup.proposal.steps import ProposedStep, Size, can_limit, surge_size
from gitops_rollout.source.lint.capacity import WITH_DOWNTIME
from gitops_rollout.source.lint.side_by_side import describe_obstacles
from gitops_rollout.source.lint.steps import StepForecast
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.deployment_names import find_targeting
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.protocol import Kind

_UNKNOWN = "Capacity: not limited, because no node or quota that you may read shows its free GPUs."


def fit_capacity(
    source: Source,
    cluster: ClusterFacts,
    canary: Canary,
    spare_gpus: int | None,
    *,
    accepts_downtime: bool = False,
) -> Canary:
    """Return the canary with the largest surge that fits. `spare_gpus` overrides the cluster."""
    fitted = _fit_surge(source, cluster, canary, spare_gpus)
    if not canary.is_parallel:
        return fitted
    would_help = fitted.lacks_room is not False and _may_stop_first(source, cluster, canary)
    if not accepts_downtime:
        return replace(fitted, needs_downtime=would_help and bool(fitted.lacks_room))
    if not would_help:
        return _with_note(fitted, "No downtime: it is only for a fixed single replica without a spare GPU.")
    stopping = _stop_first(source, canary)
    return _with_note(stopping, "Capacity: stable stops first, so nothing serves while a new revision loads.")


def avoid_conflicts(source: Source, cluster: ClusterFacts, canary: Canary, fitted: Canary) -> Canary:
    """Return `fitted`, unless stable's pods are in the way of new ones, and stopping them first helps."""
    if not canary.is_parallel or fitted.capacity.accepts_downtime:
        return fitted
    conflicts = _list_conflicts(source, cluster, fitted)
    kind = source.kinds[canary.key.kind].under(Strategy.PARALLEL)
    if not conflicts:
        return fitted
    if _may_stop_first(source, cluster, canary):
        options = [_stop_first(source, canary)]
        effect = "nothing serves while a new revision loads"
    else:
        limited = _list_limited(kind, source.specs[canary.key], canary)
        options = [option for option in limited if option.capacity.forbids_surge]
        effect = "one replica is missing while each new one loads"
    for option in options:
        if conflicts - _list_conflicts(source, cluster, option):
            note = (
                f"Two revisions may not be able to run together, so stable stops first, and {effect}. "
                "--no-accept-downtime names the obstacles, and proposes to run both."
            )
            return _with_note(option, note)
    return fitted


def _list_conflicts(source: Source, cluster: ClusterFacts, canary: Canary) -> set[str | ObjectKey]:
    key = canary.key
    policy = copy.replace(BUILT_IN_POLICY, strategy=Strategy.PARALLEL, capacity=canary.capacity)
    forecast = StepForecast(policy, source.kinds[key.kind].under(Strategy.PARALLEL), source.specs[key])
    written = source.passthrough.neighbours(key.namespace).of_kind("PersistentVolumeClaim")
    claims = cluster.optional_in("PersistentVolumeClaim", key.namespace) | dict(written)
    targeting = () if canary.keeps_name else find_targeting(source, key)
    return {*describe_obstacles(forecast, claims, _fits=canary.lacks_room is False), *targeting}


def _stop_first(source: Source, canary: Canary) -> Canary:
    stopping = replace(canary, capacity=STOP_FIRST, steps=canary.steps[-1:], surge=Size(), lacks_room=False)
    objects = source.kinds[canary.key.kind].under(Strategy.RECREATE).parallel
    return replace(stopping, keeps_name=objects is not None and objects.keeps_name())


def _may_stop_first(source: Source, cluster: ClusterFacts, canary: Canary) -> bool:
    kind = source.kinds[canary.key.kind].under(Strategy.PARALLEL)
    spec = with_running_counts(kind, source.specs[canary.key], cluster, canary)
    is_at_zero = not any(kind.counts(spec.controls).values())
    return not _is_autoscaled(kind, spec, canary) and (is_at_zero or bool(undividable_workers(kind, spec)))


def _is_autoscaled(kind: Kind, spec: Spec, canary: Canary) -> bool:
    adapted = kind.adapter_components(spec.controls) - observed_counts(spec.controls).keys()
    return canary.is_autoscaled or bool(adapted)


def _fit_surge(source: Source, cluster: ClusterFacts, canary: Canary, spare_gpus: int | None) -> Canary:
    if not canary.is_parallel or not canary.size.gpus or (spare_gpus is None and not cluster.served):
        return canary
    spec = source.specs[canary.key]
    kind = source.kinds[spec.key.kind].under(Strategy.PARALLEL)
    spec = with_running_counts(kind, spec, cluster, canary)
    if spare_gpus is not None:
        found = f"{plural(spare_gpus, 'spare GPU')} (--spare-gpus)"
        return _choose(kind, spec, canary, found, lambda option: option.surge.gpus <= spare_gpus)
    free = FreeGpus(cluster, spec)
    if not (found := free.describe()):
        return _with_note(canary, _UNKNOWN)
    own: Counter[str] = Counter()
    if spec.key not in cluster.workloads:
        own.update(kind.counts(spec.controls))
        found += f"; it is not running yet, and needs {canary.size.gpus} itself"

    def fits(option: Canary) -> bool:
        return not option.surge.gpus or free.fits(own + _added(kind, spec, option))

    chosen = _choose(kind, spec, canary, found, fits)
    rivals = free.describe_rivals() if chosen.capacity.forbids_surge or chosen.lacks_room else ""
    return _with_note(chosen, rivals) if rivals else chosen


def _choose(kind: Kind, spec: Spec, canary: Canary, found: str, fits: Callable[[Canary], bool]) -> Canary:
    canary = replace(canary, lacks_room=False)
    if fits(canary):
        return _with_note(canary, f"Capacity: {found}. The canary fits without a limit.")
    least = canary
    for option in _list_limited(kind, spec, canary):
        if fits(option):
            return _with_note(option, f"Capacity: {found}. {_describe_limit(option)}")
        # Stable should not give up replicas to a candidate that cannot start.
        if option.surge.gpus < least.surge.gpus and not option.capacity.forbids_surge:
            least = option
    shortage = f"Capacity: {found}. A rollout will wait until there is room for {least.surge}"
    least = replace(least, lacks_room=True)
    return _with_note(least, f"{shortage}, because {_explain_shortage(kind, spec, canary)}")


def _list_limited(kind: Kind, spec: Spec, canary: Canary) -> Iterator[Canary]:
    """Yield the canary under each `maxSurge`, the largest first."""
    if canary.steps[0].weight == 0:  # rounds need a gateway that can weight the revisions
        return
    counts = kind.counts(spec.controls)
    largest = max(_added(kind, spec, canary).values(), default=0)
    for surge in range(largest, 0 if canary.is_autoscaled else -1, -1):
        capacity = Capacity(max_surge=Amount(surge), max_unavailable=Amount(0 if surge else 1))
        steps = tuple(_fit_step(step, counts, surge) for step in canary.steps)
        if can_limit(kind, spec, steps, capacity, canary.selected):
            size = surge_size(kind, spec, steps, capacity, canary.selected)
            yield replace(canary, capacity=capacity, steps=steps, surge=size)


def _fit_step(step: ProposedStep, counts: Thresholds, surge: int) -> ProposedStep:
    """Lower a step's replicas to those that its weight frees on stable, plus the surge."""
    if step.weight is None:
        return step
    limits = [100 * (count * step.weight // 100 + surge) // count for count in counts.values() if count]
    return replace(step, percent=max(step.weight, min([step.percent, *limits])))


def _added(kind: Kind, spec: Spec, canary: Canary) -> Counter[str]:
    """Return the most replicas that each component runs beyond its count."""
    minimums = kind.guarantees(spec.controls).min_replicas
    undividable = undividable_workers(kind, spec)
    scaled = cluster_scaled_components(kind, spec.text, spec.controls)
    limit = canary.capacity.max_surge
    added: Counter[str] = Counter()
    for name, count in kind.counts(spec.controls).items():
        peak = 0
        freed = 0
        for step in canary.steps:
            peak = max(peak, step.replicas(count) - freed)
            weight = step.percent if canary.selected else step.weight
            freed = step.replicas(count) if weight is None else count * weight // 100
        if limit is not None:
            peak = min(peak, int(limit.number))
        if peak or name in undividable:
            peak = max(peak, minimums.get(name, 1), 1)
        added[name] = count if name in scaled else peak
    return added


def _describe_limit(canary: Canary) -> str:
    capacity = canary.capacity
    if capacity.forbids_surge:
        rest = f" Workers with a single replica still add {canary.surge}." if canary.surge.gpus else ""
        return (
            "Chose maxSurge: 0 and maxUnavailable: 1. Stable gives up a replica first, so one is missing "
            f"while each new one loads.{rest}"
        )
    return f"Chose maxSurge: {capacity.max_surge}. Steps proceed in rounds, and full capacity keeps serving."


def _explain_shortage(kind: Kind, spec: Spec, canary: Canary) -> str:
    if _is_autoscaled(kind, spec, canary):
        return "an autoscaler decides when stable shrinks."
    if undividable_workers(kind, spec):
        is_planned = cluster_scaled_components(kind, spec.text, spec.controls)
        subject = "the workers of a planner" if is_planned else "a single replica"
        return (
            f"{subject} cannot be divided. To stop stable first, with downtime while the model loads, "
            f"add --accept-downtime, or set this under `spec` of its policy: `{WITH_DOWNTIME}`"
        )
    if canary.selected:
        return (
            "a Service divides the requests by the frontends. To proceed in rounds, give the graph as many "
            "frontends as its largest component has replicas, or use --gateway."
        )
    return "its gateway moves all traffic at once."


def _with_note(canary: Canary, note: str) -> Canary:
    return replace(canary, notes=(*canary.notes, note))
