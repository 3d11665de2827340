"""Deliver a user's command (abort, rollback, promote...) to a rollout.

There are two routes. Normally this process runs a pass that includes the command and pushes the result to the
output branch. For an abort or a rollback, that is an urgent pass, which leaves all other workloads alone. If
the user may not push there, the command is posted as a `/rollout` comment on the workload's pull request, and
this process waits for the running service to reply.

A pass that cannot count stable's ready pods only records an abort. This process then waits for the service's
next commit, and carries out the abort itself if none comes. Any later pass does so if this process is killed.

If neither route works, an abort or a rollback becomes an emergency stop.

Only the service's own account maintains pull requests. With any other token, a command pushes the output
branch or writes one comment, and nothing else.
"""

import time
from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import cached_property

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.errors import (
    BranchProtected,
    CloneBusy,
    CloneDamaged,
    CredentialsRefused,
    ForgeRefused,
    ForgeUnavailable,
    NotSigned,
    Refused,
    RemoteUnavailable,
    RolloutError,
)
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cli.fallback_cache import FallbackCache
from gitops_rollout.cli.selected import SelectedWorkload
from gitops_rollout.forge.commands.client import SentCommand, find_reply, send_command
from gitops_rollout.forge.commands.comments import Reply, ReplyResult
from gitops_rollout.forge.commands.syntax import command_line
from gitops_rollout.infra.git.branch_only import BranchOnly
from gitops_rollout.infra.net.progress import report_progress
from gitops_rollout.infra.ports import Forge
from gitops_rollout.output.gates.metadata import gate_of
from gitops_rollout.output.lineage import Lineage
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.model import State
from gitops_rollout.reconcile.report.command_result import (
    CommandResult,
    command_result,
    is_deferred,
    served_abort_result,
)
from gitops_rollout.reconcile.report.due_rollback import DueRollback
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.urgent import stops_rollouts
from gitops_rollout.service.pipeline.connections import connect_forge
from gitops_rollout.service.pipeline.outage_log import OUTPUT_ERRORS, has_outage
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.service.pipeline.wiring import Commands
from gitops_rollout.workloads.registry import workload_ref

FORGE_ERRORS = (ForgeUnavailable, ForgeRefused, CredentialsRefused)
_CANNOT_PUBLISH = (BranchProtected, NotSigned, CredentialsRefused, RemoteUnavailable, CloneDamaged)
"""Errors after which a command is sent to the service as a comment instead."""
_WITHOUT_COMMENT = (CommandKind.CHECK, CommandKind.IMPORT)
"""Commands that have no `/rollout` form."""
_POLL_SECONDS = 2.0
_APPLY_TRIES = 3
_PASS_SECONDS = 10
"""The time that a service gets for the pass that begins a recorded abort."""
_MAX_ABORT_DELAY = 60
"""The most seconds that a recorded abort waits, however rarely the service polls."""


@dataclass(frozen=True, slots=True)
class CommandOutcome:
    """The result of a command for each workload, and the report of the pass if one ran in this process."""

    results: Sequence[CommandResult]
    report: Report | None = None
    pull_request: str = ""

    @property
    def done(self) -> bool:
        return all(result.took_effect for result in self.results)


