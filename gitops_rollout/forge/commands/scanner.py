"""Scan gate pull requests for user actions: `/rollout` comments, and closing without merging.

Closing a gate's pull request declines the gate. To save API requests, comments are read only on pull requests
that may have changed since the read recorded in the ForgeCache.
"""

import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime

from gitops_rollout.api.pull_request import PullRequest, PullRequestState
from gitops_rollout.forge.cache import CLOCK_SKEW, ForgeCache
from gitops_rollout.forge.commands.comments import CommentCommand, unanswered_commands
from gitops_rollout.forge.commands.trusted_replies import read_conversation
from gitops_rollout.forge.idle_gates import most_recent
from gitops_rollout.forge.isolation import FailureIsolation, raise_error
from gitops_rollout.forge.pull_requests.snapshot import GateSnapshot
from gitops_rollout.infra.ports import Forge
from gitops_rollout.output.gates.metadata import GateBranch, GateMetadata, gate_of
from gitops_rollout.output.gates.text.pull_request_body import has_closing_note

_REREAD_SECONDS = 600
"""The most recent gates are read again after this long, because forges do not report edits of reviews."""


@dataclass(frozen=True, slots=True)
class UserAction:
    """A user's action on a gate's pull request: a comment command, or closing it."""

    request: PullRequest
    gate: GateMetadata
    login: str
    """The user's login."""
    verb: str
    """The command's verb; "decline" if the user closed the pull request."""
    command: CommentCommand | None = None
    """The command line in the comment; None if the user closed the pull request."""
    open_gate: GateBranch | None = None
    """The open gate in Git that the pull request is for, if there still is one."""


def scan_user_actions(
    forge: Forge, snapshot: GateSnapshot, cache: ForgeCache, failures: FailureIsolation | None = None
) -> Iterator[UserAction]:
    """Yield the unanswered commands, and then the pull requests that users closed.

    A pull request that cannot be read holds its own workloads in `failures`, or else raises.
    """
    failures = failures or FailureIsolation(cache, raise_error)
    began, gates = time.time(), list(snapshot.gate_pull_requests())
    for request, gate in _gates_to_read(forge, gates, cache, failures):
        commands = None
        with failures.isolate(gate):
            commands = unanswered_commands(
                [*read_conversation(forge, request), *forge.review_comments(request)]
            )
        if commands is None:
            continue
        # A pull request counts as read only when it has no unanswered command left.
        if commands:
            cache.reads.pop(request.number, None)
        else:
            cache.mark_read(request, began)
        for command in commands:
            yield UserAction(
                request, gate, command.author, command.verb, command, snapshot.open_gate_of(request)
            )
    yield from _closings(forge, snapshot, failures)
    if not any(failures.is_held(gate) for _, gate in gates):
        cache.last_scan_time = began


def _gates_to_read(
    forge: Forge,
    gates: Sequence[tuple[PullRequest, GateMetadata]],
    cache: ForgeCache,
    failures: FailureIsolation,
) -> Iterator[tuple[PullRequest, GateMetadata]]:
    """Yield the gates that may have new or edited comments."""
    unchanged = []
    recent = most_recent(request for request, _ in gates)
    for request, gate in gates:
        overdue = request.number in recent and abs(time.time() - cache.last_read(request)) > _REREAD_SECONDS
        if overdue or not cache.is_up_to_date(request):
            yield request, gate
        else:
            unchanged.append((request, gate))
    if unchanged and cache.last_scan_time:
        since = datetime.fromtimestamp(cache.last_scan_time - CLOCK_SKEW, UTC)
        edited = frozenset(request.number for request, _ in unchanged)  # unless the forge can tell
        with failures.isolate():
            edited = forge.commented_since([request for request, _ in unchanged], since)
        yield from (pair for pair in unchanged if pair[0].number in edited)


def _closings(forge: Forge, snapshot: GateSnapshot, failures: FailureIsolation) -> Iterator[UserAction]:
    for gate, request in _requests_of_open_gates(snapshot):
        # A closing note means that this closing was handled. The pull request may still be closed when the
        # same gate is opened again, and must not decline it a second time.
        if request.state is PullRequestState.CLOSED and not has_closing_note(request):
            login = None
            with failures.isolate(gate.metadata):
                login = forge.closed_by(request)
            if login is not None:
                yield UserAction(request, gate.metadata, login, "decline")


def _requests_of_open_gates(snapshot: GateSnapshot) -> Iterator[tuple[GateBranch, PullRequest]]:
    """Yield each gate's pull request. A gate that has just moved to a new branch still has its old one."""
    requests = snapshot.requests_by_branch
    outdated = (requests[branch] for branch in snapshot.refused_branches & requests.keys())
    former = {
        (metadata.workload_attempts, metadata.step): request
        for request in sorted(outdated, key=lambda request: request.number)
        if (metadata := gate_of(request))
    }
    for gate in snapshot.open_gates:
        step = (gate.metadata.workload_attempts, gate.metadata.step)
        if request := requests.get(gate.branch) or former.get(step):
            yield gate, request
