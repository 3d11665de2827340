"""In an abort, scale stable's workers up again if its Dynamo planner has scaled them down.

Under Manual proof no step divides these workers, so only the cluster shows that stable has shrunk. Without
one, stable is assumed to have kept its share of the counts in the source.
"""

from dataclasses import replace

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.own_sizes import stable_counts
from gitops_rollout.workloads.autoscalers.counts import observed_counts


def restore_lost_workers(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Size stable's workers for all traffic, up to the candidate's count. None is ever scaled down."""
    state = builder.state
    stable_share = 100 - state.published.traffic_percent
    candidate = count_undivided_workers(inputs, state, state.candidate)
    planned = dict(state.planned)
    for name, running in count_undivided_workers(inputs, state, state.stable).items():
        needed = candidate.get(name, 0)
        if stable_share:
            needed = min(needed, running * 100 // stable_share)
        if needed > running and state.has_route:
            graph = graphs.graph_name_of(state, state.stable, name)
            record = replace(planned[graph][name], target=needed, held=True)
            planned[graph] = {**planned[graph], name: record}
    full_size = stable_counts(inputs.kind, state)
    for name in estimate_unseen_workers(inputs, state):
        graph = graphs.graph_name_of(state, state.stable, name)
        record = replace(planned[graph][name], target=full_size[name], held=True, atLeast=True)
        planned[graph] = {**planned[graph], name: record}
    return builder.with_state(planned=planned)


def estimate_unseen_workers(inputs: PlanInput, state: State) -> dict[str, int]:
    """Return the likely count of each unobserved worker that stable's planner may have scaled down."""
    if not state.has_route or state.accepted.parsed_policy.proof is Proof.CLUSTER:
        return {}
    full_size = stable_counts(inputs.kind, state)
    divided = graphs.replicas_of(state, state.stable)
    counts = {}
    for graph in graphs.graphs_of(state, state.stable):
        live = inputs.observation.planned_counts.get(graph.name, {})
        for name, record in state.planned.get(graph.name, {}).items():
            size = full_size.get(name, 0)
            kept = max(1, size - size * state.published.traffic_percent // 100)
            if name not in divided and name not in live and record.count is None and kept < size:
                counts[name] = kept
    return counts


def count_undivided_workers(inputs: PlanInput, state: State, revision: str | None) -> dict[str, int]:
    """Return the target, or else the live count, of each observed planned worker that no step sizes."""
    divided = {*graphs.replicas_of(state, revision), *observed_counts(state.accepted.controls)}
    counts = {}
    for graph in graphs.graphs_of(state, revision):
        live = inputs.observation.planned_counts.get(graph.name, {})
        for name, record in state.planned.get(graph.name, {}).items():
            if name not in divided and name in live and live[name].replicas:
                counts[name] = record.target or live[name].replicas
    return counts
