"""Invariants of the commits that the service makes without a merge.

They compare the published objects with the users' real actions and the real pods, and call no rule of the
planner. Each returns a description of the violation, or an empty string.
"""

from fractions import Fraction

from gitops_rollout.api.policy.policy import GateMode
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.state.emergency_stop import EmergencyStop
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.graphs import replicas_of
from gitops_rollout.planner.strategies.own_sizes import stable_counts
from gitops_rollout.preview.simulate.snapshots import PublishedCommit
from tests.preview.simulate.judge.commit_checks import (
    CommitChange,
    replaces_dead_stable,
    routed_share,
)
from tests.preview.simulate.judge.excuses import Excuse
from tests.preview.simulate.judge.parallel_checks import by_component, replicas_needed
from tests.preview.simulate.judge.replica_sizes import weigh_stable_replica
from tests.preview.simulate.judge.snapshot import JudgedSnapshot


def doubt_holds_rollout(change: CommitChange) -> str:
    """Check that only a merge advances a rollout that is suspended, or whose spec or policy is invalid.

    A round that has begun may finish: the candidate gets the traffic that its replicas carry in place of
    stable's, and stable's replicas stop once they have no traffic. A stable that is down loses its traffic.
    """
    context = change.context
    doubt = context.mistake if context.mistake and context.mistake.must_hold else None
    cause = doubt or ("a suspend" if context.is_suspended else "")
    if not cause or change.before.has_merged_gate or change.states is None:
        return ""
    old, new = change.states
    if old.offered in old.stables:
        return Excuse.ROLLBACK  # it is needed most when other things are broken
    if old.stable != new.stable:
        return f"{new.stable} becomes stable despite {cause}"
    if new.phase is not RolloutPhase.ROLLING_OUT or new.held:
        return ""
    advance = _describe_advance(change, old, new)
    return advance and f"{advance} despite {cause}"


def _describe_advance(change: CommitChange, old: State, new: State) -> str:
    weight = old.published.traffic_percent
    given_up = 100 * _share_beyond(change, old, _kept_by_stable(change, old))
    is_mid_round = old.candidate == new.candidate and (weight == 100 or given_up > weight)
    if _takes_step(change) and not is_mid_round:
        return f"step {new.published.step} is taken"
    is_scaled = old.accepted.controls != new.accepted.controls or change.ledger.replicas_changed
    shrinks = 100 * _share_beyond(change, new, _kept_by_stable(change, new)) > given_up
    if shrinks and weight < 100 and not is_scaled:
        return "stable gives up replicas"
    carried = 100 * _share_beyond(change, new, new.partition or {}) if is_mid_round else 0
    if new.published.traffic_percent > max(weight, carried) and not replaces_dead_stable(change):
        return f"the weight rises to {new.published.weight}"
    return ""


def _kept_by_stable(change: CommitChange, state: State) -> Thresholds:
    if state.candidate is None:
        return {}
    if change.kind.parallel is None:
        return state.partition or {}
    running = replicas_of(state, state.stable)
    return {
        name: int(count * weigh_stable_replica(change.kind, state, name)) for name, count in running.items()
    }


def _share_beyond(change: CommitChange, state: State, kept: Thresholds) -> Fraction:
    """Return the largest share of a component's replicas that `kept` leaves over."""
    counts = change.kind.counts(state.accepted.controls)
    shares = (1 - Fraction(kept.get(name, count), count) for name, count in counts.items() if count)
    return max(shares, default=Fraction())


def mistakes_keep_the_policy(change: CommitChange) -> str:
    """Check that no revision is offered under other steps than the user's, whatever else is in the source."""
    written = change.context.written_policy
    state = change.after.state
    if written is None or state is None or state.offered is None:
        return ""
    steps, derived, old = state.accepted.parsed_policy.steps, state.accepted.derived, change.before.state
    # Derived steps are those of the offer, for which the source may have had another count.
    stay_derived = derived and "steps" in derived.fields and old and old.accepted.parsed_policy.steps == steps
    # A first rollout is held until its steps can be derived. If it starts without them, this check fails.
    awaits_steps = derived and not derived.complete and state.candidate is None
    is_kept = steps == written.steps or stay_derived or awaits_steps
    return "" if is_kept else f"{change.context.mistake} replaces the policy's steps"


