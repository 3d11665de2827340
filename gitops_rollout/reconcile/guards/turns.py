"""Let rollouts that compete for the same GPUs take turns.

The only evidence of competition is a pod that gets no room. So this needs no permission to read nodes, and a
cluster with enough GPUs runs all rollouts at once.

1. A rollout that waits for room gives way to the competitors that are ahead of it, and joins a queue.
2. The first of the queue resumes when one of them has ended.
3. A rollout that finds no room even alone moves to the back of the queue.

The result is a CAPACITY hold for each rollout that must give way or stay queued. The planner acts on it.
`serving_first` adds the rules for rollouts that stop serving pods, and `neighbours` the rule for workloads
that have lost pods.
"""

from collections.abc import Iterator, Sequence
from datetime import datetime

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import mapping
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.planner.state.clocks import last_progress
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.reconcile.guards.contender import PATIENCE, Contender, GpuDemand, hold_behind
from gitops_rollout.reconcile.guards.managed_pods import ManagedPods
from gitops_rollout.reconcile.guards.neighbours import make_room_for_neighbours
from gitops_rollout.reconcile.guards.serving_first import protect_serving_pods
from gitops_rollout.workloads.accelerators import accelerators_by_resource
from gitops_rollout.workloads.pod_sets import list_pod_sets
from gitops_rollout.workloads.values import count_pod_gpus


def find_demands(spec: Spec | None) -> frozenset[GpuDemand]:
    """Return the sorts of GPU that a workload's pods ask for."""
    demands = set()
    for pod_set in list_pod_sets(spec) if spec is not None else ():
        selector = mapping(pod_set.spec.get("nodeSelector"))
        labels = tuple((label, str(selector[label])) for label in sorted(selector))
        if count_pod_gpus(pod_set.template):
            demands |= {
                GpuDemand(name, labels) for name in accelerators_by_resource(pod_set.template) or ("",)
            }
    return frozenset(demands)


def assign_turns(
    contenders: Sequence[Contender], now: datetime, pods: ManagedPods | None = None
) -> dict[WorkloadKey, Hold]:
    """Return the holds of the rollouts that must give way or stay queued."""
    holds: dict[WorkloadKey, Hold] = {}
    for demands in {contender.demands for contender in contenders if contender.needs_turn}:
        rivals = [contender for contender in contenders if contender._competes_with(demands)]
        found = dict(protect_serving_pods(rivals, now))
        found |= {contender.key: hold_behind(ahead) for contender, ahead in _find_waits(rivals, now)}
        for rival in rivals:
            if rival.demands == demands and rival.key in found:
                holds[rival.key] = found[rival.key]
    for key, hold in make_room_for_neighbours(contenders, pods, now).items() if pods else ():
        if hold.kind is HoldKind.CAPACITY or key not in holds:
            holds[key] = hold
    return holds


def find_slot_hold(contender: Contender, now: datetime) -> Hold | None:
    """Return the hold that takes a `maxConcurrent` slot from a rollout whose first pods find no room."""
    state = contender.state
    is_stalled = state.waiting_since is not None and contender.idle_time(now) >= 1
    if not is_stalled or state.published.traffic_percent or not contender.can_give_way:
        return None
    return Hold(HoldKind.CAPACITY, "its turn: other rollouts need its slot (maxConcurrent)")


def _find_waits(rivals: Sequence[Contender], now: datetime) -> Iterator[tuple[Contender, list[Contender]]]:
    """Yield each rollout that must wait, with those that it waits for."""
    started = [rival for rival in rivals if rival.state.candidate and not rival.state.is_postponed]
    active = sorted((rival for rival in started if not _is_idle(rival, now)), key=lambda rival: rival.rank)
    running = [rival for rival in active if rival.state.waiting_since is None]
    queue = sorted((rival for rival in rivals if rival.would_resume), key=_queue_order)
    is_aborting = any(rival.state.offered is None for rival in active)
    # A rollout that has just moved may be about to free GPUs.
    is_settled = all(rival.idle_time(now) >= PATIENCE for rival in rivals)

    for position, rival in enumerate(active):
        if rival.state.waiting_since is None or not rival.can_give_way:
            continue
        waited = rival.idle_time(now)
        if rival.awaits_node and waited < 1:
            continue
        if any(map(_needs_more, active[:position])) and (waited >= PATIENCE or is_aborting):
            yield rival, running or active[:1]
        elif queue and len(active) == 1 and is_settled and waited >= 1:
            yield rival, queue[:1]

    for position, rival in enumerate(queue):
        slots = rival.state.postponed.slots if rival.state.postponed else 1
        if position or is_aborting or len(running) < len(active) or len(active) >= slots:
            yield rival, running or active[:1] or queue[:1]


def _needs_more(contender: Contender) -> bool:
    """Return False for a rollout that has all of its pods, and so can only free GPUs."""
    state = contender.state
    has_all_pods = state.offered is not None and not any((state.partition or {}).values())
    return not has_all_pods or state.waiting_since is not None or not is_parallel(state.strategy)


def _is_idle(contender: Contender, now: datetime) -> bool:
    """Return whether a rollout may never move again unaided, so that no other should wait for it."""
    state = contender.state
    if state.waiting_since is not None:
        return not contender.can_give_way and contender.idle_time(now) >= 1
    is_starting = state.health is not None and state.health.notServingSince is not None
    unmoved = now - parse_timestamp(last_progress(state))
    return not is_starting and not contender.is_soaking and unmoved >= state.limits.load


def _queue_order(contender: Contender) -> tuple[bool, str, WorkloadKey]:
    """Put first those that have kept a candidate, since they also keep their `maxConcurrent` slot."""
    record = contender.state.postponed
    return contender.state.candidate is None, (record.queuedAt or "") if record else "", contender.key
