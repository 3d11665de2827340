"""Decide how long a rollback comes before the source's revision.

Until its last gate, the revision that a rollback leaves is still `State.stable`. A newer revision that
replaced the candidate would return the traffic there, so it waits. That also goes for a revert in Git.
"""

from dataclasses import replace

from gitops_rollout.planner.phases import fix_forward, vetoes
from gitops_rollout.planner.phases.source_spec import succession
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.gate import targets_former_stable
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Held
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.workloads.revisions.record import Revision

_WAITS = "the source's revision starts when this rollback has ended"


def update_hold(inputs: PlanInput, builder: PlanBuilder, newest: Revision) -> PlanBuilder:
    """End the hold of a `rollback` command once the source's revision, `newest`, may follow it."""
    state = builder.state
    held = state.held
    if held is None:
        return builder
    if not held.insteadOf:  # else a commit from before the command would count as its fix
        held = replace(held, insteadOf=newest.digest)
        builder = builder.with_state(held=held)
    if not _lasts(inputs, builder, held, newest):
        message = "the source's revision may roll out: the rollback no longer overrides it"
        return builder.with_state(held=None).note("HOLD_ENDED", message)
    if holding := vetoes.list_holding(inputs, builder, newest):
        return vetoes.note_held(inputs, builder, newest, holding[0])
    is_new = newest.digest != held.insteadOf
    if is_new and state.is_declined:  # nothing else would let the rollback end
        builder = builder.with_state(rejected=None)
    is_next = is_new or (held.temporary and not vetoes.list_applying(inputs, builder, newest))
    return note_waiting(builder) if is_next and newest.id != state.stable else builder


def _lasts(inputs: PlanInput, builder: PlanBuilder, held: Held, newest: Revision) -> bool:
    state = builder.state
    if held.revision == newest.id:
        return state.candidate is not None and held.revision not in (state.stable, state.offered)
    is_unchanged = newest.digest == held.insteadOf
    is_vetoed = bool(vetoes.list_applying(inputs, builder, newest))
    is_kept = is_unchanged and (state.veto_of(newest.id) is not None or not held.temporary)
    is_stopping = held.revision == state.stable and state.offered is not None
    if is_kept or is_stopping or vetoes.list_holding(inputs, builder, newest):
        return True
    has_failed = state.rejected is not None and not state.is_declined
    if held.revision == state.stable or has_failed:
        return False
    if builder.rolling_out and state.candidate == held.revision:
        # `must_finish` takes over, and `fix_forward` may then offer the newer revision beside it.
        may_offer = targets_former_stable(state) and not is_vetoed and not state.is_declined
        is_offered = may_offer and fix_forward.may_replace_load(inputs, builder.with_state(held=None))
        return not is_offered and _can_finish(inputs, builder)
    # It has not started. Only a fix that can start now takes the place of its gate.
    if is_unchanged or state.is_declined:
        return is_unchanged
    return is_vetoed or succession.find_start_hold(inputs, builder, newest) is not None


def must_finish(inputs: PlanInput, builder: PlanBuilder, wanted: Revision) -> bool:
    """Return whether a former stable revision has pods again, and `wanted` has to wait for it."""
    state = builder.state
    if not builder.rolling_out or not targets_former_stable(state) or not _can_finish(inputs, builder):
        return False
    if wanted.id == state.stable:  # somebody asks for it, unless a person has rejected it
        return state.veto_of(state.stable) is not None
    # Within one object, the target of another `rollback` command takes over the candidate's replicas.
    return state.held is None or not strategy_of(inputs.kind).one_object


def note_waiting(builder: PlanBuilder) -> PlanBuilder:
    return builder.note("WAITING_FOR_ROLLBACK", _WAITS)


def _can_finish(inputs: PlanInput, builder: PlanBuilder) -> bool:
    state = builder.state
    has_replicas = any(inputs.kind.counts(state.accepted.controls).values())
    is_unplaced = state.lacks_room and not state.published.has_traffic
    return has_replicas and not is_unplaced and not succession.is_failing(state)
