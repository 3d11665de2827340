"""The state machine of a return to stable. `state.abort` has its causes, stages and deadlines.

    RECORDED -> RESTORING -> DRAINING -> STOPPING

Traffic leaves the candidate before its pods stop. If stable is too small for all traffic, it grows first, and
traffic follows its ready replicas. `next_move` has that arithmetic.

Each of the two waits also has a gate, which a merge or the cluster's proof passes: `stable-traffic` leads to
`return_all_traffic`, and `drained` ends the drain. Otherwise the deadline ends the wait, so that an abort
never depends on an approval. A deadline stands in for missing knowledge, and does not override what the
cluster shows.

`stable_capacity` moves a shared object's partition, when `Step.partition` says so. `stop_candidate` stops the
candidate's pods in the commit that reaches `STOPPING`, although the move keeps their count. Components that
others depend on, such as prefill, stop after a second drain. The gate `complete` then ends the abort.
"""

from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from enum import Enum, auto

from gitops_rollout.planner.abort.evidence import Evidence, LiveRoute
from gitops_rollout.planner.allocation import return_limits
from gitops_rollout.planner.allocation.model import Action, Move
from gitops_rollout.planner.allocation.next_move import next_move
from gitops_rollout.planner.state.abort import Abort, Cause, Stage
from gitops_rollout.planner.state.time_limits import SYNC_TIME, TimeLimits

_FIRST_SAMPLES = timedelta(minutes=1)
"""The time in which metrics, if there are any, show the requests in flight."""


class Partition(Enum):
    """What a shared object's partition does. It does not apply to revisions with their own objects."""

    KEEP = auto()
    PROTECT = auto()
    """No replica is replaced."""
    BEGIN_RETURN = auto()
    """About half of the replicas return to stable. For a routine cause, one round of them does."""
    CONTINUE_RETURN = auto()
    """If the last ones are at rest and stable needs more, the next return. A round restarts the wait."""


class Remark(Enum):
    """Something that the user is told about a step."""

    SHARE_LOWERED = auto()
    NO_ROOM_FOR_BOTH = auto()
    CANDIDATE_SHORT = auto()
    MAY_BE_LOADING = auto()
    STABLE_CANNOT_SERVE = auto()
    ROLLBACK_DEADLINE = auto()
    DRAIN_DEADLINE = auto()
    OLD_SELECTOR = auto()
    OPEN_CONNECTIONS = auto()


@dataclass(frozen=True, slots=True)
class Step:
    """The next value, and the move that is published with it. `LOWER_WEIGHT` also ends header traffic."""

    abort: Abort
    move: Move
    partition: Partition = Partition.KEEP
    remarks: tuple[Remark, ...] = ()

    def remark(self, remark: Remark) -> Step:
        return replace(self, remarks=(*self.remarks, remark))


def advance_abort(abort: Abort, seen: Evidence, now: datetime) -> Step:
    """Return the next step. Its move is `WAIT` if no count and no weight changes."""
    step = Step(abort, Move.of(seen.allocation, Action.WAIT))
    if abort.cause is not Cause.NONE and seen.setup.is_downtime:
        step = _end_wait(return_all_traffic(step, seen, now))  # a drain would only add to the downtime
    elif abort.stage is Stage.RECORDED:
        step = _begin(step, seen, now)
    else:
        step = _continue_wait(step, seen, now)
        if step.abort.since is None and seen.candidate.has_late_requests:
            step = _start_wait(step, Stage.DRAINING, now)
    return _grow_stable(_with_deadline(step, seen), seen)


def return_all_traffic(step: Step, seen: Evidence, now: datetime) -> Step:
    """Take all traffic from the candidate. Without a route, only the end of its pods does, so none drains."""
    abort = replace(step.abort, is_failing=False, awaits_pods=False, was_stable_emptied=False)
    step = replace(step, abort=abort, move=replace(step.move, action=Action.LOWER_WEIGHT, weight=0))
    return _end_wait(step) if seen.setup.is_unrouted else _start_wait(step, Stage.DRAINING, now)


def is_overdue(abort: Abort, route: LiveRoute | None, limits: TimeLimits, now: datetime) -> bool:
    """Return whether the current wait has reached its deadline. A drain also counts from the route's sync."""
    if abort.deadline is None or abort.deadline > now:
        return False
    if route is None or abort.stage is Stage.RESTORING:
        return True
    if not route.is_current:
        return False
    # A time in the future comes from a cluster whose clock is wrong.
    return route.changed_at is None or not timedelta() <= now - route.changed_at < limits.drain


