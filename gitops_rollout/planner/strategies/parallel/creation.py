"""Decide which workload objects the parallel (blue/green) strategy uses, before a rollout's first step.

Each revision runs in an object of its own, called its "graph" whether it is a DynamoGraphDeployment or a
ModelServing. Two things are decided for its graph, and fixed before it is published, because changing them
later would re-create its pods:

- Its name. Dynamo derives a discovery scope (a Dynamo namespace) from the name, and no scope may be a prefix
  of another, or the components of two graphs would find each other.
- Whether it is a whole graph or router-only. A router-only graph contains just the changed routers
  (`Graph.holds`), which use the workers of stable (`Graph.workers`). That needs a contract: the user's
  declaration that routers and workers of different revisions are compatible.

The module also describes the result in notes and in the impact of a change.
"""

from collections.abc import Collection
from dataclasses import replace

from gitops_rollout.api.impact import ComponentImpact, Impact, Surge, Verdict
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Contract
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Graph, State
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.parallel import downtime, sizing
from gitops_rollout.planner.strategies.parallel.surge import forecast_surge
from gitops_rollout.planner.traffic import routing
from gitops_rollout.workloads.protocol import Kind, RouterOnlyUpdate, TextWithContracts
from gitops_rollout.workloads.registry import deletion_labels
from gitops_rollout.workloads.replica_size import keeps_own_counts
from gitops_rollout.workloads.revisions.record import Revision
from gitops_rollout.workloads.worker_counts import stopped_workers


def stable_graphs_at_rest(inputs: PlanInput, builder: PlanBuilder) -> tuple[Graph, ...]:
    """Return stable's graphs outside a rollout: its own, and the one whose workers it uses, if any."""
    state, kind, history = builder.state, inputs.kind, builder.history
    recorded = state.graph(state.stable) or _existing_object(inputs, state)
    stable = replace(
        recorded,
        replicas=_parked_replicas(inputs, builder) if state.is_waking else None,
        stopsStable=False,
        stableKeepsPods=False,
        stage="serving",
        contracts=_stable_contracts(inputs, builder, recorded),
    )
    workers_graph = graphs.workers_graph(state, state.stable)
    if workers_graph is None:
        return (stable,)
    if history.get(workers_graph.revision) is not None:
        full_size = sizing.full_replicas(kind, history, state, workers_graph.revision)
        workers_graph = replace(
            workers_graph, replicas=graphs.worker_graph_replicas(state, full_size), stage="serving"
        )
    return (workers_graph, stable)


def _parked_replicas(inputs: PlanInput, builder: PlanBuilder) -> dict[str, int]:
    state = builder.state
    full_size = sizing.full_replicas(inputs.kind, builder.history, state, state.stable)
    stopped = stopped_workers(inputs.kind, builder.history[state.stable].text, state.accepted.controls)
    return {name: stopped.get(name, count) for name, count in full_size.items()}


def _existing_object(inputs: PlanInput, state: State) -> Graph:
    """Return the graph of a workload that used to be a single object. The running object keeps its name."""
    if len(state.graphs) == 1:
        (graph,) = state.graphs
        return Graph(
            graph.name,
            state.stable,
            released=graph.released,
            omittedLabels=graph.omittedLabels,
            standsFor=graph.standsFor,
            serves=graph.serves,
        )
    return Graph(inputs.key.name, state.stable, released=state.released)


def _stable_contracts(inputs: PlanInput, builder: PlanBuilder, stable_graph: Graph) -> tuple[Contract, ...]:
    """Return stable's contracts. They follow the policy only while the source still contains stable.

    For example, one commit changes a router and declares a new contract. That contract describes the new
    revision, so stable keeps those recorded in its graph.
    """
    stable, spec = builder.history.get(stable_graph.revision), inputs.desired.spec
    declared = _declared_contracts(inputs, builder, stable) if stable is not None else stable_graph.contracts
    if declared == stable_graph.contracts or spec is None:
        return stable_graph.contracts
    source_revision = builder.find_recorded(inputs.kind, spec.text)
    return (
        declared
        if source_revision is not None and source_revision.id == stable_graph.revision
        else stable_graph.contracts
    )


