"""Authorize, execute and reply to the `/rollout` commands found in comments.

A command counts as handled only once its final reply is on the forge. A reply that cannot be posted is saved
in the ForgeCache and posted later, so that its command is not executed twice.
"""

from collections.abc import Callable, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from itertools import groupby, islice

from gitops_rollout.api.errors import ForgeChanged, ForgeRefused, ForgeUnavailable
from gitops_rollout.api.pull_request import PullRequest, parse_time
from gitops_rollout.forge.cache import ForgeCache
from gitops_rollout.forge.commands.comments import CommentCommand, Reply, ReplyResult, format_replies
from gitops_rollout.forge.commands.executor import PROMOTE, CommandExecutor
from gitops_rollout.forge.commands.scanner import UserAction
from gitops_rollout.forge.isolation import FailureIsolation
from gitops_rollout.infra.ports import Forge
from gitops_rollout.output.gates.manual_edits import gate_identity
from gitops_rollout.output.gates.metadata import GateMetadata
from gitops_rollout.workloads.registry import parse_workload_reference

_STOP_VERBS = ("abort", "decline", "rollback")
"""Verbs that stop a rollout. Replies to them may use the reserved part of the rate limit."""
_EXPIRY = timedelta(days=1)
_COMMANDS_PER_REPLY = 20
"""Keeps a reply below every forge's size limit. A comment's remaining commands are handled next time."""
_NOT_A_WRITER = Reply(
    ReplyResult.REFUSED, "only people with write access to this repository can use commands"
)


