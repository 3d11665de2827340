"""Decide which of the source's revisions rolls out next, and whether it may end a running rollout.

A pipeline with `after` lags behind the source: by the time a revision has passed staging, there may be newer
ones. So it records each revision as it appears, in `State.queued`, and rolls out the newest that has passed.
Queued revisions are live, which keeps the objects, fields and counts that they need.

A revision that may not start ends no running rollout. A revert always does.
"""

from dataclasses import replace

from gitops_rollout.api.hold import Hold, HoldKind, first_hold
from gitops_rollout.api.policy.calendar import Calendar
from gitops_rollout.api.policy.policy import OnNewRevision
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.planner.phases import vetoes
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput, Presence
from gitops_rollout.planner.state.model import Origin, State
from gitops_rollout.planner.state.origin import find_origin
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.pipeline_order import Clearance
from gitops_rollout.planner.state.veto import VetoedOffer
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.workloads.revisions.changed_fields import undoes
from gitops_rollout.workloads.revisions.record import Revision

NOT_RUN_ELSEWHERE = "NOT_RUN_ELSEWHERE"
MAX_QUEUED = 10
_AFTER_THIS_ROLLOUT = "the new revision starts when this rollout has ended"


def find_clearance(inputs: PlanInput, builder: PlanBuilder, revision: Revision) -> Clearance:
    """Ask this pipeline's vetoes and the other pipelines about a revision. A rollback waits for neither."""
    state, order = builder.state, inputs.desired.order
    if _is_rollback(state, revision):
        return Clearance()
    is_commanded = state.held is not None and state.held.revision == revision.id
    own = Clearance() if is_commanded else vetoes.find_clearance(inputs, builder, revision)
    if order is None:
        return own
    others = order.find_clearance(state, builder.history, revision)
    if own.hold is not None:
        return replace(own, causes=(*own.causes, *others.causes))
    return replace(others, veto=own.veto or others.veto)


