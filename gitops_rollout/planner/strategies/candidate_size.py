"""Count and describe how much of a workload is published as the candidate, such as "2 of 4 groups".

The numbers come from the rollout file, not from observed pods. They are used in status output and gate
descriptions. The component name `WHOLE` stands for a workload that is partitioned by whole ServingGroups.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.protocol import Kind


@dataclass(frozen=True, slots=True)
class ComponentSize:
    """The published replicas of one component on the candidate and on stable."""

    candidate: int
    stable: int
    is_upper_bound: bool = False
    """Whether `candidate` is only an upper bound."""
    is_percent: bool = False
    """Whether both numbers are percentages, because the partition is one."""


def component_sizes(kind: Kind, state: State) -> dict[str, ComponentSize]:
    """Return the published replicas of each component that the rollout updates; empty without a candidate.

    `kind` must be configured for the accepted strategy.
    """
    counts = kind.counts(state.accepted.controls)
    if state.candidate is None:
        return {}
    if _is_template_restored(kind, state):
        return {name: ComponentSize(0, count) for name, count in counts.items()}
    if strategy_traits(kind).object_per_revision:
        candidate, stable = (
            _graph_replicas(kind, state, revision) for revision in (state.candidate, state.stable)
        )
        return {name: ComponentSize(candidate.get(name, 0), stable.get(name, 0)) for name in counts}
    if not kind.splits:
        # This kind cannot roll out in steps, so all replicas get the candidate at once.
        return {name: ComponentSize(count, 0) for name, count in counts.items()}
    return _sizes_from_partition(kind, state, counts)


def _is_template_restored(kind: Kind, state: State) -> bool:
    """Return whether a rollback has finished draining and published stable's template for all replicas."""
    return (
        state.phase is RolloutPhase.ROLLING_BACK
        and not state.is_draining
        and strategy_traits(kind).rolls_back_by_template
    )


def _sizes_from_partition(kind: Kind, state: State, counts: Thresholds) -> dict[str, ComponentSize]:
    """Count the replicas at or above the partition, when both revisions share one object.

    For example, the partition was 2 of 4 groups, and scaling to 8 raised it to 8. Any group from ordinal 2 up
    may run the candidate, so the result is "at most 6 of 8".
    """
    # Under GraphPartitions no component has an ordinal scope: its partition is a replica count.
    partition, ordinal_scopes = state.partition or {}, kind.ordinal_scopes(state.accepted.controls)
    # Updated replicas stay updated when scaling raises the partition, which only protects new replicas.
    lowest_published = state.lowest_partition if ordinal_scopes else None
    result = {}
    # If the partition names no component, all of them are updated in full.
    for name in partition.keys() & counts.keys() or counts.keys():
        current, count = partition.get(name, 0), counts[name]
        lowest = min(current, (lowest_published or {}).get(name, current))
        updated = max(0, count - lowest)
        result[name] = ComponentSize(
            updated,
            count - updated,
            lowest < current,
            name in ordinal_scopes and ordinal_scopes[name].in_percent,
        )
    return result


def _graph_replicas(kind: Kind, state: State, revision: str) -> Mapping[str, int]:
    """Return the replica counts of a revision's own object; empty if it has none."""
    counts, graph = kind.counts(controls_of(kind, state, revision)), state.graph(revision)
    if graph is None:
        return {}
    # A component that a scaling adapter owns is not split: each object has all of its replicas.
    autoscaled = kind.adapter_components(state.accepted.controls) & counts.keys() if not graph.workers else ()
    return {**{name: counts[name] for name in autoscaled}, **(graph.replicas or counts)}


def describe_candidate_size(kind: Kind, state: State) -> str:
    """Describe the published size of the candidate, such as `2 of 4 groups`, or return "" if it has none."""
    if state.candidate is None or _is_template_restored(kind, state):
        return ""
    if not kind.splits:
        return "everything"
    counts = kind.counts(state.accepted.controls)
    return ", ".join(
        _format_size(kind, name, size, counts[name])
        for name, size in sorted(component_sizes(kind, state).items())
    )


def describe_size_at(kind: Kind, state: State, counts: Thresholds, partition: Thresholds) -> str:
    """Describe the size that the candidate would have at `partition`, in the same format."""
    ordinal_scopes = kind.ordinal_scopes(state.accepted.controls)
    moved = {name: count - min(partition.get(name, count), count) for name, count in counts.items()}
    if not kind.splits or all(moved[name] == count for name, count in counts.items()):
        return "everything"
    in_percent = {name for name, scope in ordinal_scopes.items() if scope.in_percent}
    sizes = {
        name: ComponentSize(moved[name], 0, is_percent=name in in_percent)
        for name in sorted(counts)
        if moved[name]
    }
    return (
        ", ".join(_format_size(kind, name, size, counts[name]) for name, size in sizes.items())
        or "nothing more"
    )


def _format_size(kind: Kind, name: str, size: ComponentSize, count: int) -> str:
    prefix = "at most " if size.is_upper_bound else ""
    if size.is_percent:
        return f"{prefix}{size.candidate} %" if name == WHOLE else f"{prefix}{name} {size.candidate} %"
    moved = f"{size.candidate} of {count}"
    return f"{prefix}{moved} {kind.unit_noun}" if name == WHOLE else f"{prefix}{name} {moved}"
