"""Look up and update the workload objects that serve a revision under the parallel (blue/green) strategy.

A "graph" is one such object, as recorded in the rollout file by `Graph`. It is named after
DynamoGraphDeployment, but may be a ModelServing too.

A revision normally has one graph. If only its routers changed, it has a router-only graph: `Graph.holds`
lists the routers in it, and `Graph.workers` names the older graph whose workers they use. So stable and the
candidate can share a graph. The components that both use there are not rolled out, and the graph stays for as
long as either needs it.

For example, revision A runs a frontend and decode workers in one graph, and revision B changes only the
frontend. B's graph holds just the new frontend, and `workers` names A's graph, which both now share.

Under Recreate, two revisions have graphs of the same name, of which `State.published_graphs` publishes the
one that has the replicas. Every rule of a Parallel downtime then applies, while the object stays. So a graph
is identified by its revision.

`Graph.stage` goes from `named` (not yet on the output branch) to `serving` to `leaving` (about to be removed,
so without the prune protection that keeps Argo CD or Flux from deleting it). `Graph.replicas` is None while
the counts in the source apply.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.workload import WHOLE, Thresholds, WorkloadKey
from gitops_rollout.planner.state.followed_service import SERVES_LABEL
from gitops_rollout.planner.state.model import Graph, State
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.dynamograph.rendering.own_name import with_own_name
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH
from gitops_rollout.workloads.own_counts import revision_controls
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import deletion_labels
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.rendering.metadata import without_pod_labels
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import Revision
from gitops_rollout.workloads.validation.names import workload_stem


def graphs_of(state: State, revision: str | None) -> tuple[Graph, ...]:
    """Return a revision's own graph, followed by the graph whose workers it uses, if any."""
    own = state.graph(revision)
    if own is None:
        return ()
    return (own, *(graph for graph in state.graphs if own.workers and graph.name == own.workers))


def workers_graph(state: State, revision: str | None) -> Graph | None:
    """Return the graph whose workers a revision uses, or None if it has its own."""
    return next(iter(graphs_of(state, revision)[1:]), None)


def stable_borrows_workers(state: State) -> bool:
    """Return whether stable's routers use the workers of another graph."""
    return workers_graph(state, state.stable) is not None


def graph_name_of(state: State, revision: str | None, component: str) -> str:
    """Return the name of the graph that contains a revision's component, or "" if it has no graph."""
    own = state.graph(revision)
    if own is None:
        return ""
    return own.name if not own.workers or component in own.holds else own.workers


def other_revision(state: State, revision: str | None) -> str | None:
    """Return the candidate (or offered) revision for stable, and stable for any other revision."""
    return state.candidate or state.offered if revision == state.stable else state.stable


def shared_graph_names(state: State, revision: str | None) -> frozenset[str]:
    """Return the names of a revision's graphs that the other revision uses too."""
    others = {graph.revision for graph in graphs_of(state, other_revision(state, revision))}
    return frozenset(graph.name for graph in graphs_of(state, revision) if graph.revision in others)


def unshared_components(state: State, names: Iterable[str]) -> frozenset[str]:
    """Return the components that stable and the candidate do not share."""
    revision = state.candidate or state.offered
    if state.graph(revision) is None or state.shares_object:
        return frozenset(names)
    return frozenset(
        name
        for name in names
        if graph_name_of(state, state.stable, name) != graph_name_of(state, revision, name)
    )


def replicas_of(state: State, revision: str | None) -> dict[str, int]:
    """Return a revision's published replicas across all of its graphs."""
    return {
        name: count
        for graph in graphs_of(state, revision)
        for name, count in (graph.replicas or {}).items()
        if graph_name_of(state, revision, name) == graph.name
    }


def graphs_with_replicas(
    state: State, revision: str | None, replicas: Mapping[str, int]
) -> tuple[Graph, ...]:
    """Return all graphs, with a revision's replicas set in the graph that contains each component.

    A graph that was only `named` becomes `serving`, which publishes it. The other revision's replicas in a
    shared graph are kept.
    """
    shared_names = shared_graph_names(state, revision)
    own = {graph.revision for graph in graphs_of(state, revision)}
    result = []
    for graph in state.graphs:
        if graph.revision not in own:
            result.append(graph)
            continue
        updated = {
            name: count
            for name, count in replicas.items()
            if graph_name_of(state, revision, name) == graph.name
        }
        unchanged = {
            name: count
            for name, count in (graph.replicas or {}).items()
            if graph.name in shared_names or graph_name_of(state, revision, name) != graph.name
        }
        stage = "serving" if graph.stage == "named" else graph.stage
        result.append(replace(graph, replicas={**unchanged, **updated}, stage=stage))
    return tuple(result)


def exclusive_replicas(state: State, graph: Graph, revision: str | None) -> dict[str, int]:
    """Return the replicas in a graph that only this revision uses, and that are removed with it."""
    replicas = graph.replicas or {}
    if graph.name not in shared_graph_names(state, revision):
        return dict(replicas)
    unshared = unshared_components(state, replicas)
    return {
        name: count
        for name, count in replicas.items()
        if name in unshared and graph_name_of(state, revision, name) == graph.name
    }


def is_shut_down(state: State, revision: str | None) -> bool:
    """Return whether a revision is fully shut down.

    Its own graphs have lost their prune protection, and a shared graph has only replicas that the other
    revision uses.
    """
    shared_names = shared_graph_names(state, revision)
    return all(
        not any(exclusive_replicas(state, graph, revision).values())
        if graph.name in shared_names
        else graph.stage == "leaving"
        for graph in graphs_of(state, revision)
    )


