"""Fit a Parallel canary to the spare GPUs, and to pods that cannot run beside each other.

It surges if that fits. Otherwise stable gives up only as many replicas as the manifest's own strategy would.
"""

import copy
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.derivation import Derivation
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY
from gitops_rollout.api.policy.strategy import STOP_FIRST, Capacity, Strategy, is_parallel
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import Spec, Thresholds
from gitops_rollout.planner.strategies.parallel.downtime import find_workers, undividable_workers
from gitops_rollout.planner.strategies.parallel.sizing import cluster_scaled_components
from gitops_rollout.planner.traffic.service_share import why_sizes_cannot_share
from gitops_rollout.source.derivation.canary import Canary
from gitops_rollout.source.derivation.steps import ProposedStep, Size, can_limit, surge_size
from gitops_rollout.source.derivation.subject import Subject
from gitops_rollout.source.lint.capacity import NO_SURGE, WITH_DOWNTIME
from gitops_rollout.source.lint.side_by_side import describe_obstacles
from gitops_rollout.source.lint.steps import StepForecast
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.deployment_names import find_targeting
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.protocol import Kind

_UNKNOWN = "no node or quota that may be read shows the free GPUs"
_RECREATE = Strategy.RECREATE
_DOWNTIME = "nothing serves while a new revision loads"


def fit_capacity(subject: Subject, canary: Canary) -> Iterator[Canary]:
    """Yield the canary with the capacity that suits it, and then what to try if that is refused."""
    kind, spec, written = subject.parallel_kind, subject.running_spec, subject.written
    canary = replace(canary, surge=surge_size(kind, spec, canary.steps, selected=canary.selected))
    if canary.keeps_name:
        yield _stop_first(subject, canary)
        return
    if "capacity" in written:
        yield _with_capacity(subject, canary, written["capacity"])
    elif not subject.starts_rollout and subject.earlier is not None and subject.earlier.complete:
        earlier = subject.earlier.spec
        is_recreated = earlier.strategy is _RECREATE and _may_stop_first(subject)
        yield _with_capacity(subject, canary, STOP_FIRST if is_recreated else earlier.capacity)
    elif _may_stop_first(subject) and subject.kind.declines_surge(spec) and _allows_downtime(subject):
        yield _with_note(_stop_first(subject, canary), f"Its manifest allows no surge, so {_DOWNTIME}.")
    else:
        yield _avoid_conflicts(subject, canary, _fit_room(subject, canary))
    if "capacity" not in written:
        yield replace(canary, lacks_room=True)
        if "strategy" not in written and subject.kind.declines_surge(spec) and _keeps_name(subject):
            yield _stop_first(subject, canary)  # Parallel is impossible, and the manifest agrees


def give_up_surge(subject: Subject) -> Derivation | None:
    """Return the stored derivation with the capacity that needs no spare GPU; None if there is no such."""
    stored = subject.earlier
    if stored is None or not stored.complete or "capacity" in subject.written or _has_adapters(subject):
        return None
    strategy = subject.written.get("strategy") or stored.spec.strategy
    if (
        not is_parallel(strategy)
        or stored.spec.capacity.forbids_surge
        or not (count := _count_dispensable(subject))
    ):
        return None
    fields: Object = {**stored.fields, "capacity": {"maxSurge": 0, "maxUnavailable": count}}
    return replace(stored, fields=fields, approvedCapacity=mapping(stored.fields.get("capacity")))


def _with_capacity(subject: Subject, canary: Canary, capacity: Capacity) -> Canary:
    kind, spec = subject.parallel_kind, subject.running_spec
    if capacity.accepts_downtime and _may_stop_first(subject):
        return _stop_first(subject, canary)
    steps = canary.steps
    if capacity.max_surge is not None:
        counts = kind.counts(spec.controls)
        surge = capacity.max_surge.rounded_up(max(counts.values(), default=0))
        steps = tuple(_fit_step(step, counts, surge) for step in steps)
    size = surge_size(kind, spec, steps, capacity, canary.selected)
    return replace(canary, capacity=capacity, steps=steps, surge=size)


def _fit_room(subject: Subject, canary: Canary) -> Canary:
    """Return the canary with the largest surge that fits."""
    kind, spec, wishes = subject.parallel_kind, subject.running_spec, subject.wishes
    if not canary.size.gpus:
        return canary
    if (spare := wishes.spare_gpus) is not None:
        found = f"{plural(spare, 'spare GPU')} (--spare-gpus)"
        return _choose(subject, canary, found, lambda option: option.surge.gpus <= spare)
    room = subject.cluster.find_room(spec) if subject.cluster.find_room else None
    if room is None or not (found := room.describe()):
        return _fit_unknown_room(subject, canary, is_read=room is not None)
    own = Counter(subject.cluster.unready)
    if spec.key not in subject.cluster.workloads and subject.cluster.served:
        own.update(kind.counts(spec.controls))
        found += f"; it is not running yet, and needs {canary.size.gpus} itself"

    def fits(option: Canary) -> bool:
        return not option.surge.gpus or room.fits(own + _added(kind, spec, option))

    chosen = _choose(subject, canary, found, fits)
    rivals = room.describe_rivals() if chosen.capacity.forbids_surge or chosen.lacks_room else ""
    return _with_note(chosen, rivals) if rivals else chosen


