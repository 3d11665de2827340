"""Limit how many workloads roll out at the same time (`maxConcurrent` in the settings).

Rollouts that compete for GPUs also take turns without that setting: see `rules/turns.py`.

A rollout occupies a slot from the moment its first gate can be merged until it completes or is aborted. Other
rollouts queue for a slot, longest waiting first. Rollbacks neither wait for a slot nor occupy one.

A new revision is `offered` first, and also becomes the `candidate` once a step of it is published. "Rollback"
covers both leaving the candidate (nothing is offered) and offering a revision that was stable before. The
queue is ordered by `since.changed`, the time of the service's last commit for the workload.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import namespace_of
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.gate import targets_former_stable
from gitops_rollout.reconcile.guards.contender import Contender, GpuDemand
from gitops_rollout.reconcile.guards.managed_pods import ManagedPods, list_pending_gpu_pods
from gitops_rollout.reconcile.guards.neighbours import may_make_room
from gitops_rollout.reconcile.guards.turns import assign_turns, find_demands, find_slot_hold
from gitops_rollout.reconcile.rendered_plan import RenderedPlan
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.reconcile.waiting_rollouts import WaitingRollout
from gitops_rollout.workloads.registry import workload_ref

WorkloadDecision = tuple[WorkloadLocation, WorkloadReport | RenderedPlan | WaitingRollout]
"""A workload's location with its rendered plan, its reused report, or a report of why it has no plan."""
PlanWorkload = Callable[[WorkloadKey, Hold | None], WorkloadDecision]
"""Plans one workload. The hold is the reason why its rollout must wait; "" if it may start."""
MAX_NAMED_ROLLOUTS = 10
"""A hold names at most this many rollouts, because every queued workload has a copy of the list."""


def decide_within_limit(  # noqa: PLR0913
    snapshot: Snapshot,
    unchanged: Collection[str],
    limit: int | None,
    decide: PlanWorkload,
    now: datetime | None = None,
    *,
    cluster: ClusterObserver | None = None,
) -> Iterator[WorkloadDecision]:
    """Plan every workload that is not in `unchanged`, with at most `limit` rollouts in progress.

    `unchanged` names the workloads with the same inputs as in the last pass. Workloads that would start a
    rollout are planned last, when the number of occupied slots is known. Among them, those that already have
    a gate branch come first. With `cluster`, canaries also give way to workloads that are not planned.
    """
    changed = [key for key in snapshot.workload_kinds if str(key) not in unchanged]
    # An unchanged workload can only have its first gate open, and that occupies a slot.
    at_rest = (key for key in snapshot.workload_kinds if limit is not None and str(key) in unchanged)
    in_progress = [key for key in at_rest if snapshot.gates_of(key)]
    queue: list[tuple[bool, str, WorkloadKey]] = []  # (has no gate yet, waiting since, workload)
    displacing: list[tuple[WorkloadKey, WorkloadDecision]] = []
    pods = ManagedPods(cluster, snapshot.workload_kinds, snapshot.source.specs) if cluster else None
    for key, (location, decision) in _take_turns(
        snapshot, sorted(changed), limit, decide, now or datetime.now(UTC), pods=pods
    ):
        if limit is not None and isinstance(decision, RenderedPlan) and _starts_rollout(decision):
            follows_rollout = decision.previous_state is not None and decision.previous_state.candidate
            queue.append(
                (bool(follows_rollout) or not snapshot.gates_of(key), decision.state.since.changed, key)
            )
            continue
        if limit is not None and isinstance(decision, RenderedPlan) and _gives_up_slot(decision):
            displacing.append((key, (location, decision)))
            continue
        in_progress += [key] if _is_in_progress(decision) else []
        yield location, decision
    # A successor would go to the end of the queue, so the running rollout goes on unless all have a slot.
    rivals = [*in_progress, *(key for *_, key in queue)]
    lacks_slots = limit is not None and len(rivals) + len(displacing) > limit
    for key, unheld in displacing:
        location, decision = decide(key, _queue_hold(rivals, limit or 0)) if lacks_slots else unheld
        in_progress += [key] if _is_in_progress(decision) else []
        yield location, decision
    for *_, key in sorted(queue):
        if limit is not None and len(in_progress) >= limit:
            yield decide(key, _queue_hold(in_progress, limit))
        else:
            in_progress.append(key)
            yield decide(key, None)


