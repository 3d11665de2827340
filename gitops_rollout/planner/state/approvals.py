"""Everything that people have approved for the current attempt.

The rollout file stores this in seven places, each with its own way to expire. Only `Approvals` reads them,
and `PlanBuilder` has a named method for each change.
"""

from dataclasses import dataclass
from enum import Enum, auto
from typing import Protocol

from gitops_rollout.api.json_values import Object
from gitops_rollout.planner.state.inconclusive import InconclusiveCheck
from gitops_rollout.planner.state.postponement import Postponement
from gitops_rollout.planner.state.veto import VetoedOffer

TRAFFIC_SUFFIX = "-traffic"
"""The suffix of gates that move traffic: `tenth-traffic`, `attach-traffic`, `stable-traffic`."""


@dataclass(frozen=True, slots=True)
class Approval:
    """The record that a merged gate leaves: `revision` may take `step` in this attempt."""

    attempt: int
    base: str
    """The fence that the gate was based on."""
    revision: str
    digest: str
    step: str
    allows: Object
    """A summary of the approved change, such as its replicas or weight."""
    effect: str
    """The gate's `Gate.effect`."""


@dataclass(frozen=True, slots=True)
class RolloutApproval:
    """A merge that approved all steps with `gate: Once`. It counts only while all three fields match."""

    attempt: int
    revision: str
    policy: str
    """The `Accepted.policy_digest` that the reviewer approved."""


@dataclass(frozen=True, slots=True)
class Promotion:
    """A `promote` command: in this attempt, no soak or check delays the gates that lead to `step`."""

    attempt: int
    step: str
    """A step of the rollout, or `complete`."""
    override: bool = False
    """Whether those gates ignore closed windows, the queue, earlier environments and `freezes`."""
    freezes: tuple[str, ...] = ()
    """The names of the freezes that were overridden. A later one holds the rollout again."""
    pipelines: tuple[str, ...] = ()
    """The `Clearance.causes` that were overridden. They stay so after `step`, until the attempt ends."""


class _Published(Protocol):
    @property
    def step(self) -> str | None: ...


class _State(Protocol):
    """The members of `model.State` on which an approval depends."""

    @property
    def attempt(self) -> int: ...
    @property
    def candidate(self) -> str | None: ...
    @property
    def offered(self) -> str | None: ...
    @property
    def published(self) -> _Published: ...
    @property
    def approvedOnce(self) -> RolloutApproval | None: ...  # noqa: N802
    @property
    def rollout_approval(self) -> RolloutApproval: ...
    @property
    def postponed(self) -> Postponement | None: ...
    @property
    def promoted(self) -> Promotion | None: ...
    @property
    def immediate(self) -> int | None: ...
    @property
    def rewound(self) -> int | None: ...
    @property
    def changedVectors(self) -> int | None: ...  # noqa: N802
    @property
    def inconclusive(self) -> tuple[InconclusiveCheck, ...]: ...
    @property
    def affectsClients(self) -> str | None: ...  # noqa: N802
    @property
    def brokenStable(self) -> bool: ...  # noqa: N802
    @property
    def must_not_wait(self) -> bool: ...
    @property
    def vetoedOffer(self) -> VetoedOffer | None: ...  # noqa: N802
    @property
    def is_replacing_rollback(self) -> bool: ...
    @property
    def needs_rename(self) -> bool: ...


class ApprovalLoss(Enum):
    """Why a rollout needs a merge or `promote`, whatever its policy says."""

    COMMITS_LOST = auto()
    OUTAGE = auto()
    """Nothing served while its last try waited for room."""
    VECTORS_CHANGED = auto()
    """Nobody who approved it knew that stored indexes must be rebuilt."""
    CLIENTS_AFFECTED = auto()
    INCONCLUSIVE = auto()
    """A check is left to a person: see `Approvals.unaccepted`."""
    VETOED = auto()
    RENAMES = auto()
    """It retires the workload's name, and no policy has agreed to that."""
    ROLLBACK_RUNNING = auto()
    """It would replace a restored revision that is loading. Only a person knows whether that saves time."""


@dataclass(frozen=True, slots=True)
class Approvals:
    """The approvals that still count. Those of an earlier attempt or of another policy do not."""

    state: _State
    last: Approval | None = None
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
    def promotion(self) -> Promotion | None:
        promoted = self.state.promoted
        return promoted if promoted is not None and promoted.attempt == self.state.attempt else None

    @property
    def is_immediate(self) -> bool:
        """Return whether an immediate rollback began this attempt."""
        return self.state.immediate == self.state.attempt

    @property
    def unaccepted(self) -> tuple[InconclusiveCheck, ...]:
        """Return the inconclusive checks that the next merge accepts."""
        offered = self.state.offered
        return tuple(
            each for each in self.state.inconclusive if each.revision == offered and not each.accepted
        )

    @property
    def loss_before_end(self) -> ApprovalLoss | None:
        """Return the loss that applies to the gates before `complete`. No doubt prolongs an outage."""
        loss = self.loss
        return None if loss is ApprovalLoss.INCONCLUSIVE and self.state.must_not_wait else loss

    @property
    def loss(self) -> ApprovalLoss | None:
        if self.state.rewound != self.state.attempt:
            return self._missing_consent or (ApprovalLoss.INCONCLUSIVE if self.unaccepted else None)
        if self.state.changedVectors == self.state.attempt:
            return ApprovalLoss.VECTORS_CHANGED
        record = self.state.postponed
        return ApprovalLoss.OUTAGE if record and record.causedOutage else ApprovalLoss.COMMITS_LOST

    @property
    def _missing_consent(self) -> ApprovalLoss | None:
        """Return why only a person may start the offered revision."""
        state = self.state
        has_started = state.postponed is not None and state.postponed.revision == state.offered
        if state.offered in (None, state.candidate) or has_started or self.promotion is not None:
            return None
        if state.vetoedOffer is not None and state.vetoedOffer.revision == state.offered:
            return ApprovalLoss.VETOED
        if self.once:  # the gate that took its route over has stated the rest
            return None
        if state.affectsClients == state.offered and not state.brokenStable:
            return ApprovalLoss.CLIENTS_AFFECTED
        if state.is_replacing_rollback:
            return ApprovalLoss.ROLLBACK_RUNNING
        return ApprovalLoss.RENAMES if state.needs_rename else None