def record_clearance(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record whether a veto lets only a person start the offered revision, and say what has run nowhere."""
    builder = vetoes.date_vetoes(inputs, builder)
    state = builder.state
    offered = builder.history.get(state.offered)
    if offered is None or offered.id == state.candidate or inputs.desired.presence is Presence.UNSEEN:
        return builder
    clearance = find_clearance(inputs, builder, offered)
    if clearance.untried and clearance.hold is None:
        message = f"the new {clearance.untried} has run nowhere else: it is a change for this cluster alone"
        builder = builder.note(NOT_RUN_ELSEWHERE, message)
    if clearance.veto:
        return builder.with_state(vetoedOffer=VetoedOffer(offered.id, clearance.veto))
    return builder if clearance.is_incomplete else builder.with_state(vetoedOffer=None)


def _is_rollback(state: State, revision: Revision) -> bool:
    return revision.id == state.stable or revision.id in state.stables


def select_revision(
    inputs: PlanInput, builder: PlanBuilder, newest: Revision
) -> tuple[PlanBuilder, Revision]:
    """Queue the source's revision. Return the newest that may roll out, or else the source's.

    The queue includes the result, until `drop_offered` is called.
    """
    state, order = builder.state, inputs.desired.order
    is_rejected = state.rejected is not None and state.rejected.revision == newest.id
    takes_back = _is_rollback(state, newest) or _reverts_candidate(inputs, builder, newest)
    if order is None or not order.has_predecessors or state.held or is_rejected or takes_back:
        return builder.with_state(queued=()), newest
    builder = _enqueue(inputs, builder, newest)
    queue = builder.state.queued
    for index in reversed(range(len(queue))):
        revision = builder.history[queue[index].revision]
        is_cleared = find_clearance(inputs, builder, revision).hold is None
        if is_cleared and (revision.id == newest.id or _is_accepted(inputs, builder, revision)):
            builder = builder.with_state(queued=queue[index:])
            return _note_newer(inputs, builder, revision, newest), revision
    return builder, builder.history[newest.id]


def drop_offered(builder: PlanBuilder) -> PlanBuilder:
    state = builder.state
    return builder.with_state(
        queued=tuple(entry for entry in state.queued if entry.revision != state.offered)
    )


def _enqueue(inputs: PlanInput, builder: PlanBuilder, newest: Revision) -> PlanBuilder:
    """Put all pending revisions into the queue, oldest first, so that it ends with `newest`."""
    state, history = builder.state, builder.history
    pending = [entry for entry in _list_pending(builder) if not _reverts(inputs, builder, newest, entry)]
    if pending and pending[-1].revision == newest.id:
        return builder.with_state(queued=tuple(pending))
    # Only now, because every change of the queue is a commit, which rebuilds the open gate.
    pending = [
        entry
        for entry in pending
        if entry.revision == state.candidate
        or not find_clearance(inputs, builder, history[entry.revision]).is_skipped
    ]
    # An earlier pipeline that is slow works on the oldest ones.
    del pending[MAX_QUEUED // 2 : len(pending) - MAX_QUEUED // 2 + 1]
    commit = inputs.find_change()
    if history.get(newest.id) is None:
        history = history.record(replace(newest, commit=commit))
    queue = (*pending, Origin(newest.id, commit, inputs.source_commit))
    return replace(builder, history=history.with_newest(newest.id)).with_state(queued=queue)


def _list_pending(builder: PlanBuilder) -> list[Origin]:
    """Return the offered and the queued revisions that are newer than all that have started or failed."""
    state, history = builder.state, builder.history
    current = {state.offered, state.candidate if state.runs_candidate else None}
    if state.postponed is not None and state.is_postponed:
        current.add(state.postponed.revision)
    current.update(entry.revision for entry in state.queued)
    rejected = state.rejected.revision if state.rejected is not None else None
    ended = filter(None, map(history.get, (state.stable, rejected)))
    first = max(revision.number for revision in ended) + 1
    if state.runs_candidate:
        first = max(first, history[state.candidate or ""].number)
    return [
        find_origin(state, revision)
        for revision in history
        if revision.id in current and revision.number >= first
    ]


def _reverts(inputs: PlanInput, builder: PlanBuilder, newest: Revision, entry: Origin) -> bool:
    """Return whether the source has gone back behind a revision, or has undone one of its changes."""
    history = builder.history
    revision = history[entry.revision]
    if newest.id == revision.id:
        return False
    if newest.number < revision.number:
        return True
    return undoes(inputs.kind, history[builder.state.stable], revision, newest)


def _reverts_candidate(inputs: PlanInput, builder: PlanBuilder, newest: Revision) -> bool:
    state = builder.state
    return state.runs_candidate and _reverts(inputs, builder, newest, Origin(state.candidate or ""))


def _is_accepted(inputs: PlanInput, builder: PlanBuilder, revision: Revision) -> bool:
    """Validate a queued revision again, because stable and the policy may have changed since."""
    state, kind = builder.state, inputs.kind
    if revision.id in (state.offered, state.candidate):
        return True
    controls = state.accepted.controls
    spec = builder.history.spec(inputs.key, revision.text, controls, revision.config_maps)
    mixes_revisions = tuple(strategy_of(kind).find_mixing_problems(kind, builder, spec, builder.policy))
    return not mixes_revisions and not tuple(
        kind.check_update(graphs.running_text(builder.history, builder.state), controls, spec)
    )


def _note_newer(inputs: PlanInput, builder: PlanBuilder, selected: Revision, newest: Revision) -> PlanBuilder:
    hold = find_clearance(inputs, builder, builder.history[newest.id]).hold
    if hold is None:
        return builder
    message = f"the newer revision {newest.id} waits for {_name_hold(hold)}, and {selected.id} goes on"
    return builder.note("WAITING_FOR_ROLLOUT", message)


def _name_hold(hold: Hold) -> str:
    """Leave out the progress of other pipelines and rollouts, because an open gate repeats the text."""
    if hold.kind is HoldKind.QUEUE:
        return "a free slot (maxConcurrent)"
    return first_few(hold.subject) if hold.kind is HoldKind.ENVIRONMENT and hold.subject else hold.message


def why_successor_waits(inputs: PlanInput, builder: PlanBuilder, state: State, wanted: Revision) -> str:
    """Explain why the running rollout goes on although `wanted` is newer, or return "".

    Rollbacks do not wait, whether by command or to a former stable revision. Nothing waits for a declined
    rollout, which would never end. `state` has its rejection.
    """
    # A `rollback` command has chosen a target that is not offered yet.
    is_commanded = state.held is not None and state.held.revision != state.offered
    is_running = state.phase is RolloutPhase.ROLLING_OUT and state.rejected is None
    if not is_running or is_commanded or wanted.id in state.stables:
        return ""
    is_revert = _reverts_candidate(inputs, builder, wanted)
    if not is_revert and (hold := find_start_hold(inputs, builder, wanted)):
        return (
            f"the new revision waits for {_name_hold(hold)}, so this rollout stays. "
            "If the candidate is bad, abort it"
        )
    candidate = builder.history[state.candidate or ""]
    if state.lacks_room or find_clearance(inputs, builder, candidate).is_rejected:
        return ""  # it may never end
    is_ordered = inputs.desired.order is not None
    if builder.policy.on_new_revision is OnNewRevision.WAIT:
        return "" if is_revert and is_ordered else _AFTER_THIS_ROLLOUT
    # Otherwise a busy source would keep every revision from finishing, here and in all later pipelines.
    has_skipped = candidate.number > builder.history[state.stable].number + 1
    if is_ordered and has_skipped and not is_revert and not is_failing(state):
        return (
            f"{_AFTER_THIS_ROLLOUT}, so that frequent commits do not keep all revisions from finishing. "
            "To start it now, abort this rollout"
        )
    return ""


def is_corrected(inputs: PlanInput, builder: PlanBuilder, wanted: Revision) -> bool:
    """Return whether the candidate is rejected in another pipeline, and `wanted` may start."""
    if not builder.rolling_out:
        return False
    candidate = builder.history[builder.state.candidate or ""]
    is_rejected = find_clearance(inputs, builder, candidate).is_rejected
    return is_rejected and find_start_hold(inputs, builder, wanted) is None


def is_held_revert(inputs: PlanInput, builder: PlanBuilder, wanted: Revision) -> bool:
    """Return whether `wanted` takes the candidate's change back, but may not start in its place."""
    is_revert = wanted.id not in builder.state.stables and _reverts_candidate(inputs, builder, wanted)
    return is_revert and builder.state.held is None and find_start_hold(inputs, builder, wanted) is not None


def find_start_hold(inputs: PlanInput, builder: PlanBuilder, revision: Revision) -> Hold | None:
    desired = inputs.desired
    closure = Calendar(builder.policy.windows, desired.freezes, inputs.key.namespace).closure_at(inputs.now)
    return first_hold(
        (
            closure.hold if closure is not None else None,
            Hold(HoldKind.OTHER, "the end of the suspension") if builder.policy.suspend else None,
            find_clearance(inputs, builder, revision).hold,
            desired.find_hold(HoldKind.ENVIRONMENT),
            desired.find_hold(HoldKind.QUEUE),
        )
    )


def is_failing(state: State) -> bool:
    """Return whether the candidate is in trouble, so that a newer revision is probably its correction."""
    health = state.health
    crashes = health is not None and (health.blockedSince or any(pod.crash for pod in health.watched))
    return bool(crashes) or state.has_failed_check
