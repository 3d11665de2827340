"""Decide the next change of a published workload: the planner, and every safety rule around it."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.problems import Problem
from gitops_rollout.output.gates.branches import without_drafts
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.controller_profile import select_profile
from gitops_rollout.planner.phases.timing import SOURCE_UNREADABLE, find_unknown_policy
from gitops_rollout.planner.plan import Plan, hold_gate_without_source, why_command_refused
from gitops_rollout.planner.route_sync import hold_drained_gate
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.traffic.routing import published_route
from gitops_rollout.reconcile.guards.adopted_pods import label_adopted_pods, select_adopted_pods
from gitops_rollout.reconcile.guards.config_warning import note_unversioned_config
from gitops_rollout.reconcile.guards.controller_hold import hold_for_profile
from gitops_rollout.reconcile.guards.count_guard import guard_released_counts
from gitops_rollout.reconcile.guards.deferred_edits import defer_edits
from gitops_rollout.reconcile.guards.derived_policy import derive_if_due, keep_derivation_due
from gitops_rollout.reconcile.guards.dry_run import hold_refused_step, refuse_controls, retry_controls
from gitops_rollout.reconcile.guards.former_names import keep_former_names
from gitops_rollout.reconcile.guards.idle_routes import start_routes_idle
from gitops_rollout.reconcile.guards.lower_count import guard_lower_count
from gitops_rollout.reconcile.guards.neighbours import observe_with_freed_room
from gitops_rollout.reconcile.guards.policy_guard import guard_policies
from gitops_rollout.reconcile.guards.recorded_budgets import keep_recorded_budgets
from gitops_rollout.reconcile.guards.room_guard import guard_room
from gitops_rollout.reconcile.guards.running_revisions import keep_running_revisions
from gitops_rollout.reconcile.guards.service_discovery import follow_services
from gitops_rollout.reconcile.guards.smaller_workers import guard_smaller_workers
from gitops_rollout.reconcile.guards.stable_guard import guard_stable
from gitops_rollout.reconcile.guards.stop_marks import add_stop, find_marks
from gitops_rollout.reconcile.guards.surroundings import ClusterReader, GitView, Surroundings
from gitops_rollout.reconcile.guards.uncounted_groups import guard_uncounted_groups
from gitops_rollout.reconcile.guards.unrecorded_pods import guard_unrecorded_pods
from gitops_rollout.reconcile.rendered_plan import RenderedPlan, render_plan
from gitops_rollout.reconcile.upstream.unread_crd import excuse_known_problems
from gitops_rollout.workloads.registry import workload_ref


@dataclass(slots=True)
class _Case:
    """One workload, as the rule at `position` in `_PLAN_RULES` sees it."""

    position: int
    inputs: PlanInput
    precomputed: Plan | None
    """The planner's result for `inputs`, if it is known already."""
    published: PublishedState
    surroundings: Surroundings
    location: WorkloadLocation
    git: GitView
    cluster: ClusterReader | None

    def planned(self) -> Plan:
        """Return the plan of the rules above this one."""
        return self.plan(self.inputs, self.precomputed)

    def plan(self, inputs: PlanInput, precomputed: Plan | None = None) -> Plan:
        """Return the plan of the rules above this one for another input, such as one with a hold."""
        above = replace(self, position=self.position - 1, inputs=inputs, precomputed=precomputed)
        return _PLAN_RULES[above.position](above)


def _run_planner(case: _Case) -> Plan:
    if case.inputs.command is not None and (why := why_command_refused(case.inputs, case.published)):
        raise Refused(f"{workload_ref(case.inputs.key)}: {why}")
    environments = case.surroundings.earlier_environments
    return environments.plan_workload(case.inputs, case.published, case.precomputed, case.git.source)


def _hold_new_gate(case: _Case) -> Plan:
    """Without a valid spec only new gates wait. `gate_timing` cannot tell them from the open ones."""
    planned = case.planned()
    unknown_policy = find_unknown_policy(case.inputs.desired, planned.state)
    if hold := SOURCE_UNREADABLE if case.git.source.repository_error else unknown_policy:
        open_gates = _list_open_gates(case.git, case.inputs)
        return hold_gate_without_source(case.inputs.kind, planned, open_gates, hold)
    return planned


