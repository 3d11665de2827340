"""Explain why a pod gets no node, from its own condition, its queue and a node autoscaler's events."""

import re
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import cached_property
from typing import NamedTuple

from gitops_rollout.api.json_values import Object, at, name_of, sequence, text
from gitops_rollout.cluster.observe.optional_reads import event_time, find_condition, or_empty
from gitops_rollout.cluster.observe.read_results import Listed, Unreadable
from gitops_rollout.cluster.observe.replicas.pod_causes import find_missing_claim
from gitops_rollout.cluster.observe.replicas.queues import kueue_refusal, volcano_refusal
from gitops_rollout.cluster.observe.room import volcano
from gitops_rollout.cluster.observe.room.node_autoscalers import KARPENTER
from gitops_rollout.cluster.observe.room.nodes import is_active, may_use, node_of, requests_of
from gitops_rollout.cluster.observe.room.replacement import DEFAULT_SCHEDULER
from gitops_rollout.cluster.observe.room.shortages import classify
from gitops_rollout.planner.state.room import Shortage
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.workloads.values import read_count

_KUEUE_GATE = "kueue.x-k8s.io/admission"
_VOLCANO_GANG = "pod group is "
_VOLCANO_CAUSE = "Origin reason"
_NODE_CLAIM = re.compile(r"nodeclaim/([-.\w]+)")
_NODE_TIME = timedelta(hours=1)
"""How long an autoscaler's last event is believed."""


class Cause(NamedTuple):
    message: str
    shortage: Shortage = Shortage.UNKNOWN
    names_shortage: bool = True
    """False if the pod may only be waiting for the rest of its gang."""