@dataclass
class Delivery:
    """Delivers one command to a workload or to its gate group."""

    target: SelectedWorkload
    """The workload that the command is for, with its pipeline."""
    together: bool = False
    """Whether the command applies to every workload of the gate group."""
    timeout: int = 120
    """The most seconds to wait for an answer of the service."""
    verbose: bool = False
    """Whether to print the whole pass after the command's result."""

    @property
    def pipeline(self) -> Pipeline:
        return self.target.selected_pipeline.pipeline

    @cached_property
    def cache(self) -> FallbackCache:
        return FallbackCache(self.target.selected_pipeline.settings, self.pipeline)

    @cached_property
    def is_service(self) -> bool:
        """Whether this process acts as the service, and not as a user.

        With a user's token it never does. Otherwise it does if there is no forge, or if no other account has
        opened any of the latest gates, which includes there being no gate yet. False if the forge cannot be
        asked.
        """
        if self.target.selected_pipeline.uses_user_token or self.pipeline.forge is None:
            return not self.target.selected_pipeline.uses_user_token
        with suppress(*FORGE_ERRORS), self.open_forge() as forge:
            authors = {request.author for request in forge.latest() if gate_of(request) is not None}
            return authors <= {forge.own_login()}
        return False

    def open_forge(self) -> closing[Forge]:
        pipeline, timeout = self.pipeline, self.target.selected_pipeline.settings.timeout
        assert pipeline.forge is not None  # noqa: S101  # callers check
        return closing(connect_forge(pipeline.forge, pipeline.output.branch, timeout))

    def deliver(self, command: Command) -> CommandOutcome:
        """Publish a command with a local pass, or else ask the service to run it.

        The service is asked only if there is a forge, the command has a `/rollout` form, and either
        publishing failed or a user's abort was pushed but could not be applied to the cluster.
        """
        if command.kind not in (CommandKind.ABORT, CommandKind.ROLLBACK) or self.together:
            return self._publish_or_send(command)
        key = self.target.key
        self.cache.is_urgent = stops_rollouts({key: command})
        try:
            if has_outage(self.target.selected_pipeline.settings, self.pipeline):
                self.cache.run(lambda runner: runner.check_output())
            return self._publish_or_send(command)
        except (*OUTPUT_ERRORS, *FORGE_ERRORS) as error:
            if stopped := _stop_without_git(self.cache, key, command, error):
                return CommandOutcome([stopped[0]], stopped[1])
            if self.pipeline.uses_cluster:
                error.add_note(
                    "while Git is unavailable, run it in the service's pod, which knows the last commit"
                )
            raise

    def _publish_or_send(self, command: Command) -> CommandOutcome:
        can_send = self.pipeline.forge is not None and command.kind not in _WITHOUT_COMMENT
        self.cache.is_urgent = stops_rollouts({self.target.key: command})
        is_abort = self.cache.is_urgent and command.kind is not CommandKind.ROLLBACK
        first = replace(command, _may_wait=is_abort and self.pipeline.observes)
        try:
            outcome = self.cache.run(lambda runner: self.publish(runner, first))
            outcome = self._finish_recorded_aborts(outcome, command)
        except _CANNOT_PUBLISH as error:
            # The service has the same credentials and the same remote, so it would fail in the same way.
            hopeless = self.is_service and isinstance(error, BranchProtected | RemoteUnavailable)
            if not can_send or hopeless:
                raise
            return self.send_as_comment(command, str(error))
        unapplied = next((result for result in outcome.results if result.apply_failed), None)
        if unapplied is not None and can_send and command.kind is CommandKind.ABORT and not self.is_service:
            # Repeating an abort is harmless, and the service has the cluster access that a user may lack.
            return replace(self.send_as_comment(command, unapplied.message), report=outcome.report)
        return outcome

    def _finish_recorded_aborts(self, outcome: CommandOutcome, command: Command) -> CommandOutcome:
        """Wait for the service to begin each abort that the pass has only recorded, or else begin it here."""
        settings = self.target.selected_pipeline.settings
        seconds = min(self.timeout, _MAX_ABORT_DELAY, settings.interval + settings.jitter + _PASS_SECONDS)
        deadline = time.monotonic() + seconds
        report = outcome.report
        states = {workload.key: workload.state for workload in report.workloads} if report else {}
        results = list(outcome.results)
        for index, result in enumerate(outcome.results):
            key = result.key or self.target.key
            recorded = states.get(key)
            if recorded is None or not recorded._has_recorded_abort:
                continue
            report_progress(f"the abort is recorded; waiting {format_duration(seconds)} for the service")
            served = self._await_abort(key, recorded, deadline)
            if served is None:
                try:
                    report, results[index] = self._abort_without_service(key, command, seconds)
                    continue
                except Refused:  # the service may have won the race
                    if (served := self._await_abort(key, recorded, deadline)) is None:
                        raise
            report = None  # it is outdated
            if result.took_effect:  # otherwise it says that applying cannot be confirmed
                results[index] = served_abort_result(key, command, served)
        return replace(outcome, results=results, report=report)

    def _await_abort(self, key: WorkloadKey, recorded: State, deadline: float) -> State | None:
        """Return the state after another process has ended the attempt; None at the deadline."""
        # The cache is released between two reads, because the service may share it.
        cache = replace(self.cache, plans=False, warnings=[])
        while True:
            with suppress(RolloutError):
                state = cache.run(lambda runner: _read_state(runner, key))
                if state is not None and state.attempt > recorded.attempt:
                    return state
            if (seconds_left := deadline - time.monotonic()) <= 0:
                return None
            time.sleep(min(_POLL_SECONDS, seconds_left))

    def _abort_without_service(
        self, key: WorkloadKey, command: Command, waited: int
    ) -> tuple[Report, CommandResult]:
        abort = Command(CommandKind.ABORT, reason=command.reason, by=command.by)
        try:
            report = self.cache.run(lambda runner: self.run_pass(runner, {key: abort}))
        except RolloutError as error:
            error.add_note("the abort is recorded, but no traffic has moved; the next pass carries it out")
            raise
        result = command_result(report, key, command, self.pipeline.output.root)
        warning = (
            f"No service answered within {format_duration(waited)}, so the command went ahead without "
            "seeing stable's pods. Check that they are ready, and that the service runs."
        )
        message = f"{result.message}. {warning}"
        return report, replace(result, message=message, headline=f"{result.headline}\n{warning}")

    def publish(self, runner: PipelineRunner, command: Command) -> CommandOutcome:
        """Run a pass that carries out the command."""
        keys = (
            runner.gate_groups.group_containing(self.target.key).keys if self.together else [self.target.key]
        )
        return self.outcome_from_report(self.run_pass(runner, dict.fromkeys(keys, command)), keys, command)

    def run_pass(self, runner: PipelineRunner, commands: Commands) -> Report:
        """Run a full pass with the service's credentials, or a restricted one with a user's.

        If applying the workload was deferred, for example because a running service is applying the same
        commit, run a few more passes without commands to learn how that ended. Only their apply result is
        kept.
        """
        urgent = self._run_urgent_pass(runner, commands) if stops_rollouts(commands) else None
        report = urgent or (
            runner.run_pass(datetime.now(UTC), commands)
            if self.is_service
            else run_user_pass(runner, commands)
        )
        for _ in range(_APPLY_TRIES):
            if is_deferred(report, self.target.key):
                time.sleep(_POLL_SECONDS)
                result = (
                    runner.apply_workloads(commands) if urgent else run_user_pass(runner, {}).apply_result
                )
                report = replace(report, apply_result=result)
        return report

    def _run_urgent_pass(self, runner: PipelineRunner, commands: Commands) -> Report | None:
        if runner.pipeline.forge is None:
            report = runner.run_urgent_pass(datetime.now(UTC), commands)
            return report and runner.update_gates_of(report, (), datetime.now(UTC))
        # Only the forge can tell whether the gates are ours to change, and the stop does not wait for it.
        output = BranchOnly(runner.output, runner.pipeline.output.branch)
        report = replace(runner, output=output).run_urgent_pass(datetime.now(UTC), commands)
        if report is not None and self.is_service:
            return runner.update_gates_of(report, output.withheld, datetime.now(UTC))
        return report and _without_gates(report)

    def outcome_from_report(
        self, report: Report, keys: Sequence[WorkloadKey], command: Command | None
    ) -> CommandOutcome:
        """Extract the command's result for each workload from a report.

        `command` is None after a gate merge.
        """
        root = self.pipeline.output.root
        return CommandOutcome([command_result(report, key, command, root) for key in keys], report)

    def send_as_comment(self, command: Command, why: str) -> CommandOutcome:
        """Post the command as a comment on the newest gate and wait for the service's reply.

        `why` explains, for error messages, why the command could not be published directly.
        """
        key, output = self.target.key, self.pipeline.output.branch_and_root
        with self.open_forge() as forge:
            try:
                sent = send_command(forge, output, key, command, together=self.together)
            except (*FORGE_ERRORS, Refused) as error:
                error.args = (f"{why}; sending the command through the forge failed too: {error}",)
                comment = command_line(command)
                error.add_note(f"comment `{comment}` on the workload's newest pull request, or try again")
                raise error from None
            reply = self._await_reply(forge, sent)
        url = sent.request.url
        if reply is None:
            message = (
                f"the {command.kind} of {workload_ref(key)} is not confirmed: "
                "the service has not answered within "
                f"{format_duration(self.timeout)}. The comment stays on {url}, "
                "and the service follows it in its "
                f"next pass. Check that the service runs. It was sent as a comment because {why}"
            )
            return CommandOutcome([CommandResult(False, message)], pull_request=url)
        return CommandOutcome(
            [CommandResult(reply.result is ReplyResult.DONE, f"{reply.message} ({url})")], None, url
        )

    def _await_reply(self, forge: Forge, sent: SentCommand) -> Reply | None:
        report_progress(f"waiting for the service to answer on {sent.request.url}")
        deadline = time.monotonic() + self.timeout
        while True:
            with suppress(*FORGE_ERRORS):
                if (reply := find_reply(forge, sent)) is not None:
                    return reply
            if (seconds_left := deadline - time.monotonic()) <= 0:
                return None
            time.sleep(min(_POLL_SECONDS, seconds_left))


