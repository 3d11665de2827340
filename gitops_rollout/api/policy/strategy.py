"""The parts of a policy that decide how two revisions coexist during a rollout.

`Strategy` decides where the pods of the new revision (the candidate) run, and `Capacity` limits the replicas
of both revisions together. For a DynamoGraphDeployment (a "graph"), `ReleaseGroup` and `Contract` define
which components may be of different revisions while serving one request.
"""

from collections.abc import Collection
from enum import StrEnum
from typing import Annotated

from pydantic import (
    AfterValidator,
    BeforeValidator,
    Field,
    WithJsonSchema,
)

from gitops_rollout.api.json_values import Json
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.fields import (
    Accepted,
    StoredModel,
    flag_written_as,
)
from gitops_rollout.api.value_model import UNCOMPARED, OrNull, from_list


class Strategy(StrEnum):
    """How a new revision replaces the old one."""

    WHOLE = "Whole"
    """Update the whole object at once, and let its operator replace the pods."""
    PARALLEL = "Parallel"
    """Blue/green: each revision is a separate object. Works for every kind."""
    NEW_GRAPH = "NewGraph"
    """Another name for PARALLEL, for graphs."""
    IN_PLACE = "InPlace"
    """Both revisions run in one object, separated by a partition."""
    RECREATE = "Recreate"
    """PARALLEL with downtime, for a Deployment that keeps its name: the revisions take turns in it."""

    @property
    def parallel(self) -> bool:
        """Return whether each revision has its own replica counts, rather than a side of a partition."""
        return self in (Strategy.NEW_GRAPH, Strategy.PARALLEL, Strategy.RECREATE)


def is_parallel(strategy: Strategy | None) -> bool:
    """Return `Strategy.parallel`. No kind's default strategy (None) works that way."""
    return strategy is not None and strategy.parallel


def uses_component_partitions(strategy: Strategy | None) -> bool:
    """Return whether revisions are kept apart by release groups, and a field that the CRD may lack."""
    return strategy is Strategy.IN_PLACE


ZERO_AMOUNT = Amount(0)
NO_HEADROOM_MESSAGE = (
    "maxSurge and maxUnavailable are both zero, so no replica could be replaced; raise one of them"
)


def has_no_headroom(surge: Amount | None, unavailable: Amount) -> bool:
    """Return whether both limits are zero, so that no replica can ever be replaced."""
    return surge is not None and not surge.number and not unavailable.number


def _parse_amount(value: Json) -> Amount:
    return Amount.parse(value)


_Count = Annotated[
    Amount, BeforeValidator(_parse_amount), WithJsonSchema({"x-kubernetes-int-or-string": True})
]

_Name = Annotated[str, Field(min_length=1, max_length=63)]


class Capacity(StoredModel):
    """Limits on the replicas of stable and the candidate together."""

    max_surge: _Count | None = Field(
        None, description="Replicas beyond those desired, rounded up; as many as the steps need by default."
    )
    max_unavailable: OrNull[_Count] = Field(
        ZERO_AMOUNT, description="Desired replicas that may be missing, rounded down; 0 by default."
    )
    keep_stable: OrNull[bool] = Field(
        False, description="Keep stable whole until the last step has passed, for an instant abort."
    )
    accepts_downtime: Annotated[Accepted, Field(alias="downtime")] = Field(
        False, description="With maxSurge: 0, stop a single replica before its successor starts."
    )

    def __post_init__(self) -> None:
        if has_no_headroom(self.max_surge, self.max_unavailable):
            raise ValueError(NO_HEADROOM_MESSAGE)

    @property
    def forbids_surge(self) -> bool:
        return self.max_surge is not None and not self.max_surge.number

    def find_conflict(self) -> str:
        """Explain why the fields contradict each other, or return ""."""
        if has_no_headroom(self.max_surge, self.max_unavailable):
            return NO_HEADROOM_MESSAGE
        if self.keep_stable and (self.max_surge is not None or self.max_unavailable.number):
            return "keepStable runs both revisions at full size; remove it, or maxSurge and maxUnavailable"
        if self.accepts_downtime and not self.forbids_surge:
            return (
                "downtime needs a surge of zero; write {maxSurge: 0, maxUnavailable: 1, downtime: Accepted}"
            )
        return ""

    def __str__(self) -> str:
        surge = "no limit" if self.max_surge is None else self.max_surge
        parts = [f"maxSurge {surge}", f"maxUnavailable {self.max_unavailable}"]
        if self.keep_stable:
            parts.append("keepStable")
        if self.accepts_downtime:
            parts.append("downtime Accepted")
        return ", ".join(parts)


UNLIMITED = Capacity()
STOP_FIRST = Capacity(max_surge=Amount(0), max_unavailable=Amount(1), accepts_downtime=True)


class ReleaseGroup(StoredModel):
    """Components that must be of the same revision to serve a request together."""

    name: _Name
    components: Annotated[tuple[_Name, ...], from_list(min_length=1)]
    affine: Annotated[bool, Field(alias="revisionAffinity"), flag_written_as("required"), UNCOMPARED] = Field(
        False, description="required: no request is served by two revisions. This is the only value."
    )
    """Only validation reads this."""

    def __post_init__(self) -> None:
        if not self.name or not self.components or not all(self.components):
            raise ValueError("a release group must have a name and the names of its components")

    def __str__(self) -> str:
        return f"{self.name}: {' '.join(self.components)}"


class Contract(StoredModel):
    """A declaration that two components can work together across revisions."""

    edge: Annotated[
        tuple[_Name, _Name],
        from_list(min_length=2, max_length=2),
        AfterValidator(lambda ends: tuple(sorted(ends))),
    ] = Field(description="Two components, or kinds of them, such as [prefill, decode].")
    """In sorted order."""
    contract: Annotated[str, Field(min_length=1, max_length=253)] = Field(
        description="Name of the contract between both ends, such as nixl/0.7+fp8."
    )

    def __post_init__(self) -> None:
        if len(self.edge) != 2 or not all((*self.edge, self.contract)):
            raise ValueError("a contract must have a name and an edge with two ends")
        if self.edge != tuple(sorted(self.edge)):
            raise ValueError("the ends of an edge are sorted; use Contract.between")

    @classmethod
    def between(cls, end: str, other_end: str, contract: str) -> Contract:
        """Build the contract of an edge whose ends are given in any order."""
        return cls(edge=(min(end, other_end), max(end, other_end)), contract=contract)

    def joins(self, names: Collection[str], other_names: Collection[str]) -> bool:
        """Return whether the edge has one end among `names` and its other end among `other_names`."""
        first, second = self.edge
        return (first in names and second in other_names) or (first in other_names and second in names)

    def __str__(self) -> str:
        return f"{' and '.join(self.edge)}: {self.contract}"
