"""Find the pods of each revision that the scheduler, a queue or a quota has no room for."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import cached_property
from math import ceil
from typing import NamedTuple

from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.cluster.observe.optional_reads import or_empty
from gitops_rollout.cluster.observe.read_results import Listed, Unreadable
from gitops_rollout.cluster.observe.replicas.from_pods import ReplicaCounter
from gitops_rollout.cluster.observe.replicas.live import LiveReplicas, Replica
from gitops_rollout.cluster.observe.replicas.quotas import predicted_refusal, reported_refusal
from gitops_rollout.cluster.observe.room.causes import Cause, CauseFinder
from gitops_rollout.planner.state.clocks import last_progress
from gitops_rollout.planner.state.facts import CapacityWait, Observation, PodState
from gitops_rollout.planner.state.room import Shortage
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.workloads.pod_sets import PodSet, list_pod_sets
from gitops_rollout.workloads.values import count_pod_gpus

_STUCK_AFTER = timedelta(minutes=5)
"""A pod that outlasts its grace period by this much, as on a dead node, is not about to make room."""
_CREATION_TIME = timedelta(minutes=5)
_QUOTA_UNKNOWN = Cause(
    "its pods are not created, perhaps because of a quota. This account may not list resourcequotas, so see "
    "the controller's log"
)


class _WaitingPods(NamedTuple):
    pods: int
    gpus: int
    cause: Cause
    since: str = ""


@dataclass(frozen=True)
class CapacityWaitFinder:
    """Finds the waits of one workload. It reads quotas and queues only while pods are missing or held."""

    counter: ReplicaCounter
    live: LiveReplicas
    observation: Observation
    workloads: Mapping[str, Object]
    """The published workload objects, by name."""
    pods: Mapping[str, Listed]
    """The pods of each of them."""
    list_if_allowed: Callable[[str, str], Listed]
    """Lists an API version and kind in the workload's namespace."""
    now: datetime
    list_cluster_wide: Callable[[str, str], Listed] = lambda *_: Unreadable("not listed")

    def find(self) -> dict[str, CapacityWait]:
        """Return the wait of each revision that has one."""
        found = {}
        for revision in filter(None, (self.live.state.stable, self.live.state.candidate)):
            replicas = [replica for replica in self.live.replicas if revision in replica.serves]
            waits = [wait for replica in replicas for wait in self._unplaced(replica)]
            waits += self._uncreated(revision)
            if not waits:
                continue
            gpus = sum(wait.gpus for wait in waits)
            cause = max(waits, key=_rank_cause).cause
            found[revision] = CapacityWait(
                pods=sum(wait.pods for wait in waits),
                gpus=gpus,
                message=cause.message,
                since=min((wait.since for wait in waits if wait.since), default=""),
                starting_pods=self._count_starting(revision, replicas, needs_gpus=gpus > 0),
                stopping_pods=self._count_stopping(),
                shortage=cause.shortage,
            )
        return found

    def _list(self, api_version: str, kind: str) -> tuple[Object, ...]:
        return or_empty(self.list_if_allowed(api_version, kind))

    @cached_property
    def _pods_by_name(self) -> dict[str, Object]:
        pods = (pod for listed in self.pods.values() for pod in or_empty(listed))
        return {text(at(pod, "metadata", "name")): pod for pod in pods}

    @cached_property
    def _causes(self) -> CauseFinder:
        pods = [*self._pods_by_name.values()]
        return CauseFinder(pods, self.list_if_allowed, self.list_cluster_wide, self.now)

    def _unplaced(self, replica: Replica) -> Iterator[_WaitingPods]:
        for name in replica.pods:
            pod = self._pods_by_name[name]
            if cause := self._causes.why_unplaced(pod):
                created = text(at(pod, "metadata", "creationTimestamp"))
                yield _WaitingPods(1, count_pod_gpus(pod), cause, created)

    def _count_stopping(self) -> int:
        oldest = format_timestamp(self.now - _STUCK_AFTER)
        ends = (text(at(pod, "metadata", "deletionTimestamp")) for pod in self._pods_by_name.values())
        return sum(end >= oldest for end in ends)

    def _count_starting(self, revision: str, replicas: list[Replica], *, needs_gpus: bool) -> int:
        """Count the pods that can become ready without more room.

        A leader cannot without the rest of its replica, nor can a frontend without workers.
        """
        sizes = self._sizes(revision)
        placed: set[str] = set()
        for replica in replicas:
            if len(replica.pods) >= sizes.get(replica.component, 1) and not any(self._unplaced(replica)):
                placed.update(replica.pods)
        return sum(
            pod.name in placed and pod.state is PodState.STARTING and (pod.gpus > 0 or not needs_gpus)
            for pod in self.observation.observed_pods or ()
        )

    def _uncreated(self, revision: str) -> Iterator[_WaitingPods]:
        """Yield the pods of each component that do not exist because of a quota."""
        if self.live.state.candidate is None or revision in self.observation.unapplied:
            return
        for component, size in self._sizes(revision).items():
            if refused := self._find_refused(revision, component, size):
                missing, cause = refused
                pod_sets = self._pod_sets(revision, component)
                gpus = sum(pod_set.count * count_pod_gpus(pod_set.template) for pod_set in pod_sets)
                pods = sum(pod_set.count for pod_set in pod_sets)
                yield _WaitingPods(missing, ceil(missing * gpus / max(1, pods)), cause)

    def _find_refused(self, revision: str, component: str, size: int) -> tuple[int, Cause] | None:
        """Return the number of a component's missing pods, and the cause, if a quota may refuse them."""
        replicas = [replica for replica in self.live.replicas if replica.component == component]
        own = [replica for replica in replicas if revision in replica.serves]
        existing = sum(len(replica.pods) for replica in own)
        wanted = self.live.published_counts.get(revision, {}).get(component, 0)
        if wanted * size <= existing:
            return None
        if self.live.one_object:  # a replica is usually created once the one that it replaces has gone
            others = len(replicas) - len(own)
            wanted = min(wanted, self.live.full_counts(revision).get(component, 0) - others)
        missing = wanted * size - existing
        for deployment in self._list("apps/v1", "Deployment"):
            if (message := reported_refusal(deployment)) and self._creates(deployment, revision, component):
                return max(1, missing), Cause(message, Shortage.QUEUE_FULL)  # a Deployment also surges
        for quota in self._list("v1", "ResourceQuota") if missing > 0 else ():
            for pod_set in self._pod_sets(revision, component):
                if message := predicted_refusal(quota, pod_set.template):
                    return missing, Cause(message, Shortage.QUEUE_FULL)
        return (missing, _QUOTA_UNKNOWN) if missing > 0 and self._may_hide_quota() else None

    def _may_hide_quota(self) -> bool:
        """Return whether quotas are unreadable, and no recent commit or crash explains a missing pod."""
        state = self.live.state
        watched = state.health.watched if state.health else ()
        is_recent = last_progress(state) > format_timestamp(self.now - _CREATION_TIME)
        if is_recent or any(pod.crash or pod.replacements for pod in watched):
            return False
        return isinstance(self.list_if_allowed("v1", "ResourceQuota"), Unreadable)

    def _creates(self, deployment: Object, revision: str, component: str) -> bool:
        """Return whether a Deployment's pods belong to this component of the revision."""
        template = mapping(at(deployment, "spec", "template"))
        labels = mapping(at(template, "metadata", "labels"))
        for name, published in self.workloads.items():
            is_itself = published.get("kind") == "Deployment" and at(deployment, "metadata", "name") == name
            if is_itself or self.counter.kind.observed.pods(name).items() <= labels.items():
                [replica] = self.counter.replicas(published, [template])
                return replica.component == component and revision in replica.serves
        return False

    def _published(self, revision: str) -> Object:
        names = [graph.name for graph in graphs.graphs_of(self.live.state, revision)] or self.workloads
        return next((self.workloads[name] for name in names if name in self.workloads), {})

    def _sizes(self, revision: str) -> Mapping[str, int]:
        recorded = self.counter.history[revision]
        return self.counter.kind.observed.pods_per_replica(recorded.text, self._published(revision))

    def _pod_sets(self, revision: str, component: str) -> list[PodSet]:
        spec = self.counter.kind.observed.read(self._published(revision))
        if spec is None:
            return []
        pod_sets = list_pod_sets(replace(spec, text=self.counter.history[revision].text))
        return [pod_set for pod_set in pod_sets if pod_set.name == component]


def _rank_cause(wait: _WaitingPods) -> tuple[bool, bool, int]:
    """A node is coming for a revision only if none of its pods lacks anything else."""
    return wait.cause.names_shortage, wait.cause.shortage is not Shortage.NODE_COMING, wait.gpus
