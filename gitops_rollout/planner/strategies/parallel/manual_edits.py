"""Handle replica counts that users changed on the output branch under the parallel (blue/green) strategy.

Each revision runs in an object of its own, called its "graph". These functions compare the object on the
branch (in `published.head_version.objects`) with the replicas that the rollout file records for it.

The candidate's size is the desired replica count minus the partition.

The outgoing graph (stable's, or the candidate's in a rollback) is shut down in two commits: first most
components, then, after a drain, those that the others depend on, such as prefill. Between the two it is
"nearly stopped". After the second, its `stage` is `leaving` instead of `serving`.
"""

from dataclasses import replace

from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.abort import shutdown, waits
from gitops_rollout.planner.allocation.describe import to_replicas
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.protocol import ParallelObjects


def read_edited_partition(
    inputs: PlanInput, builder: PlanBuilder, edited: Object
) -> tuple[Thresholds, Object] | None:
    """Convert the replicas of the candidate's object to a partition, with the controls that render it.

    The controls are the spec's replica counts and other fields that restart no pod. Return None if `edited`
    is not the candidate's object.
    """
    state, kind = builder.state, inputs.kind
    graph = state.graph(state.candidate)
    if graph is None or kind.parallel is None or at(edited, "metadata", "name") != graph.name:
        return None
    current, autoscaled = state.partition or {}, observed_counts(state.accepted.controls)
    partition = {
        name: current[name] if name in autoscaled else number
        for name, number in kind.read_partition(edited, state.accepted.controls).items()
        if name in current
    }
    replicas = to_replicas(sizing.divided_replicas(kind, builder.history, state, state.candidate), partition)
    controls = kind.parallel.with_replicas(state.accepted.controls, {**(graph.replicas or {}), **replicas})
    return partition, kind.without_counts(controls, autoscaled)


def keep_edited_replicas(inputs: PlanInput, published: PublishedState, builder: PlanBuilder) -> PlanBuilder:
    """Keep the unapproved replicas of an abandoned candidate for one more commit.

    The commit that removes its traffic must not also remove pods. A later commit does that.

    For example, the user raised the candidate from 2 to 4 replicas on the branch and then aborted. The next
    commit still has 4.
    """
    state, parallel = builder.state, inputs.kind.parallel
    graph = state.graph(state.candidate)
    if parallel is None or graph is None or graph.stage != "serving" or not builder.rolling_back:
        return builder
    edited = published.head_version.objects.get(graph.name)
    if edited is None:
        return builder
    recorded, on_branch = graph.replicas or {}, _stoppable_replicas(parallel, edited)
    updated = replace(
        graph, replicas={name: max(count, on_branch.get(name, 0)) for name, count in recorded.items()}
    )
    return builder.with_state(graphs=tuple(updated if other is graph else other for other in state.graphs))


def restart_shutdown(inputs: PlanInput, published: PublishedState, builder: PlanBuilder) -> PlanBuilder:
    """Restart the shutdown of a nearly stopped graph whose replicas a user has restored.

    The restored pods again depend on the components that stop last, so those are kept for another drain.

    For example, the user reverts the commit that scaled decode to zero. Decode is scaled to zero again, and
    prefill stays for a new drain.
    """
    state, parallel = builder.state, inputs.kind.parallel
    if parallel is None or state.candidate is None:
        return builder
    outgoing = state.candidate if builder.rolling_back else state.stable
    graph, objects = state.graph(outgoing), published.head_version.objects
    if (
        graph is None
        or graph.name not in objects
        or (outgoing == state.stable and state.published.traffic_percent != 100)
    ):
        return builder
    stopped_last = shutdown.components_stopped_last(inputs, builder, graph)
    on_branch = _stoppable_replicas(parallel, objects[graph.name])
    # Ignore autoscaled components: the object does not show their counts.
    others = (graph.replicas or {}).keys() - stopped_last - observed_counts(state.accepted.controls).keys()
    others_restored = any(on_branch.get(name) for name in others)
    running = {name for name, count in (graph.replicas or {}).items() if count}
    if not others_restored or running - stopped_last:
        return builder
    replicas = {
        name: max(count, on_branch.get(name, 0)) if name in stopped_last else count
        for name, count in (graph.replicas or {}).items()
    }
    if not any(replicas.values()):
        return builder
    revived = replace(graph, replicas=replicas, stage="serving")
    graphs = tuple(revived if other is graph else other for other in state.graphs)
    return waits.drain_before_stopping(inputs, builder.with_state(graphs=graphs))


def _stoppable_replicas(parallel: ParallelObjects, manifest: Object) -> Thresholds:
    """Read an object's replicas, without those that it keeps when it is shut down, such as a picker's."""
    kept = parallel.replicas(parallel.scale_to_zero(manifest))
    return {name: count for name, count in parallel.replicas(manifest).items() if count > kept.get(name, 0)}