def _begin(step: Step, seen: Evidence, now: datetime) -> Step:
    """Return all traffic at once if stable can take it. Otherwise return its share, and wait for the rest."""
    stable = seen.stable
    if stable.cannot_regrow:
        return return_all_traffic(step, seen, now).remark(Remark.NO_ROOM_FOR_BOTH)
    if not (stable.needs_replicas or stable.is_unbound or stable.was_down):
        return return_all_traffic(step, seen, now)
    waiting = _start_wait(step, Stage.RESTORING, now)
    if not stable.needs_replicas and not seen.setup.has_own_objects:
        return replace(waiting, partition=Partition.PROTECT)
    # The candidate shrinks only in a later commit, when this weight is in effect.
    weight = 100 if stable.was_down else next_move(seen.allocation, seen.goal).weight
    if not weight and not stable.is_unbound:
        return _lower_weight(step, 0, seen, now)
    abort = replace(waiting.abort, was_stable_emptied=stable.is_published_empty)
    waiting = replace(waiting, abort=abort, partition=Partition.BEGIN_RETURN)
    return _lower_weight(waiting, weight, seen, now) if weight else waiting


def _continue_wait(step: Step, seen: Evidence, now: datetime) -> Step:
    abort = step.abort
    if abort.since is None or seen.predates_wait:
        return step
    if abort.since > now:  # the clock was set back
        return replace(step, abort=replace(abort, since=now))
    if abort.stage is Stage.DRAINING:
        return _drain(step, seen, now)
    if abort.is_rollback:
        step = _follow_ready_replicas(step, seen, now)
    return _wait_for_stable(step, seen, now) if step.abort.stage is Stage.RESTORING else step


def _follow_ready_replicas(step: Step, seen: Evidence, now: datetime) -> Step:
    """Take half of a round: move the traffic that stable can carry now, or free the candidate's GPUs."""
    stable = seen.stable
    move = next_move(seen.allocation, seen.goal)
    is_last = not move.weight or not seen.setup.has_own_objects
    if stable.is_ready and is_last and seen.setup.proves_gates:
        return step  # the rest is left to the gate `stable-traffic`, which the cluster proves
    if seen.setup.extends_deadline and stable.is_observed and not stable.is_ready:
        step = _with_deadline(replace(step, abort=replace(step.abort, awaits_pods=True)), seen)
    if move.action is Action.LOWER_WEIGHT:
        return _lower_weight(step, move.weight, seen, now)
    if _is_overdue(step, seen, now) and not stable.cannot_serve:
        return step  # all traffic moves in this commit
    return replace(step, move=move) if move.action is Action.SHRINK_CANDIDATE else step


def _wait_for_stable(step: Step, seen: Evidence, now: datetime) -> Step:
    """Move the rest at the deadline, or if the candidate loses pods, unless stable cannot serve."""
    stable = seen.stable
    is_late = _is_overdue(step, seen, now)
    waiting = replace(step, partition=Partition.CONTINUE_RETURN)
    if seen.candidate.may_be_loading:
        return _start_wait(waiting, Stage.RESTORING, now) if is_late else step.remark(Remark.MAY_BE_LOADING)
    if stable.cannot_serve and seen.candidate.is_needed:  # a bad candidate is better than no backend at all
        return waiting.remark(Remark.STABLE_CANNOT_SERVE) if is_late else waiting
    if _is_candidate_too_small(seen, step.move.weight) and not stable.is_unbound:
        return return_all_traffic(step, seen, now).remark(Remark.CANDIDATE_SHORT)
    if not is_late or stable.awaits_binding:  # the binding comes first, and restarts the wait
        return waiting
    return return_all_traffic(step, seen, now).remark(Remark.ROLLBACK_DEADLINE)


def _is_candidate_too_small(seen: Evidence, weight: int) -> bool:
    """Return whether it has lost so many replicas that stable would be no more loaded with all traffic."""
    candidate, stable = seen.candidate.capacity, seen.stable.capacity
    can_take_over = candidate is None or stable is None or 100 * candidate <= weight * stable
    return seen.candidate.blocks_return or (seen.candidate.is_short and can_take_over)


def _drain(step: Step, seen: Evidence, now: datetime) -> Step:
    """End a drain at its deadline, unless the live route may still send requests to the leaving pods."""
    abort, route = step.abort, seen.drain.route
    if _can_stop_under_old_selector(abort, seen, now):
        return _end_wait(step).remark(Remark.OLD_SELECTOR)
    if abort.unsynced_at is not None:
        return _start_wait(step, Stage.DRAINING, now) if route is not None and route.is_current else step
    # Any other route counts, even one that avoids these pods: a late sync may yet apply a commit in between.
    # This is recorded, so that a later pass which cannot read the cluster does not stop them either.
    is_late = abort.deadline is not None and abort.deadline <= now
    if is_late and route is not None and not route.is_current:
        return replace(step, abort=replace(abort, unsynced_at=now))
    awaits_count = seen.drain.is_deferred and abort.cause is not Cause.FORCED
    if not awaits_count and _keeps_clients_on_candidate(abort, seen, now):
        return _end_wait(step).remark(Remark.OPEN_CONNECTIONS)
    is_in_use = seen.candidate.is_bound or (seen.drain.has_arrivals and not seen.setup.keeps_connections)
    if awaits_count or is_in_use or not _is_overdue(step, seen, now):
        return step
    return _end_wait(step).remark(Remark.DRAIN_DEADLINE)


