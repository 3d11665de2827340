"""What people say on a forge: who closes a pull request declines its question, and comments give orders."""

import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime

from gitops_rollout.api.pull_request import PullRequest, RequestState
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.comments import Command, commands
from gitops_rollout.ports import Forge
from gitops_rollout.reconcile.forge_cache import ForgeCache
from gitops_rollout.render.pull_request import Asked, GateName, gate_of, is_over


@dataclass(frozen=True, slots=True)
class GateRequests:
    """What git and a forge show together at a head of the output: the questions, the pull request of each
    that ever had one, and those that the forge shows by itself.
    """

    output: str
    head: str | None
    asked: Sequence[Asked]
    shown: Mapping[str, PullRequest]
    latest: Sequence[PullRequest]

    @property
    def pages(self) -> dict[str, str]:
        """Give where a browser opens the pull request of each gate's branch; many may have one."""
        own = {one.branch: one.url for one in self.shown.values()}
        return own | {
            branch: own[one.branch] for one in self.asked if one.branch in own for branch in one.covers
        }

    def untouched(self, since: datetime) -> Iterator[PullRequest]:
        """Give those that can be merged, and on which nothing has happened since then."""
        for request in (self.shown.get(one.branch) for one in self.asked if not one.draft):
            if request is not None and request.state is RequestState.OPEN and _before(request.updated, since):
                yield request

    def heard_on(self) -> Iterator[tuple[PullRequest, GateName]]:
        """Give those on which people may say something: the open ones, and the last one of a workload that is
        asked nothing, where a `retry` belongs.
        """
        busy: set[WorkloadKey] = {key for one in self.asked for key, _ in one.gate.about}
        for request in sorted(self.latest, key=lambda one: (one.state is not RequestState.OPEN, -one.number)):
            gate = gate_of(request)
            if gate is None or gate.output != self.output:
                continue
            keys = {key for key, _ in gate.about}
            if request.state is RequestState.OPEN or keys - busy:
                yield request, gate
            busy |= keys


def _before(written: str, instant: datetime) -> bool:
    try:
        return datetime.fromisoformat(written) < instant
    except (ValueError, TypeError):  # no time, or one without its zone
        return False


@dataclass(frozen=True, slots=True)
class Said:
    """What a person said about a gate, as a word of an order; `command` None: by closing its pull request."""

    request: PullRequest
    gate: GateName
    who: str
    word: str
    command: Command | None = None


def said(forge: Forge, board: GateRequests, heard: ForgeCache) -> Iterator[Said]:
    """Ask a forge what was said since it was answered last; what nobody has touched is not read again."""
    for question in board.asked:
        request = board.shown.get(question.branch)
        # What was answered is over: it may be closed still when the same question is asked again.
        if request is not None and request.state is RequestState.CLOSED and not is_over(request):
            who = forge.closed_by(request)
            if who is not None:
                yield Said(request, question.gate, who, "decline")
    for request, gate in board.heard_on():
        if not heard.knows(request):
            began = time.time()  # not the instant of the pass, which may have begun long ago
            for one in commands(forge.comments(request)):
                yield Said(request, gate, one.author, one.word, one)
            heard.took(request, began)
