"""The phase of a rollout. It follows from the revisions in the rollout file, and is not stored."""

from enum import Enum, auto


class RolloutPhase(Enum):
    """Where a workload is between two stable revisions. Read it from `State.phase`.

    A deletion, a hold or a wait can occur in any phase. The status that users see is a `Reason`.
    """

    IDLE = auto()
    """Only stable is published, and no other revision is offered."""
    OFFERED = auto()
    """A revision waits for its first gate. No pod has changed."""
    ROLLING_OUT = auto()
    """The offered revision is the candidate. It may be a former stable revision."""
    ROLLING_BACK = auto()
    """The candidate gives way to stable, after an abort, a failure or a revert."""
    REPLACING = auto()
    """The candidate is still published, but another revision is offered."""

    @classmethod
    def of(cls, candidate: str | None, offered: str | None) -> RolloutPhase:
        if candidate is None:
            return cls.IDLE if offered is None else cls.OFFERED
        if offered is None:
            return cls.ROLLING_BACK
        return cls.ROLLING_OUT if candidate == offered else cls.REPLACING

    @property
    def abandons_candidate(self) -> bool:
        """Return whether a candidate is published that will not become stable."""
        return self in (RolloutPhase.ROLLING_BACK, RolloutPhase.REPLACING)
