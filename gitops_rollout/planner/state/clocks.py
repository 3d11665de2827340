"""The clocks of a rollout whose progress is observed in the cluster (`proof: Cluster`).

The clocks are timestamps in the rollout file:

    Field            Set when                                      Used for
    since.traffic    the route or the router policy changes        the drain time
    since.proven     the candidate first serves at this step       the soak
    since.progress   the rollout moves on, or back                 the progress deadline
    since.drain      a wait begins: for requests to finish, or     that wait; None if there is none
                     for stable to recover after an abort
    since.began      the first step under `maxSurge` is taken      the baseline of metric checks
    since.idle       the last round has taken stable's traffic     `retireDelay`
    since.changed    the service commits anything                  a missing `traffic` or `progress`

`start_clocks` sets `traffic` and `progress`, and clears `proven` at a new step. A commit that only records an
observation restarts neither of the two. Under Manual proof, and in files of earlier releases, both are
missing, except that `progress` carries the wait of `cleanup: Deadline` across an edit of the policy.

Waiting for a merge has no deadline. But a gate that is older than the progress deadline shows
`ProgressDeadlineExceeded` while the API server or Prometheus is unreachable.
"""

from dataclasses import replace
from datetime import datetime, timedelta

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.gate import DRAINED
from gitops_rollout.planner.state.model import Health, State
from gitops_rollout.planner.state.partition_math import is_lower
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp


def step_started(state: State) -> datetime:
    """Return a time since which the candidate has had the replicas and traffic of its current step.

    The start of the step is not stored, but neither `proven` nor `progress` lies before it, so the earlier of
    the two is closest. Usually that is `progress`. It is `proven` if, say, the router policy changed in the
    middle of the soak.
    """
    since = state.since
    return parse_timestamp(min(filter(None, (since.proven, since.progress or since.changed))))


def traffic_changed(state: State) -> str:
    """Return when traffic last moved, which is when a drain begins."""
    return state.since.traffic or state.since.changed


def last_progress(state: State) -> str:
    """Return when the rollout last moved."""
    return state.since.last_progress


def is_bookkeeping(before: State, after: State) -> bool:
    """Return whether two states differ at most in recorded observations, and so publish the same objects.

    These are `health` and the clocks. `since.drain` is the exception: it is also the flag that a wait is
    running, so setting or clearing it is a move of the rollout.
    """
    same_wait = before.abort.since == after.abort.since
    return same_wait and replace(after, since=before.since, health=before.health) == before


def start_clocks(before: State, builder: PlanBuilder, now: datetime) -> PlanBuilder:
    """Start the clocks whose events lie between `before` and the state that is about to be committed."""
    state, stamp = builder.state, format_timestamp(now)
    is_limited = builder.rolling_out and builder.policy.capacity.max_surge is not None
    since = replace(state.since, began=(before.since.began or stamp) if is_limited else None)
    # No rollout is being observed, so drop the health record and the clocks that only observation needs.
    if builder.policy.proof is not Proof.CLUSTER or not (state.candidate or state.offered):
        kept = since.without_observation()
        if before.cleans_up_at_deadline and _changes_only_policy(before, state):
            kept = replace(kept, progress=min(last_progress(before), stamp))
        return builder.with_state(since=kept, health=None)
    new_step = _begins_step(before, builder)
    if state.published != before.published or new_step:
        # Only a new step discards the soak. After scaling, or when traffic returns after an interruption,
        # keep the old start, even if a planning phase has just set a new one.
        since = replace(since, proven=None if new_step else before.since.proven)
    if since.proven != before.since.proven:
        since = replace(since, paused=None, pausedSeconds=0, pauses=0)
    if since.proven != before.since.proven or state.accepted.policy != before.accepted.policy:
        since = replace(since, clearSeconds=0)
    if new_step or _step_weight(state) < 100:
        since = replace(since, idle=None)
    # A clock without an event keeps its time. min() caps that at now, so that after the system clock was set
    # back, nothing waits for it to catch up.
    since = replace(
        since,
        progress=stamp if new_step or _has_moved(before, state) else min(last_progress(state), stamp),
        traffic=stamp
        if _traffic_fields(before) != _traffic_fields(state)
        else min(traffic_changed(state), stamp),
    )
    return builder.with_state(since=since, health=_carry_health(before, state, stamp, new_step=new_step))


def _changes_only_policy(before: State, after: State) -> bool:
    is_edited = before.accepted.policy != after.accepted.policy and not _is_scaled(before, after)
    return is_edited and replace(after, accepted=before.accepted) == before