def _excuse_unread_crd(case: _Case) -> Plan:
    if case.inputs.kind.kind not in case.surroundings.unread_crds:
        return case.planned()
    return excuse_known_problems(case.inputs.kind, case.planned(), case.published, case.inputs.now)


def _hold_drained_gate(case: _Case) -> Plan:
    open_gates = partial(_list_open_gates, case.git, case.inputs)
    return hold_drained_gate(case.inputs.kind, case.planned(), case.published, case.inputs.now, open_gates)


_PLAN_RULES: tuple[Callable[[_Case], Plan], ...] = (
    # Run the planner, and hold a revision that an earlier pipeline has not cleared.
    _run_planner,
    # Tell an adopted object's pods from its successor's.
    lambda c: select_adopted_pods(c.cluster, c.published, c.plan, c.inputs, c.precomputed),
    # Read the label by which a pool selects adopted pods within one object.
    lambda c: label_adopted_pods(c.cluster, c.plan, c.inputs, c.precomputed),
    # Record the Services that follow the revisions.
    lambda c: follow_services(c.surroundings, c.published, c.plan, c.inputs, c.precomputed),
    # Keep the fields of other objects that a revision still needs.
    lambda c: defer_edits(c.git, c.plan, c.inputs, c.precomputed, before=c.published.file.state),
    # Keep requests away from a route or pool until the gateway's policies apply to it.
    lambda c: guard_policies(c.surroundings, c.published, c.plan, c.inputs, c.precomputed),
    # Keep the pods of stable that nothing could replace.
    lambda c: guard_stable(c.git, c.inputs, c.planned(), c.cluster, c.plan),
    # Lower stable's count for a candidate only if that will get the room.
    lambda c: guard_lower_count(c.inputs, c.published.file.state, c.planned(), c.cluster, c.plan),
    # Stop a serving pod only if its successor will get the room.
    lambda c: guard_room(c.inputs, c.published.file.state, c.planned(), c.cluster, c.plan),
    # Hold planned workers in one object that would lose GPUs.
    lambda c: guard_smaller_workers(c.inputs, c.planned(), c.plan),
    # Hold a routed step in place whose autoscaled groups no cluster shows.
    lambda c: guard_uncounted_groups(c.inputs, c.planned(), c.cluster, c.plan),
    # Hold an update in place of pods that the controller has no record of.
    lambda c: guard_unrecorded_pods(c.inputs, c.planned(), c.cluster, c.plan),
    # Hold the gate `replicas` until the count has another owner.
    lambda c: guard_released_counts(c.inputs.key, c.planned(), c.cluster),
    # Open no new gate while the source or the policy is unknown.
    _hold_new_gate,
    # Keep the records of the revisions that pods still run.
    lambda c: keep_running_revisions(c.planned(), c.published, c.location, c.cluster),
    # Only warn of a problem that the cluster's unread CRD may not have.
    _excuse_unread_crd,
    # Under Manual proof, open no gate `drained` before its route has had time to take effect.
    _hold_drained_gate,
)
"""The rules that make a plan, in order. Each one judges the plan of the rules above it."""


def decide(inputs: PlanInput, published: PublishedState, surroundings: Surroundings) -> RenderedPlan:
    """Return the workload's next state, gate and files. Raise Refused if its command cannot be carried out.

    A rollback that cannot be published at once is offered through a gate, unless `--now` forbids that.
    """
    command = inputs.command
    try:
        return _apply_rules(inputs, published, surroundings)
    except Refused as refusal:
        if command is None or not command.immediate:
            raise
        why = str(refusal)
    gated = _apply_rules(replace(inputs, command=replace(command, immediate=False)), published, surroundings)
    if command.forbids_gate:
        raise Refused(f"{why}; nothing was done. Leave out --now, and merge its gates")
    note = Problem(code="ROLLBACK_GATED", message=why.removeprefix(f"{workload_ref(inputs.key)}: "))
    return replace(gated, plan=replace(gated.plan, notes=(*gated.plan.notes, note)))


