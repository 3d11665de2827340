"""The objects, pods, GPUs and traffic of each revision of a workload. No I/O."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from gitops_rollout.api.policy.policy import ReplicasFrom
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.kinds.registry import kind_named
from gitops_rollout.report.outline import ComponentOutline, RevisionOutline
from gitops_rollout.report.pass_report import WorkloadReport
from gitops_rollout.report.replica_counts import ComponentReplicas
from gitops_rollout.report.workload_status import describe_candidate_extent
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.state.phase import RolloutPhase
from gitops_rollout.rollout.strategies.candidate_size import component_sizes
from gitops_rollout.rollout.strategies.graphs import graph_name_of
from gitops_rollout.rollout.traffic import routing
from gitops_rollout.rollout.traffic._shown_share import published_share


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
        live, published = (self.live_traffic, self.live_header), (self.traffic, self.header)
        return self.live_traffic is not None and live != published

    @property
    def is_short(self) -> bool:
        """Return whether some component has fewer ready replicas than published."""
        return any(part.routable is not None and part.routable < part.desired for part in self.components)


def build_revision_rows(report: WorkloadReport, state: State) -> tuple[RevisionRow, ...]:
    """Return the rows of stable and, if `state` has one, of the candidate."""
    roles = (("stable", state.stable), ("candidate", state.candidate))
    return tuple(_build_row(report, state, role, revision) for role, revision in roles if revision)


def _build_row(report: WorkloadReport, state: State, role: str, revision: str) -> RevisionRow:
    outline = report.outline.revisions.get(revision, RevisionOutline())
    desired, ready = _desired_replicas(report, state, revision), report.seen.serving_replicas.get(revision)
    if shared := _shared_components(report, state):
        changed = {name: count for name, count in desired.items() if name not in shared}
        desired = {**changed, **_total_replicas(report, shared)} if role == "stable" else changed
    graph, weight = state.graph(revision), published_share(state)
    sized = [part for part in _components(report, state, revision) if part.name in desired]
    # A router-only revision uses the workers of stable, whose GPUs are counted there.
    own = [part for part in sized if graph is None or graph_name_of(state, revision, part.name) == graph.name]
    has_route = routing.published_route(state) is not None
    live = report.seen.live_traffic if has_route else None
    return RevisionRow(
        role=role,
        id=revision,
        object=graph.name if graph is not None else report.key.name,
        images=outline.images,
        components=tuple(
            ComponentReplicas(name, count, None if ready is None else ready.get(name, 0))
            for name, count in sorted(desired.items())
        ),
        pods=sum(desired[part.name] * part.pods_per_replica for part in sized) if sized else None,
        ready_pods=None
        if ready is None
        else sum(ready.get(part.name, 0) * part.pods_per_replica for part in sized),
        gpus=sum(desired[part.name] * part.gpus_per_replica for part in own) if sized else None,
        traffic=(100 - weight if role == "stable" else weight) if has_route else None,
        header=role == "candidate" and bool(state.published.header),
        live_traffic=live.weights.get(revision, 0) if live else None,
        live_header=live is not None and live.header_revision == revision,
        planners=report.seen.planners,
    )


def _components(report: WorkloadReport, state: State, revision: str) -> tuple[ComponentOutline, ...]:
    """Return a revision's components at their size in `state`, which may be the one before the pass."""
    if state is report.previous_state and revision in report.outline.previous_components:
        return report.outline.previous_components[revision]
    return report.outline.revisions.get(revision, RevisionOutline()).components


def _shared_components(report: WorkloadReport, state: State) -> set[str]:
    """Return the unchanged components of a shared object, whose pods serve both revisions."""
    pods = () if state.graphs or state.candidate is None else report.seen.observed_pods or ()
    return {pod.component for pod in pods if len(pod.revisions) > 1}


def _total_replicas(report: WorkloadReport, components: Iterable[str]) -> Thresholds:
    """Add up the observed desired replicas of all revisions."""
    by_revision = report.seen.desired_replicas.values()
    return {name: sum(counts.get(name, 0) for counts in by_revision) for name in components}


def _desired_replicas(report: WorkloadReport, state: State, revision: str) -> Thresholds:
    """Return a revision's replicas by component: as observed if that is current, or else as published."""
    observed, before = report.seen.desired_replicas.get(revision), report.previous_state or state
    is_aborting = state.phase is RolloutPhase.ROLLING_BACK and not state.graphs
    if observed is not None and is_aborting and not describe_candidate_extent(report.key, state):
        # Stable's template is restored above the partition, where the observer expects the candidate.
        return _total_replicas(report, observed) if revision == state.stable else dict.fromkeys(observed, 0)
    # The cluster was compared with the output as it was before this pass.
    if observed is not None and _replica_inputs(before) == _replica_inputs(state):
        return observed
    if state.accepted.parsed_policy.replicas_from is ReplicasFrom.CLUSTER and not state.autoscaling:
        return observed or {}
    return dict(_published_replicas(report, state, revision))


def _replica_inputs(state: State) -> object:
    published = state.published.partition
    return (
        state.stable,
        state.candidate,
        state.offered is None,
        published,
        state.graphs,
        state.accepted.controls,
    )


def _published_replicas(report: WorkloadReport, state: State, revision: str) -> Iterator[tuple[str, int]]:
    kind = kind_named(report.key.kind)
    if kind is None:
        return
    kind = kind.under(state.strategy)
    counts, sizes = kind.counts(state.accepted.controls), component_sizes(kind, state)
    for part in _components(report, state, revision):
        unit = part.name if part.name in counts else WHOLE
        if unit not in sizes or not counts[unit]:
            yield part.name, part.replicas if revision == state.stable else 0
        else:
            size = sizes[unit].stable if revision == state.stable else sizes[unit].candidate
            yield part.name, part.replicas * size // counts[unit]
