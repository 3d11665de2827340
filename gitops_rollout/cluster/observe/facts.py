"""Derive the facts that a rollout waits for from a workload's live objects.

A fact is a condition such as "the route is accepted"; a `Finding` is its answer (yes, no or unknown) with an
explanation. `ClusterObserver` reads the objects; this module does no I/O. The facts hold for the commit of
the output branch whose objects were compared.

A probe here is an HTTP request that asks a Ready pod whether it can really serve.

Facts about one revision:
- ROUTABLE: all of its published replicas are serving, at least one in a step, and its pool selects some of
  them, resolves, and has a ready endpoint picker.
- UPDATED: it has exactly its full number of replicas, all serving, and no other revision runs in its object.
- REGISTERED: all of its replicas exist and its workers are serving. Its routers, the pods that pass requests
  to the workers, may still be waiting for the policy that we send them.
- GONE: no pod is left that serves only this revision.
- DRAINED: the requests sent under the previous route have had time to finish. For the components that stop
  last: no pod is left that could send them work.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property

from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.policy.gateway import MODEL_ROUTE, ROUTE_GROUPS, Gateway
from gitops_rollout.api.policy.strategy import uses_component_partitions
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.fields.replica_ownership import check_replicas_co_owned
from gitops_rollout.cluster.observe.fields.scaled_counts import with_live_counts
from gitops_rollout.cluster.observe.pod_identifiers import identify_pods
from gitops_rollout.cluster.observe.read_results import Listed, Live, Unreadable
from gitops_rollout.cluster.observe.replicas.from_pods import ReplicaCounter, is_ready, readiness_changed
from gitops_rollout.cluster.observe.replicas.live import LiveReplicas, Replica
from gitops_rollout.cluster.observe.replicas.messages import ReplicaExplainer
from gitops_rollout.cluster.observe.replicas.numbering import read_numberings
from gitops_rollout.cluster.observe.replicas.pod_health import (
    PodEvidence,
    describe_abandoned_pods,
    describe_pod,
    summarize_pods,
)
from gitops_rollout.cluster.observe.replicas.pool_endpoints import check_pools_select_pods
from gitops_rollout.cluster.observe.replicas.published import published_replica_counts
from gitops_rollout.cluster.observe.replicas.stable_history import (
    check_revision_recorded,
    check_stable_restorable,
    revision_needed_next,
)
from gitops_rollout.cluster.observe.routing.drain_timer import check_drain_time
from gitops_rollout.cluster.observe.routing.kthena_router import (
    RouterView,
    check_model_route_accepted,
    check_model_route_uncontested,
    check_pools_served,
)
from gitops_rollout.cluster.observe.routing.live_traffic import (
    combine_live_traffic,
    last_spec_write,
)
from gitops_rollout.cluster.observe.routing.route_acceptance import (
    check_route_accepted,
    is_kthena_router,
)
from gitops_rollout.cluster.observe.routing.route_conflicts import check_route_uncontested
from gitops_rollout.cluster.observe.routing.service_selectors import LiveServices
from gitops_rollout.cluster.observe.sync_status import (
    is_unapplied,
    sync_status_of,
    unpruned_statuses,
    worst_sync_status,
)
from gitops_rollout.planner.abort.shutdown_order import stopped_senders
from gitops_rollout.planner.phases.source_spec import replica_ownership
from gitops_rollout.planner.state.clocks import traffic_changed
from gitops_rollout.planner.state.emergency_stop import read_marks
from gitops_rollout.planner.state.facts import (
    ACCEPTED,
    LIVE,
    OWNED,
    ROLLOUT_FIELD_KEPT,
    UNCONTESTED,
    Answer,
    Fact,
    FactType,
    Finding,
    LiveTraffic,
    Observation,
    ObservedPod,
    PodHealth,
    PodState,
)
from gitops_rollout.planner.state.gate import targets_former_stable
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.router_state import manages_routers
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.strategies import empty_steps, graphs
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.timeline.rows import ReplicaCount
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.workloads.observation.observer import DesiredReplicas
from gitops_rollout.workloads.observation.owner_label import HASH_LABEL, OWNER_LABEL
from gitops_rollout.workloads.observation.ports import PodPorts
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.workload_objects import is_workload_manifest
from gitops_rollout.workloads.routes.kthena.objects import NamespacedName
from gitops_rollout.workloads.validation.names import workload_stem

ROUTE, POOL = "HTTPRoute", "InferencePool"


@dataclass(frozen=True, slots=True)
class LiveObjects:
    """The objects that were read from the cluster for one workload."""

    published: tuple[tuple[Object, Live], ...]
    """Each published object, paired with its live counterpart."""
    unpruned: Listed = ()
    """Our objects that are no longer published but are still in the cluster."""
    pods: Mapping[str, Listed] = field(default_factory=dict)
    """The pods of each workload object, by the object's name."""
    not_serving: Mapping[str, str | Unreadable] = field(default_factory=dict)
    """By pod UID, why a Ready pod is not serving; `Unreadable` if its probe failed."""
    pools: Mapping[str, Live] = field(default_factory=dict)
    """The InferencePools that the route refers to, by name."""
    routes: Listed = ()
    """All HTTPRoutes of the cluster. They are only read when a new route is about to be attached."""
    crd: Live = None
    """The CRD of the workload's kind.

    It is only read for the InPlace strategy, which depends on a field of it.
    """
    gateway_controllers: Mapping[NamespacedName, str | Unreadable] = field(default_factory=dict)
    """The controller of each Gateway that the route is attached to."""
    controller_revisions: Listed = ()
    """The ControllerRevisions of the workload's controller.

    They are only read while a partition protects pods.
    """
    kthena_router: RouterView = field(default_factory=RouterView)
    backend_faults: Mapping[str, Finding] = field(default_factory=dict)
    """By revision, why the gateway may be unable to send requests to its backend."""
    services: Mapping[str, Live] = field(default_factory=dict)
    """The Services that follow the rollout, by name."""
    pod_evidence: PodEvidence = field(default_factory=PodEvidence)
    """Its failed pods are the candidate's."""