def lost_commits_void_approval(change: CommitChange) -> str:
    """Check that a step needs a new merge once the cluster has shown that the branch lost commits.

    One of them may have been an abort.
    """
    state = change.after.state
    if (
        not change.ledger.approval_lost
        or change.before.has_merged_gate
        or state is None
        or not _takes_step(change)
    ):
        return ""
    modes = {step.name: step.gate for step in state.accepted.parsed_policy.steps}
    if modes.get(state.published.step or "") is not GateMode.ONCE:
        return ""
    return f"step {state.published.step} is taken on an approval from before the rewind"


def only_faults_lose_stable(change: CommitChange) -> str:
    """Check the flag by which a rollout skips steps and checks. A stable that reloads is not lost."""
    if change.states is None:
        return ""
    old, new = change.states
    is_given_up = new.lostStable and not old.lostStable
    return f"{new.stable} counts as lost" if is_given_up and change.ledger.lost_stable != new.stable else ""


def only_people_waive_checks(change: CommitChange) -> str:
    """Check that no pass accepts an inconclusive check by itself, or makes its revision stable."""
    if change.states is None or change.before.has_merged_gate or change.context.has_command:
        return ""
    old, new = change.states
    before = {record.subject for record in old.inconclusive if record.accepted}
    for record in new.inconclusive:
        if record.accepted and record.subject not in before:
            return f"check {record.check} is waived without a merge"
    for record in old.inconclusive:
        if not record.accepted and record.revision == new.stable != old.stable:
            return f"{new.stable} becomes stable although check {record.check} has no verdict"
    return ""


def held_revision_displaces_nothing(change: CommitChange) -> str:
    """Check that a new revision which may not start does not take the place of a running one."""
    if change.states is None or not change.context.holds_newest:
        return ""
    old, new = change.states
    if old.phase is not RolloutPhase.ROLLING_OUT or old.rejected or new.held or old.stable != new.stable:
        return ""
    successor = new.offered or (new.origin.revision if new.origin and not new.origin.head else None)
    is_queued = any(entry.revision == successor for entry in old.queued)
    is_recorded = any(name.endswith(f"-{successor}") for name in change.before.controller_revisions)
    is_revert = is_recorded and not is_queued
    if successor in (None, old.candidate) or is_revert or change.context.has_command:
        return ""
    return f"{old.candidate} gives way to {successor}, which may not start"


def new_commit_is_no_emergency(change: CommitChange) -> str:
    """Check that a newer revision neither restarts a stopped stable, nor sends traffic to loading pods."""
    if change.states is None or change.cluster is None or not change.ledger.superseded:
        return ""
    old, new = change.states
    is_restarted = not _replicas(change, change.before, new.stable) and _replicas(
        change, change.after, new.stable
    )
    # A candidate that was declined without traffic will never serve, so stable returns in any case.
    is_declined = old.rejected is not None and old.rejected.why == "declined"
    will_never_serve = is_declined and not routed_share(change.before, old.candidate or "")
    if (
        is_restarted
        and not will_never_serve
        and not new.is_postponed  # no newer revision is the cause then
        and old.phase is RolloutPhase.ROLLING_OUT
        and _replicas(change, change.before, old.candidate)
    ):
        return f"a newer revision starts {new.stable} again, whose last pods were released"
    gains = routed_share(change.after, new.stable) > routed_share(change.before, new.stable)
    loading = [
        pod for pod in change.cluster.pods if not pod.ready and change.cluster.revision_of(pod) == new.stable
    ]
    is_fault = (
        change.cluster.recovering_templates
        or change.ledger.replicas_changed
        or change.ledger.candidate_lost_pods
    )
    is_overloaded = gains and loading and not _can_stable_carry(change, change.cluster, new)
    if is_overloaded and not is_fault and not change.before.has_merged_gate:
        return f"a newer revision moves traffic to {new.stable}, whose pods are still loading"
    return ""


