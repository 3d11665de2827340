"""Plan one workload in a pass: read its inputs, decide, and render the result as file changes."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from typing import TYPE_CHECKING

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.hold import Hold
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.checks.metrics.observer import MetricsObserver
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.optional_reads import or_empty
from gitops_rollout.cluster.observe.own_objects import injected_labels
from gitops_rollout.cluster.sync_tools.sync_state import add_sync_state
from gitops_rollout.output.gates.text.message_layout import command_target
from gitops_rollout.output.published_state import Unpublished
from gitops_rollout.output.render.root import path_taken_problem
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.gate import ATTACH, COMPLETE
from gitops_rollout.planner.state.inputs import Command, Desired, LiveWorkload, PlanInput, PublishedState
from gitops_rollout.planner.traffic.routing import changed_components
from gitops_rollout.reconcile.desired_state import DesiredState
from gitops_rollout.reconcile.environments import EarlierEnvironments
from gitops_rollout.reconcile.first_publication import plan_first_publication
from gitops_rollout.reconcile.guards.decide import decide
from gitops_rollout.reconcile.guards.idle_routes import start_routes_idle
from gitops_rollout.reconcile.guards.outage import Outage, Watch, watch
from gitops_rollout.reconcile.guards.surroundings import Surroundings
from gitops_rollout.reconcile.objects.new_kinds import why_move_waits
from gitops_rollout.reconcile.objects.opted_out import check_opt_out, check_tracking
from gitops_rollout.reconcile.objects.routes_and_folders import find_dead_backend, find_route_conflict
from gitops_rollout.reconcile.objects.stored_objects import read_written_services
from gitops_rollout.reconcile.planning import add_observations, plan_new_workload
from gitops_rollout.reconcile.rendered_plan import RenderedPlan, render_plan
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.reconcile.stop_advice import warn_of_paused_syncs
from gitops_rollout.reconcile.upstream.server_dry_run import ServerDryRun
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.lint.pairing import warn_of_mixed_pairs
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.rendering.prune_protection import remove_prune_protection

if TYPE_CHECKING:
    from gitops_rollout.checks.probe.prober import Prober


@dataclass(frozen=True, kw_only=True)
class WorkloadPlanner:
    """Plans the workloads of one pipeline. `Reconciler` describes the fields."""

    pipeline: Pipeline
    commands: Mapping[WorkloadKey, Command]
    metrics_observer: MetricsObserver
    earlier_environments: EarlierEnvironments
    cluster_observer: ClusterObserver | None
    server_dry_run: ServerDryRun | None
    unread_crds: Collection[str]
    prober: Prober | None = None
    outage: Outage | None = None

    def plan(
        self, snapshot: Snapshot, location: WorkloadLocation, now: datetime, queue_hold: Hold | None = None
    ) -> WorkloadReport | RenderedPlan:
        """Return the workload's files, or a report that explains why it cannot be planned."""
        key = location.key
        published = self._read(snapshot, location)
        if isinstance(published, WorkloadReport):
            return published
        inputs = self._gather_inputs(snapshot, location, published, now)
        desired = inputs.desired
        if (search := snapshot.change_search) is not None:
            inputs = replace(
                inputs,
                search_change=search.find,
                compare_commits=search.is_later,
                search_controls=search.find_unscaled_controls,
            )
        if queue_hold:
            inputs = inputs.with_holds(queue_hold)
        if isinstance(published, PublishedState):
            if desired.spec is not None and desired.spec.claims:
                published = replace(published, history=replace(published.history, claims=desired.spec.claims))
            if self.outage is not None:
                inputs, published = self.outage.resume(inputs, published)
            rendered = decide(inputs, published, self._surroundings(snapshot, location, published))
            rendered = self._with_paused_syncs(snapshot, location, rendered)
            checklist = (
                *rendered.plan.checklist,
                *_describe_move(snapshot.desired_state, key, rendered.plan),
            )
            notes, state = rendered.plan.notes, rendered.state
            stable, offered = map(rendered.plan.history.get, (state.stable, state.offered))
            if stable is not None and offered is not None and key in snapshot.source.specs:
                policy = state.accepted.parsed_policy
                changed = changed_components(location.kind, stable.text, offered.text)
                notes += tuple(warn_of_mixed_pairs(snapshot.source, key, policy, changed=changed))
            return replace(rendered, plan=replace(rendered.plan, checklist=checklist, notes=notes))
        return self._plan_unpublished(snapshot, location, inputs, published)

    def watch(
        self, snapshot: Snapshot, location: WorkloadLocation, now: datetime, outage: Outage
    ) -> WorkloadReport | Watch:
        """Judge a workload without publishing anything."""
        known = self._read(snapshot, location)
        if not isinstance(known, PublishedState):
            return known if isinstance(known, WorkloadReport) else WorkloadReport(location.key)
        inputs = self._gather_inputs(snapshot, location, known, now)
        return watch(inputs, known, partial(self._surroundings, snapshot, location), outage)

    def _read(
        self, snapshot: Snapshot, location: WorkloadLocation
    ) -> PublishedState | Unpublished | WorkloadReport:
        key = location.key
        published = snapshot.read_published_state(location, self.pipeline.name)
        if not isinstance(published, Problem):
            return published
        if key in self.commands:
            raise Refused(f"{workload_ref(key)} is blocked, and the command had no effect: {published}")
        return WorkloadReport(key, blocked=(published,))

    def _gather_inputs(
        self,
        snapshot: Snapshot,
        location: WorkloadLocation,
        published: PublishedState | Unpublished,
        now: datetime,
    ) -> PlanInput:
        key = location.key
        state = published.file.state if isinstance(published, PublishedState) else None
        desired = self._complete(
            snapshot, location, published, snapshot.desired_state.for_workload(key, state)
        )
        if desired.is_released and self.cluster_observer is not None and not self.pipeline.apply:
            desired = check_tracking(desired, location.kind, key, self.cluster_observer)
        return PlanInput(
            key,
            location.kind,
            desired,
            now,
            snapshot.source.commit,
            self.pipeline.name,
            self.commands.get(key),
            uses_pull_requests=self.pipeline.forge is not None,
            applies_to_cluster=self.pipeline.apply,
            has_prometheus=self.pipeline.metrics is not None,
            _stops_other_model=lambda: snapshot._parks_workload,
        )

    def _with_paused_syncs(
        self, snapshot: Snapshot, location: WorkloadLocation, rendered: RenderedPlan
    ) -> RenderedPlan:
        plan = rendered.plan
        notes = (
            ()
            if self.pipeline.apply or not plan.marks
            else warn_of_paused_syncs(snapshot, location, plan.marks)
        )
        if not (paused := tuple(notes)):
            return rendered
        return replace(
            rendered, plan=replace(plan, notes=(*plan.notes, *paused), watches_cluster=True, timers=None)
        )

    def _plan_unpublished(
        self, snapshot: Snapshot, location: WorkloadLocation, inputs: PlanInput, published: Unpublished
    ) -> WorkloadReport | RenderedPlan:
        """Plan a workload without a rollout file: it is new, was deleted, or has lost the file."""
        key = location.key
        desired = inputs.desired
        command = inputs.command
        is_managed = desired.policy is not None or not location.kind.needs_opt_in
        if command is not None and (why := _why_refused(command, desired.spec is not None and is_managed)):
            raise Refused(f"{workload_ref(key)}: {why}")
        if desired.spec is None or not is_managed:
            problems = desired.problems if desired.spec else snapshot.source.refused.get(key, ())
            return WorkloadReport(key, problems=problems)
        if published.occupied_paths:
            return WorkloadReport(
                key, blocked=(path_taken_problem(f"{location.folder}/{published.occupied_paths[0]}"),)
            )
        if key in snapshot.passthrough.moving:
            path, value = snapshot.passthrough.moving[key]
            if waits := why_move_waits(snapshot.output, path, value, self.cluster_observer, inputs.now):
                return WorkloadReport(key, blocked=(waits,), depends_on_cluster=True)
            # Without a cluster, the published file is the best evidence of the running spec.
            if running := location.kind.observed.read(remove_prune_protection(value)):
                labels = next(iter(injected_labels(value).values()), {})
                inputs = replace(inputs, live_workload=LiveWorkload(running, pod_labels=labels))
        inputs = start_routes_idle(inputs, None, snapshot, self.cluster_observer)
        initial_plan = plan_new_workload(
            inputs,
            desired.spec,
            published.last_seq,
            location,
            self.cluster_observer,
            snapshot=snapshot,
            plan_start=partial(plan_first_publication, self.earlier_environments, snapshot.source),
        )
        if isinstance(initial_plan, Hold):
            return WorkloadReport(key, closed=initial_plan.message, hold=initial_plan, look_again=inputs.now)
        if isinstance(initial_plan, Problem):
            return WorkloadReport(key, blocked=(initial_plan,), depends_on_cluster=True)
        return render_plan(location.kind, key, initial_plan, None, (inputs.source_commit, inputs.now))

    def _surroundings(
        self, snapshot: Snapshot, location: WorkloadLocation, published: PublishedState
    ) -> Surroundings:
        def observe(inputs: PlanInput) -> tuple[PlanInput, Plan | None]:
            profiled = replace(location, kind=inputs.kind)
            cluster, settings = self.cluster_observer, self.pipeline.cluster
            inputs, trial_plan = add_observations(inputs, published, profiled, cluster, self.metrics_observer)
            inputs = add_sync_state(inputs, published.file.state, lambda: snapshot.syncers)
            if self.prober is not None:
                keys = settings.probe_keys if settings else ()
                services = partial(read_written_services, snapshot, location.key.namespace)
                inputs = self.prober.add_results(
                    inputs,
                    published,
                    cluster.pods if cluster else None,
                    keys,
                    services,
                    list_nodes=lambda: or_empty(cluster.list_if_allowed("v1", "Node", "")) if cluster else (),
                    tls=settings.probe_tls if settings else (),
                )
            has_results = inputs.probe_results or inputs.stable_answers or inputs.sound_probes
            return inputs, None if has_results else trial_plan

        def derive(cluster: ClusterFacts | None) -> Desired:
            desired = snapshot.desired_state.for_new_revision(location.key, published.file.state, cluster)
            return self._complete(snapshot, location, published, desired)

        return Surroundings(
            derive=derive,
            pipeline=snapshot.desired_state.pipeline,
            git=snapshot,
            observe=observe,
            cluster=self.cluster_observer,
            judge_step=self.server_dry_run.judge if self.server_dry_run is not None else None,
            earlier_environments=self.earlier_environments,
            unread_crds=self.unread_crds,
        )

    @staticmethod
    def _complete(
        snapshot: Snapshot,
        location: WorkloadLocation,
        published: PublishedState | Unpublished,
        desired: Desired,
    ) -> Desired:
        """Return the desired state, marked as obstructed if a user's file occupies the route's path."""
        desired = replace(desired, config_maps=snapshot.config_maps.inputs_for(location.key))
        if location.key in snapshot.desired_state.opted_out and isinstance(published, PublishedState):
            held = check_opt_out(snapshot.source, location.key, published)
            problems = (held,) if held else ()
            return replace(desired, problems=problems, is_released=held is None, has_opted_out=True)
        policy = desired.policy
        if (
            policy
            and isinstance(published, PublishedState)
            and (dead := find_dead_backend(snapshot, location.key, published, policy.gateway))
        ):
            # Accepting the policy would publish that route at once, and it may win over the generated one.
            return replace(desired, policy=None, problems=(*desired.problems, dead))
        conflict = find_route_conflict(snapshot, location, published, policy.gateway) if policy else None
        if conflict is None:
            return desired
        return replace(desired, problems=(*desired.problems, conflict), route_obstructed=True)


