"""Forecast whether the room that serving pods free would reach their successors.

The round is simulated: stop stable's pods, let the pending pods that rank first take what they can, and
place the successors. Rules between pods, volumes and device claims are left to the scheduler. Whatever is
unknown counts in the successors' favour, because a false alarm blocks a good rollout.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Protocol

from gitops_rollout.api.json_values import Object, at, mapping, name_of, namespace_of, sequence, text
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import Spec, Thresholds
from gitops_rollout.cluster.observe.optional_reads import or_empty
from gitops_rollout.cluster.observe.read_results import Listed, Live, Unreadable
from gitops_rollout.cluster.observe.replicas.quotas import limit_exceeded_by
from gitops_rollout.cluster.observe.room import volcano
from gitops_rollout.cluster.observe.room.node_autoscalers import (
    KARPENTER,
    STATUS_CONFIG_MAP,
    Growth,
    NodeAutoscalers,
)
from gitops_rollout.cluster.observe.room.nodes import (
    COMPUTE,
    allocatable,
    is_active,
    is_open,
    node_of,
    requests_of,
    selects,
)
from gitops_rollout.cluster.observe.room.placement import Demand, Ledger
from gitops_rollout.cluster.observe.room.replacement import (
    Replicas,
    as_admitted,
    group_replicas,
    list_started,
    list_stopped,
    object_name,
    own_name_pattern,
)
from gitops_rollout.cluster.observe.room.rivals import NodeMatcher, Rival, find_rivals
from gitops_rollout.cluster.observe.room.shortages import classify, scheduler_message
from gitops_rollout.cluster.observe.room.volcano import QUEUE_ANNOTATION, VOLCANO, Queues
from gitops_rollout.planner.state.room import BlockedRound, PodRequest, QueuedPod, RoomForecast, Shortage
from gitops_rollout.workloads.accelerators import accelerators_by_resource
from gitops_rollout.workloads.pod_sets import list_pod_sets
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import kind_named
from gitops_rollout.workloads.values import read_count

_KAI_QUEUE = "kai.scheduler/queue"
_HIGHEST_PRIORITY = 10**9
"""The highest value of a PriorityClass that users may create."""
_WAIT = "Wait until they have started or remove them"
_MAX_NODE_LISTS = 8
"""For a round that frees more nodes, one list of the whole cluster is cheaper."""


class RoomReader(Protocol):
    """The reads of a forecast. `ClusterObserver` documents them."""

    def list_if_allowed(self, api_version: str, kind: str, namespace: str) -> Listed: ...

    def list_pods_on(self, node: str) -> Listed: ...

    def get_if_allowed(self, api_version: str, kind: str, namespace: str, name: str) -> Live: ...


class _NotListed(Exception):
    """Ends a forecast that depends on a list that could not be read."""


def forecast_room(  # noqa: PLR0913
    cluster: RoomReader,
    successor: Spec,
    stable_pods: Sequence[Object],
    replaced: Thresholds,
    *,
    leaves_gap: bool = False,
    pending_since: str = "",
    started: Thresholds | None = None,
    keeps_room: bool = False,
) -> RoomForecast:
    """Judge replacing some replicas of stable, counted with the keys of `kind.counts`, by the successor's.

    With `leaves_gap`, the successors are created only after stable's pods have gone, so a rank in the
    scheduler's queue does not help them. `pending_since` is the creation time of successors that are in that
    queue already. `started` counts the successors, if they differ in size from the replaced replicas. With
    `keeps_room`, later rounds need the GPUs that these successors leave unused, so no other pod may get them.
    """
    kind = kind_named(successor.key.kind)
    if kind is None or not any(list_pod_sets(successor)):
        return RoomForecast(unchecked=f"the pods of a {successor.key.kind} are not known in advance")
    running = [pod for pod in stable_pods if is_active(pod) and node_of(pod)]
    try:
        return _Round(
            cluster,
            kind,
            successor,
            running,
            replaced,
            leaves_gap,
            pending_since,
            started,
            keeps_room,
            [pod for pod in stable_pods if _is_terminating(pod) or (is_active(pod) and not node_of(pod))],
        ).forecast()
    except _NotListed as error:
        return RoomForecast(unchecked=str(error))


@dataclass(frozen=True)
class _Round:
    """The simulation of one round. Each list is read only when the verdict depends on it."""

    cluster: RoomReader
    kind: Kind
    successor: Spec
    stable_pods: Sequence[Object]
    replaced: Thresholds
    leaves_gap: bool
    pending_since: str
    started: Thresholds | None
    keeps_room: bool
    unsettled: Sequence[Object]
    """Stable's pods that are pending or terminating."""

    def forecast(self) -> RoomForecast:
        if unknown := self._explain_unknown_nodes():
            return RoomForecast(unchecked=unknown)
        for template, demand in zip(self._started, self._demands, strict=True):
            if not demand.nodes and not self._growth(template):
                return replace(self._explain_no_node(template), shortage=Shortage.NO_MATCHING_NODE)
        if any(at(template, "spec", "resourceClaims") for template in self._started):
            return RoomForecast(unchecked="devices that pods get through claims are not counted")
        if not self._resources:
            return RoomForecast()
        if refusal := self._find_refusal():
            return replace(refusal, shortage=Shortage.QUEUE_FULL)
        return self._judge_nodes()

    def _judge_nodes(self) -> RoomForecast:
        if self._fits_freed_nodes() and not self._may_have_rivals():
            return RoomForecast()
        fits = self._own_room.place(self._demands) is not None
        forecast = self._judge_rivals() if fits else self._judge_lack_of_room()
        return replace(forecast, shortage=Shortage.NODES_FULL) if forecast.remedy else forecast

    def _optional(self, api_version: str, kind: str, namespace: str = "") -> tuple[Object, ...]:
        return or_empty(self.cluster.list_if_allowed(api_version, kind, namespace))

    def _required(self, api_version: str, kind: str) -> tuple[Object, ...]:
        return _require(self.cluster.list_if_allowed(api_version, kind, ""), kind)

    def _list_pods_on(self, node: str) -> list[Object]:
        """An empty name lists the pods without a node."""
        return [*filter(is_active, _require(self.cluster.list_pods_on(node), "Pod"))]

    @cached_property
    def _matcher(self) -> NodeMatcher:
        return NodeMatcher(self._required("v1", "Node"))

    @cached_property
    def _pods(self) -> list[Object]:
        return [*filter(is_active, self._required("v1", "Pod"))]

    @cached_property
    def _queues(self) -> Queues:
        if not self._resources or self._scheduler != VOLCANO:
            return Queues((), (), ())
        queues = self._required(volcano.API_VERSION, "Queue")
        return Queues(queues, self._required(volcano.API_VERSION, "PodGroup"), self._matcher.nodes)

    @cached_property
    def _stable_names(self) -> set[str]:
        return {object_name(self.kind.observed, pod) for pod in self.stable_pods}

    @cached_property
    def _replicas(self) -> Replicas:
        return group_replicas(self.kind.observed, self.successor, self.stable_pods, self.replaced)

    @cached_property
    def _started(self) -> list[Object]:
        key = self.successor.key
        objects = self._optional(text(self.successor.text.get("apiVersion")), key.kind, key.namespace)
        specs = (self.kind.observed.read(live) for live in objects if name_of(live) in self._stable_names)
        written = [pods.template for spec in specs if spec for pods in list_pod_sets(spec)]
        # Autoscaled groups are counted in percent.
        existing = {unit: len(members) for unit, members in self._replicas.items()}
        counts = {unit: min(count, existing.get(unit, count)) for unit, count in self.replaced.items()}
        templates = list_started(self.successor, self.started or counts)
        return [as_admitted(template, self.stable_pods, written) for template in templates]

    @cached_property
    def _stopped(self) -> list[Object]:
        usable = {name for demand in self._demands if demand.gpus for name in demand.nodes}
        return list_stopped(self._replicas, self.replaced, lambda pod: node_of(pod) in usable)

    @cached_property
    def _resources(self) -> set[str]:
        """The successors' kinds of GPU."""
        return {resource for template in self._started for resource in accelerators_by_resource(template)}

    @cached_property
    def _leader(self) -> Object:
        """The template that stands for the successors' scheduler and priority."""
        return max(self._started, key=lambda template: accelerators_by_resource(template).total())

    @property
    def _scheduler(self) -> str:
        return text(at(self._leader, "spec", "schedulerName"))

    @cached_property
    def _queue(self) -> str:
        """The successors' Volcano queue. Without an annotation, a namespace may have chosen stable's."""
        if not self._resources or self._scheduler != VOLCANO:
            return ""
        written = text(at(self.successor.controls, "metadata", "annotations", QUEUE_ANNOTATION))
        inherited = filter(None, map(self._queues.queue_of, self.stable_pods))
        return written or next(inherited, volcano.DEFAULT_QUEUE)

    @cached_property
    def _demands(self) -> list[Demand]:
        return [self._matcher.demand(template, self._queue) for template in self._started]

    @cached_property
    def _ledger(self) -> Ledger:
        return Ledger.of(self._matcher.nodes, [*filter(node_of, self._pods)], self._queues)

    @cached_property
    def _autoscalers(self) -> NodeAutoscalers:
        status = self.cluster.get_if_allowed(*STATUS_CONFIG_MAP)
        pools = self._optional(KARPENTER, "NodePool")
        return NodeAutoscalers(self._matcher.nodes, pools, None if isinstance(status, Unreadable) else status)

    def _growth(self, template: Object) -> list[Growth]:
        return self._autoscalers.find_growth(template)

    @cached_property
    def _priority(self) -> tuple[int, bool]:
        """The successors' priority, and whether they evict pods with a lower one."""
        name = at(self._leader, "spec", "priorityClassName")
        for known in self._optional("scheduling.k8s.io/v1", "PriorityClass"):
            if name_of(known) == name or (not name and known.get("globalDefault")):
                return read_count(known.get("value"), 0), known.get("preemptionPolicy") != "Never"
        for pod in self._pods if name else ():
            if at(pod, "spec", "priorityClassName") == name:
                return _priority_of(pod), True
        return (_HIGHEST_PRIORITY if name else 0), True

    @cached_property
    def _is_own(self) -> Callable[[Object], bool]:
        pattern = own_name_pattern(self.kind, self.successor, self._stable_names)
        return lambda value: (
            namespace_of(value) == self.successor.key.namespace
            and pattern.fullmatch(object_name(self.kind.observed, value)) is not None
        )

    @cached_property
    def _evictable(self) -> list[Object]:
        """The pods that the successors may preempt. By default, Volcano preempts none."""
        priority, preempts = self._priority
        if self._scheduler == VOLCANO or not preempts:
            return []
        return [
            pod
            for pod in self._pods
            if node_of(pod) and _priority_of(pod) < priority and not self._is_own(pod)
        ]

    @cached_property
    def _own_room(self) -> Ledger:
        """The room of an evicted pod looks free, but its replacement is about to take it."""
        ledger = self._ledger
        for pod in self.unsettled:
            ledger = ledger.place([self._matcher.demand(pod, self._queue)]) or ledger
        return ledger.without([*self._stopped, *self._evictable], self._queues)

    def _fits_freed_nodes(self) -> bool:
        """Return whether the nodes of the stopped pods hold all successors. Their pods are few to list."""
        freed = {node_of(pod) for pod in self._stopped}
        if self.unsettled or len(freed) > _MAX_NODE_LISTS:
            return False
        nodes = [node for node in self._matcher.nodes if name_of(node) in freed]
        placed = [pod for node in sorted(freed) for pod in self._list_pods_on(node)]
        room = Ledger.of(nodes, placed, self._queues).without(self._stopped, self._queues)
        return room.place(replace(demand, nodes=demand.nodes & freed) for demand in self._demands) is not None

    def _may_have_rivals(self) -> bool:
        """Return whether a pending pod, or a job that has none yet, wants the successors' kind of GPU."""
        return any(
            accelerators_by_resource(pod).keys() & self._resources for pod in self._list_pods_on("")
        ) or bool(find_rivals((), self._resources, self._matcher, self._queues))

    def _explain_unknown_nodes(self) -> str:
        """Return why free GPUs cannot be counted, as on virtual nodes or with a DRA driver; else ""."""
        nodes = {name_of(node): node for node in self._matcher.nodes}
        for pod in self.stable_pods:
            if node_of(pod) not in nodes:
                return f"stable's node {node_of(pod)} is not listed"
            if unreported := accelerators_by_resource(pod).keys() - allocatable(nodes[node_of(pod)]).keys():
                return f"stable's node {node_of(pod)} does not report its {min(unreported)}"
        return "" if nodes else "the cluster lists no nodes"

    def _explain_no_node(self, template: Object) -> RoomForecast:
        selected = [node for node in self._matcher.nodes if selects(template, node)]
        if not selected:
            return RoomForecast(
                misfit="no node matches its nodeSelector and node affinity",
                remedy="Correct the nodeSelector or the affinity, or add a node that matches",
            )
        if not any(map(is_open, selected)):
            return RoomForecast(
                misfit="every node that it selects is cordoned or not ready",
                remedy="Uncordon or replace those nodes",
            )
        taints = {
            text(at(taint, "key")) for node in selected for taint in sequence(at(node, "spec", "taints"))
        }
        return RoomForecast(
            misfit=f"it does not tolerate the taints of its nodes ({first_few(sorted(taints))})",
            remedy="Add the toleration, or select other nodes",
        )

    def _find_refusal(self) -> RoomForecast | None:
        """Find a quota or a queue that refuses the successors even after stable's pods have stopped."""
        namespace = self.successor.key.namespace
        for quota in self._optional("v1", "ResourceQuota", namespace):
            pods = _require(self.cluster.list_if_allowed("v1", "Pod", namespace), "Pod")
            leaving = filter(_is_terminating, pods)  # a quota counts a pod until it has gone
            waiting = [pod for pod in pods if is_active(pod) and not node_of(pod) and self._is_own(pod)]
            if limit := limit_exceeded_by(quota, [*self._stopped, *leaving, *waiting], self._started):
                return RoomForecast(
                    misfit=f"it would exceed {limit} of the ResourceQuota {name_of(quota)}",
                    remedy="Raise that quota",
                )
        wanted = sum((demand.amounts for demand in self._demands), Counter[str]())
        used = Counter[str]()
        if self._queues.has_limit(self._queue, wanted):
            used = self._ledger.without(self._stopped, self._queues).used.get(self._queue, used)
        if refusal := self._queues.describe_refusal(self._queue, used, wanted):
            return RoomForecast(misfit=refusal, remedy=volcano.MAKE_QUEUE_ADMIT)
        return None

    def _judge_lack_of_room(self) -> RoomForecast:
        """Judge successors that do not fit today's nodes, of which an autoscaler may add more."""
        growths = [self._growth(template) for template in self._started]
        unscaled = [demand for demand, growth in zip(self._demands, growths, strict=True) if not growth]
        room = self._own_room
        if room.place(unscaled) is not None:
            if all(any(pool.is_certain for pool in growth) for growth in growths if growth):
                return RoomForecast(needs_node=True)
            pool = next(pool for growth in growths for pool in growth if not pool.is_certain)
            unchecked = f"it needs a new node, and the nodes of {pool.pool} are not known"
            return RoomForecast(unchecked=unchecked, needs_node=True)
        largest = max(unscaled, key=lambda demand: demand.gpus)
        if self._stopped and not largest.nodes & {node_of(pod) for pod in self._stopped}:
            freed = first_few(sorted({node_of(pod) for pod in self._stopped}))
            misfit = f"it may not use the nodes that stable would free ({freed}), and the others have no room"
        elif short := _find_short_resource(largest, room):
            amount = "more" if short in COMPUTE else largest.amounts[short]
            misfit = f"a pod needs {amount} {short}, and no node that it may use would have that much free"
        else:
            misfit = "its pods need more room than stable's would free, and the nodes have too little besides"
        blocked = BlockedRound(
            stopped=frozenset((namespace_of(pod), name_of(pod)) for pod in self._stopped),
            started=tuple(
                PodRequest(amounts=tuple(pod.amounts.items()), nodes=pod.nodes) for pod in unscaled
            ),
        )
        remedy = "Free or add nodes that fit its pods, or correct their spec"
        return RoomForecast(misfit=misfit, remedy=remedy, blocked=blocked)

    def _judge_rivals(self) -> RoomForecast:
        rivals = [
            rival
            for rival in find_rivals(self._pods, self._resources, self._matcher, self._queues)
            if not self._is_own(rival.members[0]) and not self._is_behind(rival)
        ]
        if not rivals:
            return RoomForecast()
        shares = self._divide_among_queues(rivals, self._demands)
        before = replace(self._ledger, shares=shares)
        passing: list[Rival] = []  # they fit already
        waiting: list[Rival] = []
        for rival in rivals:
            placed = before.place(rival.demands)
            (passing if placed else waiting).append(rival)
            before = placed or before
        freed = before.without(self._stopped, self._queues)
        if self.leaves_gap:
            freed = replace(freed, shares=self._divide_among_queues(rivals, ()))
        able = [rival for rival in waiting if not self._has_later_queue(rival) and freed.place(rival.demands)]
        after = freed
        for rival in able:
            after = after.place(rival.demands) or after
        left = replace(after, shares=shares).without(self._evictable, self._queues)
        if left.place(self._demands) and not (able and self._loses_room(left)):
            return RoomForecast()
        usable = frozenset[str]().union(*(demand.nodes for demand in self._demands))
        ahead = [
            rival
            for rival in able or passing
            if rival.queue == self._queue != "" or any(demand.nodes & usable for demand in rival.demands)
        ]
        if not ahead:  # even a job that fits no node lowers the share of another queue
            ahead = [rival for rival in rivals if rival.queue not in ("", self._queue)]
        pods = tuple(_describe(member) for rival in ahead for member in rival.members)
        return RoomForecast(ahead=pods, remedy=self._advise(ahead)) if pods else RoomForecast()

    def _loses_room(self, left: Ledger) -> bool:
        """Return whether the rollout needs all room of the stopped pods, and the rivals leave less."""
        if not self.keeps_room:
            return False
        return left.place(self._matcher.demand(pod, self._queue) for pod in self._stopped) is None

    def _is_behind(self, rival: Rival) -> bool:
        """Return whether the scheduler would serve the successors first. Otherwise the older pod wins."""
        pod = rival.members[0]
        is_newer = "" < self.pending_since < text(at(pod, "metadata", "creationTimestamp"))
        if is_newer and rival.queue == self._queue and _priority_of(pod) <= self._priority[0]:
            return True
        if self._scheduler == VOLCANO:  # it ranks by the PodGroup's priority, which Kthena never sets
            return False
        shortage = classify(scheduler_message(pod))
        if shortage is Shortage.NO_MATCHING_NODE:
            return True
        queues = {at(own, "metadata", "labels", _KAI_QUEUE) for own in self.stable_pods}
        if shortage is Shortage.QUEUE_FULL and at(pod, "metadata", "labels", _KAI_QUEUE) not in queues:
            return True
        priority, preempts = self._priority
        meets_successors = self._shares_scheduler(rival) and not self.leaves_gap
        return (preempts or meets_successors) and _priority_of(pod) < priority

    def _has_later_queue(self, rival: Rival) -> bool:
        is_lower = self._queues.priority(rival.queue) < self._queues.priority(self._queue)
        return bool(rival.queue) and is_lower and not self.leaves_gap

    def _shares_scheduler(self, rival: Rival) -> bool:
        return at(rival.members[0], "spec", "schedulerName") in (None, self._scheduler)

    def _divide_among_queues(
        self, rivals: Sequence[Rival], own: Sequence[Demand]
    ) -> dict[str, dict[str, float]]:
        """Return each queue's share while the rivals and these successors are pending."""
        requested = dict(self._ledger.without(self._stopped, self._queues).used)
        for demand in (*own, *(demand for rival in rivals for demand in rival.demands)):
            requested[demand.queue] = requested.get(demand.queue, Counter()) + demand.amounts
        return {resource: self._queues.shares(resource, requested) for resource in self._resources}

    def _advise(self, ahead: Sequence[Rival]) -> str:
        if self._scheduler != VOLCANO:
            if max(_priority_of(rival.members[0]) for rival in ahead) >= _HIGHEST_PRIORITY:
                return _WAIT
            return f"{_WAIT}, or give the new revision a `priorityClassName` that may preempt theirs"
        if not all(rival.queue for rival in ahead):
            return f"{_WAIT}. They have another scheduler, which Volcano's queues do not bind"
        resource = min(self._resources)
        is_guaranteed = self._queues.guarantee(self._queue)[resource] > 0
        if self.leaves_gap and is_guaranteed and not self._queues.is_bounded(ahead[0].queue, resource):
            return f"{_WAIT}. While all GPUs are guaranteed, Volcano lets their queue take any that is free"
        if self._queue != volcano.DEFAULT_QUEUE and all(rival.queue != self._queue for rival in ahead):
            queue = f"the Volcano queue {self._queue}"
            held = self._ledger.used.get(self._queue, Counter())[resource]
        else:
            queue = f"the workload a Volcano queue of its own (annotation `{QUEUE_ANNOTATION}`) with"
            held = sum(requests_of(pod)[resource] for pod in self._pods if node_of(pod) and self._is_own(pod))
        guarantee = f"a `guarantee.resource` of {held + self._extra(resource)} {resource}"
        return f"{_WAIT}, or give {queue} {guarantee} and a `priority` above that of their queue"

    def _extra(self, resource: str) -> int:
        """Return how much more of a resource the successors need than stable frees."""
        wanted = sum(demand.amounts[resource] for demand in self._demands)
        return max(0, wanted - sum(requests_of(pod)[resource] for pod in self._stopped))


def _require(listed: Listed, kind: str) -> tuple[Object, ...]:
    if isinstance(listed, Unreadable):
        raise _NotListed(f"this account could not list the {kind.lower()}s of the whole cluster")
    return listed


def _is_terminating(pod: Object) -> bool:
    return bool(at(pod, "metadata", "deletionTimestamp"))


def _priority_of(pod: Object) -> int:
    return read_count(at(pod, "spec", "priority"), 0)


def _find_short_resource(demand: Demand, room: Ledger) -> str:
    """Return a resource of which no usable node has enough for one pod, or ""."""
    for resource, amount in demand.amounts.items():
        if all(
            room.free[node].get(resource, amount * (resource in COMPUTE)) < amount for node in demand.nodes
        ):
            return resource
    return ""


def _describe(member: Object) -> QueuedPod:
    labels = mapping(at(member, "metadata", "labels"))
    pairs = tuple(sorted((name, text(value)) for name, value in labels.items()))
    return QueuedPod(namespace=namespace_of(member), name=name_of(member), labels=pairs)
