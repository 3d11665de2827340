"""Send a command from the CLI to the running service, as a comment on a gate's pull request.

The comment is posted with the user's own token. The service finds it in its next pass, checks the user's
permissions, and replies in another comment.
"""

from dataclasses import dataclass
from itertools import islice

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.pull_request import Comment, PullRequest, PullRequestState
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.forge.commands.comments import Reply, commands_in, read_replies
from gitops_rollout.forge.commands.syntax import command_line
from gitops_rollout.forge.commands.trusted_replies import read_conversation
from gitops_rollout.infra.ports import Forge
from gitops_rollout.output.gates.metadata import gate_of
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.workloads.registry import workload_ref

_MAX_SEARCHED_REQUESTS = 2000
"""The search for a workload's last gate stops after this many pull requests."""


@dataclass(frozen=True, slots=True)
class SentCommand:
    """A command's comment, and the pull request that it is on."""

    request: PullRequest
    comment: Comment


def newest_gate(forge: Forge, output_id: str, key: WorkloadKey) -> PullRequest | None:
    """Find the pull request of a workload's open gate, else of its last merged or closed one.

    `output_id` is the output branch and folder, as `branch:root`.
    """

    def is_gate(request: PullRequest) -> bool:
        gate = gate_of(request)
        return gate is not None and gate.output == output_id and key in dict(gate.workload_attempts)

    if recent := list(filter(is_gate, forge.latest())):
        return max(
            recent,
            key=lambda request: (request.state is PullRequestState.OPEN, not request.locked, request.number),
        )
    return next(filter(is_gate, islice(forge.all_requests(), _MAX_SEARCHED_REQUESTS)), None)


def send_command(
    forge: Forge, output_id: str, key: WorkloadKey, command: Command, *, together: bool = False
) -> SentCommand:
    """Post a command on a workload's newest gate.

    With `together`, it applies to all workloads of that gate.
    """
    with forge.urgently():
        request = newest_gate(forge, output_id, key)
        if request is None:
            raise Refused(f"{workload_ref(key)} has no gate pull request on which to send the command")
        return SentCommand(request, forge.comment(request, command_line(command, None if together else key)))


def find_reply(forge: Forge, sent: SentCommand) -> Reply | None:
    """Return the service's newest reply to a command, or None if it has not replied yet."""
    with forge.urgently():
        replies = read_replies(comment for comment in read_conversation(forge, sent.request) if comment.ours)
    return next((replies[line.key] for line in commands_in(sent.comment) if line.key in replies), None)
