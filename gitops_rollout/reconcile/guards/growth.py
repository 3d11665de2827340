"""Find the objects of a Parallel rollout that their controller can no longer scale up.

An abort gives stable its replicas back. If the controller cannot create them, stable must not shrink first.
The cluster shows whether that is so. Without one, the output's history only shows that it may be.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.problems import Problem
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.output.render.workload import workload_path
from gitops_rollout.output.workload_folder import MAX_FOLDER_VERSIONS, WorkloadLocation
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.model import Graph
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.reconcile.guards.surroundings import ClusterReader
from gitops_rollout.workloads.guarantees import GrowthRecord
from gitops_rollout.workloads.protocol import Kind

NO_NEW_GROUPS = "NO_NEW_GROUPS"


@dataclass(frozen=True, slots=True)
class StalledObject:
    """An object that cannot grow."""

    name: str
    is_stable: bool
    is_observed: bool
    """Whether the cluster shows it. Otherwise the user may have applied the remedy already."""
    fix_command: str

    @property
    def problem(self) -> Problem:
        effect = ", so an abort cannot restore its groups" if self.is_stable else ""
        remedy = "Run" if self.is_observed else "Unless you have done so since that change, run"
        message = (
            f"the replicas or limits of a role changed after the controller recorded {self.name}. It creates "
            f"no more groups of it{effect}. {remedy} `{self.fix_command}`, which restarts no pod"
        )
        return Problem(code=NO_NEW_GROUPS, message=message)


def growth_record_of(kind: Kind, plan: Plan) -> GrowthRecord | None:
    """Return the record that can stop this rollout's objects from growing; None at rest, or without one."""
    state = plan.state
    return (
        kind.guarantees(state.accepted.controls).growth_record if state.offered or state.candidate else None
    )


def find_stalled_objects(
    location: WorkloadLocation, head: str | None, plan: Plan, observer: ClusterReader | None
) -> Iterator[StalledObject]:
    """Yield the serving objects that the rollout or its abort may have to scale up, but cannot."""
    state, kind, namespace = plan.state, location.kind, location.key.namespace
    record = growth_record_of(kind, plan)
    for graph in state.graphs:
        is_stable = graph.revision == state.stable
        if record is None or graph.stage != "serving" or not (is_stable or graph.revision == state.offered):
            continue
        if observer is None:
            stalled = head is not None and _settings_changed(record, location, head, plan, graph)
        else:
            live, revisions = observer.read_with_controller_revisions(kind, namespace, graph.name)
            stalled = (
                isinstance(live, dict)
                and not isinstance(revisions, Unreadable)
                and record.is_stale(live, revisions)
            )
        if stalled:
            labels = ",".join(f"{name}={value}" for name, value in kind.observed.pods(graph.name).items())
            command = f"kubectl delete controllerrevisions -n {namespace} -l {labels}"
            yield StalledObject(graph.name, is_stable, observer is not None, command)


def _settings_changed(
    record: GrowthRecord, location: WorkloadLocation, head: str, plan: Plan, graph: Graph
) -> bool:
    """Return whether an object was published with the same templates as now, but other role settings."""
    kind, key, repository = location.kind, location.key, location.repository
    controls = graphs.graph_controls(kind, plan.state.accepted.controls, graph)
    planned = graphs.render_graph(kind, key.namespace, plan.history[graph.revision], controls, graph)
    path = f"{location.folder}/{workload_path(kind, key, graph.name)}"
    templates = _templates(kind, {**planned, "metadata": {"name": graph.name, "namespace": key.namespace}})
    for commit in repository.changed_on_first_parent(head, path, MAX_FOLDER_VERSIONS):
        earlier = mapping(load_single_or_none(repository.read(commit, path) or b""))
        if not earlier or _templates(kind, earlier) != templates:
            return False
        if record.settings(earlier) != record.settings(planned):
            return True
    return False


def _templates(kind: Kind, manifest: Object) -> Json:
    spec = kind.observed.read(manifest)
    return kind.canonical(spec.text) if spec is not None else None
