"""Everything that people have approved for the current attempt.

The rollout file stores this in six places, each with its own way to expire. Only `Approvals` reads them, and
`PlanBuilder` has a named method for each change.
"""

from dataclasses import dataclass
from enum import Enum, auto
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from gitops_rollout.rollout.state.model import Approval, Promotion, State

TRAFFIC_SUFFIX = "-traffic"
"""The suffix of gates that move traffic: `tenth-traffic`, `attach-traffic`, `stable-traffic`."""


class ApprovalLoss(Enum):
    """Why a rollout needs a merge or `promote`, whatever its policy says."""

    COMMITS_LOST = auto()
    OUTAGE = auto()
    """Nothing served while its last try waited for room."""
    VECTORS_CHANGED = auto()
    """Nobody who approved it knew that stored indexes must be rebuilt."""
    CLIENTS_AFFECTED = auto()
    ANSWERS_CHANGED = auto()


@dataclass(frozen=True, slots=True)
class Approvals:
    """The approvals that still count. Those of an earlier attempt or of another policy do not."""

    state: "State"
    last: "Approval | None" = None
    """The record of the last gate that was merged or taken."""

    @property
    def steps(self) -> frozenset[str]:
        """Return the steps that may be in progress: the published one, and that of the last gate."""
        last = self.last
        is_current = last is not None and last.attempt == self.state.attempt
        merged = last.step.removesuffix(TRAFFIC_SUFFIX) if last is not None and is_current else None
        return frozenset(name for name in (self.state.published.step, merged) if name is not None)

    @property
    def carried_steps(self) -> tuple[str, ...]:
        """Return the steps that were approved before the rollout was postponed."""
        record = self.state.postponed
        if record is None:
            return ()
        needed = self.state.rollout_approval
        is_same_rollout = (record.attempt, record.revision) == (needed.attempt, needed.revision)
        return record.steps if is_same_rollout and record.policy == needed.policy else ()

    @property
    def once(self) -> bool:
        """Return whether a merge has approved all steps with `gate: Once`."""
        given = self.state.approvedOnce
        return given is not None and given == self.state.rollout_approval

    @property
    def is_once_outdated(self) -> bool:
        """Return whether such a merge no longer counts, because the policy has changed."""
        given = self.state.approvedOnce
        return given is not None and given.attempt == self.state.attempt and not self.once

    @property
    def promotion(self) -> "Promotion | None":
        promoted = self.state.promoted
        return promoted if promoted is not None and promoted.attempt == self.state.attempt else None

    @property
    def is_immediate(self) -> bool:
        """Return whether `rollback --now` began this attempt."""
        return self.state.immediate == self.state.attempt

    @property
    def has_changed_answers(self) -> bool:
        verdict = self.state.changedAnswers
        return verdict is not None and verdict.attempt == self.state.attempt

    @property
    def loss(self) -> ApprovalLoss | None:
        if self.state.rewound != self.state.attempt:
            return ApprovalLoss.CLIENTS_AFFECTED if self._awaits_consent else None
        if self.state.changedVectors == self.state.attempt:
            return ApprovalLoss.VECTORS_CHANGED
        if self.has_changed_answers and not self.state.runs_without_stable:
            return ApprovalLoss.ANSWERS_CHANGED
        record = self.state.postponed
        return ApprovalLoss.OUTAGE if record and record.causedOutage else ApprovalLoss.COMMITS_LOST

    @property
    def _awaits_consent(self) -> bool:
        state = self.state
        if state.offered in (None, state.candidate) or state.affectsClients != state.offered:
            return False
        has_started = state.postponed is not None and state.postponed.revision == state.offered
        return not has_started and not state.brokenStable and self.promotion is None
