"""React to changes of a workload's spec: its removal, its controls and its revision.

Controls are the fields that are not part of a revision, such as replicas and partitions. They are published
without a gate. The wanted revision is the source's, or the target of a `rollback` command. If it is new, it
is recorded and offered: its first gate becomes due, and only gates let it reach pods, as the candidate. A
spec that equals stable again starts a rollback.

Under strategy `Whole`, a new revision may arrive before the previous `complete` is merged. Its gate then
shows what is still unconfirmed, and merging it confirms that the update has ended or may be interrupted.
"""

from dataclasses import replace
from functools import partial

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.policy.policy import Deletion
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import Spec
from gitops_rollout.planner.abort import causes, stable_capacity
from gitops_rollout.planner.phases import fix_forward, vetoes
from gitops_rollout.planner.phases.source_spec import (
    replica_ownership,
    resizing,
    started_rollback,
    succession,
)
from gitops_rollout.planner.state.builder import PlanBuilder, end_attempt
from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.state.gate import rollout_steps
from gitops_rollout.planner.state.inputs import PlanInput, Presence
from gitops_rollout.planner.state.model import Origin, State, Withdraw
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.router_state import needs_revision_labels
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.planner.strategies import graphs, pacing
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.traffic import routing
from gitops_rollout.workloads.changes.client_changes import predict_client_changes
from gitops_rollout.workloads.own_counts import with_own_counts
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.revisions.history import (
    add_revision_label,
    build_pod_labels,
    unused_revision_id,
)
from gitops_rollout.workloads.revisions.record import Revision
from gitops_rollout.workloads.revisions.release_groups import add_release_group_label, group_by_component
from gitops_rollout.workloads.values import with_field, without