@dataclass
class CommentCommandHandler:
    """Handles the comment commands of one pull request sync. Forge errors are passed to `warn`."""

    forge: Forge
    executor: CommandExecutor
    cache: ForgeCache
    warn: Callable[[Exception], None]
    now: datetime = field(default_factory=lambda: datetime.now(UTC))
    missed_stop_command: list[GateMetadata] = field(default_factory=list)
    """The gates on which a forge error prevented handling an abort, decline or rollback."""
    failures: FailureIsolation | None = None
    _refusals: dict[str, Reply | None] = field(default_factory=dict)
    """The permission check's result for each author: the refusal, or None if they may issue commands."""
    _failed_keys: set[str] = field(default_factory=set)
    """The keys of the commands whose pass failed during this sync."""

    def handle(self, actions: Sequence[UserAction]) -> None:
        """Handle commands in the order in which they were written, and post one reply per comment."""
        commands = [(action, action.command) for action in actions if action.command is not None]
        # Each pair is (action, command). Sorting keeps the lines of one comment together for `groupby`.
        commands.sort(key=lambda pair: (parse_time(pair[1].written_at) or self.now, pair[1].comment_id))
        for (request, _), lines in groupby(commands, lambda pair: (pair[0].request, pair[1].comment_id)):
            replies = []
            for action, command in islice(lines, _COMMANDS_PER_REPLY):
                reply = self._decide_reply(action, command)
                if reply is not None and _is_worth_posting(reply, command.pending_reply):
                    replies.append((command, reply))
            if replies:
                self._post(request, replies)

    def _decide_reply(self, action: UserAction, command: CommentCommand) -> Reply | None:
        """Check and execute a command, and return its reply.

        None leaves it unanswered until the next pass.
        """
        # Do not execute it again: it has a final reply that is not posted yet, or it failed in this sync.
        if command.key in self.cache.unposted_replies or command.key in self._failed_keys:
            return self.cache.unposted_replies.get(command.key)
        try:
            reply = self._refusal(command) or self._execute(action)
        except (ForgeUnavailable, ForgeChanged) as error:
            self.warn(error)
            if command.verb in _STOP_VERBS:
                self.missed_stop_command.append(action.gate)
            return None
        except ForgeRefused as error:
            reply = Reply(ReplyResult.REFUSED, f"the forge refused the request: {error}")
        if reply.result is not ReplyResult.PENDING:
            # Save the reply before posting it, so that a crash in between does not repeat the command.
            self.cache.unposted_replies[command.key] = reply
            self.cache.write()
        elif self.executor.failure is not None:
            self._failed_keys.add(command.key)
        return reply

    def _refusal(self, command: CommentCommand) -> Reply | None:
        """Return the refusal of a malformed, unauthorized or expired command; None if it may be executed."""
        if command.invalid_reason:
            return Reply(ReplyResult.REFUSED, command.invalid_reason)
        if command.author not in self._refusals:
            self._refusals[command.author] = self._check_author(command.author)
        if self._refusals[command.author] is None and _has_expired(command, self.now):
            return Reply(
                ReplyResult.REFUSED, "the comment is more than a day old; comment again if you still want it"
            )
        return self._refusals[command.author]

    def _check_author(self, author: str) -> Reply | None:
        try:
            with self.forge.urgently():
                allowed = author == self.forge.own_login() or self.forge.may_write(author)
                return None if allowed else _NOT_A_WRITER
        except ForgeRefused as error:
            # Without permission to check authors, every command is refused; the rest of the sync continues.
            return Reply(
                ReplyResult.REFUSED,
                f"the service's account is not allowed to check your permissions: {error}",
            )

    def _execute(self, action: UserAction) -> Reply:
        open_gate = action.open_gate
        outcome = self.executor.execute(action, gate_is_open=open_gate is not None)
        if not outcome.pending:
            return Reply(ReplyResult.DONE if outcome.done else ReplyResult.REFUSED, outcome.message)
        gate = gate_identity(open_gate) if open_gate is not None and action.verb == PROMOTE else ""
        return Reply(ReplyResult.PENDING, f"{outcome.message.rstrip('.')}. It is retried in every pass", gate)

    def _post(self, request: PullRequest, replies: Sequence[tuple[CommentCommand, Reply]]) -> None:
        # Malformed commands and users without write access must not use up the reserved rate limit.
        urgent = any(
            command.verb in _STOP_VERBS and not command.invalid_reason and reply != _NOT_A_WRITER
            for command, reply in replies
        )
        failures = self.failures or FailureIsolation(self.cache, self.warn)
        name = f"{'an urgent' if urgent else 'a'} reply on {request.url}"
        if failures.is_paused(name):
            return
        # A lock does not stop every account, so give up only after the forge has refused a reply there.
        if request.locked and request.number in self.cache.locked:
            self.warn(ForgeRefused(f"the conversation of {request.url} is locked; unlock it to get answers"))
            return
        with failures.cosmetic(name), self.forge.urgently() if urgent else nullcontext():
            try:
                self.forge.comment(request, format_replies(replies))
            except ForgeRefused as error:
                if not request.locked:
                    raise
                self.warn(error)
                self.cache.locked.add(request.number)
                return
            for command, _ in replies:
                self.cache.unposted_replies.pop(command.key, None)


def _is_worth_posting(reply: Reply, earlier: Reply | None) -> bool:
    """Check whether a reply needs a comment. That a command is pending is posted only once.

    It is posted again if the new reply adds the gate that a promote is waiting for.
    """
    return (
        earlier is None
        or reply.result is not ReplyResult.PENDING
        or bool(reply.awaited_gate_id and not earlier.awaited_gate_id)
    )


def _has_expired(command: CommentCommand, now: datetime) -> bool:
    """Check whether a command is too old to execute, such as one that an earlier release overlooked.

    Two kinds never expire, because they cannot affect a later rollout: an abort or decline that applies to
    its own gate's attempt, and a promote that is waiting to merge one specific gate.
    """
    names_workload = parse_workload_reference(command.arguments.partition(" ")[0]) is not None
    if command.verb in ("abort", "decline") and not names_workload:
        return False
    if command.pending_reply is not None and command.pending_reply.awaited_gate_id:
        return False
    written_at = parse_time(command.written_at)
    return written_at is not None and now - written_at > _EXPIRY
