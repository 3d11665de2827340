"""The limits that an autoscaler keeps for a revision whose pods differ from the source's."""

from collections.abc import Iterator, Sequence
from dataclasses import asdict
from fractions import Fraction

from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.planner.state.kept_fields import Keeping, KeptField, KeptLimits, Limits
from gitops_rollout.workloads.autoscalers import targets
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.replica_size import (
    compare_gpus,
    digest_size,
    measure_replicas,
    scale_count,
    scale_same_size,
)


def find_kept_limits(  # noqa: PLR0913
    kind: Kind,
    revision: str,
    specs: tuple[Spec, Spec],
    autoscalers: tuple[Object, Object],
    recorded: Sequence[KeptField] = (),
    *,
    is_new_size: bool = True,
    has_new_pods: bool = True,
    gives_way: bool | None = None,
) -> Iterator[KeptField]:
    """Compare the revision with the source, and the published autoscaler with the source's.

    The limits follow the rules of written counts. `is_new_size` and `has_new_pods` say what came with this
    edit. `gives_way` says whether a candidate needs this revision's room, and is None without one.
    """
    old, new = specs
    before, after = autoscalers
    size = "" if measure_replicas(old) == measure_replicas(new) else digest_size(measure_replicas(new))
    earlier = {target.path: target for target in targets.find_targets(before)}
    for target in targets.find_targets(after):
        component = _find_component(kind, new, target)
        if component is None or target.path not in earlier:
            continue
        record = next((each.limits for each in recorded if each.field == target.field), None)
        source = _read_limits(target)
        current = record.own if record else _read_limits(earlier[target.path])
        if source is None or current is None or not (size or source.maximum):
            continue
        if record and record.size == size:
            kept, written = record.kept, record.written
        elif size:
            kept, written = current, source if is_new_size or record else current
        else:
            kept = written = source
        ratio = compare_gpus(old, new, component) if size else None
        own = _scale_limits(kept, written, source, ratio)
        if has_new_pods and (own.minimum < current.minimum or own.maximum < current.maximum):
            kept, written = current, source
            own = _scale_limits(kept, written, source, ratio)
        if kept == written and (written == source or not size):
            continue
        had_given_way = gives_way is not None and record is not None and record.own == record.source
        if not size and (gives_way or had_given_way):
            own = source
        limits = KeptLimits("" if target.scales_roles else component, own, source, size, kept, written)
        value: Object = {
            name: [*part] if isinstance(part, tuple) else part for name, part in asdict(limits).items()
        }
        group = str(after.get("apiVersion")).partition("/")[0]
        name = str(at(after, "metadata", "name"))
        yield KeptField(group, str(after["kind"]), name, target.field, revision, Keeping.LIMITS, value)


def _scale_limits(kept: Limits, written: Limits, source: Limits, gpu_ratio: Fraction | None) -> Limits:
    """`gpu_ratio` is None for replicas of the source's size."""
    low, high = (
        scale_same_size(*counts) if gpu_ratio is None else scale_count(*counts, gpu_ratio)
        for counts in zip(kept, written, source, strict=True)
    )
    return Limits(min(low if written.minimum else max(low, source.minimum), high), high)


def _read_limits(target: targets.Target) -> Limits | None:
    return None if target.maximum is None else Limits(target.minimum, target.maximum)


def _find_component(kind: Kind, spec: Spec, target: targets.Target) -> str | None:
    """Return the workload's component that a target scales, or None if it scales something else."""
    if target.namespace not in ("", spec.key.namespace):
        return None
    if target.kind != targets.ADAPTER:
        return WHOLE if (target.kind, target.name) == (spec.key.kind, spec.key.name) else None
    adapted = kind.adapter_components(spec.controls)
    return next(
        (name for name in adapted if targets.scale_target_name(spec.key.name, name) == target.name), None
    )
