"""Snapshots of the simulated world at one moment, which the actors, the meter and the timeline read.

After every step the world produces a `WorldSnapshot`: pods, traffic, live objects, and the head of the output
branch (`PublishedCommit`).
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from fractions import Fraction
from functools import cached_property

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.cluster.observe.replicas.live import count_replicas
from gitops_rollout.output.workload_folder import FolderAtCommit
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.rollout_file import folder_digest
from gitops_rollout.planner.strategies.graphs import graph_name_of
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.planner.timeline.rows import ReplicaCount
from gitops_rollout.planner.traffic import routing
from gitops_rollout.preview.simulate.cluster.gateway import POOLS, TrafficSplit, find_route
from gitops_rollout.preview.simulate.cluster.manifests import KindAndName, Manifest, ManifestCache
from gitops_rollout.preview.simulate.controllers.protocol import Pod
from gitops_rollout.preview.simulate.repository import Files
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.protocol import Kind


@dataclass(frozen=True)
class PublishedCommit:
    """The parsed contents of the workload's folder at one commit of the output branch.

    `capacity` and `traffic` are the objects in the sub-folders of those names.
    """

    commit: str
    folder: FolderAtCommit
    capacity: Mapping[KindAndName, Manifest]
    traffic: Mapping[KindAndName, Manifest]
    operator_pools: Callable[[Manifest], Mapping[KindAndName, Manifest]] = field(
        default=lambda _graph: {}, compare=False, repr=False
    )
    """Returns the pools that the controller creates for a workload object."""

    @cached_property
    def state(self) -> State | None:
        """Return the state in the rollout file, or None if the file is unusable."""
        return self.folder.file.state if self.folder.file is not None else None

    @cached_property
    def has_merged_gate(self) -> bool:
        """Return whether this commit holds a merged gate that no pass has processed yet."""
        file = self.folder.file
        # A gate's commit raises the counter in the file's `fence`; the next pass raises that of the state.
        return file is not None and file.approved is not None and file.fence.seq == file.state.seq + 1

    @cached_property
    def intact(self) -> bool:
        """Return whether the folder matches its digest, so that nobody has edited it by hand."""
        file = self.folder.file
        return file is not None and file.fence.digest == folder_digest(self.folder.files)

    @cached_property
    def workloads(self) -> tuple[Manifest, ...]:
        """Return the ModelServings or DynamoGraphDeployments."""
        kind = self.state.workload.kind if self.state is not None else ""
        return tuple(manifest for manifest in self.capacity.values() if manifest.kind == kind)

    @cached_property
    def specs(self) -> list[Json]:
        """Return the specs of the workload objects, except orphans, which never serve."""
        orphans = self.state.orphans if self.state is not None else {}
        return [
            manifest.value.get("spec") for manifest in self.workloads if manifest.object_name not in orphans
        ]

    @cached_property
    def controller_revisions(self) -> Mapping[str, Manifest]:
        """Return the ControllerRevisions by name."""
        return {
            name: manifest for (kind, name), manifest in self.capacity.items() if kind == "ControllerRevision"
        }

    @cached_property
    def route(self) -> Manifest | None:
        return find_route(self.traffic, routing.published_route(self.state) if self.state else None)

    @cached_property
    def pools(self) -> Mapping[KindAndName, Manifest]:
        pools = {
            key: manifest
            for key, manifest in self.traffic.items()
            if manifest.kind in POOLS and not manifest.follows_rollout
        }
        for manifest in self.capacity.values():
            pools |= self.operator_pools(manifest)
        return pools

    @property
    def has_downtime(self) -> bool:
        """Return whether the revisions take turns to run, and the policy accepts that."""
        state = self.state
        return (
            state is not None
            and state.stops_stable_first
            and state.accepted.parsed_policy.capacity.accepts_downtime
        )

    @cached_property
    def policy(self) -> Policy | None:
        return self.state.accepted.parsed_policy if self.state is not None else None


def read_published_commit(
    contents: FolderAtCommit, manifest_cache: ManifestCache, files: Files, path: str
) -> PublishedCommit:
    """Parse the objects that a sync would apply from the workload's folder."""
    capacity, traffic = (
        manifest_cache.read_folder(files, f"{path}/{subfolder}") for subfolder in ("capacity", "traffic")
    )
    return PublishedCommit(contents.commit, contents, capacity, traffic)


