"""Snapshots of the simulated world at one moment, which the invariants and the timeline read.

After every step the world produces a `WorldSnapshot`: pods, traffic, live objects, the head of the output
branch (`PublishedCommit`), and the earlier events that relax some invariants (`Ledger`).
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from fractions import Fraction
from functools import cached_property

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds
from gitops_rollout.cluster.observe.replicas.live import count_replicas
from gitops_rollout.output.workload_folder import FolderAtCommit
from gitops_rollout.planner.state.approvals import RolloutApproval
from gitops_rollout.planner.state.emergency_stop import EmergencyStop
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.rollout_file import folder_digest
from gitops_rollout.planner.strategies.graphs import graph_name_of
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.planner.timeline.rows import ReplicaCount
from gitops_rollout.planner.traffic import routing
from gitops_rollout.preview.simulate.cluster.gateway import POOLS, TrafficSplit, find_route
from gitops_rollout.preview.simulate.cluster.manifests import KindAndName, Manifest, ManifestCache
from gitops_rollout.preview.simulate.cluster.routers import AcceptedPolicy, HeldPolicy
from gitops_rollout.preview.simulate.controllers.protocol import Death, Pod, ReachableWorkers
from gitops_rollout.preview.simulate.mistakes import Mistake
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


@dataclass(frozen=True, slots=True)
class Ledger:
    """The events of a run so far that invariants depend on, mostly actions of users.

    The flags are the causes of excuses, and are reset when those expire.
    """

    approved_revisions: frozenset[str] = frozenset()
    """The revisions that may run: published initially, by a merge, by an automatic step or by hand."""
    lowest_partitions: Thresholds | None = None
    """The lowest partitions that any commit has published during the current rollout."""
    careless_user: bool = False
    """Whether a user merged a gate whose facts were untrue, or edited or rewound the output branch."""
    forced_by_deadline: bool = False
    """Whether a deadline ended a wait for capacity, so that pods may get more traffic than they can carry."""
    replicas_changed: bool = False
    """Whether the replica counts have changed, and pods or traffic have yet to follow."""
    rewound: bool = False
    """Whether the branch was rewound. A restarted service cannot know what the lost commits held."""
    highest_seq: int = 0
    """The highest `seq` that the branch has had."""
    fully_released: frozenset[str] = frozenset()
    """The revisions whose partition reached 0 during this rollout.

    The controller may have made such a revision its current one, and then re-creates protected pods from it
    until another revision is fully rolled out.
    """
    approved_rollouts: frozenset[RolloutApproval] = frozenset()
    """The attempts and policies for which a user merged a gate that approves all steps."""
    forced_blindly: bool = False
    """Whether a deadline moved traffic while the service could not see the pods."""
    candidate_lost_pods: bool = False
    """Whether traffic went back to stable because a fault took down pods of the candidate, or seemed to."""
    revived_objects: frozenset[str] = frozenset()
    """The objects that the retry of an old sync has created although they were no longer published."""
    drained_blindly: bool = False
    """Whether a deadline stopped pods while the service could not see the route."""
    scaled_to_zero: bool = False
    """Whether users asked for no replicas, and the pods have not come back."""
    fewest_replicas: Thresholds | None = None
    """The lowest replica counts since `replicas_changed` was set."""
    approval_lost: bool = False
    """Whether a service without a cache has found the cluster ahead of the branch since the last merge."""
    superseded: bool = False
    """Whether a newer revision, and no abort, revert or failure, is why the candidate is being removed."""
    downtime: bool = False
    """Whether one revision was stopped for the other under `capacity.downtime`, which does not serve yet."""
    candidate_fails: bool = False
    """Whether the candidate that is being removed fails most of its requests."""
    merged_steps: frozenset[tuple[RolloutApproval | None, str]] = frozenset()
    """The steps that users have approved. A postponed rollout may take them again."""
    stable_lacks_room: bool = False
    """Whether an abort found no GPUs for stable beyond those that the candidate's traffic needs."""
    stable_down: bool = False
    """Whether the candidate got all traffic because a fault kept stable from serving."""
    load: int = 0
    """The replicas that all traffic needs, where a scaler follows that. 0 means those of the old spec."""
    emergency_stop: EmergencyStop | None = None
    """The last one that rejected a candidate, with the traffic that it left."""

    def with_scaling(self, before: Thresholds, after: Thresholds) -> Ledger:
        """Record a change of the replica counts."""
        known = (after, before, self.fewest_replicas or {})
        fewest = {name: min(counts[name] for counts in known if name in counts) for name in after}
        return replace(self, replicas_changed=True, fewest_replicas=fewest)

    def needed_replicas(self, kind: Kind, state: State, revision: str | None = None) -> Thresholds:
        """Return the workload's size. Where a scaler sets the real counts, the true load caps it."""
        controls = controls_of(kind, state, revision if kind.parallel is not None else None)
        counts = kind.counts(controls)
        if not self.load:
            return counts
        scaled = {WHOLE, *observed_counts(controls), *kind.adapter_components(controls)}
        scaled.update(*state.planned.values())
        return {name: min(count, self.load) if name in scaled else count for name, count in counts.items()}


