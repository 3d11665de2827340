"""The `promote` command: advance a rollout to a later step without merging each gate."""

from gitops_rollout.cli.approval import promote_to
from gitops_rollout.cli.command_runner import run_and_exit
from gitops_rollout.cli.commands.promote import PromoteOptions
from gitops_rollout.cli.delivery import Delivery
from gitops_rollout.cli.selected import SelectedWorkload
from gitops_rollout.cli.selection import timeout_seconds
from gitops_rollout.infra.git.user_identity import current_user_identity
from gitops_rollout.planner.state.inputs import Command, CommandKind


def promote(aim: SelectedWorkload, options: PromoteOptions) -> None:
    command = Command(
        CommandKind.PROMOTE,
        revision=options.revision,
        step=options.to,
        reason=options.reason,
        by=current_user_identity(),
        skip_soak=options.skip_soak,
        override=options.override,
    )
    delivery = Delivery(aim, timeout=timeout_seconds(options.timeout), verbose=options.verbose)
    run_and_exit(delivery, lambda: promote_to(delivery, command), options.form)
