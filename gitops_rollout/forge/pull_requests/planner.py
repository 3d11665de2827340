"""Plan the actions that bring the pull requests in line with the gate branches. Pure.

Each open gate gets exactly one pull request with the right text. A pull request whose gate is gone is closed
and gets a note that links to its successor. Git is the source of truth: whether a gate was approved is read
from the output branch, never from a pull request's state.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.pull_request import PullRequest, PullRequestContent, PullRequestState
from gitops_rollout.forge.pull_requests.reviewer_record import ReviewerRecord
from gitops_rollout.output.gates.metadata import GateBranch, GateMetadata, gate_of
from gitops_rollout.output.gates.text.pull_request_body import (
    has_closing_note,
    render_pull_request,
    with_closing_note,
)


@dataclass(frozen=True, slots=True)
class Propose:
    """Open a pull request for a gate branch."""

    branch: str
    content: PullRequestContent


@dataclass(frozen=True, slots=True)
class Reopen:
    """Reopen a pull request that no user declined: its branch was briefly deleted, or a bot closed it."""

    request: PullRequest
    content: PullRequestContent


@dataclass(frozen=True, slots=True)
class Revise:
    """Update a pull request's text, draft state, labels or reviewers to match `content`."""

    request: PullRequest
    content: PullRequestContent


@dataclass(frozen=True, slots=True)
class Withdraw:
    """Close a pull request whose gate no longer exists."""

    request: PullRequest


@dataclass(frozen=True, slots=True)
class Merge:
    """Merge the pull request of an automatic gate, if the branch rules allow it."""

    request: PullRequest


PullRequestAction = Propose | Reopen | Revise | Withdraw | Merge


@dataclass(frozen=True, slots=True)
class PullRequestPlanner:
    """The inputs for planning pull request actions. Declined gates must have been handled already."""

    output: str
    """The output branch and folder, as `branch:root`."""
    open_gates: Sequence[GateBranch]
    """The open gates of this output."""
    requests_by_branch: Mapping[str, PullRequest]
    """The pull request of each branch that has one, in any state, by branch name."""
    recent_requests: Sequence[PullRequest]
    """All open pull requests and the recently updated closed ones, from `Forge.latest`."""
    labels: frozenset[str] = frozenset()
    reviewers: frozenset[str] = frozenset()
    source_url: str = ""
    """The web URL of the source repository, for links to commits; empty if unknown."""
    uneditable: frozenset[int] = frozenset()
    """The pull requests whose text cannot be changed for now. That alone does not keep them from merging."""
    number_sign: str = "#"

    def plan_actions(self) -> Iterator[PullRequestAction]:
        """Yield the necessary actions; none if every pull request is up to date."""
        for open_gate in self.open_gates:
            yield from self._plan_open_gate(open_gate)
        branches = {open_gate.branch for open_gate in self.open_gates}
        for request in self.recent_requests:
            gate = gate_of(request)
            if gate is None or gate.has_unknown_kind:
                continue
            if gate.output == self.output and request.branch not in branches:
                yield from self._plan_former_gate(request, gate)

    def _plan_open_gate(self, open_gate: GateBranch) -> Iterator[PullRequestAction]:
        request = self.requests_by_branch.get(open_gate.branch)
        if request is None or request.state is PullRequestState.MERGED:
            # If the gate is open although its pull request was merged, that merge did not count as an
            # approval and the branch was recreated.
            yield Propose(
                open_gate.branch,
                self._build_content(open_gate, ReviewerRecord(), self._predecessor(open_gate), ()),
            )
            return
        gate = gate_of(request)
        record = ReviewerRecord.read(request.content.body)
        previous_number, awaiting_commits = (
            (gate.previous_request, gate.awaiting_commits) if gate else (0, ())
        )
        desired = self._build_content(open_gate, record, previous_number, awaiting_commits)
        if request.state is PullRequestState.CLOSED:
            yield Reopen(request, desired)
            return
        # Comments are scanned only on a pull request that still has its metadata.
        is_cosmetic = (
            gate is not None and gate.output == self.output and request.content.draft == desired.draft
        )
        if _needs_update(request.content, desired) and not (
            is_cosmetic and request.number in self.uneditable
        ):
            yield Revise(request, desired)
            return
        if open_gate.metadata.automatic and not open_gate.draft and not open_gate.edited:
            # Merge only the commit that was verified in Git, not one that was pushed on top of it since.
            yield from [Merge(request)] if request.commit == open_gate.commit else []

    def _plan_former_gate(self, request: PullRequest, gate: GateMetadata) -> Iterator[PullRequestAction]:
        """Close a pull request whose gate no longer exists, and add a note on what became of it.

        If the gate returns, the note shows that no person has declined it.
        """
        if request.state is PullRequestState.OPEN:
            yield Withdraw(request)
        successor = next((other for other in self.recent_requests if _is_successor(other, request)), None)
        merged = request.state is PullRequestState.MERGED
        # A note is written once. A merged pull request needs one only to link to the next gate.
        if has_closing_note(request) or (merged and successor is None) or request.number in self.uneditable:
            return
        if successor is not None:
            relation = "Merged. The next gate is" if merged else "Replaced by"
            yield Revise(
                request, with_closing_note(request, f"{relation} {self.number_sign}{successor.number}.")
            )
        elif not self._awaits_successor(gate):
            yield Revise(request, with_closing_note(request, "This gate is no longer needed."))

    def _awaits_successor(self, former: GateMetadata) -> bool:
        """Check whether the workload has a gate whose pull request is still to be opened."""
        branches = (gate.branch for gate in self.open_gates if gate.metadata.key == former.key)
        requests = map(self.requests_by_branch.get, branches)
        return any(request is None or request.state is not PullRequestState.OPEN for request in requests)

    def _build_content(
        self,
        open_gate: GateBranch,
        record: ReviewerRecord,
        previous_number: int,
        awaiting_commits: tuple[str, ...],
    ) -> PullRequestContent:
        """Build a pull request's text. Its reviewers are those not yet requested, and none for a draft."""
        rendered = render_pull_request(
            open_gate, previous_number, self.source_url, awaiting_commits, self.number_sign
        )
        unrequested = frozenset() if open_gate.draft else self.reviewers - record.requested
        record = ReviewerRecord(record.requested | unrequested, record.refused & self.reviewers)
        return replace(rendered, body=record.write(rendered.body), labels=self.labels, reviewers=unrequested)

    def _predecessor(self, open_gate: GateBranch) -> int:
        """Return the number of the pull request that precedes this gate's, or 0 if there is none.

        That is the workload's newest one without a closing note. A merged one counts only within the same
        rollout attempt.
        """
        numbers = [
            request.number
            for request in self.recent_requests
            if (gate := gate_of(request)) is not None
            and (gate.output, gate.key) == (self.output, open_gate.metadata.key)
            and not has_closing_note(request)
            and (request.state is not PullRequestState.MERGED or gate.attempt == open_gate.metadata.attempt)
        ]
        return max(numbers, default=0)


def _is_successor(request: PullRequest, before: PullRequest) -> bool:
    gate = gate_of(request)
    return gate is not None and gate.previous_request == before.number


def _needs_update(current: PullRequestContent, wanted: PullRequestContent) -> bool:
    """Check whether the text or draft state differs, or a label is missing. Extra labels are allowed."""
    same = (current.title, current.body, current.draft) == (wanted.title, wanted.body, wanted.draft)
    return not same or bool(current.missing_labels(wanted.labels))
