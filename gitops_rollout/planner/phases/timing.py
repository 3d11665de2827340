"""Decide when a gate (a proposed change, usually a pull request) may open.

A gate that advances a rollout can be delayed in three ways:
- The current step is still soaking: the candidate, the revision being rolled out, must serve it for a set
  time.
- The calendar forbids rollouts: a freeze is active, or the time is outside the policy's rollout windows.
- A prerequisite is missing: a readable policy, an earlier environment, the end of concurrent rollouts, or a
  fix without which stable's pods must stay. `unattended` adds those of a gate that nobody merges.

`gate_timing` combines them into a `GateTiming`. Neither kind of rollback waits for them: abandoning the
candidate for stable (`rolling_back`), or rolling out a revision that was stable earlier
(`advances_former_stable`). The exception is that fix: see `find_awaited_fix`. Nor does a gate that finishes a
round, because capacity is missing until it is taken.

The router policy lists the workers that each revision's routers may use. Its changes are gates too: `BIND`
adds the candidate to it, and `PROMOTE` removes (unbinds) stable. `State.withdraw` is set while the workload
is being deleted.
"""

import copy
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from gitops_rollout.api.hold import Hold, HoldKind, first_hold
from gitops_rollout.api.policy.calendar import Calendar
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, Deletion
from gitops_rollout.planner.allocation.observe import find_room_hold
from gitops_rollout.planner.phases import postponement, promotion, unattended
from gitops_rollout.planner.phases.soak_demand import find_soak_demand
from gitops_rollout.planner.phases.source_spec import succession
from gitops_rollout.planner.state import clocks
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.approvals import Promotion
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.clocks import soak_ends_at
from gitops_rollout.planner.state.facts import Answer, FactType
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import Desired, PlanInput, Presence
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.suggested_commands import suggest_override
from gitops_rollout.planner.state.time_limits import SCHEDULING_TIME
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies import empty_steps, graphs
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.traffic import rounds
from gitops_rollout.planner.traffic.own_routes import find_route_hold, takes_last_replicas
from gitops_rollout.workloads.protocol import Kind

SOURCE_UNREADABLE = unattended.SOURCE_UNREADABLE
_WAKING_WAIT = timedelta(minutes=10)
"""How long a woken workload stays without pods for a person's merge."""
_POLLED_HOLDS = (HoldKind.STABLE_NEEDED, HoldKind.ROOM)


@dataclass(frozen=True, slots=True)
class GateTiming:
    """The time constraints on a gate."""

    opens_at: datetime | None
    """When the soak and any calendar block will both have ended. None if no known end lies ahead."""
    blocked_by: str
    """The calendar block or missing prerequisite, worded to follow "waits for". Empty if there is none."""
    replan_at: datetime | None
    """When to plan again even if no input changes."""
    waits_since: datetime | None = None
    """When the freeze or closed window began, or else when the soak ends."""
    hold: Hold | None = None
    """The cause of `blocked_by`."""
    deferred_hold: Hold | None = None
    """The hold that applies once the round is finished."""
    passes_at: datetime | None = None
    """When a deadline passes the gate without a merge."""
    polls_pipelines: bool = False
    """Whether another pipeline holds the gate."""

    @property
    def may_open(self) -> bool:
        """Return whether the gate may be opened or taken now."""
        return self.opens_at is None and not self.blocked_by


