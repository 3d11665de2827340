"""The effect of merging each gate that is not one of the policy's steps, for the summary."""

from dataclasses import dataclass
from typing import assert_never

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.gates.text.context import GateContext
from gitops_rollout.gates.text.next_merge import needs_merge
from gitops_rollout.gates.text.pod_impact import (
    NO_RESTART,
    describe_deleted_pods,
    describe_moved_pods,
    describe_stopped_pods,
)
from gitops_rollout.gates.text.replicas_gate import describe_fallback_to_default
from gitops_rollout.gates.text.step_phrases import COMPLETE_COMES_NEXT, position_of_step, version_names
from gitops_rollout.rollout.state.gate import (
    ATTACH,
    COMPLETE,
    DELETE,
    DETACH,
    DRAINED,
    REPLICAS,
    TAKE_OVER,
    TRAFFIC_TO_STABLE,
    UNPROTECTED,
    Gate,
)
from gitops_rollout.rollout.state.phase import RolloutPhase


@dataclass(frozen=True, slots=True)
class GateEffect:
    """The "On merge", "Pods" and "Next" lines of a summary. An empty line is left out."""

    on_merge: str
    pods: str = NO_RESTART
    next: str = ""


_FIXED_EFFECTS = {
    TRAFFIC_TO_STABLE: GateEffect("all traffic returns to stable"),
}
_ROUTE_EFFECTS = {
    ATTACH: GateEffect("is published with the settings below"),
    TAKE_OVER: GateEffect("replaces the route in the source and takes all of its traffic"),
    DETACH: GateEffect("loses its prune protection and keeps serving"),
    UNPROTECTED: GateEffect("is deleted from the output branch"),
}


def describe_gate_effect(key: WorkloadKey, context: GateContext, gate: Gate) -> GateEffect | None:
    """Describe the merge of a gate with a reserved name; None for any other gate."""
    if gate.route_digest and (effect := _ROUTE_EFFECTS.get(gate.step)):
        on_merge = f"the route {gate.allows.get('route')} {effect.on_merge}"
        return GateEffect(on_merge, next=_describe_deletion(context, gate) if gate.step == DETACH else "")
    if gate.step == REPLICAS:
        return GateEffect(
            "the replica counts are removed from the output branch, so that an autoscaler can own them",
            "unchanged if another field manager owns the counts; "
            f"otherwise {describe_fallback_to_default(key, context, gate)}",
        )
    if gate.step in (DELETE, UNPROTECTED):
        return _describe_workload_deletion(key, context, gate)
    if gate.step == DRAINED:
        return _describe_drain(key, context, gate)
    if gate.step == COMPLETE:
        return _describe_completion(context, gate)
    return _FIXED_EFFECTS.get(gate.step)


def _describe_workload_deletion(key: WorkloadKey, context: GateContext, gate: Gate) -> GateEffect:
    if gate.step == UNPROTECTED:
        return GateEffect("the workload is deleted", describe_deleted_pods(key, context))
    stops_later = needs_merge(context, gate, UNPROTECTED)
    pods = "no pod stops yet" if stops_later else describe_deleted_pods(key, context)
    return GateEffect("the workload loses its prune protection", pods, _describe_deletion(context, gate))


def _describe_deletion(context: GateContext, gate: Gate) -> str:
    if needs_merge(context, gate, UNPROTECTED):
        return "a second gate deletes it"
    return "it is deleted without another gate, as soon as the cluster has applied this change"


def _describe_completion(context: GateContext, gate: Gate) -> GateEffect:
    stable = version_names(context, context.state.stable)[0]
    match context.state.phase:
        case RolloutPhase.IDLE | RolloutPhase.ROLLING_BACK:
            return GateEffect(f"the aborted rollout ends, and {stable} remains the stable revision")
        case RolloutPhase.OFFERED | RolloutPhase.ROLLING_OUT | RolloutPhase.REPLACING:
            version = version_names(context, gate.revision)[0]
            return GateEffect(
                f"the rollout ends, and {version} becomes the stable revision",
                next=f"returning to {stable} then takes a rollback instead of an abort",
            )
        case _:
            assert_never(context.state.phase)


def _describe_drain(key: WorkloadKey, context: GateContext, gate: Gate) -> GateEffect:
    state = context.state
    if state.phase is RolloutPhase.ROLLING_BACK:
        candidate = version_names(context, state.candidate or "")[0]
        return GateEffect(f"{candidate}, which gets no more traffic, is removed", "the candidate's pods stop")
    stable = version_names(context, state.stable)[0]
    if gate.partition is not None:
        on_merge = f"{version_names(context, gate.revision)[0]} replaces the last replicas of {stable}"
        is_gated = needs_merge(context, gate, COMPLETE)
        ending = COMPLETE_COMES_NEXT if is_gated else "the rollout completes automatically"
        return GateEffect(on_merge, describe_moved_pods(key, context, gate), ending)
    pods = (
        describe_stopped_pods(key, context, gate.stable_replicas)
        if gate.stable_replicas is not None
        else "the drained pods of stable stop"
    )
    position = position_of_step(context, state.published.step or "")
    after = f"after step {position.replace('/', ' of ')}, " if position else ""
    return GateEffect(f"{after}the replicas of {stable} that traffic no longer needs are removed", pods)
