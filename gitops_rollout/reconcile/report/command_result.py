"""Decide from the report of a pass whether a user's command took effect, and if not, why. No I/O.

The command line and the replies to `/rollout` comments both use this, so they never disagree.
"""

from dataclasses import dataclass

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.state.veto import Veto
from gitops_rollout.planner.traffic.route_kinds import published_share
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.workloads.registry import workload_ref

_HEADLINES = {
    CommandKind.ABORT: "Aborted",
    CommandKind.DECLINE: "Declined",
    CommandKind.RETRY: "Retried",
    CommandKind.ROLLBACK: "Rollback published for",
    CommandKind.RESUME: "Resumed",
    CommandKind.PROMOTE: "Promoted",
    CommandKind.IMPORT: "Updated the history of",
    CommandKind.CHECK: "Recorded the verdict for",
}
_REPEATED = {CommandKind.ABORT: "Already aborted", CommandKind.ROLLBACK: "Already rolled back"}
_CLEANUP_CODES = frozenset({"LEFT_BEHIND"})
"""Codes of apply problems about objects that are no longer published. They do not fail a command."""


@dataclass(frozen=True, slots=True)
class CommandResult:
    took_effect: bool
    message: str
    apply_failed: bool = False
    """The command is on the output branch, but applying it to the cluster failed. Later passes retry."""
    key: WorkloadKey | None = None
    headline: str = ""
    """The message without the workload's status, for a display that shows the status itself."""


def command_result(report: Report, key: WorkloadKey, command: Command | None, root: str) -> CommandResult:
    """Determine a command's result from the report of the pass that executed it.

    `command` is None for a gate approval. `root` is the output's root folder. A command that
    the planner refuses raises Refused in the pass and never gets here.
    """
    name = workload_ref(key)
    # A report leaves out workloads that are deleted, and those with nothing left to do.
    workload = next((entry for entry in report.workloads if entry.key == key), WorkloadReport(key))
    if why := _why_blocked(workload, command):
        return CommandResult(False, f"{name} is blocked, and the command had no effect: {why}")
    if _needs_cluster(workload, command) and (why := _why_unapplied(report, key, root)):
        command_name = command.kind.value if command is not None else "approval"
        message = f"the {command_name} of {name} is published, but was not applied to the cluster: {why}"
        return CommandResult(False, f"{message}. Every pass tries again", apply_failed=True, key=key)
    state = workload.state
    if state is None:
        return CommandResult(True, f"{_headline(workload, command)} {name}")
    if command is not None and command.kind is CommandKind.ROLLBACK and _lacks_pods(state):
        return _gated_rollback(workload, state, command)
    headline = f"{_headline(workload, command)} {name}"
    remark = _traffic_remark(workload, state) if command is not None and command.immediate else ""
    if command is not None and command.kind is CommandKind.ABORT:
        remark = _abort_remark(state) or _sync_remark(workload, state)
    elif command is not None and command.verdict and command.verdict.passed and _awaits_first_gate(workload):
        remark = ". It only lets stable stop unrecorded: the candidate will still be probed"
    outcome = _describe_outcome(workload, state, command)
    message = f"{headline}: {status_of(workload).message}{remark}. {outcome}"
    return CommandResult(True, message, key=key, headline=f"{headline}{remark}.\n{outcome}")


def served_abort_result(key: WorkloadKey, command: Command, state: State) -> CommandResult:
    """Describe a recorded abort that the service has begun. `state` is the result of its pass."""
    headline = f"{_HEADLINES[command.kind]} {workload_ref(key)}"
    outcome = _describe_outcome(WorkloadReport(key), state, command)
    message = f"{headline}. The service moves the traffic{_abort_remark(state)}.\n{outcome}"
    return CommandResult(True, message, key=key)


def _describe_outcome(workload: WorkloadReport, state: State, command: Command | None) -> str:
    """Describe the revision that will serve, and the veto of an abort or a rollback."""
    serving = f"{_describe_serving(workload, state)}."
    if command is None or command.kind not in (CommandKind.ABORT, CommandKind.ROLLBACK):
        return serving
    is_abort = command.kind is CommandKind.ABORT
    stopped = state.rejected.revision if state.rejected is not None else state.candidate
    veto = state.veto_of(stopped) if is_abort else _find_rollback_veto(state)
    if veto is None:
        return serving
    any_of = "any of " if veto.has_several_changes else ""
    lift = "resume" if state.held is not None and not is_abort else "gate retry"
    return (
        f"{serving}\nEvery revision with {any_of}{veto.describe_values()} is held,\n"
        "also in pipelines beside or after this one. A later commit needs a merge.\n"
        f"To lift the hold:\n  gitops-rollout {lift} {workload_ref(workload.key)}"
    )


def _find_rollback_veto(state: State) -> Veto | None:
    left = (state.stable, state.candidate)
    return next(
        (veto for veto in reversed(state.vetoes) if veto.command == "rollback" and veto.revision in left),
        None,
    )


def _describe_serving(workload: WorkloadReport, state: State) -> str:
    def name(revision: str | None) -> str:
        return workload.revision_names.get(revision or "", revision or "")

    if state.offered is None or state._has_recorded_abort:
        return f"{name(state.stable)} {'will serve' if state.candidate else 'serves'}"
    if state.is_declined:
        share = f", beside {name(state.candidate)}" if state.candidate else ""
        return f"{name(state.stable)} keeps serving{share}"
    if state.phase is RolloutPhase.ROLLING_OUT:
        return f"{name(state.offered)} will serve"
    if state.is_replacing_load:
        return f"{name(state.candidate)} will serve, unless {name(state.offered)} is approved first"
    return f"{name(state.stable)} serves until {name(state.offered)} has rolled out"


