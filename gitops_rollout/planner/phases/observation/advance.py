"""Advance or roll back a rollout based on cluster observations (`proof: Cluster`).

A transition that needs no approval is taken as soon as its facts (conditions such as "the candidate serves
requests") are observed. One that needs approval opens its gate at that point. The observation describes the
commit that was read, so nothing is taken in a pass that has already changed the state. When the candidate
loses ready replicas, its traffic may be lowered here, but it only rises again through a gate.

Terms:
- Gate: the next proposed change. To take it is to apply it to the state, with or without a merge.
  `Transition` classifies gates; `REQUESTS` is a step's traffic gate.
- Waived fact: one that a gate does not wait for, so that a corrected revision can replace a broken one.
"""

from dataclasses import replace
from datetime import timedelta

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner import transitions
from gitops_rollout.planner.abort import waits
from gitops_rollout.planner.phases import due_gate, timing
from gitops_rollout.planner.phases.observation import (
    autoscaler,
    checks,
    health,
    idle_replicas,
    protection,
    router_updates,
    soak,
    stuck_rollback,
    unhealthy_stable,
    unjudged,
    waiting_for_room,
)
from gitops_rollout.planner.phases.output_branch.merges import take_gate
from gitops_rollout.planner.phases.settle import settle
from gitops_rollout.planner.phases.soak_demand import find_soak_demand
from gitops_rollout.planner.phases.unattended import Authority, decide_unattended
from gitops_rollout.planner.phases.waking import starts_no_pods
from gitops_rollout.planner.state import clocks
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import LIVE, Fact
from gitops_rollout.planner.state.gate import DELETE, Gate
from gitops_rollout.planner.state.inputs import PlanInput, Presence, PublishedPlanInput, PublishedState
from gitops_rollout.planner.state.router_state import is_router_change
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies import empty_steps, pacing
from gitops_rollout.planner.strategies.live_ordinals import count_renumbered
from gitops_rollout.planner.traffic import pool_lifecycle, rounds

_SUCCESSOR_DELAY = timedelta(minutes=2)
"""The time in which an offer is usually synced, and its automatic gate merged."""


