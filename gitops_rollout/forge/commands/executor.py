"""Execute the commands that users issue on the forge.

Most commands run one extra pass per workload, with the command as its input. A plain `/rollout promote`
instead merges the gate's pull request. A command applies only to the rollout attempt that its pull request
belongs to, unless it names a workload explicitly, so a comment on an old gate cannot abort a newer rollout.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

from gitops_rollout.api.errors import Refused, RolloutError, UnknownWorkload
from gitops_rollout.api.pull_request import PullRequest, PullRequestState
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.forge.commands.comments import MERGED
from gitops_rollout.forge.commands.scanner import UserAction
from gitops_rollout.forge.commands.syntax import ParsedCommand, command_line, parse_command
from gitops_rollout.forge.merge_refusals import MergeWait
from gitops_rollout.forge.pull_requests.gate_status import GateStatuses
from gitops_rollout.infra.ports import Forge, Repository
from gitops_rollout.output.attempts import follow_attempt
from gitops_rollout.output.gates.manual_edits import gate_identity
from gitops_rollout.output.gates.metadata import GateBranch
from gitops_rollout.output.lineage import Lineage
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.model import State
from gitops_rollout.reconcile.report.command_result import command_result
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.report.printed_commands import complete_text
from gitops_rollout.source.unversioned_config import CONFIG_UNVERSIONED
from gitops_rollout.workloads.registry import kind_named, workload_ref

PROMOTE = CommandKind.PROMOTE.value


@dataclass(frozen=True, slots=True)
class CommandOutcome:
    """The result of a command: whether it took effect (`done`), and the message for the user."""

    done: bool
    message: str
    pending: bool = False
    """The command has not taken effect, but a retry may succeed."""


@dataclass
class CommandExecutor:
    """Executes commands for one pipeline by running passes and merging pull requests."""

    forge: Forge
    output: Repository
    root: str
    """The folder on the output branch that holds the workloads."""
    run_pass_with: Callable[[Mapping[WorkloadKey, Command]], Report]
    """Runs a pass with the given command for each workload."""
    report: Report
    """The report of the latest pass, with the commits of the earlier ones added."""
    cli_options: str = ""
    """The CLI options that select this pipeline, for the commands suggested in replies."""
    statuses: GateStatuses | None = None
    failure: RolloutError | OSError | None = None
    """The error of the last failed pass. The caller raises it after replying to the commands."""

    def execute(self, action: UserAction, *, gate_is_open: bool) -> CommandOutcome:
        """Execute a user's action, which the caller has authorized.

        `gate_is_open` is whether the pull request's gate is still open in Git.
        """
        # After a failed pass a command is still tried, unless the output branch's head is unknown.
        if self.failure is not None and self.report.output_commit is None:
            return _pending_outcome(self.failure)
        try:
            parsed = parse_command(action.verb, action.command.arguments if action.command else "")
            keys = self._targets(action, parsed)
            if parsed.command.kind is CommandKind.PROMOTE:
                if _is_plain_merge(parsed.command, action.open_gate):
                    if parsed.command.revision not in ("", action.gate.revision):
                        raise Refused(
                            f"this gate is for {action.gate.revision}, not for {parsed.command.revision}"
                        )
                    return self._promote(action, action.open_gate if gate_is_open else None, keys)
                self._check_may_skip_gates(action.request, parsed.command)
        except Refused as error:
            return CommandOutcome(False, str(error))
        command = replace(parsed.command, by=f"{action.login} ({action.request.url})")
        # One pass per workload, so that a workload that refuses the command does not block the others.
        return _combine({key: self.run_command(key, command) for key in keys})

    def run_command(self, key: WorkloadKey, command: Command) -> CommandOutcome:
        """Run a pass with one command for one workload."""
        try:
            self._run_pass({key: command})
        except Refused as error:
            return CommandOutcome(
                False, complete_text(str(error).removeprefix(f"{key}: "), self.cli_options, key)
            )
        except UnknownWorkload:
            return CommandOutcome(False, f"{workload_ref(key)} no longer exists")
        except (RolloutError, OSError) as error:
            self.failure = error
            return _pending_outcome(error)
        return self._outcome_of(key, command)

    def merge(self, request: PullRequest, open_gate: GateBranch | None = None) -> str:
        """Merge a pull request and run a pass. Return the reason if it cannot be merged yet, otherwise ""."""
        status_blocker = (
            self.statuses.merge_blocker(open_gate, request) if self.statuses and open_gate else ""
        )
        if blocker := MergeWait(status_blocker) or self.forge.merge(request):
            return blocker
        try:
            self._run_pass({})
        except (RolloutError, OSError) as error:
            self.failure = error
        return ""

    def state_of(self, key: WorkloadKey) -> State | None:
        """Read a workload's state as the last pass left it."""
        kind, head = kind_named(key.kind), self.report.output_commit
        if kind is None or head is None:
            return None
        file = WorkloadLocation(self.output, self.root, key, kind).version(head).file
        return file.state if file is not None else None

    def _targets(self, action: UserAction, parsed: ParsedCommand) -> list[WorkloadKey]:
        """Return the workloads that a command applies to. Raises Refused if there are none."""
        attempts = dict(action.gate.workload_attempts)
        if parsed.workload is not None:
            named = [key for key in attempts if parsed.selects(key)]
            if len(named) != 1:
                raise Refused(f"name one workload of this gate: {', '.join(map(workload_ref, attempts))}")
            return named
        if current := [key for key, attempt in attempts.items() if self._is_current(key, attempt)]:
            return current
        explicit = command_line(replace(parsed.command, reason=""), next(iter(attempts)))
        raise Refused(f"this gate belongs to an earlier rollout; for the current one, comment `{explicit}`")

    def _is_current(self, key: WorkloadKey, attempt: int) -> bool:
        """Check whether an attempt is the one in progress, or the last one that was declined or aborted."""
        state = self.state_of(key)
        if state is None:
            return True  # the pass reports what is wrong with the workload
        current = (state.attempt, state.rejected.attempt if state.rejected else None)
        kind = kind_named(key.kind)
        if attempt in current or kind is None:
            return attempt in current
        # A postponed rollout continues in a later attempt, which may have no pull request of its own.
        lineage = Lineage(WorkloadLocation(self.output, self.root, key, kind), self.report.output_commit)
        attempts = follow_attempt(lineage, attempt)
        if not attempts:
            return False
        latest = attempts[-1]
        number = latest.rejection.attempt if latest.rejection else latest.last.attempt
        return latest.is_postponed or number in current

    def _promote(
        self, action: UserAction, open_gate: GateBranch | None, keys: list[WorkloadKey]
    ) -> CommandOutcome:
        """Merge the gate's pull request, if the gate is unchanged and the forge's branch rules allow it.

        Raises Refused if the user has to comment again. A pending outcome is retried in every pass.
        """
        # An earlier reply means that this is a retry. Since then the pull request may have been merged, or
        # the gate rebuilt into something that the user has not seen.
        earlier_reply = action.command.pending_reply if action.command else None
        if earlier_reply is not None and action.request.state is PullRequestState.MERGED:
            return CommandOutcome(True, "the pull request has been merged")
        if open_gate is None or action.request.state is not PullRequestState.OPEN:
            raise Refused("this gate is closed: comment on the open one")
        if earlier_reply is not None and earlier_reply.awaited_gate_id not in ("", gate_identity(open_gate)):
            raise Refused("the gate has changed since this comment; review it and comment again")
        if open_gate.draft:
            raise Refused("this gate is a draft; comment again when it is ready")
        if len(keys) < len(open_gate.metadata.workload_attempts):
            raise Refused("merging this gate approves all of its workloads; comment without naming one")
        # The forge and Git show different heads. Wait until they agree.
        if action.request.commit != open_gate.commit:
            return CommandOutcome(False, "it is not merged yet: its branch was just updated", pending=True)
        if self.failure is not None:
            return _pending_outcome(self.failure)  # a failed check that closes this gate may be unrecorded
        if blocker := self.merge(action.request, open_gate):
            return CommandOutcome(False, f"it is not merged yet: {blocker}", pending=True)
        if self.failure is not None:
            # Not pending: the merge is done and must not be retried.
            return CommandOutcome(False, f"{MERGED}, but the pass after it failed: {self.failure}")
        outcome = _combine({key: self._outcome_of(key, None) for key in keys})
        return CommandOutcome(outcome.done, f"{MERGED}. {outcome.message}")

    def _check_may_skip_gates(self, request: PullRequest, command: Command) -> None:
        """Raise Refused if a promote names no step, or would skip gates that require a review."""
        if not command.step:
            raise Refused("--skip-soak and --override need --to STEP")
        needs_second_person = self.statuses is not None and self.statuses.approval is not None
        if needs_second_person or self.forge.requires_review(request):
            raise Refused(
                f"every step needs a review here, so step {command.step} cannot be published without its "
                "gate; approve and merge the gates one by one"
            )

    def _outcome_of(self, key: WorkloadKey, command: Command | None) -> CommandOutcome:
        result = command_result(self.report, key, command, self.root)
        # The command line prints the report's warnings, but a reply has only this message.
        warnings = (
            f". Warning: {note.message}"
            for workload in self.report.workloads
            for note in workload.notes
            if workload.key == key and note.code == CONFIG_UNVERSIONED
        )
        message = complete_text(result.message, self.cli_options, key)
        return CommandOutcome(result.took_effect, "".join((message, *warnings)))

    def _run_pass(self, commands: Mapping[WorkloadKey, Command]) -> None:
        before, after = self.report, self.run_pass_with(commands)
        commits = (*before.commits, *after.commits)
        gate_changes = before.gate_branch_updates + after.gate_branch_updates
        self.report = replace(after, commits=commits, gate_branch_updates=gate_changes)


def _is_plain_merge(command: Command, open_gate: GateBranch | None) -> bool:
    """Check whether a promote asks for nothing more than the merge of its own pull request."""
    if open_gate is not None and not open_gate.draft:
        # `--to` with the gate's own step skips nothing.
        return command.step in ("", open_gate.metadata.step)
    # There is no gate to merge. A promote without options still counts, so that `_promote` answers it.
    return not (command.step or command.skip_soak or command.override)


def _pending_outcome(error: Exception) -> CommandOutcome:
    return CommandOutcome(False, f"the pass failed: {error}", pending=True)


def _combine(outcomes: Mapping[WorkloadKey, CommandOutcome]) -> CommandOutcome:
    """Combine the outcomes for a gate's workloads. The command is done only if it is done for all of them."""
    if len(outcomes) == 1:
        return next(iter(outcomes.values()))
    failures_first = sorted(outcomes.items(), key=lambda item: item[1].done)
    return CommandOutcome(
        all(outcome.done for outcome in outcomes.values()),
        "; ".join(f"{key.namespace}/{key.name}: {outcome.message}" for key, outcome in failures_first),
        any(outcome.pending for outcome in outcomes.values()),
    )