def _fit_unknown_room(subject: Subject, canary: Canary, *, is_read: bool) -> Canary:
    """Do without spare GPUs where the manifest's own strategy does, unless each round would take merges."""
    stops_first = _may_stop_first(subject) and (_allows_downtime(subject) or subject.wishes.accepts_downtime)
    if subject.has_cluster_proof and not is_read and not subject.wishes.accepts_downtime:
        return canary  # a preview; the pass that offers the revision reads the cluster
    if stops_first:
        return _with_note(_stop_first(subject, canary), f"Capacity: {_UNKNOWN}, so {_DOWNTIME}.")
    if subject.has_cluster_proof or subject.kind.declines_surge(subject.spec):
        for option in _list_limited(subject, canary):
            if not option.surge.gpus:
                return _with_note(option, f"Capacity: {_UNKNOWN}. {_describe_limit(option)}")
    return _with_note(canary, f"Capacity: not limited, because {_UNKNOWN}.") if is_read else canary


def _choose(subject: Subject, canary: Canary, found: str, fits: Callable[[Canary], bool]) -> Canary:
    canary = replace(canary, lacks_room=False)
    if fits(canary):
        return _with_note(canary, f"Capacity: {found}. The canary fits without a limit.")
    least = canary
    for option in _list_limited(subject, canary):
        if fits(option):
            return _with_note(option, f"Capacity: {found}. {_describe_limit(option)}")
        # Stable should not give up replicas to a candidate that cannot start.
        if option.surge.gpus < least.surge.gpus and not option.capacity.forbids_surge:
            least = option
    may_stop = _may_stop_first(subject)
    if may_stop and (_allows_downtime(subject) or subject.wishes.accepts_downtime):
        return _with_note(
            _stop_first(subject, canary), f"Capacity: {found}. Stable stops first, so {_DOWNTIME}."
        )
    shortage = f"Capacity: {found}. A rollout will wait until there is room for {least.surge}"
    least = replace(least, lacks_room=True, needs_downtime=may_stop)
    return _with_note(least, f"{shortage}, because {_explain_shortage(subject, canary)}")


def _avoid_conflicts(subject: Subject, canary: Canary, fitted: Canary) -> Canary:
    """Return `fitted`, unless stable's pods are in the way of new ones, and stopping them first helps."""
    if fitted.capacity.accepts_downtime or not (conflicts := _list_conflicts(subject, fitted)):
        return fitted
    if _may_stop_first(subject):
        is_allowed = subject.wishes.avoids_conflicts or _allows_downtime(subject)
        options, effect = [_stop_first(subject, canary)] if is_allowed else [], _DOWNTIME
    else:
        limited = _list_limited(subject, canary, least=int(subject.wishes.avoids_conflicts))
        options = [option for option in limited if option.capacity.forbids_surge]
        effect = "one replica is missing while each new one loads"
    for option in options:
        if conflicts - _list_conflicts(subject, option):
            note = (
                f"Two revisions may not be able to run together, so stable stops first, and {effect}. "
                "--no-accept-downtime names the obstacles."
            )
            return _with_note(option, note)
    return fitted


def _list_conflicts(subject: Subject, canary: Canary) -> set[str | ObjectKey]:
    source, key = subject.source, subject.key
    policy = copy.replace(BUILT_IN_POLICY, strategy=Strategy.PARALLEL, capacity=canary.capacity)
    forecast = StepForecast(policy, subject.parallel_kind, subject.spec)
    written = source.passthrough.neighbours(key.namespace).of_kind("PersistentVolumeClaim")
    claims = subject.cluster.optional_in("PersistentVolumeClaim", key.namespace) | dict(written)
    targeting = () if canary.keeps_name else find_targeting(source, key)
    return {*describe_obstacles(forecast, claims, _fits=canary.lacks_room is False), *targeting}


def _stop_first(subject: Subject, canary: Canary) -> Canary:
    strategy = _RECREATE if _keeps_name(subject) and "strategy" not in subject.written else canary.strategy
    return replace(
        canary,
        strategy=strategy,
        capacity=STOP_FIRST,
        steps=canary.steps[-1:],
        surge=Size(),
        lacks_room=False,
    )


def _keeps_name(subject: Subject) -> bool:
    objects = subject.kind.under(_RECREATE).parallel
    return objects is not None and objects.keeps_name() and "capacity" not in subject.written


def _may_stop_first(subject: Subject) -> bool:
    """Return whether stable cannot give up a part of its replicas, and could stop as a whole."""
    kind, spec = subject.parallel_kind, subject.running_spec
    is_at_zero = not any(kind.counts(spec.controls).values()) and subject.wishes.accepts_downtime
    if subject.is_autoscaled:  # it would start stable again, unless both revisions have one object
        is_running = subject.key in subject.cluster.workloads
        is_recreated = _keeps_name(subject) and "strategy" not in subject.written
        return is_running and is_recreated and bool(undividable_workers(kind, spec))
    is_undividable = undividable_workers(kind, spec) or _list_undividable_in_stable(subject)
    return not _has_adapters(subject) and (is_at_zero or bool(is_undividable))


