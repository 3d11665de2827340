"""A snapshot of the world with the further facts that only invariants read."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property

from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.planner.timeline.rows import ReplicaCount
from gitops_rollout.planner.traffic import routing
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.cluster.routers import AcceptedPolicy, HeldPolicy
from gitops_rollout.preview.simulate.controllers.protocol import Death, DeathCause, Pod, ReachableWorkers
from gitops_rollout.preview.simulate.snapshots import WorldSnapshot, sum_counts
from gitops_rollout.preview.simulate.world import World, selects
from tests.preview.simulate.judge.ledger import Ledger


@dataclass(frozen=True, slots=True)
class PoolSelection:
    """The pods that the live pools select, judged by the pods' real labels."""

    ready: Mapping[str, int] = field(default_factory=dict)
    """The number of ready pods that each revision's pools select."""
    overlapping_pods: tuple[int, ...] = ()
    """The UIDs of pods that are selected by pools of different revisions."""


def select_pods(world: World, pods: tuple[Pod, ...], pools: tuple[Manifest, ...]) -> PoolSelection:
    ready: dict[str, int] = {}
    selecting_revisions: dict[tuple[int, str], set[str]] = {}
    for pod in pods:
        labels = world.controller.labels(pod)
        for pool in pools:
            if selects(pool.selector, labels):
                ready[pool.revision] = ready.get(pool.revision, 0) + pod.ready
                selecting_revisions.setdefault((pod.uid, pod.component), set()).add(pool.revision)
    return PoolSelection(
        ready, tuple(uid for (uid, _), revisions in selecting_revisions.items() if len(revisions) > 1)
    )


@dataclass(frozen=True, kw_only=True)
class JudgedSnapshot(WorldSnapshot):
    ledger: Ledger
    pools: PoolSelection
    recovering_templates: frozenset[str]
    """The templates of pods that a fault took down and that have not recovered."""
    lost_pods: tuple[Pod, ...] = field(default=(), repr=False)
    """The pods that a fault took down, until their template has recovered."""
    min_available: Mapping[str, int] = field(default_factory=dict)
    """The minimum number of serving replicas during an update, by component."""
    deaths: tuple[Death, ...] = field(default=(), repr=False)
    """The pods that were deleted in this step."""
    reachable_workers: tuple[ReachableWorkers, ...] = field(default=(), repr=False)
    """The workers that each router discovers."""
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
    def assured_replicas(self) -> Thresholds:
        """Return the replica counts that users can expect: the lowest ones while pods follow a scaling."""
        needed = self.needed_replicas
        fewest = self.ledger.fewest_replicas or {}
        return {**needed, **{name: min(count, needed.get(name, count)) for name, count in fewest.items()}}

    def assured_replicas_of(self, revision: str | None) -> Thresholds:
        """Return `assured_replicas` in a revision's own size."""
        return {
            name: count // self.replica_weight(revision, name)
            for name, count in self.assured_replicas.items()
        }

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


@dataclass
class SnapshotExtender:
    """Adds those facts to each snapshot of one world."""

    _deaths_reported: int = 0
    """How many of the controller's pod deletions earlier snapshots have reported."""
    _lost_pods: tuple[Pod, ...] = ()
    _selection: tuple[object, PoolSelection] | None = None
    """The last pods and pools, and their selection."""

    def extend(self, world: World, snapshot: WorldSnapshot, ledger: Ledger) -> JudgedSnapshot:
        controller, pods = world.controller, snapshot.pods
        deaths = tuple(controller.deaths[self._deaths_reported :])
        self._deaths_reported = len(controller.deaths)
        down = [pod for pod in pods if pod.uid in world.pods_down]
        # The templates of pods that died without a ready replacement, or are kept unready.
        dead = frozenset(controller.hurt) | {pod.made_from for pod in down}
        recovering = dead | world.routers.update_recovering(pods, world.revisions_by_template, dead)
        killed = [death.pod for death in deaths if death.cause in (DeathCause.DIED, DeathCause.RENAMED)]
        self._lost_pods = tuple(pod for pod in (*self._lost_pods, *killed) if pod.made_from in recovering)
        key = (pods, world.live_pools)
        if self._selection is None or self._selection[0] != key:
            self._selection = key, select_pods(world, *key)
        return JudgedSnapshot(
            **vars(snapshot),
            ledger=ledger,
            pools=self._selection[1],
            recovering_templates=recovering,
            lost_pods=(*self._lost_pods, *down),
            min_available=sum_counts(map(controller.least, world.cluster.list_stored(controller.kind))),
            deaths=deaths,
            reachable_workers=tuple(controller.reach),
            worker_graphs=world.worker_graphs,
            crd_drops_partition=controller.prunes,
            router_policies=world.routers.policies,
            accepted_policies=world.routers.accepted,
            refused=world.cluster.list_faulty(),
        )
