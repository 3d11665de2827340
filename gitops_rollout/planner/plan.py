"""The planner's entry points: compute the next state of a workload and the gate that is due.

`plan` handles a workload that has a rollout file, and `plan_initial_state` one that does not. `plan` runs
`PHASES` in order over an immutable `PlanBuilder`, then works out the next gate (a proposed change, usually a
pull request) and what it is waiting for, such as facts about the cluster. The package docstring describes the
lifecycle and the ways of waiting.

The planner is pure: the same inputs produce the same plan on any machine. It remembers nothing between passes
except the rollout file, and waiting is an ordinary result.

Terms:

- rollback: here the rollout of a former stable revision, as opposed to an abort.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY, Proof
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.memoize import shared_copy
from gitops_rollout.api.targets import Target
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.planner.controller_profile import is_gate_open
from gitops_rollout.planner.phases import (
    adoption,
    cleanup,
    due_gate,
    notes,
    parking,
    postponement,
    promotion,
    startup_deadlines,
    timing,
    unattended,
)
from gitops_rollout.planner.phases.blocked import apply_safe_changes
from gitops_rollout.planner.phases.commands import baselines, dispatch, rollback
from gitops_rollout.planner.phases.observation import advance, autoscaler, stuck_rollback, unjudged
from gitops_rollout.planner.phases.observation.checks import warn_of_low_traffic
from gitops_rollout.planner.phases.observation.planned_totals import follow_planners
from gitops_rollout.planner.phases.observation.unhealthy_stable import (
    record_broken_stable,
    record_unfit_stable,
)
from gitops_rollout.planner.phases.observation.unplaced_stable import record_unplaced_stable
from gitops_rollout.planner.phases.output_branch.manual_edits import handle_manual_edits
from gitops_rollout.planner.phases.output_branch.merges import apply_merges
from gitops_rollout.planner.phases.output_branch.orphans import retire_orphans
from gitops_rollout.planner.phases.settle import update_capacity_and_pools, with_accepted_strategy
from gitops_rollout.planner.phases.source_spec import config_maps, replica_ownership, succession
from gitops_rollout.planner.phases.source_spec.respelling import Respelling, detect_respelling
from gitops_rollout.planner.phases.source_spec.spec_changes import resume_candidate, track_deletion
from gitops_rollout.planner.phases.source_spec.sync import sync_with_source
from gitops_rollout.planner.phases.waking import update_waking
from gitops_rollout.planner.state import clocks
from gitops_rollout.planner.state.approvals import Approval
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.emergency_stop import EmergencyStop
from gitops_rollout.planner.state.external_checks import due_probes
from gitops_rollout.planner.state.facts import EMPTY_OBSERVATION, Fact, FactType, Observation
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inconclusive import Inconclusive
from gitops_rollout.planner.state.inherited import NOTHING_INHERITED
from gitops_rollout.planner.state.inputs import (
    CommandKind,
    PlanInput,
    Presence,
    PublishedPlanInput,
    PublishedState,
)
from gitops_rollout.planner.state.model import Accepted, Identity, Since, State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.retention import prune_history
from gitops_rollout.planner.state.room_use import NO_ROOM_USE, RoomUse
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.strategies import live_ordinals, pacing
from gitops_rollout.planner.strategies.planned_sizes import update_planned_counts
from gitops_rollout.planner.traffic import pool_lifecycle, rounds, routing
from gitops_rollout.planner.transitions import required_facts
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History

Phase = Callable[[PublishedPlanInput, PlanBuilder], PlanBuilder]
PHASES: tuple[Phase, ...] = (
    apply_merges,  # apply a merged gate, and any edits of the candidate
    handle_manual_edits,  # handle manual edits of the output branch outside a rollout
    pool_lifecycle.record_kept_fields,  # before the pools are updated, whose ports depend on them
    dispatch.run_command,  # run the user's command
    track_deletion,  # start or cancel the workload's deletion
    resume_candidate,  # go on with a candidate that has loaded before its successor was approved
    sync_with_source,  # adopt the source's policy, revision and replicas; move traffic and pods
    succession.record_clearance,  # ask for a merge if the offered revision has rejected values
    update_waking,  # leave stable at zero replicas if a scale-up comes with a new revision
    record_broken_stable,  # let an automatic fix change what clients see, if stable cannot start
    record_unfit_stable,  # skip steps that would protect a lost stable, and spare its last ready replica
    postponement.update_postponement,  # carry the approvals of a rollout that found no room into its next try
    unjudged.record_missing_metrics,  # ask for a merge if a metric check is known to get no data
    unattended.void_lost_approvals,  # ask for a new merge if the output branch has lost commits
    autoscaler.follow_autoscaler,  # size a parallel rollout from the live counts, and move its autoscaler
    follow_planners,  # size a parallel rollout from the workers that Dynamo's planners run
    rollback.publish_now,  # skip the gate of an immediate rollback
    retire_orphans,  # remove objects that were committed without approval
    advance.act_on_observation,  # advance or roll back based on cluster observations
    rollback.continue_at_deadline,  # move the traffic of an immediate rollback without a merge
    rollback.continue_without_git,  # move a rollback's traffic for an emergency stop, or record that move
    record_unplaced_stable,  # let a return in place stop pods although stable's further ones are pending
    cleanup.clean_up_at_deadline,  # remove unused pods and objects without a merge
    replica_ownership.release_derived_count,  # leave the count to an autoscaler that has taken it over
    pool_lifecycle.retire_pickers,  # remove the endpoint pickers that no route needs
    update_planned_counts,  # resize a planner's workers for the step, and hand their counts back
    parking.update_parking,  # postpone the parking partition while it would do harm
    config_maps.release_plain_names,  # point former revisions at the copies of their ConfigMaps
    startup_deadlines.record_deadlines,  # allow for slow starts
    pool_lifecycle.record_services,  # after all phases that change the revisions, which its input describes
    notes.add_notes,  # explain to the user why the rollout is not moving
)
"""The phases of a plan, in order. Each one receives the result of the previous one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Progress:
    """The next gate and what it is waiting for. This is the part of a plan that goes into reports."""

    gate: Gate | None = None
    gate_from: datetime | None = None
    """When the gate may open, after a soak or a freeze. None if no such time lies ahead."""
    notes: tuple[Problem, ...] = ()
    problems: tuple[Problem, ...] = ()
    blocked: tuple[Problem, ...] = ()
    """Problems with the revision history. No gate opens, and only safe changes are written."""
    look_again: datetime | None = None
    """When to plan again even if no input changes, such as at a drain deadline or the end of a window."""
    closed: str = ""
    """The message of `hold`, or ""."""
    hold: Hold | None = None
    """Why the gate may not open regardless of the soak, such as a freeze or a closed window."""
    waits_since: datetime | None = None
    """When the current wait began. None if it began with the last commit, or is unknown."""
    unproven: tuple[Fact, ...] = ()
    """The facts and external verdicts that the gate still needs. Under Manual proof, only verdicts."""
    follows: bool = False
    """Whether the gate needs no approval and is taken once its facts are observed, or at its deadline."""
    stuck: str = ""
    """A description of the facts that are still missing after the progress deadline, or ""."""
    seen: Observation = EMPTY_OBSERVATION
    """The details that were observed in the cluster, for the commit that this plan starts from."""
    spelling: Respelling | None = None
    """Set if the source reformats a recorded revision in a way that would have restarted pods."""
    passes_at: datetime | None = None
    """When a deadline passes the gate without a merge. `look_again` may be earlier."""
    cleanup_held: bool = False
    """Whether the gate needs a merge although a deadline would otherwise pass it."""
    targets: tuple[Target, ...] = ()
    """The backends of stable and the candidate, for a route of the user's."""
    deferred_hold: Hold | None = None
    """A hold that takes effect once the current round is finished."""
    room: RoomUse = NO_ROOM_USE
    counterparts: tuple[tuple[str, WorkloadKey], ...] = ()
    """The same workload in other pipelines, as far as a pending revision has made it necessary to look."""
    polls_pipelines: bool = False
    """Whether a commit in another pipeline can change the plan, so that no pass may skip the workload."""
    stop: EmergencyStop | None = None
    """The emergency stop that this plan records."""
    marks: tuple[EmergencyStop, ...] = ()
    """The recent emergency stops that the cluster shows, recorded or not."""


