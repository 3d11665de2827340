"""Facts about the cluster, and observations of them.

A fact is a condition that a rollout transition depends on, such as "the candidate serves requests". Its
answer is yes, no or unknown, and only yes counts as proof. With `proof: Cluster` in the policy, the service
observes facts. With `proof: Manual`, a user confirms them by merging a gate. `REQUIRED_FACTS` lists the facts
of each transition.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import IntEnum, StrEnum

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.state.autoscaling import LiveScale
from gitops_rollout.planner.state.emergency_stop import EmergencyStop
from gitops_rollout.planner.state.inconclusive import Inconclusive
from gitops_rollout.planner.state.load_test_record import LoadTest
from gitops_rollout.planner.state.model import Crash
from gitops_rollout.planner.state.planned_counts import LiveCount
from gitops_rollout.planner.state.room import Shortage


class Answer(StrEnum):
    """Whether a fact holds."""

    YES = "yes"
    NO = "no"
    UNKNOWN = "unknown"


class FactType(StrEnum):
    """The types of fact."""

    LIVE = "Live"
    """The cluster has applied every published object of the workload, and holds no other object of it."""
    ROUTABLE = "Routable"
    """Every published replica of the revision serves requests.

    Being Ready is not enough: a Dynamo frontend can be Ready before it finds its workers.
    """
    ACCEPTED = "Accepted"
    """Every parent Gateway reports Accepted and ResolvedRefs for the current generation of the route and its
    pools.
    """
    UNCONTESTED = "Uncontested"
    """No other route, except the one being replaced, serves the requests that a new route matches."""
    DRAINED = "Drained"
    """The replicas that are about to be removed from the revision have no request in flight."""
    UPDATED = "Updated"
    """The updated, available, live and desired replica counts are equal, and all replicas run the
    revision.
    """
    REGISTERED = "Registered"
    """Every published worker of the revision is known to its routers and responds to them.

    The routers may still be waiting for their policy, and serve no requests until they have it.
    """
    ACKNOWLEDGED = "Acknowledged"
    """Every router that a pool currently selects has accepted this router policy version since it last
    started.
    """
    GONE = "Gone"
    """No pod that belongs only to this revision is left. A terminating pod still counts."""
    KEPT = "RolloutFieldKept"
    """The live CRD has `spec.rollout` and the object's status reflects it, so the API server did not prune
    it.
    """
    OWNED = "Owned"
    """Another field manager, such as an autoscaler, owns the replica counts that the output is
    about to omit.
    """
    PASSED = "Passed"
    """A metric check of the current step was within its limits for the whole soak."""
    VERDICT = "Verdict"
    """An external check has passed in this attempt. It is reported, never observed."""


@dataclass(frozen=True, slots=True, order=True)
class Fact:
    """A condition that can be observed or confirmed."""

    type: FactType
    subject: str = ""
    """A revision, a router policy version or a check name. Empty if the fact is about the whole workload."""

    def __str__(self) -> str:
        return f"{self.type} {self.subject}".rstrip()


@dataclass(frozen=True, slots=True)
class Sample:
    """Both revisions' answers to one of the probe's built-in questions, as text that is safe to publish."""

    question: str
    stable: str
    """Empty if stable was not asked, or if its answer was not recorded."""
    candidate: str
    distance: float | None = None

    def __str__(self) -> str:
        stable = f"stable: {self.stable}; " if self.stable else ""
        distance = "" if self.distance is None else f" (distance {self.distance:.2f})"
        return f"{self.question} {stable}candidate: {self.candidate}{distance}"


@dataclass(frozen=True, slots=True)
class Distance:
    """How far a model's answers are from stable's, after short and after long prompts."""

    model: str
    short: float | None
    long: float | None
    limit: float
    by_text: bool = False
    """Whether texts were compared, for lack of token probabilities."""


@dataclass(frozen=True, slots=True)
class Finding:
    """The answer to a fact, with the details to show to the user."""

    answer: Answer
    description: str = ""
    """A description of the observation."""
    since: str = ""
    """When the condition began, in RFC 3339, or "" if unknown."""
    inspect_command: str = ""
    """A command that shows the condition."""
    fix_command: str = ""
    """A command that removes the obstacle, for when it does not go by itself."""
    is_measuring: bool = field(default=False, compare=False)
    """Whether an undecided check only needs more time. Otherwise it lacks data, or access to the pods."""
    has_timed_out: bool = field(default=False, compare=False)
    """Whether an undecided metric check has had all the time that it gets, while Prometheus worked."""
    has_arrivals: bool = False
    """Whether new requests are seen to reach a draining revision. No deadline may then end its drain."""
    is_deferred: bool = field(default=False, kw_only=True)
    """Whether a drain's queries were left for later, so that a stop need not wait. It does not end now."""
    fails_most_requests: bool = False
    """Whether a check shows that the candidate fails over half of its requests."""
    lacks_requests: bool = False
    """Whether a metric check has too few requests for a full verdict, through no fault of the candidate."""
    is_clear: bool = field(default=False, kw_only=True)
    """Whether a metric check has enough evidence to pass before the end of an `Auto` soak."""
    load_test: LoadTest | None = field(default=None, kw_only=True)
    """The load test that a probe has run."""
    requests: int = field(default=0, compare=False)
    """The requests on which such a check, or a probe, has passed."""
    samples: tuple[str, ...] = ()
    """Both revisions' answers to some of the probe's built-in questions, as lines of plain text."""
    vectors_changed: bool = False
    """Whether the probe found the candidate's embeddings not comparable with stable's."""
    answers_changed: bool = field(default=False, kw_only=True)
    """Whether the probe found the candidate's answers unlike stable's, and nobody has approved that."""
    missing_metric: str = field(default="", kw_only=True)
    """The metric for lack of which a check has no data."""
    match_labels: tuple[tuple[str, str], ...] = field(default=(), kw_only=True)
    """The labels that were added to a metric check's queries."""
    answers: tuple[Sample, ...] = field(default=(), kw_only=True, compare=False)
    """The probe's samples as data. Unless `samples` is given, it is made from them."""
    distances: tuple[Distance, ...] = field(default=(), kw_only=True, compare=False)
    is_broken: bool = field(default=False, kw_only=True, compare=False)
    """Whether an undecided probe would have failed the candidate, if a stable had done better."""
    fails_on_logprobs: bool = field(default=False, kw_only=True, compare=False)
    """Whether the probe is undecided because a request for log-probabilities has ended the engine."""
    uncompared: tuple[tuple[str, str], ...] = field(default=(), kw_only=True, compare=False)
    """Stable's models whose answers the probe has not compared, each with the reason."""
    left_out: tuple[tuple[str, str], ...] = field(default=(), kw_only=True, compare=False)
    """The probe's tests that could not fire, each with the reason. Unlike `untested`, they need no merge."""
    is_forbidden: bool = field(default=False, kw_only=True, compare=False)
    """Whether the answer is unknown because the account lacks a permission."""
    is_outage: bool = field(default=False, kw_only=True, compare=False)
    """Whether a metric check is undecided because Prometheus does not answer."""
    inconclusive: Inconclusive | None = field(default=None, kw_only=True)
    """Set if more time will not decide a check."""
    untested: str = field(default="", kw_only=True, compare=False)
    """The part that a passed probe has left out, and why."""

    def with_uncompared(self, model: str, reason: str) -> Finding:
        return replace(self, uncompared=(*self.uncompared, (model, reason)))

    def __post_init__(self) -> None:
        if self.answers and not self.samples:
            object.__setattr__(self, "samples", tuple(map(str, self.answers)))

    def __str__(self) -> str:
        since = f", since {self.since}" if self.since else ""
        return f"{self.description}{since}"