def gate_timing(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> GateTiming:
    """Work out whether a gate may open now, what delays it, and when to plan again."""
    advancing = gate is not None and _is_forward(inputs.kind, builder.state, gate)
    calendar, other_holds = _without_overridden(inputs, builder, _find_override(inputs, builder, gate))
    # An active freeze, or the gap between two rollout windows.
    calendar_block = calendar.closure_at(inputs.now) if advancing else None
    fix = find_awaited_fix(inputs, builder, gate)
    holds = [fix, unattended.decide_unattended(inputs, builder, gate).hold, find_room_hold(inputs, builder)]
    if gate is not None and is_advancing(gate):
        holds.append(postponement.find_retry_hold(inputs, builder))
    next_block_at = None
    if calendar_block is not None:
        holds.append(calendar_block.hold)
    elif advancing:
        # The spec asks for a policy that cannot be read, so even an open gate closes.
        if inputs.desired.presence is Presence.PRESENT and inputs.desired.problems:
            holds.append(find_unknown_policy(inputs.desired, builder.state))
        holds += [hold for hold in other_holds if hold.kind is not HoldKind.STABLE_NEEDED]
        holds += [_find_pipeline_hold(inputs, builder, gate), empty_steps.find_hold(inputs, builder, gate)]
        next_block_at = calendar.next_closing(inputs.now)
    deferred = None
    if gate is not None and rounds.finishes_round(inputs.kind, builder.state, gate):
        deferred = first_hold(holds)
        kinds = _list_holds_within_round(gate)
        holds = [hold for hold in other_holds if advancing and hold.kind in kinds]
        holds.append(fix if gate.step == gates.DRAINED else None)
        calendar_block = None
    hold = first_hold(holds)

    soak_end = _soak_end(inputs, builder, gate)
    block_end = calendar_block.until if calendar_block is not None else None
    cleanup_at = cleanup_deadline(inputs, builder, gate)
    delayed_until = None if cleanup_at is None or is_urgent(inputs, builder, gate) else cleanup_at
    opens_at = max(filter(None, (soak_end, block_end, delayed_until)), default=None)

    delete_at = _auto_delete_time(builder)
    cleanup_at = max(cleanup_at, opens_at or cleanup_at) if cleanup_at and not hold else None
    passes_at = _earliest(
        builder.state.abort.deadline, immediate_rollback_deadline(inputs, builder, gate), cleanup_at
    )
    replan_at = _earliest(
        passes_at,
        next_block_at,
        waking_deadline(inputs.kind, builder.state, gate),
        hold.until if hold and hold.kind is HoldKind.CAPACITY else None,
        delete_at if delete_at is not None and delete_at > inputs.now else None,
        # Keep polling: room can become free, or a fix arrive, without a change of the inputs.
        inputs.now if any(hold and hold.kind in _POLLED_HOLDS for hold in holds) else None,
    )

    waits_since = None if hold else soak_end
    if calendar_block is not None:
        waits_since = calendar_block.since
    opens_at = opens_at if opens_at is not None and opens_at > inputs.now else None
    deferred = None if hold else deferred
    polls = any(each and each.kind is HoldKind.ENVIRONMENT for each in holds)
    return GateTiming(opens_at, str(hold or ""), replan_at, waits_since, hold, deferred, passes_at, polls)


def _earliest(*times: datetime | None) -> datetime | None:
    return min(filter(None, times), default=None)


def merges_itself(kind: Kind, state: State, gate: Gate) -> bool:
    is_promoted = state.approvals.promotion is not None or state.approvals.is_immediate
    return is_promoted or gates.is_automatic(kind, state, gate) or gates.is_preapproved(kind, state, gate)


def waking_wait(kind: Kind, state: State, gate: Gate | None) -> timedelta | None:
    """Return how long stable stays at zero for a woken workload's gate; None if no such gate is due."""
    if gate is None or not state.is_waking or state.candidate is not None:
        return None
    # The forge may run its own checks before an automatic merge, but it may also refuse that merge.
    return max(_WAKING_WAIT, state.limits.progress) if merges_itself(kind, state, gate) else _WAKING_WAIT


def waking_deadline(kind: Kind, state: State, gate: Gate | None) -> datetime | None:
    """Return when stable starts instead of the new revision. The wait begins with the gate's base commit."""
    wait = waking_wait(kind, state, gate)
    return None if wait is None else parse_timestamp(state.since.changed) + wait


def _find_pipeline_hold(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> Hold | None:
    """Return the hold of other pipelines. A failure that is newer than an override holds again."""
    offered = builder.history.get(builder.state.offered)
    if offered is None or gate is None or builder.ends_for_correction:
        return None
    clearance = succession.find_clearance(inputs, builder, offered)
    promoted = _find_override(inputs, builder, gate)
    if clearance.hold is None or (promoted is not None and promoted.override and not clearance.is_rejected):
        return None
    if not clearance.needs_decision or clearance.hold.remedy:
        return clearance.hold
    steps = {step.name for step in gates.rollout_steps(inputs.kind, builder.state)}
    step = gate.base_step if gate.base_step in steps else gates.COMPLETE
    override = suggest_override(
        inputs, ", or go ahead here with", offered.id, step, pipeline=inputs.installation
    )
    return replace(clearance.hold, remedy=f"commit a correction{override}")


def _list_holds_within_round(gate: Gate) -> tuple[HoldKind, ...]:
    """Return the holds that say that this very gate would do harm."""
    if gate.weight is not None:
        return HoldKind.POLICY_NOT_ATTACHED, HoldKind.CLUSTER_UNREACHABLE
    return (HoldKind.ROOM, HoldKind.CLUSTER_UNREACHABLE) if gate.step == gates.DRAINED else ()


def _find_override(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> Promotion | None:
    """Return the promotion that leads to a gate, or that has led to the round which the gate finishes."""
    promoted = builder.approvals.promotion
    is_at_target = promoted is not None and promoted.step == builder.state.published.step
    if is_at_target and rounds.finishes_round(inputs.kind, builder.state, gate):
        return promoted
    return promotion.covering(inputs.kind, builder, gate)


def may_be_held(kind: Kind, state: State, gate: Gate) -> bool:
    """Return whether a gate waits for freezes and prerequisites. Those of an abort or a rollback do not.

    Neither do those that finish a round.
    """
    return _is_forward(kind, state, gate) and not rounds.finishes_round(kind, state, gate)


def _is_forward(kind: Kind, state: State, gate: Gate) -> bool:
    return waits_for_freezes(gate) and not gates.advances_former_stable(kind, state, gate)


def upcoming_timers(inputs: PlanInput, builder: PlanBuilder) -> tuple[datetime, ...]:
    """Return when a freeze, window or drain starts or ends. That changes a plan even if no gate opens."""
    times = [time for freeze in inputs.desired.freezes for time in (freeze.start, freeze.end)]
    for window in builder.policy.windows:
        times += [window.next_start(inputs.now), window.end(inputs.now)]
    for fact, finding in inputs.observation.findings.items():
        if fact.type is FactType.DRAINED and finding.answer is Answer.NO and finding.since:
            times.append(parse_timestamp(finding.since) + builder.limits.drain)
    if not all(inputs.observation.request_replicas(builder.state.stable).values()):
        times.append(parse_timestamp(builder.state.since.changed) + SCHEDULING_TIME)  # it may count as lost
    return tuple(time for time in times if time is not None and time > inputs.now)


def _without_overridden(
    inputs: PlanInput, builder: PlanBuilder, promoted: Promotion | None
) -> tuple[Calendar, tuple[Hold, ...]]:
    """Return the calendar and the other holds, except for those that `promote --override` has lifted."""
    desired, namespace = inputs.desired, inputs.key.namespace
    if promoted is None or not promoted.override:
        # A running rollout has its slot. Only its successor would have to queue.
        holds = (hold for hold in desired.holds if hold.kind is not HoldKind.QUEUE or not builder.rolling_out)
        return Calendar(builder.policy.windows, desired.freezes, namespace), tuple(holds)
    freezes = [freeze for freeze in desired.freezes if freeze.name not in promoted.freezes]
    lifted = (HoldKind.QUEUE, HoldKind.CAPACITY, HoldKind.ROOM, HoldKind.ENVIRONMENT)
    holds = (hold for hold in desired.holds if hold.kind not in lifted)
    return Calendar((), freezes, namespace), tuple(holds)


def find_awaited_fix(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> Hold | None:
    """Return the fix that a gate waits for, because the rollout would end in an outage without it.

    An abort waits only to stop pods that a user's route needs. A former stable revision with an object of its
    own may start and get traffic, and only the removal of the current one waits.
    """
    if hold := find_route_hold(inputs, builder, gate):
        return hold
    state = builder.state
    if gate is None or state.offered is None or gate.route_digest or not waits_for_freezes(gate):
        return None
    leaves_stable = not strategy_of(inputs.kind).one_object and gate.stable_replicas is None
    if (
        leaves_stable
        and gates.targets_former_stable(state)
        and not takes_last_replicas(inputs.kind, state, gate)
    ):
        return None
    return inputs.desired.find_hold(HoldKind.STABLE_NEEDED)


def find_unknown_policy(desired: Desired, state: State) -> Hold | None:
    """Return a hold if the workload's policy is unknown, and none has been accepted before.

    Such a workload has only the built-in policy, which would roll everything out at once. Under a previously
    accepted policy, gates still open for a merge.
    """
    if desired.policy is not None or state.withdraw is not None:
        return None
    # The default proof depends on the pipeline.
    accepted = state.accepted.parsed_policy
    if accepted != copy.replace(BUILT_IN_POLICY, proof=accepted.proof):
        return _find_refused_defaults(desired, state)
    if desired.presence is not Presence.PRESENT:
        remedy = "fix or restore the spec"
        message = f"its policy, which is unknown without a valid spec: {remedy}"
    else:
        remedy = "fix it, or remove the reference to it"
        message = f"its policy, which has never been readable: {remedy}"
    return Hold(HoldKind.POLICY_UNREADABLE, message, remedy=remedy)


def _find_refused_defaults(desired: Desired, state: State) -> Hold | None:
    """Hold a first rollout whose fields cannot be derived. The accepted policy has none of them."""
    wanted, stored = desired.derivation, state.accepted.derived
    if state.candidate is not None or (stored and stored.complete):
        return None
    # A policy that cannot be read leaves the last one in effect, which may not even have steps yet.
    is_new_rollout = desired.spec is not None and not gates.targets_former_stable(state)
    lacks_steps = stored is not None and state.accepted.parsed_policy.steps == BUILT_IN_POLICY.steps
    if not (wanted and wanted.complete) and not (is_new_rollout and lacks_steps):
        return None
    remedy = "correct it as the error says"
    return Hold(HoldKind.POLICY_UNREADABLE, f"its policy, which is refused: {remedy}", remedy=remedy)


def cleanup_deadline(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> datetime | None:
    """Return the earliest time at which `cleanup: Deadline` passes a gate, or None if it never does."""
    state = builder.state
    if gate is None or not gates.is_cleanup(state, gate):
        return None
    if gate.step == gates.DRAINED and graphs.shared_deletion_label(builder.history, state):
        return None  # it would restart the pods that serve
    if gate.step == gates.DRAINED and state.since.progress is not None:
        return parse_timestamp(state.since.progress) + builder.limits.drain  # only the policy has changed
    # A state that this pass has changed gets its time only when it is committed.
    changed = parse_timestamp(state.since.changed) if builder.previous in (None, state) else inputs.now
    return changed + builder.limits.drain


def is_urgent(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> bool:
    """Return whether a gate belongs to an abort, a rollback or a promotion."""
    is_rollback = builder.rolling_back or gates.targets_former_stable(builder.state)
    return is_rollback or promotion.covering(inputs.kind, builder, gate) is not None


def immediate_rollback_deadline(
    inputs: PlanInput, builder: PlanBuilder, gate: Gate | None
) -> datetime | None:
    """Return when a gate of an immediate rollback passes without a merge. None once all traffic has moved."""
    state = builder.state
    if (
        gate is None
        or not state.has_deadlines
        or state.is_draining
        or not gates.advances_former_stable(inputs.kind, state, gate)
    ):
        return None
    wait = builder.limits.reload  # for the pods to start
    if state.has_route and gate.step == gates.DRAINED:
        wait = builder.limits.drain
    elif state.has_route and gate.partition is not None:
        wait = timedelta()  # more pods, for which `capacity` had no room before
    # `since.changed` gets its new time only when this plan is committed.
    is_moving = builder.previous not in (None, state) and not state.since.progress
    return (inputs.now if is_moving else parse_timestamp(clocks.last_progress(state))) + wait


def is_absence_confirmed(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the spec has been missing for two source commits and at least the drain timeout."""
    until = _auto_delete_time(builder)
    return until is not None and until <= inputs.now and inputs.source_commit != builder.state.accepted.commit


def _auto_delete_time(builder: PlanBuilder) -> datetime | None:
    """Return when a removed workload may be deleted automatically, or None if that needs approval."""
    state, policy = builder.state, builder.policy
    if (
        state.withdraw is None
        or state.withdraw.stage != gates.DELETE
        or policy.deletion is not Deletion.AUTOMATIC
    ):
        return None
    return parse_timestamp(state.withdraw.since) + builder.limits.drain


def has_settled(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether `timeouts.settle` has passed since the last commit, or the clock was set back.

    This limits the rate of commits when facts flap.
    """
    waited = inputs.now - parse_timestamp(builder.state.since.changed)
    return waited < timedelta() or waited >= builder.limits.settle


def waiting_since(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> datetime:
    """Return when the rollout began to wait for this gate's facts. A running soak is not a wait.

    This is the latest of: the rollout's last move, the start of the soak's current pause, the start of the
    candidate's outage, and the end of the soak, which may lie in the future.
    """
    state = builder.state
    not_serving = state.health.notServingSince if state.health else None
    latest = parse_timestamp(max(clocks.last_progress(state), state.since.paused or "", not_serving or ""))
    return max(latest, _soak_end(inputs, builder, gate) or latest)


def progress_deadline(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> datetime:
    state = builder.state
    is_serving = state.health is not None and state.health.notServingSince is None
    limit = builder.limits.progress if is_serving else builder.limits.load
    return waiting_since(inputs, builder, gate) + limit


def waits_for_freezes(gate: Gate) -> bool:
    """Return whether a gate is subject to windows, freezes and the other prerequisites.

    Besides the advancing gates, that is the one that scales down stable's own object: it stops pods, and ends
    the chance of an instant rollback.
    """
    return is_advancing(gate) or gate.stable_replicas is not None


def is_advancing(gate: Gate) -> bool:
    """Return whether a gate gives the candidate more replicas or traffic, or prepares for that.

    Gates that return to stable do not, nor does `complete`, nor a `drained` gate without a partition. Neither
    do router policy changes, except the one that adds the candidate.
    """
    safe = {gates.TRAFFIC_TO_STABLE, *gates.POLICY_CHANGES} - {gates.BIND}
    # `drained` removes idle replicas. With a partition, it moves stable's last ones to the candidate, which
    # advances. Without one, it ends the candidate's drain, or scales down stable's own object.
    rolls_back = gate.step in safe or (gate.step == gates.DRAINED and gate.partition is None)
    return not rolls_back and gate.step != gates.COMPLETE


def required_soak_seconds(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> int:
    """Return how many seconds the current step must soak before this gate, or 0 if it need not."""
    return find_soak_demand(inputs, builder, gate).soak


def _soak_end(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> datetime | None:
    """Return when the soak and the delay that this gate waits for end, or None if there is no such time."""
    if gate is None:
        return None
    demand = find_soak_demand(inputs, builder, gate)
    idle = builder.state.since.idle
    ends = (
        soak_ends_at(builder.state, demand.soak) if demand.soak else None,
        parse_timestamp(idle) + timedelta(seconds=demand.idle) if demand.idle and idle else None,
    )
    return max(filter(None, ends), default=None)
