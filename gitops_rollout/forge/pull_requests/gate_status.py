"""Maintain the commit status `gitops-rollout/gate` on every gate, for branch protection to require.

The status fails if the gate branch was edited by hand. It is pending while the gate is a draft or lacks an
independent approval, and succeeds otherwise.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.pull_request import CommitState, PullRequest, PullRequestState
from gitops_rollout.api.settings.settings import ForgeKind
from gitops_rollout.errors import CredentialsRefused, ForgeChanged, ForgeRefused, Refused, RemoteUnavailable
from gitops_rollout.forge.pull_requests.independent_approval import IndependentApproval
from gitops_rollout.gates.metadata import GateBranch
from gitops_rollout.gates.text.message_layout import waits_for
from gitops_rollout.ports import Forge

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

    def publish(self, gates: Iterable[GateBranch], requests: Mapping[str, PullRequest]) -> None:
        """Update the status of each gate that has an open pull request; `requests` are keyed by branch."""
        for gate in gates:
            request = requests.get(gate.branch)
            if request is not None and request.state is PullRequestState.OPEN:
                self._write(gate.commit, *self._evaluate(gate, request))

    def merge_blocker(self, gate: GateBranch, request: PullRequest) -> str:
        """Update a gate's status before the service merges it, and return the reason not to merge, or "".

        The service respects the status even if branch protection does not require it.
        """
        if request.commit != gate.commit:
            return "its branch was just updated"
        outcome, description = self._evaluate(gate, request)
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
        """Set the status unless it is already current. After one refusal, no more are set in this pass."""
        description = description[:_MAX_DESCRIPTION_CHARS].strip()
        try:
            if not self._refused and not self._is_current(commit, outcome, description):
                self.forge.set_status(commit, GATE_STATUS_NAME, outcome, description)
        except (ForgeRefused, ForgeChanged) as error:
            self._refused = True
            message = (
                f"the status {GATE_STATUS_NAME} cannot be set: {error}; "
                "allow the service's account to write commit statuses"
            )
            self.problems.append(Problem(code="FORGE_REFUSED", message=message))

    def _is_current(self, commit: str, outcome: CommitState, description: str) -> bool:
        newest = next(
            (status for status in reversed(self.forge.statuses(commit)) if status.name == GATE_STATUS_NAME),
            None,
        )
        if newest is None or newest.outcome is not outcome:
            return False
        # GitLab cannot change the description of a pending status.
        return newest.description == description or (
            self.forge_kind is ForgeKind.GITLAB and outcome is CommitState.PENDING
        )
