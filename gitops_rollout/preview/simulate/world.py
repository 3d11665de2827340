"""The mutable state of a simulation, and the bookkeeping after each step.

`World` holds the source, the output branch, the services, the sync agents, the API server, the controller,
the gateway, the routers and the users. Actors change these parts directly, and then `World.step` is called.
It walks the new commits, checks those of the service, updates the `Ledger` of past events, takes a
`WorldSnapshot` and checks the invariants against the previous one.

Pods are attributed to revisions by their templates, which the world learns by rendering every
ControllerRevision that appears on the branch.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from fractions import Fraction
from random import Random

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import Gateway as GatewaySettings
from gitops_rollout.api.policy.policy import Policy, ReplicasFrom
from gitops_rollout.api.policy.strategy import uses_component_partitions
from gitops_rollout.api.semantics.canonical import canonical_bytes, forms_equal
from gitops_rollout.api.workload import Spec
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX, RolloutApproval
from gitops_rollout.planner.state.facts import Observation
from gitops_rollout.planner.state.gate import rollout_steps
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import lowest_partition
from gitops_rollout.planner.strategies.graphs import pod_injection, published_text
from gitops_rollout.planner.strategies.own_sizes import controls_of, counted_revision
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
    DeathCause,
    Pod,
    SimulatedController,
    admission_check_for,
)
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.invariants.catalog import (
    COUNT_IS_KEPT,
    NO_FORCE,
    check_commit,
    check_step,
)
from gitops_rollout.preview.simulate.invariants.commit_checks import CommitChange, approved_by_policy
from gitops_rollout.preview.simulate.invariants.coverage import Coverage
from gitops_rollout.preview.simulate.invariants.definition import Invariant, Violation
from gitops_rollout.preview.simulate.invariants.excuses import Excuse, expire_excuses
from gitops_rollout.preview.simulate.output_reader import CachedLocation
from gitops_rollout.preview.simulate.repository import MAIN, SERVICE_COMMITTER, MemoryRepository
from gitops_rollout.preview.simulate.snapshots import (
    Ledger,
    PassContext,
    PoolSelection,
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
    revision_specs: dict[str, Object] = field(default_factory=dict)
    """The recorded spec of each revision."""
    components_by_revision: dict[str, frozenset[str]] = field(default_factory=dict)
    """The components of each revision, without planners."""
    worker_graphs: dict[str, str] = field(default_factory=dict)
    """For each router-only graph ever published, the graph whose workers it uses."""
    routers: SimulatedRouters = field(default_factory=SimulatedRouters)
    ledger: Ledger = field(default_factory=Ledger)
    tick: int = 0
    violations: list[Violation] = field(default_factory=list)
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
    _selection_cache: dict[object, PoolSelection] = field(default_factory=dict)
    _deaths_reported: int = 0
    """How many of the controller's pod deletions earlier snapshots have reported."""
    _reported_violations: frozenset[tuple[str, str]] = frozenset()
    """The violations of the previous step, so that a lasting one is reported only once."""
    coverage: Coverage = field(default_factory=Coverage)
    reconciled: tuple[Manifest, ...] = ()
    """The workload objects that the controller saw last."""
    loading: ModelLoading = field(default_factory=ModelLoading)
    pass_contexts: dict[str, PassContext] = field(default_factory=dict)
    """The circumstances of the pass that wrote each commit."""
    _lost_pods: tuple[Pod, ...] = ()
    _has_served: bool = field(default=False, init=False)
    scheduler: Scheduler = field(default_factory=Scheduler)
    meter: CapacityMeter = field(default_factory=CapacityMeter)
    evictions: int = 0
    """How many pods a node drain has evicted."""
    may_list_nodes: bool = True
    """Whether the service has that permission, without which it cannot check for room."""
    has_scalers: bool = False
    """Whether a Dynamo planner, or an autoscaler under Parallel, sizes each object for `Ledger.load`."""
    _was_scaled: bool = field(default=False, init=False)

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
        before = self.snapshot.assured_replicas
        self.ledger = replace(
            self.ledger.with_scaling(before, dict.fromkeys(before, replicas)), load=replicas
        )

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

    @property
    def unscaled_specs(self) -> tuple[Spec, ...]:
        """Return the old and the new spec, or nothing once a commit has changed only their replicas."""
        if self._was_scaled or self.source_state.replicas is not None:
            return ()
        return tuple(filter(None, (self.source.state(name).desired.spec for name in (BEFORE, AFTER))))

    def selected_routers(self) -> Mapping[str, str]:
        """Return the boot ID of each router that a live pool selects, by pod UID."""
        pools = self._live_pools
        return {
            str(pod.uid): str(self.routers.policies[pod.uid].boot)
            for pod in self.pods
            if pod.uid in self.routers.policies
            and any(_selects(pool.selector, self.controller.labels(pod)) for pool in pools)
        }

    @property
    def gateway_settings(self) -> GatewaySettings | None:
        """Return the gateway settings at the head of the output branch, preferring those in effect."""
        state = self.read_commit(self.branch.head).state if self.branch.head is not None else None
        return routing.effective_route(state) if state is not None else None

    def step(self, actor: str, description: str) -> WorldSnapshot:
        """Finish a step: process new commits, take a snapshot and check the invariants."""
        self.tick += 1
        self._was_scaled = self._was_scaled or self.source_state.replicas is not None
        before = self.snapshot
        old_head, head = before.head.commit if before.head is not None else None, self.branch.head
        if head != old_head:
            self._process_commits(
                old_head, head, pushed_by_service=actor.startswith("service") or actor == "command"
            )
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
        if self.has_scalers:
            self.judge(
                COUNT_IS_KEPT,
                next(iter(self.cluster.resets), ""),
                (Excuse.CARELESS_USER,) if self.ledger.careless_user else (),
            )
            self.cluster.resets = ()
        violations = {
            (violation.invariant.id, violation.description): violation
            for violation in check_step(before, self.snapshot, self.coverage)
        }
        self.violations += [
            violation for key, violation in violations.items() if key not in self._reported_violations
        ]
        self._reported_violations = frozenset(violations)
        self._expire_excuses()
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

    def judge(self, invariant: Invariant, violation: str = "", excuses: tuple[Excuse, ...] = ()) -> None:
        """Count a check of an invariant of a whole pass or run, and record its violation, if any."""
        state = self.snapshot.state
        self.coverage.record(invariant, excuses, has_candidate=bool(state and state.candidate))
        is_repeated = any(
            (known.invariant, known.description) == (invariant, violation) for known in self.violations[-2:]
        )
        if violation and not excuses and not is_repeated:
            self.violations.append(Violation(self.tick, invariant, violation))

    def _expire_excuses(self) -> None:
        snapshot = self.snapshot
        is_current = set(self.reconciled) == set(self.cluster.list_stored(self.controller.kind))
        is_idle = any(
            service.idle_pass
            and not service.is_blocked
            and (MAIN, self.branch.head) in service.idle_pass.refs
            for service in self.services
        )
        self.ledger = expire_excuses(snapshot, is_controller_current=is_current, is_service_idle=is_idle)
        if self.ledger.careless_user and is_current and is_idle and snapshot.state and self._has_settled():
            highest_seq = snapshot.state.seq if self.ledger.rewound else self.ledger.highest_seq
            ledger = replace(self.ledger, careless_user=False, rewound=False, highest_seq=highest_seq)
            # Some damage outlasts the repair of the branch, such as a protected pod that was replaced.
            if not any(check_step(snapshot, replace(snapshot, ledger=ledger))):
                self.ledger = ledger

    def _has_settled(self) -> bool:
        """Return whether the cluster runs the head and nothing else, with no older commit left to sync."""
        snapshot = self.snapshot
        head = snapshot.head
        published = {snapshot.state.stable, snapshot.state.candidate} if snapshot.state else set()
        return (
            head is not None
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
    def _live_pools(self) -> tuple[Manifest, ...]:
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

    def _process_commits(self, old: str | None, new: str | None, *, pushed_by_service: bool) -> None:
        """Check the service's commits since the last step, and update the ledger for every commit."""
        is_rewound = new is None or (old is not None and not self.branch.is_ancestor(old, new))
        if pushed_by_service:
            self.judge(NO_FORCE, f"{old} is not an ancestor of {new}" if is_rewound else "")
        if is_rewound:  # there are no new commits to walk
            self.ledger = replace(self.ledger, rewound=True, careless_user=True)
            return
        if old is None and not pushed_by_service and self.ledger.rewound:
            return  # a user has pushed the lost branch again, whose commits were checked before
        for commit in self.branch.commits_between(old, new):
            context = self.pass_contexts.get(commit, PassContext())
            if context.is_behind_cluster:
                self.ledger = replace(self.ledger, approval_lost=True)
            after, before = self.read_commit(commit), self._read_parent(commit)
            self._register_revisions(after)
            self._register_routers(after)
            self._register_omitted_labels(after)
            by_service = self.branch.commits[commit].committer == SERVICE_COMMITTER
            if by_service and before is not None:
                self.ledger = replace(self.ledger, superseded=self._is_superseded(before, after, context))
                desired_replicas_of, kind = self.controller.wanted, self.kind_of(after)
                change = CommitChange(
                    kind,
                    before,
                    after,
                    self.revision_of,
                    desired_replicas_of,
                    self.revision_specs,
                    self.ledger,
                    context,
                    self.snapshot,
                )
                self.violations += check_commit(self.tick, change, self.coverage)
            self.ledger = self._updated_ledger(before, after, by_service=by_service)

    def _is_superseded(self, before: PublishedCommit, after: PublishedCommit, context: PassContext) -> bool:
        old = before.state
        new = after.state
        if old is None or new is None or not new.phase.abandons_candidate or context.has_command:
            return False
        if new.held or (new.rejected is not None and new.rejected.revision == new.candidate):
            return False
        if context.source_text is None:
            return self.ledger.superseded
        canonical = self.location.kind.canonical
        is_revert = forms_equal(canonical(context.source_text), canonical(self.revision_specs[new.stable]))
        return not is_revert and (self.ledger.superseded or old.offered == new.candidate)

    def _read_parent(self, commit: str) -> PublishedCommit | None:
        """Return the parsed contents of a commit's parent."""
        parent = self.branch.commits[commit].parent
        return self.read_commit(parent) if parent is not None else None

    def _register_revisions(self, after: PublishedCommit) -> None:
        """Learn the pod templates of newly recorded revisions."""
        if after.controller_revisions.keys() <= self._known_revisions:
            return
        head, kind = self.location.published_state(after.commit), self.location.kind
        # An unpublished or unreadable state has no history.
        for revision in getattr(head, "history", ()):
            rendered = kind.render(revision.text, {}, revision.injection, None)
            self.revision_specs[revision.id] = revision.text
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

    def _updated_ledger(
        self, before: PublishedCommit | None, after: PublishedCommit, *, by_service: bool
    ) -> Ledger:
        """Return the ledger after a commit. `by_service` is whether the service wrote it."""
        ledger, state = self.ledger, after.state
        rendered = {self.revision_of(manifest) for manifest in after.workloads}
        # Every revision in the first commit, or in a user's commit (a merge or an edit), is approved.
        if not by_service or not ledger.approved_revisions:
            ledger = replace(ledger, approved_revisions=ledger.approved_revisions | rendered)
        merged = after.folder.file.approved if after.folder.file and not by_service else None
        if merged is not None and "policy" in merged.allows:
            approval = RolloutApproval(merged.attempt, merged.revision, str(merged.allows["policy"]))
            ledger = replace(ledger, approved_rollouts=ledger.approved_rollouts | {approval})
        if state is None:
            return ledger
        if (
            before is not None
            and before.specs != after.specs
            and (after.has_downtime or self._is_lost(state))
        ):
            ledger = replace(ledger, downtime=True)
        if merged is not None:
            ledger = replace(ledger, approval_lost=False)
            ledger = _record_merged_steps(ledger, self.kind_of(after), state, merged.step)
        if before is not None and before.state is not None:
            ledger = _carry_approvals(ledger, before.state, state)
        ledger = replace(
            ledger, approved_revisions=ledger.approved_revisions | (rendered & approved_by_policy(state))
        )
        # Track the lowest partitions of the objects that run a new revision, until the rollout ends.
        lowest = ledger.lowest_partitions
        partitions = [
            self.kind_of(after).read_partition(manifest.value, state.accepted.controls)
            for manifest in after.workloads
            if self.revision_of(manifest) not in {state.stable, "(unknown)"}
        ]
        if partitions or lowest is not None:
            lowest = lowest_partition(lowest, *partitions)
        ended = by_service and state.candidate is None
        ledger = replace(
            ledger,
            lowest_partitions=None if ended else lowest,
            highest_seq=max(ledger.highest_seq, state.seq),
        )
        ledger = replace(
            ledger, fully_released=frozenset() if ended else ledger.fully_released | _fully_released(state)
        )
        previous = before.state if before is not None else None
        if previous is None or previous.accepted.controls == state.accepted.controls:
            return ledger
        return _record_scaling(ledger, self.kind_of(after), previous, state)

    def _is_lost(self, state: State) -> bool:
        """Return whether the service has given up a stable that a fault really keeps from serving."""
        if not state.lostStable:
            return False
        return self.snapshot.is_recovering(state.stable) and not self.snapshot.can_serve(state.stable)

    def _take_snapshot(self, actor: str, description: str) -> WorldSnapshot:
        head = self.read_commit(self.branch.head) if self.branch.head is not None else None
        pods = self.pods
        deaths = tuple(self.controller.deaths[self._deaths_reported :])
        self._deaths_reported = len(self.controller.deaths)
        # `dead` holds the templates of pods that died without a ready replacement, or are kept unready.
        live, dead = self.cluster.live, frozenset(self.controller.hurt)
        dead |= {pod.made_from for pod in pods if pod.uid in self.pods_down}
        objects = self.cluster.list_stored(self.controller.kind)
        recovering = dead | self.routers.update_recovering(pods, self.revisions_by_template, dead)
        killed = [death.pod for death in deaths if death.cause in (DeathCause.DIED, DeathCause.RENAMED)]
        self._lost_pods = tuple(pod for pod in (*self._lost_pods, *killed) if pod.made_from in recovering)
        self._record_zero_replicas(objects, head.state if head else None)
        return WorldSnapshot(
            tick=self.tick,
            now=self.now,
            actor=actor,
            description=description,
            kind=self.kind_of(head),
            head=head,
            pods=pods,
            revisions_by_template=self.revisions_by_template,
            traffic_split=self.gateway.traffic_split(live, self.gateway_settings),
            pools=self._pool_selection(pods),
            live=live,
            programmed_route=self.gateway.programmed_route,
            recovering_templates=recovering,
            ledger=self.ledger,
            components_by_revision=self.components_by_revision,
            desired_replicas=sum_counts(self.controller.wanted(manifest) for manifest in objects),
            min_available=sum_counts(self.controller.least(manifest) for manifest in objects),
            deaths=deaths,
            reachable_workers=tuple(self.controller.reach),
            draining=self.gateway.draining,
            worker_graphs=self.worker_graphs,
            crd_drops_partition=self.controller.prunes,
            router_policies=self.routers.policies,
            accepted_policies=self.routers.accepted,
            refused=self.cluster.list_faulty(),
            wedged=self.controller.wedged,
            stray_pods=self.controller.strays,
            lost_pods=(*self._lost_pods, *(pod for pod in pods if pod.uid in self.pods_down)),
            pending_gpus={uid: replica.gpus for uid, replica in self.scheduler.pending.items()},
        )

    def _record_zero_replicas(self, objects: Iterable[Manifest], state: State | None) -> None:
        """Begin the excuse of a scaling to zero once that has reached the cluster."""
        is_asked_for = 0 in (self.ledger.fewest_replicas or {}).values()
        published = state.published_graphs("") if state else ()
        leaving = {graph.name for graph in published if graph.stage == "leaving"}
        serving = [manifest for manifest in objects if manifest.object_name not in leaving]
        if is_asked_for and any(0 in self.controller.wanted(manifest).values() for manifest in serving):
            self.ledger = replace(self.ledger, scaled_to_zero=True)

    def _pool_selection(self, pods: tuple[Pod, ...]) -> PoolSelection:
        pools = self._live_pools
        key = (pods, pools)
        if key not in self._selection_cache:
            # Only the latest result is kept.
            self._selection_cache = {key: self._compute_pool_selection(pods, pools)}
        return self._selection_cache[key]

    def _compute_pool_selection(self, pods: tuple[Pod, ...], pools: tuple[Manifest, ...]) -> PoolSelection:
        ready: dict[str, int] = {}
        selecting_revisions: dict[tuple[int, str], set[str]] = {}
        for pod in pods:
            labels = self.controller.labels(pod)
            for pool in pools:
                if _selects(pool.selector, labels):
                    ready[pool.revision] = ready.get(pool.revision, 0) + pod.ready
                    selecting_revisions.setdefault((pod.uid, pod.component), set()).add(pool.revision)
        return PoolSelection(
            ready, tuple(uid for (uid, _), revisions in selecting_revisions.items() if len(revisions) > 1)
        )


def _record_merged_steps(ledger: Ledger, kind: Kind, state: State, gate: str) -> Ledger:
    """Record that a merge approves its step and all earlier ones."""
    names = [step.name for step in rollout_steps(kind, state)]
    step = gate.removesuffix(TRAFFIC_SUFFIX)
    approved = names[: names.index(step) + 1] if step in names else []
    return replace(
        ledger, merged_steps=ledger.merged_steps | {(state.rollout_approval, name) for name in approved}
    )


def _record_scaling(ledger: Ledger, kind: Kind, old: State, new: State) -> Ledger:
    """The accepted counts also change when they become those of another object, which scales nothing."""
    before, after = (kind.counts(state.accepted.controls) for state in (old, new))
    is_other = kind.parallel is not None and counted_revision(kind, old) != counted_revision(kind, new)
    was, now = (kind.counts(controls_of(kind, state, new.stable)) for state in (old, new))
    if is_other and before != after and was == now:
        return ledger
    # During a rollback the source scales stable alone, while the accepted counts stay the candidate's.
    fewest = dict(before)
    for name in before.keys() & after.keys() & was.keys() & now.keys():
        if was[name] < now[name]:
            fewest[name] = min(before[name], after[name] * was[name] // now[name])
    return ledger.with_scaling(fewest, after)


def _carry_approvals(ledger: Ledger, old: State, new: State) -> Ledger:
    """Hand the approvals of a candidate that is withdrawn for lack of room to its next attempt."""
    given = old.rollout_approval
    if given is None or new.postponed is None or new.offered or new.rejected:
        return ledger
    carried = replace(given, attempt=new.attempt + 1)
    steps = {(carried, name) for approval, name in ledger.merged_steps if approval == given}
    rollouts = {carried} if given in ledger.approved_rollouts else set()
    return replace(
        ledger,
        merged_steps=ledger.merged_steps | steps,
        approved_rollouts=ledger.approved_rollouts | rollouts,
    )


def _selects(selector: Mapping[str, object], labels: Mapping[str, object]) -> bool:
    return all(labels.get(key) == value for key, value in selector.items())


def _fully_released(state: State) -> frozenset[str]:
    """Return the candidate if all its partitions are 0, else an empty set."""
    protected = state.partition
    if state.candidate is None or protected is None or any(protected.values()):
        return frozenset()
    return frozenset({state.candidate})