@dataclass(frozen=True)
class CauseFinder:
    """Explains the pods of one workload. Every list is optional."""

    pods: Sequence[Object]
    list_namespace: Callable[[str, str], Listed]
    list_cluster: Callable[[str, str], Listed]
    now: datetime

    def why_unplaced(self, pod: Object) -> Cause | None:
        if at(pod, "status", "phase") != "Pending" or node_of(pod) or not is_active(pod):
            return None
        if gates := [text(at(gate, "name")) for gate in sequence(at(pod, "spec", "schedulingGates"))]:
            if _KUEUE_GATE in gates and (refusal := kueue_refusal(pod, self._list)):
                # Kueue also names the flavors that a pod does not match.
                is_unmatched = "quota" not in refusal and re.search("doesn't match|untolerated", refusal)
                return Cause(refusal, Shortage.NO_MATCHING_NODE if is_unmatched else Shortage.QUEUE_FULL)
            return Cause(f"held by the scheduling gate {', '.join(gates)}", names_shortage=False)
        cause = self._read_condition(pod)
        if cause is None or find_missing_claim(pod):  # no room would help it
            return None
        if coming := self._find_coming_node(pod):
            return Cause(coming, Shortage.NODE_COMING)
        return self._ask_volcano(pod, cause) if _is_volcanos(pod) else cause

    def _list(self, api_version: str, kind: str) -> tuple[Object, ...]:
        return or_empty(self.list_namespace(api_version, kind))

    def _read_condition(self, pod: Object) -> Cause | None:
        condition = find_condition(pod, "PodScheduled")
        if condition.get("status") == "False":
            message = text(condition.get("message")) or text(condition.get("reason"))
            if message.startswith(_VOLCANO_GANG) and _VOLCANO_CAUSE not in message:
                refusal = volcano_refusal(pod, self._list)
                return Cause(refusal or message, classify(refusal), names_shortage=bool(refusal))
            # Volcano gives this reason to the pods of a gang that would fit.
            return Cause(message, classify(message), condition.get("reason") != "Schedulable")
        # A batch scheduler need not write a condition while the pod's gang is queued.
        scheduler = text(at(pod, "spec", "schedulerName"))
        if scheduler in ("", DEFAULT_SCHEDULER):
            return None
        return Cause(f"not yet placed by the scheduler {scheduler}", names_shortage=False)

    def _find_coming_node(self, pod: Object) -> str:
        """Return the words of Cluster Autoscaler or Karpenter if it is adding a node for a pod, or ""."""
        oldest = max(format_timestamp(self.now - _NODE_TIME), text(at(pod, "metadata", "creationTimestamp")))
        events = [
            event for event in self._autoscaler_events.get(name_of(pod), ()) if event_time(event) >= oldest
        ]
        latest = max(events, key=event_time, default={})
        message = text(latest.get("message"))
        if latest.get("reason") == "TriggeredScaleUp":
            return message
        claim = _NODE_CLAIM.search(message) if latest.get("reason") == "Nominated" else None
        if claim is None:
            return ""
        claims = self.list_cluster(KARPENTER, "NodeClaim")
        if isinstance(claims, Unreadable):
            return message
        return message if any(name_of(found) == claim[1] and _is_starting(found) for found in claims) else ""

    @cached_property
    def _autoscaler_events(self) -> dict[str, list[Object]]:
        """The events that promise a pod a node or withdraw the promise, by the pod's name."""
        events: dict[str, list[Object]] = {}
        for event in self._list("v1", "Event"):
            is_scaling = event.get("reason") in ("TriggeredScaleUp", "NotTriggerScaleUp", "FailedScaleUp")
            is_karpenters = (
                event.get("reason") == "Nominated" or at(event, "source", "component") == "karpenter"
            )
            if at(event, "involvedObject", "kind") == "Pod" and (is_scaling or is_karpenters):
                events.setdefault(text(at(event, "involvedObject", "name")), []).append(event)
        return events

    @cached_property
    def _nodes(self) -> tuple[Object, ...]:
        return or_empty(self.list_cluster("v1", "Node"))

    @cached_property
    def _queues(self) -> volcano.Queues:
        queues = or_empty(self.list_cluster(volcano.API_VERSION, "Queue"))
        return volcano.Queues(queues, self._list(volcano.API_VERSION, "PodGroup"), self._nodes)

    def _ask_volcano(self, pod: Object, cause: Cause) -> Cause:
        """Correct Volcano's words.

        It tests the queue first, then a node's room, and its labels last. A queue that skips a pod writes no
        reason, and on a full cluster every queue is full.
        """
        if self._nodes and not any(may_use(pod, node) for node in self._nodes):
            message = "no node that is ready matches its nodeSelector, affinity and tolerations"
            return Cause(message, Shortage.NO_MATCHING_NODE)
        group = self._queues.group_of(pod)
        if group is None:
            return cause
        queue = self._queues.queue_of(pod)
        gang = [
            member for member in self.pods if self._queues.group_of(member) is group and is_active(member)
        ]
        wanted = sum((requests_of(member) for member in gang if not node_of(member)), Counter[str]())
        if refusal := self._queues.describe_refusal(queue, self._queues.allocated(queue), wanted):
            return Cause(refusal, Shortage.QUEUE_FULL)
        is_complete = len(gang) >= read_count(at(group, "spec", "minMember"), 1)
        is_skipped = is_complete and not cause.names_shortage and cause.message.startswith(_VOLCANO_GANG)
        if not is_skipped and cause.shortage is not Shortage.QUEUE_FULL:
            return cause
        if exhausted := self._queues.find_exhausted(wanted):
            return Cause(f"Volcano's queues have allocated the nodes' {exhausted}", Shortage.NODES_FULL)
        shortage = Shortage.QUEUE_FULL if self._nodes else cause.shortage
        return Cause(f"the Volcano queue {queue} has used its share: {cause.message}", shortage)


def _is_volcanos(pod: Object) -> bool:
    return at(pod, "spec", "schedulerName") == volcano.VOLCANO


def _is_starting(claim: Object) -> bool:
    """Return whether a NodeClaim's node has yet to offer its resources."""
    has_started = find_condition(claim, "Initialized").get("status") == "True"
    return not has_started and not at(claim, "metadata", "deletionTimestamp")
