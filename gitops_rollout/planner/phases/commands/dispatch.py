"""Validate and run user commands: decline, abort, retry, rollback, resume, promote, import-history, check.

Each command has a validator and a handler, listed in the table at the end. A command either runs
completely or is refused with a message that suggests an alternative. Most commands act on the offered
revision.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Literal

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.problems import Problem
from gitops_rollout.planner.abort import causes
from gitops_rollout.planner.phases import due_gate, vetoes
from gitops_rollout.planner.phases.commands import promote, rollback, verdicts
from gitops_rollout.planner.phases.commands.baselines import pin_baselines, why_import_conflicts
from gitops_rollout.planner.phases.observation import stuck_rollback
from gitops_rollout.planner.phases.source_spec import resizing
from gitops_rollout.planner.phases.source_spec.spec_changes import find_source_revision
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.builder import PlanBuilder, end_attempt
from gitops_rollout.planner.state.external_checks import blocking_checks
from gitops_rollout.planner.state.inputs import Command, CommandKind, PlanInput, PublishedPlanInput
from gitops_rollout.planner.state.model import Rejected
from gitops_rollout.planner.state.veto import Veto
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.legacy import LegacyRevision, find_workload_uid, read_legacy_revision
from gitops_rollout.workloads.revisions.record import Revision


def run_command(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Run the command that `why_impossible` has accepted, and act on new verdicts and a recorded abort."""
    before = builder
    if inputs.command is not None:
        _, run = _COMMANDS[inputs.command.kind]
        builder = run(inputs, builder, inputs.command)
    builder = _reject_stopped(inputs, builder)
    builder = verdicts.roll_back_on_failure(verdicts.record_probe_results(inputs, builder))
    if builder.rolling_back and _leaves_abort_to_service(inputs, before):
        state = builder.state
        return before.with_state(rejected=state.rejected, verdicts=state.verdicts, vetoes=state.vetoes)
    return _give_up_candidate(inputs, builder) if builder.state._has_recorded_abort else builder


