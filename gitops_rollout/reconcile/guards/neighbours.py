"""Withdraw canaries whose GPUs a workload of the same pipeline needs in order to serve.

That workload may be at rest, and so have no plan. Its pending pods are therefore found in the cluster, with
one request in a pass that has a canary. Only if there are any is the scheduler's queue simulated, with and
without the canaries' spare pods: those beyond the size of their workloads.

A rollout between two rounds counts too. If it replaces small replicas by larger ones, one round leaves GPUs
unused that the next needs, and a canary may have taken them.

Those pods drain before they stop. A workload that will get their GPUs, or those of any other draining
revision, learns of that through `CapacityWait.freed_by`, so that it does not give up meanwhile.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.optional_reads import or_empty
from gitops_rollout.cluster.observe.room import volcano
from gitops_rollout.cluster.observe.room.nodes import is_active, node_of
from gitops_rollout.cluster.observe.room.placement import Demand, Ledger
from gitops_rollout.cluster.observe.room.rivals import NodeMatcher, find_rivals
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.room import BlockedRound
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.guards.contender import PATIENCE, Contender, hold_behind
from gitops_rollout.reconcile.guards.managed_pods import ManagedPods, MissingReplica, PodId, id_of
from gitops_rollout.reconcile.guards.surroundings import ClusterReader, Surroundings
from gitops_rollout.workloads.accelerators import accelerators_by_resource
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.values import read_count

_MAX_WITHDRAWN = 10
"""The most canaries that one pass chooses, because each costs several simulations."""


def may_make_room(contender: Contender) -> bool:
    """Return whether this rule could hold a rollout."""
    state = contender.state
    return state.accepted.parsed_policy.proof is Proof.CLUSTER and (contender.is_canary or state.is_postponed)


def make_room_for_neighbours(
    contenders: Sequence[Contender], pods: ManagedPods, now: datetime
) -> dict[WorkloadKey, Hold]:
    """Return the holds of the canaries that give way or stay queued, and of the workloads that get room."""
    rollouts = [*filter(may_make_room, contenders)]
    is_awaited = any(contender.waits for contender in contenders)
    freeing = [contender for contender in contenders if is_awaited and contender._is_freeing_room(now)]
    blocked = _list_blocked_rounds(contenders, now)
    if not (rollouts or freeing) or not (blocked or pods.pending):
        return {}
    waiting = {key for key, _ in pods.pending}
    spare = {rollout.key: pods.list_spare(rollout) for rollout in contenders if rollout.key in waiting}
    missing = [*pods.find_missing(spare, now), *blocked]
    if not missing:
        return {}
    spare |= {other.key: pods.list_spare(other) for other in rollouts + freeing if other.key not in spare}
    queue = _SchedulerQueue(pods.cluster, missing, spare)
    postponed = [rollout for rollout in rollouts if rollout.state.is_postponed]
    leaving = [rollout for rollout in postponed if spare[rollout.key] and rollout.idle_time(now) < 1]
    canaries = [rollout for rollout in rollouts if rollout.is_canary and spare[rollout.key]]
    helped = queue.place_without(leaving + canaries) - queue.place_without(leaving)
    canaries = [
        canary
        for canary in canaries
        if not _has_yielded_in_vain(canary, spare[canary.key], helped)
        and not _replaces_lost_pods(canary, spare[canary.key], missing, now)
    ]
    leaving += _choose_canaries(queue, leaving, canaries)

    holds = dict(_announce_freed_room(queue, contenders, leaving + freeing, spare))
    placed = queue.place_without(leaving)
    if not placed:
        return holds
    # A pod that stays pending beside free GPUs lacks something else, so the wait for it is short.
    is_freeing = bool(leaving) or any(rollout._has_terminating_pods for rollout in postponed)
    queued = [rollout for rollout in postponed if is_freeing or rollout.idle_time(now) < PATIENCE]
    names = tuple(sorted({workload_ref(replica.key) for replica in placed}))
    hold = Hold(HoldKind.CAPACITY, f"its turn: its GPUs are needed to serve {first_few(names)}", names)
    return holds | {rollout.key: hold for rollout in leaving + queued}


def _list_blocked_rounds(contenders: Sequence[Contender], now: datetime) -> list[MissingReplica]:
    """Return the next round of each rollout that has begun without spare pods, and finds the nodes full."""
    return [
        MissingReplica(rollout.key, frozenset(), format_timestamp(now), rollout.room.blocked)
        for rollout in contenders
        if rollout.room.blocked and rollout.state.runs_candidate and not may_make_room(rollout)
    ]


def _announce_freed_room(
    queue: _SchedulerQueue,
    contenders: Sequence[Contender],
    freeing: Sequence[Contender],
    spare: Mapping[WorkloadKey, Sequence[Object]],
) -> Iterator[tuple[WorkloadKey, Hold]]:
    """Yield a hold for each rollout of which a replica starts once the draining pods of others have gone."""
    placed = queue.place_without(freeing)
    # The queue counts the GPUs of terminating pods as free already.
    needs_drain = {replica.key for replica in placed - queue.place_without(())}
    needs_stop = {replica.key for replica in placed} - needs_drain
    for waiting in contenders:
        others = [
            other for other in freeing if other is not waiting and other._competes_with(waiting.demands)
        ]
        if waiting.key in needs_drain:
            givers = [other for other in others if spare[other.key]]
        elif waiting.key in needs_stop:
            givers = [other for other in others if other._has_terminating_pods]
        else:
            continue
        if givers:
            yield waiting.key, hold_behind(givers, HoldKind.FREED_ROOM)


def observe_with_freed_room(inputs: PlanInput, surroundings: Surroundings) -> tuple[PlanInput, Plan | None]:
    """Observe a workload, and move its FREED_ROOM hold into the description of its waits for room."""
    hold = inputs.desired.find_hold(HoldKind.FREED_ROOM)
    if hold is None:
        return surroundings.observe(inputs)
    desired = replace(inputs.desired, holds=tuple(other for other in inputs.desired.holds if other != hold))
    desired = replace(desired, is_room_coming=True)
    inputs, _ = surroundings.observe(replace(inputs, desired=desired))
    observed = inputs.observation.capacity_waits
    waits = {revision: replace(wait, freed_by=hold.subject) for revision, wait in observed.items()}
    return replace(inputs, observation=replace(inputs.observation, capacity_waits=waits)), None


def _replaces_lost_pods(
    canary: Contender, spare: Sequence[Object], missing: Sequence[MissingReplica], now: datetime
) -> bool:
    """Return whether its own stable lacks pods, and the canary serves already or will do so sooner."""
    lost_at = [replica.since for replica in missing if replica.key == canary.key]
    if not lost_at:
        return False
    has_head_start = all("" < text(at(pod, "status", "startTime")) < min(lost_at) for pod in spare)
    state = canary.state
    recently = format_timestamp(now - PATIENCE * state.limits.progress)
    has_just_loaded = state.health is not None and state.health.readyAt > recently
    is_moving = canary.is_loading_canary or has_just_loaded
    return bool(state.published.traffic_percent) or (has_head_start and is_moving)


def _has_yielded_in_vain(canary: Contender, spare: Sequence[Object], helped: set[MissingReplica]) -> bool:
    if canary.state.postponed is None:
        return False
    # A pod that outlasted its withdrawal may be bound by a volume or an affinity, which are not simulated.
    resumed_at = min(text(at(pod, "metadata", "creationTimestamp")) for pod in spare)
    return all(replica.since < resumed_at for replica in helped)


def _choose_canaries(
    queue: _SchedulerQueue, leaving: list[Contender], canaries: list[Contender]
) -> list[Contender]:
    """Return only as many canaries as help, and prefer those that rank last."""
    canaries = sorted(canaries, key=lambda canary: canary.rank, reverse=True)
    chosen: list[Contender] = []

    def count_placed(length: int) -> int:
        return len(queue.place_without(leaving + chosen + canaries[:length]))

    goal = count_placed(len(canaries))
    while len(chosen) < _MAX_WITHDRAWN and count_placed(0) < goal:
        # The shortest list that reaches the goal cannot do without its last canary.
        length = bisect_left(range(len(canaries)), goal, key=count_placed)
        chosen.append(canaries[length - 1])
        canaries = canaries[: length - 1]
    return chosen


class _SchedulerQueue:
    """Places the pending pods of all teams by priority and age. Without the list of nodes, none fits."""

    def __init__(
        self,
        cluster: ClusterReader,
        missing: Sequence[MissingReplica],
        spare: Mapping[WorkloadKey, Sequence[Object]],
    ) -> None:
        self._missing = missing
        self._spare = spare
        nodes = or_empty(cluster.list_if_allowed("v1", "Node", ""))
        pods = [*filter(is_active, or_empty(cluster.list_if_allowed("v1", "Pod", "")))] if nodes else []
        groups = or_empty(cluster.list_if_allowed(volcano.API_VERSION, "PodGroup", ""))
        self._queues = volcano.Queues((), groups, ())
        self._running = {id_of(pod): pod for pod in pods if node_of(pod)}
        self._ledger = Ledger.of(nodes, [*self._running.values()], self._queues)
        resources = {name for pod in pods if not node_of(pod) for name in accelerators_by_resource(pod)}
        self._rivals = find_rivals(pods, resources, NodeMatcher(nodes), self._queues)
        self._rivals.sort(key=lambda rival: -read_count(at(rival.members[0], "spec", "priority"), 0))

    def place_without(self, rollouts: Iterable[Contender]) -> set[MissingReplica]:
        """Return the missing replicas that get room once the spare pods of these rollouts have gone."""
        gone = {id_of(pod) for rollout in rollouts for pod in self._spare[rollout.key]}
        freed = (self._running[pod] for pod in gone if pod in self._running)
        ledger = self._ledger.without(freed, self._queues)
        placed: set[PodId] = set()
        for rival in self._rivals:
            members = {*map(id_of, rival.members)}
            if gone.isdisjoint(members) and (after := ledger.place(rival.demands)):
                ledger = after
                placed |= members
        found = {replica for replica in self._missing if replica.round is None and replica.pods <= placed}
        for replica in self._missing:
            if replica.round is not None and (after := self._place_round(ledger, replica.round)):
                ledger = after
                found.add(replica)
        return found

    def _place_round(self, ledger: Ledger, blocked: BlockedRound) -> Ledger | None:
        stopped = (self._running[pod] for pod in blocked.stopped if pod in self._running)
        demands = (Demand(Counter(dict(pod.amounts)), pod.nodes) for pod in blocked.started)
        return ledger.without(stopped, self._queues).place(demands)
