"""The objects, pods, GPUs and traffic of each revision of a workload. No I/O."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from gitops_rollout.api.policy.policy import ReplicasFrom
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.candidate_size import component_sizes
from gitops_rollout.planner.strategies.graphs import graph_name_of
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import published_share
from gitops_rollout.reconcile.report.outline import ComponentOutline, RevisionOutline
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.replica_counts import ComponentReplicas
from gitops_rollout.reconcile.report.workload_status import describe_candidate_extent
from gitops_rollout.workloads.registry import kind_named


@dataclass(frozen=True, slots=True)
class RevisionRow:
    """One revision that has published replicas. An unknown number is None."""

    role: str
    """`stable` or `candidate`."""
    id: str
    object: str
    """The name of its ModelServing or DynamoGraphDeployment."""
    images: tuple[str, ...]
    components: tuple[ComponentReplicas, ...]
    """Published and ready replicas. Empty if only the cluster knows the counts, and it was not read."""
    pods: int | None
    """The published pods."""
    ready_pods: int | None
    """The pods of the replicas that serve. More than `pods` while old replicas are being replaced."""
    gpus: int | None
    """The GPUs that the published pods request."""
    traffic: int | None
    """Its weight, or its share of a Service's replicas, in percent; None without a route."""
    header: bool = False
    """Whether it also gets the requests with the canary header."""
    live_traffic: int | None = None
    """Its weight in the cluster's route; None if that was not read."""
    live_header: bool = False
    planners: frozenset[str] = frozenset()
    """Its components that no request needs."""

    @property
    def is_traffic_unsynced(self) -> bool:
        """Return whether the cluster's route gives it other requests than the published one."""
        if self.live_traffic is None:
            return False
        return self.live_traffic != self.traffic or self.live_header != self.header

    @property
    def is_short(self) -> bool:
        """Return whether some component has fewer ready replicas than published."""
        return any(part.routable is not None and part.routable < part.desired for part in self.components)


def build_revision_rows(report: WorkloadReport, state: State) -> tuple[RevisionRow, ...]:
    """Return the rows of stable and, if `state` has one, of the candidate."""
    rows = []
    if state.stable:
        rows.append(_build_row(report, state, "stable", state.stable))
    if state.candidate:
        rows.append(_build_row(report, state, "candidate", state.candidate))
    return tuple(rows)


def _build_row(report: WorkloadReport, state: State, role: str, revision: str) -> RevisionRow:
    desired = _replicas_of_row(report, state, role, revision)
    ready = report.seen.serving_replicas.get(revision)
    components = [part for part in _components(report, state, revision) if part.name in desired]
    pods = None
    gpus = None
    if components:
        pods = _count_pods(components, desired)
        gpus = _count_gpus(state, revision, components, desired)

    traffic = None
    live_route = None
    if routing.published_route(state) is not None:
        candidate_share = published_share(state)
        traffic = 100 - candidate_share if role == "stable" else candidate_share
        live_route = report.seen.live_traffic

    graph = state.graph(revision)
    return RevisionRow(
        role=role,
        id=revision,
        object=report.key.name if graph is None else graph.name,
        images=_outline(report, revision).images,
        components=_list_replicas(desired, ready),
        pods=pods,
        ready_pods=None if ready is None else _count_pods(components, ready),
        gpus=gpus,
        traffic=traffic,
        header=role == "candidate" and bool(state.published.header),
        live_traffic=None if live_route is None else live_route.weights.get(revision, 0),
        live_header=live_route is not None and live_route.header_revision == revision,
        planners=report.seen.planners,
    )


def _list_replicas(desired: Thresholds, ready: Thresholds | None) -> tuple[ComponentReplicas, ...]:
    replicas = []
    for name, count in sorted(desired.items()):
        ready_count = None if ready is None else ready.get(name, 0)
        replicas.append(ComponentReplicas(name, count, ready_count))
    return tuple(replicas)


def _count_pods(components: Sequence[ComponentOutline], replicas: Thresholds) -> int:
    return sum(replicas.get(part.name, 0) * part.pods_per_replica for part in components)