@dataclass(frozen=True, slots=True)
class PassContext:
    """The true circumstances of a pass, whatever the service made of them."""

    mistake: Mistake | None = None
    written_policy: Policy | None = None
    """If there is a mistake, the policy that the source has without it."""
    is_behind_cluster: bool = False
    """Whether the pass had no cache, and could read a live object that is newer than the branch."""
    source_text: Object | None = None
    """The revision in the source, if the pass could read it."""
    has_command: bool = False
    is_suspended: bool = False
    is_only_candidate_up: bool = False
    """Whether the candidate could serve and stable could not, when the pass's observation was made."""
    unscaled_specs: tuple[Spec, ...] = ()
    """The old and the new spec, unless a commit has changed only their replicas."""
    holds_newest: bool = False
    """Whether the source has the third revision, which a queue or an earlier pipeline holds."""


@dataclass(frozen=True, slots=True)
class PoolSelection:
    """The pods that the live pools select, judged by the pods' real labels."""

    ready: Mapping[str, int] = field(default_factory=dict)
    """The number of ready pods that each revision's pools select."""
    overlapping_pods: tuple[int, ...] = ()
    """The UIDs of pods that are selected by pools of different revisions."""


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
    pools: PoolSelection
    live: Mapping[KindAndName, Manifest]
    programmed_route: Manifest | None
    """The route that is in effect at the gateway."""
    recovering_templates: frozenset[str]
    """The templates of pods that a fault took down and that have not recovered."""
    ledger: Ledger
    components_by_revision: Mapping[str, frozenset[str]]
    """The components of each revision."""
    desired_replicas: Mapping[str, int]
    """The desired replicas of the live objects, by component."""
    min_available: Mapping[str, int] = field(default_factory=dict)
    """The minimum number of serving replicas during an update, by component."""
    deaths: tuple[Death, ...] = field(default=(), repr=False)
    """The pods that were deleted in this step."""
    reachable_workers: tuple[ReachableWorkers, ...] = field(default=(), repr=False)
    """The workers that each router discovers."""
    draining: frozenset[str] = frozenset()
    """The revisions that have requests in flight from an earlier route."""
    worker_graphs: Mapping[str, str] = field(default_factory=dict)
    """For each router-only graph ever published, the graph whose workers it uses."""
    crd_drops_partition: bool = False
    """Whether the live CRD drops the partition field."""
    router_policies: Mapping[int, HeldPolicy] = field(default_factory=dict, repr=False)
    """The policy that each router holds, by pod UID."""
    accepted_policies: tuple[AcceptedPolicy, ...] = field(default=(), repr=False)
    """Every policy that a router has accepted so far, in order."""
    refused: Mapping[Manifest, str] = field(default_factory=dict, repr=False)
    """The objects whose last apply the API server refused, with the reason."""
    wedged: bool = False
    """Whether the controller has stopped reconciling."""
    stray_pods: frozenset[int] = frozenset()
    """The UIDs of pods that the controller re-created from the wrong template, having dropped theirs."""
    _served_cache: dict[tuple[str, str], frozenset[str]] = field(
        default_factory=dict, repr=False, compare=False
    )
    lost_pods: tuple[Pod, ...] = field(default=(), repr=False)
    """The pods that a fault took down, until their template has recovered."""
    pending_gpus: Mapping[int, int] = field(default_factory=dict)
    """The GPUs that each replica without a node requests, by UID."""

    @cached_property
    def is_workload_applied(self) -> bool:
        """Return whether the live workload objects are those at the head of the output branch."""
        head = self.head
        return head is not None and all(
            self.live.get(manifest.key) is manifest for manifest in head.workloads
        )

    @property
    def is_cluster_ahead(self) -> bool:
        """Return whether a published object is live with a higher `seq` than the branch has reached."""
        head = self.head
        if head is None or head.folder.file is None:
            return False
        live = (self.live[key] for key in (*head.capacity, *head.traffic) if key in self.live)
        return any((manifest.seq or 0) > head.folder.file.fence.seq for manifest in live)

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
    def assured_replicas(self) -> Thresholds:
        """Return the replica counts that users can expect: the lowest ones while pods follow a scaling."""
        needed = self.needed_replicas
        fewest = self.ledger.fewest_replicas or {}
        return {**needed, **{name: min(count, needed.get(name, count)) for name, count in fewest.items()}}

    @property
    def needed_replicas(self) -> Thresholds:
        return {} if self.state is None else self.ledger.needed_replicas(self.kind, self.state)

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

    def assured_replicas_of(self, revision: str | None) -> Thresholds:
        """Return `assured_replicas` in a revision's own size."""
        return {
            name: count // self.replica_weight(revision, name)
            for name, count in self.assured_replicas.items()
        }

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

    @property
    def is_only_candidate_up(self) -> bool:
        """Return whether a fault keeps stable from serving, while the candidate can."""
        state = self.state
        if state is None or not self.is_recovering(state.stable):
            return False
        stable = [pod for pod in self.pods if pod.ready and state.stable in self.revisions_served_by(pod)]
        needed = self.components_by_revision.get(state.stable, frozenset())
        return not needed <= {pod.component for pod in stable} and self.can_serve(state.candidate)

    def added_replicas(self, component: str | None, desired: int) -> int:
        """Return how many of a component's desired replicas a scaling in progress may have added."""
        fewest = self.ledger.fewest_replicas or {}
        return max(0, desired - fewest.get(WHOLE, fewest.get(component or "", desired)))

    def lost_replicas(self, revision: str | None, component: str | None = None) -> int:
        """Count the replicas that are down through a fault. None stands for any revision or component."""
        if not self.recovering_templates:
            return 0
        # A router also stops serving when it has lost its workers or its policy.
        routers = [
            pod
            for pod in self.pods
            if not pod.ready
            and (pod.lacks_workers or pod.uid in self.router_policies)
            and any(map(self.is_recovering, self.revisions_of(pod)))
        ]
        lost = [pod for pod in (*self.lost_pods, *routers) if component in (None, pod.component)]
        return len({pod.uid for pod in lost if revision is None or revision in self.revisions_served_by(pod)})

    @cached_property
    def state(self) -> State | None:
        return self.head.state if self.head is not None else None

    @cached_property
    def active_revisions(self) -> frozenset[str]:
        """Return the revisions that may serve: stable, the candidate, and one whose gate was just merged."""
        state, file = self.state, self.head.folder.file if self.head is not None else None
        if state is None or file is None:
            return frozenset()
        approved = file.approved.revision if file.approved is not None else None
        return frozenset(
            revision for revision in (state.stable, state.candidate, approved) if revision is not None
        )

    @cached_property
    def routed_component(self) -> str | None:
        """Return the component that the route sends requests to, or None if the policy names none."""
        if self.state is None:
            return None
        gateway = routing.effective_route(self.state)
        return gateway.component if gateway is not None else None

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

    @property
    def desired_routed_replicas(self) -> int:
        """Return the desired replicas of the routed component, or else of the largest one."""
        routed = (
            self.desired_replicas.get(self.routed_component) if self.routed_component is not None else None
        )
        return max(self.desired_replicas.values(), default=0) if routed is None else routed

    def routed_count(self, revision: str | None) -> ReplicaCount:
        """Return a revision's replicas of the routed component, or all its replicas if none is named."""
        parts = self.component_counts.get(revision or "", {})
        return (
            self.count(revision)
            if self.routed_component is None
            else parts.get(self.routed_component, ReplicaCount())
        )

    def is_recovering(self, revision: str) -> bool:
        """Return whether a fault took down pods of a revision that have not all recovered."""
        return any(
            revision in self.revisions_by_template.get(made_from, ())
            for made_from in self.recovering_templates
        ) or any(revision in self.revisions_served_by(pod) for pod in self.lost_pods)


def sum_counts(counts: Iterable[Mapping[str, int]]) -> dict[str, int]:
    """Add up counts by name."""
    total: dict[str, int] = {}
    for by_name in counts:
        for name, count in by_name.items():
            total[name] = total.get(name, 0) + count
    return total
