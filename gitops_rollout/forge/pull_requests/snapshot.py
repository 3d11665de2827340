"""The open gates in Git together with their pull requests, as read in one round of a sync. Pure."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from gitops_rollout.api.pull_request import PullRequest, PullRequestState, parse_time
from gitops_rollout.output.gates.metadata import GateBranch, GateMetadata, gate_of

QUEUE_REF_PREFIX = "refs/heads/gh-readonly-queue/"


@dataclass(frozen=True, slots=True)
class GateSnapshot:
    """The open gates in Git and their pull requests on the forge, read together."""

    output: str
    """The output branch and folder, as `branch:root`."""
    head: str | None
    """The output branch's head commit."""
    open_gates: Sequence[GateBranch]
    """The open gates."""
    requests_by_branch: Mapping[str, PullRequest]
    """The pull request of each branch that ever had one, by branch name: the open one, otherwise
    the newest.
    """
    recent_requests: Sequence[PullRequest]
    """All open pull requests and the recently updated closed ones, from `Forge.latest`."""
    queue_commits: Mapping[int, Sequence[str]] = field(default_factory=dict)
    """The commits that GitHub's merge queue is checking, by pull request number."""
    refused_branches: frozenset[str] = frozenset()
    """The outdated gate branches that the pass was not allowed to rebuild or delete."""
    number_sign: str = "#"
    """Makes a number link to a pull request. On GitLab, `#` would name an issue."""

    @property
    def urls_by_branch(self) -> dict[str, str]:
        """Return the pull request URL of each gate branch. The members of a group share the group's URL."""
        urls = {request.branch: request.url for request in self.requests_by_branch.values()}
        return urls | {
            branch: urls[gate.branch]
            for gate in self.open_gates
            if gate.branch in urls
            for branch in gate.member_branches
        }

    def idle_requests(self, since: datetime) -> Iterator[PullRequest]:
        """Yield the open, non-draft gate pull requests that have had no activity since `since`."""
        for _, request in self.ready_gates():
            if (parse_time(request.updated) or since) < since:
                yield request

    def gate_pull_requests(self) -> Iterator[tuple[PullRequest, GateMetadata]]:
        """Yield this output's gate pull requests, open ones first.

        Commands are accepted on closed ones too.
        """
        for request in sorted(
            self.recent_requests, key=lambda pull: (pull.state is not PullRequestState.OPEN, -pull.number)
        ):
            gate = gate_of(request)
            if gate is not None and gate.output == self.output:
                yield request, gate

    def open_gate_of(self, request: PullRequest) -> GateBranch | None:
        """Return the open gate that a pull request is for; None if the gate is gone or has another pull
        request.
        """
        current = self.requests_by_branch.get(request.branch)
        if current is None or current.number != request.number:
            return None
        return next((gate for gate in self.open_gates if gate.branch == request.branch), None)

    def ready_gates(self) -> Iterator[tuple[GateBranch, PullRequest]]:
        """Yield each gate that is not a draft, with its open pull request."""
        for gate in self.open_gates:
            request = self.requests_by_branch.get(gate.branch)
            if request is not None and request.state is PullRequestState.OPEN and not gate.draft:
                yield gate, request


def find_queue_commits(refs: Mapping[str, str], branch: str) -> dict[int, list[str]]:
    """Return the commits of the merge queue into `branch`, by the pull request number in their ref's name."""
    pattern = re.compile(re.escape(f"{QUEUE_REF_PREFIX}{branch}") + r"/pr-(\d+)-[0-9a-f]+")
    commits: dict[int, list[str]] = {}
    for ref, commit in refs.items():
        if match := pattern.fullmatch(ref):
            commits.setdefault(int(match[1]), []).append(commit)
    return commits
