"""The record of a parallel rollout whose replica counts an autoscaler owns, and what is observed for it."""

from dataclasses import dataclass
from typing import Literal


@dataclass(frozen=True, slots=True)
class LiveScale:
    """One autoscaled component, as the cluster has it."""

    replicas: int
    """The desired replicas of the object that the user's autoscaler is meant to scale now."""
    has_autoscaler: bool = False
    minimum: int = 0
    """The lower limit that the user wrote."""
    maximum: int | None = None


@dataclass(frozen=True, slots=True)
class Demand:
    """The reference point from which a component's growing load is measured."""

    lowest: int
    """The fewest replicas that stable has had in this rollout. 0 while it is scaled to zero."""
    total: int
    """The replicas of both revisions that were planned at that time."""
    has_autoscaler: bool


@dataclass(frozen=True, slots=True)
class Autoscaling:
    """The part of the rollout file that exists only while an autoscaled workload has a rollout."""

    revision: str
    """The revision that is being rolled out."""
    components: dict[str, Demand | None]
    """The autoscaled components. None until the cluster has been read."""
    stage: Literal["pinned", "unpinned", "moved"] = "pinned"
    """`pinned` while steps size the candidate, and `moved` once the user's autoscaler scales it."""
    mayCap: bool = False  # noqa: N815
    """Whether stable can be made to give up replicas. A rollout of an earlier release keeps its surge."""
    wasCapped: bool = False  # noqa: N815
    """Whether an object has been capped. A low count then says little about the load."""
