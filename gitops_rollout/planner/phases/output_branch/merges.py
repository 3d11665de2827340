"""Detect a merged gate on the output branch and apply it to the state.

An approval is read from the content of the rollout file, not from the shape of the Git history, so a merge, a
squash, a rebase and a cherry-pick are equivalent. It is valid only if it matches the gate that the recorded
state calls for and is based on the service's last commit. `take_gate` applies a gate, and is also used for
gates that are taken automatically or by command.
"""

from dataclasses import replace
from enum import StrEnum

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.policy.policy import MAX_FORMER_STABLES
from gitops_rollout.planner.abort import causes, publish, waits
from gitops_rollout.planner.allocation.publish import (
    publish_traffic,
    with_diversion,
    without_diversion,
)
from gitops_rollout.planner.phases import due_gate, timing, vetoes
from gitops_rollout.planner.phases.output_branch import candidate_edits, reverted_approvals
from gitops_rollout.planner.phases.promotion import is_rollout_gate
from gitops_rollout.planner.phases.source_spec import replica_ownership, succession
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state import live_groups, rollout_file
from gitops_rollout.planner.state.approvals import Approval
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.state.inputs import PlanInput, PublishedPlanInput, PublishedState
from gitops_rollout.planner.state.model import State, Withdraw
from gitops_rollout.planner.state.partition_math import lowest_partition
from gitops_rollout.planner.state.router_state import is_router_change, manages_routers
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.strategies import own_sizes, pacing
from gitops_rollout.planner.strategies.bounds import replica_bounds, step_reached
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.traffic import pool_lifecycle, rounds, route_gates, routing
from gitops_rollout.planner.traffic.own_routes import find_route_hold
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.workloads.protocol import Kind

_LATE_HOLDS = (
    HoldKind.FREEZE,
    HoldKind.WINDOW,
    HoldKind.STABLE_NEEDED,
    HoldKind.POLICY_NOT_ATTACHED,
    HoldKind.ROOM,
)
"""The holds that still stop a merged downtime. The others leave a gate open, or concern only its opening."""


class MergeOutcome(StrEnum):
    """How the rollout file's approval and `Fence` have changed since the service's last commit."""

    UNTOUCHED = "Untouched"
    FRESH = "Fresh"
    """The due gate was merged."""
    WITHDRAWN = "Withdrawn"
    """The last approval was reverted."""
    VOID = "Void"
    """The change approves nothing, for example because an outdated gate was merged."""


