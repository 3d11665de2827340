"""Select the gates that a sync asks the forge about, so that its cost does not grow with the idle ones.

A push, comment, review, closing or merge changes a pull request's update time, which the list of pull
requests shows. A gate with such a change is polled at once. A commit status, an edited review and a changed
branch rule leave the update time alone. To notice those, a sync also polls the most recently updated gates,
and a few of those that wait for a check or for the service's own merge, in turns.
"""

import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from heapq import nlargest

from gitops_rollout.api.pull_request import PullRequest, PullRequestState, parse_time
from gitops_rollout.forge.cache import ForgeCache
from gitops_rollout.forge.providers.open_requests import QUIET_SECONDS
from gitops_rollout.forge.pull_requests.snapshot import GateSnapshot
from gitops_rollout.output.gates.metadata import GateBranch
from gitops_rollout.output.gates.text.external_checks_section import AWAITING_VERDICT
from gitops_rollout.planner.state.external_checks import CheckState

_POLLED = 10
"""The number of unchanged gates of each sort that one sync polls."""
_POLLED_CHANGED = 50
"""The same for changed gates. Polling more could use up the pass's requests before any status is set."""


def most_recent(requests: Iterable[PullRequest]) -> frozenset[int]:
    """Return the numbers of the open pull requests that are polled even while they do not change."""
    open_requests = (request for request in requests if request.state is PullRequestState.OPEN)
    newest = nlargest(_POLLED, open_requests, key=lambda request: (request.updated, request.number))
    return frozenset(request.number for request in newest)


@dataclass(frozen=True, slots=True)
class IdleGates:
    """Tracks, in the cache, the gates that have not changed since they were last polled."""

    cache: ForgeCache
    independent_approval: bool
    """The pipeline's setting, on which a gate's status depends."""

    def find_skipped(self, snapshot: GateSnapshot) -> frozenset[str]:
        """Return the branches of the gates that this sync does not poll."""
        gates = list(_with_open_request(snapshot))
        always_polled = most_recent(request for _, request in gates) | snapshot.queue_commits.keys()
        polled_at: dict[str, float] = {}
        changed: list[str] = []
        awaiting_verdict: list[str] = []
        may_advance_or_fail: list[str] = []
        for gate, request in gates:
            if request.number in always_polled:
                continue
            version, polled_at[gate.branch] = self.cache.idle.get(request.number, ("", 0.0))
            states = {state for _, state in gate.metadata.checks}
            if version != self._version(gate, request):
                changed.append(gate.branch)
            elif states & AWAITING_VERDICT:
                awaiting_verdict.append(gate.branch)
            elif CheckState.PASSED in states or (gate.metadata.automatic and not gate.draft):
                may_advance_or_fail.append(gate.branch)
        skipped = set(polled_at)
        queues = ((changed, _POLLED_CHANGED), (awaiting_verdict, _POLLED), (may_advance_or_fail, _POLLED))
        for waiting, limit in queues:
            waiting.sort(key=lambda branch: (polled_at[branch], hash(self.cache.salt + branch)))
            skipped -= set(waiting[:limit])
        return frozenset(skipped)

    def record_polls(self, snapshot: GateSnapshot, skipped: frozenset[str], published: set[str]) -> None:
        """Record this sync's turns. Only a gate whose branch is in `published` has a current status."""
        now = time.time()
        for gate, request in _with_open_request(snapshot):
            if gate.branch in skipped:
                continue
            updated = parse_time(request.updated)
            is_quiet = updated is not None and now - updated.timestamp() > QUIET_SECONDS
            version = self._version(gate, request) if is_quiet and gate.branch in published else ""
            self.cache.idle[request.number] = (version, now)
        for number in self.cache.idle.keys() - {request.number for request in snapshot.recent_requests}:
            del self.cache.idle[number]

    def _version(self, gate: GateBranch, request: PullRequest) -> str:
        return f"{request.updated} {gate.commit} {self.independent_approval}"


def _with_open_request(snapshot: GateSnapshot) -> Iterator[tuple[GateBranch, PullRequest]]:
    for gate in snapshot.open_gates:
        request = snapshot.requests_by_branch.get(gate.branch)
        if request is not None and request.state is PullRequestState.OPEN:
            yield gate, request
