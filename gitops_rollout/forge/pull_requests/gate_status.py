"""Maintain the commit status `gitops-rollout/gate` on every gate, for branch protection to require.

The status fails if the gate branch was edited by hand. It is pending while the gate is a draft or lacks an
independent approval, and succeeds otherwise. A merge queue waits for it on a commit of its own, which gets
the gate's status too.
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from gitops_rollout.api.errors import (
    CredentialsRefused,
    ForgeChanged,
    ForgeForbidden,
    ForgeRefused,
    ForgeUnavailable,
    Refused,
    RemoteUnavailable,
)
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.pull_request import CommitState, PullRequest, PullRequestState
from gitops_rollout.api.settings.integrations import ForgeKind
from gitops_rollout.forge.pull_requests.independent_approval import IndependentApproval
from gitops_rollout.infra.ports import Forge
from gitops_rollout.output.gates.metadata import GateBranch
from gitops_rollout.output.gates.text.message_layout import waits_for

GATE_STATUS_NAME = "gitops-rollout/gate"
_MAX_DESCRIPTION_CHARS = 140
"""GitHub's limit for a description."""


@dataclass
class GateStatuses:
    """Writes the statuses of one pipeline's gates during one pass, and collects its `problems`."""

    forge: Forge
    forge_kind: ForgeKind
    approval: IndependentApproval | None = None
    problems: list[Problem] = field(default_factory=list)
    _refused: bool = False
    """The account may not write statuses at all."""
    _refused_commits: set[str] = field(default_factory=set)

    def publish(
        self,
        gates: Iterable[GateBranch],
        requests: Mapping[str, PullRequest],
        queued: Mapping[int, Sequence[str]] | None = None,
    ) -> bool:
        """Update the status of each gate that has an open pull request; return whether all are current.

        `requests` are keyed by branch. `queued` has the merge queue's commits, by pull request number.
        """
        problems_before = len(self.problems)
        commits = set[str]()
        for gate in gates:
            request = requests.get(gate.branch)
            if request is not None and request.state is PullRequestState.OPEN:
                outcome, description = self._evaluate(gate, request)
                for commit in (gate.commit, *(queued or {}).get(request.number, ())):
                    self._write(commit, outcome, description)
                    commits.add(commit)
        was_refused = self._refused or not commits.isdisjoint(self._refused_commits)
        return not was_refused and len(self.problems) == problems_before

    def merge_blocker(self, gate: GateBranch, request: PullRequest) -> str:
        """Update a gate's status before the service merges it, and return the reason not to merge, or "".

        The service respects the status even if branch protection does not require it.
        """
        if request.commit != gate.commit:
            return "its branch was just updated"
        outcome, description = self._evaluate(gate, request)
        # If branch protection requires the status, the forge refuses the merge. `publish` reports the error.
        with suppress(ForgeUnavailable):
            self._write(gate.commit, outcome, description)
        return "" if outcome is CommitState.SUCCESS else f"{GATE_STATUS_NAME}: {description}"

    def _evaluate(self, gate: GateBranch, request: PullRequest) -> tuple[CommitState, str]:
        if gate.edited:
            return CommitState.FAILURE, "Edited manually: the diff no longer matches the description"
        if gate.draft:
            return CommitState.PENDING, f"Waiting: {waits_for(gate.message)}"
        try:
            missing = self.approval.describe_missing(gate, request) if self.approval is not None else ""
        except (ForgeRefused, ForgeChanged, RemoteUnavailable, CredentialsRefused, Refused) as error:
            message = f"{request.url} stays pending, because its authors or approvals cannot be read: {error}"
            self.problems.append(Problem(code="FORGE_REFUSED", message=message))
            missing = "The authors or approvals cannot be read; see gitops-rollout status"
        if missing:
            return CommitState.PENDING, missing
        return CommitState.SUCCESS, "The diff matches the description"

    def _write(self, commit: str, outcome: CommitState, description: str) -> None:
        """Set the status unless it is already current, or was refused in this pass."""
        if self._refused or commit in self._refused_commits:
            return
        description = description[:_MAX_DESCRIPTION_CHARS].strip()
        try:
            if not self._is_current(commit, outcome, description):
                self.forge.set_status(commit, GATE_STATUS_NAME, outcome, description)
        except (ForgeRefused, ForgeChanged) as error:
            self._refused = isinstance(error, ForgeForbidden)
            self._refused_commits.add(commit)
            remedy = "; allow the service's account to write commit statuses" if self._refused else ""
            message = f"the status {GATE_STATUS_NAME} cannot be set: {error}{remedy}"
            self.problems.append(Problem(code="FORGE_REFUSED", message=message))

    def _is_current(self, commit: str, outcome: CommitState, description: str) -> bool:
        for status in reversed(self.forge.statuses(commit)):
            if status.name == GATE_STATUS_NAME:
                # GitLab cannot change the description of a pending status.
                is_fixed = self.forge_kind is ForgeKind.GITLAB and outcome is CommitState.PENDING
                return status.outcome is outcome and (is_fixed or status.description == description)
        return False
