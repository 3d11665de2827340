"""The reason why a rollout may not take its next step, although that step is due."""

from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum


class HoldKind(StrEnum):
    """The causes of a hold. The values appear in JSON output."""

    FREEZE = "Freeze"
    WINDOW = "Window"
    QUEUE = "Queue"
    ENVIRONMENT = "Environment"
    CONTROLLER = "Controller"
    DRY_RUN_PENDING = "DryRunPending"
    DRY_RUN_REFUSED = "DryRunRefused"
    STABLE_NEEDED = "StableNeeded"
    CLUSTER_UNREACHABLE = "ClusterUnreachable"
    SOURCE_UNREADABLE = "SourceUnreadable"
    POLICY_UNREADABLE = "PolicyUnreadable"
    OTHER = "Other"
    """A caller of the Python API gave only a text."""


@dataclass(frozen=True, slots=True)
class Hold:
    """One reason to wait. Decisions and advice depend on `kind`, never on `message`."""

    kind: HoldKind
    message: str
    """The text for people, worded to follow "waits for". It contains names that users chose."""
    subject: tuple[str, ...] = ()
    """The names of the freezes, workloads, pipelines or objects that the rollout waits for."""
    until: datetime | None = None
    """When the hold ends by itself. None if that is unknown."""
    remedy: str = ""
    """The action that ends the hold, or "" if nobody needs to act."""

    def __str__(self) -> str:
        return self.message
