"""Handle changes to the candidate that others committed to the output branch during a rollout.

The candidate is the revision being rolled out, and the partition is the number of replicas that stay on
stable. Any commit may already have been applied, so it cannot simply be ignored:
- A lower partition or a larger candidate counts as approval of the first step that allows it.
- Restoring stable's template or raising the partition is an emergency stop, and counts as an abort.
- Every other edit is reverted.
"""

from dataclasses import replace

from gitops_rollout.api.json_values import Json, Object, at
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.phases import vetoes
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.builder import PlanBuilder, end_attempt
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.model import Graph, Rejected, State, encode_partition
from gitops_rollout.planner.state.partition_math import is_at_or_below, is_lower, lowest_partition
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.bounds import replica_bounds, step_reached
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.rendering.metadata import OUR_PREFIX
from gitops_rollout.workloads.revisions.workload_objects import is_workload_manifest


def handle_candidate_edits(
    inputs: PlanInput, published: PublishedState, builder: PlanBuilder, *, trusted: bool
) -> PlanBuilder:
    """Update the state from the versions of the candidate committed since the service's last commit.

    A lowered partition is recorded because pods may have followed it, but approves a step only if `trusted`.
    Edits are untrusted if, for example, they came with an outdated gate or a revert.
    """
    strategy = strategy_of(inputs.kind)
    builder = strategy.follow_restored(inputs, published, builder)
    state = builder.state
    # An object of another kind never exposed a partition to this workload's controller.
    versions = [
        version for version in published.candidate_objects if is_workload_manifest(version, inputs.key.kind)
    ]
    if state.candidate is None or state.partition == {}:
        return builder
    # Restoring an older rollout file approves nothing, but it can still be a manual abort.
    restored = published.head_version.candidate if published.recovery_reason else None
    latest = next(iter(versions), None) if trusted else restored
    if latest is not None and (
        abort_reason := _describe_manual_abort(inputs, builder, latest, compare_partition=trusted)
    ):
        return _record_manual_abort(vetoes.record_abort(replace(inputs, command=None), builder), abort_reason)
    if not versions:
        return builder
    components = set(state.partition or {})
    # If both revisions share one object, any version may have been synced. Record the lowest partition of
    # all, so that a rollback covers every updated pod. If the rollout has only just begun, only the newest
    # counts.
    if strategy.one_object:
        objects = versions if published.last_written.state.candidate else versions[:1]
        partitions = [
            _restrict(inputs.kind.read_partition(version, state.accepted.controls), components)
            for version in objects
        ]
        builder = builder.with_published(
            lowest=encode_partition(lowest_partition(state.lowest_partition, *partitions))
        )
    # None if the newest version is not the candidate's.
    edited = strategy.read_published_partition(inputs, builder, versions[0]) if trusted else None
    if edited is None:
        return builder
    partition, controls = edited
    return _accept_lowered_partition(inputs, builder, versions[0], _restrict(partition, components), controls)


def _describe_manual_abort(
    inputs: PlanInput, builder: PlanBuilder, manifest: Object, *, compare_partition: bool
) -> str:
    """Describe a manual abort: stable's template was restored, or the partition was raised. Else ""."""
    state, controls = builder.state, builder.state.accepted.controls
    # At zero replicas the service itself publishes stable's template, so that is no sign of an abort.
    has_replicas = any(inputs.kind.counts(controls).values())
    if not has_replicas or state.offered is None or _is_other_object(state, manifest):
        return ""
    if any(builder.history.get(revision) is None for revision in (state.candidate, state.offered)):
        return ""  # a lost revision cannot be compared; the workload is blocked until it is restored
    if not matches_revision(inputs, builder, manifest, (state.candidate, controls)):
        is_stable_template = matches_revision(inputs, builder, manifest, (state.stable, controls))
        return "the template of stable was put back" if is_stable_template else ""
    current = state.partition or {}
    # An object does not show the size of an autoscaled component.
    partition = _restrict(
        inputs.kind.read_partition(manifest, controls), current.keys() - observed_counts(controls)
    )
    raised = any(partition.get(name, 0) > number for name, number in current.items())
    # A raise is an abort only if no other component's partition was lowered in the same edit.
    comparable = compare_partition and state.phase is RolloutPhase.ROLLING_OUT
    return "the partition was raised" if comparable and raised and not is_lower(partition, current) else ""


