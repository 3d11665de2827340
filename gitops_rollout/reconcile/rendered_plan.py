"""Render a workload's plan into file changes. No I/O.

The planner returns a new state. This module renders that state, compares the files with the published ones on
the output branch, and splits the difference into up to three commits: the main change, a cleanup that prunes
old revisions, and the next gate. `Publisher` writes and pushes them.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from datetime import datetime

from gitops_rollout.api.impact import Impact, Verdict
from gitops_rollout.api.policy.policy import GateMode
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.output.change_summary import ChangeSummary
from gitops_rollout.output.commit_message import summarize_transition
from gitops_rollout.output.render.context import RenderContext
from gitops_rollout.output.render.workload import inventory, render_gate_folder, render_workload_folder
from gitops_rollout.planner.controller_profile import record_profile
from gitops_rollout.planner.phases.source_spec import image_updates, replica_ownership, resizing
from gitops_rollout.planner.plan import Plan, needs_commit, stamp_plan
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import Fence, State
from gitops_rollout.planner.state.origin import as_requested
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.rollout_file import folder_digest, highest_seq
from gitops_rollout.planner.strategies.bounds import replica_bounds
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.planner.strategies.parallel.creation import parallel_impact
from gitops_rollout.planner.strategies.parallel.surge import policy_towards
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.reconcile.guards.recovery.plan import RecoveredPlan
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.config_map_diff import compare_specs
from gitops_rollout.workloads.own_counts import separate_scaling
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.describe import describe_revision
from gitops_rollout.workloads.revisions.history import History

FileChanges = Mapping[str, bytes | None]
"""File contents by path relative to a workload's folder; None removes the file."""


@dataclass(frozen=True, slots=True)
class RenderedPlan:
    """A workload's plan, with its final state and the file changes of each commit."""

    key: WorkloadKey
    plan: Plan
    state: State
    files: Mapping[str, bytes]
    """The folder's files after both commits. Emptied to save memory if no gate is built on them."""
    main_changes: FileChanges
    """The changes of the main commit."""
    cleanup_changes: FileChanges
    """The changes of a second commit, which prunes old revisions."""
    change_summary: str
    """A summary of the change for the commit message; empty if there is no main commit."""
    render_context: RenderContext
    previous_state: State | None = None
    """The state in effect before this pass, including a merged gate. None for a new workload."""
    change_wording: str = ""
    """The displayed wording of `change_summary`."""

    def gate_files(self) -> FileChanges:
        """Return the changes that merging the next gate makes on top of `files`."""
        gate = self.plan.gate
        if gate is None:
            return {}
        # The fence identifies the version of the folder that the gate is built on, so an outdated gate
        # conflicts.
        base = Fence(self.state.seq, folder_digest(self.files))
        context = replace(
            self.render_context, published_files=self.files, stale_paths=frozenset(), revisions_verified=True
        )
        return diff_files(
            self.files, render_gate_folder(context, self.state, base, self.plan.pruned_history, gate)
        )


def render_plan(
    kind: Kind,
    key: WorkloadKey,
    plan: Plan,
    published: PublishedState | None,
    commit_and_time: tuple[str, datetime],
) -> RenderedPlan:
    """Render a plan and compare it with `published`, which is None for a new workload.

    `commit_and_time` is the source commit and the time of this pass.
    """
    before = dict(published.file.files) if published else {}
    context = RenderContext(key, kind, before, published.stale_files if published else frozenset())
    if isinstance(plan, RecoveredPlan):
        context = replace(context, published_files=plan.live_files)
    # A blocked workload gets no commit, unless the plan changes its state anyway, as an abort does.
    if plan.blocked and (published is None or plan.state == published.file.state):
        return RenderedPlan(key, plan, plan.state, before, {}, {}, "", context)
    if plan.deletes_folder:
        removals: FileChanges = dict.fromkeys(before)
        return RenderedPlan(
            key, plan, plan.state, {}, removals, {}, "remove", context, _state_before_pass(plan, published)
        )
    state_changed = published is None or needs_commit(plan, published)
    files, summary = before, ChangeSummary.of("")
    if state_changed:
        # Each commit gets a sequence number above all that the cluster may have seen, even in reverted
        # commits.
        last_seq = max(highest_seq(before), plan.state.seq, published.highest_seq if published else 0)
        plan = stamp_plan(
            replace(plan, state=record_profile(kind, plan.state)), last_seq + 1, *commit_and_time
        )
        if published is not None and _leaves_no_trace(published.file.state, plan.state):
            context = replace(context, stale_paths=frozenset(before))
        files = render_workload_folder(context, plan.state, plan.approved, plan.history)
        summary = summarize_transition(
            published, plan.state, all_at_once=not kind.under(plan.state.strategy).splits
        )
    final_files = files
    # The cleanup is a commit of its own, so it takes the next sequence number.
    if plan.pruned_history != plan.history:
        pruned = stamp_plan(plan, plan.state.seq + 1, *commit_and_time)
        final_files = render_workload_folder(
            replace(context, published_files=files, stale_paths=frozenset()),
            pruned.state,
            plan.approved,
            plan.pruned_history,
        )
        plan = pruned
    state = replace(plan.state, inventory=inventory(key, plan.pruned_history, plan.state))
    main_changes = diff_files(before, files)
    if published is not None and published.recovery_reason:
        # The state was restored from an older commit, so any file at the branch head may differ from the one
        # that was read. Write them all.
        main_changes = {**main_changes, **files}
    cleanup_changes = diff_files(files, final_files)
    if plan.gate is None:
        # Only a gate needs the complete files. Drop them otherwise, to save memory in large fleets.
        final_files, context = {}, replace(context, published_files={})
    return RenderedPlan(
        key,
        plan,
        state,
        final_files,
        main_changes,
        cleanup_changes,
        summary.stored,
        context,
        _state_before_pass(plan, published),
        summary.shown,
    )