def _may_cut_drain(abort: Abort, seen: Evidence) -> bool:
    is_urgent = abort.is_rollback and not abort.is_routine
    return is_urgent and not seen.candidate.is_bound and not seen.stable.cannot_serve


def _can_stop_under_old_selector(abort: Abort, seen: Evidence, now: datetime) -> bool:
    """Return whether an abort should go on although its Service lacks the new selector.

    Until a user's Service has moved to `_services`, any object of its namespace can block its sync. If it
    still selects stable too, the end of the candidate's pods moves the traffic just as well.
    """
    route = seen.drain.route
    if not seen.setup.selects_pods or not _may_cut_drain(abort, seen):
        return False
    if route is None or route.is_current or not route.selects_stable:
        return False
    if abort.cause is Cause.FORCED:
        return True
    if abort.was_selected_alone or not route.selects_candidate:
        return False
    return route.is_sync_known or now - (abort.since or now) >= SYNC_TIME


def _keeps_clients_on_candidate(abort: Abort, seen: Evidence, now: datetime) -> bool:
    """Return whether a drain may only prolong the time that clients spend on the candidate.

    A new selector moves no open connection. So the pods stay only while they are seen to finish old requests.
    """
    drain, settle = seen.drain, seen.setup.limits.settle
    if not seen.setup.keeps_connections or not _may_cut_drain(abort, seen):
        return False
    if drain.route is None or not drain.route.is_current or drain.are_frontends_stopping:
        return False
    waited = now - max(filter(None, (abort.since, drain.route.changed_at)))
    if waited < settle:
        return False
    if abort.cause in (Cause.FAILED, Cause.FORCED) or drain.has_arrivals:
        return True
    return not drain.is_counted and waited >= settle + _FIRST_SAMPLES


def _lower_weight(step: Step, weight: int, seen: Evidence, now: datetime) -> Step:
    if not weight:
        step = return_all_traffic(step, seen, now)
        return step if seen.candidate.is_needed else step.remark(Remark.CANDIDATE_SHORT)
    if weight == step.move.weight:
        return step
    step = replace(step, move=replace(step.move, action=Action.LOWER_WEIGHT, weight=weight))
    return step if seen.setup.is_unrouted else step.remark(Remark.SHARE_LOWERED)


def _grow_stable(step: Step, seen: Evidence) -> Step:
    """Give stable its full size with every move, or as much of it as the move leaves room for."""
    if not step.abort.is_rollback or not seen.setup.has_own_objects:
        return step
    before, move = seen.allocation, step.move
    is_restoring = step.abort.stage is Stage.RESTORING
    has_header = before.route.has_header and move.action is not Action.LOWER_WEIGHT
    after = replace(
        before,
        candidate=replace(before.candidate, published=move.candidate),
        route=replace(before.route, weight=move.weight, has_header=has_header),
        budget=replace(before.budget, regrows_in_rounds=before.budget.regrows_in_rounds and is_restoring),
    )
    stable = return_limits.restored_stable(after, seen.goal)
    only_grows = move.action is Action.WAIT and stable != before.stable.published
    return replace(
        step, move=replace(move, action=Action.GROW_STABLE if only_grows else move.action, stable=stable)
    )


def _start_wait(step: Step, stage: Stage, now: datetime) -> Step:
    has_restored = step.abort.has_restored or stage is Stage.RESTORING
    abort = replace(step.abort, stage=stage, since=now, unsynced_at=None, has_restored=has_restored)
    return replace(step, abort=abort)


def _end_wait(step: Step) -> Step:
    stage = Stage.NONE if step.abort.cause is Cause.NONE else Stage.STOPPING
    return replace(step, abort=replace(step.abort, stage=stage, since=None, unsynced_at=None))


def _with_deadline(step: Step, seen: Evidence) -> Step:
    return replace(step, abort=step.abort.with_deadline(seen.setup.limits, seen.moved_at))


def _is_overdue(step: Step, seen: Evidence, now: datetime) -> bool:
    return is_overdue(step.abort, seen.drain.route, seen.setup.limits, now)
