"""The facts from which `advance_abort` decides. `observe` collects them.

Each default describes a workload that has a weighted route, and whose cluster is not observed.
"""

from dataclasses import dataclass
from datetime import datetime
from fractions import Fraction

from gitops_rollout.planner.allocation.model import Allocation, Goal
from gitops_rollout.planner.state.time_limits import TimeLimits


@dataclass(frozen=True, slots=True, kw_only=True)
class StableFacts:
    needs_replicas: bool = False
    """At `RECORDED` only: whether it has too few for all traffic. In a shared object, half are enough unless
    the cause is routine, and it cannot wait for more if only one replica of the candidate is ready."""
    cannot_regrow: bool = False
    """Whether it has replicas but no room for more, and neither a route nor a cluster allows for rounds."""
    is_published_empty: bool = False
    was_down: bool = False
    """Whether the last commit had diverted its traffic to the candidate."""
    is_unbound: bool = False
    """Whether the router policy leaves it out, so that its routers serve nothing."""
    awaits_binding: bool = False
    """Whether the service will put it back into that policy."""
    is_ready: bool = False
    """Whether all of its published replicas are seen to serve."""
    is_observed: bool = False
    """Whether the cluster has applied its replicas, and shows how many are ready."""
    cannot_serve: bool = False
    """Whether it is seen to be unable to answer any request, now or after a late sync."""
    capacity: Fraction | None = None
    """The part of it that the route is seen to reach, or None if that is unknown."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CandidateFacts:
    is_needed: bool = True
    """Whether it may be answering requests, or stable has no pod at all."""
    is_short: bool = False
    """Whether it lacks ready replicas, which its share of the traffic would need."""
    blocks_return: bool = False
    """In a shared object: whether a broken replica can stop only with ready ones, and stable has as many."""
    may_be_loading: bool = False
    """In a shared object of two replicas: whether one may still load, and no cluster shows it."""
    is_bound: bool = False
    """Whether it must still be removed from the router policy, which takes a commit of its own."""
    has_late_requests: bool = False
    """Whether it may have requests without a weight: it is bound, or its weight has only just fallen."""
    capacity: Fraction | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class LiveRoute:
    """The route in the cluster."""

    is_current: bool = True
    """Whether it is the published one."""
    changed_at: datetime | None = None
    selects_stable: bool = False
    selects_candidate: bool = False
    is_sync_known: bool = False
    """For a Service: whether its sync tool tells if the last commit was applied."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DrainFacts:
    route: LiveRoute | None = None
    """None if it is not observed."""
    has_arrivals: bool = False
    """Whether the draining pods still get new requests."""
    is_deferred: bool = False
    """Whether the metrics have not been asked yet."""
    is_counted: bool = False
    """Whether metrics show how many requests the candidate has in flight."""
    are_frontends_stopping: bool = False
    """Whether the candidate's frontends are stopping, and need its workers until they are gone."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Setup:
    """The parts of the policy that matter."""

    limits: TimeLimits
    has_own_objects: bool = True
    """Whether each revision has its own object. Otherwise a partition divides a shared one."""
    is_downtime: bool = False
    """Whether stable has stopped to make room for the candidate, and no router policy must change."""
    proves_gates: bool = False
    """Whether the proof is `Cluster`."""
    extends_deadline: bool = True
    """Whether `timeouts.rollback` is left to the service."""
    is_unrouted: bool = False
    """Whether every ready pod gets requests, so that the weight only records their share."""
    selects_pods: bool = False
    """Whether the route is a Service."""
    keeps_connections: bool = False
    """Whether clients stay connected to a pod after the route has dropped it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Evidence:
    setup: Setup
    allocation: Allocation
    """Stable's `ready` has only the replicas that are known to stay, unlike the facts below."""
    goal: Goal
    moved_at: datetime
    """When the rollout last moved."""
    predates_wait: bool = False
    """Whether the current wait begins in the commit being planned, so that nothing is known about it."""
    stable: StableFacts = StableFacts()
    candidate: CandidateFacts = CandidateFacts()
    drain: DrainFacts = DrainFacts()
