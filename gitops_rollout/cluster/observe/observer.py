"""Read the live state of published workloads from a cluster.

`ClusterObserver` fetches a workload's objects, pods, routes and pools, and passes them to `FactEvaluator`.
The planner uses the resulting observation to decide whether a rollout may advance. A failed read makes the
facts that depend on it unknown, and does not fail the pass.

An object is published if it is on the output branch. A fact is a condition such as "the route is accepted". A
change number is an object's `seq` annotation, which grows with each published change.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property, partial
from typing import Literal

from gitops_rollout.api.controllers import RELEASED_BEFORE_V1_1, Kthena
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.errors import ClusterUnavailable, NotPermitted, NotReadable, NotServed
from gitops_rollout.api.failures import Component, Failure
from gitops_rollout.api.json_values import Json, Object, at, mapping, namespaced_name, text
from gitops_rollout.api.policy.strategy import Strategy, uses_component_partitions
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.client.batching import BatchedCluster
from gitops_rollout.cluster.client.node_pods import NO_NODE, list_pods_on
from gitops_rollout.cluster.client.watched_versions import WatchedVersions
from gitops_rollout.cluster.observe.adoption import inspect_running_workload
from gitops_rollout.cluster.observe.attached_policies import PolicyReader
from gitops_rollout.cluster.observe.autoscalers import add_autoscaling
from gitops_rollout.cluster.observe.facts import POOL, ROUTE, FactEvaluator, LiveObjects
from gitops_rollout.cluster.observe.failed_pods import FailedPod, FailedPodStore
from gitops_rollout.cluster.observe.optional_reads import or_empty
from gitops_rollout.cluster.observe.own_objects import OwnObjectFinder, OwnObjects
from gitops_rollout.cluster.observe.planned_counts import add_planned_counts
from gitops_rollout.cluster.observe.pod_evidence import choose_output, gather_evidence
from gitops_rollout.cluster.observe.pod_probes import find_non_serving_pods
from gitops_rollout.cluster.observe.read_log import Read, ReadLog, probe_version, version_of, version_of_specs
from gitops_rollout.cluster.observe.read_results import Listed, Live, Unreadable
from gitops_rollout.cluster.observe.replicas.capacity_waits import CapacityWaitFinder
from gitops_rollout.cluster.observe.replicas.disruptions import add_lost_nodes
from gitops_rollout.cluster.observe.replicas.from_pods import ReplicaCounter
from gitops_rollout.cluster.observe.replicas.pod_health import has_failed
from gitops_rollout.cluster.observe.replicas.stable_history import CONTROLLER_REVISION, revision_needed_next
from gitops_rollout.cluster.observe.replicas.startup_time import shortest_startup_seconds
from gitops_rollout.cluster.observe.routing import kthena_router
from gitops_rollout.cluster.observe.routing.backends import BackendChecker
from gitops_rollout.cluster.observe.routing.route_acceptance import (
    is_kthena_router,
    route_parents,
)
from gitops_rollout.cluster.observe.routing.router_acknowledgements import RouterReplies
from gitops_rollout.cluster.observe.routing.service_selectors import LiveServices
from gitops_rollout.cluster.observe.senders import SenderReader
from gitops_rollout.infra.ports import Cluster
from gitops_rollout.output.manifests import WORKLOAD_SUBFOLDERS
from gitops_rollout.output.object_names import change_number_of
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.phases.observation.start_errors import REPORT_AFTER
from gitops_rollout.planner.state.facts import EMPTY_OBSERVATION, LIVE, Answer, Finding, Observation
from gitops_rollout.planner.state.inputs import Desired, LiveWorkload, PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.selected_revisions import list_route_services
from gitops_rollout.workloads.observation.owner_label import (
    OWNER_LABEL,
    server_side_selector,
    with_derived_labels,
)
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.workload_objects import is_workload_manifest
from gitops_rollout.workloads.routes.gateway_api.defaults import GATEWAY_GROUP
from gitops_rollout.workloads.routes.gateway_api.schema.httproute import backend_refs
from gitops_rollout.workloads.routes.kthena.objects import NamespacedName, RouterObjects
from gitops_rollout.workloads.routes.pools import INFERENCE_GROUP, owner_labels
from gitops_rollout.workloads.validation.names import workload_stem

TRAFFIC_KINDS = ((f"{GATEWAY_GROUP}/v1", ROUTE), (f"{INFERENCE_GROUP}/v1", POOL), ("v1", "Service"))
"""The API versions and kinds of the objects that route traffic to a workload."""
_SHARED_KINDS = ("CustomResourceDefinition", "Gateway", "GatewayClass")
"""The kinds whose objects many workloads depend on. Each object is read once per pass."""


@dataclass(frozen=True, slots=True)
class SyncCluster:
    """Another cluster, from which Flux or Argo CD deploys an output to the observed one."""

    connect: Callable[[], Cluster]
    output: OutputSettings


@dataclass
class ClusterObserver:
    """Reads a cluster during one pass, connecting on first use.

    Once the cluster fails to respond, no more requests are sent, and all further reads return `Unreadable`.
    """

    connect: Callable[[], Cluster]
    """Connects to the cluster."""
    check_version_mismatch: Callable[[Kind, Object], str] = lambda _kind, _definition: ""
    """Returns a message if a kind's live CRD belongs to another controller version than the pass assumes."""
    routers: Mapping[WorkloadKey, RouterReplies] = field(default_factory=dict)
    """This pass's replies from the routers of each workload that has a router policy."""
    _change_numbers_by_kind: dict[tuple[str, str], Mapping[NamespacedName, int]] = field(default_factory=dict)
    _version_mismatches: dict[str, str] = field(default_factory=dict)
    """The result of the controller version check, by kind."""
    _cluster: Cluster | None = None
    _outage: str = ""
    """The error that made the cluster count as unreachable; empty until then."""
    _shared_objects: dict[Read, Live] = field(default_factory=dict)
    failures: set[Failure] = field(default_factory=set)
    """The failed reads of this pass that a rollout depends on."""
    _log: ReadLog | None = None
    _versions: dict[Read, str | None] = field(default_factory=dict)
    """The answers of `find_unchanged`, which a pass asks first for its stops and then for everything."""
    _namespace_lists: dict[Read, tuple[Listed, str]] = field(default_factory=dict)
    """Each list with its version."""
    _workloads_by_stem: dict[Read, dict[str, list[Object]] | Unreadable] = field(default_factory=dict)
    watched_versions: WatchedVersions | None = None
    """Set by the service, whose watches outlive the pass. Only `find_unchanged` uses it."""
    failed_pods: FailedPodStore | None = None
    sync_cluster: SyncCluster | None = None
    kthena: Kthena | None = None
    """The configured or detected version."""

    @contextmanager
    def recording(self, log: ReadLog) -> Iterator[None]:
        """Append every read that is made within the block to `log`."""
        self._log = log
        try:
            yield
        finally:
            self._log = None

    def find_unchanged(self, logs: Mapping[WorkloadKey, ReadLog]) -> set[WorkloadKey]:
        """Repeat the reads of an earlier pass, and return the workloads whose answers are all the same."""
        reads = {read for log in logs.values() for read, _ in log} - self._versions.keys()
        requests = [
            ((read.api_version, read.kind, read.namespace), dict(read.labels))
            for read in reads
            if read.verb != "probe" and read.kind not in _SHARED_KINDS
        ]

        def connect() -> Cluster:
            cluster = self.cluster
            if not isinstance(cluster, BatchedCluster):
                return cluster
            return cluster.versions_only(requests, self.watched_versions)

        # The copy reports failed reads to this observer, but keeps its incomplete objects to itself.
        checker = replace(self, connect=connect, _cluster=None, _shared_objects={}, _namespace_lists={})

        def current_version(read: Read) -> str | None:
            if read not in self._versions:
                self._versions[read] = checker._current_version(read)
            return self._versions[read]

        unchanged = {
            key for key, log in logs.items() if all(current_version(read) == version for read, version in log)
        }
        self._outage = checker._outage
        return unchanged

    def _current_version(self, read: Read) -> str | None:
        if read.verb == "get":
            return version_of(self._get(read.api_version, read.kind, read.namespace, read.name))
        if read.verb in ("list", "specs", "node") and not read.labels:
            return self._list_once(read)[1]
        if read.verb == "list":
            return version_of(self._list(read.api_version, read.kind, read.namespace, dict(read.labels)))
        pod: Object = {"metadata": {"namespace": read.namespace, "name": read.name}}
        try:
            return probe_version(self.cluster.said(pod, read.port, read.path))
        except ClusterUnavailable:
            return None

    def observation(
        self, location: WorkloadLocation, published: PublishedState, now: datetime
    ) -> Observation:
        """Read a workload's live objects, and evaluate its facts against the published state."""
        state = published.file.state
        # `under` selects the variant of the kind that implements this strategy.
        kind = location.kind.under(state.strategy)
        if mismatch := self._check_controller_version(kind):
            return Observation(findings={LIVE: Finding(Answer.UNKNOWN, mismatch)}, read_error=mismatch)
        object_pairs = tuple(
            (manifest, self.live(manifest)) for manifest in workload_objects(published.file.files)
        )
        namespace = location.key.namespace
        workloads = {
            text(at(manifest, "metadata", "name")): manifest
            for manifest, _ in object_pairs
            if is_workload_manifest(manifest, kind.kind)
        }
        pods = {name: self._list("v1", "Pod", namespace, kind.observed.pods(name)) for name in workloads}
        controllers = self._gateway_controllers(object_pairs)
        has_model_route = kthena_router.uses_model_route(state)
        router = (
            kthena_router.read_router_view(self.router_objects(namespace), self._list, namespace, state)
            if has_model_route or any(map(is_kthena_router, controllers.values()))
            else kthena_router.RouterView()
        )
        traffic_kinds = kthena_router.KTHENA_TRAFFIC_KINDS if has_model_route else TRAFFIC_KINDS
        unpruned = self._list_unpruned(location, object_pairs, traffic_kinds)
        if not isinstance(unpruned, Unreadable):
            unpruned = (*unpruned, *kthena_router.replaced_route(router, namespace, state))
        backends = BackendChecker(
            namespace,
            state,
            object_pairs,
            self._get,
            self._list,
            self.list_if_allowed,
            self.gateway_controller,
        )
        counter = ReplicaCounter(kind, state, published.history)
        failed = self._recall_failed_pods(location.key, counter, workloads, pods)
        evidence = gather_evidence(
            [pod for listed in pods.values() for pod in or_empty(listed)],
            failed if state.candidate is not None else (),
            partial(self.list_if_allowed, "v1", "Event", namespace),
            None if state.health is not None and state.health.interruptions else now - REPORT_AFTER,
            publishes_output=self.failed_pods is not None and self.failed_pods.publishes_output,
        )
        live_objects = LiveObjects(
            object_pairs,
            unpruned,
            pods,
            self._probe_pods(kind, workloads, pods),
            self._pools(object_pairs),
            self._routes(state),
            self.read_crd(kind.observed.definition) if uses_component_partitions(state.strategy) else None,
            controllers,
            self._list_controller_revisions(kind, location, object_pairs, published),
            kthena_router=router,
            backend_faults=backends.find_faults(),
            services=self.read_services(namespace, state).live,
            pod_evidence=evidence,
        )
        evaluator = FactEvaluator(kind, namespace, state, published.history, live_objects, now)
        read_nodes = partial(self.list_if_allowed, "v1", "Node", "")
        observation = add_lost_nodes(evaluator.observation(), state.health, read_nodes)
        observation = replace(observation, container_output=choose_output(failed))
        if not isinstance(evaluator.replicas, Unreadable):
            finder = CapacityWaitFinder(
                counter,
                evaluator.replicas,
                observation,
                workloads,
                pods,
                partial(self.list_if_allowed, namespace=namespace),
                now,
                partial(self.list_if_allowed, namespace=""),
            )
            observation = replace(observation, capacity_waits=finder.find())
        observation = add_planned_counts(observation, kind, published.file, object_pairs, self._list)
        return add_autoscaling(observation, kind, published, object_pairs, self._list)

    def read_services(self, namespace: str, state: State) -> LiveServices:
        """Read the Services that are the route, or follow the rollout."""
        names = {*list_route_services(state), *(service.name for service in state.followed_services)}
        return LiveServices(
            namespace, state, {name: self._get("v1", "Service", namespace, name) for name in sorted(names)}
        )

    def _recall_failed_pods(
        self,
        key: WorkloadKey,
        counter: ReplicaCounter,
        workloads: Mapping[str, Object],
        pods: Mapping[str, Listed],
    ) -> tuple[FailedPod, ...]:
        """Store the candidate's failed pods, and return all of this attempt or of a failed one before it."""
        store, state = self.failed_pods, counter.state
        if store is None:
            return ()
        rejected = state.rejected if state.offered is None else None
        if rejected is not None:
            counter = replace(counter, state=replace(state, candidate=rejected.revision))

        def is_candidates(pod: Object) -> bool:
            labels = mapping(at(pod, "metadata", "labels"))
            return any(
                counter.kind.observed.pods(name).items() <= labels.items()
                and counter.serves_only_candidate(pod, published)
                for name, published in workloads.items()
            )

        if rejected is not None:
            failed = store.load(key, rejected.attempt) if rejected.unhealthy else ()
            # In a shared object, the watch has also kept those of stable.
            has_own_object = state.graphs and state.strategy is not Strategy.RECREATE
            return tuple(record for record in failed if has_own_object or is_candidates(record.pod))
        if state.candidate is None:
            return ()
        for listed in pods.values():
            for pod in or_empty(listed):
                if has_failed(pod) and is_candidates(pod):
                    store.record(key, state.attempt, pod)
        return tuple(record for record in store.load(key, state.attempt) if is_candidates(record.pod))

    def router_observation(self, key: WorkloadKey, published: PublishedState) -> Observation:
        """Return whether the workload's routers have acknowledged the published policy, as an observation."""
        replies, policy = self.routers.get(key), published.file.state.routerPolicy
        return (
            replies.observation(policy) if replies is not None and policy is not None else EMPTY_OBSERVATION
        )

    def pods(self, namespace: str, labels: Mapping[str, str]) -> Sequence[Object]:
        """List the pods with these labels. Raises ClusterUnavailable."""
        pods = self._list("v1", "Pod", namespace, labels)
        if isinstance(pods, Unreadable):
            raise ClusterUnavailable(pods.why)
        return pods

    def list_unplaced_pods(self) -> Sequence[Object]:
        """List the whole cluster's pods that have no node. A missing permission is no failure."""
        return or_empty(self._request_pods_on(NO_NODE))

    def list_pods_on(self, node: str) -> Listed:
        """List a node's pods, once per pass. A missing permission is no failure."""
        return self._list_once(Read("node", "v1", "Pod", "", node))[0]

    def _request_pods_on(self, node: str) -> Listed:
        if self._outage:
            return Unreadable(self._outage)
        try:
            return tuple(map(with_derived_labels, list_pods_on(self.cluster, node)))
        except ClusterUnavailable as error:
            return self._record_failure(error, "")

    def router_objects(self, namespace: str) -> RouterObjects | Unreadable:
        """List the ModelRoutes and ModelServers that concern the workloads of a namespace."""
        objects = kthena_router.read_router_objects(self._list, namespace)
        if isinstance(objects, Unreadable):
            return objects
        return replace(objects, needs_parents=self.kthena in RELEASED_BEFORE_V1_1)

    def _probe_pods(
        self, kind: Kind, workloads: Mapping[str, Object], pods: Mapping[str, Listed]
    ) -> Mapping[str, str | Unreadable]:
        """Probe the Ready pods, and return the reason for each one that is not serving, by UID."""
        pairs = (
            (workloads[name], pod)
            for name, listed in pods.items()
            if not isinstance(listed, Unreadable)
            for pod in listed
        )
        return {} if self._outage else find_non_serving_pods(self, kind.observed, pairs)

    def said(self, pod: Object, port: int, path: str) -> Json:
        """GET a path from a pod. Raises ClusterUnavailable."""
        version = "no answer"  # never equals that of a later probe
        try:
            response = self.cluster.said(pod, port, path)
            version = probe_version(response)
            return response
        finally:
            if self._log is not None:
                read = Read("probe", "v1", "Pod", *namespaced_name(pod), port=port, path=path)
                self._log.append((read, version))

    def highest_change_number(self, published: PublishedState) -> int:
        """Return the highest change number on the live versions of the published objects."""
        numbers = (
            self._change_numbers(manifest).get(namespaced_name(manifest), 0)
            for manifest in workload_objects(published.file.files)
        )
        return max(numbers, default=0)

    def _change_numbers(self, published: Object) -> Mapping[NamespacedName, int]:
        """Return the change numbers of all live objects of a kind, listed once; empty if it cannot
        be listed.
        """
        kind = text(published.get("apiVersion")), text(published.get("kind"))
        if change_number_of(published) is None:
            return {}
        if kind not in self._change_numbers_by_kind:
            objects = or_empty(self._list(*kind, "", {}))
            self._change_numbers_by_kind[kind] = {
                namespaced_name(live): change_number_of(live) or 0 for live in objects
            }
        return self._change_numbers_by_kind[kind]

    def close(self) -> None:
        """Close the connection, if one was opened."""
        if self._cluster is not None:
            self._cluster.close()

    @property
    def cluster(self) -> Cluster:
        if self._cluster is None:
            self._cluster = self.connect()
        return self._cluster

    def inspect_running(self, location: WorkloadLocation, desired: Desired) -> LiveWorkload | Problem:
        """Inspect the live object of a workload that is not published yet, in order to adopt it."""
        version = text(at(desired.spec.text, "apiVersion")) if desired.spec is not None else ""
        live = self._get(version, location.key.kind, location.key.namespace, location.key.name)
        # `pods` returns the label selector of the workload's pods, which its ControllerRevisions match too.
        labels = location.kind.observed.pods(location.key.name)
        revisions = self._list("apps/v1", CONTROLLER_REVISION, location.key.namespace, labels) if live else ()
        return inspect_running_workload(location.kind, live, desired, revisions)

    def find_own_objects(
        self, kind: Kind, key: WorkloadKey, source_text: Object | None = None
    ) -> OwnObjects | Unreadable | None:
        """Find the objects that an earlier output has published for a workload, under any name."""
        version = text(at(source_text, "apiVersion")) or kind.api_versions[0]
        index = self._index_workloads(Read("list", version, key.kind, key.namespace))
        if isinstance(index, Unreadable):
            return index
        stems = (key.name, *(f"*{key.name[:length]}" for length in range(len(key.name) + 1)))
        finder = OwnObjectFinder(
            kind,
            key,
            lambda version, kind, name: self._get(version, kind, key.namespace, name),
            lambda version, kind, labels: self._list(version, kind, key.namespace, labels),
            source_text,
        )
        traffic_kinds = sorted({*TRAFFIC_KINDS, *kthena_router.KTHENA_TRAFFIC_KINDS})
        try:
            return finder.find([live for stem in stems for live in index.get(stem, ())], traffic_kinds)
        except ClusterUnavailable as error:
            return Unreadable(str(error))

    def _index_workloads(self, read: Read) -> dict[str, list[Object]] | Unreadable:
        """List a namespace once, by name. A renamed object is also listed with `*` in place of its hash."""
        if read not in self._workloads_by_stem:
            listed = self._request_list(read.api_version, read.kind, read.namespace, {})
            index: dict[str, list[Object]] = {}
            for live in or_empty(listed):
                _, name = namespaced_name(live)
                index[name] = [live]
                if (stem := workload_stem(name)) is not None:
                    index.setdefault(f"*{stem}", []).append(live)
            self._workloads_by_stem[read] = listed if isinstance(listed, Unreadable) else index
        return self._workloads_by_stem[read]

    def startup_seconds(self, kind: Kind, key: WorkloadKey) -> float | None:
        """Estimate a workload's pod startup time in seconds from its running pods."""
        pods = self._list("v1", "Pod", key.namespace, kind.observed.pods(key.name))
        return None if isinstance(pods, Unreadable) else shortest_startup_seconds(pods)

    def live(self, published: Object) -> Live:
        """Get the live counterpart of a published object."""
        namespace, name = namespaced_name(published)
        return self._get(text(published.get("apiVersion")), text(published.get("kind")), namespace, name)

    @property
    def is_unreachable(self) -> bool:
        """Return whether the cluster has failed to respond in this pass."""
        return bool(self._outage)

    @cached_property
    def policies(self) -> PolicyReader:
        """Reads the policies that are attached to routes and backends."""
        return PolicyReader(self.list_if_allowed)

    @cached_property
    def senders(self) -> SenderReader:
        """Reads the routes, backends and callers that users keep."""
        return SenderReader(self._list_senders)

    def _list_senders(self, api_version: str, kind: str, namespace: str) -> Listed:
        # If a caller's status counted, each pod that starts would have all rollouts beside it planned.
        verb: Literal["specs", "list"] = "specs" if kind == "Deployment" else "list"
        return self._list_once(Read(verb, api_version, kind, namespace))[0]

    def list_if_allowed(self, api_version: str, kind: str, namespace: str) -> Listed:
        """List a kind in a namespace, once per pass. A missing permission is not a failure of the pass."""
        return self._list_once(Read("list", api_version, kind, namespace))[0]

    def _list_once(self, read: Read) -> tuple[Listed, str]:
        if read not in self._namespace_lists:
            listed = (
                self._request_pods_on(read.name)
                if read.verb == "node"
                else self._request_list(read.api_version, read.kind, read.namespace, {}, optional=True)
            )
            version = version_of_specs(listed) if read.verb == "specs" else version_of(listed)
            self._namespace_lists[read] = listed, version
        if self._log is not None:
            self._log.append((read, self._namespace_lists[read][1]))
        return self._namespace_lists[read]

    def get_if_allowed(self, api_version: str, kind: str, namespace: str, name: str) -> Live:
        """Get an object once per pass, without logging the read. A missing permission is no failure."""
        read = Read("get", api_version, kind, namespace, name)
        if read not in self._shared_objects:
            self._shared_objects[read] = self._request_object(read, optional=True)
        return self._shared_objects[read]

    def read_with_controller_revisions(self, kind: Kind, namespace: str, name: str) -> tuple[Live, Listed]:
        """Get a workload object, and list the ControllerRevisions that its controller keeps for it."""
        return (
            self._get(kind.api_versions[0], kind.kind, namespace, name),
            self._list("apps/v1", CONTROLLER_REVISION, namespace, kind.observed.pods(name)),
        )

    def _get(self, api_version: str, kind: str, namespace: str, name: str) -> Live:
        read = Read("get", api_version, kind, namespace, name)
        live = self._shared_objects[read] if read in self._shared_objects else self._request_object(read)
        if kind in _SHARED_KINDS:
            self._shared_objects[read] = live
        if self._log is not None:
            self._log.append((read, version_of(live)))
        return live

    def _request_object(self, read: Read, *, optional: bool = False) -> Live:
        if self._outage:
            return Unreadable(self._outage)
        try:
            return self.cluster.live(read.api_version, read.kind, read.namespace, read.name)
        except ClusterUnavailable as error:
            return self._record_failure(error, "" if optional else read.namespace)

    def _list(self, api_version: str, kind: str, namespace: str, labels: Mapping[str, str]) -> Listed:
        listed = self._request_list(api_version, kind, namespace, labels)
        if self._log is not None:
            read = Read("list", api_version, kind, namespace, labels=tuple(labels.items()))
            self._log.append((read, version_of(listed)))
        return listed

    def _request_list(
        self,
        api_version: str,
        kind: str,
        namespace: str,
        labels: Mapping[str, str],
        *,
        optional: bool = False,
    ) -> Listed:
        if self._outage:
            return Unreadable(self._outage)
        try:
            if kind == "Pod":
                return self._request_pods(namespace, labels)
            return self.cluster.listed(api_version, kind, namespace, labels)
        except NotServed:
            return ()
        except ClusterUnavailable as error:
            return self._record_failure(error, "" if optional else namespace)

    def _request_pods(self, namespace: str, labels: Mapping[str, str]) -> tuple[Object, ...]:
        """List pods by their labels, including those that are derived from their owners."""
        if OWNER_LABEL in labels and isinstance(self.cluster, BatchedCluster):
            owned = self.cluster.find_owned_pods(namespace, labels[OWNER_LABEL])
            if owned is not None:
                return _with_labels(owned, labels.items())
        sent = server_side_selector(labels)
        pods = map(with_derived_labels, self.cluster.listed("v1", "Pod", namespace, sent))
        return _with_labels(pods, labels.items() - sent.items())

    def _record_failure(self, error: ClusterUnavailable, namespace: str) -> Unreadable:
        """Record a failed read, and stop further requests if the whole cluster is unavailable.

        `NotReadable` concerns only one kind, and its subclass `NotServed` means that the kind is not
        installed. `namespace` is empty for a read that may be forbidden, such as a cluster-wide one.
        """
        why = f"cannot read the cluster: {error}"
        if not isinstance(error, NotReadable):
            self._outage = why
        # Cluster-wide reads, such as those of CRDs, are optional, and so are kinds that are not installed.
        if not isinstance(error, NotReadable) or (namespace and not isinstance(error, NotServed)):
            self.failures.add(Failure(Component.CLUSTER, Problem(code="CLUSTER_UNAVAILABLE", message=why)))
        return Unreadable(why, isinstance(error, NotPermitted))

    def _list_unpruned(
        self,
        location: WorkloadLocation,
        published: Iterable[tuple[Object, Live]],
        kinds: Iterable[tuple[str, str]],
    ) -> Listed:
        """List the workload's routes, pools and Services that are in the cluster but no longer published."""
        published_names = {
            (manifest.get("kind"), at(manifest, "metadata", "name")) for manifest, _ in published
        }
        labels = {name: text(value) for name, value in owner_labels(location.key).items()}
        leftovers: list[Object] = []
        for api_version, kind in kinds:
            listed = self._list(api_version, kind, location.key.namespace, labels)
            if isinstance(listed, Unreadable):
                return listed
            leftovers += [
                live for live in listed if (kind, at(live, "metadata", "name")) not in published_names
            ]
        return tuple(leftovers)

    def _pools(self, published: Iterable[tuple[Object, Live]]) -> dict[str, Live]:
        """Get the InferencePools that the route refers to, including any that an operator created."""
        ours = {
            text(at(manifest, "metadata", "name")): live
            for manifest, live in published
            if manifest.get("kind") == POOL
        }
        routes = [manifest for manifest, _ in published if manifest.get("kind") == ROUTE]
        refs = [ref for route in routes for ref in backend_refs(route)]
        names = sorted({text(ref.get("name")) for ref in refs if ref.get("kind") == POOL})
        namespace = text(at(routes[0], "metadata", "namespace")) if routes else ""
        return {
            name: ours[name] if name in ours else self._get(f"{INFERENCE_GROUP}/v1", POOL, namespace, name)
            for name in names
        }

    def _routes(self, state: State) -> Listed:
        """List all HTTPRoutes if a new one is about to be attached, since it could take requests
        from them.
        """
        wanted = routing.wanted_route(state)
        attaching = (
            wanted is not None and wanted.route_kind == ROUTE and routing.published_route(state) is None
        )
        return self._list(*TRAFFIC_KINDS[0], "", {}) if attaching else ()

    def _list_controller_revisions(
        self,
        kind: Kind,
        location: WorkloadLocation,
        pairs: Sequence[tuple[Object, Live]],
        published: PublishedState,
    ) -> Listed:
        """List the controller's own ControllerRevisions, if it would re-create protected pods from them."""
        objects = [live for manifest, live in pairs if is_workload_manifest(manifest, kind.kind) and live]
        needs = any(
            kind.observed.protected_revision(live) for live in objects if not isinstance(live, Unreadable)
        )
        needs = needs or bool(revision_needed_next(kind, published.file.state, published.history, pairs))
        if not needs:
            return ()
        # The object keeps its own name after a switch from the parallel strategy.
        name = next(text(at(live, "metadata", "name")) for live in objects if isinstance(live, dict))
        return self._list("apps/v1", CONTROLLER_REVISION, location.key.namespace, kind.observed.pods(name))

    def _check_controller_version(self, kind: Kind) -> str:
        """Check the controller version once per pass. If the CRD cannot be read, the settings are trusted."""
        crd = self.read_crd(kind.observed.definition)
        if kind.kind not in self._version_mismatches:
            self._version_mismatches[kind.kind] = (
                "" if crd is None or isinstance(crd, Unreadable) else self.check_version_mismatch(kind, crd)
            )
        return self._version_mismatches[kind.kind]

    def read_crd(self, name: str) -> Live:
        """Get a CustomResourceDefinition. A built-in kind has none, and so no name."""
        return self._get("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", name) if name else None

    def _gateway_controllers(
        self, published: Iterable[tuple[Object, Live]]
    ) -> dict[NamespacedName, str | Unreadable]:
        """Find the controllers of the Gateways that the route is attached to."""
        routes = [manifest for manifest, _ in published if manifest.get("kind") == ROUTE]
        gateway_names = {
            parent.namespaced_name for route in routes for parent in route_parents(route) if parent.is_gateway
        }
        return {gateway_name: self.gateway_controller(gateway_name) for gateway_name in gateway_names}

    def gateway_controller(self, gateway_name: NamespacedName) -> str | Unreadable:
        """Return the controller name of a Gateway's class."""
        namespace, name = gateway_name
        gateway = self._get(f"{GATEWAY_GROUP}/v1", "Gateway", namespace, name)
        if isinstance(gateway, Unreadable):
            return gateway
        class_name = text(at(gateway, "spec", "gatewayClassName"))
        gateway_class = (
            self._get(f"{GATEWAY_GROUP}/v1", "GatewayClass", "", class_name) if class_name else None
        )
        if isinstance(gateway_class, Unreadable):
            return gateway_class
        controller = text(at(gateway_class, "spec", "controllerName"))
        return controller or Unreadable(
            f"there is no Gateway {name} in {namespace}, or its GatewayClass is missing"
        )


def _with_labels(pods: Iterable[Object], labels: Set[tuple[str, str]]) -> tuple[Object, ...]:
    return tuple(pod for pod in pods if labels <= mapping(at(pod, "metadata", "labels")).items())


def workload_objects(files: Mapping[str, bytes]) -> Iterator[Object]:
    """Yield the Kubernetes objects in the `capacity` and `traffic` sub-folders of a workload."""
    for path, raw in sorted(files.items()):
        value = (
            mapping(load_single_or_none(raw))
            if path.startswith(tuple(f"{subfolder}/" for subfolder in WORKLOAD_SUBFOLDERS))
            else {}
        )
        if value and at(value, "metadata", "name") is not None:
            yield value