def _state_before_pass(plan: Plan, published: PublishedState | None) -> State | None:
    """Return the state in effect before this pass.

    A merged gate takes effect at once, although only the following pass records it in the rollout file. Right
    after a merge, the planned state is therefore the one already in effect.
    """
    if published is None:
        return None
    # A gate was merged since the service's last commit (`last_written`), and the plan accepts its approval.
    merged = (
        plan.approved is not None
        and plan.approved == published.file.approved != published.last_written.approved
    )
    return plan.state if merged else published.file.state


def diff_files(before: Mapping[str, bytes], after: Mapping[str, bytes]) -> FileChanges:
    """Return the changes that turn the files `before` into `after`."""
    changes: dict[str, bytes | None] = {
        path: content for path, content in after.items() if before.get(path) != content
    }
    changes.update(dict.fromkeys(before.keys() - after.keys()))
    return changes


def revision_display_names(history: History, state: State) -> dict[str, str]:
    """Return display names, by id, for the stable, candidate, offered and rejected revisions."""
    rejected = state.rejected.revision if state.rejected else None
    shown = (state.stable, state.candidate, state.offered, rejected)
    return {
        revision.id: describe_revision(as_requested(state, revision))
        for revision in history
        if revision.id in shown
    }


def offered_impact(kind: Kind, key: WorkloadKey, plan: Plan) -> Impact | None:
    """Return the semantic diff from stable to the revision offered for rollout; None if there is none.

    Both sides use the current controls, each with its own replica counts. If an earlier revision was
    published to all replicas at once but never confirmed, the diff starts from that one instead.
    """
    kind = kind.under(plan.state.strategy)
    before = plan.history.get(gates.unconfirmed_candidate(kind, plan.state) or plan.state.stable)
    offered = plan.history.get(plan.state.offered)
    if before is None or offered is None:
        return None
    old_controls, controls = (
        kind.with_counts(own, observed_counts(own))
        for own in (controls_of(kind, plan.state, revision.id) for revision in (before, offered))
    )
    new = plan.history.spec(key, offered.text, controls, offered.config_maps)
    old = plan.history.spec(key, before.text, old_controls, before.config_maps)
    policy = plan.state.accepted.parsed_policy
    impact = replica_ownership.warn_of_unknown_count(kind, policy, controls, compare_specs(kind, old, new))
    impact = resizing.warn_of_waiting_counts(kind, old, new, impact)
    impact = image_updates.describe_recorded_update(kind, policy, new, (before, offered), impact)
    # Under the Parallel strategy the revision gets its own object (a graph). `holds` lists its components if
    # it runs only routers.
    graph = plan.state.graph(offered.id)
    routers = graph.holds if graph is not None else ()
    impact = parallel_impact(kind, old, new, impact, routers, policy_towards(kind, plan.state, offered.id))
    if not strategy_traits(kind).object_per_revision:
        impact = separate_scaling(kind, old, new, impact)
    # The correction below only applies where a partition divides one object's replicas by ordinal
    # (`rolls_back_by_template`), and each component rolls separately.
    if not strategy_traits(kind).rolls_back_by_template or not kind.by_component(controls):
        return impact
    return _with_relabelled_components(
        impact, kind, new, replica_bounds(kind, plan.history, plan.state).counts
    )


def _with_relabelled_components(impact: Impact, kind: Kind, new: Spec, moving: Collection[str]) -> Impact:
    """Mark unchanged components as restarting if the rollout moves them anyway.

    This happens when only their revision label changes: the label is fixed when a revision is recorded, and
    one recorded before RoleRollingUpdate was chosen identifies the whole workload, not the role.

    Example: a revision changes only the `decode` role, but `prefill` gets a new label and restarts as well.
    `moving` names the components whose replicas the rollout replaces.
    """
    restarting = {component.name: component for component in kind.footprint(new, Verdict.RESTART)}
    affected = {
        component.name for component in impact.components if component.verdict is Verdict.NO_CHANGE
    } & set(moving)
    if not affected:
        return impact
    components = tuple(
        restarting[component.name] if component.name in affected else component
        for component in impact.components
    )
    message = (
        f"{', '.join(sorted(affected))}: restarts, too, but only its revision label changes. The label dates "
        "from before RoleRollingUpdate"
    )
    warnings = (*impact.warnings, Problem(code="RELABELLED", message=message))
    return replace(impact, components=components, warnings=warnings)


def _leaves_no_trace(before: State, after: State) -> bool:
    """Return whether an abort ends that may have changed only the candidate's own object, which now goes.

    The remaining objects then get this commit's number. By that number, a pass notices a restored backup,
    which would otherwise resume the rollout without a merge.
    """
    has_ended = before.phase is RolloutPhase.ROLLING_BACK and after.candidate is None
    if not has_ended or before.rejected is None or not before.graphs:
        return False
    return any(step.gate is not GateMode.MERGE for step in before.accepted.parsed_policy.steps)
