"""The parts of a policy that decide how two revisions coexist during a rollout.

`Strategy` decides where the pods of the new revision (the candidate) run, and `Capacity` limits the replicas
of both revisions together. For a DynamoGraphDeployment (a "graph"), `ReleaseGroup` and `Contract` define
which components may be of different revisions while serving one request. `to_json` returns the form for the
rollout file, the workload's state on the output branch.
"""

from collections.abc import Collection
from dataclasses import dataclass, field
from enum import StrEnum

from gitops_rollout.api.json_values import Json, Object, mapping, sequence, text
from gitops_rollout.api.policy.amounts import Amount


class Strategy(StrEnum):
    """How a new revision replaces the old one."""

    WHOLE = "Whole"
    """Update the whole object at once, and let its operator replace the pods."""
    NEW_GRAPH = "NewGraph"
    """Another name for PARALLEL, for graphs."""
    PARALLEL = "Parallel"
    """Blue/green: each revision is a separate object. Works for every kind."""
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


@dataclass(frozen=True, slots=True)
class Capacity:
    """How far the replicas of both revisions together may deviate from the desired count."""

    max_surge: Amount | None = None
    """Extra replicas allowed; None for as many as the steps need."""
    max_unavailable: Amount = ZERO_AMOUNT
    """Desired replicas that may be unable to receive traffic."""
    keep_stable: bool = False
    """Whether stable keeps all of its replicas until the last step has passed, for an instant abort."""
    accepts_downtime: bool = False
    """Whether stable may stop before the candidate starts, if a worker has no replica to give up."""

    def __post_init__(self) -> None:
        if has_no_headroom(self.max_surge, self.max_unavailable):
            raise ValueError(NO_HEADROOM_MESSAGE)

    @property
    def forbids_surge(self) -> bool:
        return self.max_surge is not None and not self.max_surge.number

    def to_json(self) -> Object:
        """Return the form that is stored in the rollout file. Defaults are omitted."""
        stored: Object = {}
        if self.max_surge is not None:
            stored["maxSurge"] = self.max_surge.yaml_value
        if self.max_unavailable != ZERO_AMOUNT:
            stored["maxUnavailable"] = self.max_unavailable.yaml_value
        if self.keep_stable:
            stored["keepStable"] = True
        if self.accepts_downtime:
            stored["downtime"] = "Accepted"
        return stored

    @classmethod
    def from_json(cls, value: Json) -> Capacity:
        """Parse the output of `to_json`. Raises ValueError for invalid amounts."""
        fields = mapping(value)
        surge = Amount.parse(fields["maxSurge"]) if "maxSurge" in fields else None
        return cls(
            surge,
            Amount.parse(fields.get("maxUnavailable", 0)),
            keep_stable=fields.get("keepStable") is True,
            accepts_downtime=fields.get("downtime") == "Accepted",
        )

    def __str__(self) -> str:
        surge = "no limit" if self.max_surge is None else self.max_surge
        parts = [f"maxSurge {surge}", f"maxUnavailable {self.max_unavailable}"]
        if self.keep_stable:
            parts.append("keepStable")
        if self.accepts_downtime:
            parts.append("downtime Accepted")
        return ", ".join(parts)


UNLIMITED = Capacity()
STOP_FIRST = Capacity(Amount(0), Amount(1), accepts_downtime=True)


@dataclass(frozen=True, slots=True)
class ReleaseGroup:
    """Components that must be of the same revision to serve a request together."""

    name: str
    components: tuple[str, ...]
    affine: bool = field(default=False, compare=False)
    """Whether the user wrote `revisionAffinity: required`. Used only for validation; never stored."""

    def to_json(self) -> Object:
        """Return the form that is stored in the rollout file."""
        return {"name": self.name, "components": [*self.components]}

    @classmethod
    def from_json(cls, value: Json) -> ReleaseGroup:
        """Parse the output of `to_json`. Raises ValueError for anything else."""
        fields = mapping(value)
        name, components = text(fields.get("name")), tuple(map(text, sequence(fields.get("components"))))
        if not name or not components or not all(components):
            raise ValueError("a recorded release group must have a name and the names of its components")
        return cls(name, components)

    def __str__(self) -> str:
        return f"{self.name}: {' '.join(self.components)}"


@dataclass(frozen=True, slots=True)
class Contract:
    """A user's declaration that two components can work together across revisions."""

    edge: tuple[str, str]
    """The two components, or types of component, in sorted order."""
    contract: str
    """The name of the protocol that both follow, such as `nixl/0.7+fp8`."""

    def __post_init__(self) -> None:
        if self.edge != tuple(sorted(self.edge)):
            raise ValueError("the ends of an edge are sorted; use Contract.between")

    @classmethod
    def between(cls, end: str, other_end: str, contract: str) -> Contract:
        """Build the contract of an edge whose ends are given in any order."""
        return cls((min(end, other_end), max(end, other_end)), contract)

    def joins(self, names: Collection[str], other_names: Collection[str]) -> bool:
        """Return whether the edge has one end among `names` and its other end among `other_names`."""
        first, second = self.edge
        return (first in names and second in other_names) or (first in other_names and second in names)

    def to_json(self) -> Object:
        """Return the form that is stored in the rollout file."""
        return {"edge": [*self.edge], "contract": self.contract}

    @classmethod
    def from_json(cls, value: Json) -> Contract:
        """Parse the output of `to_json`. Raises ValueError for anything else."""
        fields = mapping(value)
        match [*map(text, sequence(fields.get("edge"))), text(fields.get("contract"))]:
            case [first, second, contract] if first and second and contract:
                return cls.between(first, second, contract)
        raise ValueError("a recorded contract must have a name and an edge with two ends")

    def __str__(self) -> str:
        return f"{' and '.join(self.edge)}: {self.contract}"
