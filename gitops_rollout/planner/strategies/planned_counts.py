"""Publish the workers of a Dynamo planner so that no sync resets their counts, and resize them for a rollout.

Three rules of Kubernetes and Dynamo decide how:

- A sync resets a published count, and leaving out a count that only the sync tool owns resets it to 1.
- While the old or the new object has a scaling adapter, Dynamo refuses any update that changes the count.
- A count that the planner or an adapter has changed belongs to it, and can be left out.

So a count is normally left out, and a rollout resizes the workers through a temporary adapter and a pin (an
autoscaler whose minimum equals its maximum). Two counts have to be published: the first one of a workload,
and zero, which no pin can set. Once workers run again, an adapter guards a published count against a
self-healing sync until the planner has taken it over.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.planned_counts import CountOwner, LiveCount, PlannedCount
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.protocol import DEFAULT_REPLICAS, Kind
from gitops_rollout.workloads.revisions.history import History


@dataclass(frozen=True, slots=True, kw_only=True)
class Circumstances:
    """The live count and the settings that decide how a planner's worker is published."""

    live: LiveCount | None
    is_confirmed: bool
    """Whether the cluster has applied the record's `count` and `adapter`."""
    has_source_adapter: bool
    may_pin: bool
    """False if the rollout has to publish its `target` as a count."""
    is_observed: bool
    """Whether the policy waits for the cluster's evidence."""
    is_self_healing: bool
    """Whether a sync tool applies the output, which overrides other managers."""


def publish(record: PlannedCount, known: Circumstances) -> PlannedCount:
    """Return the record with the `count` and `adapter` that lead towards its target, or to no count."""
    has_adapter = known.has_source_adapter if record.adapter is None else record.adapter
    live = known.live
    if live is not None and not live.is_applied and (has_adapter or live.has_adapter):
        record = _keep_live_count(record, live, has_adapter=has_adapter)
    has_own_count = record.count is not None and not has_adapter
    if record.target is not None and (not record.target or not known.may_pin or has_own_count):
        return _set_count(record, known, has_adapter=has_adapter)
    if record.target is not None:
        is_taken = live is not None and live.owner is CountOwner.CONTROLLER
        return replace(record, adapter=True, count=None if is_taken else record.count)
    return _release(record, known)


def _keep_live_count(record: PlannedCount, live: LiveCount, *, has_adapter: bool) -> PlannedCount:
    """Make an update acceptable that Dynamo would refuse for ever, since it changes an adapter's count."""
    if live.owner is CountOwner.CONTROLLER:
        return replace(record, count=None) if has_adapter or record.count != live.replicas else record
    if live.owner is CountOwner.NOBODY and record.count is None:
        return record
    published = DEFAULT_REPLICAS if record.count is None else record.count
    return record if published == live.replicas else replace(record, count=live.replicas)


def _set_count(record: PlannedCount, known: Circumstances, *, has_adapter: bool) -> PlannedCount:
    """Publish the target as a count. The adapter has to leave the cluster first."""
    if has_adapter:
        return replace(record, adapter=False)
    never_had_adapter = record.adapter is None and not known.is_observed
    if known.is_confirmed or record.count == 0 or never_had_adapter:
        return replace(record, count=record.target)
    return record


def _release(record: PlannedCount, known: Circumstances) -> PlannedCount:
    """Leave the count out as soon as that changes nothing, and guard it until then."""
    live = known.live
    if live is None:
        is_harmless = record.count is None or (record.count == DEFAULT_REPLICAS and record.adapter is None)
        return replace(record, count=None, adapter=None) if is_harmless and not known.is_observed else record
    if record.count is None:
        if not live.is_applied and live.owner is CountOwner.APPLIER and live.replicas > DEFAULT_REPLICAS:
            return replace(record, count=live.replicas)  # a sync has taken the count back in the meantime
        return replace(record, adapter=None) if known.is_confirmed else record
    guard = True if known.is_self_healing and not known.has_source_adapter else None
    if live.owner is CountOwner.CONTROLLER:
        return replace(record, count=None, adapter=guard if live.is_applied else record.adapter)
    released = (
        replace(record, count=None) if record.count == DEFAULT_REPLICAS else replace(record, adapter=guard)
    )
    return released if known.is_confirmed else record


def apply_to_controls(
    kind: Kind, text: Object, controls: Object, records: Mapping[str, PlannedCount]
) -> Object:
    """Return the controls of one object with its planned components as recorded."""
    if not records:
        return controls
    counts = {name: record.count for name, record in records.items() if record.count is not None}
    if any(record.held for record in records.values()):
        counts |= dict.fromkeys(kind.planners(text), 0)
    adapters = {name: record.adapter for name, record in records.items() if record.adapter is not None}
    return kind.with_adapters(kind.with_counts(kind.without_counts(controls, records), counts), adapters)


def list_planned(kind: Kind, history: History, state: State) -> set[str]:
    """Return the components that a planner scales in any revision of the rollout."""
    names: set[str] = set()
    for revision in (state.stable, state.candidate, state.offered):
        if (recorded := history.get(revision)) is not None:
            names |= kind.planned_components(recorded.text, state.accepted.controls)
    return names


def sized_components(kind: Kind, history: History, state: State) -> frozenset[str]:
    """Return the planned components that the steps of a parallel rollout divide by their running count."""
    if kind.parallel is None or state.accepted.parsed_policy.proof is not Proof.CLUSTER:
        return frozenset()
    return frozenset(name for name in list_planned(kind, history, state) if not state.is_autoscaled(name))


def awaits_totals(kind: Kind, history: History, state: State) -> bool:
    """Return whether the first step cannot be sized yet, because the cluster has not been read."""
    if state.phase is not RolloutPhase.OFFERED or not state.planned:
        return False
    return not sized_components(kind, history, state) <= observed_counts(state.accepted.controls).keys()