@dataclass(frozen=True, slots=True)
class Plan(Progress):
    """The planner's result for one workload.

    The caller commits `state`, `approved` and `history` if they differ from the output branch, and then opens
    `gate_to_open`.
    """

    state: State
    approved: Approval | None
    history: History
    pruned_history: History
    """The history after pruning."""
    deletes_folder: bool = False
    """Whether to delete the workload's folder, and change nothing else."""
    waits_for_scaling: bool = False
    """Whether the gate waits for a scaling change, which in turn waits for traffic to move."""
    watches_cluster: bool = False
    """Whether a change in the cluster can hold the rollout, whatever its proof."""
    awaits_count_owner: bool = False
    """Whether a count is published until an autoscaler takes it over."""
    takes_proven_gate: bool = False
    """Whether `state` results from a gate that was taken without a merge, because the cluster proves it."""
    timers: tuple[datetime, ...] | None = None
    """The times, besides `gate_from` and `look_again`, at which this plan may change. None for any time."""
    checklist: tuple[str, ...] = ()
    """The things that the gate's reviewer must check, because the service does not."""

    @property
    def valid_until(self) -> datetime | None:
        """Return until when this plan holds; None if only for now.

        Git, the cluster and the answers of the metric checks must stay the same. Measured values may differ.
        """
        if self.timers is None:
            return None
        times = filter(None, (self.gate_from, self.look_again, *self.timers))
        return min(times, default=datetime.max.replace(tzinfo=UTC))

    @property
    def needs_observation(self) -> bool:
        """Return whether a rollout, gate, deletion or parking is pending that depends on the cluster."""
        state = self.state
        pending_change = self.gate is not None or state.candidate is not None or state.withdraw is not None
        pending_change = pending_change or (state.routed is not None and state.routed.has_idle_pickers)
        is_observed = state.accepted.parsed_policy.proof is Proof.CLUSTER
        if state.has_deadlines or (state.unparked and is_observed) or due_probes(state, lambda: self.gate):
            return True
        if state.published.groups or (is_observed and self.awaits_count_owner):
            return True
        planned = [record for records in state.planned.values() for record in records.values()]
        if any(not record.is_settled or (state.offered and is_observed) for record in planned):
            return True
        return self.watches_cluster or state.autoscaling is not None or (pending_change and is_observed)

    @property
    def gate_to_open(self) -> Gate | None:
        """Return the gate that should be open now, or None if it must wait or needs no approval."""
        # `closed` names an obstacle such as a freeze, and `follows` means that no approval is needed.
        waits = (
            self.gate_from is not None
            or self.closed
            or self.unproven
            or self.follows
            or self.waits_for_scaling
        )
        return None if waits else self.gate


