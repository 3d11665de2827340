"""The record of a Service whose selector follows a rollout. The field names are keys of the rollout file."""

from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Object
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN

SERVES_LABEL = f"{LABEL_DOMAIN}/serves"
"""The pod label that all revisions of a workload share. Its value is the workload's name."""
SWITCH_WEIGHT = 50
"""A Service that cannot select both revisions selects the candidate above this weight."""


@dataclass(frozen=True, slots=True)
class Joining:
    """The revision that a Service has begun to select. The other one stays selected for a while."""

    revision: str
    since: str


@dataclass(frozen=True, slots=True)
class FollowedService:
    """A Service by which clients reach a workload, with the selectors that it may be published with."""

    name: str
    component: str
    written: dict[str, str] = field(default_factory=dict)
    """The selector in the source. Empty if the controller created the Service."""
    ports: tuple[Object, ...] = ()
    """Set if the controller created it. It is then published in the workload's folder."""
    selectors: dict[str, dict[str, str]] = field(default_factory=dict)
    """By revision, the selector of that revision alone."""
    both: dict[str, str] = field(default_factory=dict)
    """The selector of both revisions. Empty if there is none that leaves out all other pods."""
    guarded: bool = False
    """Whether it only keeps away from a candidate without traffic, and is otherwise published as written."""
    owned: bool = False
    """Whether the garbage collector may delete it with the workload's original object."""
    owner: Object | None = None
    """A second ownerReference that prevents this. It is published only around that deletion."""
    registration: int = 0
    """The seconds in which its load balancer registers a pod, if that targets the pods."""
    joining: Joining | None = None

    @property
    def is_generated(self) -> bool:
        return bool(self.ports)