def _count_gpus(
    state: State, revision: str, components: Sequence[ComponentOutline], replicas: Thresholds
) -> int:
    graph = state.graph(revision)
    gpus = 0
    for part in components:
        # A router-only revision uses the workers of stable, whose GPUs are counted there.
        if graph is None or graph_name_of(state, revision, part.name) == graph.name:
            gpus += replicas[part.name] * part.gpus_per_replica
    return gpus


def _outline(report: WorkloadReport, revision: str) -> RevisionOutline:
    return report.outline.revisions.get(revision, RevisionOutline())


def _components(report: WorkloadReport, state: State, revision: str) -> tuple[ComponentOutline, ...]:
    """Return a revision's components at their size in `state`, which may be the one before the pass."""
    if state is report.previous_state and revision in report.outline.previous_components:
        return report.outline.previous_components[revision]
    return _outline(report, revision).components


def _replicas_of_row(report: WorkloadReport, state: State, role: str, revision: str) -> Thresholds:
    """Return a row's replicas by component. Those that serve both revisions appear only in stable's row."""
    shared = _shared_components(report, state)
    desired = _desired_replicas(report, state, revision)
    replicas = {name: count for name, count in desired.items() if name not in shared}
    if role == "stable":
        replicas.update(_total_replicas(report, shared))
    return replicas


def _shared_components(report: WorkloadReport, state: State) -> set[str]:
    """Return the unchanged components of a shared object, whose pods serve both revisions."""
    if state.graphs or state.candidate is None:
        return set()
    pods = report.seen.observed_pods or ()
    return {pod.component for pod in pods if len(pod.revisions) > 1}


def _total_replicas(report: WorkloadReport, components: Iterable[str]) -> Thresholds:
    """Add up the observed desired replicas of all revisions."""
    totals = {}
    for name in components:
        totals[name] = sum(counts.get(name, 0) for counts in report.seen.desired_replicas.values())
    return totals


def _desired_replicas(report: WorkloadReport, state: State, revision: str) -> Thresholds:
    """Return a revision's replicas by component: as observed if that is current, or else as published."""
    observed = report.seen.desired_replicas.get(revision)
    if observed is not None and _is_stable_restored(report, state):
        # The observer still expects the candidate above the partition, but those replicas are stable's.
        if revision == state.stable:
            return _total_replicas(report, observed)
        return dict.fromkeys(observed, 0)
    # The cluster was compared with the output as it was before this pass.
    if observed is not None and _publish_same_replicas(report.previous_state or state, state):
        return observed
    if state.accepted.parsed_policy.replicas_from is ReplicasFrom.CLUSTER and not state.autoscaling:
        return observed or {}  # no count is published
    return _published_replicas(report, state, revision)


def _is_stable_restored(report: WorkloadReport, state: State) -> bool:
    """Return whether an abort within one object has published stable's template for every replica."""
    if state.phase is not RolloutPhase.ROLLING_BACK or state.graphs:
        return False
    return not describe_candidate_extent(report.key, state)


def _publish_same_replicas(first: State, second: State) -> bool:
    """Return whether two states agree in everything that decides a revision's replicas."""
    return (
        first.stable == second.stable
        and first.candidate == second.candidate
        and (first.offered is None) == (second.offered is None)
        and first.published.partition == second.published.partition
        and first.graphs == second.graphs
        and first.accepted.controls == second.accepted.controls
    )


def _published_replicas(report: WorkloadReport, state: State, revision: str) -> Thresholds:
    """Return a revision's part of each component's replicas, going by the state alone."""
    kind = kind_named(report.key.kind)
    if kind is None:
        return {}
    kind = kind.under(state.strategy)
    counts = kind.counts(controls_of(kind, state, revision))
    sizes = component_sizes(kind, state)
    is_stable = revision == state.stable
    replicas = {}
    for part in _components(report, state, revision):
        # The steps divide either a component's own replicas, or the groups that hold all components.
        unit = part.name if part.name in counts else WHOLE
        if unit in sizes and counts[unit]:
            size = sizes[unit].stable if is_stable else sizes[unit].candidate
            replicas[part.name] = part.replicas * size // counts[unit]
        else:
            replicas[part.name] = part.replicas if is_stable else 0
    return replicas