def plan_initial_state(inputs: PlanInput, spec: Spec, last_seq: int) -> Plan:
    """Plan the first publication of a new or already running workload. It needs no gate."""
    inputs, spec = config_maps.bind_first_publication(inputs, spec)
    publication = adoption.choose_first_publication(inputs, spec)
    history = History((publication.revision,), claims=spec.claims)
    policy = inputs.desired.policy or BUILT_IN_POLICY
    controls = replica_ownership.first_controls(
        inputs.kind, policy, publication.controls, inputs.live_workload
    )
    state = State(
        seq=last_seq,
        workload=Identity(inputs.key.kind, publication.uid),
        accepted=Accepted(
            inputs.source_commit, controls, shared_copy(policy.to_json()), inputs.desired.derivation
        ),
        stable=publication.revision.id,
        since=Since(format_timestamp(inputs.now)),
        installation=inputs.installation,
    )
    builder = replica_ownership.note_initial_owner(
        inputs.kind, PlanBuilder(state, None, history, publication.notes)
    )
    builder = baselines.pin_baselines(
        inputs, builder, inputs.live_workload.legacy_revisions if inputs.live_workload is not None else ()
    )
    builder = parking.postpone_for_new_workload(inputs, builder)
    builder = update_capacity_and_pools(with_accepted_strategy(inputs, builder), builder)
    builder = update_planned_counts(with_accepted_strategy(inputs, builder), builder)
    is_running = inputs.live_workload is not None and inputs.live_workload.spec is not None
    is_new = bool(publication.revision.injection.labels) and not is_running
    if is_new and routing.wants_service_route(state):  # no pod runs yet that the label would restart
        graphs = tuple(replace(graph, serves=inputs.key.name) for graph in builder.state.graphs)
        builder = builder.with_state(graphs=graphs)
    return Plan(
        builder.state,
        None,
        builder.history,
        builder.history,
        notes=builder.notes,
        problems=inputs.desired.problems,
    )