def _list_undividable_in_stable(subject: Subject) -> tuple[str, ...]:
    stable = subject.resized_stable
    return undividable_workers(subject.parallel_kind, stable) if stable is not None else ()


def _allows_downtime(subject: Subject) -> bool:
    """Return whether the manifest's own strategy stops each worker that two revisions cannot share."""
    kind, spec = subject.parallel_kind, subject.running_spec
    unavailable = subject.kind.count_unavailable(spec)
    # A controller counts by the new size, so it keeps stable's only replica unless all may be missing.
    counts = kind.counts(spec.controls)
    needed = {name: counts.get(name, 1) for name in _list_undividable_in_stable(subject)}
    needed |= dict.fromkeys(undividable_workers(kind, spec), 1)
    stops_all = all(unavailable.get(name, 0) >= count for name, count in needed.items())
    return stops_all and not subject.wishes.refuses_downtime


def _has_adapters(subject: Subject) -> bool:
    """Return whether a graph has components that only the user's autoscaler can shrink."""
    controls = subject.running_spec.controls
    return bool(subject.parallel_kind.adapter_components(controls) - observed_counts(controls).keys())


def _count_dispensable(subject: Subject) -> int:
    """Return how many replicas of each worker the manifest's own strategy stops first."""
    kind, spec = subject.parallel_kind, subject.running_spec
    unavailable, counts = subject.kind.count_unavailable(spec), kind.counts(spec.controls)
    dividable = {*find_workers(kind, spec)} - {*undividable_workers(kind, spec)}
    return min(
        (min(unavailable.get(name, 0), counts[name] - 1) for name in dividable if counts[name]), default=0
    )


def _list_limited(subject: Subject, canary: Canary, least: int = 0) -> Iterator[Canary]:
    """Yield the canary under each `maxSurge`, the largest first. Stable may give up `least` replicas."""
    if canary.steps[0].weight == 0:  # rounds need a gateway that can weight the revisions
        return
    kind, spec = subject.parallel_kind, subject.running_spec
    largest = max(_added(kind, spec, canary).values(), default=0)
    limits = [Capacity(max_surge=Amount(surge)) for surge in range(largest, 0, -1)]
    dispensable = max(_count_dispensable(subject), least, subject.wishes.spare_gpus is not None)
    if dispensable:
        limits.append(Capacity(max_surge=Amount(0), max_unavailable=Amount(int(dispensable))))
    for capacity in limits:
        limited = _with_capacity(subject, canary, capacity)
        if can_limit(kind, spec, limited.steps, capacity, canary.selected) and not _overloads(
            subject, limited
        ):
            yield limited


def _overloads(subject: Subject, canary: Canary) -> bool:
    """Return whether the planner would refuse these rounds, because a Service shares out by pods."""
    kind, old, new = subject.parallel_kind, subject.resized_stable, subject.running_spec
    if not canary.selected or old is None:
        return False
    derivation = Derivation(canary.to_fields(subject))
    policy = subject.source.policy_with(subject.key, derivation, subject.default_policy).policy
    return bool(why_sizes_cannot_share(policy, kind.counts(old.controls), kind.counts(new.controls)))


def _fit_step(step: ProposedStep, counts: Thresholds, surge: int) -> ProposedStep:
    """Lower a step's replicas to those that its weight frees on stable, plus the surge."""
    if step.weight is None:
        return step
    limits = [100 * (count * step.weight // 100 + surge) // count for count in counts.values() if count]
    return replace(step, percent=max(1, step.weight, min([step.percent, *limits])))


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
            f"Chose maxSurge: 0 and maxUnavailable: {capacity.max_unavailable}. Stable gives up that many "
            f"replicas first, and they are missing while the new ones load.{rest}"
        )
    return f"Chose maxSurge: {capacity.max_surge}. Steps proceed in rounds, and full capacity keeps serving."


def _explain_shortage(subject: Subject, canary: Canary) -> str:
    kind, spec = subject.parallel_kind, subject.running_spec
    if _has_adapters(subject):
        return "an autoscaler decides when stable shrinks."
    if undividable_workers(kind, spec):
        is_planned = cluster_scaled_components(kind, spec.text, spec.controls)
        whole = "the workers of a planner" if is_planned else "a single replica"
        return (
            f"{whole} cannot be divided. To stop stable first, with downtime while the model loads, "
            f"add --accept-downtime, or set this under `spec` of its policy: `{WITH_DOWNTIME}`"
        )
    if not _count_dispensable(subject) and subject.wishes.spare_gpus is None:
        return f"its own strategy stops no replica first. To allow that, write `{NO_SURGE}` in its policy."
    if canary.selected:
        return (
            "a Service divides the requests by the frontends. To proceed in rounds, give the graph as many "
            "frontends as its largest component has replicas, or use --gateway."
        )
    return "its gateway moves all traffic at once."


def _with_note(canary: Canary, note: str) -> Canary:
    return replace(canary, notes=(*canary.notes, note))