def _take_turns(  # noqa: PLR0913
    snapshot: Snapshot,
    keys: Sequence[WorkloadKey],
    limit: int | None,
    decide: PlanWorkload,
    now: datetime,
    *,
    pods: ManagedPods | None,
) -> Iterator[tuple[WorkloadKey, WorkloadDecision]]:
    """Plan the workloads. Those that compete for GPUs come last, when their competitors are known."""
    contenders = []
    deferred = []
    slots_wanted = 0
    for key in keys:
        location, decision = decide(key, None)
        slots_wanted += _is_in_progress(decision) or (
            isinstance(decision, RenderedPlan) and _starts_rollout(decision)
        )
        contender = _as_contender(key, decision)
        contenders += [contender] if contender else []
        if contender and (contender.needs_turn or (pods and may_make_room(contender))):
            deferred.append((contender, (location, decision)))
        else:
            yield key, (location, decision)
    if deferred:
        specs = snapshot.source.specs
        rivals = [replace(rival, demands=find_demands(specs.get(rival.key))) for rival in contenders]
        holds = assign_turns(rivals, now, pods)
        lacks_slots = limit is not None and slots_wanted > limit
        for contender, unheld in deferred:
            hold = holds.get(contender.key) or (find_slot_hold(contender, now) if lacks_slots else None)
            yield contender.key, decide(contender.key, hold) if hold else unheld


def may_give_way(
    rollouts: Iterable[tuple[WaitingRollout, frozenset[GpuDemand]]],
    namespaces: Collection[str],
    cluster: ClusterObserver | None,
    now: datetime,
) -> bool:
    """Return False if it is certain that none of these waiting rollouts gets a hold.

    `namespaces` are those of all workloads, any of which may lack GPUs.
    """
    contenders = [
        replace(contender, demands=demands)
        for rollout, demands in rollouts
        if (contender := _as_contender(rollout.report.key, rollout))
    ]
    if assign_turns(contenders, now) or any(
        each.room.blocked or find_slot_hold(each, now) for each in contenders
    ):
        return True
    if cluster is None or not any(each.waits or may_make_room(each) for each in contenders):
        return False
    return any(namespace_of(pod) in namespaces for pod in list_pending_gpu_pods(cluster))


def _as_contender(
    key: WorkloadKey, decision: WorkloadReport | RenderedPlan | WaitingRollout
) -> Contender | None:
    result = decision.report if isinstance(decision, WaitingRollout) else decision
    progress = result.plan if isinstance(result, RenderedPlan) else result
    moves_pods = progress.room.replaced or progress.room.adds_pods
    if result.state is None or not (result.state.candidate or result.state.is_postponed or moves_pods):
        return None
    return Contender.from_plan(key, result.previous_state, result.state, progress)


def _starts_rollout(rendered: RenderedPlan) -> bool:
    """Return whether the plan opens or takes the first step of a rollout that is not a rollback."""
    if rendered.state.offered is None or targets_former_stable(rendered.state):
        return False
    return not _keeps_candidate(rendered) and (
        rendered.state.candidate is not None or rendered.plan.gate_to_open is not None
    )


def _keeps_candidate(rendered: RenderedPlan) -> bool:
    """Return whether an earlier rollout goes on. One that has just ended leaves no slot to its successor."""
    before, state = rendered.previous_state, rendered.state
    return (
        before is not None
        and None not in (before.candidate, state.candidate)
        and before.stable == state.stable
    )


def _gives_up_slot(rendered: RenderedPlan) -> bool:
    """Return whether the plan withdraws a running candidate for a newer revision."""
    before, state = rendered.previous_state, rendered.state
    is_withdrawn = before is not None and before.runs_candidate and state.offered is None
    return is_withdrawn and any(note.code == "DRAINS_FIRST" for note in rendered.plan.notes)


def _is_in_progress(decision: WorkloadReport | RenderedPlan | WaitingRollout) -> bool:
    state = decision.report.state if isinstance(decision, WaitingRollout) else decision.state
    return state is not None and state.candidate is not None and state.offered is not None


def _queue_hold(in_progress: Sequence[WorkloadKey], limit: int) -> Hold:
    """Build the hold that names the rollouts occupying the slots."""
    names = [workload_ref(key) for key in sorted(in_progress)]
    ahead = " or ".join([*names[:2], *([f"one of {len(names) - 2} more"] if len(names) > 2 else [])])
    message = f"{ahead} has to complete first: at most {limit} roll out at once (maxConcurrent)"
    return Hold(HoldKind.QUEUE, message, tuple(names[:MAX_NAMED_ROLLOUTS]))