def plan(inputs: PlanInput, published: PublishedState) -> Plan:
    """Plan the next change for a workload that has a rollout file."""
    plan_inputs, builder = _start_plan(inputs, published)
    if published.damage:
        return _blocked_plan(plan_inputs, apply_safe_changes(plan_inputs, builder))
    if published.recovery_reason:
        builder = builder.note("RECORD_RESTORED", published.recovery_reason)
    # A phase may accept a policy with another strategy, so the kind is configured again after each one.
    for phase in PHASES:
        builder = phase(plan_inputs, builder)
        plan_inputs = with_accepted_strategy(plan_inputs, builder)
        if phase is dispatch.run_command and builder.state._has_recorded_abort:
            break  # pods and traffic wait for a pass that sees the cluster
    observation = inputs.observation
    changed = (builder.state, builder.history) != (published.file.state, published.history)
    # Either case leads to a commit: someone else changed the folder, or a phase changed the state.
    if not published.is_untouched or changed:
        builder = clocks.start_clocks(published.file.state, builder, inputs.now)
    # A commit that only records health or clocks leaves the cluster's objects as they are.
    same_objects = builder.history == published.history and clocks.is_bookkeeping(
        published.file.state, builder.state
    )
    if not published.is_untouched or not same_objects:
        # The observation describes the commit that was read. It proves nothing about the commit that is about
        # to be written, and missing facts then do not mean that the rollout is stuck.
        planned = replace(
            _finish_plan(replace(plan_inputs, observation=EMPTY_OBSERVATION), builder), stuck=""
        )
    else:
        planned = _finish_plan(plan_inputs, builder)
        if not changed and _is_only_waiting(planned):
            timers = timing.upcoming_timers(plan_inputs, builder)
            if any(fact.type is FactType.PASSED for fact in planned.unproven):
                timers += (timing.progress_deadline(plan_inputs, builder, planned.gate),)
            planned = replace(planned, timers=timers)
    return replace(planned, seen=observation.for_report, spelling=detect_respelling(plan_inputs, builder))


def _start_plan(inputs: PlanInput, published: PublishedState) -> tuple[PublishedPlanInput, PlanBuilder]:
    builder = PlanBuilder(
        published.file.state,
        published.last_written.approved,
        published.history,
        previous=published.file.state,
    )
    plan_inputs = with_accepted_strategy(PublishedPlanInput.from_inputs(inputs, published), builder)
    return config_maps.bind_to_history(plan_inputs, builder)


def _blocked_plan(inputs: PublishedPlanInput, builder: PlanBuilder) -> Plan:
    """Build the plan of a workload with damaged history: safe changes only, and no gate."""
    builder = update_planned_counts(inputs, builder)
    if builder.state != inputs.published.file.state:  # otherwise nothing is committed
        builder = clocks.start_clocks(
            inputs.published.file.state, retire_orphans(inputs, builder), inputs.now
        )
    history, damage = builder.history, inputs.published.damage
    return Plan(builder.state, builder.approved, history, history, notes=builder.notes, blocked=damage)


def why_command_refused(inputs: PlanInput, published: PublishedState) -> str:
    """Explain why the user's command cannot be run. Return "" if it can."""
    plan_inputs, builder = _start_plan(inputs, published)
    builder = replace(builder, previous=None)
    if published.damage:
        aborts = inputs.command is not None and inputs.command.kind is CommandKind.ABORT
        safe = aborts and dispatch.can_abort(builder)
        return "" if safe else "its history is unknown: only `abort` and scaling down work"
    builder = apply_merges(plan_inputs, builder)
    return dispatch.why_impossible(plan_inputs, builder) or _why_not_now(inputs, published, builder)