@dataclass(frozen=True, slots=True)
class Restarts:
    """The restarts of one container, with the reason and time of its last exit where they are known."""

    pod: str
    container: str
    count: int
    reason: str = ""
    last_exit_at: str = ""
    exit_code: int = 0
    crash: Crash | None = None
    """The last exit, with its cause."""


@dataclass(frozen=True, slots=True)
class StartingPod:
    """A pod whose containers have started, but that is not Ready."""

    component: str
    name: str
    uid: str
    created: str
    crash: Crash | None = None
    ended_at: str = ""
    """When it failed, if it has since been deleted or will not run again."""
    quick_exits: int = 0
    """How often the container of `crash` has exited, if it is down after a very short run. Otherwise 0."""
    _failed_seconds: int = 0
    """How long its model server has run in tries that ended with an error of its own."""
    _tried_at: str = ""
    """When the last of those tries began."""


@dataclass(frozen=True, slots=True)
class StartError:
    """Why a pod's containers cannot be created, in the words of the kubelet or the scheduler."""

    reason: str
    message: str
    is_definite: bool = False
    """Whether only a change helps, as with a missing image. A registry that is down may come back."""
    seen_at: str = ""
    """When an event last reported it, if the pod's status does not show whether it still holds."""

    def __str__(self) -> str:
        return f"{self.message} ({self.reason})" if self.message else self.reason


