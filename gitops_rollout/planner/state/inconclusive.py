"""The record of a check that has neither passed nor failed, so that a person decides.

Such a check no longer blocks the next gate. That gate needs a merge instead, whatever the policy says, and
the merge accepts the record for the rest of the rollout. A failure of the check still counts afterwards.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import StrEnum


class Inconclusive(StrEnum):
    """Why more time will not decide a check. A merge accepts one cause, not the others."""

    NO_VERDICT = "NoVerdict"
    """The pods cannot be called, or their metrics cannot be read."""
    INCOMPLETE = "Incomplete"
    """The probe has passed, but has not tested or compared every model."""
    NO_REQUESTS = "NoRequests"
    """A step had neither requests nor a probe."""
    SUSPECTED_FAULT = "SuspectedFault"
    """There are signs of a fault, but too few to reject the candidate."""
    CHANGED_ANSWERS = "ChangedAnswers"
    """The answers are sound, but unlike stable's."""


@dataclass(frozen=True, slots=True)
class InconclusiveCheck:
    """The field names are the keys of the rollout file."""

    check: str
    revision: str
    cause: Inconclusive
    reason: str
    step: str = ""
    """The only step for which it counts; empty if it counts for all."""
    accepted: bool = False
    isFinal: bool = False  # noqa: N815
    """Whether only a person ends it. Otherwise it also ends when the check gets a verdict."""

    @property
    def subject(self) -> tuple[str, str, Inconclusive, str]:
        return self.check, self.revision, self.cause, self.step


def describe_inconclusive(records: Iterable[InconclusiveCheck]) -> str:
    """Return each reason once, after the names of its checks."""
    names_by_reason: dict[str, list[str]] = {}
    for record in records:
        names_by_reason.setdefault(record.reason, []).append(record.check)
    return "; ".join(f"{', '.join(names)}: {reason}" for reason, names in names_by_reason.items())
