"""Find the pods of each revision that the scheduler, a queue or a quota has no room for."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from math import ceil

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.cluster.observe.read_results import Listed, Unreadable
from gitops_rollout.cluster.observe.replicas.from_pods import ReplicaCounter
from gitops_rollout.cluster.observe.replicas.live import LiveReplicas, Replica
from gitops_rollout.cluster.observe.replicas.quotas import predicted_refusal, reported_refusal
from gitops_rollout.kinds.pod_sets import PodSet, list_pod_sets
from gitops_rollout.kinds.values import count_pod_gpus
from gitops_rollout.rollout.state.facts import CapacityWait, Observation, PodState
from gitops_rollout.rollout.strategies import graphs


@dataclass(frozen=True)
class CapacityWaitFinder:
    """Finds the waits of one workload. It reads quotas and Deployments only while a rollout lacks pods."""

    counter: ReplicaCounter
    live: LiveReplicas
    observation: Observation
    workloads: Mapping[str, Object]
    """The published workload objects, by name."""
    pods: Mapping[str, Listed]
    """The pods of each of them."""
    list_if_allowed: Callable[[str, str], Listed]
    """Lists an API version and kind in the workload's namespace."""

    def find(self) -> dict[str, CapacityWait]:
        """Return the wait of each revision that has one."""
        found = {}
        states = [pod.state for pod in self.observation.observed_pods or ()]
        for revision in filter(None, (self.live.state.stable, self.live.state.candidate)):
            replicas = [replica for replica in self.live.replicas if revision in replica.serves]
            waits = [wait for replica in replicas for wait in self._unplaced(replica)]
            waits += self._uncreated(revision)
            if not waits:
                continue
            gpus = sum(wait.gpus for wait in waits)
            found[revision] = CapacityWait(
                pods=sum(wait.pods for wait in waits),
                gpus=gpus,
                message=max(waits, key=lambda wait: wait.gpus).message,
                since=min((wait.since for wait in waits if wait.since), default=""),
                starting_pods=self._count_starting(revision, replicas, needs_gpus=gpus > 0),
                stopping_pods=states.count(PodState.TERMINATING),
            )
        return found

    @cached_property
    def _pods_by_name(self) -> dict[str, Object]:
        pods = (pod for listed in self.pods.values() for pod in _or_empty(listed))
        return {text(at(pod, "metadata", "name")): pod for pod in pods}

    def _unplaced(self, replica: Replica) -> Iterator[CapacityWait]:
        for name in replica.pods:
            pod = self._pods_by_name[name]
            if message := _why_unplaced(pod):
                created = text(at(pod, "metadata", "creationTimestamp"))
                yield CapacityWait(1, count_pod_gpus(pod), message, created)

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

    def _uncreated(self, revision: str) -> Iterator[CapacityWait]:
        """Yield the pods of each component that do not exist because of a quota."""
        if self.live.state.candidate is None or revision in self.observation.unapplied:
            return
        for component, size in self._sizes(revision).items():
            missing = self._count_missing(revision, component, size)
            if missing > 0 and (message := next(filter(None, self._refusals(revision, component)), "")):
                pod_sets = self._pod_sets(revision, component)
                gpus = sum(pod_set.count * count_pod_gpus(pod_set.template) for pod_set in pod_sets)
                pods = sum(pod_set.count for pod_set in pod_sets)
                yield CapacityWait(missing, ceil(missing * gpus / max(1, pods)), message)

    def _count_missing(self, revision: str, component: str, size: int) -> int:
        replicas = [replica for replica in self.live.replicas if replica.component == component]
        own = [replica for replica in replicas if revision in replica.serves]
        wanted = self.live.published_counts.get(revision, {}).get(component, 0)
        if self.live.one_object:  # a replica is only created once the one that it replaces has gone
            others = len(replicas) - len(own)
            wanted = min(wanted, self.live.full_counts(revision).get(component, 0) - others)
        return wanted * size - sum(len(replica.pods) for replica in own)

    def _refusals(self, revision: str, component: str) -> Iterator[str]:
        for deployment in _or_empty(self.list_if_allowed("apps/v1", "Deployment")):
            if (message := reported_refusal(deployment)) and self._creates(deployment, revision, component):
                yield message
        for quota in _or_empty(self.list_if_allowed("v1", "ResourceQuota")):
            for pod_set in self._pod_sets(revision, component):
                yield predicted_refusal(quota, pod_set.template)

    def _creates(self, deployment: Object, revision: str, component: str) -> bool:
        """Return whether a Deployment's pods belong to this component of the revision."""
        template = mapping(at(deployment, "spec", "template"))
        labels = mapping(at(template, "metadata", "labels"))
        for name, published in self.workloads.items():
            if self.counter.kind.observed.pods(name).items() <= labels.items():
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


def _or_empty(listed: Listed) -> tuple[Object, ...]:
    return () if isinstance(listed, Unreadable) else listed


def _why_unplaced(pod: Object) -> str:
    """Explain why a pod gets no node, or return ""."""
    is_pending = at(pod, "status", "phase") == "Pending" and not at(pod, "spec", "nodeName")
    if not is_pending or at(pod, "metadata", "deletionTimestamp"):
        return ""
    if gates := sequence(at(pod, "spec", "schedulingGates")):
        return f"held by the scheduling gate {', '.join(text(at(gate, 'name')) for gate in gates)}"
    for condition in sequence(at(pod, "status", "conditions")):
        if at(condition, "type") == "PodScheduled" and at(condition, "status") == "False":
            return text(at(condition, "message")) or text(at(condition, "reason"))
    # A batch scheduler need not write a condition while the pod's gang is queued.
    scheduler = text(at(pod, "spec", "schedulerName"))
    return "" if scheduler in ("", "default-scheduler") else f"not yet placed by the scheduler {scheduler}"
