"""Invariants of pods and traffic that are checked after every simulation step.

Each check takes the snapshots before and after the step, and returns a description of the violation, or an
empty string. They judge the live cluster, not the published files. A pod that a fault took down counts as
ready until it has recovered, and while pods follow a scaling, the smaller replica count is required.

As in a StatefulSet, a pod has an index (its ordinal, `Pod.place`), and those below the partition stay on the
stable revision.
"""

from datetime import timedelta
from fractions import Fraction
from math import ceil

from gitops_rollout.api.policy.policy import Proof, ReplicasFrom
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.planner.state.abort import RESTORING_STEP
from gitops_rollout.planner.state.gate import changes_counts
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.own_sizes import stable_counts
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.preview.simulate.cluster.gateway import NOWHERE, Shares
from gitops_rollout.preview.simulate.controllers.protocol import DeathCause, Pod
from gitops_rollout.workloads.values import read_count
from tests.preview.simulate.judge.deletion import components_stopped_by_deletion
from tests.preview.simulate.judge.excuses import Excuse
from tests.preview.simulate.judge.snapshot import JudgedSnapshot

_REACTION_TIME = timedelta(minutes=1)


def nothing_runs_before_its_gate(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that every pod belongs to an approved revision."""
    early = [pod for pod in after.pods if not after.revisions_of(pod) & after.ledger.approved_revisions]
    return f"{after.revision_of(early[0])} runs without an approval" if early else ""


def protected_ordinals_stay(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that no ordinal below the lowest published partition runs the candidate.

    Pods that Kthena re-created after dropping their revision are excused: the service cannot prevent that.
    """
    state, lowest = after.state, after.ledger.lowest_partitions
    if state is None or lowest is None or state.candidate is None:
        return ""
    wrong = [
        pod
        for pod in after.pods
        if after.revision_of(pod) == state.candidate
        and pod.uid not in after.stray_pods
        and pod.place is not None
        and pod.place < _partition_of(after, lowest, pod.component)
    ]
    return f"ordinal {wrong[0].place} runs {state.candidate} despite partition {lowest}" if wrong else ""


def _partition_of(snapshot: JudgedSnapshot, lowest: Thresholds, component: str) -> int:
    partition = lowest.get(WHOLE, lowest.get(component, 0))
    policy = snapshot.head.policy if snapshot.head is not None else None
    if WHOLE in lowest and policy is not None and policy.replicas_from is ReplicasFrom.CLUSTER:
        return ceil(partition * snapshot.desired_routed_replicas / 100)  # it is a percentage
    return partition


def stable_is_restarted_by_steps_only(before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that an update replaces a stable pod only if a published partition has released it."""
    state, lowest = before.state, after.ledger.lowest_partitions
    if state is None:
        return ""
    rolled = [
        death.pod
        for death in after.deaths
        if death.cause is DeathCause.ROLLED and before.revision_of(death.pod) == state.stable
    ]
    wrong = [
        pod
        for pod in rolled
        # `lowest` is None outside a rollout, when no pod is released. Pods without an ordinal are excused
        # otherwise.
        if lowest is None
        or (pod.place is not None and pod.place < _partition_of(after, lowest, pod.component))
    ]
    return f"a pod of stable {state.stable} is restarted (ordinal {wrong[0].place})" if wrong else ""


def at_most_two_revisions_get_traffic(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that at most two revisions receive traffic."""
    revisions = after.traffic_split.revisions - {NOWHERE}
    return f"{', '.join(sorted(revisions))} all receive traffic" if len(revisions) > 2 else ""


def abandoned_revision_never_grows(before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that an abandoned revision gains no replicas.

    Growth is excused while the sync lags, and when the retry of an old sync brings back an object that is no
    longer published. The service cannot prevent either.
    """
    # In a single object, the controller may re-create pods from a revision that was fully released.
    allowed = after.active_revisions | (
        after.ledger.fully_released if after.kind.parallel is None else frozenset()
    )
    grown = [
        revision
        for revision, count in after.counts.items()
        if after.active_revisions
        and revision not in allowed
        and count.existing > before.count(revision).existing
        and _is_published(after, revision)
    ]
    return f"the abandoned revision {grown[0]} gains replicas" if grown else ""


def _is_published(snapshot: JudgedSnapshot, revision: str) -> bool:
    """Return whether a revision has an object on the branch. Always true for single-object strategies."""
    graph = snapshot.state.graph(revision) if snapshot.state is not None else None
    return snapshot.kind.parallel is None or (graph is not None and graph.stage != "named")


def aborts_during_outage(before: JudgedSnapshot, after: JudgedSnapshot) -> bool:
    """Return whether an abort has no revision that serves, so that no route would be better than another.

    The tick in which the outage begins is judged as usual, and `capacity-is-kept` judges its length.
    """
    state = after.state
    if state is None or not state.phase.abandons_candidate:
        return False
    revisions = (state.stable, state.candidate)
    return not any(snapshot.can_serve(revision) for snapshot in (before, after) for revision in revisions)


def requests_find_pods(before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that every revision with traffic has a pool that selects a ready pod."""
    if aborts_during_outage(before, after):
        return Excuse.NOTHING_SERVES
    for shares in (after.traffic_split.plain, after.traffic_split.marked):
        lost = _describe_unserved(after, shares)
        if lost:
            return lost
    return ""


def _describe_unserved(snapshot: JudgedSnapshot, shares: Shares) -> str:
    for revision, share in shares.items():
        if revision == NOWHERE:
            return f"{format_share(share)} of the traffic goes to a pool that does not exist"
        if not snapshot.pools.ready.get(revision, 0) and not snapshot.lost_replicas(
            revision, snapshot.routed_component
        ):
            return f"{format_share(share)} of the traffic goes to {revision}, which has no ready pod"
    return ""


def format_share(share: Fraction) -> str:
    """Format a share as a percentage."""
    return f"{round(float(share) * 100)} %"


def replicas_cover_traffic_share(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that the candidate's share of traffic does not exceed its share of ready replicas."""
    state = after.state
    if state is None or state.candidate is None:
        return ""
    if state.published.step == RESTORING_STEP:
        # stable regains replicas before traffic, and in one object it takes them from the candidate
        return Excuse.ABORT
    if route_of(state).selects_pods and after.is_recovering(state.stable):
        return Excuse.POD_FAULT  # the Service spreads the requests of lost pods by itself
    share = after.traffic_split.plain.get(state.candidate, Fraction(0))
    ready = _routed_replicas(after, state.candidate)
    desired = _assured_routed_replicas(after)
    # Stable keeps one replica for as long as it has traffic.
    stable_at_minimum = desired - ready <= _partition_multiplier(after, state)
    if stable_at_minimum or share * desired <= ready:
        return ""
    return f"{format_share(share)} of the traffic goes to {ready} of {desired} replicas"


def _routed_replicas(snapshot: JudgedSnapshot, revision: str) -> int:
    """Return a revision's replicas of the routed component that are ready, or that a fault took down."""
    return snapshot.routed_count(revision).ready + snapshot.lost_replicas(revision, snapshot.routed_component)


def _assured_routed_replicas(snapshot: JudgedSnapshot) -> int:
    """Return the desired replicas of the routed component, or the fewest of a scaling in progress."""
    desired = snapshot.desired_routed_replicas
    return desired - snapshot.added_replicas(snapshot.routed_component, desired)


def traffic_returns_to_restored_stable(before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that an abort returns all traffic only to a stable with half of the replicas, or at its deadline.

    It may return sooner if that lowers the load on the candidate's pods without exceeding it on stable's.
    """
    state = after.state
    if state is None or state.phase is not RolloutPhase.ROLLING_BACK:
        return ""
    share = before.traffic_split.plain.get(state.candidate or "", Fraction(0))
    if not share or after.traffic_split.plain.get(state.stable) != 1:
        return ""
    ready = _routed_replicas(after, state.stable)
    desired = _assured_routed_replicas(after)
    if changes_counts(after.kind, state, state.stable):  # the live objects count replicas of both sizes
        own = stable_counts(after.kind, state)
        desired = min(desired, own.get(after.routed_component or "", own.get(WHOLE, desired)))
    if ready >= desired // 2 or after.routed_count(state.candidate).ready <= share * ready:
        return ""
    return f"all traffic returns to {ready} of {desired} replicas"


def _partition_multiplier(snapshot: JudgedSnapshot, state: State) -> int:
    """Return how many times a partition applies: once per group if roles roll separately, else once."""
    kind, controls = snapshot.kind, state.accepted.controls
    if kind.parallel is not None or not kind.by_component(controls):
        return 1
    counts = kind.counts(controls)
    return max(
        1, snapshot.desired_routed_replicas // (counts.get(routing.serving_component(state, counts)) or 1)
    )


def stable_keeps_protected_replicas(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that stable keeps the ready replicas that the partition protects, unless they died or are
    starting.

    A partition protects ordinals and not a count, so fewer replicas run if ordinals below it are missing.
    """
    state, lowest = after.state, after.ledger.lowest_partitions
    if state is None or lowest is None or state.candidate is None:
        return ""
    protected = min(
        _assured_routed_replicas(after), _partition_of(after, lowest, after.routed_component or "")
    )
    # Excuse the protected ordinals that have no pod or an unready one. Kinds without ordinals get no such
    # allowance.
    missing = protected - len(
        {pod.place for pod in after.pods if pod.place is not None and pod.place < protected}
    )
    starting = sum(not pod.ready for pod in after.pods if pod.place is not None and pod.place < protected)
    gaps = missing + starting if any(pod.place is not None for pod in after.pods) else 0
    ready = after.count(state.stable).ready
    # The service cannot prevent stray pods: see `protected_ordinals_stay`.
    strays = len(after.stray_pods & {pod.uid for pod in (*after.pods, *after.lost_pods)})
    if ready + strays + after.lost_replicas(state.stable) >= protected - gaps:
        return ""
    return f"only {ready} of {protected} protected stable replicas are ready"


def service_selects_approved_revisions(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check by the pods' labels that a Service route leads only to the revisions that have a weight."""
    state = after.state
    if state is None or not route_of(state).selects_pods or not after.is_route_applied:
        return ""
    weight = state.published.traffic_percent
    allowed = {state.stable if weight < 100 else None, state.candidate if weight else None}
    if _may_overlap(_before, after, state):
        allowed = {state.stable, state.candidate}  # the leaving revision has had a weight
    others = sorted(after.traffic_split.revisions - allowed - {NOWHERE})
    return f"the Service selects {others[0]}, which has no weight" if others else ""


def _may_overlap(before: JudgedSnapshot, after: JudgedSnapshot, state: State) -> bool:
    """Return whether a Service may still be waiting for the revision that has joined it.

    The wait counts from the sync, which may stall. So this bounds the idle time with the selector live.
    """
    seconds = 0
    for service in state.followed_services:
        if service.joining:
            is_new = service.joining.revision != state.stable
            ready = read_count(state.accepted.controls.get("minReadySeconds"), 0) if is_new else 0
            seconds = max(seconds, service.registration, ready)
    # These actors move the clock without giving the service a turn.
    was_idle = before.is_route_applied and before.state == state and after.actor not in ("clock", "people")
    is_overdue = was_idle and after.now - before.now > timedelta(seconds=seconds) + _REACTION_TIME
    return seconds > 0 and not is_overdue


def pools_do_not_overlap(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that no pod is selected by the pools of two revisions."""
    return f"{after.pools.overlapping_pods} are selected by two pools" if after.pools.overlapping_pods else ""


def stable_is_all_that_runs(before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that no pod of another revision is left when a revision becomes stable."""
    old, new = before.state, after.state
    if old is None or new is None or old.stable == new.stable:
        return ""
    # A rollback's target becomes stable as its fix starts.
    wanted = {new.stable, new.candidate} if old.is_replacing_rollback else {new.stable}
    others = [pod for pod in after.pods if wanted.isdisjoint(after.revisions_served_by(pod))]
    others = [pod for pod in others if not _goes_with_its_graph(after, pod)]
    return f"{new.stable} becomes stable while {after.revision_of(others[0])} still runs" if others else ""


def _goes_with_its_graph(snapshot: JudgedSnapshot, pod: Pod) -> bool:
    """Return whether only the deletion of its graph can stop a pod, and that deletion is published."""
    graph = snapshot.live.get((snapshot.kind.kind, pod.graph))
    if graph is None or snapshot.head is None or graph.key in snapshot.head.capacity:
        return False
    return pod.component in components_stopped_by_deletion(graph.value)


def nothing_in_flight_is_cut(before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that no pod is deleted while its revision has requests in flight from an earlier route.

    A pod of a single object, of a replaced or postponed revision, or one that users scale away may stop
    while its revision still receives traffic: it finishes its own requests as it terminates. Pod deaths and
    restarts by a controller upgrade are excused. So is an aborted candidate that a Service has left: only
    its end takes open connections away from it.
    """
    state = before.state
    still_routed = before.traffic_split.revisions
    if before.kind.parallel is not None and not after.ledger.replicas_changed:
        growing = state.offered if state and not state.is_postponed else None
        still_routed &= {state.stable, state.candidate} - {growing} if state else set()
    involuntary = {DeathCause.DIED, DeathCause.RENAMED}
    stopped = [death.pod for death in after.deaths if death.cause not in involuntary]
    # A pod that waits for a node has never had a request.
    gone = [
        before.revision_of(pod)
        for pod in stopped
        if not pod.is_planner and pod.uid not in before.pending_gpus
    ]
    draining = before.draining - still_routed
    if before.ledger.stable_down:  # it lost its traffic because no request could reach its unready pods
        draining &= {before.revision_of(pod) for pod in before.pods if pod.ready}
    if (
        state
        and route_of(state).keeps_connections
        and state.phase.abandons_candidate
        and not before.ledger.superseded
    ):
        draining -= {state.candidate} - before.traffic_split.revisions
    cut = [revision for revision in gone if revision in draining]
    return f"pods of {cut[0]} are deleted while it has requests in flight" if cut else ""


def published_workload_is_admitted(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that the API server accepts the published workload. A refused rollback would have no effect."""
    published = after.head.workloads if after.head is not None else ()
    refused = [after.refused[manifest] for manifest in published if manifest in after.refused]
    return f"the API server refuses the published workload: {refused[0]}" if refused else ""


def update_respects_max_unavailable(before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that an update deletes no ready pod if that violates maxUnavailable.

    Pod deaths are excused. So is a generation that Dynamo's managed update abandons: the operator deletes it
    at once whatever is published, and the user who rolls back is told how many replicas remain.
    """
    # Scaling down one of two parallel objects is not an update; `replicas_follow_requests` covers it.
    excused = (
        DeathCause.DIED,
        DeathCause.GIVEN_UP,
        *([DeathCause.SCALED] if after.kind.parallel is not None else []),
    )
    # A frontend without workers has started, but has never been ready.
    idle = {pod.uid for pod in before.pods if not pod.ready and pod.uid not in before.router_policies}
    stopped = (death.pod for death in after.deaths if death.cause not in excused)
    reduced = {pod.component for pod in stopped if pod.ready and pod.uid not in idle}
    # A router that waits for its policy counts as running; `serving_routers_acknowledged` covers it.
    serving = [pod for pod in after.pods if pod.ready or pod.uid in after.router_policies]
    ready = {name: sum(pod.component == name for pod in serving) for name in reduced}
    added = {name: after.added_replicas(name, after.desired_replicas.get(name, 0)) for name in reduced}
    lost = {name: max(moment.lost_replicas(None, name) for moment in (before, after)) for name in reduced}
    short = [
        name
        for name in sorted(reduced)
        if ready[name] + lost[name] + added[name] < after.min_available.get(name, 0)
    ]
    return (
        f"{short[0]} has {ready[short[0]]} ready replicas, but needs at least {after.min_available[short[0]]}"
        if short
        else ""
    )


def workers_are_of_one_revision(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that the workers which can serve one request together have a revision in common."""
    for reach in after.reachable_workers:
        for workers in reach.worker_sets:
            owners = [after.revisions_of(pod) for pod in workers]
            if owners and not frozenset.intersection(*owners):
                return (
                    f"{reach.router.component} of {reach.router.graph} discovers workers of several revisions"
                )
    return ""


def step_is_served(before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that a rollout leaves a step only after the candidate's pods have served in it.

    A command may skip a step. So does an autoscaled workload whose step could not be given a group.
    """
    old, new = before.state, after.state
    if old is None or new is None or old.phase is not RolloutPhase.ROLLING_OUT or old.attempt != new.attempt:
        return ""
    order = [step.name for step in old.accepted.parsed_policy.steps]
    left, reached = old.published.step, new.published.step
    advances = left in order and reached in order and order.index(reached) > order.index(left)
    if not (advances or new.stable == old.candidate) or (old.attempt, left) in after.ledger.served_steps:
        return ""
    is_commanded = any(state.promoted or state.immediate for state in (old, new))
    is_observed = old.accepted.parsed_policy.proof is Proof.CLUSTER
    cannot_split = old.published.groups and not old.published.vacated
    if is_commanded or (cannot_split and (old.published.groups == 1 or not is_observed)):
        return Excuse.SKIPPED_STEP
    if old.lostStable and before.ledger.lost_stable == old.stable:
        return Excuse.STABLE_LOST
    return f"no pod of {old.candidate} has served in step {left}"