def run_user_pass(runner: PipelineRunner, commands: Commands) -> Report:
    """Run a pass with a user's credentials. Pull requests and their branches are left to the service."""
    if runner.pipeline.forge is None:
        return runner.reconcile_and_apply(datetime.now(UTC), commands)
    return _without_gates(_as_user(runner).reconcile_and_apply(datetime.now(UTC), commands))


def stop_as_user(runner: PipelineRunner) -> Report | None:
    """Publish the stops that are due, like `run_user_pass`."""
    if runner.pipeline.forge is None:
        return runner.stop_failing_rollouts(datetime.now(UTC))
    report = _as_user(runner).stop_failing_rollouts(datetime.now(UTC))
    return report and _without_gates(report)


def _read_state(runner: PipelineRunner, key: WorkloadKey) -> State | None:
    """Read a workload's state from the output branch alone."""
    output = runner.pipeline.output
    refs = runner.output.refs(f"refs/heads/{output.branch}")
    runner.output.fetch(refs)
    location = WorkloadLocation(runner.output, output.root, key, runner.kinds[key.kind])
    states = Lineage(location, next(iter(refs.values()), None)).states()
    return next((state for _, state in states), None)


def _as_user(runner: PipelineRunner) -> PipelineRunner:
    return replace(runner, output=BranchOnly(runner.output, runner.pipeline.output.branch))