def _reject_stopped(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record the verdict of an emergency stop, and that its candidate is not worth keeping."""
    stop, state = inputs.stop, builder.state
    if stop is None:
        return builder
    if stop.why in ("failed", "unhealthy") and state.offered is not None:
        revision = builder.history[stop.revision]
        rejected = Rejected(revision.id, revision.digest, state.attempt, state.published.step, "failed")
        if stop.why == "failed":
            code, rejected = "CHECK_FAILED", replace(rejected, said=stop.reason)
        else:
            code, rejected = "CANDIDATE_UNHEALTHY", replace(rejected, unhealthy=stop.reason)
        message = f"{revision.id} failed while Git was unavailable, and is rolled back: {stop.reason}"
        builder = end_attempt(builder.with_state(rejected=rejected)).note(code, message)
    return causes.mark_failing(builder) if stop.is_failing and builder.rolling_back else builder


def _leaves_abort_to_service(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether an abort is only recorded, because this pass cannot count stable's ready replicas."""
    command = inputs.command
    state = builder.state
    if command is None or not command._may_wait or inputs.observation.serving_replicas:
        return False
    if builder.policy.proof is not Proof.CLUSTER or not builder.rolling_out:
        return False
    if not state.published.traffic_percent or state.stops_stable_first:
        return False  # the abort does not depend on stable's pods
    if isinstance(inputs, PublishedPlanInput) and not inputs.published.is_untouched:
        return False  # a gate was just merged, and the abort may still undo it before it is synced
    # An overloaded stable is better than a candidate that fails most requests.
    fails = any(finding.fails_most_requests for finding in inputs.observation.findings.values())
    return not (fails or command.force)


def why_impossible(inputs: PlanInput, builder: PlanBuilder) -> str:
    """Explain why the command cannot run now, and what to do instead. Return "" if it can."""
    if inputs.command is None:
        return ""
    if builder.state._has_recorded_abort and inputs.command.kind is not CommandKind.ABORT:
        return "an abort is recorded, but has not begun; wait for the next pass, or run `abort` again"
    why_refused, _ = _COMMANDS[inputs.command.kind]
    return _why_outdated(inputs, builder, inputs.command) or why_refused(inputs, builder, inputs.command)


def _why_outdated(inputs: PlanInput, builder: PlanBuilder, command: Command) -> str:
    """Refuse to promote or retry another revision than the one that the user has named."""
    state = builder.state
    if not command.revision or command.kind not in (CommandKind.PROMOTE, CommandKind.RETRY):
        return ""
    meant = [state.offered]
    if command.kind is CommandKind.RETRY:
        source = _find_source_revision(inputs, builder)
        meant = [stopped.revision for stopped in (state.rejected, state.postponed) if stopped is not None]
        if source is not None and source.id != state.stable:
            # A held revision was in the source before the decision, so the user has been told of it.
            held_by = [veto.revision for veto in vetoes.list_holding(inputs, builder, source)]
            meant = [source.id, *held_by]
        elif source is not None:
            meant += [veto.revision for veto in vetoes.list_matching(inputs, builder, source)]
    if command.revision in meant:
        return ""
    now = f"it would act on {meant[0]}" if any(meant) else "no revision waits"
    status = f"gitops-rollout status {workload_ref(inputs.key)}"
    return f"this command is for {command.revision}, but {now}; see {status}"


def _decline(inputs: PlanInput, builder: PlanBuilder, _command: Command) -> PlanBuilder:
    # `State.held` is left alone. If the declined gate came from a `rollback` command, ending the hold would
    # offer the source's revision again, and a decline must not move anything.
    return _reject(inputs, builder, builder.state.offered, "declined")


def _abort(inputs: PlanInput, builder: PlanBuilder, command: Command) -> PlanBuilder:
    builder = vetoes.record_abort(inputs, mark_forced(inputs, builder))
    builder = _give_up_candidate(inputs, builder)
    state = builder.state
    if state.held is not None and state.held.revision != state.stable:
        builder = builder.with_state(held=None)  # its target waits for the candidate to leave
    return causes.apply_force(builder, command)


def _give_up_candidate(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    if builder.state.offered is not None:
        return end_attempt(mark_aborted(inputs, builder))
    if builder.state.is_postponed or builder.state.is_superseded:
        return causes.make_urgent(mark_aborted(inputs, builder))
    if _is_newly_vetoed(builder) and builder.state.rejected is None:
        return mark_aborted(inputs, builder)
    return builder


def _is_newly_vetoed(builder: PlanBuilder) -> bool:
    """Return whether this pass has vetoed the candidate, which was leaving only for another revision."""
    candidate = builder.state.candidate
    before = builder.previous.veto_of(candidate) if builder.previous is not None else None
    return builder.state.veto_of(candidate) not in (None, before)


def mark_forced(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record an `abort --force`, after which the candidate does not count as capacity."""
    is_forced = inputs.command is not None and inputs.command.force
    return causes.mark_failing(builder) if is_forced else builder


def can_abort(builder: PlanBuilder) -> bool:
    """Return whether an abort has a rollout to stop, or finds it stopped already."""
    state = builder.state
    # `rejected.why` is otherwise "aborted" or "failed". Only a decline starts no rollback.
    was_aborted = state.rejected is not None and state.rejected.why != "declined"
    return state.has_rollout_to_stop or builder.rolling_back or was_aborted


def mark_aborted(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Mark the running or offered revision as aborted. If a `rollback` command offers one, end that hold."""
    state = builder.state
    builder = _reject(inputs, builder, state.running_or_offered, "aborted")
    is_target = state.held is not None and state.held.revision in (state.offered, state.running_or_offered)
    return builder.with_state(held=None) if is_target else builder


def _retry(inputs: PlanInput, builder: PlanBuilder, _command: Command) -> PlanBuilder:
    builder = vetoes.lift(builder, _list_retried(inputs, builder))
    return builder.with_state(rejected=None).with_postponement(retryAt=None)


def _list_retried(inputs: PlanInput, builder: PlanBuilder) -> list[Veto | None]:
    """Return the vetoes that `gate retry` lifts. After a decline or a failure, older ones stay in force."""
    state = builder.state
    if state.rejected is None:
        return [*_list_source_vetoes(inputs, builder)]
    if state.is_declined:
        return []
    source = _find_source_revision(inputs, builder)
    holding = vetoes.list_holding(inputs, builder, source) if source is not None else []
    return [state.veto_of(state.rejected.revision), *holding]


def _resume(inputs: PlanInput, builder: PlanBuilder, _command: Command) -> PlanBuilder:
    """End a stuck rollback, or else lift the hold of `rollback` and the vetoes of the source's revision."""
    if stuck_rollback.can_give_up(inputs, builder):
        return stuck_rollback.give_up(inputs, builder)
    return vetoes.lift(builder, _list_source_vetoes(inputs, builder)).with_state(held=None)


def _list_source_vetoes(inputs: PlanInput, builder: PlanBuilder) -> list[Veto]:
    source = _find_source_revision(inputs, builder)
    return vetoes.list_matching(inputs, builder, source) if source is not None else []


def _find_source_revision(inputs: PlanInput, builder: PlanBuilder) -> Revision | None:
    """Return the source's revision; if that is unreadable, the last one that it had."""
    if (spec := inputs.desired.spec) is not None:
        return find_source_revision(inputs, builder, spec)
    return resizing.find_last_source(builder.state, builder.history)


def _import_history(inputs: PlanInput, builder: PlanBuilder, command: Command) -> PlanBuilder:
    if command.undo:
        message = "its baselines are now ordinary revisions"
        return builder.with_state(baselines=()).note("BASELINES_UNPINNED", message)
    return pin_baselines(inputs, builder, _legacy_revisions(inputs, builder))


def _why_not_abort(inputs: PlanInput, builder: PlanBuilder, _command: Command) -> str:
    if can_abort(builder):
        return ""
    previous_stable = next(iter(builder.state.stables), "")
    rollback_hint = (
        "; to return to the previous stable: "
        f"gitops-rollout rollback {workload_ref(inputs.key)} --to {previous_stable}"
    )
    return f"there is nothing to abort: no rollout is in progress{rollback_hint if previous_stable else ''}"


def _why_not_retry(inputs: PlanInput, builder: PlanBuilder, _command: Command) -> str:
    record = builder.state.postponed
    if builder.state.rejected is not None or (record is not None and record.retryAt):
        return ""
    if _list_source_vetoes(inputs, builder):
        return ""
    if blocking := blocking_checks(
        builder.state, due_gate.next_gate_due(inputs.kind, builder.history, builder.state)
    ):
        return (
            f"there is nothing to retry: it waits for check {blocking[0]}; report a verdict, or abort first"
        )
    return "there is nothing to retry: nothing was declined or aborted"


def _why_not_resume(inputs: PlanInput, builder: PlanBuilder, _command: Command) -> str:
    if builder.state.held is not None or stuck_rollback.can_give_up(inputs, builder):
        return ""
    if any(veto.command == "rollback" for veto in _list_source_vetoes(inputs, builder)):
        return ""
    return "there is nothing to resume: it already follows the source"


def _why_not_decline(inputs: PlanInput, builder: PlanBuilder, _command: Command) -> str:
    state = builder.state
    is_offering = state.offered is not None and state.withdraw is None
    gate = due_gate.next_gate_due(inputs.kind, builder.history, state)
    if gate is not None and gate.route_digest:
        return "the open gate is about the route: change the route in the source instead"
    if gate is not None and gate.step == gates.REPLICAS:
        return (
            "the open gate hands the replica count over to an autoscaler: leave it open, or write "
            "replicasFrom: Source"
        )
    if is_offering and gate is not None:
        return _why_rollback_stays(inputs, builder)
    return "there is nothing to decline: no gate of a step is open"


def _why_rollback_stays(inputs: PlanInput, builder: PlanBuilder) -> str:
    """Refuse to pause a running rollback that a newer revision waits for. That would lift the decline."""
    state = builder.state
    source = _find_source_revision(inputs, builder)
    is_restoring = builder.rolling_out and (state.held is not None or gates.targets_former_stable(state))
    if not is_restoring or source is None or source.id == state.candidate:
        return ""
    if state.held is not None and state.held.insteadOf == source.digest:
        return ""
    return (
        "a newer revision waits for this rollback, so its gate stays open. "
        f"To return to {state.stable}, abort it"
    )


def _reject(
    inputs: PlanInput, builder: PlanBuilder, name: str | None, why: Literal["declined", "aborted"]
) -> PlanBuilder:
    """Record a revision as rejected, at the step of the due gate or else at the published step."""
    state = builder.state
    revision = builder.history[name or ""]
    gate = due_gate.next_gate_due(inputs.kind, builder.history, state)
    step = gate.step if gate and state.withdraw is None else state.published.step
    if not state._has_recorded_abort:
        builder = builder.with_state(
            rejected=Rejected(revision.id, revision.digest, state.attempt, step, why)
        )
    return builder.revoke_approvals().drop_postponement()


def _legacy_revisions(inputs: PlanInput, builder: PlanBuilder) -> list[LegacyRevision]:
    return [entry for entry in _parse_legacy(inputs, builder) if isinstance(entry, LegacyRevision)]


def _why_not_import(inputs: PlanInput, builder: PlanBuilder, command: Command) -> str:
    if command.undo:
        return "" if builder.state.baselines else "there is nothing to undo: nothing was imported"
    entries = [entry for entry in _parse_legacy(inputs, builder) if entry is not None]
    refused = [entry for entry in entries if isinstance(entry, Problem)]
    if refused:
        return "; ".join(f"{problem.path}: {problem.message}" for problem in refused)
    if not entries:
        return "the files hold no ControllerRevision of this workload"
    return why_import_conflicts(inputs, builder, _legacy_revisions(inputs, builder))


def _parse_legacy(inputs: PlanInput, builder: PlanBuilder) -> list[LegacyRevision | Problem | None]:
    """Parse the objects passed to `import-history`. An unrelated object yields None."""
    command, stable_text = inputs.command, builder.history[builder.state.stable].text
    objects = command.legacy_objects if command is not None else ()
    uid = find_workload_uid(inputs.key, objects)
    return [read_legacy_revision(inputs.kind, inputs.key, value, stable_text, uid) for value in objects]


_Validator = Callable[[PlanInput, PlanBuilder, Command], str]
_Handler = Callable[[PlanInput, PlanBuilder, Command], PlanBuilder]
_COMMANDS: Mapping[CommandKind, tuple[_Validator, _Handler]] = {
    CommandKind.DECLINE: (_why_not_decline, _decline),
    CommandKind.ABORT: (_why_not_abort, _abort),
    CommandKind.RETRY: (_why_not_retry, _retry),
    CommandKind.ROLLBACK: (rollback.why_refused, rollback.hold_target),
    CommandKind.RESUME: (_why_not_resume, _resume),
    CommandKind.PROMOTE: (promote.why_refused, promote.promote),
    CommandKind.IMPORT: (_why_not_import, _import_history),
    CommandKind.CHECK: (verdicts.why_refused, verdicts.record_verdict),
}