def _why_not_now(inputs: PlanInput, published: PublishedState, builder: PlanBuilder) -> str:
    """Explain why an immediate rollback would not publish its target in this pass. Else ""."""
    if inputs.command is None or not rollback.is_immediate(inputs.command):
        return ""
    target, planned = rollback.find_target(builder, inputs.command.revision), plan(inputs, published)
    if target is None or rollback.is_published(planned.state, target.id):
        return ""
    candidate = planned.state.candidate
    # The target was not published. These notes say why its gate was not allowed to take effect.
    for note in planned.notes:
        if note.code in ("NOT_KEPT", "MERGE_WITHHELD"):
            return note.message
    if planned.hold is not None and planned.hold.kind is HoldKind.STABLE_NEEDED:
        return f"{target.id} was not published, because it waits for {planned.closed}"
    obstacle = f"gate {planned.gate.step} comes first" if planned.gate is not None else "no step can be taken"
    obstacle = f"the candidate {candidate} must be removed first" if candidate is not None else obstacle
    return f"{target.id} cannot be published at once, because {obstacle}"


def _finish_plan(inputs: PlanInput, builder: PlanBuilder) -> Plan:
    """Finish the plan: determine the due gate and what it is waiting for."""
    state = builder.state
    gate = due_gate.next_gate_due(inputs.kind, builder.history, state)
    gate = live_ordinals.count_renumbered(inputs, builder, gate)
    promoted = promotion.covering(inputs.kind, builder, gate)
    if promoted is None or not promoted.override:
        inputs = live_ordinals.hold_for_gaps(inputs, builder, gate)
    builder = live_ordinals.warn_of_renumbering(builder, gate)
    removing = state.withdraw is not None and state.withdraw.stage == "remove"  # the last stage of a deletion
    is_released = (
        inputs.desired.is_released and inputs.desired.is_tracked is False and builder.previous == state
    )
    gate = None if gate is None or advance.is_gate_suppressed(inputs, builder, gate) else gate
    builder = stuck_rollback.warn_if_stuck(inputs, notes.warn_of_downtime(inputs, builder, gate), gate)
    builder = warn_of_low_traffic(inputs, builder)
    if objection := unattended.decide_unattended(inputs, builder, gate).objection:
        builder = builder.note(objection.code, objection.message)
    gate_timing = timing.gate_timing(inputs, builder, gate)
    missing = advance.missing_facts(inputs, builder, gate)
    # Room is checked throughout a drain and `retireDelay`, so that replicas which must stay get their traffic
    # back at once.
    is_delayed = state.since.idle is not None and gate_timing.opens_at is not None and not gate_timing.hold
    is_ready = (gate_timing.may_open or is_delayed) and all(fact.type is FactType.DRAINED for fact in missing)
    room = _find_room_use(inputs, builder, gate if is_ready else None)
    return Plan(
        state=state,
        approved=builder.approved,
        history=builder.history,
        pruned_history=prune_history(builder),
        gate=gate,
        gate_from=gate_timing.opens_at,
        notes=builder.notes,
        problems=builder.problems,
        deletes_folder=(removing and inputs.desired.presence is Presence.ABSENT) or is_released,
        look_again=inputs.now if inputs.desired.is_released else gate_timing.replan_at,
        passes_at=gate_timing.passes_at,
        polls_pipelines=gate_timing.polls_pipelines,
        closed=gate_timing.blocked_by,
        hold=gate_timing.hold,
        deferred_hold=gate_timing.deferred_hold,
        waits_since=gate_timing.waits_since,
        unproven=missing,
        follows=gate is not None
        and (
            advance.is_taken_automatically(inputs, builder, gate)
            or cleanup.needs_no_review(inputs, builder, gate)
        ),
        cleanup_held=gate is not None and cleanup.is_held(inputs, builder, gate),
        stuck=advance.describe_stuck(inputs, builder, gate),
        waits_for_scaling=builder.waits_for_scaling and gate is not None and timing.is_advancing(gate),
        watches_cluster=inputs.stop is not None and inputs.stop.is_rollback,
        awaits_count_owner=replica_ownership.is_count_derived(inputs.kind, state),
        takes_proven_gate=builder.takes_proven_gate,
        room=replace(room, awaits_drain=True)
        if room.replaced and is_ready and (missing or is_delayed)
        else room,
    )