def apply_merges(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Apply a merged or reverted gate, then any manual edits of the candidate."""
    published = inputs.published
    approval = published.file.approved
    due = _find_mergeable_gate(inputs, builder, approval)
    merge = classify_merge(inputs.kind, published, builder, due)
    if merge is MergeOutcome.FRESH and due and _deleted_files_were_edited(inputs, published, due):
        merge = MergeOutcome.VOID
    strategy = strategy_of(inputs.kind)
    code, why_withheld = _why_withheld(inputs, builder, due)
    if merge is MergeOutcome.FRESH and due and (cause := _find_late_hold(inputs, builder, due)):
        message = f"gate {due.step} was merged, but stable keeps running: the downtime waits for {cause}"
        builder = builder.note("MERGE_WITHHELD", message)
        return candidate_edits.handle_candidate_edits(inputs, published, builder, trusted=False)
    match merge:
        case MergeOutcome.FRESH if why_withheld:
            builder = builder.note(code, why_withheld)
        case MergeOutcome.FRESH if approval is not None and due is not None:
            builder = take_merged_gate(
                inputs, pool_lifecycle.delete_retired_objects(inputs, builder), due, approval
            )
        case MergeOutcome.WITHDRAWN:
            builder = reverted_approvals.fall_back_to_approval(inputs, builder, approval)
            # Each would take the reverted step again.
            builder = builder.revoke_approvals().drop_postponement().with_published(goal=None)
            builder = builder.mark_inconclusive(accepted=False)
        case MergeOutcome.VOID:
            builder = builder.note(
                "GATE_STALE",
                "the merged gate was already closed or replaced, so it approves nothing; see "
                "`gitops-rollout gate list`",
            )
    # Edits that arrive with an outdated gate, a revert or a damaged rollout file never count as approval.
    trusted = merge in {MergeOutcome.UNTOUCHED, MergeOutcome.FRESH} and not published.recovery_reason
    # Nor do they unless the cluster is known to honour the partition field.
    trusted = trusted and strategy.honours_partition(inputs.observation)
    return candidate_edits.handle_candidate_edits(inputs, published, builder, trusted=trusted)


def _why_withheld(inputs: PlanInput, builder: PlanBuilder, due: gates.Gate | None) -> tuple[str, str]:
    """Return the code and the message if a merge of this gate must have no effect."""
    if due is not None and due.step == gates.COMPLETE and inputs.stop is not None and inputs.stop.rejects:
        return "MERGE_WITHHELD", f"gate {due.step} was merged, but has no effect: it met an emergency stop"
    # The service scales stable down only now, so it can still refrain if a fix has become due meanwhile.
    fix = inputs.desired.find_hold(HoldKind.STABLE_NEEDED) or find_route_hold(inputs, builder, due)
    if due is not None and due.stable_replicas is not None and fix is not None:
        return "MERGE_WITHHELD", f"gate {due.step} was merged, but has no effect: it waits for {fix}"
    return "NOT_KEPT", strategy_of(inputs.kind).withheld(inputs.observation, builder.state, due)


def _find_mergeable_gate(
    inputs: PlanInput, builder: PlanBuilder, approval: Approval | None
) -> gates.Gate | None:
    due = due_gate.next_gate_due(inputs.kind, builder.history, builder.state)
    # Router policy changes are never opened as gates, so no merge can approve one.
    if due is None or is_router_change(due):
        return None
    if due.goal and approval is not None and due.undivided.matches_approval(approval):
        return due.undivided  # it was opened before the file's format was raised
    return due


def _find_late_hold(inputs: PlanInput, builder: PlanBuilder, due: gates.Gate) -> str:
    """Describe a hold that arose just before a downtime was merged, unless stable may have stopped."""
    state = builder.state
    if not state.stops_stable_first or state.candidate is not None or due.partition is None:
        return ""
    if not inputs.applies_to_cluster or gates.targets_former_stable(state):
        return ""
    if inputs.desired.suspended:
        return "the end of its suspension"
    hold = timing.gate_timing(inputs, builder, due).hold
    return hold.message if hold is not None and hold.kind in _LATE_HOLDS else ""


def _deleted_files_were_edited(inputs: PlanInput, published: PublishedState, due: gates.Gate) -> bool:
    """Return whether a gate that deletes objects was merged together with changes to their files.

    No gate changes the files of the objects that it deletes. Such a change may have restored their prune
    protection, which must be removed again first.
    """
    deleting_gates = {gates.UNPROTECTED, *(() if strategy_of(inputs.kind).one_object else {gates.COMPLETE})}
    routed = published.last_written.state.routed
    edited = published.edited_files - {rollout_file.NAME}
    if due.step in deleting_gates:
        return bool(edited)
    deletes_pools = routed is not None and bool(routed.retiring or routed.removed)
    return deletes_pools and any(path.startswith("traffic/") for path in edited)


def classify_merge(
    kind: Kind, published: PublishedState, builder: PlanBuilder, due: gates.Gate | None
) -> MergeOutcome:
    """Classify the approval at the branch head.

    `due` must come from the recorded state, not from the current source, which the reviewer has not seen.
    """
    approval, fence = published.file.approved, published.file.fence
    if approval == published.last_written.approved and fence == published.last_written.fence:
        return MergeOutcome.UNTOUCHED
    if approval is not None and due is not None and due.matches_approval(approval):
        is_on_last_commit = approval.base == str(published.last_written.fence)
        if is_on_last_commit and fence.seq == builder.state.seq + 1:
            return MergeOutcome.FRESH
    if reverted_approvals.is_approval_reverted(kind, builder, approval):
        return MergeOutcome.WITHDRAWN
    return MergeOutcome.VOID


def take_merged_gate(
    inputs: PlanInput, builder: PlanBuilder, gate: gates.Gate, approval: Approval
) -> PlanBuilder:
    """Take a gate that a person has merged, with all that this merge approves."""
    if is_rollout_gate(gate):
        builder = builder.renew_approval()
    if gate.approves_rest:
        builder = builder.with_state(approvedOnce=builder.state.rollout_approval)
    return take_gate(inputs, builder, gate, approval)


def take_gate(inputs: PlanInput, builder: PlanBuilder, gate: gates.Gate, approval: Approval) -> PlanBuilder:
    """Record an approval and apply its gate to the state."""
    is_diverted = bool(builder.state.published.diverted)
    room = rounds.find_room_use(inputs.kind, builder.history, builder.state, gate)
    builder = replace(builder, state=without_diversion(builder.state), approved=approval, room=room)
    # `unprotected` deletes whatever has lost its prune protection: the workload during a deletion, and
    # otherwise the route.
    deletes_route = gate.step == gates.UNPROTECTED and builder.state.withdraw is None
    if deletes_route or gate.step in (gates.ATTACH, gates.TAKE_OVER, gates.DETACH):
        builder = _apply_route_gate(builder, gate)
    elif gate.step == gates.REPLICAS:
        builder = replica_ownership.release_counts(inputs.kind, builder)
    elif gate.stable_replicas is not None:
        builder = strategy_of(inputs.kind).stable_shrinks(inputs, builder, gate)
    elif gate.step == gates.TRAFFIC_TO_STABLE:
        builder = publish.remove_candidate_traffic(inputs, builder)
    elif gate.step == gates.DRAINED and gate.partition is None:
        builder = replace(builder, state=waits.end_by_gate(builder.state))
    elif gate.step in (gates.COMPLETE, gates.DELETE, gates.UNPROTECTED):
        builder = _apply_workload_gate(inputs, builder, gate)
    elif gate.partition is None:
        builder = _apply_traffic_gate(inputs, _resume(builder), gate)
    else:
        builder = _apply_step_gate(inputs, _resume(_keep_restored(builder)), gate)
    if is_diverted and builder.rolling_out:
        builder = replace(builder, state=with_diversion(builder.state))
    return replace(builder, state=own_sizes.with_current_counts(inputs.kind, builder.state))


def _resume(builder: PlanBuilder) -> PlanBuilder:
    return builder.with_postponement(queuedAt=None, retryAt=None, causedOutage=False)


def _apply_route_gate(builder: PlanBuilder, gate: gates.Gate) -> PlanBuilder:
    """Apply a gate that attaches the route, lets it take over, detaches it or finally removes it.

    `routed.stage` is "beside" while the user's route that this one replaces still exists, "alone" otherwise,
    and "leaving" once it is being removed.
    """
    routed, wanted_route = builder.state.routed, routing.wanted_route(builder.state)
    if routed is None:
        return builder
    match gate.step:
        case gates.ATTACH if wanted_route is not None:
            named = [route.replaces for route in wanted_route.routes if route.replaces]
            before = replace(routed, stage="alone") if routed.stage == "leaving" else routed
            replaced = tuple(filter(before.has_replaced, named))
            after = replace(routed, terms=wanted_route.to_json(), stage="alone", replaced=())
            if routed.awaits_pool_switch:
                after = replace(after, pools=routed.pools[1:], retiring=(routed.pools[0], *routed.retiring))
            # Start beside a route of the user that is newly replaced, or was not taken over yet.
            if len(replaced) < len(named):
                after = replace(after, stage="beside", replaced=replaced)
        case gates.TAKE_OVER:
            after = replace(routed, stage="alone", replaced=())
        case gates.DETACH:
            after = replace(routed, stage="leaving", replaced=())
        case _:
            after = replace(routed, terms=None, stage="alone")
    return builder.with_state(routed=after)


def _apply_workload_gate(inputs: PlanInput, builder: PlanBuilder, gate: gates.Gate) -> PlanBuilder:
    """Apply `complete`, or one of the two gates that delete the workload."""
    state, now = builder.state, format_timestamp(inputs.now)
    match gate.step:
        case gates.COMPLETE if state.offered is not None:
            builder = vetoes.mark_completed(causes.end_rollout(builder), state.offered)
            # `turns` counts the reorderings of the old stable's roles, and starts again.
            return builder.with_state(stable=state.offered, stables=_list_former_stables(state), turns=0)
        case gates.COMPLETE:  # nothing is offered: this ends a rollback to stable
            # The next revision may start before stable can answer again.
            is_down = inputs.observation.answer_to(Fact(FactType.ROUTABLE, state.stable)) is Answer.NO
            return causes.end_rollout(builder).with_state(
                stableAnswers=state.stableAnswers if is_down else ()
            )
        # Deletion moves to its next stage: first without prune protection, then removing the folder.
        case gates.DELETE:
            return builder.with_state(withdraw=Withdraw("unprotected", now))
        case _:
            return builder.with_state(withdraw=Withdraw("remove", now))


def _list_former_stables(state: State) -> tuple[str, ...]:
    """Return the revisions that a later rollback may return to, once the offered one is stable.

    Stable joins them, unless it was rolled back. Example: after a rollback from C over B to A, neither B nor
    C is listed, so each takes all steps if it returns.
    """
    stables = state.stables
    is_rejected = state.veto_of(state.stable) is not None
    if state.offered not in stables:
        stables = stables if is_rejected else (state.stable, *stables)
    elif is_rejected:
        stables = stables[stables.index(state.offered) :]
    return tuple(dict.fromkeys(name for name in stables if name != state.offered))[:MAX_FORMER_STABLES]


def _keep_restored(builder: PlanBuilder) -> PlanBuilder:
    """Before a fix replaces a rollback's pods, make their revision stable, so that an abort returns to it.

    That happens only in a downtime, so the former stable has no pods. It leaves as the replaced candidate.
    """
    state = builder.state
    left = state.graph(state.stable)
    restored = state.graph(state.candidate)
    if not state.is_replacing_rollback or left is None or restored is None or succession.is_failing(state):
        return builder
    no_replicas = dict.fromkeys(restored.replicas or {}, 0)
    swapped = {
        restored.revision: replace(restored, replicas=no_replicas, stage=left.stage, stopsStable=False),
        left.revision: replace(left, stopsStable=restored.stopsStable),
    }
    return builder.with_state(
        stable=restored.revision,
        candidate=left.revision,
        stables=_list_former_stables(replace(state, offered=restored.revision)),
        graphs=tuple(swapped.get(graph.revision, graph) for graph in state.graphs),
        turns=0,
    )


def _apply_traffic_gate(inputs: PlanInput, builder: PlanBuilder, gate: gates.Gate) -> PlanBuilder:
    """Publish the approved header and weight, and start the step's soak."""
    weight = rounds.weight_to_publish(inputs.kind, builder.state, gate)
    builder = builder.with_state(since=replace(builder.state.since, proven=format_timestamp(inputs.now)))
    return publish_traffic(builder, weight, header=gate.header).with_published(step=gate.base_step)


def _apply_step_gate(inputs: PlanInput, builder: PlanBuilder, gate: gates.Gate) -> PlanBuilder:
    """Publish a step's partition, make the offered revision the candidate, and start the soak."""
    state, partition = builder.state, gate.partition or {}
    if gate.step == gates.DRAINED:
        # This removes stable's drained replicas. No new soak starts: the last one already covered this
        # traffic.
        return builder.with_partition(partition, lowest_partition(state.lowest_partition, partition))
    strategy = strategy_of(inputs.kind)
    builder = strategy.step_taken(inputs, replace(builder, state=waits.end_by_gate(builder.state)), partition)
    since = replace(builder.state.since, proven=format_timestamp(inputs.now))
    builder = builder.with_state(candidate=state.offered, since=since)
    builder = builder.with_partition(partition, lowest_partition(state.lowest_partition, partition))
    builder = builder.with_published(
        groups=live_groups.assume_groups(inputs.kind, state), goal=dict(gate.goal) if gate.goal else None
    )
    weight = strategy.weight_during(inputs.kind, builder.history, state, gate)
    if weight > (state.published.weight or 0):
        builder = builder.with_published(step=gate.step)
        return publish_traffic(builder, weight, header=route_gates.keeps_header(inputs.kind, builder.state))
    is_continued = pacing.is_later_round(state, gate) or rounds.rounds_step_up(state, gate)
    if is_continued or (not strategy.one_object and state.published.step == gate.step):
        return builder  # a further round of the published step
    bounds = replica_bounds(inputs.kind, builder.history, state)
    reached = step_reached(inputs.kind, state, bounds, gate.undivided)
    if reached is None and not strategy.one_object and manages_routers(state):
        reached = gate.step  # the first round's routers get ready only when a published step binds them
    if route_of(state).selects_pods and state.published.weight:
        reached = gate.step  # the Service selects its pods as soon as they are ready
    return builder.with_published(step=reached)
