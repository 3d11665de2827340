"""A rollout as its competitors for GPUs see it."""

from dataclasses import dataclass
from datetime import datetime, timedelta

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.plan import Plan, Progress
from gitops_rollout.planner.state.clocks import last_progress
from gitops_rollout.planner.state.facts import LIVE, Answer, CapacityWait, ObservedPod, PodState
from gitops_rollout.planner.state.gate import targets_former_stable
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.room import Shortage
from gitops_rollout.planner.state.room_use import NO_ROOM_USE, RoomUse
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies.graphs import is_shut_down
from gitops_rollout.workloads.own_counts import OwnCounts, read_own_counts
from gitops_rollout.workloads.registry import workload_ref

PATIENCE = 1 / 6
"""The part of `timeouts.progress` for which a pod stays pending, so that a node autoscaler can react."""


@dataclass(frozen=True, slots=True)
class GpuDemand:
    """The sort of GPU that a pod asks for."""

    resource: str
    """Empty for a resource claim."""
    node_labels: tuple[tuple[str, str], ...]

    def overlaps(self, other: GpuDemand) -> bool:
        theirs = dict(other.node_labels)
        may_share_nodes = all(theirs.get(label, value) == value for label, value in self.node_labels)
        return self.resource == other.resource and may_share_nodes


@dataclass(frozen=True, slots=True)
class Contender:
    """A rollout that runs, is postponed, or is about to start or stop pods."""

    key: WorkloadKey
    state: State
    demands: frozenset[GpuDemand] = frozenset()
    would_resume: bool = False
    """Whether it is postponed, and nothing but its turn keeps it from resuming."""
    is_soaking: bool = False
    room: RoomUse = NO_ROOM_USE
    waits: tuple[CapacityWait, ...] = ()
    """The waits of its pods that a freed GPU could end."""
    takes_gate: bool = False
    """Whether it takes a gate without a merge, which a hold would still stop."""
    is_unsynced: bool = False
    pods: tuple[ObservedPod, ...] = ()

    @classmethod
    def from_plan(cls, key: WorkloadKey, before: State | None, after: State, plan: Progress) -> Contender:
        """Describe a rollout by the plan that it gets without a hold. The caller adds `demands`."""
        resumes = bool(before and before.is_postponed and after.postponed and not after.is_postponed)
        waits = plan.seen.capacity_waits.values()
        return cls(
            key,
            before if before and resumes else after,
            would_resume=resumes,
            is_soaking=not resumes and plan.gate_from is not None and plan.hold is None,
            room=plan.room,
            waits=tuple(wait for wait in waits if wait.shortage is not Shortage.NO_MATCHING_NODE),
            takes_gate=isinstance(plan, Plan) and plan.takes_proven_gate,
            is_unsynced=plan.seen.answer_to(LIVE) is Answer.NO,
            pods=plan.seen.observed_pods or (),
        )

    @property
    def needs_turn(self) -> bool:
        """Whether its plan depends on the other rollouts."""
        is_waiting = self.would_resume or self.state.waiting_since is not None or bool(self.waits)
        return is_waiting or bool(self.room.replaced) or self.starts_canary or self.is_loading_canary

    @property
    def starts_canary(self) -> bool:
        """Whether it is about to add pods without a person's merge."""
        return self.room.adds_pods and (self.takes_gate or self.room.merges_itself)

    @property
    def can_give_way(self) -> bool:
        """False for aborts and rollbacks, and where stable could not take over at once."""
        state = self.state
        if not is_parallel(state.strategy) or state.offered is None or targets_former_stable(state):
            return False
        has_stable = not (state.runs_without_stable or is_shut_down(state, state.stable))
        return has_stable and state.published.traffic_percent < 100 and state.rejected is None

    @property
    def is_canary(self) -> bool:
        """Whether it runs pods beyond its workload's size, and could withdraw them."""
        state = self.state
        if self.room.is_controller_surging:
            return state.rejected is None and not targets_former_stable(state)
        # A single replica surges even under `maxSurge: 0`.
        is_stable_whole = not self.room.has_given_up and not state.published.traffic_percent
        has_surge = is_stable_whole or not state.accepted.parsed_policy.capacity.forbids_surge
        return state.candidate is not None and not state.is_postponed and has_surge and self.can_give_way

    @property
    def is_loading_canary(self) -> bool:
        health = self.state.health
        is_loading = health is not None and health.notServingSince is not None
        return is_loading and not self.takes_gate and self.is_canary

    @property
    def may_leave_gpus_unused(self) -> bool:
        """Whether GPUs that its round has freed can look free, because no successor has them yet."""
        state = self.state
        own = read_own_counts(state.accepted.controls)
        old, new = (own.get(name or "", OwnCounts({})).replicas for name in (state.stable, state.candidate))
        return old != new or self._has_terminating_pods or state.published.traffic_percent == 100

    @property
    def _has_terminating_pods(self) -> bool:
        return any(pod.state is PodState.TERMINATING for pod in self.pods)

    def _competes_with(self, demands: frozenset[GpuDemand]) -> bool:
        return any(mine.overlaps(theirs) for mine in self.demands for theirs in demands)

    def _is_freeing_room(self, now: datetime) -> bool:
        """Return whether its pods beyond the workload's size stop after a drain, and that is not overdue."""
        state = self.state
        is_replaced = state.published.traffic_percent == 100 and not self.is_soaking
        if state.candidate is None or not (state.offered is None or state.is_postponed or is_replaced):
            return False
        limits = state.limits
        delay = timedelta(seconds=state.accepted.parsed_policy.retire_delay)
        return now - parse_timestamp(last_progress(state)) < limits.drain + delay + limits.progress

    @property
    def awaits_node(self) -> bool:
        return any(wait.shortage is Shortage.NODE_COMING for wait in self.waits)

    @property
    def rank(self) -> tuple[bool, int, bool, WorkloadKey]:
        """The lowest comes first."""
        state = self.state
        return self.can_give_way, -state.published.traffic_percent, state.waiting_since is not None, self.key

    def idle_time(self, now: datetime) -> float:
        """Return for how long it has waited or not moved, in multiples of its progress timeout."""
        since = parse_timestamp(self.state.waiting_since or last_progress(self.state))
        return (now - since).total_seconds() / max(1, self.state.limits.progress.total_seconds())


def hold_behind(ahead: list[Contender], kind: HoldKind = HoldKind.CAPACITY) -> Hold:
    names = tuple(sorted({workload_ref(contender.key) for contender in ahead}))
    return Hold(kind, f"its turn: it needs the same GPUs as {first_few(names)}", names)
