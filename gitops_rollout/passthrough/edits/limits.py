"""The limits that an autoscaler keeps for a revision whose replicas have another size than the source's."""

from collections.abc import Iterator, Sequence
from dataclasses import asdict

from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.kinds.autoscalers import targets
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.kinds.replica_size import compare_gpus, digest_size, measure_replicas, scale_count
from gitops_rollout.rollout.state.kept_fields import Keeping, KeptField, KeptLimits, Limits


def find_kept_limits(  # noqa: PLR0913
    kind: Kind,
    revision: str,
    specs: tuple[Spec, Spec],
    autoscalers: tuple[Object, Object],
    recorded: Sequence[KeptField] = (),
    *,
    is_new_size: bool = True,
) -> Iterator[KeptField]:
    """Compare the revision with the source, and the published autoscaler with the source's.

    The limits follow the rules of written counts. `is_new_size` says whether the size came with this edit.
    """
    old, new = specs
    before, after = autoscalers
    if measure_replicas(old) == measure_replicas(new):
        return
    size = digest_size(measure_replicas(new))
    earlier = {target.path: target for target in targets.find_targets(before)}
    for target in targets.find_targets(after):
        component = _find_component(kind, new, target)
        if component is None or target.path not in earlier:
            continue
        source = _read_limits(target)
        kept = _read_limits(earlier[target.path])
        written = source if is_new_size else kept
        if record := next((each.limits for each in recorded if each.field == target.field), None):
            kept, written = (record.kept, record.written) if record.size == size else (record.own, source)
        if source is None or kept is None or written is None or kept == written == source:
            continue
        ratio = compare_gpus(old, new, component)
        low, high = (scale_count(*counts, ratio) for counts in zip(kept, written, source, strict=True))
        own = Limits(min(low if written.minimum else max(low, source.minimum), high), high)
        limits = KeptLimits("" if target.scales_roles else component, own, source, size, kept, written)
        value: Object = {
            name: [*part] if isinstance(part, tuple) else part for name, part in asdict(limits).items()
        }
        group = str(after.get("apiVersion")).partition("/")[0]
        name = str(at(after, "metadata", "name"))
        yield KeptField(group, str(after["kind"]), name, target.field, revision, Keeping.LIMITS, value)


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