def _apply_rules(inputs: PlanInput, published: PublishedState, surroundings: Surroundings) -> RenderedPlan:
    """Plan the workload under all rules.

    A rule that stops a step adds a `Hold` to the input and plans again, so the planner alone decides which
    gates are exempt, such as those of an abort. If no rule objects, the planner runs once.
    """
    before, given = published.file.state, (inputs, published)
    key = inputs.key
    git = surroundings.git
    cluster = surroundings.cluster
    open_gates = partial(_list_open_gates, git, inputs)
    location = WorkloadLocation(git.output.repository, git.output.root, key, inputs.kind)

    inputs, warnings = _prepare(inputs, published, surroundings)
    kind = inputs.kind
    # Add the facts from the cluster and from metrics, and the room that other rollouts are freeing.
    observed, trial_plan = observe_with_freed_room(inputs, surroundings)
    # Record an emergency stop. An abort may need facts that a rollout does not.
    marks = find_marks(observed, published, cluster)
    stopped = add_stop(inputs, published, marks)
    if stopped is not inputs:
        observed, trial_plan = observe_with_freed_room(stopped, surroundings)
    inputs = observed
    if inputs.stop is not None:
        published = replace(published, needs_commit=True)

    all_rules = _Case(len(_PLAN_RULES), inputs, trial_plan, published, surroundings, location, git, cluster)

    def render(inputs: PlanInput, planned: Plan) -> RenderedPlan:
        planned = keep_derivation_due(inputs, before, planned)
        config_warnings = note_unversioned_config(surroundings.pipeline, git.source, inputs, planned)
        if notes := (*warnings, *config_warnings):
            planned = replace(planned, notes=(*planned.notes, *notes))
        if marks or inputs.stop:
            planned = replace(planned, stop=inputs.stop, marks=marks)
        return render_plan(kind, key, planned, published, (inputs.source_commit, inputs.now))

    def plan_and_render(inputs: PlanInput) -> RenderedPlan:
        return render(inputs, all_rules.plan(inputs))

    planned = all_rules.plan(inputs, trial_plan)
    # Begin again if a new revision gets other defaults than those that are stored.
    if derived := derive_if_due(inputs, before, planned.state, surroundings):
        fresh = replace(given[0], desired=replace(derived, holds=given[0].desired.holds))
        return decide(fresh, given[1], replace(surroundings, derive=None))
    rendered = render(inputs, planned)
    judge = surroundings.judge_step
    if judge is None:
        return rendered
    # Leave out a change without a gate that fails its dry run.
    if refused := refuse_controls(inputs, published.file, rendered, judge):
        inputs = refused
        rendered = plan_and_render(inputs)
    # Hold a step that fails its dry run.
    rendered = hold_refused_step(
        rendered,
        published.file.files,
        open_gates,
        lambda hold: plan_and_render(inputs.with_holds(hold)),
        judge,
        inputs.now,
    )
    return retry_controls(rendered, inputs) if refused else rendered


def _prepare(
    inputs: PlanInput, published: PublishedState, surroundings: Surroundings
) -> tuple[PlanInput, tuple[Problem, ...]]:
    """Apply the rules that change the planner's input before anything is observed. Also return warnings."""
    key, git, cluster = inputs.key, surroundings.git, surroundings.cluster
    open_gates = partial(_list_open_gates, git, inputs)
    # If the source is unreadable, the last recorded commit stays.
    source_commit = inputs.source_commit or published.file.state.accepted.commit
    # Continue a rollout with the controller version that it began with.
    kind = select_profile(inputs.kind, published, git.gates_of(key))
    inputs = replace(inputs, source_commit=source_commit, kind=kind)
    # Hold a rollout that this version cannot continue safely.
    inputs, profile_warnings = hold_for_profile(inputs, published, cluster, open_gates)
    # Leave Grove's budgets where an earlier release recorded them.
    inputs = keep_recorded_budgets(inputs, published)
    # Postpone a restart that a kustomize rename would cause.
    inputs, rename_warnings = keep_former_names(inputs, published, git.source)
    # Start a route without requests if its policies apply late.
    inputs = start_routes_idle(inputs, published_route(published.file.state), git, cluster)
    # Add the verdicts of earlier pipelines.
    inputs = surroundings.earlier_environments.add_order(inputs, git.source)
    return inputs, (*profile_warnings, *rename_warnings)


def _list_open_gates(git: GitView, inputs: PlanInput) -> Mapping[str, str]:
    return without_drafts(git.output.repository, git.gates_of(inputs.key))
