"""The data model of `rollout.yaml`.

Each workload has one rollout file on the output branch. It records the last approval and everything that the
service has published (committed to that branch), and it is the only persistent state of a rollout. The field
names here are the keys of the file, so renaming one needs a migration. Start with `State`.
"""

import copy
import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import cached_property, lru_cache
from typing import Literal

from gitops_rollout.api.documents.scalars import int_if_whole
from gitops_rollout.api.json_values import Json, Object, text
from gitops_rollout.api.policy.derivation import Derivation
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.policy.policy import Cleanup, Policy, Proof, Timeouts
from gitops_rollout.api.policy.short_form import SHORT_POLICY
from gitops_rollout.api.policy.strategy import Contract, Strategy, is_parallel
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.workload import WHOLE, Thresholds, WorkloadKey
from gitops_rollout.planner.state.abort import Abort, read_abort
from gitops_rollout.planner.state.approvals import Approval, Approvals, Promotion, RolloutApproval
from gitops_rollout.planner.state.autoscaling import Autoscaling
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.followed_service import SWITCH_WEIGHT, FollowedService
from gitops_rollout.planner.state.format_version import RENDERER
from gitops_rollout.planner.state.inconclusive import InconclusiveCheck
from gitops_rollout.planner.state.inherited import NOTHING_INHERITED, Inherited
from gitops_rollout.planner.state.kept_fields import KeptField
from gitops_rollout.planner.state.load_test_record import LoadTest
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.planned_counts import PlannedCount
from gitops_rollout.planner.state.postponement import Postponement
from gitops_rollout.planner.state.quiet_steps import QuietStep
from gitops_rollout.planner.state.router_bindings import Bindings, RouterPolicy
from gitops_rollout.planner.state.stable_answers import StableAnswers
from gitops_rollout.planner.state.time_limits import TimeLimits
from gitops_rollout.planner.state.veto import Veto, VetoedOffer
from gitops_rollout.workloads.routes.pools import Pool
from gitops_rollout.workloads.validation.names import workload_stem
from gitops_rollout.workloads.values import with_field, without

StoredPartition = int | dict[str, int]
"""A partition as stored in the file: a number for a whole workload, or a map by component."""


def encode_partition(thresholds: Thresholds | None) -> StoredPartition | None:
    """Convert a partition to its stored form."""
    if thresholds is None:
        return None
    return thresholds[WHOLE] if WHOLE in thresholds else dict(sorted(thresholds.items()))


def decode_partition(value: StoredPartition | None) -> Thresholds | None:
    """Convert a stored partition to a map by component."""
    return {WHOLE: value} if isinstance(value, int) else value


@dataclass(frozen=True, slots=True)
class Fence:
    """A line that changes with every commit and gate of a workload, so that an outdated gate conflicts."""

    seq: int
    digest: str

    def __str__(self) -> str:
        return f"{self.seq}-{self.digest}"

    @classmethod
    def parse(cls, text: str) -> Fence:
        """Parse a value such as `17-3f9a1c0d22`, or raise ValueError."""
        seq, _, digest = text.partition("-")
        return cls(int(seq), digest)


@lru_cache(64)
def _parse_policy(text: str) -> Policy:
    """Parse a stored policy. Most workloads have one of a few, and share the result."""
    return Policy.from_json(json.loads(text))


@dataclass(frozen=True)
class Accepted:
    """The last valid spec and policy that were read from the source."""

    commit: str
    controls: Object
    """The fields of the spec that are not part of a revision, such as replicas and partitions."""
    policy: Object
    derived: Derivation | None = None
    """The part of the policy that no document writes."""

    def is_derived(self, field: str) -> bool:
        return self.derived is not None and field in self.derived.fields

    @cached_property
    def parsed_policy(self) -> Policy:
        """Return the parsed policy. Raises ValueError if the stored one is malformed."""
        return _parse_policy(json.dumps(self.policy))

    @property
    def policy_digest(self) -> str:
        """Return a digest of the policy without `suspend` and the route's fields that need no approval.

        It covers the short form, so that approvals which earlier releases recorded stay valid.
        """
        # A policy that this pass has accepted has 2.0 where the stored one has 2.
        stored = json.loads(json.dumps(self.policy), parse_float=lambda text: int_if_whole(float(text)))
        approved: Object = {**SHORT_POLICY.shorten(stored), "suspend": False}
        if self.derived is not None and (capacity := self.derived.approvedCapacity) is not None:
            approved = with_field(without(approved, ("capacity",)), "capacity", capacity or None)
        gateway = self.parsed_policy.gateway
        if gateway is not None and (gated := gateway.gated) != gateway:
            approved["gateway"] = gated.to_json()
        return hashlib.sha256(canonical_bytes(approved)).hexdigest()[:32]