@dataclass(frozen=True)
class FactEvaluator:
    """Evaluates the facts of one workload at the time `now`."""

    kind: Kind
    """The adapter for the workload's kind.

    `kind.kind` is the Kubernetes kind; `kind.observed` interprets live objects.
    """
    namespace: str
    state: State
    """The rollout state, as stored on the output branch."""
    history: History
    """The recorded revisions, by id."""
    objects: LiveObjects
    now: datetime

    def observation(self) -> Observation:
        """Evaluate every fact that is relevant to the workload's current state."""
        # LIVE: the cluster matches the output branch. ACCEPTED: the Gateways accept the route.
        findings = {LIVE: self._check_synced(), ACCEPTED: self._check_accepted()}
        wanted = routing.wanted_route(self.state)
        if wanted is not None and routing.published_route(self.state) is None:
            # A route is about to be published. It must not take requests from an existing one.
            findings[UNCONTESTED] = self._check_uncontested(wanted)
        if counts := replica_ownership.counts_to_release(self.kind, self.state):
            # The output is about to omit these replica counts. Unless another field manager, such as an
            # autoscaler, owns them by then, they fall back to 1.
            findings[OWNED] = check_replicas_co_owned(self._shared_object, counts)
        if uses_component_partitions(self.state.strategy):
            findings[ROLLOUT_FIELD_KEPT] = self._check_partitions_supported()
        revisions = {self.state.stable, self.state.candidate, self.state.offered}
        for revision in sorted(name for name in revisions if name is not None):
            # REGISTERED only matters if we send the routers a policy.
            fact_types = (
                fact_type
                for fact_type in _REPLICA_FACTS
                if fact_type is not FactType.REGISTERED or manages_routers(self.state)
            )
            findings |= {
                Fact(fact_type, revision): self._replica_fact(revision, fact_type) for fact_type in fact_types
            }
            findings[Fact(FactType.DRAINED, revision)] = self._check_drained(revision)
        replicas = self.replicas
        serving_counts = {} if isinstance(replicas, Unreadable) else replicas.serving_counts()
        # Omit the counts of a revision whose probes failed, so that it is not taken for short of replicas.
        unprobed = {
            fact.subject for fact, finding in findings.items() if _is_routability_unknown(fact, finding)
        }
        known_counts = {
            revision: parts for revision, parts in serving_counts.items() if revision not in unprobed
        }
        explained = {fact: finding for fact, finding in findings.items() if finding.description}
        answers = {fact: finding.answer for fact, finding in findings.items()}
        observed_pods = self._observed_pods()
        return Observation(
            answers,
            known_counts,
            findings=explained,
            uid=self._uid,
            pods=self._candidate_pods(),
            stable_history_lost=self._is_stable_history_lost(),
            stable_changed_at=self._last_stable_pod_change_time(),
            desired_replicas={} if isinstance(replicas, Unreadable) else replicas.published_counts,
            numberings=read_numberings(
                ReplicaCounter(self.kind, self.state, self.history),
                self._expected_and_live,
                self.objects.pods,
            ),
            stable_recorded=self._stable_recorded.answer is Answer.YES,
            observed_pods=observed_pods,
            pod_identifiers=identify_pods(self._all_pods),
            stop_marks=read_marks(
                [*(live for _, live in self.objects.published), *self.objects.services.values()]
            ),
            read_error=replicas.why if isinstance(replicas, Unreadable) else "",
            live_traffic=route_of(self.state).read_live_traffic(self),
            route_fault=self._find_route_fault(observed_pods or ()),
            unapplied=frozenset(self._unapplied),
            is_replacing=self._is_replacing(observed_pods or ()),
            unreachable=frozenset(
                revision
                for revision, fault in self.objects.backend_faults.items()
                if fault.answer is Answer.NO
            ),
        )

    def _find_route_fault(self, observed_pods: tuple[ObservedPod, ...]) -> str:
        """While a component has no ready replica, its pods are the cause to report."""
        replicas = self.replicas
        if isinstance(replicas, Unreadable) or not route_of(self.state).selects_pods:
            return ""
        if not any(counts and all(counts.values()) for counts in replicas.serving_counts().values()):
            return ""
        pods = {text(at(pod, "metadata", "name")): pod for pod in self._all_pods if is_ready(pod)}
        described = []
        for observed in observed_pods:
            revision = self.history.get(next(iter(observed.revisions), None))
            if revision is not None and (pod := pods.get(observed.name)):
                template = self.kind.observed.template(revision.text, pod)
                endpoint = self.kind.endpoint(revision.text, "", observed.component)
                described.append((pod, PodPorts.of_pod(pod, template, endpoint)))
        return self._services.find_fault(described)

    def read_selected_pods(self) -> LiveTraffic | None:
        if isinstance(self.replicas, Unreadable):
            return None
        return self._services.read_traffic(self._ready_pods)

    def read_route_weights(self) -> LiveTraffic | None:
        routed = self.state.routed
        traffic = combine_live_traffic(self._routes, routed) if routed else None
        return traffic and replace(traffic, is_current=traffic.is_current and not self._services.are_outdated)

    @cached_property
    def _services(self) -> LiveServices:
        return LiveServices(self.namespace, self.state, self.objects.services)

    @property
    def _ready_pods(self) -> dict[str, list[Object]]:
        """The Ready pods of each revision."""
        pods = {text(at(pod, "metadata", "name")): pod for pod in self._all_pods if is_ready(pod)}
        by_revision: dict[str, list[Object]] = {}
        for observed in self._observed_pods() or ():
            if observed.name in pods and len(observed.revisions) == 1:
                by_revision.setdefault(observed.revisions[0], []).append(pods[observed.name])
        return by_revision

    @cached_property
    def _workload_objects(self) -> list[tuple[Object, Live]]:
        return [pair for pair in self.objects.published if is_workload_manifest(pair[0], self.kind.kind)]

    @cached_property
    def _unapplied(self) -> Mapping[str, str]:
        """For each revision whose workload objects lack their published change, a message that says so."""
        messages = {
            text(at(published, "metadata", "name")): sync_status_of(published, live).message
            for published, live in self._workload_objects
            if is_unapplied(published, live)
        }
        by_revision = {}
        for revision in filter(None, (self.state.stable, self.state.candidate)):
            own = {graph.name for graph in graphs.graphs_of(self.state, revision)}
            for name, message in messages.items():
                if name in own or not strategy_traits(self.kind).object_per_revision:
                    by_revision[revision] = message
        return by_revision

    def _is_replacing(self, pods: Iterable[ObservedPod]) -> bool:
        """Return whether a shared object is in the middle of an update that no failed pod holds up."""
        replicas = self.replicas
        if isinstance(replicas, Unreadable) or not replicas.one_object or self.state.candidate is None:
            return False
        ready = Counter(replica.component for replica in replicas.replicas if replica.ready)
        is_short = any(ready[name] < count for name, count in replicas.full_counts(self.state.stable).items())
        has_failed = any(pod.state is PodState.FAILING for pod in pods)
        return bool(self._unapplied) or (is_short and not has_failed)

    def _observed_pods(self) -> tuple[ObservedPod, ...] | None:
        """Describe the pods of all replicas; None if they cannot be listed."""
        if isinstance(self.replicas, Unreadable):
            return None
        pods = {text(at(pod, "metadata", "name")): pod for pod in self._all_pods}
        evidence = self.objects.pod_evidence
        described = [
            describe_pod(pods[name], replica, self._refusing_pods, evidence)
            for replica in self.replicas.replicas
            for name in replica.pods
        ]
        if self.state.phase is RolloutPhase.ROLLING_OUT and (candidate := self.state.candidate):
            described += describe_abandoned_pods(self._own_pods, self._components, candidate, evidence)
        return tuple(described)

    def _is_stable_history_lost(self) -> bool:
        """Return whether stable is up, but its controller might re-create a lost stable pod on the candidate.

        The planner needs this to tell two reasons apart why stable is not ROUTABLE:
        - Stable is down, say all of its pods crash. The candidate may be the fix, so the planner may go on
          without waiting for stable. The result is False.
        - Stable is up, but its ControllerRevision is deleted, unreadable or holds another spec. The planner
          must wait. The result is True.
        """
        replicas, stable = self.replicas, self.state.stable
        if self._stable_restorable.answer is Answer.YES or isinstance(replicas, Unreadable):
            return False
        # The ControllerRevision is in doubt, so the result is whether stable is up. It is if any of its
        # replicas is serving. It also is if none is left only because the controller has already re-created
        # them all on the candidate, which `is_routable` accepts.
        return replicas.is_routable(stable) or any(
            count.ready for count in replicas.live_counts(stable).values()
        )

    def _last_stable_pod_change_time(self) -> str:
        """Return the latest time at which a stable pod became Ready; empty outside an abort.

        A pod that is not Ready counts as changing now. The planner uses this time to tell a slow abort, in
        which stable's pods are still loading a large model, from a stuck one.
        """
        replicas = self.replicas
        if self.state.phase is not RolloutPhase.ROLLING_BACK or isinstance(replicas, Unreadable):
            return ""
        names = {name for replica in replicas.serving_only(self.state.stable) for name in replica.pods}
        pods = [pod for pod in self._all_pods if at(pod, "metadata", "name") in names]
        return max(
            (readiness_changed(pod) if is_ready(pod) else format_timestamp(self.now) for pod in pods),
            default="",
        )

    def _candidate_pods(self) -> PodHealth | None:
        """Summarize the pods that serve only the candidate; None without a candidate or readable replicas."""
        if self.state.candidate is None or isinstance(self.replicas, Unreadable):
            return None
        surge = {name for replica in self.replicas.replicas if replica.is_surge for name in replica.pods}
        return summarize_pods(
            self._own_pods, self._refusing_pods, self._components, self.objects.pod_evidence, surge
        )

    @cached_property
    def _own_pods(self) -> list[Object]:
        """The pods that serve only the candidate."""
        if self.state.candidate is None:
            return []
        counter = ReplicaCounter(self.kind, self.state, self.history)
        own: list[Object] = []
        for published, _ in self._workload_objects:
            pods = self.objects.pods.get(text(at(published, "metadata", "name")), ())
            if not isinstance(pods, Unreadable):
                own += [pod for pod in pods if counter.serves_only_candidate(pod, published)]
        return own

    @cached_property
    def _components(self) -> dict[str, str]:
        """The component of each pod of the candidate by name, including those that have ended."""
        members = (
            (pod, self.kind.observed.member(pod, published))
            for published, _ in self._workload_objects
            for pod in (*self.objects.pod_evidence.failed, *self._own_pods)
        )
        return {text(at(pod, "metadata", "name")): member.component for pod, member in members if member}

    @property
    def _shared_object(self) -> Live:
        """The live workload object if all revisions share one; None if each has its own."""
        return None if self.state.graphs else next((live for _, live in self._workload_objects), None)

    @property
    def _uid(self) -> str:
        """The UID of the live object that all revisions share; empty if there is none or it is unreadable."""
        return (
            ""
            if isinstance(self._shared_object, Unreadable)
            else text(at(self._shared_object, "metadata", "uid"))
        )

    @cached_property
    def _expected_and_live(self) -> tuple[tuple[Object, Live], ...]:
        """Pair each published object with its live one, taking over the live replica counts where they must
        not block.

        Example: the user scales from 4 to 8 replicas with `kubectl scale`, and then aborts. The manifest
        still says 4. Expecting 4 would leave the object unsynced and block the abort, so 8 is expected.
        """
        state = self.state
        withdrawing_candidate = state.phase.abandons_candidate
        # The live counts are accepted in three cases: the candidate is being removed (it was aborted, or
        # another revision is offered); the revision being rolled out was stable before; or a `rollback`
        # command overrides the source's revision (`held`).
        # So are those that are about to be handed over to the autoscaler that has changed them.
        restoring = withdrawing_candidate or targets_former_stable(state) or state.held is not None
        if not (restoring or replica_ownership.is_release_due(self.kind, state)):
            return self.objects.published
        # Until an object's change is applied, its live counts are those of an earlier commit.
        return tuple(
            (with_live_counts(published, live), live)
            if isinstance(live, dict) and not is_unapplied(published, live)
            else (published, live)
            for published, live in self.objects.published
        )

    def _check_synced(self) -> Finding:
        """Check that every published object is synced and every removed one is pruned."""
        statuses = [sync_status_of(published, live) for published, live in self._expected_and_live]
        combined = worst_sync_status([*statuses, *unpruned_statuses(self.objects.unpruned)])
        return (
            self._services.check()
            if combined.answer is Answer.YES and self.state.followed_services
            else combined.finding
        )

    def _check_partitions_supported(self) -> Finding:
        """Check that the CRD and the operator support the per-component partitions that hold a candidate
        back.
        """
        crd = self.objects.crd
        live = next((live for _, live in self._workload_objects), None)
        if isinstance(crd, Unreadable):
            return crd.finding
        if isinstance(live, Unreadable):
            return live.finding
        if self.kind.observed.keeps_partitions(crd or {}, live or {}):
            return Finding(Answer.YES)
        return Finding(Answer.NO, "its CRD or its status does not support per-component partitions")

    @cached_property
    def _routes(self) -> list[tuple[Object, Live]]:
        """The published routes with their live counterparts."""
        return [pair for pair in self.objects.published if pair[0].get("kind") in ROUTE_GROUPS]

    @cached_property
    def _all_pods(self) -> list[Object]:
        return [
            pod
            for listed in self.objects.pods.values()
            if not isinstance(listed, Unreadable)
            for pod in listed
        ]

    def _check_uncontested(self, wanted: Gateway) -> Finding:
        if wanted.route_kind == MODEL_ROUTE:
            return check_model_route_uncontested(
                wanted, self.namespace, self.objects.kthena_router, self._all_pods
            )
        return check_route_uncontested(wanted, self.namespace, self.objects.routes)

    def _check_accepted(self) -> Finding:
        """Check that every published route is in effect; yes if the workload has none."""
        findings = [self._check_route(*pair) for pair in self._routes] + [self._services.check()]
        worst_first = (Answer.NO, Answer.UNKNOWN, Answer.YES)
        return min(findings, key=lambda found: worst_first.index(found.answer), default=Finding(Answer.YES))

    def _check_route(self, published: Object, live: Live) -> Finding:
        objects = self.objects
        if published.get("kind") == MODEL_ROUTE:
            return check_model_route_accepted(published, live, objects.kthena_router, self.state)
        finding = check_route_accepted(live, objects.pools, objects.gateway_controllers)
        if finding.answer is Answer.YES and any(map(is_kthena_router, objects.gateway_controllers.values())):
            return check_pools_served(published, self.state, objects.kthena_router, self._all_pods)
        return finding

    def _check_drained(self, revision: str) -> Finding:
        """Check that the route is accepted, and that its drain time has passed or no sender is left."""
        if (accepted := self._check_accepted()).is_forbidden:
            return accepted
        if accepted.answer is not Answer.YES:
            return Finding(Answer.UNKNOWN, "its route is not in effect yet")
        if senders := self._list_stopped_senders(revision):
            return self._check_senders_gone(revision, senders)
        routes = [*(live for _, live in self._routes), *self._services.of_route]
        route = max((live for live in routes if isinstance(live, dict)), key=last_spec_write, default=None)
        # `accepted` holds the settings that were last accepted from the source; it is unrelated to the route.
        wait = timedelta(seconds=self.state.accepted.parsed_policy.timeouts.drain)
        return check_drain_time(route, traffic_changed(self.state), wait, self.now)

    def _list_stopped_senders(self, revision: str) -> list[str]:
        """Leave out those that run until their graph is deleted, such as an endpoint picker."""
        replicas = self.replicas
        kept = {} if isinstance(replicas, Unreadable) else replicas.published_counts.get(revision, {})
        senders = stopped_senders(self.kind, self.history, self.state, revision)
        return sorted(name for name in senders if not kept.get(name))

    def _check_senders_gone(self, revision: str, senders: Collection[str]) -> Finding:
        if isinstance(self.replicas, Unreadable):
            return replace(self.replicas.finding, description="its pods cannot be listed")
        for pod in self._observed_pods() or ():
            if pod.component in senders and (revision in pod.revisions or not pod.revisions):
                return Finding(Answer.NO, f"pod {pod.name} has not ended, and may still need the workers")
        return Finding(Answer.YES, f"the pods of {', '.join(senders)} are gone")

    def _replica_fact(self, revision: str, fact_type: FactType) -> Finding:
        """Evaluate a fact about the replicas of one revision."""
        replicas = self.replicas
        if isinstance(replicas, Unreadable):
            return replicas.finding
        holds, _ = _REPLICA_FACTS[fact_type]
        if not holds(replicas, revision):
            return self._explain_unmet(replicas, revision, fact_type)
        if fact_type is FactType.ROUTABLE and (pools := self._check_pools(revision)).answer is not Answer.YES:
            return pools
        if fact_type is not FactType.ROUTABLE or revision != self.state.stable:
            return Finding(Answer.YES)
        # Traffic returns to stable on this fact alone, and a commit not yet applied may remove its pods.
        if routing.is_restoring_stable(self.state) and revision in self._unapplied:
            return Finding(Answer.NO, self._unapplied[revision])
        # Serving pods are not enough for stable: its controller must also be able to re-create them.
        return self._stable_restorable

    def _check_pools(self, revision: str) -> Finding:
        """Check that a revision's pools work, and select its pods if it has any that take requests."""
        if revision in self.objects.backend_faults:
            return self.objects.backend_faults[revision]
        replicas, routed = self.replicas, self.state.routed
        if routed is None or isinstance(replicas, Unreadable):
            return Finding(Answer.YES)
        route = routing.effective_route(self.state)
        has_pods = (
            route is not None and replicas.live_counts(revision).get(route.component, ReplicaCount()).ready
        )
        pools = (pool for pool in routed.pools if pool.revision == revision and has_pods)
        return check_pools_select_pods(pools, self._all_pods, self.namespace)

    def _explain_unmet(self, replicas: LiveReplicas, revision: str, fact_type: FactType) -> Finding:
        """Explain why a replica fact is false. It is unknown instead if only failed probes make it false."""
        holds, explain = _REPLICA_FACTS[fact_type]
        at_best = self._best_case_replicas
        if not isinstance(at_best, Unreadable) and holds(at_best, revision):
            probe_errors = (
                reason.finding
                for _, reason in sorted(self.objects.not_serving.items())
                if isinstance(reason, Unreadable)
            )
            return next(probe_errors, Finding(Answer.UNKNOWN))
        return explain(self._explainer(replicas), revision)

    @cached_property
    def _stable_restorable(self) -> Finding:
        """Whether the controller would re-create a lost stable pod as stable, from its own
        ControllerRevision.

        This is checked while a rollout advances within one shared object, and before its first gate.
        """
        if self.state.offered is not None and self._stable_recorded.answer is Answer.NO:
            return self._stable_recorded
        live = self._shared_object
        advancing = self.state.phase is RolloutPhase.ROLLING_OUT
        if not advancing or live is None or isinstance(live, Unreadable):
            return Finding(Answer.YES)
        key = WorkloadKey(self.namespace, self.kind.kind, text(at(live, "metadata", "name")))
        return check_stable_restorable(
            self.kind, key, live, self.objects.controller_revisions, self.history[self.state.stable]
        )

    @cached_property
    def _stable_recorded(self) -> Finding:
        """Whether the controller has recorded the revision that the next partition will rely on."""
        name = revision_needed_next(self.kind, self.state, self.history, self.objects.published)
        return check_revision_recorded(name, self.namespace, self.objects.controller_revisions)

    def _explainer(self, replicas: LiveReplicas) -> ReplicaExplainer:
        """Build the explainer of unmet replica facts, with a `kubectl` command that lists the workload's
        pods.
        """
        values_by_label: dict[str, list[str]] = {}
        for name in sorted(self.objects.pods):
            for label, value in self.kind.observed.pods(name).items():
                values_by_label.setdefault(label, []).append(value)
        selector = ",".join(
            f"{label}={values[0]}" if len(values) == 1 else f"'{label} in ({','.join(values)})'"
            for label, values in values_by_label.items()
        )
        if any(workload_stem(name) is None for name in values_by_label.get(OWNER_LABEL, ())):
            # The pods of the user's own Deployment lack that label in the cluster.
            own = mapping(at(self.history[self.state.stable].text, "spec", "selector", "matchLabels"))
            selector = ",".join(f"{label}={value}" for label, value in own.items()) or HASH_LABEL
        return ReplicaExplainer(
            replicas,
            tuple(self._all_pods),
            f"kubectl get pods -n {self.namespace} -l {selector}",
            self._refusing_pods,
        )

    @cached_property
    def _refusing_pods(self) -> Mapping[str, str]:
        """The reason of each pod that is known to refuse requests, by UID. A failed probe proves nothing."""
        return {uid: reason for uid, reason in self.objects.not_serving.items() if isinstance(reason, str)}

    @cached_property
    def replicas(self) -> LiveReplicas | Unreadable:
        """The live replicas. A pod whose probe failed counts as not serving."""
        return self._live_replicas(self.objects.not_serving.keys())

    @cached_property
    def _best_case_replicas(self) -> LiveReplicas | Unreadable:
        """The live replicas, assuming that every pod whose probe failed is serving."""
        if not any(isinstance(reason, Unreadable) for reason in self.objects.not_serving.values()):
            return self.replicas
        return self._live_replicas(self._refusing_pods.keys())

    def _live_replicas(self, not_serving: Collection[str]) -> LiveReplicas | Unreadable:
        """Count the live replicas, with the pod UIDs in `not_serving` as not serving.

        The result is unknown if any of the workload's objects or pod lists could not be read.
        """
        counter = ReplicaCounter(self.kind, self.state, self.history, not_serving)
        workload_observer = self.kind.observed
        objects = [
            (published, live)
            for published, live in self._expected_and_live
            if is_workload_manifest(published, self.kind.kind)
        ]
        desired_by_object: dict[str, Mapping[str, DesiredReplicas]] = {}
        replicas: list[Replica] = []
        for published, live in objects:
            name = text(at(published, "metadata", "name"))
            # An orphan was published without approval and is being removed. Its pods do not count.
            if name in self.state.orphans:
                continue
            pods = self.objects.pods.get(name, Unreadable(f"the pods of {name} were not listed"))
            if isinstance(live, Unreadable):
                return live
            if isinstance(pods, Unreadable):
                return pods
            desired_by_object[name] = workload_observer.desired_replicas(published, live or {})
            replicas += counter.replicas(published, pods)
        strategy = strategy_traits(self.kind)
        one_object = not strategy.object_per_revision
        in_percent = any(
            scope.in_percent for scope in self.kind.ordinal_scopes(self.state.accepted.controls).values()
        )
        desired = published_replica_counts(
            self.state, desired_by_object, one_object=one_object, in_percent=in_percent
        )
        planners = frozenset().union(
            *(self.kind.planners(published) for published, _ in objects if self.state.planned)
        )
        return LiveReplicas(
            self.state,
            desired,
            tuple(replicas),
            one_object,
            strategy.has_graph_partitions,
            planners,
            empty_steps.list_uncovered(self.kind, self.history, self.state),
        )


def _is_routability_unknown(fact: Fact, finding: Finding) -> bool:
    return fact.type is FactType.ROUTABLE and finding.answer is Answer.UNKNOWN


_REPLICA_FACTS: Mapping[
    FactType, tuple[Callable[[LiveReplicas, str], bool], Callable[[ReplicaExplainer, str], Finding]]
] = {
    FactType.ROUTABLE: (LiveReplicas.is_routable, ReplicaExplainer.not_routable),
    FactType.UPDATED: (LiveReplicas.is_updated, ReplicaExplainer.not_updated),
    FactType.GONE: (LiveReplicas.is_gone, ReplicaExplainer.not_gone),
    FactType.REGISTERED: (LiveReplicas.is_registered, ReplicaExplainer.not_routable),
}
"""For each fact about a revision's replicas: its predicate, and the function that explains a no."""