def _begins_step(before: State, builder: PlanBuilder) -> bool:
    """Return whether the candidate gets replicas or traffic that it has not soaked with."""
    after = builder.state
    old, new = before.published, after.published
    if (_attempt_fields(before), old.step, old.header) != (_attempt_fields(after), new.step, new.header):
        return True
    # More weight or more replicas begin a step too, except at the `drained` gate. That one replaces stable's
    # last replicas after the candidate has already soaked with all traffic.
    drained = builder.approved is not None and builder.approved.step == DRAINED
    # The same goes for the move to 100% before it.
    weight = _step_weight(after)
    is_last_round = weight == 100 and any((after.partition or {}).values()) and bool(before.since.proven)
    gains_weight = weight > _peak_weight(before) and not is_last_round
    return gains_weight or (_gains_replicas(before, after) and not drained)


def _has_moved(before: State, after: State) -> bool:
    """Return whether the rollout moved within its step.

    Scaling in the source, say from 4 to 8 replicas, does not count, although it changes the partition or
    `graphs` (each revision's own object and its replicas, under the parallel strategy).
    """
    resized = (before.partition, before.graphs) != (after.partition, after.graphs)
    return _progress_fields(before) != _progress_fields(after) or (resized and not _is_scaled(before, after))


def _carry_health(before: State, after: State, stamp: str, *, new_step: bool) -> Health | None:
    """Return the candidate's health record for the new commit, or None if no candidate is rolling out.

    A pod that is not ready counts as an interruption only while `notServingSince` is unset. So a commit that
    may start pods sets that field, and its new pods are not mistaken for failures.
    """
    if not after.runs_candidate:
        return None
    is_same_load = before.candidate == after.candidate and (
        before.is_replacing_load or after.is_replacing_load
    )
    if _attempt_fields(before) != _attempt_fields(after) and not is_same_load:
        return Health(notServingSince=stamp)
    health = after.health or Health()
    # A step starts pods, which get a full progress deadline. Scaling does not extend a running deadline.
    if _gains_replicas(before, after):
        health = replace(health, notServingSince=stamp, unobservedSince=None, waitingSince=None)
    elif _is_scaled(before, after):
        health = replace(health, notServingSince=health.notServingSince or stamp)
    if _is_scaled(before, after) or before.partition != after.partition:
        health = replace(health, watched=())  # pods that this commit replaces have not failed
    # If lost pods lowered the weight from 50 to 25, remember 50, so that returning to it is not a new step.
    # 0 means that the weight is not lowered.
    peak = _peak_weight(before)
    lowered = not new_step and _step_weight(after) < peak
    return replace(health, loweredFrom=peak if lowered else 0)


def _attempt_fields(state: State) -> tuple[object, ...]:
    """Return the fields that identify which revision is rolling out, and in which attempt."""
    return state.candidate, state.offered, state.attempt


def _progress_fields(state: State) -> tuple[object, ...]:
    """Return the fields whose change means that the rollout moved, other than its replicas."""
    # `stage` is whether the generated route exists beside the user's own, alone, or is being removed.
    route = state.routed and (state.routed.gated_route, state.routed.stage)
    # `rejected` names a declined, aborted or failed revision. With nothing offered, the rollout is returning
    # to stable, and the field is cleared when the source changes. That is no progress.
    rejected = state.rejected if state.offered is not None else None
    # `bindings` is the router policy: which workers the routers of each revision may use. `suspend` is
    # included so that the time spent suspended does not count towards the progress deadline.
    # Nor does the part of a soak that passed before `promote` ended it.
    suspended = state.accepted.parsed_policy.suspend
    has_all_traffic = state.published.weight == 100
    return route, state.bindings, state.abort.since, rejected, suspended, state.promoted, has_all_traffic


def _traffic_fields(state: State) -> tuple[object, ...]:
    """Return the fields whose change may move traffic."""
    route_config = state.routed and state.routed.gated_route
    return state.published.header, state.published.weight, route_config, state.bindings, state.abort.since


def _peak_weight(state: State) -> int:
    """Return the candidate's highest weight at this step, even if it was lowered since."""
    return max(_step_weight(state), state.health.loweredFrom if state.health else 0)


def _step_weight(state: State) -> int:
    """Return the candidate's weight without the traffic that it carries only because stable is down."""
    return (state.published.weight or 0) - state.published.diverted


def _is_scaled(before: State, after: State) -> bool:
    """Return whether the source changed its controls: replicas, partitions or the update strategy."""
    return before.accepted.controls != after.accepted.controls


def _gains_replicas(before: State, after: State) -> bool:
    """Return whether the partition fell because of a step, rather than because of scaling."""
    by_step = before.published.step != after.published.step or not _is_scaled(before, after)
    return by_step and is_lower(after.partition or {}, before.partition or {})


def soak_ends_at(state: State, soak_length: int) -> datetime | None:
    """Return when the current step's soak ends; None while it is paused or has not started."""
    since = state.since
    # `proven` is when the soak started.
    if since.proven is None or since.paused is not None:
        return None
    return parse_timestamp(since.proven) + timedelta(seconds=soak_length + since.pausedSeconds)