def _without_gates(report: Report) -> Report:
    """`BranchOnly` pushed no gate branches, so do not report any as opened."""
    unopened = tuple(replace(workload, gate_branch="") for workload in report.workloads)
    return replace(report, workloads=unopened, gate_branch_updates=0)


def _stop_without_git(
    cache: FallbackCache, key: WorkloadKey, command: Command, error: RolloutError
) -> tuple[CommandResult, Report] | None:
    """Make an emergency stop, or report its commands. Return None if this machine can do neither."""
    report = None
    if cache.pipeline.uses_cluster:
        with suppress(CloneBusy, CloneDamaged, Refused):
            report = cache.run(lambda runner: runner.watched_status(error, datetime.now(UTC), {key: command}))
    due = report.workloads[0].due if report else None
    if report is None or due is None:
        return None
    if not due.can_start and not isinstance(error, RemoteUnavailable | CloneDamaged):
        return None  # other credentials can publish it, as the error says
    is_stopped = due.is_applied and not due.weight
    return CommandResult(is_stopped, _describe_stop(workload_ref(key), due), key=key), report


def _describe_stop(name: str, due: DueRollback) -> str:
    noun = due.command
    outcome, leaving = ("rolled back", "stable") if noun == "rollback" else ("aborted", "the candidate")
    if due.is_applied and not due.weight:
        verb = "Rolled back" if noun == "rollback" else "Stopped"
        return f"{verb} {name} in the cluster. The first pass that can push records that"
    if due.is_applied:
        return f"The {noun} of {name} has begun, but {leaving} still has {due.weight}% of the traffic"
    if not due.can_start:
        return f"{name} is not rolled back: {due.cause}, and Git is unavailable"
    action = "Run the commands below, in their order" if due.steps else due.advice
    return f"{name} is not {outcome} yet, because Git is unavailable. {action}"
