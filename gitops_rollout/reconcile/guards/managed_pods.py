"""Find the replicas that a pipeline's workloads lack, and the spare pods that its rollouts could free."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property, partial

from gitops_rollout.api.json_values import Object, at, name_of, namespace_of, text
from gitops_rollout.api.policy.strategy import Strategy, is_parallel
from gitops_rollout.api.workload import WHOLE, Spec, WorkloadKey
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.optional_reads import or_empty
from gitops_rollout.cluster.observe.room.causes import CauseFinder
from gitops_rollout.cluster.observe.room.nodes import is_active, node_of
from gitops_rollout.cluster.observe.room.replacement import (
    Replicas,
    group_replicas,
    list_stopped,
    object_name,
)
from gitops_rollout.planner.phases.observation.health import SCHEDULING_DELAY
from gitops_rollout.planner.state.room import BlockedRound, Shortage
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.own_sizes import Sizes
from gitops_rollout.planner.traffic import routing
from gitops_rollout.reconcile.guards.contender import Contender
from gitops_rollout.workloads.accelerators import accelerators_by_resource
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.validation.names import workload_stem

PodId = tuple[str, str]


def id_of(pod: Object) -> PodId:
    return namespace_of(pod), name_of(pod)


def list_pending_gpu_pods(cluster: ClusterObserver) -> list[Object]:
    return [pod for pod in cluster.list_unplaced_pods() if is_active(pod) and accelerators_by_resource(pod)]


@dataclass(frozen=True, slots=True)
class MissingReplica:
    """The GPU pods of one replica that find the nodes full. It serves only if all of them get room."""

    key: WorkloadKey
    pods: frozenset[PodId]
    since: str
    round: BlockedRound | None = None
    """Set instead of `pods` if the replica is not created until there is room for it."""


@dataclass(frozen=True)
class ManagedPods:
    """Reads the pods of one pipeline's workloads during one pass, on demand."""

    cluster: ClusterObserver
    kinds: Mapping[WorkloadKey, Kind]
    specs: Mapping[WorkloadKey, Spec]
    _by_object: dict[tuple[str, str], dict[str, list[Object]]] = field(default_factory=dict)

    @cached_property
    def pending(self) -> dict[tuple[WorkloadKey, str], list[Object]]:
        """The GPU pods without a node, by their workload and the name of their object."""
        kinds = {key.kind: kind for key, kind in self.kinds.items()}
        found: dict[tuple[WorkloadKey, str], list[Object]] = {}
        for pod in list_pending_gpu_pods(self.cluster):
            for kind in kinds.values():
                name = object_name(kind.observed, pod)
                if key := self._find_workload(kind, namespace_of(pod), name):
                    found.setdefault((key, name), []).append(pod)
        return found

    def find_missing(
        self, spare: Mapping[WorkloadKey, Sequence[Object]], now: datetime
    ) -> Iterator[MissingReplica]:
        """Yield the pending replicas that are not spare, once a node autoscaler has had time to react."""
        pending_ids = {id_of(pod) for pods in self.pending.values() for pod in pods}
        pending_ids -= {id_of(pod) for pods in spare.values() for pod in pods}
        list_cluster = partial(self.cluster.list_if_allowed, namespace="")
        for (key, name), pods in self.pending.items():
            list_namespace = partial(self.cluster.list_if_allowed, namespace=key.namespace)
            finder = CauseFinder(pods, list_namespace, list_cluster, now)
            # `spare` comes from this later list, so a pod that it lacks may have been spare too.
            needed = [pod for pod in self._list_pods(key, name) if id_of(pod) in pending_ids]
            for replicas in self._group(key, name, needed).values():
                for members in replicas.values():
                    since = min(text(at(pod, "metadata", "creationTimestamp")) for pod in members)
                    shortages = {cause.shortage for cause in map(finder.why_unplaced, members) if cause}
                    if Shortage.NODES_FULL in shortages and since <= format_timestamp(now - SCHEDULING_DELAY):
                        yield MissingReplica(key, frozenset(map(id_of, members)), since)

    def list_spare(self, rollout: Contender) -> list[Object]:
        """Return a rollout's pods beyond the size of its workload."""
        key = rollout.key
        state = rollout.state
        kind = self.kinds[key].under(state.strategy)
        if state.candidate is None or state.shares_object:
            return []
        if not is_parallel(state.strategy):
            if not rollout.room.is_controller_surging and not (state.is_postponed and not kind.splits):
                return []
            pods = self._list_pods(key, routing.object_name(state, state.stable) or key.name)
            new = {pod.name for pod in rollout.pods if state.stable not in pod.revisions}
            return [pod for pod in pods if name_of(pod) in new]
        is_replaced = state.published.traffic_percent == 100 and state.offered is not None
        added = state.stable if is_replaced else state.candidate
        kept = graphs.replicas_of(state, graphs.other_revision(state, added))
        given_up = {}
        for unit in kind.counts(state.accepted.controls):
            sizes = Sizes.of(kind, state, unit)
            count, convert = (
                (sizes.candidate, sizes.to_stable) if is_replaced else (sizes.stable, sizes.to_candidate)
            )
            given_up[unit] = convert(max(0, count - kept.get(unit, count)))
        names = {graph.name for graph in graphs.graphs_of(state, added)}
        spare = []
        for name in sorted(names - graphs.shared_graph_names(state, added)):
            units = self._group(key, name, self._list_pods(key, name))
            surplus = {
                unit: max(0, len(replicas) - given_up.get(unit, given_up.get(WHOLE, 0)))
                for unit, replicas in units.items()
            }
            spare += list_stopped(units, surplus, lambda pod: not node_of(pod))
        return spare

    def _list_pods(self, key: WorkloadKey, name: str) -> list[Object]:
        scope = (key.kind, key.namespace)
        if scope not in self._by_object:
            index = self._by_object[scope] = {}
            for pod in filter(is_active, or_empty(self.cluster.list_if_allowed("v1", "Pod", key.namespace))):
                index.setdefault(object_name(self.kinds[key].observed, pod), []).append(pod)
        return self._by_object[scope].get(name, [])

    def _group(self, key: WorkloadKey, name: str, pods: Sequence[Object]) -> Replicas:
        """Group pods into replicas by their live object, since the source may be invalid or ahead of it."""
        if not pods:
            return {}
        kind = self.kinds[key]
        live = self.cluster.get_if_allowed(kind.api_versions[0], key.kind, key.namespace, name)
        spec = (kind.observed.read(live) if isinstance(live, dict) else None) or self.specs.get(key)
        return group_replicas(kind.observed, spec, pods, {WHOLE: 1}) if spec else {}

    def _find_workload(self, kind: Kind, namespace: str, name: str) -> WorkloadKey | None:
        """Return the workload of an object, which may be named after a revision and a shortened name."""
        stem = workload_stem(name)
        for own_name in filter(None, (name, stem)):
            if (key := WorkloadKey(kind=kind.kind, namespace=namespace, name=own_name)) in self.kinds:
                return key
        parallel = kind.under(Strategy.PARALLEL).parallel
        if stem is None or parallel is None:
            return None
        for key in self.kinds:
            is_similar = key.kind == kind.kind and key.namespace == namespace and key.name.startswith(stem)
            spec = self.specs.get(key) if is_similar else None
            if spec is not None and workload_stem(parallel.name(key, "", (), spec.text)) == stem:
                return key
        return None
