"""The record of replica counts that a workload's own planner sets, and what is observed for them."""

from dataclasses import dataclass
from enum import Enum


@dataclass(frozen=True, slots=True)
class PlannedCount:
    """How a worker that a planner scales is published. The defaults leave its count to the planner."""

    count: int | None = None
    """The published count. None leaves it out."""
    adapter: bool | None = None
    """Whether it is published with a scaling adapter. None follows the source."""
    target: int | None = None
    """The replicas that a rollout is giving it."""
    held: bool = False
    """Whether the planner is stopped, because it would undo `target`."""
    size: int | None = None
    """Its entry in `Graph.replicas` when that was last acted on."""
    seen: int | None = None
    """The live count that the rollout's total accounts for."""
    raisedAt: int | None = None  # noqa: N815  # a key of the rollout file
    """The candidate's weight when the planner last asked for more replicas."""
    atLeast: bool = False  # noqa: N815
    """Whether `target` is only a minimum, because it was chosen without knowing the live count."""

    def is_met_by(self, replicas: int) -> bool:
        """Return whether a live count satisfies `target`."""
        return self.target is None or replicas == self.target or (self.atLeast and replicas > self.target)

    @property
    def is_settled(self) -> bool:
        """Return whether nothing about it waits for the cluster."""
        return self.count is None and self.adapter is None and self.target is None

    @property
    def pin(self) -> int | None:
        """Return the count to which an autoscaler must bring its scaling adapter, if any."""
        return self.target if self.adapter and self.target else None


class CountOwner(Enum):
    """The field manager of a live count."""

    NOBODY = "nobody"
    APPLIER = "applier"
    """Only a tool that applies the whole object. Leaving the count out would reset it."""
    CONTROLLER = "controller"
    """Another manager, such as the planner or the operator."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LiveCount:
    """One planned component, as the cluster has it."""

    replicas: int
    owner: CountOwner
    has_adapter: bool
    is_applied: bool
    """Whether the object has its last published change."""
