"""Record and lift the vetoes of stopped rollouts, and apply them to this pipeline's revisions.

`state.veto` has the rule. Other pipelines read the same records, in `reconcile.clearance`.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import Literal

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.check_verdict import single_line
from gitops_rollout.planner.state.inputs import PlanInput, Presence
from gitops_rollout.planner.state.origin import find_origin
from gitops_rollout.planner.state.pipeline_order import Clearance
from gitops_rollout.planner.state.veto import Veto, VetoedValue
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.changed_fields import FieldValues, compare_fields, read_revision
from gitops_rollout.workloads.revisions.record import Revision

VALUES_REJECTED = "VALUES_REJECTED"
MAX_VETOES = 20


def record(
    inputs: PlanInput, builder: PlanBuilder, command: Literal["abort", "rollback"], rejected: str, *good: str
) -> PlanBuilder:
    """Veto the values that `rejected` has introduced since the `good` revisions."""
    state = builder.state
    if (vetoed := _list_introduced(inputs, builder, rejected, *good)) is None:
        return builder
    if (earlier := state.veto_of(rejected)) is not None:
        fields = set(earlier.fields)
        vetoed = (*earlier.values, *(value for value in vetoed if value.parsed_field not in fields))
    veto = Veto(rejected, state.attempt, command, vetoed)
    if inputs.command is not None:
        name = inputs.command.by.partition(" <")[0]
        reason = single_line(mask_text(inputs.command.reason))
        veto = replace(veto, commit=inputs.command.source_head, by=single_line(name), reason=reason)
    others = [other for other in state.vetoes if other.revision != rejected]
    return date_vetoes(inputs, builder.with_state(vetoes=(*others, veto)[-MAX_VETOES:]))


def _list_introduced(
    inputs: PlanInput, builder: PlanBuilder, rejected: str, *good: str
) -> tuple[VetoedValue, ...] | None:
    """Return the values by which `rejected` differs from all `good` revisions, or else from the first."""
    new = builder.history.get(rejected)
    olds = [old for old in map(builder.history.get, good) if old is not None and old != new]
    if new is None or not olds:
        return None
    values = _read_values(inputs, new, like=olds[0])
    before = [_read_values(inputs, old, like=new) for old in olds]
    differences = [compare_fields(old, values) for old in before]
    fields = frozenset.intersection(*differences) or differences[0]
    return tuple(VetoedValue.read(before[0], values, field) for field in sorted(fields))


def record_failure(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Remember the values of a failed revision, whose own rejection ends because the source has another."""
    state, rejected = builder.state, builder.state.rejected
    if rejected is None or rejected.why != "failed" or rejected.revision in state.stables:
        return builder
    if not (values := _list_introduced(inputs, builder, rejected.revision, state.stable)):
        return builder
    others = [other for other in state.failures if other.revision != rejected.revision]
    failure = Veto(rejected.revision, rejected.attempt, "failure", values)
    return builder.with_state(failures=(*others, failure)[-MAX_VETOES:])


def record_rollback(inputs: PlanInput, builder: PlanBuilder, target: str) -> PlanBuilder:
    """Veto each completed rollout that a rollback undoes."""
    state = builder.state
    skipped = state.stables[: state.stables.index(target)] if target in state.stables else ()
    for older, newer in pairwise((target, *reversed(skipped), state.stable)):
        builder = record(inputs, builder, "rollback", newer, target, older)
    return builder


