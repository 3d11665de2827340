"""Decide the next change of a published workload: the planner, and every safety rule around it."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial

from gitops_rollout.errors import Refused
from gitops_rollout.gates.branches import without_drafts
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.reconcile.rendered_plan import RenderedPlan, render_plan
from gitops_rollout.reconcile.rules.adopted_pods import select_adopted_pods
from gitops_rollout.reconcile.rules.config_warning import note_unversioned_config
from gitops_rollout.reconcile.rules.controller_hold import hold_for_profile
from gitops_rollout.reconcile.rules.count_guard import guard_released_counts
from gitops_rollout.reconcile.rules.deferred_edits import defer_edits
from gitops_rollout.reconcile.rules.dry_run import _retry_controls, hold_refused_step, refuse_controls
from gitops_rollout.reconcile.rules.former_names import keep_former_names
from gitops_rollout.reconcile.rules.idle_routes import start_routes_idle
from gitops_rollout.reconcile.rules.policy_guard import guard_policies
from gitops_rollout.reconcile.rules.room_guard import guard_room
from gitops_rollout.reconcile.rules.running_revisions import keep_running_revisions
from gitops_rollout.reconcile.rules.service_discovery import follow_services
from gitops_rollout.reconcile.rules.stable_guard import guard_stable
from gitops_rollout.reconcile.rules.surroundings import Surroundings
from gitops_rollout.reconcile.rules.uncounted_groups import guard_uncounted_groups
from gitops_rollout.reconcile.upstream.unread_crd import excuse_known_problems
from gitops_rollout.rollout.controller_profile import select_profile
from gitops_rollout.rollout.phases.timing import SOURCE_UNREADABLE, find_unknown_policy
from gitops_rollout.rollout.plan import Plan, hold_gate_without_source, why_command_refused
from gitops_rollout.rollout.state.inputs import PlanInput, PublishedState
from gitops_rollout.rollout.traffic.routing import published_route


def decide(inputs: PlanInput, published: PublishedState, surroundings: Surroundings) -> RenderedPlan:
    """Return the workload's next state, gate and files. Raise Refused if its command cannot be carried out.

    A rule that stops a step adds a `Hold` to the input and plans again, so the planner alone decides which
    gates are exempt, such as those of an abort. If no rule objects, the planner runs once.
    """
    key, git, cluster = inputs.key, surroundings.git, surroundings.cluster
    source, gates = git.source, git.gates_of(key)
    open_gates = partial(without_drafts, git.output.repository, gates)
    location = WorkloadLocation(git.output.repository, git.output.root, key, inputs.kind)
    if not inputs.source_commit:  # the source is unreadable, so the last recorded commit stays
        inputs = replace(inputs, source_commit=published.file.state.accepted.commit)

    # These rules change the planner's input.
    kind = select_profile(inputs.kind, published, gates)
    inputs, warnings = hold_for_profile(replace(inputs, kind=kind), published, cluster, open_gates)
    inputs, rename_warnings = keep_former_names(inputs, published, source)
    inputs = start_routes_idle(inputs, published_route(published.file.state), git, cluster)
    inputs, trial_plan = surroundings.observe(surroundings.earlier_environments.add_order(inputs, source))

    def run_planner(inputs: PlanInput, precomputed: Plan | None = None) -> Plan:
        if inputs.command is not None and (why := why_command_refused(inputs, published)):
            raise Refused(f"{workload_ref(key)}: {why}")
        return surroundings.earlier_environments.plan_workload(inputs, published, precomputed, source)

    # These rules judge a plan.
    plan_with_selector = partial(select_adopted_pods, cluster, published, run_planner)
    plan_with_services = partial(follow_services, surroundings, published, plan_with_selector)
    plan_with_edits = partial(defer_edits, git, plan_with_services, before=published.file.state)
    plan_with_policies = partial(guard_policies, surroundings, published, plan_with_edits)
    plan_with_senders = partial(_plan_with_senders, surroundings, plan_with_policies)

    def plan_and_render(inputs: PlanInput, precomputed: Plan | None = None) -> RenderedPlan:
        planned = guard_room(
            inputs, published.file.state, plan_with_senders(inputs, precomputed), cluster, plan_with_senders
        )
        planned = guard_uncounted_groups(inputs, planned, cluster, plan_with_senders)
        planned = guard_released_counts(key, planned, cluster)
        # Without a valid spec only new gates wait. `gate_timing` cannot tell them from the open ones.
        unknown_policy = find_unknown_policy(inputs.desired, planned.state)
        if unread := SOURCE_UNREADABLE if source.repository_error else unknown_policy:
            planned = hold_gate_without_source(kind, planned, open_gates(), unread)
        planned = keep_running_revisions(planned, published, location, cluster)
        if kind.kind in surroundings.unread_crds:
            planned = excuse_known_problems(kind, planned, published, inputs.now)
        unversioned = note_unversioned_config(surroundings.pipeline, source, inputs, planned)
        if notes := (*warnings, *unversioned, *rename_warnings):
            planned = replace(planned, notes=(*planned.notes, *notes))
        return render_plan(kind, key, planned, published, (inputs.source_commit, inputs.now))

    # The dry run judges the rendered objects.
    rendered = plan_and_render(inputs, trial_plan)
    judge = surroundings.judge_step
    if judge is None:
        return rendered
    if refused := refuse_controls(inputs, published.file, rendered, judge):
        inputs = refused
        rendered = plan_and_render(inputs)
    rendered = hold_refused_step(
        rendered,
        published.file.files,
        open_gates,
        lambda hold: plan_and_render(inputs.with_holds(hold)),
        judge,
        inputs.now,
    )
    return _retry_controls(rendered, inputs) if refused else rendered


def _plan_with_senders(
    surroundings: Surroundings,
    replan: Callable[..., Plan],
    inputs: PlanInput,
    precomputed: Plan | None = None,
) -> Plan:
    return guard_stable(surroundings.git, inputs, replan(inputs, precomputed), surroundings.cluster, replan)