def _declared_contracts(inputs: PlanInput, builder: PlanBuilder, revision: Revision) -> tuple[Contract, ...]:
    parallel = inputs.kind.parallel
    return parallel.router_contracts(revision.text, builder.policy.contracts) if parallel is not None else ()


def add_offered_graph(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Add a graph for the offered revision, with a free name. It is not published yet."""
    state, key, parallel = builder.state, inputs.key, inputs.kind.parallel
    if parallel is None or state.graph(state.offered) is not None:
        return builder  # its graph still exists, for example because stable uses its workers
    offered = builder.history[state.offered or ""]
    taken_scopes = {
        parallel.scope(key.namespace, graph.name) for graph in state.graphs
    } | inputs.desired.other_dynamo_namespaces
    name = parallel.name(key, offered.digest, taken_scopes, offered.text)
    if not name:
        message = (
            "no usable name is left for the new graph: its Dynamo namespace would always share a prefix "
            "with another graph's"
        )
        return builder.note("NAMESPACE_SHARED", message)
    restart = parallel.restart(state.accepted.controls)
    # An adapter's count that is never published has nothing to hand over when this graph becomes stable.
    autoscaled = state.autoscaling.components.keys() - {WHOLE} if state.autoscaling is not None else ()
    stable, running = builder.history.get(state.stable), state.graph(state.stable)
    graph = Graph(
        name,
        offered.id,
        stage="named",
        restart=restart,
        contracts=_declared_contracts(inputs, builder, offered),
        released=tuple(sorted(autoscaled)),
        omittedLabels=tuple(sorted({label for label, _ in deletion_labels(offered.text)})),
        stableKeepsPods=bool(stable and deletion_labels(graphs.published_text(stable.text, running))),
        standsFor=f"{key.namespace}/{key.name}" if graphs.names_itself(key, offered.text) else "",
        serves=key.name if routing.wants_service_route(state) and not parallel.keeps_name() else "",
    )
    decision = _check_router_only(inputs, builder, offered, graph.contracts)
    workers = graphs.graphs_of(state, state.stable)[-1].name  # the last graph has the workers
    if decision.components:
        graph = replace(graph, workers=workers, holds=tuple(sorted(decision.components)))
    graph = replace(graph, stopsStable=downtime.must_stop_stable(inputs, builder, graph))
    builder = replace(builder, notes=(*builder.notes, *note_routers_only(decision, offered.id, workers)))
    return builder.with_state(graphs=(*state.graphs, graph))


def note_routers_only(
    decision: RouterOnlyUpdate, revision: str, workers_graph_name: str
) -> tuple[Problem, ...]:
    """Return a note that `revision` is router-only, or on why it is not although only routers changed."""
    if decision.components:
        message = (
            f"{revision} holds only {', '.join(sorted(decision.components))}: "
            f"the workers of {workers_graph_name} serve both"
        )
        return (Problem(code="ROUTERS_ONLY", message=message),)
    if decision.why_not:
        message = f"{revision} is a whole graph, although only routers changed: {decision.why_not}"
        return (Problem(code="WHOLE_GRAPH", message=message),)
    return ()


def parallel_impact(  # noqa: PLR0913, PLR0917
    kind: Kind,
    old: Spec,
    new: Spec,
    impact: Impact,
    router_only_components: Collection[str],
    policy: Policy | None,
) -> Impact:
    """Rewrite a change's impact for the parallel strategy, which adds pods instead of restarting them.

    `router_only_components` lists the components of a router-only graph, and is empty for a whole graph.
    Without a `policy`, they are taken to start all at once.
    """
    if kind.parallel is None or impact.rejections or kind.canonical(old.text) == kind.canonical(new.text):
        return impact
    order = _IN_PARALLEL
    warning_text = _ADDED
    if policy is not None and policy.capacity.forbids_surge and not router_only_components:
        sides = (old, new) if keeps_own_counts(kind, old, new) else (new,)
        if not any(downtime.undividable_workers(kind, side, policy) for side in sides):
            order = "started as the old ones stop"
            warning_text = _REPLACED
        elif policy.capacity.accepts_downtime and any(
            downtime.may_stop_stable(kind, policy, side) for side in sides
        ):
            order = "started after the old ones stop"
            warning_text = _STOPPED
    components = tuple(
        replace(component, part=order)
        if not router_only_components or component.name in router_only_components
        else ComponentImpact(component.name, _UNCHANGED)
        for component in kind.footprint(new, Verdict.RESTART)
    )
    if policy is None:
        surge = Surge(sum(part.pods for part in components), sum(part.gpus for part in components))
    else:
        surge = forecast_surge(kind, policy, old, new, router_only_components)
    subject = ", ".join(sorted(router_only_components)) or "all of it"
    message = warning_text.format(subject, plural(surge.pods, "pod"), plural(surge.gpus, "GPU"))
    if kind.parallel.keeps_name():
        message = f"DOWNTIME: the pods of {new.key.name} stop before their replacements start"
    warnings = [warning for warning in impact.warnings if warning.code not in _IN_PLACE_WARNINGS]
    cost = Problem(code="SECOND_OBJECT", message=message)
    if warning_text is _STOPPED or kind.parallel.keeps_name():
        warnings.append(cost)
    else:
        impact = replace(impact, notes=(cost,))
    return replace(
        impact, verdict=Verdict.RESTART, components=components, warnings=tuple(warnings), surge=surge
    )


# For a component's impact: the verdict if it is not started again, and the description if it is.
_UNCHANGED, _IN_PARALLEL = Verdict.NO_CHANGE, "started in parallel; the old ones stop later"
_ADDED = (
    "{} starts in parallel to stable: up to {} and {} are ADDED at the peak. An abort or a rollback can need "
    "more"
)
"""The note about the extra capacity. Takes the components that start, and the peak pods and GPUs."""
_REPLACED = "{} starts in rounds, as stable gives up replicas: up to {} and {} are ADDED at the peak"
_STOPPED = "DOWNTIME: stable stops before {} starts. Up to {} and {} are ADDED"
_IN_PLACE_WARNINGS = ("WORKERS_ROLL_TOGETHER", "NO_POD_RESTARTS", "MOVES_AS_A_WHOLE")
"""Warnings about in-place updates, which do not apply to a separate graph."""


def router_only_notes(state: State, revision: str) -> tuple[Problem, ...]:
    """Return a note if the revision's graph is router-only."""
    graph = state.graph(revision)
    if graph is None or not graph.workers:
        return ()
    return note_routers_only(RouterOnlyUpdate(frozenset(graph.holds)), revision, graph.workers)


def _check_router_only(
    inputs: PlanInput, builder: PlanBuilder, offered: Revision, contracts: tuple[Contract, ...]
) -> RouterOnlyUpdate:
    """Check whether the offered revision can be router-only, against the graph with stable's workers."""
    state, parallel, gateway = builder.state, inputs.kind.parallel, routing.effective_route(builder.state)
    stable_graphs = graphs.graphs_of(state, state.stable)
    own_graph, workers_graph = stable_graphs[0], stable_graphs[-1]  # the same, unless stable is router-only
    stable, workers_revision = builder.history.get(state.stable), builder.history.get(workers_graph.revision)
    if parallel is None or gateway is None or stable is None or workers_revision is None:
        return RouterOnlyUpdate()
    old = TextWithContracts(workers_revision.text, own_graph.contracts)
    new = TextWithContracts(offered.text, contracts)
    decision = parallel.plan_router_only_update(old, new, state.accepted.controls, gateway.component)
    worker_scope = parallel.scope(inputs.key.namespace, workers_graph.name)
    overlapping_scopes = sorted(
        scope
        for scope in inputs.desired.other_dynamo_namespaces
        if scope != worker_scope and scope.startswith(worker_scope)
    )
    if decision.components and overlapping_scopes:
        message = (
            f"{overlapping_scopes[0]} begins with {worker_scope}, so its routers would find workers of both"
        )
        return RouterOnlyUpdate(why_not=message)
    return decision
