"""The mutable state of a simulation, and the bookkeeping after each step.

`World` holds the source, the output branch, the services, the sync agents, the API server, the controller,
the gateway, the routers and the users. Actors change these parts directly, and then `World.step` is called.
It reads the new commits, takes a `WorldSnapshot` and measures the serving capacity.

Pods are attributed to revisions by their templates, which the world learns by rendering every
ControllerRevision that appears on the branch.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from fractions import Fraction
from random import Random

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import Gateway as GatewaySettings
from gitops_rollout.api.policy.policy import Policy, ReplicasFrom
from gitops_rollout.api.policy.strategy import uses_component_partitions
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.planner.state.facts import Observation
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies.graphs import pod_injection, published_text
from gitops_rollout.planner.traffic import routing
from gitops_rollout.preview.simulate.actors.service import ROOT, SimulatedService
from gitops_rollout.preview.simulate.actors.users import Users
from gitops_rollout.preview.simulate.capacity_meter import CapacityMeter
from gitops_rollout.preview.simulate.cluster.api_server import LastWrite, SimulatedApiServer, record_writes
from gitops_rollout.preview.simulate.cluster.controller_counts import list_planners
from gitops_rollout.preview.simulate.cluster.gateway import (
    NOWHERE,
    POOLS,
    Shares,
    SimulatedGateway,
    find_route,
)
from gitops_rollout.preview.simulate.cluster.manifests import (
    ARGO_PROTECTION,
    FLUX_PROTECTION,
    KindAndName,
    Manifest,
    ManifestCache,
)
from gitops_rollout.preview.simulate.cluster.model_loading import ModelLoading
from gitops_rollout.preview.simulate.cluster.pod_status import PodStatus, update_statuses
from gitops_rollout.preview.simulate.cluster.routers import SimulatedRouters
from gitops_rollout.preview.simulate.cluster.scheduler import GpuReplica, Scheduler
from gitops_rollout.preview.simulate.cluster.service_traffic import render_users_services, share_by_endpoints
from gitops_rollout.preview.simulate.cluster.sync_agent import SyncAgent
from gitops_rollout.preview.simulate.controllers.dynamo_spec import render_operator_pool
from gitops_rollout.preview.simulate.controllers.protocol import (
    Pod,
    SimulatedController,
    admission_check_for,
)
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.monitor import Monitor
from gitops_rollout.preview.simulate.output_reader import CachedLocation
from gitops_rollout.preview.simulate.repository import MAIN, MemoryRepository
from gitops_rollout.preview.simulate.snapshots import (
    PublishedCommit,
    WorldSnapshot,
    read_published_commit,
    sum_counts,
)
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource, SourceState
from gitops_rollout.preview.simulate.source_scalers import has_scalers, render_users_autoscalers
from gitops_rollout.workloads.own_counts import read_own_counts
from gitops_rollout.workloads.protocol import Kind

NOON = datetime(2026, 1, 5, 12, tzinfo=UTC)


@dataclass(repr=False)  # it would include every commit
class World:
    """All state of one simulation. `snapshot` is the one taken after the last step."""

    source: SimulatedSource
    controller: SimulatedController
    monitor: Monitor
    seed: int = 0
    faults: Faults = field(default_factory=Faults)
    now: datetime = NOON
    branch: MemoryRepository = field(default_factory=MemoryRepository)
    """The repository that holds the output branch and the gate branches."""
    manifest_cache: ManifestCache = field(default_factory=ManifestCache)
    cluster: SimulatedApiServer = field(default_factory=SimulatedApiServer)
    gateway: SimulatedGateway = field(default_factory=SimulatedGateway)
    revisions_by_template: dict[str, frozenset[str]] = field(default_factory=dict)
    """The revisions that have each pod template."""
    revision_by_template_set: dict[frozenset[str], str] = field(default_factory=dict)
    """The revision of an object, by the set of its pod templates."""
    components_by_revision: dict[str, frozenset[str]] = field(default_factory=dict)
    """The components of each revision, without planners."""
    worker_graphs: dict[str, str] = field(default_factory=dict)
    """For each router-only graph ever published, the graph whose workers it uses."""
    routers: SimulatedRouters = field(default_factory=SimulatedRouters)
    tick: int = 0
    latest_time: datetime = NOON
    """The latest time that the clock has shown; later than `now` after it was set back."""
    writes: Mapping[KindAndName, LastWrite] = field(default_factory=dict)
    pod_statuses: Mapping[int, PodStatus] = field(default_factory=dict)
    pods_down: frozenset[int] = frozenset()
    """The pods that a fault keeps unready."""
    last_observation: tuple[object, datetime, Observation] | None = None
    """The inputs, time and result of the last observation of the cluster."""
    source_state: SourceState = field(init=False)
    """The current state of the source."""
    rng: Random = field(init=False)
    location: CachedLocation = field(init=False)
    """The workload's folder on the output branch."""
    services: list[SimulatedService] = field(init=False)
    sync_agents: list[SyncAgent] = field(init=False)
    users: Users = field(init=False)
    snapshot: WorldSnapshot = field(init=False)
    _commit_cache: dict[str, PublishedCommit] = field(default_factory=dict)
    _template_sets: dict[Manifest, frozenset[str]] = field(default_factory=dict)
    _autoscalers: dict[bytes, Manifest] = field(default_factory=dict)
    _known_revisions: set[str] = field(default_factory=set)
    reconciled: tuple[Manifest, ...] = ()
    """The workload objects that the controller saw last."""
    loading: ModelLoading = field(default_factory=ModelLoading)
    _has_served: bool = field(default=False, init=False)
    scheduler: Scheduler = field(default_factory=Scheduler)
    meter: CapacityMeter = field(default_factory=CapacityMeter)
    evictions: int = 0
    """How many pods a node drain has evicted."""
    may_list_nodes: bool = True
    """Whether the service has that permission, without which it cannot check for room."""
    has_scalers: bool = False
    """Whether a Dynamo planner, or an autoscaler under Parallel, sizes each object for `load`."""
    load: int = 0
    """The replicas that all traffic needs, where a scaler follows that. 0 means those of the old spec."""
    revived_objects: frozenset[str] = frozenset()
    """The objects that the retry of an old sync has created although they were no longer published."""
    is_tampered: bool = False
    """Whether a user merged a gate whose facts were untrue, or edited or rewound the output branch.

    It is reset once the service is idle and the cluster has settled.
    """
    is_rewound: bool = False
    """Whether that tampering has removed commits."""

    def __post_init__(self) -> None:
        self.has_scalers = self.cluster.guards_counts = any(
            has_scalers(self.source.kind, self.source.state(name).desired) for name in (BEFORE, AFTER)
        )
        self.cluster.admission_check = admission_check_for(self.controller)
        self.cluster.owned_by = self._operator_pools
        self.scheduler.namespace = self.source.key.namespace
        self.rng = Random(self.seed)  # noqa: S311  # runs are reproducible
        self.source_state = self.source.state(BEFORE)
        policy = self.source_state.desired.policy
        if policy is not None and uses_component_partitions(policy.strategy):
            draw = Random(f"crd {self.seed}").random()  # noqa: S311  # runs are reproducible
            self.controller.prunes = draw < self.faults.pruned_field
        self.routers.managed = policy is not None and policy.router_policy.managed
        self.location = CachedLocation(self.branch, ROOT, self.source.key, self.source.kind)
        self.services = [SimulatedService(self.branch, self.location) for _ in range(2)]
        folder = self.location.folder
        subfolders = (("capacity", ARGO_PROTECTION), ("traffic", FLUX_PROTECTION))
        self.sync_agents = [
            SyncAgent(f"{folder}/{subfolder}", annotation, self.branch, self.cluster, self.manifest_cache)
            for subfolder, annotation in subfolders
        ]
        self.sync_agents[-1].read_others = self._read_others
        self.gateway.divide_by_endpoints = self._divide_by_endpoints
        self.users = Users(self.branch, self.location, self.manifest_cache)
        self.snapshot = self._take_snapshot("start", "")

    def _read_others(self, commit: str) -> Mapping[KindAndName, Manifest]:
        published = self.read_commit(commit)
        others = dict(self.users_services(published.state))
        if self.has_scalers and published.state is not None:
            for autoscaler in render_users_autoscalers(
                self.kind_of(published), self.source.key, published.state
            ):
                others[autoscaler.key] = self._autoscalers.setdefault(autoscaler.raw, autoscaler)
        return others

    def set_load(self, replicas: int) -> None:
        """Change the replicas that all traffic needs, which planners and autoscalers then follow."""
        self.load = replicas
        self.monitor.on_autoscale(self)

    @property
    def pods(self) -> tuple[Pod, ...]:
        """Return the existing pods. Routers that lack a policy are marked unready."""
        self.routers.track(reach.router for reach in self.controller.reach)
        return self.routers.with_policy_readiness(self.controller.pods, self.revisions_by_template)

    @property
    def written_policy(self) -> Policy | None:
        """Return the policy in the source, as it is without any mistake."""
        state = self.source_state
        return (self.source.state(state.name, state.replicas) if state.mistake else state).desired.policy

    def selected_routers(self) -> Mapping[str, str]:
        """Return the boot ID of each router that a live pool selects, by pod UID."""
        pools = self.live_pools
        return {
            str(pod.uid): str(self.routers.policies[pod.uid].boot)
            for pod in self.pods
            if pod.uid in self.routers.policies
            and any(selects(pool.selector, self.controller.labels(pod)) for pool in pools)
        }

    @property
    def gateway_settings(self) -> GatewaySettings | None:
        """Return the gateway settings at the head of the output branch, preferring those in effect."""
        state = self.read_commit(self.branch.head).state if self.branch.head is not None else None
        return routing.effective_route(state) if state is not None else None

    def step(self, actor: str, description: str) -> WorldSnapshot:
        """Finish a step: process new commits, take a snapshot and measure the capacity."""
        self.tick += 1
        self.monitor.before_step(self, actor)
        before = self.snapshot
        old_head, head = before.head.commit if before.head is not None else None, self.branch.head
        if head != old_head:
            self._process_commits(old_head, head, actor)
        self.latest_time = max(self.latest_time, self.now)
        if self.cluster.live is not before.live:
            self.writes = record_writes(self.writes, self.cluster.live, self.now)
            route = find_route(self.cluster.live, self.gateway_settings)
            if route is not None and route.follows_rollout and route is not self.gateway.programmed_route:
                self.gateway.tick(self.cluster.live, self.gateway_settings)  # kube-proxy needs a second
        self._expire_requests()
        self.snapshot = self._take_snapshot(actor, description)
        pending = self.snapshot.pending_gpus
        if self.snapshot.pods != before.pods or pending != before.pending_gpus:
            self._count_loads(before)
            self.pod_statuses = update_statuses(self.pod_statuses, self.snapshot.pods, self.now, pending)
            self.pods_down = self.pods_down.intersection(self.pod_statuses)
        self.meter = self.meter.after_step(before, self.snapshot, wanted=self._find_wanted_share())
        self.monitor.after_step(self, before)
        if self.is_tampered and self.has_settled:
            self.is_tampered = self.is_rewound = False
        return self.snapshot

    def _count_loads(self, before: WorldSnapshot) -> None:
        """Count the replicas that have just got a node. If any request GPUs, only those load a model."""
        after = self.snapshot
        earlier = {pod.uid for pod in before.pods} - before.pending_gpus.keys()
        started = {pod.uid for pod in after.pods} - after.pending_gpus.keys() - earlier
        if not started:
            return
        with_gpus = {
            pod.uid
            for pod in self.controller.pods
            if GpuReplica.from_pods(self.controller.members(pod), self.now).gpus
        }
        loads = len(started & with_gpus if with_gpus else started)
        self.meter = replace(self.meter, model_loads=self.meter.model_loads + loads)

    def _find_wanted_share(self) -> Fraction:
        """Return the share of the published groups that the source keeps, unless they are autoscaled."""
        source = self.source_state
        state = self.snapshot.state
        spec, policy = source.desired.spec, source.desired.policy
        is_autoscaled = self.has_scalers or (policy and policy.replicas_from is ReplicasFrom.CLUSTER)
        if source.mistake or is_autoscaled or spec is None or state is None:
            return Fraction(1)
        if source.replicas == 0:
            return Fraction()
        if read_own_counts(state.accepted.controls) and source.replicas is None:
            return Fraction(1)  # the source's count may be meant for other pods
        wanted, published = (each.get("replicas") for each in (spec.controls, state.accepted.controls))
        if isinstance(wanted, int) and isinstance(published, int) and wanted < published:
            return Fraction(wanted, published)
        return Fraction(1)

    @property
    def is_controller_current(self) -> bool:
        """Return whether the controller has seen the live workload objects."""
        return set(self.reconciled) == set(self.cluster.list_stored(self.controller.kind))

    @property
    def is_service_idle(self) -> bool:
        """Return whether a service has read the head of the output branch, and found nothing to do."""
        return any(
            service.idle_pass
            and not service.is_blocked
            and (MAIN, self.branch.head) in service.idle_pass.refs
            for service in self.services
        )

    @property
    def has_settled(self) -> bool:
        """Return whether the cluster runs the head and nothing else, with nothing left to plan or sync."""
        snapshot = self.snapshot
        head = snapshot.head
        if head is None or head.state is None:
            return False
        published = {head.state.stable, head.state.candidate}
        return (
            self.is_controller_current
            and self.is_service_idle
            and all(published.intersection(snapshot.revisions_served_by(pod)) for pod in snapshot.pods)
            and all(agent.commit == head.commit and not agent.stalled_until for agent in self.sync_agents)
            and snapshot.live == {**head.capacity, **head.traffic, **head.pools}
            and snapshot.is_route_applied
            and snapshot.are_pods_ready
            and not snapshot.draining
        )

    def read_commit(self, commit: str) -> PublishedCommit:
        """Return the parsed contents of a commit, cached."""
        if commit not in self._commit_cache:
            files = self.branch.files_at(commit)
            published = read_published_commit(
                self.location.version(commit), self.manifest_cache, files, self.location.folder
            )
            traffic = {**published.traffic, **self.users_services(published.state)}
            self._commit_cache[commit] = replace(
                published, traffic=traffic, operator_pools=self._operator_pools
            )
        return self._commit_cache[commit]

    def users_services(self, state: State | None) -> Mapping[KindAndName, Manifest]:
        key = self.source.key
        if state is None or state.routed is None:
            return {}
        written = self.source.state(BEFORE).parsed.passthrough.neighbours(key.namespace)
        values = render_users_services(state, written)
        manifests = (self.manifest_cache.read(canonical_bytes(value)) for value in values)
        return {manifest.key: manifest for manifest in manifests if manifest is not None}

    def _divide_by_endpoints(self, service: Manifest) -> Shares:
        live = self.cluster.of_kind(self.controller.kind).values()
        by_object = {manifest.object_name: self.revision_of(manifest) for manifest in live}

        def find_revision(pod: Pod) -> str:
            """A pod outlives the template that Recreate has replaced."""
            current = by_object[pod.graph]
            matching = self.revisions_by_template.get(pod.made_from, frozenset())
            return current if current in matching else min(matching, default=current)

        pods = (
            (find_revision(pod), self.controller.labels(pod), pod.ready)
            for pod in self.pods
            if pod.graph in by_object
        )
        # Clients come once the workload has started for the first time.
        self._has_served = self._has_served or (bool(self.pods) and all(pod.ready for pod in self.pods))
        if not self._has_served:
            return {}
        if shares := share_by_endpoints(service, pods):
            return shares
        head = self.read_commit(self.branch.head) if self.branch.head is not None else None
        if head is not None and head.state and head.has_downtime and not head.state.published.weight:
            return {head.state.stable: Fraction(1)}
        return {} if self.controller.hurt else {NOWHERE: Fraction(1)}  # a fault may have taken the last pod

    @property
    def live_pools(self) -> tuple[Manifest, ...]:
        return tuple(pool for pool in self.cluster.of_kind(*POOLS).values() if not pool.follows_rollout)

    def _operator_pools(self, manifest: Manifest) -> Mapping[KindAndName, Manifest]:
        """Return the pool that the operator creates for a graph, if the route leads to such pools."""
        picker = self.source.routed_picker
        if not picker or manifest.kind != self.controller.kind:
            return {}
        value = render_operator_pool(manifest.value, picker, self.revision_of(manifest))
        pool = self.manifest_cache.read(canonical_bytes(value))
        return {pool.key: pool} if pool is not None else {}

    def revision_of(self, manifest: Manifest) -> str:
        """Return the revision of a workload object."""
        if manifest not in self._template_sets:
            self._template_sets[manifest] = frozenset(self.controller.made_from(manifest.value).values())
        return self.revision_by_template_set.get(self._template_sets[manifest], "(unknown)")

    def kind_of(self, commit: PublishedCommit | None) -> Kind:
        """Return the workload kind under the strategy that a commit records."""
        state = commit.state if commit is not None else None
        return self.location.kind.under(state.strategy) if state is not None else self.location.kind

    def _expire_requests(self) -> None:
        """Assume that `timeouts.drain` is long enough: old requests end that long after a route change."""
        route, state = self.gateway.programmed_route, self.snapshot.state
        if not self.gateway.draining or route is None or state is None or route.key not in self.writes:
            return
        if self.now - self.writes[route.key].time >= timedelta(
            seconds=state.accepted.parsed_policy.timeouts.drain
        ):
            self.gateway.end_old_requests()

    def _process_commits(self, old: str | None, new: str | None, actor: str) -> None:
        """Learn the pod templates of the commits since the last step."""
        if new is None or (old is not None and not self.branch.is_ancestor(old, new)):
            self.is_tampered = self.is_rewound = True
            return
        if old is None and self.is_rewound and not is_service(actor):
            return  # a user has pushed the lost branch again, whose commits were read before
        for commit in self.branch.commits_between(old, new):
            published = self.read_commit(commit)
            self._register_revisions(published)
            self._register_routers(published)
            self._register_omitted_labels(published)
            self.monitor.on_commit(self, commit)

    def _register_revisions(self, after: PublishedCommit) -> None:
        """Learn the pod templates of newly recorded revisions."""
        if after.controller_revisions.keys() <= self._known_revisions:
            return
        head, kind = self.location.published_state(after.commit), self.location.kind
        # An unpublished or unreadable state has no history.
        for revision in getattr(head, "history", ()):
            rendered = kind.render(revision.text, {}, revision.injection, None)
            components = frozenset(self._register_templates(rendered, revision.id))
            self.components_by_revision[revision.id] = components - list_planners(rendered)
        self._known_revisions |= after.controller_revisions.keys()

    def _register_routers(self, after: PublishedCommit) -> None:
        """Learn the pod templates of new router-only graphs, which use another graph's workers."""
        state, kind = after.state, self.kind_of(after)
        # After a lost branch, the same name can be given to a graph with workers of its own.
        for graph in state.graphs if state else ():
            if not graph.workers:
                self.worker_graphs.pop(graph.name, None)
        new = (
            [graph for graph in state.graphs if graph.workers and graph.name not in self.worker_graphs]
            if state
            else []
        )
        history = getattr(self.location.published_state(after.commit), "history", {}) if new else {}
        for graph in new:
            revision = history.get(graph.revision)
            if revision is None or kind.parallel is None:
                continue
            self.worker_graphs[graph.name] = graph.workers
            # Render the graph as the service does: only its routers (`holds`), pointed at the Dynamo
            # namespace of the borrowed workers. That changes their templates.
            worker_namespace = kind.parallel.scope(self.location.key.namespace, graph.workers)
            rendered = kind.render(
                published_text(revision.text, graph), {}, pod_injection(revision, graph), None
            )
            self._register_templates(
                kind.parallel.bind_routers(rendered, graph.holds, worker_namespace), revision.id
            )

    def _register_omitted_labels(self, after: PublishedCommit) -> None:
        """Learn the pod templates of the graphs that are published with other labels or their own name."""
        for graph in after.state.graphs if after.state else ():
            history = (
                getattr(self.location.published_state(after.commit), "history", {})
                if graph.omittedLabels or graph.standsFor or graph.serves
                else {}
            )
            if (revision := history.get(graph.revision)) is not None:
                rendered = self.location.kind.render(
                    published_text(revision.text, graph), {}, pod_injection(revision, graph), None
                )
                self._register_templates(rendered, revision.id)

    def _register_templates(self, rendered: Object, revision: str) -> Mapping[str, str]:
        """Attribute an object's pod templates to a revision, and return them by component."""
        templates = self.controller.made_from(rendered)
        self.revision_by_template_set[frozenset(templates.values())] = revision
        for template in templates.values():
            self.revisions_by_template[template] = self.revisions_by_template.get(template, frozenset()) | {
                revision
            }
        return templates

    def _take_snapshot(self, actor: str, description: str) -> WorldSnapshot:
        head = self.read_commit(self.branch.head) if self.branch.head is not None else None
        objects = self.cluster.list_stored(self.controller.kind)
        snapshot = WorldSnapshot(
            tick=self.tick,
            now=self.now,
            actor=actor,
            description=description,
            kind=self.kind_of(head),
            head=head,
            pods=self.pods,
            revisions_by_template=self.revisions_by_template,
            traffic_split=self.gateway.traffic_split(self.cluster.live, self.gateway_settings),
            live=self.cluster.live,
            programmed_route=self.gateway.programmed_route,
            components_by_revision=self.components_by_revision,
            desired_replicas=sum_counts(self.controller.wanted(manifest) for manifest in objects),
            draining=self.gateway.draining,
            stray_pods=self.controller.strays,
            pending_gpus={uid: replica.gpus for uid, replica in self.scheduler.pending.items()},
            load=self.load,
        )
        return self.monitor.extend_snapshot(self, snapshot)


def is_service(actor: str) -> bool:
    """Return whether an actor is a process of gitops-rollout."""
    return actor.startswith("service") or actor == "command"


def selects(selector: Mapping[str, object], labels: Mapping[str, object]) -> bool:
    return all(labels.get(key) == value for key, value in selector.items())