@dataclass(frozen=True)
class WorldSnapshot:
    """The state of the world after step number `tick`. `description` says what `actor` did in it."""

    tick: int
    now: datetime
    actor: str
    description: str
    kind: Kind
    head: PublishedCommit | None
    """The head of the output branch."""
    pods: tuple[Pod, ...]
    revisions_by_template: Mapping[str, frozenset[str]]
    """The revisions that have each pod template. A component may be identical in several revisions."""
    traffic_split: TrafficSplit
    """The gateway's traffic split."""
    live: Mapping[KindAndName, Manifest]
    programmed_route: Manifest | None
    """The route that is in effect at the gateway."""
    components_by_revision: Mapping[str, frozenset[str]]
    """The components of each revision."""
    desired_replicas: Mapping[str, int]
    """The desired replicas of the live objects, by component."""
    draining: frozenset[str] = frozenset()
    """The revisions that have requests in flight from an earlier route."""
    stray_pods: frozenset[int] = frozenset()
    """The UIDs of pods that the controller re-created from the wrong template, having dropped theirs."""
    _served_cache: dict[tuple[str, str], frozenset[str]] = field(
        default_factory=dict, repr=False, compare=False
    )
    pending_gpus: Mapping[int, int] = field(default_factory=dict)
    """The GPUs that each replica without a node requests, by UID."""
    load: int = 0
    """See `World.load`."""

    @property
    def is_route_applied(self) -> bool:
        """Return whether the gateway follows the route at the head of the output branch."""
        return self.head is not None and self.programmed_route is self.head.route

    @property
    def are_pods_ready(self) -> bool:
        """Return whether the live objects have exactly their desired replicas, and all are ready."""
        existing = Counter(pod.component for pod in self.pods)
        return all(pod.ready for pod in self.pods) and existing == Counter(self.desired_replicas)

    @property
    def needed_replicas(self) -> Thresholds:
        return {} if self.state is None else count_needed_replicas(self.kind, self.state, self.load)

    def replica_weight(self, revision: str | None, component: str | None) -> Fraction:
        """Return how many of the workload's counted replicas one of a revision's own object stands for."""
        state = self.state
        if state is None or self.kind.parallel is None:
            return Fraction(1)
        counted, own = (
            counts.get(component or "", counts.get(WHOLE, 0))
            for counts in (self.kind.counts(controls_of(self.kind, state, name)) for name in (None, revision))
        )
        return Fraction(counted, own) if counted and own else Fraction(1)

    def weigh(self, pods: Iterable[Pod]) -> dict[str, Fraction]:
        """Add up the weights of pods by component."""
        total: dict[str, Fraction] = defaultdict(Fraction)
        for (revision, name), count in Counter(
            (self.revision_of(pod), pod.component) for pod in pods
        ).items():
            total[name] += count * self.replica_weight(revision, name)
        return total

    def can_serve(self, revision: str | None) -> bool:
        """Return whether a revision has pods, and a ready one in each component that has any."""
        counts = self.serving_counts.get(revision or "", {})
        return bool(counts) and all(count.ready for count in counts.values())

    @cached_property
    def state(self) -> State | None:
        return self.head.state if self.head is not None else None

    @cached_property
    def counts(self) -> Mapping[str, ReplicaCount]:
        """Return the replicas of each revision. Pods that share a UID count as one replica."""
        ready_by_revision: dict[str, dict[int, bool]] = {}
        for pod in self.pods:
            units = ready_by_revision.setdefault(self.revision_of(pod), {})
            units[pod.uid] = units.get(pod.uid, True) and pod.ready
        return {
            name: ReplicaCount(len(units), sum(units.values())) for name, units in ready_by_revision.items()
        }

    @cached_property
    def component_counts(self) -> Mapping[str, Mapping[str, ReplicaCount]]:
        """Return the replicas by revision and component. Each pod counts for one revision."""
        return count_replicas((self.revision_of(pod), pod) for pod in self.pods)

    @cached_property
    def serving_counts(self) -> Mapping[str, Mapping[str, ReplicaCount]]:
        """Return the replicas that serve each revision, by component. Shared workers count for both."""
        return count_replicas(
            (revision, pod)
            for pod in self.pods
            if not pod.is_planner
            for revision in self.revisions_served_by(pod)
        )

    def revisions_served_by(self, pod: Pod) -> frozenset[str]:
        """Return the revisions that a pod serves: its own, and those that borrow its graph's workers."""
        revisions, state = self.revisions_of(pod), self.state
        if self.kind.parallel is None or state is None:
            return revisions
        # Cached: the revisions that take this component from this pod's graph.
        key = (pod.graph, pod.component)
        if key not in self._served_cache:
            self._served_cache[key] = frozenset(
                graph.revision
                for graph in state.graphs
                if graph_name_of(state, graph.revision, pod.component) == pod.graph
            )
        # A pod that does not run its graph's recorded revision counts by its template alone.
        own = {graph.revision for graph in state.graphs if graph.name == pod.graph}
        return self._served_cache[key] if own & revisions and len(own) == 1 else revisions

    def revisions_of(self, pod: Pod) -> frozenset[str]:
        """Return the recorded revisions that have this pod's template."""
        return self.revisions_by_template.get(pod.made_from, frozenset())

    def revision_of(self, pod: Pod) -> str:
        """Return the single revision that a pod counts for, preferring stable, then the candidate."""
        revisions, state = self.revisions_served_by(pod), self.state
        preferred = (state.stable, state.candidate) if state is not None else ()
        return next((name for name in preferred if name in revisions), min(revisions, default="(unknown)"))

    def count(self, revision: str | None) -> ReplicaCount:
        return self.counts.get(revision or "", ReplicaCount())


def count_needed_replicas(kind: Kind, state: State, load: int, revision: str | None = None) -> Thresholds:
    """Return the workload's size. Where a scaler sets the real counts, the true load caps it."""
    controls = controls_of(kind, state, revision if kind.parallel is not None else None)
    counts = kind.counts(controls)
    if not load:
        return counts
    scaled = {WHOLE, *observed_counts(controls), *kind.adapter_components(controls)}
    scaled.update(*state.planned.values())
    return {name: min(count, load) if name in scaled else count for name, count in counts.items()}


def sum_counts(counts: Iterable[Mapping[str, int]]) -> dict[str, int]:
    """Add up counts by name."""
    total: dict[str, int] = {}
    for by_name in counts:
        for name, count in by_name.items():
            total[name] = total.get(name, 0) + count
    return total
