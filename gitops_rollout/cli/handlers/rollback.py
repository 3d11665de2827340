"""The `abort`, `rollback` and `resume` commands.

`abort` returns a running rollout to stable. `rollback` returns to an earlier revision and holds the workload
there, and `resume` ends that hold.
"""

from gitops_rollout.cli.command_runner import deliver_and_exit
from gitops_rollout.cli.commands.rollback import RollbackOptions
from gitops_rollout.cli.options import OutputFormat
from gitops_rollout.cli.selected import SelectedWorkload
from gitops_rollout.planner.state.inputs import Command, CommandKind


def rollback(aim: SelectedWorkload, options: RollbackOptions) -> None:
    command = Command.rollback(options.to, options.reason, now=options.now)
    deliver_and_exit(aim, command, options.form, timeout=options.timeout, verbose=options.verbose)


def resume(aim: SelectedWorkload, *, reason: str, form: OutputFormat, timeout: str, verbose: bool) -> None:
    deliver_and_exit(aim, Command(CommandKind.RESUME, reason=reason), form, timeout=timeout, verbose=verbose)


def abort(
    aim: SelectedWorkload, *, reason: str, form: OutputFormat, timeout: str, verbose: bool, force: bool
) -> None:
    command = Command(CommandKind.ABORT, reason=reason, force=force)
    deliver_and_exit(aim, command, form, timeout=timeout, verbose=verbose)