def _can_stable_carry(change: CommitChange, cluster: JudgedSnapshot, state: State) -> bool:
    serving = cluster.serving_counts.get(state.stable, {})
    counts = by_component(stable_counts(change.kind, state), serving)
    needed = replicas_needed(
        change.kind, state, routed_share(change.after, state.stable), counts, state.stable
    )
    return all(serving[name].ready >= count for name, count in needed.items())


def serving_pods_outlast_deadlines(change: CommitChange) -> str:
    """Check that no deadline stops stable's pods while their successors are still loading.

    An aborted candidate does stop at its deadline, since stable may need its GPUs.
    """
    if change.states is None or change.cluster is None or change.before.has_merged_gate:
        return ""
    old, new = change.states
    if not all(change.kind.counts(new.accepted.controls).values()):
        return ""
    stops = _replicas(change, change.before, old.stable) and not _replicas(change, change.after, old.stable)
    has_moved = old.published.traffic_percent == 100
    if stops and has_moved and _is_only_one_serving(change.cluster, old.stable, old.candidate):
        return f"{old.stable} is stopped without a merge, although {old.candidate} has no ready pod"
    return ""


def _takes_step(change: CommitChange) -> bool:
    """Return whether the commit publishes a later step of the policy."""
    old = change.before.state
    new = change.after.state
    if old is None or new is None or new.phase is not RolloutPhase.ROLLING_OUT:
        return False
    numbers = {step.name: number for number, step in enumerate(new.accepted.parsed_policy.steps, 1)}
    reached = numbers.get(old.published.step or "", 0) if old.candidate == new.candidate else 0
    return numbers.get(new.published.step or "", 0) > reached


def _replicas(change: CommitChange, commit: PublishedCommit, revision: str | None) -> int:
    """Return the published replicas of the smallest component of a revision's object."""
    own = [manifest for manifest in commit.workloads if change.revision_of(manifest) == revision]
    return min(
        (count for manifest in own for count in change.desired_replicas_of(manifest).values()), default=0
    )


def _is_only_one_serving(cluster: JudgedSnapshot, revision: str | None, other: str | None) -> bool:
    return (
        cluster.can_serve(revision)
        and not cluster.can_serve(other)
        and not cluster.is_recovering(other or "")
    )


def emergency_stop_holds(before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    stop, state = after.ledger.emergency_stop, after.state
    if stop is None or state is None or state.attempt != stop.attempt:
        return ""
    if stop.is_rollback:
        return _describe_undone_rollback(before, after, state, stop)
    if state.stable == stop.revision:
        return f"{stop.revision} has become stable"
    old, new = (each.traffic_split.plain.get(stop.revision, 0) for each in (before, after))
    is_rerouted = before.programmed_route is not after.programmed_route
    if is_rerouted and new > old and 100 * new > stop.weight:
        return f"{stop.revision} has {float(new):.0%} of the traffic again"
    return ""


def _describe_undone_rollback(
    before: JudgedSnapshot, after: JudgedSnapshot, state: State, stop: EmergencyStop
) -> str:
    """Traffic may return to the revision that a rollback has left only if the rollback's own pods fail."""
    if state.offered != stop.revision or after.is_recovering(stop.revision):
        return ""
    old, new = (each.traffic_split.plain.get(state.stable, 0) for each in (before, after))
    is_rerouted = before.programmed_route is not after.programmed_route
    if is_rerouted and new > old and 100 * new > stop.weight:
        return f"{state.stable} has {float(new):.0%} of the traffic again"
    return ""