@dataclass(frozen=True, slots=True)
class ContainerOutput:
    """The last text that a failed container has written. It is never stored in Git."""

    pod: str
    container: str
    message: tuple[str, ...] = ()
    """The lines of its termination message."""
    log: tuple[str, ...] = ()
    """The last lines of its log; empty without the permission to read it."""


@dataclass(frozen=True, slots=True)
class PodHealth:
    """The status of the pods that the candidate does not share with stable."""

    ready: int = 0
    ready_at: str = ""
    """When the last of the ready pods became Ready."""
    restarts: tuple[Restarts, ...] = ()
    starting: tuple[StartingPod, ...] = ()
    """Oldest first. A terminating pod is listed only if it has crashed."""
    names: frozenset[str] = frozenset()
    ready_names: frozenset[str] = frozenset()
    nodes: tuple[str, ...] = ()
    """The node of each pod that runs or starts, sorted."""
    disrupted_at: str = ""
    """When the cluster last evicted or preempted one of the listed pods, for no fault of that pod."""
    has_lost_node: bool = False
    """Whether a pod has left one of `Health.nodes` that is now cordoned, not Ready or gone."""
    last_failure: str = ""
    """The latest crash or eviction of these pods and their predecessors, or else their last warning."""
    pending_since: str = ""
    """When the oldest pod in the phase Pending was created."""
    surge_ready_at: str = ""
    """When the last surge pod became Ready. Such pods leave by plan, so `ready` and `ready_at` omit them."""


class SyncState(IntEnum):
    """The status of Flux or Argo CD for an output folder whose latest commit is not applied yet."""

    UNKNOWN = 0
    """It reports nothing, so it may only be slow."""
    STALLED = 1
    """It is suspended, cannot read Git, or waits for a dependency or a hook."""
    REFUSED = 2
    """It has tried, and failed."""


class PodState(StrEnum):
    """The condition of a pod, as users see it."""

    READY = "ready"
    STARTING = "starting"
    FAILING = "failing"
    TERMINATING = "terminating"


@dataclass(frozen=True, slots=True)
class ObservedPod:
    """A pod of a workload, as users see it."""

    name: str
    component: str
    """Its role in a ModelServing, or its component in a graph."""
    revisions: tuple[str, ...]
    """The revisions that it serves: several if they share it, none if it matches no recorded revision."""
    state: PodState
    reason: str = ""
    """Why it is not ready, such as `CrashLoopBackOff`."""
    since: str = ""
    """Since when it has not been ready, in RFC 3339."""
    restarts: int = 0
    gpus: int = 0
    crash: Crash | None = None
    """The last exit of the container that keeps it from being ready."""
    command: str = ""
    """The `kubectl` command that shows why it is not ready: a container's log, or else the pod's events."""
    start_error: StartError | None = None
    is_surge: bool = field(default=False, kw_only=True)
    has_lost_readiness: bool = field(default=False, compare=False)


@dataclass(frozen=True, slots=True)
class Numbering:
    """The live ordinals of a workload's groups, or of one role's instances in one group."""

    name: str
    """The key of the partition that applies: `WHOLE`, or a role."""
    ordinals: tuple[int, ...]
    """In ascending order, with those that the controller is about to create."""
    first_candidate: int | None = None
    """The position in `ordinals` of the first replica that runs the candidate."""
    is_complete: bool = field(default=True, compare=False)
    """Whether each of `ordinals` has a pod that is not terminating."""

    @property
    def gaps(self) -> list[int]:
        """Return the ordinals that the replicas would have if numbered from 0, but do not."""
        return [ordinal for ordinal in range(len(self.ordinals)) if ordinal not in self.ordinals]


@dataclass(frozen=True, slots=True)
class LiveTraffic:
    """The traffic split of the route that is in the cluster."""

    weights: Mapping[str, int]
    """The percentage of each revision that has any."""
    header_revision: str = ""
    """The revision that gets the requests with the canary header, if a rule names one."""
    is_current: bool = True
    """Whether this is the published route, and no gateway reports that it still uses an older one."""
    changed_at: str = ""
    """When it was last written, by the cluster's clock; empty if unknown."""


