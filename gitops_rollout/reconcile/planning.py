"""Prepare the planner's input for one workload, querying the cluster and metrics only when needed.

The planner is pure, so observations must be collected before it runs. Most workloads are idle and need none.
This module decides which ones do.

Terms:
- A trial plan is a run of the planner without the user's command, to see what the workload needs next.
"""

from collections.abc import Callable
from dataclasses import replace

from gitops_rollout.api.hold import Hold
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec
from gitops_rollout.checks.metrics.observer import MetricsObserver
from gitops_rollout.cluster.observe.config_maps import add_live_config_maps
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.plan import Plan, plan, plan_initial_state
from gitops_rollout.planner.state.inputs import LiveWorkload, PlanInput, PublishedState
from gitops_rollout.planner.strategies.autoscaling import autoscaled_components
from gitops_rollout.reconcile.guards.recovery.other_writers import why_not_ours, why_sync_would_prune
from gitops_rollout.reconcile.guards.recovery.plan import Unrecovered, plan_recovery
from gitops_rollout.reconcile.guards.service_discovery import with_followed_services
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.source.derivation.subject import NO_CLUSTER


def add_observations(
    inputs: PlanInput,
    published: PublishedState,
    location: WorkloadLocation,
    cluster_observer: ClusterObserver | None,
    metrics_observer: MetricsObserver,
) -> tuple[PlanInput, Plan | None]:
    """Add observations from the cluster and from metrics to the plan input.

    The workload's objects are only read from the cluster if its progress depends on them. Finding that out
    may take a trial plan. That plan is returned for reuse if the input has not changed since and there is no
    command; otherwise the second value is None.
    """
    if cluster_observer is not None:
        # Router policies are sent on every pass, also outside rollouts, so always add the acknowledgements.
        inputs = replace(
            inputs,
            observation=inputs.observation.merged_with(
                cluster_observer.router_observation(inputs.key, published)
            ),
        )
    trial_plan = (
        None
        if cluster_observer is None
        or _awaits_cluster_proof(published)
        or _needs_live_counts(inputs, published)
        or _may_act_without_merge(inputs, published)
        else plan(replace(inputs, command=None), published)
    )
    if cluster_observer is not None and (trial_plan is None or trial_plan.needs_observation):
        observation = cluster_observer.observation(location, published, inputs.now)
        inputs, trial_plan = replace(inputs, observation=inputs.observation.merged_with(observation)), None
    elif (
        cluster_observer
        and metrics_observer.find_rival
        and published.file.state.candidate
        and not inputs.command
    ):
        # The plan does not depend on the cluster, but only its pods can prove that the series are ours.
        pods = cluster_observer.observation(location, published, inputs.now).pod_identifiers
        inputs, trial_plan = (
            replace(inputs, observation=replace(inputs.observation, pod_identifiers=pods)),
            None,
        )
    observed_input = metrics_observer.add_drain_status(
        metrics_observer.add_check_results(inputs, published), published
    )
    return observed_input, trial_plan if observed_input is inputs and inputs.command is None else None


def _awaits_cluster_proof(published: PublishedState) -> bool:
    """Return whether a rollout is in progress under `proof: Cluster`. This needs no trial plan."""
    state = published.file.state
    return bool(state.candidate or state.offered) and state.accepted.parsed_policy.proof is Proof.CLUSTER


def _may_act_without_merge(inputs: PlanInput, published: PublishedState) -> bool:
    """Return whether a deadline or an abort may move traffic or stop pods, which the cluster can forbid."""
    state = published.file.state
    has_deadlines = state.has_deadlines or state.cleans_up_at_deadline
    return has_deadlines or (bool(inputs.command or inputs.stop) and state.published.has_traffic)


def _needs_live_counts(inputs: PlanInput, published: PublishedState) -> bool:
    """Return whether a command, such as `rollback`, may start a rollout that the cluster must size."""
    state = published.file.state
    kind = inputs.kind.under(state.strategy)
    return inputs.command is not None and bool(
        state.planned or autoscaled_components(kind, published.history, state)
    )


def plan_new_workload(  # noqa: PLR0913
    inputs: PlanInput,
    spec: Spec,
    last_seq: int,
    location: WorkloadLocation,
    cluster_observer: ClusterObserver | None,
    *,
    snapshot: Snapshot | None = None,
    plan_start: Callable[[PlanInput, Spec, int], Plan | Hold] = plan_initial_state,
) -> Plan | Problem | Hold:
    """Plan a workload's first publication, adopting the object that already runs in the cluster, if any.

    Return a Problem if the cluster's state prevents that. Without `snapshot`, syncs are not checked.
    `plan_start` plans a workload that is not known to run.
    """
    if cluster_observer is None:
        return (plan_start if inputs.live_workload is None else plan_initial_state)(inputs, spec, last_seq)
    own = cluster_observer.find_own_objects(location.kind, location.key, spec.text)
    if isinstance(own, Unreadable):
        return Unrecovered.because(f"cannot check whether it already runs: {own.why}")
    if own is not None:
        if snapshot is None:
            return plan_recovery(inputs, spec, last_seq, own)
        inputs = _with_derived_route(inputs, snapshot) if own.traffic else inputs
        written = snapshot.source.passthrough.neighbours(location.key.namespace).loaders.get("Service", ())
        planned = plan_recovery(inputs, spec, last_seq, own, written)
        if isinstance(planned, Plan):
            planned = with_followed_services(snapshot, cluster_observer, inputs, planned)
        pipeline = snapshot.desired_state.pipeline
        tools = snapshot.read_sync_tools()
        why = why_not_ours(pipeline, own, tools)
        if tools.outage:
            why = f"cannot check in `syncCluster` whether another output applies it: {tools.outage}"
        if not why and isinstance(planned, Plan):
            why = why_sync_would_prune(pipeline, snapshot.source, own, planned, tools)
        return Unrecovered.because(why) if why else planned
    running = cluster_observer.inspect_running(location, inputs.desired)
    if isinstance(running, LiveWorkload):
        running = add_live_config_maps(cluster_observer, running, inputs.desired)
    if isinstance(running, Problem):
        return running
    inputs = replace(inputs, live_workload=running)
    is_running = running is not None and running.spec is not None
    return (plan_initial_state if is_running else plan_start)(inputs, spec, last_seq)


def _with_derived_route(inputs: PlanInput, snapshot: Snapshot) -> PlanInput:
    """A generated route that runs although no policy names one was derived for an earlier rollout."""
    if inputs.desired.policy is None or inputs.desired.policy.gateway is not None:
        return inputs
    derived = snapshot.desired_state.for_new_revision(inputs.key, None, NO_CLUSTER)
    return replace(inputs, desired=replace(derived, config_maps=inputs.desired.config_maps))