def track_deletion(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Start deleting a workload that left the source, or cancel the deletion if it is back.

    An invalid spec (`REFUSED`) counts as present. Nothing changes while the source is unreadable (`UNSEEN`)
    or deletions are on hold (`HELD`).
    """
    presence, deletion = inputs.desired.presence, builder.state.withdraw
    if presence is Presence.UNSEEN:
        return builder
    if presence in (Presence.PRESENT, Presence.REFUSED):
        return builder.with_state(withdraw=None) if deletion else builder
    if inputs.desired.is_released:
        if deletion is None or deletion.stage != "release":
            deletion = Withdraw("release", format_timestamp(inputs.now))
        unlisted = deletion.unlisted or bool(inputs.desired.is_tracked)
        return builder.with_state(withdraw=replace(deletion, unlisted=unlisted))
    if deletion is not None and deletion.stage == "release":
        builder, deletion = builder.with_state(withdraw=None), None
    if presence is Presence.HELD:
        missing = "its spec is missing from the source, or a file is unreadable"
        cause = "no RevisionRollout names it" if inputs.desired.has_opted_out else missing
        return builder.note("DELETION_HELD", f"{cause}: nothing is deleted")
    if builder.policy.deletion is Deletion.KEEP:
        return builder.note("KEPT", "its spec is gone; it is kept as its policy says (deletion: Keep)")
    if inputs.desired.moved_to:
        moved = f"it moved to {inputs.desired.moved_to}: approve its deletion when that one serves"
        builder = builder.note("MOVED", moved)
    return (
        builder if deletion else builder.with_state(withdraw=Withdraw("delete", format_timestamp(inputs.now)))
    )


def accept_controls(inputs: PlanInput, builder: PlanBuilder, spec: Spec) -> PlanBuilder:
    """Accept the source's controls. During a rollout, hold back those that would update unapproved pods."""
    state, kind = builder.state, inputs.kind
    old = state.accepted.controls
    wanted, new = resizing.apply_sizes(inputs, builder, spec, partial(_hold_back, inputs, builder))
    kept_counts_note = replica_ownership.describe_retained_counts(kind, builder.policy, spec.controls, old)
    builder = builder.note("REPLICAS_KEPT", kept_counts_note) if kept_counts_note else builder
    if new != wanted:
        why = _HELD_BY_ROLLOUT if state.candidate is not None else _HELD_BY_ABORT
        builder = builder.note("CONTROLS_HELD", f"{_differing_fields(inputs, builder, new, wanted)}: {why}")
    leaving = [graph.revision for graph in state.graphs if graph.stage == "leaving"]
    components_in_use = {
        name
        for revision in (state.stable, state.candidate, state.offered, *leaving)
        if revision is not None
        for name in kind.components(builder.history[revision].text)
    }
    # Keep the controls of components that the source has dropped but a revision in use still has.
    new = kind.retain(old, new, components_in_use)
    # A value without effect on this controller is not worth a commit, which would rebuild the open gate. If
    # this pass offers a revision, there is a commit anyway.
    new_attempt = builder.previous is not None and builder.previous.attempt != state.attempt
    offers_revision = new_attempt and state.offered is not None
    if new == old or (not offers_revision and kind.effective_controls(new) == kind.effective_controls(old)):
        return builder
    builder = _warn_of_restarts(inputs, builder, new)
    if edit := replica_ownership.describe_planned_edit(kind, builder.history[state.stable].text, old, new):
        builder = builder.note("REPLICAS_PLANNED", edit)
    strategy = strategy_of(kind)
    # Before scaling, lower the candidate's traffic to what it can carry afterwards.
    builder, waits = strategy.requests_first(inputs, builder, new)
    if waits:
        builder = replace(builder, waits_for_scaling=True)
        return builder.note("CONTROLS_HELD", "scaling waits until traffic has left the replicas")
    return strategy.scaled(inputs, builder, new)


_HELD_BY_ROLLOUT = (
    "waits until the rollout ends, because it loosens protection, requests a restart, or adds unapproved pods"
)
_HELD_BY_ABORT = (
    "came with the aborted revision and would restart pods of stable. It waits for another revision, or for "
    "`gitops-rollout gate retry`"
)
_MAX_LISTED_FIELDS = 3


def _differing_fields(inputs: PlanInput, builder: PlanBuilder, held: Object, wanted: Object) -> str:
    """List the fields in which the held controls differ from the source's."""
    running = builder.history[builder.state.candidate or builder.state.stable].text
    specs = (Spec(inputs.key, running, controls) for controls in (held, wanted))
    paths = sorted({change.path for change in inputs.kind.impact(*specs).changes}) or [
        "what its spec says now"
    ]
    return first_few(paths, _MAX_LISTED_FIELDS)


def _warn_of_restarts(inputs: PlanInput, builder: PlanBuilder, new: Object) -> PlanBuilder:
    """Warn if the new controls restart pods, because controls are published without a gate."""
    state = builder.state
    running = builder.history[state.candidate or state.stable].text
    before, after = (
        builder.history.spec(inputs.key, running, controls) for controls in (state.accepted.controls, new)
    )
    restarting = [
        component
        for component in inputs.kind.impact(before, after).components
        if component.verdict is Verdict.RESTART
    ]
    if not any(component.pods for component in restarting):
        return builder
    counts = ", ".join(
        f"{component.name} ({component.pods} pods, {component.gpus} GPUs)" for component in restarting
    )
    message = f"{counts} restart at the next sync, without a gate: their spec requests it"
    return builder.note("RESTART_REQUESTED", message)


def scale_down(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Accept the source's controls if they only lower replicas, which is safe with damaged history.

    Nothing is accepted if the revision that would have to be rendered is unreadable.
    """
    spec, state, kind = inputs.desired.spec, builder.state, inputs.kind
    rendered = None if state.phase is RolloutPhase.ROLLING_BACK else state.candidate
    if spec is None or builder.history.get(rendered or state.stable) is None:
        return builder
    revisions = [builder.history.get(revision) for revision in (state.stable, state.candidate, state.offered)]
    components_in_use = {
        name for revision in revisions if revision is not None for name in kind.components(revision.text)
    }
    _, new = resizing.apply_sizes(inputs, builder, spec, lambda _, controls: controls)
    old = state.accepted.controls
    new = kind.retain(old, new, components_in_use)
    refused = kind.check_update(graphs.running_text(builder.history, builder.state), old, spec)
    before, after = (kind.effective_controls(with_own_counts(controls, {})) for controls in (old, new))
    if refused or before == after or not _only_lowers(before, after):
        return builder
    return builder.with_state(accepted=replace(state.accepted, controls=new))


def _only_lowers(old: Object, new: Object) -> bool:
    """Return whether the controls differ only in `replicas` fields, none of which rises."""
    return old.keys() == new.keys() and all(_is_equal_or_lower(name, old[name], new[name]) for name in old)


def _is_equal_or_lower(name: str, old: Json, new: Json) -> bool:
    if isinstance(old, dict) and isinstance(new, dict):
        return _only_lowers(old, new)
    lower = name == "replicas" and isinstance(old, int) and isinstance(new, int) and new < old
    return lower or old == new


def end_attempt_if_stable_wanted(inputs: PlanInput, builder: PlanBuilder, *, aborts: bool) -> PlanBuilder:
    """End the attempt if the user aborts or the source has returned to stable."""
    spec, state = inputs.desired.spec, builder.state
    if state.offered is None:
        return builder
    source_revision = builder.find_recorded(inputs.kind, spec.text) if spec is not None else None
    stable_wanted = source_revision is not None and source_revision.id == state.stable and state.held is None
    if not aborts and not stable_wanted:
        return builder
    return end_attempt(builder)


def _hold_back(inputs: PlanInput, builder: PlanBuilder, old: Object, controls: Object) -> Object:
    """Return the source's controls without the changes that have to wait."""
    state = builder.state
    if state.is_replacing_load:  # further replicas are meant for the successor
        wanted = inputs.kind.counts(controls)
        kept = {name: count for name, count in inputs.kind.counts(old).items() if wanted.get(name, 0) > count}
        controls = inputs.kind.with_counts(controls, kept) if kept else controls
    if state.candidate is not None and not _is_empty_rollback(inputs, builder):
        # Keep the old value wherever the new one would let unapproved pods update.
        return inputs.kind.hold_loosening(old, controls)
    if state.rejected is not None and state.offered is None:
        # One commit may have changed the image and requested a restart. After its rollout was aborted,
        # publishing the request would restart stable's pods.
        return with_field(without(controls, ("restart",)), "restart", old.get("restart"))
    return controls


def _is_empty_rollback(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a workload is rolling back while scaled to zero.

    It has no pods to protect. The rollback ends once it is scaled up, and all new pods run stable.
    """
    has_replicas = any(inputs.kind.counts(builder.state.accepted.controls).values())
    return (
        strategy_of(inputs.kind).one_object
        and not has_replicas
        and routing.is_reverting_replicas(builder.state)
    )


def offer_wanted_revision(inputs: PlanInput, builder: PlanBuilder, spec: Spec) -> PlanBuilder:
    """Offer the wanted revision, or roll back if that revision is stable.

    The target of a `rollback` command is wanted for as long as its hold lasts.
    """
    newest = find_source_revision(inputs, builder, spec)
    builder = vetoes.record_former_decision(inputs, builder, newest)
    builder = started_rollback.update_hold(inputs, builder, newest)
    held = builder.state.held
    wanted = (builder.history.get(held.revision) if held else None) or newest
    builder, wanted = succession.select_revision(inputs, builder, wanted)
    return succession.drop_offered(_move_towards(inputs, builder, wanted))


def continue_held_rollback(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Continue a `rollback` command while the source's spec is invalid or unreadable."""
    held = builder.state.held
    return builder if held is None else _move_towards(inputs, builder, builder.history[held.revision])


def _move_towards(inputs: PlanInput, builder: PlanBuilder, wanted: Revision) -> PlanBuilder:
    """Offer `wanted`, roll back to it, or note why it has to wait."""
    if builder.state.is_replacing_load and wanted.id != builder.state.offered:
        builder = _offer_candidate_again(inputs, builder)
    state = builder.state
    if state.rejected is not None and wanted.id != state.rejected.revision:
        builder = _end_rejection(inputs, builder, wanted)
    if wanted.id == state.stable and started_rollback.must_finish(inputs, builder, wanted):
        return builder
    if wanted.id == state.stable:
        if state.is_superseded or state.postponed is not None:
            builder = causes.make_urgent(builder.drop_postponement())
        return end_attempt(builder) if state.offered is not None else builder
    # The wanted revision is still rejected, or is on offer already.
    if builder.state.rejected is not None or wanted.id == state.offered:
        return builder
    if builder.rolling_back:
        if state.postponed is not None and wanted.id != state.postponed.revision:
            builder = builder.drop_postponement().with_state(origin=Origin(wanted.id))
        return builder.note("WAITING_FOR_ROLLBACK", "the current rollback must end first")
    return _supersede(inputs, builder, state, wanted)


def _end_rejection(inputs: PlanInput, builder: PlanBuilder, wanted: Revision) -> PlanBuilder:
    """End a decline, an abort or a failure, now that another revision is wanted, unless a veto holds that."""
    state = builder.state
    is_blocked = state.held is None and state.offered is None and wanted.id != state.stable
    if is_blocked and (holding := vetoes.list_holding(inputs, builder, wanted)):
        return vetoes.note_held(inputs, builder, wanted, holding[0])
    # It is committed first, because other pipelines read a failure from the branch's history.
    is_uncommitted = builder.previous is not None and builder.previous.rejected != state.rejected
    awaits_commit = is_uncommitted and builder.rolling_back and inputs.desired.order is not None
    return builder if awaits_commit else vetoes.record_failure(inputs, builder).with_state(rejected=None)


def _supersede(inputs: PlanInput, builder: PlanBuilder, state: State, wanted: Revision) -> PlanBuilder:
    """Offer a new revision, unless the candidate must finish or leave first. `state` has its rejection."""
    may_replace = not state.is_declined and fix_forward.may_replace_load(inputs, builder)
    if may_replace and not succession.why_successor_waits(inputs, builder, state, wanted):
        offering = _offer_from_source(inputs, builder, wanted)
        if fix_forward.can_take_place(inputs, offering):
            return offering
    if started_rollback.must_finish(inputs, builder, wanted):
        return started_rollback.note_waiting(builder)
    if why := _why_rollout_ends_first(inputs, builder, state, wanted):
        makes_way = _has_replaced_stable(inputs, builder) and succession.is_corrected(inputs, builder, wanted)
        return replace(builder, ends_for_correction=makes_way).note("WAITING_FOR_ROLLOUT", why)
    # A candidate with its own object cannot be replaced in place, so it is rolled back first.
    has_own_object = state.candidate and not strategy_of(inputs.kind).one_object
    is_reverted = succession.is_held_revert(inputs, builder, wanted)
    if has_own_object or is_reverted or pacing.returns_in_rounds(inputs.kind, builder.history, state):
        message = (
            "the source wants another revision: the candidate drains first, then a gate opens for the new one"
        )
        builder = end_attempt(builder).with_state(origin=Origin(wanted.id)).note("DRAINS_FIRST", message)
        return causes.supersede(builder, is_reverted=is_reverted)
    return offer_revision(builder, wanted) if state.held else _offer_from_source(inputs, builder, wanted)


def resume_candidate(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Go on with a candidate that has loaded before its successor was approved."""
    if builder.state.is_replacing_load and not fix_forward.may_replace_load(inputs, builder):
        return _offer_candidate_again(inputs, builder)
    return builder


def _offer_candidate_again(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Withdraw the successor's gate. The candidate's only step is still approved."""
    state = builder.state
    builder = _start_attempt(builder, builder.history[state.candidate or ""])
    if state.rewound == state.attempt:
        builder = builder.require_merge()
    return builder.with_published(step=rollout_steps(inputs.kind, builder.state)[-1].name)


def _offer_from_source(inputs: PlanInput, builder: PlanBuilder, revision: Revision) -> PlanBuilder:
    """Offer the source's revision, and record the change that asks for it."""
    if origin := next((entry for entry in builder.state.queued if entry.revision == revision.id), None):
        builder = _start_attempt(_relabel(inputs, builder, revision), revision)
        return (
            builder if revision.commit == origin.commit == origin.head else builder.with_state(origin=origin)
        )
    commit = inputs.find_change()
    if builder.history.get(revision.id) is None:
        revision = replace(revision, commit=commit)
    builder = offer_revision(builder, revision)
    if revision.commit == commit == inputs.source_commit:
        return builder
    return builder.with_state(origin=Origin(revision.id, commit, inputs.source_commit))


def _relabel(inputs: PlanInput, builder: PlanBuilder, revision: Revision) -> PlanBuilder:
    """Derive a queued revision's pod labels from today's stable, so that unchanged components keep theirs."""
    state = builder.state
    if revision.id == state.candidate or state.graph(revision.id) is not None:
        return builder
    spec = builder.history.spec(inputs.key, revision.text, state.accepted.controls)
    labelled = replace(revision, injection=_build_labels(inputs, builder, spec, revision.id))
    return replace(builder, history=builder.history.record(labelled))


def _why_rollout_ends_first(inputs: PlanInput, builder: PlanBuilder, state: State, wanted: Revision) -> str:
    """Explain why a new revision does not replace the candidate now, or return ""."""
    message = "the new revision starts when this rollout has ended"
    remedy = "If the candidate is bad, abort it"
    # A rollout that has failed in another pipeline is held, so it would never end.
    can_return = not strategy_of(inputs.kind).one_object and not _has_replaced_stable(inputs, builder)
    is_unavailable = _is_stable_unavailable(inputs, builder, state)
    if is_unavailable and not (can_return and succession.is_corrected(inputs, builder, wanted)):
        return f"{message}, because stable cannot take the traffic back. {remedy}"
    if why := succession.why_successor_waits(inputs, builder, state, wanted):
        return why
    is_serving = inputs.observation.answer_to(Fact(FactType.ROUTABLE, state.candidate or "")) is Answer.YES
    if pacing.returns_in_rounds(inputs.kind, builder.history, state):
        if not is_serving:
            return f"the new revision waits until the replicas of this round are ready. {remedy}"
    elif not is_serving or not strategy_of(inputs.kind).one_object or succession.is_failing(state):
        return ""
    hold = inputs.desired.find_hold(HoldKind.ROOM)
    return f"the new revision waits for {hold}. {remedy}" if hold is not None else ""


def _has_replaced_stable(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether only the candidate has pods, so that ending its rollout exposes nobody else to it."""
    has_own_object = not strategy_of(inputs.kind).one_object
    is_empty = has_own_object and stable_capacity.is_published_empty(inputs, builder)
    return is_empty or builder.state.runs_without_stable


def _is_stable_unavailable(inputs: PlanInput, builder: PlanBuilder, state: State) -> bool:
    """Return whether replacing the candidate would leave its traffic without enough pods."""
    kind = inputs.kind
    has_stopped = state.candidate is not None and state.runs_without_stable and not state.lacks_room
    pods = inputs.observation.pods
    keeps_crashing = pods is not None and not pods.ready and any(each.count > 1 for each in pods.restarts)
    if keeps_crashing or (state.lostStable and not inputs.observation.has_ready_replica(state.candidate)):
        has_stopped = False  # the new revision is probably the candidate's correction
    # Without a route, ready pods serve although no weight is published.
    is_ready = inputs.observation.answer_to(Fact(FactType.ROUTABLE, state.candidate or "")) is Answer.YES
    stands_in = is_ready and not state.has_route and stable_capacity.cannot_grow(inputs, builder)
    if not state.published.has_traffic and not has_stopped and not stands_in:
        return False
    one_object = strategy_of(kind).one_object
    if one_object and routing.is_stable_undersized(kind, builder.history, state):
        return True
    # A `rollback` command is urgent, and a declined rollout would never end.
    if state.held is not None or state.is_declined:
        return False
    is_short = inputs.observation.answer_to(Fact(FactType.ROUTABLE, state.stable)) is Answer.NO
    is_down = is_short and stable_capacity.why_stable_cannot_serve(inputs, builder)
    if is_down and stable_capacity.is_candidate_needed(inputs, builder):
        return True
    if one_object:
        return False
    # A candidate that lacks room may never finish, and the new revision may be its correction.
    is_cramped = stable_capacity.cannot_grow(inputs, builder) and not state.lacks_room
    return is_cramped or stable_capacity.is_published_empty(inputs, builder)


def offer_revision(builder: PlanBuilder, revision: Revision) -> PlanBuilder:
    """Start a new attempt that offers `revision`, and record it as the newest revision."""
    history = builder.history
    if history.get(revision.id) is None:
        history = history.record(revision)
    elif history.revisions[-1].id != revision.id:
        before = history[revision.id].number
        history = history.with_newest(revision.id)
        builder = builder.note("RETURNING", f"back to revision {before} (now {history[revision.id].number})")
    return _start_attempt(replace(builder, history=history), revision)


def _start_attempt(builder: PlanBuilder, revision: Revision) -> PlanBuilder:
    if builder.state.is_waking and builder.state.candidate is not None:
        builder = builder.with_state(waking=builder.state.attempt + 1)
    builder = replace(builder, approved=None)
    builder = builder.with_state(
        offered=revision.id, attempt=builder.state.attempt + 1, origin=None, vetoedOffer=None
    )
    builder = builder.with_state(
        affectsClients=revision.id if _may_break_clients(builder, revision) else None
    )
    return builder.with_current_sizes().with_published(step=None)


def _may_break_clients(builder: PlanBuilder, revision: Revision) -> bool:
    """Return whether a revision's flags show a breaking change that no probe of the policy declares."""
    probes = [check.probe for step in builder.policy.steps for check in step.checks if check.probe]
    changes = predict_client_changes(builder.history[builder.state.stable].text, revision.text)
    return any(not any(map(change.is_declared_in, probes)) for change in changes)


def find_source_revision(inputs: PlanInput, builder: PlanBuilder, spec: Spec) -> Revision:
    """Return the revision of the source's spec, which may not be recorded yet."""
    return builder.find_recorded(inputs.kind, spec.text) or build_revision(inputs, builder, spec)


def build_revision(inputs: PlanInput, builder: PlanBuilder, spec: Spec) -> Revision:
    """Build a new revision from the spec, with its name, number and pod labels."""
    kind, history = inputs.kind, builder.history
    digest = history.new_digest(kind, spec.text)
    revision_id = unused_revision_id(history, digest)
    # Reuse the recorded text of unchanged parts, preferring stable's and then the newest, so that
    # reformatting restarts no pod.
    recorded = [history[builder.state.stable], *reversed(history.revisions)]
    text = kind.keep_spelling([revision.text for revision in recorded], spec.text)
    labels = _build_labels(inputs, builder, spec, revision_id)
    return Revision(
        revision_id, digest, history.next_number, text, labels, inputs.source_commit, spec.config_maps
    )


def _build_labels(inputs: PlanInput, builder: PlanBuilder, spec: Spec, revision_id: str) -> Injection:
    kind, history = inputs.kind, builder.history
    controls = _hold_back(inputs, builder, builder.state.accepted.controls, spec.controls)
    workload_label = None if kind.labels_by_component(controls) else revision_id
    labels = build_pod_labels(kind, history[builder.state.stable], spec.text, workload_label)
    policy = inputs.desired.policy or builder.policy
    if needs_revision_labels(kind, policy, spec.text):
        labels = add_revision_label(labels, history[builder.state.stable], revision_id)
    recorded = [history[builder.state.stable], *reversed(history.revisions)]
    return add_release_group_label(labels, group_by_component(kind, policy, spec.controls), recorded)


def correct_soak_clock(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Restart the soak if its start lies in the future, which means that the clock was set back."""
    since = builder.state.since
    if since.proven is None or parse_timestamp(since.proven) <= inputs.now:
        return builder
    return builder.with_state(since=replace(since, proven=format_timestamp(inputs.now)))