def _abort_remark(state: State) -> str:
    """Return a sentence on the traffic that an aborted candidate keeps; "" if it has none."""
    if not state.has_route or not published_share(state):
        return ""
    kept = f". The candidate keeps {published_share(state)}% of the traffic until stable has"
    if state.abort.is_failing:
        return f"{kept} a ready replica"
    return f"{kept} more ready pods. To move it sooner, add --force"


def _sync_remark(workload: WorkloadReport, state: State) -> str:
    """Return a sentence on an earlier commit that the route still lacks; "" if the candidate stops anyway."""
    live = workload.seen.live_traffic
    share = live.weights.get(state.candidate or "") if live and not live.is_current else 0
    if not share or not state.is_draining:
        return ""
    return f". The route is not synced, so the candidate keeps {share}% of the traffic until it is"


def _traffic_remark(workload: WorkloadReport, state: State) -> str:
    """Return a sentence that tells the user when a rollback will move the traffic; "" if it has."""
    has_moved = state.offered is None and not state.published.has_traffic
    if not state.has_route or has_moved:
        return ""
    if state.accepted.parsed_policy.proof is Proof.CLUSTER:
        return ". Traffic follows when the pods are ready"
    deadline = f"at {format_timestamp(workload.passes_at)}, or earlier " if workload.passes_at else ""
    return f". Traffic has not moved yet: it moves {deadline}when you merge its gate"


def is_deferred(report: Report, key: WorkloadKey) -> bool:
    """Return whether a pass left applying a workload to another process or to the next pass."""
    return report.apply_result is not None and f"{key.namespace}/{key.name}" in report.apply_result.deferred


def _headline(workload: WorkloadReport, command: Command | None) -> str:
    if command is None:
        return "Approved"
    state = workload.state
    if not workload.change_summary and command.kind in _REPEATED:
        return _REPEATED[command.kind]
    if command.kind is CommandKind.ROLLBACK and state is not None and state.candidate is None:
        return "Kept the stable revision of"
    return _HEADLINES[command.kind]


def _why_blocked(workload: WorkloadReport, command: Command | None) -> str:
    """Return the problems that block a workload, unless the command is an abort that went through anyway."""
    left_candidate = workload.state is not None and workload.state.offered is None
    if command is not None and command.kind is CommandKind.ABORT and left_candidate:
        return ""
    return "; ".join(map(str, workload.blocked))


def _needs_cluster(workload: WorkloadReport, command: Command | None) -> bool:
    """Return whether a command is about pods or traffic, rather than only about the rollout file."""
    if command is None or command.kind in (CommandKind.ABORT, CommandKind.PROMOTE) or command.immediate:
        return True
    before, after = workload.previous_state, workload.state
    return before is not None and after is not None and before.published != after.published


def _why_unapplied(report: Report, key: WorkloadKey, root: str) -> str:
    """Return why the workload was not applied to the cluster; empty if it was, or if applying is off."""
    application = report.apply_result
    if application is None:
        return ""
    if is_deferred(report, key):
        return "another process is applying it, or the output branch has just moved"
    folder = f"{root}/{key.namespace}/{key.name}/".lstrip("/")
    refusals = [
        str(problem)
        for problem in application.problems
        if problem.file.startswith(folder) and problem.code not in _CLEANUP_CODES
    ]
    return application.unreachable_error or "; ".join(refusals)


def _awaits_first_gate(workload: WorkloadReport) -> bool:
    state = workload.state
    return state is not None and state.phase in (RolloutPhase.OFFERED, RolloutPhase.REPLACING)


def _find_rollback_target(state: State) -> str | None:
    if state.held is not None:
        return state.held.revision
    return state.candidate if state.is_replacing_rollback else state.offered


def _lacks_pods(state: State) -> bool:
    """Return whether the target of a rollback is not published yet."""
    return _find_rollback_target(state) not in (
        None,
        state.stable,
        state.candidate if state.runs_candidate else None,
    )


def _gated_rollback(workload: WorkloadReport, state: State, command: Command) -> CommandResult:
    """Describe a rollback whose target is recorded but not published."""
    name, status = workload_ref(workload.key), status_of(workload).message
    if command.forbids_gate:
        return CommandResult(False, f"the rollback of {name} is recorded, but not published: {status}")
    target = _find_rollback_target(state)
    if target != state.offered:
        leaving = "its former pods have" if target == state.candidate else f"{state.candidate} has"
        headline = (
            f"Rollback of {name} is recorded.\n{target} will serve. Its gate opens once "
            f"{leaving} {'rolled out' if state.runs_candidate else 'left'}"
        )
        return CommandResult(True, f"{headline}: {status}", key=workload.key, headline=f"{headline}.")
    if workload.hold is not None:
        wait = f"{target} will serve, but its gate waits for {workload.hold}"
        headline = f"Rollback of {name} is recorded.\n{wait}"
        return CommandResult(True, headline, key=workload.key, headline=f"{headline}.")
    outcome = _describe_outcome(workload, state, command)
    return CommandResult(
        True,
        f"Rollback of {name} only opens a gate, and no pod changes until it is merged: {status}. {outcome}",
        key=workload.key,
        headline=f"Rollback of {name} only opens a gate.\nNo pod changes until it is merged.\n{outcome}",
    )
