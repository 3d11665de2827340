"""Extend the timeouts that the policy leaves out, to the time that the pods may need to start."""

from typing import Literal

from gitops_rollout.api.policy.policy import Proof, Timeouts
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.time_limits import is_left_out
from gitops_rollout.workloads.pod_sets import PodSet, list_pod_sets

_PULL_SECONDS = 600
"""For the sync and the image, which come before a startup probe begins."""


def record_deadlines(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Store the extended timeouts of the running rollout in `State.deadlines`."""
    state = builder.state
    if state.candidate is None or (state.inherited.lacks_deadlines and state == builder.previous):
        return builder  # an upgrade alone is not worth a commit
    policy = inputs.desired.policy
    if policy is None and builder.previous is not None and builder.previous.candidate == state.candidate:
        return builder
    pod_sets = [
        pod_set
        for revision in filter(None, map(builder.history.get, (state.stable, state.candidate)))
        for pod_set in list_pod_sets(builder.history.spec(inputs.key, revision.text, state.accepted.controls))
    ]
    # Without a cluster a bad revision keeps its share for all of `rollback`, so defaults do not count.
    needed: dict[Literal["progress", "rollback"], int] = {
        "rollback": max((pod_set.declared_startup for pod_set in pod_sets), default=0)
    }
    if builder.policy.proof is Proof.CLUSTER:
        needed["progress"] = max(map(_seconds_to_start, pod_sets), default=0)
    deadlines: dict[str, int] = {}
    for name, seconds in needed.items():
        if is_left_out(policy or builder.policy, name) and seconds > getattr(Timeouts(), name):
            deadlines[name] = seconds
    return builder.with_state(deadlines=deadlines)


def _seconds_to_start(pod_set: PodSet) -> int:
    """No probe covers an init container, so a download there gets as long as a load without a probe."""
    usual = Timeouts().progress
    return max(usual, _PULL_SECONDS + pod_set.startup) + usual * pod_set.has_init_step
