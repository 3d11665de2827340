"""Explain to users which replicas a rollout is waiting for, and why."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import islice

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cluster.observe.replicas.from_pods import is_ready, readiness_changed
from gitops_rollout.cluster.observe.replicas.live import LiveReplicas
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.timeline.rows import ReplicaCount

_MAX_PODS_NAMED = 5
_MAX_PODS_TO_DELETE = 20
"""The most pods in one suggested `kubectl delete`; the next pass names the rest."""


@dataclass(frozen=True, slots=True)
class ReplicaExplainer:
    """Builds the explanation for each condition on a revision's replicas that does not hold."""

    live: LiveReplicas
    pods: tuple[Object, ...]
    list_command: str
    """The `kubectl` command that lists the pods."""
    not_serving: Mapping[str, str]
    """By pod UID, why a Ready pod is not serving."""

    def not_routable(self, revision: str) -> Finding:
        """Report how many replicas are serving, and why the first of the others is not."""
        live_counts = self.live.lasting_counts(revision)
        published = self.live.published_counts.get(revision, {})
        shortfalls = [
            f"{live_counts[name].ready} of {needed} replicas of {name} are serving"
            for name, count in published.items()
            if live_counts[name].ready < (needed := max(count, self.live.count_needed(revision, name, count)))
        ]
        trouble, since = next(self._pod_problems(revision), ("", ""))
        message = (
            "; ".join([*shortfalls, *([trouble] if trouble else [])]) or f"{revision} has no desired replicas"
        )
        return Finding(Answer.NO, message, since, self.list_command)

    def not_updated(self, revision: str) -> Finding:
        """Report what is missing until all replicas run this revision."""
        total, live_counts = self.live.full_counts(revision), self.live.live_counts(revision)
        shortfalls = [
            f"{live.ready} of {count} replicas of {name} run {revision}"
            for name, count in total.items()
            if (live := live_counts.get(name, ReplicaCount())) != ReplicaCount(count, count)
        ]
        others = sum(revision not in replica.matching_revisions for replica in self.live.replicas)
        more = [f"{others} replicas run something else"] if others else []
        more += ["a surge replica is still running"] * any(replica.is_surge for replica in self.live.replicas)
        unready = [trouble for trouble, _ in islice(self._pod_problems(revision), 1)]
        return Finding(Answer.NO, "; ".join([*shortfalls, *more, *unready]), "", self.list_command)

    def not_gone(self, revision: str) -> Finding:
        """Report the remaining pods of a revision, with a command that deletes them."""
        remaining = self.live.serving_only(revision)
        names = sorted(name for replica in remaining for name in replica.pods)
        pods = {text(at(pod, "metadata", "name")): pod for pod in self.pods}
        listed = first_few([_describe(name, pods.get(name, {})) for name in names], _MAX_PODS_NAMED)
        namespace = next((text(at(pod, "metadata", "namespace")) for pod in self.pods), "")
        delete = f"kubectl delete pod -n {namespace} {' '.join(names[:_MAX_PODS_TO_DELETE])}"
        return Finding(
            Answer.NO,
            f"{len(remaining)} replicas still run {revision}: {listed}",
            "",
            self.list_command,
            delete,
        )

    def _pod_problems(self, revision: str) -> Iterator[tuple[str, str]]:
        """Yield a message and a start time for each pod that is not serving, the longest unready first."""
        # Within one object, a pod of the other revision can hold up the controller.
        replicas = () if self.live.one_object else self.live.replicas
        unrelated = {
            name
            for replica in replicas
            if replica.serves and revision not in replica.serves
            for name in replica.pods
        }
        pods = [pod for pod in self.pods if text(at(pod, "metadata", "name")) not in unrelated]
        unready = [
            (readiness_changed(pod), text(at(pod, "metadata", "name")), waiting_reason(pod))
            for pod in pods
            if not is_ready(pod)
        ]
        for since, name, why in sorted(unready):
            yield f"{name} is not ready{f' ({why})' if why else ''}", since
        for pod in pods:
            if reason := self.not_serving.get(text(at(pod, "metadata", "uid"))):
                yield f"{text(at(pod, 'metadata', 'name'))} is Ready but not serving: {reason}", ""


def _describe(name: str, pod: Object) -> str:
    state = "Terminating" if at(pod, "metadata", "deletionTimestamp") else waiting_reason(pod)
    return f"{name} ({state})" if state else name


def waiting_reason(pod: Object) -> str:
    """Return why a pod is not ready: a container's waiting reason, or else a failed condition's reason."""
    waiting = [
        text(at(container, "state", "waiting", "reason"))
        for field in ("initContainerStatuses", "containerStatuses")
        for container in sequence(at(pod, "status", field))
    ]
    conditions = [
        text(condition.get("reason")) for condition in _conditions(pod) if condition.get("status") == "False"
    ]
    return next((reason for reason in (*waiting, *conditions) if reason), "")


def _conditions(pod: Object) -> list[Object]:
    return [mapping(condition) for condition in sequence(at(pod, "status", "conditions"))]