def _find_room_use(inputs: PlanInput, builder: PlanBuilder, ready_gate: Gate | None) -> RoomUse:
    state = builder.state
    room = builder.room if state.offered is not None else NO_ROOM_USE
    if ready_gate is not None and room == NO_ROOM_USE:
        room = rounds.find_room_use(inputs.kind, builder.history, state, ready_gate)
        merges = unattended.decide_unattended(inputs, builder, ready_gate).allows(
            unattended.Authority.AUTO_MERGE
        )
        room = replace(room, adds_pods=room.adds_pods and merges, merges_itself=merges)
    if room == NO_ROOM_USE:
        room = RoomUse(replaced=pacing.count_next_stops(inputs, builder))
    is_surging = rounds.is_controller_surging(inputs, builder)
    is_replacing = builder.rolling_out and not inputs.kind.splits and not is_surging
    has_given_up = is_replacing or rounds.has_given_up_capacity(inputs.kind, state)
    return replace(room, has_given_up=has_given_up, is_controller_surging=is_surging)


def _is_only_waiting(planned: Plan) -> bool:
    """Return whether a healthy rollout waits for a merge, a check or a known time. An abort never does."""
    state, gate = planned.state, planned.gate
    if gate is None or state.phase not in (RolloutPhase.OFFERED, RolloutPhase.ROLLING_OUT) or state.withdraw:
        return False
    if state.is_postponed:  # its turn depends on other rollouts
        return False
    if any(record.cause is Inconclusive.NO_VERDICT for record in state.approvals.unaccepted):
        return False  # the obstacle may go at any time
    return not (
        # Several deadlines run while the cluster lacks a fact, or while the candidate does not serve.
        any(fact.type not in (FactType.VERDICT, FactType.PASSED) for fact in planned.unproven)
        or (state.health is not None and state.health.notServingSince)
        # An automatic step that nothing holds back waits only for `timeouts.settle`.
        or (planned.follows and planned.gate_from is None and planned.hold is None)
        # A drain and a probe can end at any time.
        or any(fact.type is FactType.DRAINED for fact in required_facts(state, gate))
        or due_probes(state, lambda: gate)
    )


def needs_commit(plan: Plan, published: PublishedState) -> bool:
    """Return whether the plan differs from the output branch and so needs a commit."""
    before = (published.file.state, published.file.approved, published.history)
    is_due = published.needs_commit or not published.is_untouched
    return is_due or before != (plan.state, plan.approved, plan.history)


def stamp_plan(plan: Plan, seq: int, source_commit: str, now: datetime) -> Plan:
    """Stamp a changed plan with its sequence number, the source commit and the time.

    The live object's UID is recorded here too, and the inherited rules end. Neither justifies a commit by
    itself, which would outdate the open gate.
    """
    state = plan.state
    return replace(
        plan,
        state=replace(
            state,
            inherited=NOTHING_INHERITED,
            formerSizes=state.has_former_sizes,
            seq=seq,
            workload=replace(state.workload, uid=state.workload.uid or plan.seen.uid or None),
            accepted=replace(state.accepted, commit=source_commit),
            since=replace(state.since, changed=format_timestamp(now)),
        ),
    )


def hold_gate_without_source(
    kind: Kind, planned: Plan, gate_refs: Mapping[str, str], hold: Hold = timing.SOURCE_UNREADABLE
) -> Plan:
    """Hold back a new gate while the source is unreadable, because it may contain a freeze or a policy.

    Gates that are already open (their branches are in `gate_refs`) stay open. Neither an abort nor a rollback
    to a former stable revision is held back.
    """
    gate = planned.gate_to_open
    if gate is None or not timing.may_be_held(kind.under(planned.state.strategy), planned.state, gate):
        return planned
    if is_gate_open(gate, gate_refs):
        return planned
    return replace(planned, closed=hold.message, hold=hold)