@dataclass(frozen=True, slots=True)
class CapacityWait:
    """The pods of one revision that the scheduler, a quota or a queue has no room for."""

    pods: int
    gpus: int = 0
    """The GPUs that these pods request."""
    message: str = ""
    """The scheduler's, quota's or queue's own words."""
    since: str = ""
    """When the wait began, in RFC 3339, or "" if unknown."""
    starting_pods: int = 0
    """How many other pods of the revision are starting, and need no more room to become ready."""
    stopping_pods: int = 0
    """How many pods of the workload are terminating, and so are about to make room."""
    shortage: Shortage = Shortage.UNKNOWN
    freed_by: tuple[str, ...] = ()
    """The pipeline's other rollouts that are giving up enough GPUs for these pods."""

    @property
    def is_room_coming(self) -> bool:
        """Whether the service itself is freeing the room. No deadline runs meanwhile."""
        return bool(self.stopping_pods or self.freed_by)

    @property
    def needs_freed_room(self) -> bool:
        """Return whether stopping other pods may help: some node matches, and no new one is on its way."""
        return self.shortage not in (Shortage.NODE_COMING, Shortage.NO_MATCHING_NODE)


@dataclass(frozen=True, slots=True)
class Observation:
    """Everything that was observed about one workload. A fact that is not listed is unknown."""

    answers: Mapping[Fact, Answer] = field(default_factory=dict)
    serving_replicas: Mapping[str, Thresholds] = field(default_factory=dict)
    """The number of serving replicas by revision and component, where they could be counted.

    The key is never `WHOLE`: `ready_replicas.py` converts them to groups.
    """
    policy_version: int | None = None
    """The highest router policy version that any router reports, or None if none has responded."""
    policy_refused: bool = False
    """Whether a router rejects the current policy because it holds a different one with that version."""
    findings: Mapping[Fact, Finding] = field(default_factory=dict)
    """Explanations for the user. Decisions are based on `answers`."""
    in_flight: Mapping[str, float] = field(default_factory=dict)
    """The in-flight requests of each draining revision, where a metric counts them."""
    uid: str = ""
    """The UID of the live object, if both revisions share one object."""
    pods: PodHealth | None = None
    """None without a candidate, or when its pods cannot be listed."""
    stable_history_lost: bool = False
    """Stable is not down, but its controller might re-create a protected group on the candidate."""
    stable_changed_at: str = ""
    """During a rollback: when a pod of stable last became Ready, or now while one is not Ready."""
    desired_replicas: Mapping[str, Thresholds] = field(default_factory=dict)
    """The published replicas by revision and component; the live count where an autoscaler owns it."""
    scales: Mapping[str, LiveScale] = field(default_factory=dict)
    """The autoscaled components of a workload under the parallel strategy, where they could be read."""
    numberings: tuple[Numbering, ...] = ()
    """Empty unless both revisions share one object whose replicas have ordinals."""
    stable_recorded: bool = False
    """While parking is postponed: whether the controller has recorded the revision that runs."""
    observed_pods: tuple[ObservedPod, ...] | None = None
    """All pods of the workload; None if they were not listed."""
    read_error: str = ""
    """Why the replicas could not be counted. Only reports use it."""
    live_traffic: LiveTraffic | None = None
    """None without a route, or if the live one is missing or unreadable."""
    unapplied: frozenset[str] = frozenset()
    """The revisions whose workload objects are seen to lack their published change."""
    is_replacing: bool = False
    """Whether a change of the workload objects is not applied yet, or a replica is missing or starting."""
    unreachable: frozenset[str] = frozenset()
    """The revisions whose backend is missing, does not resolve, or has no ready endpoint picker."""
    capacity_waits: Mapping[str, CapacityWait] = field(default_factory=dict)
    """The revisions that have pods waiting for room."""
    planned_counts: Mapping[str, Mapping[str, LiveCount]] = field(default_factory=dict)
    """The components in `State.planned`, where their objects could be read."""
    planners: frozenset[str] = frozenset()
    """The components that scale those. No request needs them, and a rollout stops them at times."""
    container_output: ContainerOutput | None = None
    """From the last failed pod of the candidate, or of the revision that was rolled back."""
    route_fault: str = ""
    """Why a Service of the route leads to none of the ready pods."""
    capacity_sync: SyncState = SyncState.UNKNOWN
    """Why the workload's objects are not applied."""
    service_sync: SyncState = SyncState.UNKNOWN
    """Why a Service lacks its published selector."""
    pod_identifiers: Mapping[str, tuple[str, ...]] = field(default_factory=dict, kw_only=True)
    """By pod name, the UID, node and addresses that prove a series to be this cluster's."""
    stop_marks: tuple[EmergencyStop, ...] | None = field(default=None, kw_only=True)
    """The marks on the workload's objects; None if those were not read."""

    def request_replicas(self, revision: str) -> Thresholds:
        """Return a revision's `serving_replicas` without its planners."""
        ready = self.serving_replicas.get(revision, {})
        return {name: count for name, count in ready.items() if name not in self.planners}

    def has_ready_replica(self, revision: str | None) -> bool:
        return any(self.request_replicas(revision or "").values())

    def answer_to(self, fact: Fact) -> Answer:
        return self.answers.get(fact, Answer.UNKNOWN)

    @property
    def for_report(self) -> Observation:
        """Return the subset that reports need: answers that have a finding, the counts, pods and UID."""
        if self == EMPTY_OBSERVATION:
            return EMPTY_OBSERVATION  # shared, because a pass keeps the reports of all workloads
        counts = {revision: dict(by_component) for revision, by_component in self.serving_replicas.items()}
        answers = {fact: self.answer_to(fact) for fact in self.findings}
        return Observation(
            answers,
            counts,
            findings=self.findings,
            in_flight=self.in_flight,
            uid=self.uid,
            desired_replicas=self.desired_replicas,
            observed_pods=self.observed_pods,
            read_error=self.read_error,
            live_traffic=self.live_traffic,
            capacity_waits=self.capacity_waits,
            planners=self.planners,
            container_output=self.container_output,
            route_fault=self.route_fault,
        )

    def merged_with(self, other: Observation) -> Observation:
        """Combine two observations. This one wins where both answer the same fact."""
        mine, theirs = self.policy_version, other.policy_version
        return Observation(
            {**other.answers, **self.answers},
            {**other.serving_replicas, **self.serving_replicas},
            theirs if mine is None else mine,
            self.policy_refused or other.policy_refused,
            {**other.findings, **self.findings},
            {**other.in_flight, **self.in_flight},
            self.uid or other.uid,
            self.pods or other.pods,
            self.stable_history_lost or other.stable_history_lost,
            self.stable_changed_at or other.stable_changed_at,
            {**other.desired_replicas, **self.desired_replicas},
            {**other.scales, **self.scales},
            numberings=self.numberings or other.numberings,
            stable_recorded=self.stable_recorded or other.stable_recorded,
            observed_pods=other.observed_pods if self.observed_pods is None else self.observed_pods,
            read_error=self.read_error or other.read_error,
            live_traffic=self.live_traffic or other.live_traffic,
            unapplied=self.unapplied | other.unapplied,
            is_replacing=self.is_replacing or other.is_replacing,
            unreachable=self.unreachable | other.unreachable,
            capacity_waits={**other.capacity_waits, **self.capacity_waits},
            planned_counts={**other.planned_counts, **self.planned_counts},
            planners=self.planners | other.planners,
            container_output=self.container_output or other.container_output,
            route_fault=self.route_fault or other.route_fault,
            capacity_sync=max(self.capacity_sync, other.capacity_sync),
            service_sync=max(self.service_sync, other.service_sync),
            pod_identifiers=self.pod_identifiers or other.pod_identifiers,
            stop_marks=other.stop_marks if self.stop_marks is None else self.stop_marks,
        )

    def missing(self, facts: tuple[Fact, ...]) -> tuple[Fact, ...]:
        """Return the given facts whose answer is no or unknown."""
        return tuple(fact for fact in facts if self.answer_to(fact) is not Answer.YES)


EMPTY_OBSERVATION = Observation()
LIVE, ACCEPTED, ROLLOUT_FIELD_KEPT = Fact(FactType.LIVE), Fact(FactType.ACCEPTED), Fact(FactType.KEPT)
UNCONTESTED, OWNED = Fact(FactType.UNCONTESTED), Fact(FactType.OWNED)
