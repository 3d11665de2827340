"""Plan one workload in a pass: read its inputs, decide, and render the result as file changes."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial

from gitops_rollout.analysis.observer import MetricsObserver
from gitops_rollout.api.hold import Hold
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.errors import (
    Refused,
)
from gitops_rollout.gates.branches import without_drafts
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.output.published_state import Unpublished
from gitops_rollout.output.render.root import path_taken_problem
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.ports import Repository
from gitops_rollout.reconcile.config_warning import note_unversioned_config
from gitops_rollout.reconcile.environments import EarlierEnvironments
from gitops_rollout.reconcile.former_names import keep_former_names
from gitops_rollout.reconcile.objects.routes_and_folders import (
    find_route_conflict,
)
from gitops_rollout.reconcile.objects.running_revisions import keep_running_revisions
from gitops_rollout.reconcile.planning import add_observations, hold_for_profile, plan_new_workload
from gitops_rollout.reconcile.rendered_plan import RenderedPlan, render_plan
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.reconcile.stable_guard import guard_stable
from gitops_rollout.reconcile.upstream.server_dry_run import ServerDryRun
from gitops_rollout.reconcile.upstream.unread_crd import excuse_known_problems
from gitops_rollout.report.pass_report import WorkloadReport
from gitops_rollout.rollout.controller_profile import select_profile
from gitops_rollout.rollout.plan import Plan, hold_gate_without_source, why_command_refused
from gitops_rollout.rollout.state.inputs import Command, Desired, PlanInput, PublishedState


@dataclass(frozen=True, kw_only=True)
class WorkloadPlanner:
    """Plans the workloads of one pipeline. `Reconciler` describes the fields."""

    pipeline: Pipeline
    output: Repository
    commands: Mapping[WorkloadKey, Command]
    metrics_observer: MetricsObserver
    earlier_environments: EarlierEnvironments
    cluster_observer: ClusterObserver | None
    server_dry_run: ServerDryRun | None
    unread_crds: Collection[str]

    def plan(
        self, snapshot: Snapshot, location: WorkloadLocation, now: datetime, queue_reason: Hold | str = ""
    ) -> WorkloadReport | RenderedPlan:
        """Return the workload's files, or a report that explains why it cannot be planned."""
        key = location.key
        published = snapshot.read_published_state(location, self.pipeline.name)
        if isinstance(published, Problem):
            if key in self.commands:
                raise Refused(f"{workload_ref(key)} is blocked, and the command had no effect: {published}")
            return WorkloadReport(key, blocked=(published,))
        desired, command = (
            replace(self._desired(snapshot, location, published), awaited_rollouts=str(queue_reason)),
            self.commands.get(key),
        )
        # If the source is unreadable, keep the source commit that the rollout file last recorded.
        commit = snapshot.source.commit or (
            published.file.state.accepted.commit if isinstance(published, PublishedState) else ""
        )
        inputs = PlanInput(key, location.kind, desired, now, commit, self.pipeline.name, command)
        inputs = replace(
            inputs, uses_pull_requests=self.pipeline.forge is not None, applies_to_cluster=self.pipeline.apply
        )
        if isinstance(published, PublishedState):
            return self._plan_published(snapshot, location, inputs, published)
        # From here on, the workload has no rollout file: it is new, or its deletion has completed.
        if command is not None:
            raise Refused(f"{workload_ref(key)}: it is not published yet")
        if desired.spec is None:
            return WorkloadReport(key, problems=snapshot.source.refused.get(key, ()))
        if published.occupied_paths:
            return WorkloadReport(
                key, blocked=(path_taken_problem(f"{location.folder}/{published.occupied_paths[0]}"),)
            )
        initial_plan = plan_new_workload(
            inputs, desired.spec, published.last_seq, location, self.cluster_observer
        )
        if isinstance(initial_plan, Problem):
            return WorkloadReport(key, blocked=(initial_plan,), depends_on_cluster=True)
        return render_plan(location.kind, key, initial_plan, None, (commit, now))

    def _plan_published(
        self, snapshot: Snapshot, location: WorkloadLocation, inputs: PlanInput, published: PublishedState
    ) -> RenderedPlan:
        """Plan a workload that has a rollout file, for the controller version that its rollout runs under."""
        gates = snapshot.gates_of(location.key)
        kind = select_profile(location.kind, published, gates)
        open_gates = partial(without_drafts, self.output, gates)
        inputs, warnings = hold_for_profile(
            replace(inputs, kind=kind), published, self.cluster_observer, open_gates
        )
        inputs, rename_warnings = keep_former_names(inputs, published, snapshot.source)
        inputs, trial_plan = add_observations(
            inputs, published, replace(location, kind=kind), self.cluster_observer, self.metrics_observer
        )

        def plan_with(inputs: PlanInput, precomputed: Plan | None = None) -> Plan:
            if inputs.command is not None and (why := why_command_refused(inputs, published)):
                raise Refused(f"{workload_ref(location.key)}: {why}")
            return self.earlier_environments.plan_workload(inputs, published, precomputed, snapshot.source)

        def plan_and_render(inputs: PlanInput, precomputed: Plan | None = None) -> RenderedPlan:
            source = snapshot.source
            planned = plan_with(inputs, precomputed)
            planned = guard_stable(snapshot, inputs, planned, self.cluster_observer, plan_with)
            if source.repository_error:
                planned = hold_gate_without_source(kind, planned, open_gates())
            planned = keep_running_revisions(planned, published, location, self.cluster_observer)
            if kind.kind in self.unread_crds:
                planned = excuse_known_problems(kind, planned, published, inputs.now)
            unversioned = note_unversioned_config(snapshot.desired_state.pipeline, source, inputs, planned)
            planned = replace(planned, notes=(*planned.notes, *warnings, *unversioned, *rename_warnings))
            return render_plan(kind, location.key, planned, published, (inputs.source_commit, inputs.now))

        def plan_with_hold(reason: str) -> RenderedPlan:
            return plan_and_render(replace(inputs, desired=replace(inputs.desired, awaited_rollouts=reason)))

        rendered = plan_and_render(inputs, trial_plan)
        if self.server_dry_run is None:
            return rendered
        files = published.file.files
        return self.server_dry_run.check_step(rendered, files, open_gates, plan_with_hold, inputs.now)

    @staticmethod
    def _desired(
        snapshot: Snapshot, location: WorkloadLocation, published: PublishedState | Unpublished
    ) -> Desired:
        """Return the desired state, marked as obstructed if a user's file occupies the route's path."""
        desired = snapshot.desired_state.for_workload(location.key)
        desired = replace(desired, config_maps=snapshot.config_maps.inputs_for(location.key))
        policy = desired.policy
        conflict = find_route_conflict(snapshot, location, published, policy.gateway) if policy else None
        if conflict is None:
            return desired
        return replace(desired, problems=(*desired.problems, conflict), route_obstructed=True)