@dataclass(frozen=True, slots=True)
class Published:
    """The replicas and traffic that the output currently gives the candidate."""

    partition: StoredPartition | None = None
    lowest: StoredPartition | None = None
    """The lowest partition published in this rollout. It never rises.

    Raising a partition does not revert pods, so a rollback must cover everything from this value up.
    """
    step: str | None = None
    split: int | None = None
    """The candidate's confirmed percentage of traffic under the parallel strategy without a route.

    Traffic then follows the replica counts.
    """
    header: bool | None = None
    """Whether requests with the canary header go to the candidate."""
    weight: int | None = None
    """The candidate's weight in the route, in percent."""
    emptied: bool = False
    """Whether the removal of stable's last replicas was already published when the abort began."""
    failing: bool = False
    """Whether an abort does not count the candidate as capacity: most requests fail, or a user said so."""
    awaitsPods: bool = False  # noqa: N815
    """Whether an abort has seen stable's pods starting, so that its deadline allows for their start."""
    diverted: int = 0
    """The part of a weight of 100 that no step has given the candidate, but only a stable without pods."""
    groups: int = 0
    """The groups that a partition in percent divides, as last seen. 0 in a step that 0.2.0 took."""
    goal: dict[str, int] | None = None
    """The approved partition of a step in place that has rounds left."""
    vacated: tuple[str, ...] = ()
    """The components in which scaling has left a step in place no replica of the candidate."""

    @property
    def has_traffic(self) -> bool:
        """Return whether any request reaches the candidate."""
        return bool(self.header or self.traffic_percent)

    @property
    def traffic_percent(self) -> int:
        """Return the candidate's percentage of traffic, with or without a route."""
        return self.weight or self.split or 0

    def replicas_for_traffic(self, count: int) -> int:
        """Return how many of `count` replicas the candidate needs for its traffic, rounded up."""
        return -(-count * self.traffic_percent // 100)


@dataclass(frozen=True)
class Routed:
    """The route and the pools that are published for a workload."""

    terms: Object | None = None
    """The published route's configuration, a `Gateway` as JSON. None while there is no route."""
    stage: Literal["beside", "alone", "leaving"] = "alone"
    """`beside` while the user's route that it replaces still exists, `leaving` once it is being removed."""
    pools: tuple[Pool, ...] = ()
    retiring: tuple[Pool, ...] = ()
    """Pools that no route references any more. Their prune protection is off, and they are removed next."""
    removed: tuple[Pool, ...] = ()
    """Pools that are no longer published, but whose endpoint pickers still are."""
    replaced: tuple[str, ...] = ()
    """At the stage `beside`, the user's routes that were taken over before another was added."""
    services: tuple[FollowedService, ...] = ()
    """The Services whose selectors follow the rollout. A controller's Service outlasts any route."""
    adoptedLabel: dict[str, str] | None = None  # noqa: N815
    """The controller's label of the adopted pods, read from the cluster. It stands in for `adopt`."""

    def has_replaced(self, name: str) -> bool:
        """Return whether a generated route has taken over from the user's route of this name."""
        routes = self.route.routes if self.route is not None else ()
        return name in self.replaced or (
            self.stage == "alone" and any(route.replaces == name for route in routes)
        )

    @property
    def awaits_pool_switch(self) -> bool:
        """Return whether the route still uses stable's pool of another strategy."""
        return bool(self.pools) and self.pools[0].differs_by_strategy(self.pools[-1])

    @cached_property
    def gated_route(self) -> Gateway | None:
        """Return the part of the route configuration whose change may move traffic."""
        return self.route.gated if self.route is not None else None

    @property
    def known_pools(self) -> tuple[Pool, ...]:
        """Return the pools at every stage."""
        return (*self.pools, *self.retiring, *self.removed)

    def uses_picker_of(self, pool: Pool) -> bool:
        """Return whether a pool's endpoint picker is a copy of the published route's template."""
        return self.route is not None and self.route.picker == pool.picker

    @property
    def has_idle_pickers(self) -> bool:
        """Return whether an endpoint picker is published that no route needs."""
        return any(pool.picker_template for pool in (*self.retiring, *self.removed))

    @cached_property
    def route(self) -> Gateway | None:
        """Return the parsed route configuration, or None while there is no route."""
        return Gateway.from_json(self.terms) if self.terms is not None else None


@dataclass(frozen=True, slots=True)
class Graph:
    """The workload object of one revision, under the parallel strategy (`NewGraph`).

    Despite the name, it can be a ModelServing as well as a DynamoGraphDeployment.
    """

    name: str
    revision: str
    replicas: dict[str, int] | None = None
    """The published replicas by component. None outside a rollout, when the source's counts apply."""
    stage: Literal["named", "serving", "leaving"] = "serving"
    """`named` is not published yet. `leaving` has lost its prune protection and is about to be removed."""
    restart: Json = None
    """The source's restart request when the graph was created. It does not apply to this graph."""
    workers: str = ""
    """For a router-only graph, the name of the graph whose workers it uses. Otherwise empty."""
    holds: tuple[str, ...] = ()
    """The components of a router-only graph. Like `workers`, it is fixed before the graph is published."""
    contracts: tuple[Contract, ...] = ()
    """The router-worker contracts that were declared while the source contained this revision."""
    released: tuple[str, ...] = ()
    """The components whose replica counts are omitted because a scaling adapter owns them."""
    keepsCount: bool = False  # noqa: N815
    """Whether the accepted count stays published on this object, because no autoscaler owns it yet."""
    isCapped: bool = False  # noqa: N815
    """Whether `replicas` is also its autoscaler's maximum, because the steps need the room."""
    omittedLabels: tuple[str, ...] = ()  # noqa: N815
    """The labels that its pod templates are published without, so that the controller sets them.

    It is fixed before the graph is published, because a change would restart its pods.
    """
    standsFor: str = ""  # noqa: N815
    """The workload, as `namespace/name`, if its pod templates refer to it by name.

    They are published with this graph's name instead. Like `omittedLabels`, it is fixed beforehand.
    """
    stableKeepsPods: bool = False  # noqa: N815
    """Whether the pods that it replaces may ignore a scale-down, and so stop only with their object."""
    stopsStable: bool = False  # noqa: N815
    """Whether stable stops entirely to make room for this graph (`capacity.downtime`)."""
    serves: str = ""
    """The workload's name, if its pods have that as `SERVES_LABEL`. Like `omittedLabels`, it is fixed."""
    podSelector: dict[str, str] | None = None  # noqa: N815
    """For an adopted object whose selector also matches later revisions: the labels of its pods alone.

    They are read from the cluster. None until then, and while it replaces its pods.
    """
    liveCount: int | None = None  # noqa: N815
    """For an autoscaled candidate beside such an object: its replicas in the cluster."""


@dataclass(frozen=True, slots=True)
class Rejected:
    """A revision that is not offered again until another one is, or the user runs `gate retry`."""

    revision: str
    digest: str
    attempt: int
    step: str | None
    why: Literal["declined", "aborted", "failed"]
    said: str = ""
    """The failed check and its measurements."""
    unhealthy: str = ""
    """How the candidate's pods failed, if that was the reason rather than a check."""


@dataclass(frozen=True, slots=True)
class Held:
    """The target of a `rollback` command, which overrides the source. `started_rollback` says how long."""

    revision: str
    insteadOf: str  # noqa: N815  # a key of the rollout file
    """The digest of the source's revision when the command ran; empty until a pass has read the source."""
    temporary: bool = False
    """Whether that revision follows the rollback, unless a veto holds it."""


@dataclass(frozen=True, slots=True)
class Origin:
    """The source change that last asked for a revision. It relates revisions across pipelines."""

    revision: str
    commit: str = ""
    """The commit that made the change; empty if it is unknown."""
    head: str = ""
    """The source's head when the revision was offered or queued; empty before that."""


@dataclass(frozen=True, slots=True)
class Baseline:
    """A revision that was imported from the history of the workload's own controller."""

    revision: str
    source: str
    """The name of the ControllerRevision that it was imported from."""
    uid: str
    """The UID of that ControllerRevision's owner."""


@dataclass(frozen=True, slots=True)
class Withdraw:
    """The deletion of a workload that was removed from the source.

    The stages `delete` and `unprotected` wait for the gates of those names. At `remove` the folder is
    deleted. `release` also ends with the folder's deletion, but the object stays, as a pass-through object.
    """

    stage: Literal["delete", "unprotected", "remove", "release"]
    since: str
    unlisted: bool = False
    """Whether the kustomization omits a released object, so that Argo CD stops marking it as the folder's."""


@dataclass(frozen=True, slots=True)
class Since:
    """The clocks of a rollout, as RFC 3339 times in UTC. Git commit dates are never used."""

    changed: str
    """The service's last commit of any kind for this workload."""
    proven: str | None = None
    """The start of the current step's soak."""
    drain: str | None = None
    """The start of the current wait for requests to drain, or for stable to recover in a rollback."""
    progress: str | None = None
    """When the rollout last moved. The progress deadline counts from here."""
    traffic: str | None = None
    """When the route or the router policy last changed."""
    paused: str | None = None
    """The start of the soak's current pause."""
    pausedSeconds: int = 0  # noqa: N815  # a key of the rollout file
    """The total length of the soak's earlier pauses."""
    pauses: int = 0
    unsynced: str | None = None
    """When a drain outlasted its deadline because the live route was not the published one."""
    began: str | None = None
    """When a rollout under `maxSurge` took its first step. Until then, stable had its usual load."""
    clearSeconds: int = 0  # noqa: N815
    """How long an `Auto` soak had run when all its checks were clear, which ended it."""
    idle: str | None = None
    """When the cluster showed stable's last replicas without traffic. `retireDelay` counts from here."""

    @property
    def last_progress(self) -> str:
        return self.progress or self.changed

    def without_observation(self) -> Since:
        """Drop the clocks that only an observed rollout needs."""
        return Since(self.changed, self.proven, self.drain, unsynced=self.unsynced, began=self.began)


@dataclass(frozen=True, slots=True)
class Crash:
    """How a container last failed, or why its pod was evicted."""

    container: str
    exitCode: int  # noqa: N815
    reason: str = ""
    failedProbe: str = ""  # noqa: N815
    """`startup` or `liveness`, if the kubelet has killed the container for failing that probe."""
    detail: str = ""
    """The kubelet's message. It has the container's own text only if the settings allow that."""

    @property
    def is_eviction(self) -> bool:
        return self.reason == "Evicted"

    def __str__(self) -> str:
        if self.is_eviction:
            outcome = "was evicted"
        elif self.failedProbe:
            outcome = f"was killed for failing its {self.failedProbe} probe"
        elif self.reason == "Completed":
            outcome = "stopped without an error, as it does when a startup or liveness probe fails"
        else:
            outcome = f"exited with code {self.exitCode}{f' ({self.reason})' if self.reason else ''}"
        subject = f"container {self.container}" if self.container else "pod"
        return f"{subject} {outcome}{f': {self.detail}' if self.detail else ''}"


@dataclass(frozen=True, slots=True)
class WatchedPod:
    """A pod of the candidate that was seen starting, and the fate of the pods that it has replaced."""

    component: str
    name: str
    uid: str
    created: str
    replacements: int = 0
    """How many pods before it were replaced without being seen Ready."""
    crash: Crash | None = None
    """The last crash that was seen in any of them."""


@dataclass(frozen=True, slots=True)
class Health:
    """The candidate's health history in this attempt, which cannot be read from its pods later."""

    notServingSince: str | None = None  # noqa: N815
    """Set while replicas are starting or failing; the candidate's progress deadline counts from here."""
    unobservedSince: str | None = None  # noqa: N815
    """Set if meanwhile the cluster is unreadable or lacks the output; that time is given back afterwards."""
    readyPods: int = 0  # noqa: N815
    readyAt: str = ""  # noqa: N815
    """When the newest of `readyPods` became Ready, by the cluster's clock."""
    interruptions: tuple[str, ...] = ()
    """The recent times at which it lost a ready pod."""
    loweredFrom: int = 0  # noqa: N815
    """The traffic weight that it had at this step before it lost replicas."""
    watched: tuple[WatchedPod, ...] = ()
    """While it does not serve: at most one pod for each component."""
    waitingSince: str | None = None  # noqa: N815
    """Set while only room for its pods is missing. The progress deadline starts anew afterwards."""
    nodes: tuple[str, ...] = ()
    """The node of each pod. If a pod disappears, its node's state shows whether it was drained."""
    disruptedAt: str = ""  # noqa: N815
    """The last `PodHealth.disrupted_at` or loss of a node, so that one eviction excuses one loss."""
    blockedSince: str | None = None  # noqa: N815
    """When a pod was first seen with an error that keeps it from starting, and that will not go away."""
    firstSoak: str | None = None  # noqa: N815
    """When it first served a step. Its failed requests are added up from here."""
    failedCheck: bool = False  # noqa: N815
    """Whether a metric check has failed without a rollback. Every later round then soaks."""
    unjudgedSince: str | None = None  # noqa: N815
    """Set while a metric check lacks data after its soak."""


@dataclass(frozen=True, slots=True)
class Identity:
    """The workload's kind, and its UID if a cluster is observed."""

    kind: str
    uid: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class State:
    """The `state` section of the rollout file. Only the service writes it, and the seal covers it.

    The fields are written in this order, apart from `inherited`. An empty one is omitted.
    """

    seq: int
    """The sequence number of the commit that wrote this state. It is never reused."""
    workload: Identity
    accepted: Accepted
    stable: str
    candidate: str | None = None
    """The revision that has published replicas next to stable."""
    offered: str | None = None
    """The revision that the rollout is heading for."""
    attempt: int = 0
    """Rises whenever a revision is offered or abandoned. An approval is valid for one attempt only."""
    published: Published = Published()
    rejected: Rejected | None = None
    held: Held | None = None
    """Set while a `rollback` command overrides the source's revision."""
    withdraw: Withdraw | None = None
    """Set while the workload is being deleted."""
    routed: Routed | None = None
    graphs: tuple[Graph, ...] = ()
    """The objects of stable and the candidate. Empty if the workload is one object under its own name."""
    routerPolicy: RouterPolicy | None = None  # noqa: N815  # a key of the rollout file
    """The last router policy version. It is kept when routers become unmanaged: versions must only grow."""
    bindings: Bindings | None = None
    """The content of that router policy."""
    since: Since
    health: Health | None = None
    baselines: tuple[Baseline, ...] = ()
    stables: tuple[str, ...] = ()
    """Former stable revisions, newest first. Those in the rollback window need only one gate."""
    turns: int = 0
    """How often a release up to 0.6.0 reordered stable's roles. That order stays until stable changes."""
    released: tuple[str, ...] = ()
    """Like `Graph.released`, for a workload that is one object under its own name."""
    orphans: dict[str, Object] = field(default_factory=dict)
    """The objects that the next gate removes, by name: unapproved ones, and those stopped without proof."""
    controller: str | None = None
    """The controller profile that the running rollout was planned for."""
    verdicts: tuple[CheckVerdict, ...] = ()
    """The results of external checks in this attempt."""
    resumed: int | None = None
    """The attempt that follows a rollback which `resume` ended before the cluster had finished it."""
    inventory: tuple[str, ...] = ()
    """The objects that the service has published for this workload, as kind/name."""
    renderer: int = RENDERER
    installation: str
    unparked: bool = False
    """Whether the policy's `parking` is postponed, because the partition would do harm now."""
    autoscaling: Autoscaling | None = None
    """Set while a parallel rollout sizes its objects through autoscalers."""
    immediate: int | None = None
    """The attempt of an immediate rollback. Its gates pass at their deadlines, like those of an abort."""
    promoted: Promotion | None = None
    stableAnswers: tuple[StableAnswers, ...] = field(default=(), kw_only=True)  # noqa: N815
    """Stable's answers to the probes, if it stops before the candidate starts."""
    quietSteps: tuple[QuietStep, ...] = field(default=(), kw_only=True)  # noqa: N815
    """The steps that passed on low traffic. They are kept once their revision is stable."""
    loadTests: tuple[LoadTest, ...] = field(default=(), kw_only=True)  # noqa: N815
    undecided: tuple[CheckVerdict, ...] = ()
    """Why probes have reached no verdict yet."""
    approvedOnce: RolloutApproval | None = None  # noqa: N815  # a key of the rollout file
    superseded: int | None = None
    """The attempt in which the candidate leaves only because the source has a newer revision."""
    rewound: int | None = None
    """The attempt that needs a merge or `promote`: see `ApprovalLoss`."""
    changedVectors: int | None = None  # noqa: N815
    """The attempt in which a person was asked to accept vectors that are not comparable with stable's."""
    inconclusive: tuple[InconclusiveCheck, ...] = ()
    """The checks that are left to a person. They outlast a postponement."""
    formerSizes: bool = False  # noqa: N815
    """Whether the rollout began under a release for which `maxSurge: 0` could still surge."""
    postponed: Postponement | None = None
    deadlines: dict[str, int] = field(default_factory=dict)
    """The seconds of the timeouts `progress` and `rollback`, where startup probes extend them."""
    origin: Origin | None = None
    """None if the offered revision's record says the same. While a candidate leaves: its successor."""
    planned: dict[str, dict[str, PlannedCount]] = field(default_factory=dict)
    """The components that a Dynamo planner scales, by the name of their object."""
    kept: tuple[KeptField, ...] = ()
    forced: int | None = None
    """The attempt in which `abort --force` lets a candidate behind a Service stop without a drain."""
    selectedAlone: int | None = None  # noqa: N815
    """The attempt that withdraws a candidate which a Service was published to select alone."""
    affectsClients: str | None = None  # noqa: N815
    """The last offered revision, if it may break clients. Only a person starts it, and so accepts that."""
    waking: int | None = None
    """The attempt that scales up from zero replicas, and leaves stable there."""
    brokenStable: bool = False  # noqa: N815
    """Whether stable was last seen unable to start, so that a downtime can break no client."""
    earlyTraffic: dict[str, int] = field(default_factory=dict)  # noqa: N815
    """By probe, the attempt in which its first sound answers may end a downtime, until it has passed."""
    queued: tuple[Origin, ...] = ()
    """The source's pending revisions besides the offered one, oldest first. Only with `after`."""
    lostStable: bool = False  # noqa: N815
    """Whether stable has no ready replica and will get none, so that no step has anything to protect."""
    hungStable: dict[str, int] = field(default_factory=dict)  # noqa: N815
    """Stable's unready replicas that its controller takes for ready, if they limit the due gate."""
    vetoes: tuple[Veto, ...] = ()
    """The changes that people have aborted or rolled back, oldest first."""
    failures: tuple[Veto, ...] = ()
    """The changes that were rolled back automatically, and that the source has moved on from."""
    vetoedOffer: VetoedOffer | None = None  # noqa: N815
    """Set while a veto, here or in another pipeline, lets only a person start the offered revision."""
    unplacedStable: dict[str, int] = field(default_factory=dict)  # noqa: N815
    """In a return in place: stable's replicas without room, by which `maxUnavailable` is raised."""
    inherited: Inherited = NOTHING_INHERITED

    def veto_of(self, revision: str | None) -> Veto | None:
        return next((veto for veto in self.vetoes if veto.revision == revision and not veto.completed), None)

    @property
    def running_or_offered(self) -> str | None:
        """Return the revision that an abort stops: the one with pods, or else the one that would get them."""
        return self.candidate or self.offered or (self.postponed.revision if self.postponed else None)

    @property
    def has_rollout_to_stop(self) -> bool:
        return self.offered is not None or self.is_superseded or self.is_postponed

    @property
    def has_failed_check(self) -> bool:
        """Return whether a check has failed in this attempt, and has not ended it."""
        has_failed = any(not verdict.passed for verdict in self.verdicts if verdict.attempt == self.attempt)
        return has_failed or (self.health is not None and self.health.failedCheck)

    @property
    def is_waking(self) -> bool:
        return self.waking == self.attempt

    @property
    def phase(self) -> RolloutPhase:
        return RolloutPhase.of(self.candidate, self.offered)

    @property
    def abort(self) -> Abort:
        return read_abort(self)

    @property
    def is_draining(self) -> bool:
        """Return whether pods are kept for their requests. In an abort, that includes the wait for stable."""
        return self.abort.since is not None

    @property
    def approvals(self) -> Approvals:
        """Return the approvals, except that of the last gate, which `PlanBuilder.approvals` adds."""
        return Approvals(self)

    @property
    def limits(self) -> TimeLimits:
        written = self.accepted.parsed_policy.timeouts
        return TimeLimits(
            drain=timedelta(seconds=written.drain),
            settle=timedelta(seconds=written.settle),
            progress=timedelta(seconds=written.progress),
            rollback=timedelta(seconds=written.rollback),
            load=timedelta(seconds=self.deadlines.get("progress", written.progress)),
            reload=timedelta(seconds=self.deadlines.get("rollback", written.rollback)),
        )

    @property
    def timeouts(self) -> Timeouts:
        """Return the policy's timeouts for a wait in which pods start. Decisions read `limits`."""
        timeouts = self.accepted.parsed_policy.timeouts
        progress = self.deadlines.get("progress", timeouts.progress)
        return copy.replace(
            timeouts, progress=progress, rollback=self.deadlines.get("rollback", timeouts.rollback)
        )

    @property
    def waiting_since(self) -> str | None:
        """Return since when the candidate has lacked nothing but room, or None if it does not wait."""
        return self.health.waitingSince if self.health is not None else None

    @property
    def current_quiet_steps(self) -> tuple[QuietStep, ...]:
        return tuple(step for step in self.quietSteps if step.attempt == self.attempt)

    @property
    def test_requests(self) -> int:
        """Return the size of the load test that the candidate has passed in this attempt, or 0."""
        key = (self.candidate, self.attempt)
        return max(
            (test.passed for test in self.loadTests if (test.revision, test.attempt) == key), default=0
        )

    @property
    def is_postponed(self) -> bool:
        """Return whether pods were withdrawn for lack of room or a verdict, and have not returned yet."""
        return self.postponed is not None and self.postponed.queuedAt is not None

    @property
    def is_unjudged(self) -> bool:
        """Return whether the rollout is postponed for lack of a verdict."""
        return self.postponed is not None and self.postponed.unjudged and self.is_postponed

    @property
    def lacks_room(self) -> bool:
        return self.is_postponed or self.waiting_since is not None

    @property
    def has_former_sizes(self) -> bool:
        """Return whether `formerSizes` has an effect."""
        is_running = self.phase is not RolloutPhase.IDLE
        return self.formerSizes and is_running and self.accepted.parsed_policy.capacity.forbids_surge

    @property
    def is_superseded(self) -> bool:
        """Return whether the candidate's traffic waits for stable without a deadline, as nothing failed."""
        return self.abort.waits_without_deadline

    @property
    def stops_stable_first(self) -> bool:
        """Return whether the two revisions never run together, so that the rollout has downtime."""
        graph = self.graph(self.candidate or self.offered)
        return graph is not None and graph.stopsStable

    @property
    def runs_without_stable(self) -> bool:
        """Return whether stable's workers are stopped, parked or lost while the new revision starts."""
        return self.stops_stable_first or self.is_waking or self.lostStable

    @property
    def must_not_wait(self) -> bool:
        """Return whether nothing serves until the new revision does, so that only `complete` may wait."""
        return self.runs_without_stable and (self.candidate is not None or self.is_down)

    @property
    def is_down(self) -> bool:
        """Return whether stable serves nothing, although no rollout has stopped it."""
        return self.is_waking or self.lostStable or self.brokenStable

    @property
    def is_replacing_load(self) -> bool:
        """Return whether a newer revision is offered while a candidate of its own object keeps starting."""
        return self.phase is RolloutPhase.REPLACING and len(self.graphs) > 1

    @property
    def needs_take_over(self) -> bool:
        """Whether the policy has a derived route that is not published yet. Only a merge publishes it."""
        return self.accepted.is_derived("route") and (self.routed is None or self.routed.route is None)

    @property
    def needs_rename(self) -> bool:
        """Whether the offered revision would retire the workload's own name, without `renames`."""
        policy, stable = self.accepted.parsed_policy, self.graph(self.stable)
        if policy.renames or not is_parallel(policy.strategy) or policy.strategy is Strategy.RECREATE:
            return False
        is_waiting = self.offered is not None and self.candidate is None
        return is_waiting and stable is not None and workload_stem(stable.name) is None

    @property
    def is_replacing_rollback(self) -> bool:
        """Return whether that candidate is a former stable revision."""
        return self.is_replacing_load and self.candidate in self.stables

    @property
    def runs_candidate(self) -> bool:
        """Return whether a candidate is published that can still become stable."""
        return self.phase is RolloutPhase.ROLLING_OUT or self.is_replacing_load

    @property
    def is_in_downtime(self) -> bool:
        """Return whether stable has no pods, and the candidate no traffic yet."""
        return self.runs_without_stable and self.runs_candidate and not self.published.has_traffic

    @property
    def is_declined(self) -> bool:
        """Return whether the offered revision is rejected, as opposed to one that waits behind it."""
        return self.rejected is not None and self.rejected.revision == self.offered

    @property
    def _has_recorded_abort(self) -> bool:
        """Return whether a command has rejected the candidate, and left the abort to the next pass."""
        rejected = self.rejected
        if rejected is None or rejected.why == "declined":
            return False
        return (rejected.revision, rejected.attempt) == (self.offered, self.attempt)

    @property
    def needs_new_approval(self) -> bool:
        return self.approvals.loss_before_end is not None

    @property
    def rollout_approval(self) -> RolloutApproval:
        """Return the approval that the steps with `gate: Once` need now."""
        return RolloutApproval(self.attempt, self.offered or "", self.accepted.policy_digest)

    @property
    def cleans_up_at_deadline(self) -> bool:
        """Return whether a Parallel rollout or its abort is running, and `cleanup: Deadline` applies.

        It needs a route. Without one, only a merge confirms that the new pods serve, and an object that a
        late sync leaves behind would keep getting traffic.
        """
        if self.candidate is None or not self.graphs or self.routed is None or self.routed.route is None:
            return False
        policy = self.accepted.parsed_policy
        return policy.cleanup is Cleanup.DEADLINE and policy.proof is Proof.MANUAL

    @property
    def is_parked(self) -> bool:
        """Return whether the output holds every replica behind a partition of 100%."""
        return self.candidate is None and self.accepted.parsed_policy.parking and not self.unparked

    @property
    def has_route(self) -> bool:
        """Return whether a generated route is published. `routed` outlasts it, until its pools are gone."""
        return self.routed is not None and self.routed.terms is not None

    @property
    def has_service_route(self) -> bool:
        """Return whether the published route consists of Services."""
        return self.routed is not None and self.routed.route is not None and bool(self.routed.route.services)

    @property
    def followed_services(self) -> tuple[FollowedService, ...]:
        return self.routed.services if self.routed is not None else ()

    def has_own_ports(self, service: str) -> bool:
        """Return whether stable and its successor need different target ports in a Service."""
        ports = {
            kept.revision: kept.value
            for kept in self.kept
            if (kept.kind, kept.name, kept.field) == ("Service", service, "ports") and kept.excludes_others
        }
        return ports.get(self.stable) != ports.get(self.candidate or self.offered or self.stable)

    @property
    def can_select_both(self) -> bool:
        """Return whether all Services that are the route can select both revisions."""
        route = self.accepted.parsed_policy.gateway
        named = route.services if route is not None else ()
        return all(service.both for service in self.followed_services if service.name in named)

    @property
    def selects_candidate(self) -> bool:
        """Return whether a Service route sends the candidate any request."""
        return self.published.traffic_percent > (0 if self.can_select_both else SWITCH_WEIGHT)

    @property
    def draining_revision(self) -> str:
        """Return the revision whose pods the gate `drained` removes."""
        has_lost_traffic = self.phase.abandons_candidate or self.published.traffic_percent < 100
        is_candidate = self.phase is RolloutPhase.ROLLING_BACK or (self.is_draining and has_lost_traffic)
        return self.candidate if is_candidate and self.candidate else self.stable

    @property
    def has_deadlines(self) -> bool:
        """Return whether the next gate may pass at a deadline, without a merge or a proof."""
        is_immediate = self.approvals.is_immediate and self.published.traffic_percent < 100
        return (self.is_draining and not self.is_superseded) or is_immediate

    @property
    def partition(self) -> Thresholds | None:
        """Return the published partition, or None if no candidate is published."""
        return decode_partition(self.published.partition)

    @property
    def strategy(self) -> Strategy | None:
        """Return the accepted policy's strategy, or None for the kind's default."""
        name = self.accepted.policy.get("strategy")
        return Strategy(text(name)) if name is not None else None

    def is_autoscaled(self, component: str) -> bool:
        """Return whether the running rollout sizes a component through an autoscaler of the user's."""
        return self.autoscaling is not None and component in self.autoscaling.components

    def graph(self, revision: str | None) -> Graph | None:
        """Return a revision's own object, or None if it has none."""
        return next((graph for graph in self.graphs if graph.revision == revision), None)

    @property
    def shares_object(self) -> bool:
        """Return whether two revisions take turns in one object, as under Recreate."""
        return len({graph.name for graph in self.graphs}) < len(self.graphs)

    def published_graphs(self, name: str) -> list[Graph]:
        """Return the published objects: one under the workload's `name`, or one for each revision."""
        graphs = [graph for graph in self.graphs if graph.stage != "named"]
        if len(graphs) == 2 and graphs[0].name == graphs[1].name:
            stable, candidate = sorted(graphs, key=lambda graph: graph.revision != self.stable)
            runs_candidate = candidate.stage == "serving" and not any((stable.replicas or {}).values())
            return [candidate if runs_candidate else replace(stable, stage="serving")]
        return graphs or [Graph(name, self.stable, released=self.released)]

    @property
    def lowest_partition(self) -> Thresholds | None:
        """Return the lowest partition that this rollout has published."""
        return decode_partition(self.published.lowest)


@dataclass(frozen=True, slots=True)
class RolloutFile:
    """One version of `rollout.yaml`."""

    key: WorkloadKey
    fence: Fence
    approved: Approval | None
    state: State
    seal: str
    files: Mapping[str, bytes] = field(default_factory=dict, compare=False)
    """The folder's files at this version, by path relative to the folder."""
