"""The record of a field that a revision needs in a user's object. Its names are keys of the rollout file."""

from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple

from gitops_rollout.api.json_values import Json, at, sequence, text
from gitops_rollout.workloads.values import read_count


class Keeping(StrEnum):
    """When the kept value is published instead of the source's."""

    SHARED = "shared"
    """It suits the source's revision too: while its own revision has or awaits pods."""
    EXCLUSIVE = "exclusive"
    """It suits only its own revision: while that has the traffic."""
    KEYS = "keys"
    """It lists keys that keep their published values, also for a rollback. No value is recorded."""
    ENCRYPTED = "encrypted"
    """It lists keys of a file that cannot be edited, so the whole file stays as it is published."""
    LIMITS = "limits"
    """It is an autoscaler's range from before the pods changed: while the autoscaler scales its revision."""


class Limits(NamedTuple):
    minimum: int
    maximum: int


@dataclass(frozen=True, slots=True)
class KeptLimits:
    """The value of a field that is kept as `LIMITS`. The last three fields are those of `OwnCounts`."""

    component: str
    """Empty if the autoscaler scales roles."""
    own: Limits
    source: Limits
    size: str
    kept: Limits
    written: Limits


@dataclass(frozen=True, slots=True)
class KeptField:
    """The source's value of this field suits the source's revision, but would cut off `revision`."""

    group: str
    kind: str
    name: str
    field: str
    """A field of the object's `spec`, or `data`, or the path of an autoscaler's target."""
    revision: str
    keeping: Keeping
    value: Json
    port: int = 0
    """For a backend's ports: the revision's port that corresponds to the one in the route's settings."""
    namespace: str = ""
    """The object's namespace, unless that is the workload's."""

    @property
    def title(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}" if self.namespace else f"{self.kind} {self.name}"

    @property
    def limits(self) -> KeptLimits | None:
        if self.keeping is not Keeping.LIMITS:
            return None

        def read(name: str) -> Limits:
            return Limits(*(read_count(count, 0) for count in sequence(at(self.value, name))))

        component, size = (text(at(self.value, name)) for name in ("component", "size"))
        return KeptLimits(component, read("own"), read("source"), size, read("kept"), read("written"))

    @property
    def excludes_others(self) -> bool:
        return self.keeping in (Keeping.EXCLUSIVE, Keeping.ENCRYPTED)