def record_abort(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Veto the revision that an abort stops. Giving up a rollback says nothing against a change."""
    state = builder.state
    rejected = state.rejected.revision if state.rejected is not None else None
    revision = state.running_or_offered or rejected
    veto = state.veto_of(revision)
    is_repeated = veto is not None and (veto.attempt == state.attempt or not state.has_rollout_to_stop)
    if revision is None or revision in state.stables or is_repeated:
        return builder
    return record(inputs, builder, "abort", revision, state.stable)


def record_former_decision(inputs: PlanInput, builder: PlanBuilder, newest: Revision) -> PlanBuilder:
    """Add the veto that an abort or a rollback before 0.6.0 lacks, once the source has another revision.

    Any sooner, it would rebuild an open gate.
    """
    state = builder.state
    rejected = state.rejected
    held = state.held
    without_command = replace(inputs, command=None, source_commit=state.accepted.commit)
    if rejected is not None and rejected.why == "aborted" and state.veto_of(rejected.revision) is None:
        if rejected.revision not in (newest.id, *state.stables):
            return record(without_command, builder, "abort", rejected.revision, state.stable)
    elif held is not None and held.insteadOf != newest.digest and not held.temporary and not state.vetoes:
        target = builder.history.get(held.revision)
        left = next((revision for revision in builder.history if revision.digest == held.insteadOf), None)
        if target is not None and left is not None and inputs.is_later_commit(left.commit, target.commit):
            return record(without_command, builder, "rollback", left.id, target.id)
    return builder


def date_vetoes(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Set each empty `Veto.commit` to the source's head. All commits so far then count as before the veto."""
    vetoes = builder.state.vetoes
    if inputs.desired.presence is Presence.UNSEEN or all(veto.commit for veto in vetoes):
        return builder
    dated = (replace(veto, commit=veto.commit or inputs.source_commit) for veto in vetoes)
    return builder.with_state(vetoes=tuple(dated))


def lift(builder: PlanBuilder, lifted: Iterable[Veto | None]) -> PlanBuilder:
    removed = {veto.revision for veto in lifted if veto is not None}
    return builder.with_state(
        vetoes=tuple(veto for veto in builder.state.vetoes if veto.revision not in removed)
    )


def mark_completed(builder: PlanBuilder, revision: str) -> PlanBuilder:
    """Record that a rejected revision has become stable after all. Other pipelines still need a merge."""
    vetoes = builder.state.vetoes
    marked = (replace(veto, completed=True) if veto.revision == revision else veto for veto in vetoes)
    return builder.with_state(vetoes=tuple(marked))


def list_matching(inputs: PlanInput, builder: PlanBuilder, revision: Revision) -> list[Veto]:
    """Return the vetoes that apply to a revision here, or of which it has all values, newest first."""
    if not builder.state.vetoes:
        return []
    values = _read_values(inputs, revision)
    named = {revision.id, *(veto.revision for veto in list_applying(inputs, builder, revision))}
    return [veto for veto in reversed(builder.state.vetoes) if veto.revision in named or veto.matches(values)]


def list_applying(inputs: PlanInput, builder: PlanBuilder, revision: Revision) -> list[Veto]:
    """Return the vetoes of which a revision keeps any value, newest first, each with only those values."""
    return _narrow(inputs, builder, revision, builder.state.vetoes)


def _narrow(
    inputs: PlanInput, builder: PlanBuilder, revision: Revision, vetoes: Sequence[Veto]
) -> list[Veto]:
    """Leave out the values that stable has too, because a person has rolled out a fix with them."""
    state = builder.state
    if not vetoes or revision.id in state.stables:
        return []
    stable = builder.history[state.stable]
    values, running = _read_values(inputs, revision), _read_values(inputs, stable, like=revision)
    narrowed = []
    for veto in reversed(vetoes):
        is_fix = veto.revision != stable.id and _is_later(inputs, stable.commit, veto)
        is_accepted = (
            is_fix or veto.completed or veto.command == "failure" or state.veto_of(stable.id) is None
        )
        kept = (
            value
            for value in veto.values
            if value.is_in(values, running) or (not is_accepted and value.is_in(values))
        )
        narrowed.append(veto if veto == state.veto_of(revision.id) else veto.narrow(kept))
    return [*filter(None, narrowed)]


def list_holding(inputs: PlanInput, builder: PlanBuilder, revision: Revision) -> list[Veto]:
    """Return the applying vetoes that came after the revision's commit, or are about that very revision."""
    applying = list_applying(inputs, builder, revision)
    if not applying:
        return []
    state = builder.state
    is_pending = revision.id in (state.offered, *(entry.revision for entry in state.queued))
    commit = find_origin(state, revision).commit if is_pending else inputs.find_change()
    own = state.veto_of(revision.id)
    return [veto for veto in applying if veto == own or not _is_later(inputs, commit, veto)]


def find_clearance(inputs: PlanInput, builder: PlanBuilder, revision: Revision) -> Clearance:
    """Judge a pending revision, or the source's, by this pipeline's vetoes."""
    state = builder.state
    if state.runs_candidate and revision.id == state.candidate:
        return Clearance()
    applying = list_applying(inputs, builder, revision)
    if not applying:
        # While nothing serves, another try can do no harm, and waiting for a person does.
        is_down = state.brokenStable or state.lostStable or state.is_waking
        failed = _narrow(inputs, builder, revision, () if is_down else state.failures)
        return Clearance(veto=failed[0].describe() if failed else "")
    cause = f"{inputs.installation}/failed"
    promoted = state.approvals.promotion
    is_overridden = promoted is not None and revision.id == state.offered and cause in promoted.pipelines
    holding = list_holding(inputs, builder, revision)
    if not holding or is_overridden:
        return Clearance(veto=applying[0].describe())
    message = f"a fix, because it has {holding[0].describe()}"
    hold = Hold(HoldKind.REJECTED, message, remedy=f"commit a fix, or run `{_retry_command(inputs)}`")
    return Clearance(hold, (cause,), is_rejected=True, needs_decision=True)


def note_held(inputs: PlanInput, builder: PlanBuilder, revision: Revision, veto: Veto) -> PlanBuilder:
    """Warn that a veto holds the source's revision, unless that is the rejected revision itself."""
    if revision.id == veto.revision:
        return builder
    message = (
        f"the source's revision {revision.id} is held, because it has {veto.describe()}. Commit a fix, or "
        f"run `{_retry_command(inputs)}`"
    )
    return builder.note(VALUES_REJECTED, message)


def _retry_command(inputs: PlanInput) -> str:
    pipeline = f" --pipeline {inputs.installation}" if inputs.desired.order is not None else ""
    return f"gitops-rollout gate retry {workload_ref(inputs.key)}{pipeline}"


def _is_later(inputs: PlanInput, commit: str, veto: Veto) -> bool:
    return inputs.is_later_commit(commit, veto.commit)


def _read_values(inputs: PlanInput, revision: Revision, like: Revision | None = None) -> FieldValues:
    return read_revision(inputs.kind, inputs.key, revision, like.config_maps if like is not None else ())
