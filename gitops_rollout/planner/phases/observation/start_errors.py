"""Tell a pod that cannot start from one that starts slowly.

The progress deadline is long enough to load a model. An error that will not go away, such as a missing
image or Secret key, ends the rollout sooner. Any other error, such as a registry that is down, is only
reported until that deadline.
"""

from dataclasses import replace
from datetime import datetime, timedelta

from gitops_rollout.planner.state.facts import LIVE, Answer, Observation, ObservedPod
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Health, State
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp

REPORT_AFTER = timedelta(minutes=1)
"""An object from the same sync, or a first failed pull, is usually settled by then."""
FAIL_AFTER = timedelta(minutes=10)
"""Enough for a pipeline to push the image, or for an operator to create the Secret."""


def list_blocked_pods(state: State, seen: Observation, now: datetime) -> list[ObservedPod]:
    """Return the candidate's pods that cannot start and are worth a report, definite errors first."""
    oldest = format_timestamp(now - REPORT_AFTER)
    pods = [
        pod
        for pod in seen.observed_pods or ()
        if pod.start_error and state.candidate in pod.revisions and pod.since <= oldest
    ]
    return sorted(pods, key=lambda pod: (not (pod.start_error and pod.start_error.is_definite), pod.name))


def has_ended(pod: ObservedPod) -> bool:
    """Return whether a blocked pod did start, and now keeps its controller from creating another."""
    return pod.reason in ("Evicted", "Completed")


def describe_blocked(pod: ObservedPod) -> str:
    return f"pod {pod.name} {'is down' if has_ended(pod) else 'cannot start'}: {pod.start_error}"


def record_start_errors(inputs: PlanInput, state: State, health: Health) -> Health:
    """Record when a definite error was first seen, until no pod has an error any more."""
    if inputs.observation.observed_pods is None:
        return health
    if health.notServingSince is None or not list_blocked_pods(state, inputs.observation, inputs.now):
        return replace(health, blockedSince=None)
    if health.blockedSince is None and _find_culprit(inputs, state) is not None:
        return replace(health, blockedSince=format_timestamp(inputs.now))
    return health


def describe_lasting_error(inputs: PlanInput, state: State, health: Health) -> str:
    """Describe a definite error that has lasted for long enough to end the rollout, or return ""."""
    pod = _find_culprit(inputs, state)
    if pod is None or pod.start_error is None or health.blockedSince is None:
        return ""
    since, seen_at = parse_timestamp(health.blockedSince), pod.start_error.seen_at
    # Without a recent event, the kubelet may be past the error and pulling a large image. It also drops
    # events that repeat often, so silence only doubles the wait.
    is_confirmed = not seen_at or parse_timestamp(seen_at) >= since + FAIL_AFTER
    limit = FAIL_AFTER if is_confirmed else 2 * FAIL_AFTER
    return describe_blocked(pod) if inputs.now - since >= limit else ""


def _find_culprit(inputs: PlanInput, state: State) -> ObservedPod | None:
    """Return a pod with a definite error that is the candidate's fault."""
    seen = inputs.observation
    if seen.answer_to(LIVE) is not Answer.YES:
        return None  # the missing object may be in a commit that is not applied yet
    # If another replica has started from the same template, the fault lies with a node or came later.
    serving = seen.serving_replicas.get(state.candidate or "", {})
    for pod in list_blocked_pods(state, seen, inputs.now):
        is_own = state.stable not in pod.revisions and not serving.get(pod.component)
        if is_own and pod.start_error is not None and pod.start_error.is_definite:
            return pod
    return None
