"""Let a newer revision replace a candidate that loads or crashes while stable has no pods.

The newer revision is offered beside the candidate (`State.is_replacing_load`), which keeps its pods and its
health record. The first of three events ends that:

- The gate is taken. One commit stops the candidate and starts its successor.
- The candidate gets ready. It is offered again, and the newer revision waits for the end of its rollout.
- The candidate fails. Stable returns, and the newer revision is offered while stable loads.
"""

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.ready_replicas import ready_units
from gitops_rollout.planner.state.router_state import manages_routers
from gitops_rollout.planner.strategies.registry import strategy_of


def may_replace_load(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a newer revision may be on offer. Without an observation, nothing changes."""
    state = builder.state
    if not state.is_in_downtime or builder.policy.proof is not Proof.CLUSTER:
        return False
    # A rollback has to undo a binding, a planner's counts or a postponement.
    if manages_routers(state) or state.planned or state.lacks_room or state.held or state.withdraw:
        return False
    counts = inputs.kind.counts(state.accepted.controls)
    has_verdict = any(verdict.attempt == state.attempt for verdict in state.verdicts)
    # A new attempt would forget a verdict, or the need for another merge.
    if not any(counts.values()) or has_verdict or (builder.rolling_out and state.needs_new_approval):
        return False
    ready = ready_units(inputs.kind, state.accepted.controls, inputs.observation, state.candidate or "")
    if not ready:
        return state.is_replacing_load
    return any(not count and counts.get(name, 1) for name, count in ready.items())


def can_take_place(inputs: PlanInput, offering: PlanBuilder) -> bool:
    """Return whether the offered revision needs no more of stable than the candidate does."""
    state = strategy_of(inputs.kind).update_replicas(inputs, offering).state
    graph = state.graph(state.offered)
    return graph is not None and not graph.workers and (graph.stopsStable or state.is_waking)
