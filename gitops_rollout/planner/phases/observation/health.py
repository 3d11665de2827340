"""Judge the candidate's health at every pass, whatever stable, the soak or the gates are doing.

A candidate fails when a container keeps restarting, when its readiness flaps, or when it has not served for a
whole progress deadline. Restart counts alone are not enough: Kthena replaces a pod whose container crashed,
which resets the count. Interruptions and replacements are therefore recorded in the rollout file.

Its `Health` record holds:
- `notServingSince`: when the candidate began starting or failing. The progress deadline (`timeouts.progress`)
  counts from here. None while it serves.
- `unobservedSince`: the start of a gap, within that time, in which it could not be judged.
- `waitingSince`: when it began to lack nothing but room. No deadline runs meanwhile.
- `readyPods` and `readyAt`: the last recorded number of ready pods, and when the newest became Ready.
- `interruptions`: the times at which it lost a ready pod.
- `watched`: the pods that are followed through their replacements (see `replacements.py`).
- `nodes` and `disruptedAt`: the evidence for telling that the cluster took a pod away.
- `blockedSince`: since when a pod cannot start (see `start_errors.py`).

An interruption is the loss of a ready pod after all replicas have served. Scaling and the end of a surge are
none, and neither is a drained or lost node or a preemption, after which the new pod has a whole deadline to
start.

Retries of an init container stop counting once it succeeds. Once a step serves, an autoscaler's pending pod,
or a failing pod that is shared with stable, only holds the rollout.

The progress deadline is extended while the number of ready pods rises, and by an unreadable cluster or a late
sync beyond the first 5 minutes. A pod that is created late has a whole deadline. A step that is still not
applied at its deadline is rolled back if the sync has refused it, and otherwise only reported as stuck.
"""

from collections import Counter
from dataclasses import replace
from datetime import timedelta

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.policy.policy import FAILURE_THRESHOLD, ReplicasFrom
from gitops_rollout.api.text.wording import plural
from gitops_rollout.planner.phases.observation import start_errors
from gitops_rollout.planner.phases.observation.replacements import describe_watched, watch_pods
from gitops_rollout.planner.phases.waking import is_parked
from gitops_rollout.planner.state import live_groups
from gitops_rollout.planner.state.builder import PlanBuilder, end_attempt
from gitops_rollout.planner.state.clocks import last_progress
from gitops_rollout.planner.state.facts import (
    LIVE,
    Answer,
    CapacityWait,
    Fact,
    FactType,
    PodHealth,
    SyncState,
)
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Crash, Health, Rejected
from gitops_rollout.planner.state.time_limits import SCHEDULING_TIME
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.planner.traffic.rounds import has_given_up_capacity
from gitops_rollout.workloads.protocol import ROUTER

RECENT = timedelta(hours=1)
"""The period in which restarts and interruptions count against the policy's `failureThreshold`."""
REMEMBERED = timedelta(hours=12)
"""Twice the threshold within this time is flapping too: a slow leak crashes less than hourly."""
SYNC_DELAY = timedelta(minutes=5)
"""An ordinary wait for Argo CD or Flux, which is not worth a commit."""
SLOW_START = timedelta(minutes=2)
"""A start that is over sooner, without a crash, is not worth the commit that records a pod."""
SCHEDULING_DELAY = SCHEDULING_TIME
"""An ordinary wait for the scheduler, which is not worth a commit."""
BACKEND_OUTAGE = timedelta(minutes=2)
"""Enough for an endpoint picker to restart."""
HIGH_WEIGHT = 50
"""From this weight on, stable is too small to stand in for the candidate for a whole progress deadline."""
_FAILED_LOADING = timedelta(minutes=5)
"""During a downtime, a model server gets no further try once its failed tries have taken this long."""
PODS_PER_INTERRUPTION = 4
"""A large candidate loses pods to evictions more often, so its threshold grows with its size."""