def _why_refused(command: Command, is_publishable: bool) -> str:
    """Before the first publication, only `promote --override` does anything."""
    if not (command.override and command.reason and is_publishable):
        return "it is not published yet"
    return "" if command.step == COMPLETE else f"a first publication has no steps; use --to {COMPLETE}"


def _describe_move(desired: DesiredState, key: WorkloadKey, plan: Plan) -> Iterator[str]:
    """Yield a warning for the gates that delete the old workload, or attach the route of the new one."""
    if plan.gate is None:
        return
    if plan.state.withdraw is not None:
        if successors := desired.possible_successors.get(key):
            yield _describe_successors(desired, key, successors)
    elif plan.gate.step == ATTACH:
        former = [old for old, successors in desired.possible_successors.items() if key in successors]
        if former:
            yield (
                f"{first_few([*map(workload_ref, former)])} has left the source, but is still published. If "
                "this workload replaces it, merge this gate before those that delete it. Until then, a route "
                "of it for the same requests may keep all of them"
            )


def _describe_successors(desired: DesiredState, key: WorkloadKey, successors: list[WorkloadKey]) -> str:
    names = first_few([*map(workload_ref, successors)])
    lead = (
        f"it has moved to {names}. Merge"
        if key in desired.moved
        else f"the source still has {names}. If this workload has moved there, merge"
    )
    target = command_target(successors[0], desired.pipeline.label)
    return (
        f"{lead} only once `gitops-rollout status {target}` shows that it serves, and clients can reach it: "
        "if it has a generated route, merge its gate `attach` first. The service does not check this"
    )