def act_on_observation(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Act on the observation, then update traffic, partitions and pools to match.

    A router policy change gets a commit of its own, so its consequences are left to the next pass.
    """
    updated = _apply_observation(inputs, inputs.published, builder)
    # If only clocks or the health record changed, `settle` has nothing to update.
    unmoved = clocks.is_bookkeeping(builder.state, updated.state)
    skip_settling = unmoved or updated.state.routerPolicy != builder.state.routerPolicy
    return updated if skip_settling else settle(inputs, updated)


def _apply_observation(inputs: PlanInput, published: PublishedState, builder: PlanBuilder) -> PlanBuilder:
    """Record health and soak progress, then make the most urgent change that the observation calls for."""
    if builder.policy.proof is not Proof.CLUSTER:
        return _apply_under_manual_proof(inputs, published, builder)
    changed = (builder.state, builder.history) != (published.file.state, published.history)
    # The observation describes the commit that was read, and this pass is about to replace that commit.
    if not published.is_untouched or changed:
        return builder
    if (recreated := _handle_recreation(inputs, builder)) is not None:
        return recreated
    gate = due_gate.next_gate_due(inputs.kind, builder.history, builder.state)
    gate = count_renumbered(inputs, builder, gate)
    builder = soak.track_soak(inputs, health.record_health(inputs, builder), gate)
    builder = unjudged.track_missing_data(inputs, builder)
    if _is_successor_imminent(inputs, builder, gate):
        return _take_gate_if_ready(inputs, builder, gate)
    # In order of urgency. Each but the last returns None if it has nothing to do.
    move = protection.find_protection(inputs, builder)
    return (
        protection.relieve_candidate(inputs, builder, move)
        or autoscaler.follow_group_count(inputs, builder, gate)
        or empty_steps.record_lost_replicas(inputs, builder)
        or health.reject_unhealthy(inputs, builder)
        or checks.reject_on_failed_check(inputs, builder)
        or checks.reject_on_timed_out_check(inputs, builder, _overdue_facts(inputs, builder, gate))
        or pacing.pause_step(inputs, builder)
        or idle_replicas.reuse_last_replicas(inputs, builder, gate)
        or protection.support_stable(inputs, builder, move)
        or idle_replicas.end_stalled_round(inputs, builder)
        or idle_replicas.end_stalled_replacement(inputs, builder)
        or waiting_for_room.postpone_if_harmful(inputs, builder)
        or router_updates.reissue_if_overtaken(inputs, builder)
        or unjudged.end_undecided_checks(inputs, builder, gate)
        or _end_quiet_step(inputs, builder, gate)
        or _take_gate_if_ready(inputs, builder, gate)
    )


def _apply_under_manual_proof(
    inputs: PlanInput, published: PublishedState, builder: PlanBuilder
) -> PlanBuilder:
    """Act on a failed check, and keep ready replicas at work. The rest is left to the people who merge."""
    is_current = published.is_untouched and builder.state == published.file.state
    if is_current and (rejected := checks.reject_on_failed_check(inputs, builder)):
        return rejected
    if builder.state.published.groups:
        # No commit sets this count, so it also holds in the pass that applies a merge.
        gate = due_gate.next_gate_due(inputs.kind, builder.history, builder.state)
        builder = autoscaler.follow_group_count(inputs, builder, gate) or builder
    room = inputs.desired.find_hold(HoldKind.ROOM)
    if room is not None and published.is_untouched and builder.state == published.file.state:
        gate = due_gate.next_gate_due(inputs.kind, builder.history, builder.state)
        # Only this hold also keeps the traffic gate from opening again.
        if timing.gate_timing(inputs, builder, gate).hold == room:
            builder = idle_replicas.reuse_last_replicas(inputs, builder, gate) or builder
    return idle_replicas.end_stalled_replacement(inputs, builder) or builder


def _is_successor_imminent(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> bool:
    """Return whether an approved revision is about to replace the candidate, so stable need not start."""
    state = builder.state
    if not state.is_replacing_load or not decide_unattended(inputs, builder, gate).authorities:
        return False
    waited = inputs.now - parse_timestamp(clocks.last_progress(state))
    # An urgent pass never reads the source, and leaves this decision to the full pass.
    hold = timing.gate_timing(inputs, builder, gate).hold
    return waited < _SUCCESSOR_DELAY and hold in (None, timing.SOURCE_UNREADABLE)


def _handle_recreation(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    """Restart the soak if the live object has a new UID, since the soak applied to the deleted one."""
    recorded_uid, live_uid = builder.state.workload.uid, inputs.observation.uid
    if not recorded_uid or not live_uid or recorded_uid == live_uid:
        return None
    builder = _reset_soak(builder.with_state(workload=replace(builder.state.workload, uid=live_uid)))
    return builder.note("MADE_AGAIN", "it was deleted and re-created in the cluster: its soak restarts")


def _end_quiet_step(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> PlanBuilder | None:
    """Record a pass on low traffic just before the gate would open, so that the repeated probe is recent."""
    recorded = checks.record_quiet_step(inputs, builder)
    if recorded is None or gate is None or not timing.required_soak_seconds(inputs, builder, gate):
        return None
    is_due = not missing_facts(inputs, builder, gate) and timing.gate_timing(inputs, builder, gate).may_open
    return recorded if is_due else None


def _take_gate_if_ready(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> PlanBuilder:
    """Take the due gate if it needs no approval and has nothing left to wait for."""
    if gate is None or is_gate_suppressed(inputs, builder, gate):
        return builder
    if inputs.stop is not None and inputs.stop.is_rollback:
        return builder  # only its traffic moves, in `continue_without_git`
    if _waived_stable_fact(inputs, builder, gate) is not None:
        builder = unhealthy_stable.warn_of_unhealthy_stable(inputs, builder)
    # After the drain deadline, the candidate is removed from the router policy even without proof.
    unproven = missing_facts(inputs, builder, gate) and not router_updates.is_unbind_forced(
        inputs, builder, gate
    )
    if unproven or not is_taken_automatically(inputs, builder, gate):
        return builder
    # Advancing waits for `timeouts.settle` after the last commit. Rolling back does not.
    too_soon = timing.is_advancing(gate) and not timing.has_settled(inputs, builder)
    return (
        builder
        if too_soon or not timing.gate_timing(inputs, builder, gate).may_open
        else _take_proven_gate(inputs, builder, gate)
    )


def missing_facts(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> tuple[Fact, ...]:
    """Return the facts and the external verdicts that a gate still waits for."""
    unproven = _unproven_facts(inputs, builder, gate)
    if gate is not None and rounds.begins_last_round(inputs.kind, builder.state, gate):
        gate = replace(gate, step=gates.DRAINED, stable_replicas={})  # it needs the verdicts of that stop
    return (*unproven, *checks.missing_verdicts(builder, gate))


def _unproven_facts(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> tuple[Fact, ...]:
    """Return the facts that a gate still waits for. Under Manual proof there are none to observe."""
    if gate is None or builder.policy.proof is not Proof.CLUSTER:
        return ()
    demand = find_soak_demand(inputs, builder, gate)
    needs_soak = demand.soak > 0
    # Between rounds too, the cluster must first show the last round's replicas and traffic.
    missing_for_soak = (
        soak.missing_for_soak(inputs, builder) if needs_soak or demand.is_between_rounds else ()
    )
    if soak.awaits_retire_delay(inputs, builder, gate):
        missing_for_soak = inputs.observation.missing(transitions.soak_facts(builder.state)) or (LIVE,)
    return (
        _missing_transition_facts(inputs, builder, gate)
        or missing_for_soak
        or (checks.unpassed_checks(inputs, builder) if needs_soak else ())
    )


def _overdue_facts(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> tuple[Fact, ...]:
    """Return the facts that are missing after the progress deadline, if the candidate serves its step."""
    if (
        not builder.rolling_out
        or builder.policy.suspend
        or not is_past_progress_deadline(inputs, builder, gate)
    ):
        return ()
    is_serving = not inputs.observation.missing(transitions.soak_facts(builder.state))
    return _unproven_facts(inputs, builder, gate) if is_serving else ()


def _missing_transition_facts(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> tuple[Fact, ...]:
    """Return the facts that the gate's transition requires and that are neither observed nor waived."""
    if router_updates.is_restore_early(inputs, builder, gate.step):
        return (LIVE,)
    waived = {_waived_stable_fact(inputs, builder, gate), *stuck_rollback.waived_facts(inputs, builder, gate)}
    if gate.step == gates.DRAINED:  # the gate then opens, so that a person can end the drain
        waived.add(waits.find_endless_drain(inputs, builder))
    return tuple(
        fact
        for fact in inputs.observation.missing(transitions.required_facts(builder.state, gate))
        if fact not in waived
    )


def _waived_stable_fact(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> Fact | None:
    """Return the fact about stable's health that this gate need not wait for, if any."""
    automatic = is_taken_automatically(inputs, builder, gate) or gates.is_automatic(
        inputs.kind, builder.state, gate
    )
    return unhealthy_stable.waived_fact(inputs, builder, gate, automatic=automatic)


def is_gate_suppressed(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    """Return whether a gate must be neither opened nor taken.

    That holds during a deletion (`withdraw`) while it is uncertain that the spec is really gone: deletions
    are on hold (`HELD`) or the source is unreadable (`UNSEEN`). It also holds for an advancing gate while a
    user's file occupies the place of the route, and for the first step of a workload at zero replicas.
    """
    absence_uncertain = inputs.desired.presence in (Presence.HELD, Presence.UNSEEN)
    deletion_held = absence_uncertain and builder.state.withdraw is not None
    if starts_no_pods(inputs, builder, gate):
        return True
    return deletion_held or (timing.is_advancing(gate) and inputs.desired.route_obstructed)


def is_taken_automatically(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    """Return whether a gate is taken without approval once its facts are observed and no hold applies."""
    if gate.step == DELETE and not timing.is_absence_confirmed(inputs, builder):
        return False
    return Authority.OBSERVATION in decide_unattended(inputs, builder, gate).authorities


def _take_proven_gate(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> PlanBuilder:
    """Take a gate without a merge, because the cluster shows all of its facts."""
    if is_router_change(gate):
        builder = _reset_soak(router_updates.apply_router_change(inputs, builder, gate.step))
    else:
        builder = stuck_rollback.warn_of_early_end(inputs, builder, gate)
        builder = take_gate(
            inputs,
            pool_lifecycle.delete_retired_objects(inputs, builder),
            gate,
            gate.approval(builder.approved_base),
        )
    return replace(builder, takes_proven_gate=True).note("PROVEN", f"{gate.step} is proven by the cluster")


def _reset_soak(builder: PlanBuilder) -> PlanBuilder:
    """Reset the soak. It starts again in the first pass in which all of the step's facts hold."""
    return builder.with_state(since=replace(builder.state.since, proven=None))


def is_past_progress_deadline(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None = None) -> bool:
    """Return whether the rollout has waited for longer than the progress deadline."""
    return inputs.now >= timing.progress_deadline(inputs, builder, gate)


def describe_stuck(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> str:
    """Describe the facts that are still missing after the deadline, or return "". They are never skipped."""
    missing = _unproven_facts(inputs, builder, gate)
    if gate is None or not missing or builder.state.waiting_since is not None:
        return ""
    if not is_past_progress_deadline(inputs, builder, gate) and not stuck_rollback.is_stuck(
        inputs, builder, gate
    ):
        return ""
    # The deadline has passed, but the rollout is not stuck if every missing fact was lost only recently, as
    # when a pod restarted a minute ago.
    if builder.rolling_out and all(_is_recent(inputs, builder, fact) for fact in missing):
        return ""
    return f"{gate.step} waits for {', '.join(map(str, missing))}"


def _is_recent(inputs: PlanInput, builder: PlanBuilder, fact: Fact) -> bool:
    """Return whether the cluster shows that a fact has been missing for less than the progress deadline."""
    finding = inputs.observation.findings.get(fact)
    deadline = builder.limits.progress
    return (
        finding is not None and bool(finding.since) and inputs.now - parse_timestamp(finding.since) < deadline
    )