def _record_manual_abort(builder: PlanBuilder, reason: str) -> PlanBuilder:
    """Record a manual edit as an abort, with the same effect as the `abort` command."""
    state = builder.state
    revision = builder.history[state.offered or ""]
    rejected = Rejected(revision.id, revision.digest, state.attempt, state.published.step, "aborted")
    held = None if state.held is not None and state.held.revision == state.offered else state.held
    message = f"{reason} by hand: the edit stays, and the rollout of {revision.id} counts as aborted"
    return end_attempt(builder.with_state(rejected=rejected, held=held)).note("ABORTED_BY_HAND", message)


def _is_other_object(state: State, manifest: Object) -> bool:
    """Return whether the candidate has its own object and `manifest` is a different one."""
    graph = state.graph(state.candidate)
    return graph is not None and at(manifest, "metadata", "name") != graph.name


def _accept_lowered_partition(
    inputs: PlanInput, builder: PlanBuilder, manifest: Object, partition: Thresholds, controls: Object
) -> PlanBuilder:
    """Accept a lowered partition as an approval, if the object's pods are still the candidate's."""
    state, current = builder.state, builder.state.partition or {}
    if state.phase is not RolloutPhase.ROLLING_OUT or not is_lower(partition, current):
        return builder
    if _pod_fields(manifest) != _render_pods(inputs, builder, state.candidate, controls):
        return builder
    return _approve_skipped_step(inputs, builder, lowest_partition(current, partition))


def _approve_skipped_step(inputs: PlanInput, builder: PlanBuilder, partition: Thresholds) -> PlanBuilder:
    """Publish a manually lowered partition, and approve the first step that allows it.

    Example: of 8 replicas, the remaining steps leave 6, 4 and 0 on stable. A user sets the partition to 5.
    That approves the step that leads to 4, but the partition stays at 5.
    """
    state = builder.state
    bounds = replica_bounds(inputs.kind, builder.history, state)
    stages = gates.remaining_stages(inputs.kind, state, bounds.counts)
    matching_stage = next((stage for stage in stages if is_at_or_below(stage.partition, partition)), None)
    builder = builder.with_partition(partition, lowest_partition(state.lowest_partition, partition))
    if matching_stage is None:
        return builder
    gate = gates.build_step_gate(builder.history, state, matching_stage.step, partition, bounds)
    builder = replace(builder, approved=gate.approval(builder.approved_base))
    builder = builder.with_published(step=step_reached(inputs.kind, state, bounds, gate))
    builder = builder.with_state(since=replace(state.since, proven=format_timestamp(inputs.now)))
    one_object = strategy_of(inputs.kind).one_object
    edit = "the partition was lowered" if one_object else "the candidate was scaled up"
    message = f"{edit} by hand: this approves {matching_stage.step.name}, up to that size"
    return builder.note("STEP_SKIPPED", message)


_POD_PATHS = (("spec", "template"), ("spec", "components"), ("spec", "services"))
"""The fields that define pods, across all workload kinds."""


def matches_revision(
    inputs: PlanInput,
    builder: PlanBuilder,
    manifest: Object,
    revision_and_controls: tuple[str | None, Object],
) -> bool:
    """Return whether an object defines the pods of a revision with the given controls (replicas etc.).

    The service's labels are ignored: a user who reverts an image by hand leaves the other revision's labels
    in place.
    """
    expected = _render_pods(inputs, builder, *revision_and_controls)
    return _strip_labels(_pod_fields(manifest)) == _strip_labels(expected)


def _render_pods(inputs: PlanInput, builder: PlanBuilder, revision_id: str | None, controls: Object) -> Json:
    revision = builder.history[revision_id or ""]
    graph = builder.state.graph(revision.id) or Graph("", revision.id)
    return _pod_fields(graphs.render_graph(inputs.kind, inputs.key.namespace, revision, controls, graph))


def _pod_fields(manifest: Object) -> Json:
    return [at(manifest, *path) for path in _POD_PATHS]


def _strip_labels(value: Json) -> Json:
    """Remove the service's labels recursively, along with any mapping that becomes empty as a result."""
    if isinstance(value, list):
        return [_strip_labels(item) for item in value]
    if not isinstance(value, dict):
        return value
    stripped = {name: _strip_labels(part) for name, part in value.items() if not name.startswith(OUR_PREFIX)}
    return {name: part for name, part in stripped.items() if part != {} or value[name] == {}}


def _restrict(partition: Thresholds, components: set[str]) -> Thresholds:
    return {name: number for name, number in partition.items() if name in components}