def record_health(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record that the candidate began or stopped serving."""
    if not builder.state.runs_candidate:
        return builder
    before = builder.state.health or Health()
    serving = inputs.observation.answer_to(_serving_fact(builder))
    wait = _find_wait(inputs, builder)
    # While other pods are making room for it, the candidate cannot be judged either.
    judged = Answer.UNKNOWN if wait and wait.is_room_coming else serving
    health = _discount_unobserved(inputs, before, judged, builder.limits.load)
    counts = inputs.kind.counts(builder.state.accepted.controls)
    if not any(counts.values()) or is_parked(inputs, builder, builder.state):
        health = replace(health, notServingSince=None)  # scaled to zero on purpose
    elif _has_no_replica(inputs, builder):
        health = replace(health, notServingSince=None, readyPods=0, watched=())
    elif serving is Answer.YES:
        health = replace(_record_serving(inputs, builder, health), watched=())
    elif serving is Answer.NO:
        health = _excuse_disruption(inputs, _record_not_serving(inputs, builder, health))
        health = _record_wait(inputs, builder, _watch_pods(inputs, health))
    if health.notServingSince is None:
        health = replace(health, unobservedSince=None, waitingSince=None)
    health = start_errors.record_start_errors(inputs, builder.state, health)
    if health == before:
        return builder
    if (pods := inputs.observation.pods) is not None and serving is not Answer.UNKNOWN:
        lost_at = format_timestamp(inputs.now) if pods.has_lost_node else ""
        disrupted_at = max(health.disruptedAt, pods.disrupted_at, lost_at)
        health = replace(health, nodes=pods.nodes, disruptedAt=disrupted_at)
    return builder.with_state(health=health)


def _has_no_replica(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether scaling has left the step empty. An autoscaler's count may be unrecorded yet."""
    state = builder.state
    desired = inputs.observation.desired_replicas.get(state.candidate or "")
    is_scaled_away = bool(state.published.groups and desired and not any(desired.values()))
    return is_scaled_away or live_groups.is_step_empty(state)


def _is_disrupted(inputs: PlanInput, health: Health) -> bool:
    """Return whether the cluster has taken a pod away since the record was written."""
    pods = inputs.observation.pods
    if pods is None:
        return False
    return pods.has_lost_node or pods.disrupted_at > max(health.disruptedAt, health.readyAt)


def _excuse_disruption(inputs: PlanInput, health: Health) -> Health:
    """Start the deadline anew, and count no replacement, if the cluster has taken a pod away."""
    if health.notServingSince is None or not _is_disrupted(inputs, health):
        return health
    crashed = tuple(pod for pod in health.watched if pod.crash)
    return replace(health, notServingSince=format_timestamp(inputs.now), watched=crashed)


def _discount_unobserved(inputs: PlanInput, health: Health, serving: Answer, deadline: timedelta) -> Health:
    """Postpone the deadline by the time in which the output was not applied or the cluster not readable.

    Example: Argo CD is paused for an hour after a step was merged. The candidate had no chance to start, so
    that hour must not fail it. A gap is recorded only once the outage has lasted for `SYNC_DELAY`.
    """
    if health.notServingSince is None:
        return health
    since = parse_timestamp(health.notServingSince)
    observed = serving is not Answer.UNKNOWN and inputs.observation.answer_to(LIVE) is Answer.YES
    # The gap has ended: move the start of the outage forward by its length.
    if observed and health.unobservedSince:
        since += max(timedelta(), inputs.now - parse_timestamp(health.unobservedSince))
        return replace(health, notServingSince=format_timestamp(since), unobservedSince=None)
    if observed or health.unobservedSince or inputs.now - since < SYNC_DELAY:
        return health
    now = format_timestamp(inputs.now)
    if inputs.now - since < deadline + SYNC_DELAY:
        return replace(health, unobservedSince=now)
    # A running service would have noticed sooner, so the gap may have lasted all along. Without an answer
    # nothing is rejected, and the expired deadline reports the rollout as stuck until the gap ends.
    if serving is Answer.UNKNOWN:
        return replace(health, unobservedSince=health.notServingSince)
    return replace(health, notServingSince=now, unobservedSince=now)


def _find_wait(inputs: PlanInput, builder: PlanBuilder) -> CapacityWait | None:
    """Return the candidate's wait for room, unless it has other pods that a deadline can judge."""
    wait = inputs.observation.capacity_waits.get(builder.state.candidate or "")
    return wait if wait is not None and not wait.starting_pods else None


def _record_wait(inputs: PlanInput, builder: PlanBuilder, health: Health) -> Health:
    """Record that a wait for room began or ended. Pods that get room have a whole deadline to start."""
    if health.notServingSince is None:
        return health
    now = format_timestamp(inputs.now)
    wait = _find_wait(inputs, builder)
    if wait is None or wait.is_room_coming:
        has_ended = health.waitingSince is not None and inputs.observation.pods is not None
        restarted = replace(health, notServingSince=now, unobservedSince=None, waitingSince=None)
        return restarted if has_ended else health
    # A time in the future comes from a cluster whose clock is ahead, and says nothing about the wait.
    since = max(wait.since if wait.since <= now else "", health.notServingSince)
    is_lasting = inputs.now - parse_timestamp(since) >= SCHEDULING_DELAY or _is_overdue(
        inputs, builder, health
    )
    if health.waitingSince is None and is_lasting:
        return replace(health, waitingSince=now)
    return health


def _record_serving(inputs: PlanInput, builder: PlanBuilder, health: Health) -> Health:
    """Update the health record of a candidate that serves now."""
    pods = inputs.observation.pods
    # The pods cannot be listed, so the recorded count stays.
    if pods is None:
        return replace(health, notServingSince=None)
    # It also served at the last pass, with no more pods than now. If the count is the same but the newest pod
    # became Ready later than recorded, one of them was replaced or recovered.
    if not health.notServingSince and pods.ready >= health.readyPods:
        # Pods that an autoscaler adds are worth no commit, which would rebuild an open gate. It may also
        # keep the newer pods when it scales down, so their age proves nothing.
        # `released` lists the components whose replica counts were handed over to an autoscaler.
        state = builder.state
        autoscaled = builder.policy.replicas_from is ReplicasFrom.CLUSTER or state.released or state.planned
        if autoscaled or pods.ready > health.readyPods or pods.ready_at <= health.readyAt:
            return health
        health = _add_interruption(inputs, health)  # a pod failed and recovered between two passes
    return replace(health, notServingSince=None, readyPods=pods.ready, readyAt=pods.ready_at)


def _record_not_serving(inputs: PlanInput, builder: PlanBuilder, health: Health) -> Health:
    """Update the health record of a candidate that does not serve now."""
    pods, now = inputs.observation.pods, format_timestamp(inputs.now)
    if health.notServingSince is None:
        # No pod is lost when an autoscaler adds replicas, or a component shared with stable fails.
        is_reachable = builder.state.candidate not in inputs.observation.unreachable
        if is_reachable and pods is not None and 0 < health.readyPods <= pods.ready:
            return health
        return replace(_add_interruption(inputs, health), notServingSince=now)
    if not _is_overdue(inputs, builder, health):
        return health
    if pods is not None and (pods.ready > health.readyPods or pods.surge_ready_at > health.notServingSince):
        # A step of many replicas may outlast the deadline. Each additional ready pod is progress, so the
        # deadline restarts when the newest became Ready. So is a surge pod, after which the one that stays
        # begins to load. That time is the cluster's: min() keeps it out of the future, and max() keeps the
        # deadline from moving earlier.
        newest = max(pods.ready_at if pods.ready > health.readyPods else "", pods.surge_ready_at)
        since = max(health.notServingSince, min(newest, now))
        return replace(health, notServingSince=since, readyPods=max(pods.ready, health.readyPods))
    # After a quota has refused a pod, its controller may wait a quarter of an hour before it tries again.
    # A step may also have been applied late while the service was down.
    created = _find_first_creation(inputs, builder, health)
    late = format_timestamp(parse_timestamp(health.notServingSince) + SYNC_DELAY)
    if late <= created <= now:
        return replace(health, notServingSince=created)
    return health


def _find_first_creation(inputs: PlanInput, builder: PlanBuilder, health: Health) -> str:
    """Return when the newest pod that is not known to replace a failed one was created, or ""."""
    watched = _watch_pods(inputs, health).watched
    pods = inputs.observation.pods
    # Replacements of a pending pod are not recorded, so it counts only if the deadline has never moved.
    if not watched and pods is not None and (health.notServingSince or "") <= last_progress(builder.state):
        return pods.pending_since
    return max((pod.created for pod in watched if not pod.replacements and not pod.crash), default="")


def _watch_pods(inputs: PlanInput, health: Health) -> Health:
    """Follow the pods that are starting, unless a commit that is still being applied may replace them."""
    pods, since = inputs.observation.pods, health.notServingSince
    if pods is None or since is None or inputs.observation.answer_to(LIVE) is not Answer.YES:
        return health
    is_slow = inputs.now - parse_timestamp(since) >= SLOW_START
    return replace(health, watched=watch_pods(health.watched, pods, is_slow=is_slow, since=since))


def _add_interruption(inputs: PlanInput, health: Health) -> Health:
    if _is_disrupted(inputs, health):
        return health
    return replace(
        health,
        interruptions=(*_interruptions_within(inputs, health, REMEMBERED), format_timestamp(inputs.now)),
    )


def _interruptions_within(inputs: PlanInput, health: Health, window: timedelta) -> list[str]:
    return [time for time in health.interruptions if inputs.now - parse_timestamp(time) <= window]


def reject_unhealthy(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    """Start the rollback of an unhealthy candidate; None when there is no reason to."""
    if not builder.state.runs_candidate:
        return None
    health = builder.state.health or Health()
    cause = (
        _describe_crash_loop(inputs, builder)
        or _describe_replacements(inputs, builder, health)
        or _describe_wasted_downtime(inputs, builder, health)
        or start_errors.describe_lasting_error(inputs, builder.state, health)
        or _describe_flapping(inputs, builder, health)
        or _describe_outage(inputs, builder, health)
    )
    if cause:
        return _reject(builder, "CANDIDATE_UNHEALTHY", f"is unhealthy: {cause}")
    if (
        health.waitingSince is not None
        or _find_wait(inputs, builder) is not None
        or _awaits_sync(inputs, builder)
    ):
        return None
    if inputs.observation.answer_to(_serving_fact(builder)) is Answer.NO and _is_overdue(
        inputs, builder, health
    ):
        return _reject(builder, "PROGRESS_DEADLINE", _describe_missed_deadline(inputs, builder, health))
    return None


def _awaits_sync(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the step is not applied, through no known fault of the candidate.

    A refused manifest may block the sync of other workloads too, and the rollback removes it.
    """
    observation = inputs.observation
    state = builder.state
    has_no_pod = observation.pods is None or not observation.pods.names
    is_unapplied = state.candidate in observation.unapplied or (
        has_no_pod and observation.answer_to(LIVE) is Answer.NO
    )
    if not is_unapplied or inputs.applies_to_cluster:
        return False
    if observation.capacity_sync is not SyncState.UNKNOWN:
        return observation.capacity_sync is SyncState.STALLED
    # If only stable's half of the step was applied, waiting is an outage.
    return state.stable in observation.unapplied or not has_given_up_capacity(inputs.kind, state)


def _describe_missed_deadline(inputs: PlanInput, builder: PlanBuilder, health: Health) -> str:
    if builder.state.candidate not in inputs.observation.unapplied:
        return f"was not serving at its progress deadline{_describe_delay(inputs, builder, health)}"
    finding = inputs.observation.findings.get(LIVE)
    detail = f": {finding.description}" if finding else ""
    # Only its latest commit may be missing, while the pods of an earlier one fail.
    is_blocked = start_errors.list_blocked_pods(builder.state, inputs.observation, inputs.now)
    if is_blocked or any(pod.crash for pod in health.watched):
        detail += f"; it was not serving either{_describe_delay(inputs, builder, health)}"
    return f"was not applied to the cluster by its progress deadline{detail}"


def _describe_delay(inputs: PlanInput, builder: PlanBuilder, health: Health) -> str:
    """Return the end of a sentence that says why the candidate does not serve."""
    if blocked := start_errors.list_blocked_pods(builder.state, inputs.observation, inputs.now):
        return f": {start_errors.describe_blocked(blocked[0])}"
    finding = inputs.observation.findings.get(_serving_fact(builder))
    details = [finding.description if finding else "", *map(describe_watched, health.watched)]
    detail = f": {'; '.join(filter(None, details))}" if any(details) else ""
    return detail if any(pod.crash for pod in health.watched) else detail + _describe_last_failure(inputs)


def _describe_crash_loop(inputs: PlanInput, builder: PlanBuilder) -> str:
    """Describe a container that restarts too often, or return ""."""
    pods = inputs.observation.pods
    for restarts in pods.restarts if pods is not None else ():
        recent = not restarts.last_exit_at or inputs.now - parse_timestamp(restarts.last_exit_at) <= RECENT
        # An OOM kill counts twice: under the same load it will happen again.
        failures = restarts.count + (restarts.reason == "OOMKilled")
        if recent and failures >= builder.policy.failure_threshold:
            details = (restarts.reason, f"exit code {restarts.exit_code}" if restarts.exit_code else "")
            reason = f" ({', '.join(filter(None, details))})" if any(details) else ""
            times = plural(restarts.count, "time")
            restarted = f"container {restarts.container} of {restarts.pod} restarted {times}"
            crash = restarts.crash
            is_explained = crash is not None and (
                crash.failedProbe or crash.detail or crash.reason == "Completed"
            )
            return f"{restarted}; {crash}" if is_explained else restarted + reason
    return ""


def _describe_wasted_downtime(inputs: PlanInput, builder: PlanBuilder, health: Health) -> str:
    """Describe a container whose next try would only prolong a downtime, or return ""."""
    pods = inputs.observation.pods
    expects_retries = builder.policy.failure_threshold > FAILURE_THRESHOLD
    if pods is None or expects_retries or not builder.state.is_in_downtime:
        return ""
    return _describe_repeated_exit(pods, health) or _describe_failed_load(inputs, builder, pods, health)


def _describe_repeated_exit(pods: PodHealth, health: Health) -> str:
    # The record has the first crash that was seen. Kthena makes each try a new pod of the same name.
    for watched in health.watched:
        tries = [pod for pod in pods.starting if pod.name == watched.name]
        exits = sum(pod.quick_exits for pod in tries if _is_same_error(pod.crash, watched.crash))
        if exits > 1:
            return f"pod {watched.name} failed {exits} times as soon as it started; its {watched.crash}"
    return ""


def _describe_failed_load(inputs: PlanInput, builder: PlanBuilder, pods: PodHealth, health: Health) -> str:
    current = [
        pod
        for pod in pods.starting
        if pod.name not in pods.ready_names and not "" < pod.ended_at < (health.notServingSince or "")
    ]
    # The other pods of a replica exit with an error when one of them is taken away.
    if _is_disrupted(inputs, health) or any(pod.crash and pod.crash.is_eviction for pod in current):
        return ""
    candidate = builder.history[builder.state.candidate or ""]
    roles = inputs.kind.roles(candidate.text)
    loaded = inputs.observation.serving_replicas.get(candidate.id, {})
    seconds: Counter[str] = Counter()
    for pod in current:
        if roles.get(pod.component) == ROUTER or loaded.get(pod.component):
            continue  # it loads no model, or another replica shows that the load can succeed
        if pod._tried_at > health.disruptedAt:
            seconds[pod.name] += pod._failed_seconds
        if seconds[pod.name] >= _FAILED_LOADING.total_seconds():
            lost = format_duration(seconds[pod.name])
            return f"pod {pod.name} failed after {lost} of loading; its {pod.crash}"
    return ""


def _is_same_error(first: Crash | None, second: Crash | None) -> bool:
    """The last words are ignored, because they may contain a time."""
    return first is not None and second is not None and replace(first, detail=second.detail) == second


def _describe_last_failure(inputs: PlanInput) -> str:
    pods = inputs.observation.pods
    return f"; last failure: {pods.last_failure}" if pods is not None and pods.last_failure else ""


def _describe_replacements(inputs: PlanInput, builder: PlanBuilder, health: Health) -> str:
    """Describe a pod that was replaced too often, or return "". A single replacement may be an eviction."""
    threshold = builder.policy.failure_threshold
    for pod in health.watched:
        has_crashed = pod.crash is not None and not pod.crash.is_eviction
        if pod.replacements >= (threshold if has_crashed else max(threshold, 2)):
            return describe_watched(pod) + ("" if pod.crash else _describe_last_failure(inputs))
    return ""


def _describe_flapping(inputs: PlanInput, builder: PlanBuilder, health: Health) -> str:
    """Describe how often the pods lost readiness if that reaches the threshold, or return ""."""
    threshold = max(builder.policy.failure_threshold, health.readyPods // PODS_PER_INTERRUPTION)
    for window, limit in ((RECENT, threshold), (REMEMBERED, 2 * threshold)):
        count = len(_interruptions_within(inputs, health, window))
        if count >= limit:
            within = format_duration(int(window.total_seconds()))
            losses = f"its pods lost readiness {plural(count, 'time')} within {within}"
            return losses + _describe_last_failure(inputs)
    return ""


def _describe_outage(inputs: PlanInput, builder: PlanBuilder, health: Health) -> str:
    """Describe a lasting failure of the backend at a high weight, or return ""."""
    state, since = builder.state, health.notServingSince
    # A rollback would not help if stable's backend is broken too.
    if inputs.observation.unreachable != {state.candidate} or since is None:
        return ""
    weight = max(state.published.weight or 0, health.loweredFrom)
    if weight < HIGH_WEIGHT or inputs.now - parse_timestamp(since) < BACKEND_OUTAGE:
        return ""
    return f"the gateway cannot reach its backend, which had {weight} % of the traffic"


def _is_overdue(inputs: PlanInput, builder: PlanBuilder, health: Health) -> bool:
    since, deadline = health.notServingSince, builder.limits.load
    return since is not None and inputs.now - parse_timestamp(since) >= deadline


def _serving_fact(builder: PlanBuilder) -> Fact:
    return Fact(FactType.ROUTABLE, builder.state.candidate or "")


def _reject(builder: PlanBuilder, code: str, cause: str) -> PlanBuilder:
    state = builder.state
    revision = builder.history[state.candidate or ""]
    rejected = Rejected(
        revision.id, revision.digest, state.attempt, state.published.step, "failed", unhealthy=cause
    )
    message = f"{revision.id} {cause.rstrip('.')}; rolling back to {state.stable}"
    return end_attempt(builder.with_state(rejected=rejected)).note(code, message)
