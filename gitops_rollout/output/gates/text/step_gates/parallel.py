"""The text of a step gate under the Parallel (blue/green) strategy.

Each revision is a separate object, which the code calls a graph. A step creates or scales up the object of
the candidate (the new revision) next to stable's. For each component, the candidate gets the full replica
count minus the gate's partition.
"""

from gitops_rollout.api.workload import WHOLE, WorkloadKey
from gitops_rollout.output.gates.text.context import (
    STEP_HEADING,
    DetailHeading,
    GateContext,
    confirmation_lines,
    describe_acceptance,
)
from gitops_rollout.output.gates.text.next_merge import needs_merge
from gitops_rollout.output.gates.text.pod_impact import list_stable_losses, stable_replicas_making_room
from gitops_rollout.output.render.diff_text import component_display_name
from gitops_rollout.planner.state.gate import REPLICAS, Gate
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.bounds import replica_bounds, step_reached
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.strategies.parallel.next_gate import step_move
from gitops_rollout.workloads.autoscalers.counts import observed_counts


def parallel_lines(context: GateContext, gate: Gate) -> list[str]:
    """List the replicas that a step adds to the candidate, and the step's preconditions."""
    state = context.state
    graph = state.graph(gate.revision)
    name, current = (graph.name, graph.replicas or {}) if graph is not None else (gate.revision, {})
    is_new = graph is None or graph.stage == "named"  # named, but not in the output yet
    move = step_move(context.kind, context.history, state, gate.partition or {})
    growth_lines = [
        f"- {component_display_name(component, state.workload.kind)}: "
        f"{current.get(component, 0)} → {count} of {gate.counts[component]} replicas"
        for component, count in sorted(move.candidate.items())
        if is_new or count != current.get(component, 0)
    ]
    shrink_lines = _stable_scale_down_lines(context, gate)
    start_line = (
        f"- {name} starts next to stable{'' if shrink_lines else ', which keeps all of its replicas'}"
    )
    if stable_replicas_making_room(context, gate):
        start_line = f"- stable gives up replicas first, and {name} starts in their place"
    if state.shares_object:
        start_line = f"- {name} keeps its name, and gets the new pod template"
        shrink_lines = []
    elif state.is_replacing_load:
        start_line = f"- {state.candidate} stops, and {name} starts in its place"
    # A router-only candidate has no workers of its own and uses those in another object.
    shared_workers = [
        f"- it has routers only: the workers of {graph_name} serve both"
        for graph_name in sorted(graphs.shared_graph_names(state, gate.revision))
    ]
    cautions = _autoscaled_component_lines(context, gate) if is_new and not state.stops_stable_first else []
    lines = [STEP_HEADING if cautions else DetailHeading(STEP_HEADING)]
    lines.append(start_line if is_new else f"- {name} is scaled up")
    lines += [*shared_workers, *growth_lines, *cautions, *shrink_lines]
    reached = step_reached(context.kind, state, replica_bounds(context.kind, context.history, state), gate)
    if reached != gate.step and not needs_merge(context, gate, gate.step, adds_replicas=True):
        lines.append("- the rest of this step follows automatically, as `capacity` allows")
    if state.planned and state.autoscaling is None and observed_counts(state.accepted.controls):
        lines.append(
            "- the workers' counts follow the planners. A planner is stopped while a step resizes its "
            "workers, and until new ones have their traffic"
        )
    elif observed_counts(state.accepted.controls):
        lines.append(
            "- these counts follow the autoscaler: both revisions grow with the load, and stable keeps more "
            "replicas for as long as the autoscaler wants them"
        )
    return [*lines, "", *confirmation_lines(*_preconditions(context))]


def _stable_scale_down_lines(context: GateContext, gate: Gate) -> list[str]:
    """List the replicas that stable loses in a step: without a route, or without surge."""
    state = context.state
    return [
        f"- {graphs.graph_name_of(state, state.stable, component) or state.stable} then keeps {after} "
        f"of its {before} {'replicas' if component == WHOLE else component}"
        for component, (before, after) in list_stable_losses(context, gate).items()
    ]


def _autoscaled_component_lines(context: GateContext, gate: Gate) -> list[str]:
    """List the components that start at full size, because an autoscaler owns their replica counts."""
    kind, state = context.kind, context.state
    spec_text, controls = context.history[gate.revision].text, state.accepted.controls
    autoscaled = sizing.cluster_scaled_components(kind, spec_text, controls)
    graph = state.graph(gate.revision)
    # A router-only object (`workers` names the object whose workers it uses) starts only the components
    # listed in `holds`.
    components = [
        component
        for component in context.footprint(WorkloadKey(kind.kind, "", ""), gate.revision)
        if component.name in autoscaled
        and (graph is None or not graph.workers or component.name in graph.holds)
    ]
    planned = kind.planned_components(spec_text, controls) & autoscaled
    adapted = kind.adapter_components(controls) - planned
    with_scaling_adapter = sorted(component.name for component in components if component.name in adapted)
    lines = [
        f"- {component.name}: 0 → {component.pods} pods at once, {component.gpus} GPUs: "
        "its replicas are scaled in the cluster, and no step divides them"
        for component in components
    ]
    if planned:
        lines.append(
            "- these are the source's counts, and stable's planner may run more. Compare them before you "
            "move traffic, or write `proof: Cluster`"
        )
    if with_scaling_adapter:
        counts = ", ".join(f"{name} at {kind.counts(controls)[name]}" for name in with_scaling_adapter)
        advice = (
            f"leave the scaling adapter of {counts} until the gate `{REPLICAS}`, which follows the rollout"
        )
        lines.append(f"- {advice}: with another count Dynamo refuses every update, even a rollback")
    return lines


def _preconditions(context: GateContext) -> list[str]:
    """Return the facts to confirm before a step: the output is synced, and the running revisions serve."""
    state = context.state
    facts = [
        "the output branch is synced to the cluster",
        f"every replica of {state.stable} is ready and serving",
    ]
    if state.is_waking or state.is_replacing_load:
        return facts[:1]
    if state.stops_stable_first:
        return [facts[0], "the workload may be down from now on"]
    # Before its first step, the new revision has no replicas to check.
    if state.phase is not RolloutPhase.ROLLING_OUT:
        return facts
    candidate_ready = f"every current replica of {state.candidate} is ready and serving"
    if sizing.is_unrouted(context.kind, state):
        return [*facts, candidate_ready]
    return [*facts, candidate_ready, f"the current route is applied, and {describe_acceptance(state)}"]
