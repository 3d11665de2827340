"""Decide what a return in place does if one of the candidate's replicas does not become ready.

A partition protects the lowest replicas, so it would keep the broken one and replace those that serve. Among
the replicas that it does not protect, Kthena replaces the unready ones first. So the partition uncovers the
whole candidate until the broken replicas have been replaced, and then protects the others again.
"""

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.allocation.observe import count_ready
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import ObservedPod, PodState
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic import routing


def can_replace_first(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a replica is broken, and a ready one stays when the partition uncovers them all."""
    state = builder.state
    broken = _list_broken(inputs, builder)
    if not broken:
        return False
    ready = _count_routed(inputs, builder, state.candidate)
    if not ready:
        return not _count_routed(inputs, builder, state.stable)  # nothing serves, so nothing is lost
    scope = inputs.kind.ordinal_scopes(state.accepted.controls)[_routed_name(inputs, builder)]
    stopped = scope.groups * max(1, scope.max_unavailable)
    if not all(map(_is_overlooked, broken)):
        stopped -= 1
    return ready > stopped


def must_move_traffic(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a broken replica can only go with the ready ones, and stable has as many of those."""
    if not _list_broken(inputs, builder) or can_replace_first(inputs, builder):
        return False
    stable = _count_routed(inputs, builder, builder.state.stable)
    return stable >= _count_routed(inputs, builder, builder.state.candidate) > 0


def list_overlooked(inputs: PlanInput, builder: PlanBuilder) -> list[str]:
    """Return the names of the broken pods that Kthena would not replace before the ready ones."""
    return [pod.name for pod in _list_broken(inputs, builder) if _is_overlooked(pod)]


def have_pods_failed(state: State) -> bool:
    """Return whether the candidate was rejected for its pods, and not by a check or a person."""
    return state.rejected is not None and state.rejected.why == "failed" and not state.rejected.said


def _routed_name(inputs: PlanInput, builder: PlanBuilder) -> str:
    """Return the role that gets the requests, or `WHOLE` if groups roll as a whole."""
    return routing.serving_component(builder.state, inputs.kind.counts(builder.state.accepted.controls))


def _count_routed(inputs: PlanInput, builder: PlanBuilder, revision: str | None) -> int:
    return count_ready(inputs, builder, revision).get(_routed_name(inputs, builder), 0)


def _is_overlooked(pod: ObservedPod) -> bool:
    """Kthena still counts a replica as running if its pod has lost readiness without a failure."""
    return pod.has_lost_readiness and pod.state is not PodState.FAILING


def _list_broken(inputs: PlanInput, builder: PlanBuilder) -> list[ObservedPod]:
    """Return the candidate's unready pods that are not worth waiting for. Pending ones have other rules."""
    state = builder.state
    if (
        builder.policy.proof is not Proof.CLUSTER
        or not builder.rolling_back
        or not strategy_traits(inputs.kind).rolls_back_by_template
        or (name := _routed_name(inputs, builder)) not in (state.partition or ())
        # A graph under `Whole` has no ordinals: its operator chooses the pods that it replaces.
        or name not in inputs.kind.ordinal_scopes(state.accepted.controls)
        or state.candidate in inputs.observation.capacity_waits
    ):
        return []

    def is_broken(pod: ObservedPod) -> bool:
        # Kthena may re-create a pod after each crash, so that it never looks old.
        waited = inputs.now - min(filter(None, (parse_timestamp(pod.since), state.abort.since)))
        return pod.state is PodState.FAILING or have_pods_failed(state) or waited >= builder.limits.load

    pods = (pod for pod in inputs.observation.observed_pods or () if name in (WHOLE, pod.component))
    return [pod for pod in pods if pod.revisions == (state.candidate,) and pod.since and is_broken(pod)]