def retired_components(state: State, revision: str | None) -> frozenset[str]:
    """Return a revision's components whose graph is being removed. They are no longer scaled."""
    leaving = {graph.name for graph in graphs_of(state, revision) if graph.stage == "leaving"}
    names = {name for graph in graphs_of(state, revision) for name in graph.replicas or {}}
    return frozenset(name for name in names if graph_name_of(state, revision, name) in leaving)


def worker_graph_replicas(state: State, desired: Thresholds) -> dict[str, int]:
    """Return the replicas of the graph whose workers stable uses, outside a rollout.

    `desired` holds that graph's replicas at full size. Components that stable has in its own graph are set to
    0.
    """
    own = state.graph(state.stable)
    own_components = own.holds if own is not None else ()
    return {name: 0 if name in own_components else count for name, count in desired.items()}


def running_text(history: History, state: State) -> Object:
    """Return stable's text with the labels that its pods have. An update in place starts from that."""
    graph = state.graph(state.stable)
    return without_pod_labels(history[state.stable].text, graph.omittedLabels if graph is not None else ())


def published_text(text: Object, graph: Graph | None) -> Object:
    """Return a revision's text without the pod labels that its graph omits, and with the graph's name."""
    if graph is None:
        return text
    if graph.standsFor:
        namespace, _, name = graph.standsFor.partition("/")
        text = with_own_name(text, namespace, name, graph.workers or graph.name)
    return without_pod_labels(text, graph.omittedLabels)


def pod_injection(revision: Revision, graph: Graph | None) -> Injection:
    """Return the labels that are added to a revision's pods in its graph."""
    if graph is None or not graph.serves:
        return revision.injection
    labels = revision.injection.labels
    return Injection({**labels, WHOLE: {**labels.get(WHOLE, {}), SERVES_LABEL: graph.serves}})


def names_itself(key: WorkloadKey, text: Object) -> bool:
    """Return whether a revision has references to its workload's name that must follow a rename."""
    return key.kind == GRAPH and with_own_name(text, key.namespace, key.name, f"new-{key.name}") != text


def shared_deletion_label(history: History, state: State) -> str:
    """Return a label, as `key=value`, by which removing one revision's pods deletes the other's; else "".

    Only graphs that an earlier release has published can share one.
    """
    labels = [
        deletion_labels(published_text(revision.text, graph))
        for graph in (state.graph(state.stable), state.graph(state.candidate))
        if graph is not None and (revision := history.get(graph.revision)) is not None
    ]
    shared = labels[0] & labels[1] if len(labels) == 2 else frozenset()
    return "=".join(min(shared, default=()))


def render_graph(kind: Kind, namespace: str, revision: Revision, controls: Object, graph: Graph) -> Object:
    """Render a graph's object. A router-only graph is pointed at the workers of the other graph."""
    rendered = kind.render(
        published_text(revision.text, graph), controls, pod_injection(revision, graph), None
    )
    if kind.parallel is not None and workload_stem(graph.name) is not None:
        rendered = kind.parallel.with_name(rendered, graph.name)
    if kind.parallel is None or not graph.workers:
        return rendered
    return kind.parallel.bind_routers(rendered, graph.holds, kind.parallel.scope(namespace, graph.workers))


def read_replicas(kind: Kind, manifest: Object) -> Thresholds:
    """Read a graph's replica counts from its object. Other strategies have no graphs, so none."""
    return kind.parallel.replicas(manifest) if kind.parallel is not None else {}


def list_stopped_last(kind: Kind, text: Object) -> frozenset[str]:
    """Return the components that the others need until they have stopped. Other strategies stop no graph."""
    return kind.parallel.components_stopped_last(text) if kind.parallel is not None else frozenset()


def restart_request(kind: Kind, controls: Object) -> Json:
    """Return the restart request in the controls. Other strategies have no graphs to record it in."""
    return kind.parallel.restart(controls) if kind.parallel is not None else None


def with_components(kind: Kind, text: Object, components: Sequence[str]) -> Object:
    """Reduce a revision's text to the components that one of its graphs holds."""
    return kind.parallel.bind_routers(text, components, "") if kind.parallel is not None else text


def graph_controls(kind: Kind, controls: Object, graph: Graph) -> Object:
    """Adapt the controls (the spec's fields that restart no pod, such as replicas) to one graph.

    It gets its own replica counts, no restart request that predates it (`Graph.restart`), and no count for a
    component that a scaling adapter (`Graph.released`) or an autoscaler owns. Only an object that has to
    stop keeps its zero, which no autoscaler can set.
    """
    parallel = kind.parallel
    controls = revision_controls(kind, controls, graph.revision)
    kept = kind.written_counts(controls) if graph.keepsCount and graph.stage != "leaving" else {}
    if parallel is not None and graph.replicas is not None:
        controls = parallel.with_replicas(controls, graph.replicas)
    if parallel is not None and graph.restart is not None and graph.restart == parallel.restart(controls):
        controls = parallel.without_restart(controls)
    ceiling = (graph.replicas or {}) if graph.isCapped else {}
    kept = {name: min(count, ceiling.get(name, count)) for name, count in kept.items()}
    is_stopped = graph.stage == "leaving" or ceiling.get(WHOLE) == 0
    autoscaled = observed_counts(controls).keys() - ({WHOLE} if is_stopped else set())
    controls = kind.without_counts(controls, {*graph.released, *autoscaled})
    return kind.with_counts(controls, kept) if kept else controls
