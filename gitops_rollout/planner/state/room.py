"""Why pods get no room, and whether the room that a serving pod frees would reach its successor."""

from dataclasses import dataclass, field
from enum import StrEnum

MAX_SCHEDULER_MESSAGE = 600
"""The scheduler may list many taints before the missing resource."""


class Shortage(StrEnum):
    """The reason why a pod has no node. The values appear in JSON output."""

    UNKNOWN = "Unknown"
    NO_MATCHING_NODE = "NoMatchingNode"
    """Its selector, affinity or tolerations rule out every node, so no freed GPU would help."""
    NODES_FULL = "NodesFull"
    QUEUE_FULL = "QueueFull"
    """A scheduler's queue or a quota refuses it, whether or not a node has room."""
    NODE_COMING = "NodeComing"
    """A node autoscaler is adding a node for it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class QueuedPod:
    """A pending pod that the scheduler may place on freed GPUs before the successor."""

    namespace: str
    name: str
    labels: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class PodRequest:
    """One pod's resources, and the names of the nodes that it may use."""

    amounts: tuple[tuple[str, int], ...]
    nodes: frozenset[str]


@dataclass(frozen=True, slots=True, kw_only=True)
class BlockedRound:
    """A round whose new pods need more room than its old ones free and the nodes have left."""

    stopped: frozenset[tuple[str, str]]
    """The old pods, by namespace and name."""
    started: tuple[PodRequest, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class RoomForecast:
    """The prospects of a successor if serving pods stopped now. The default means that it would get room."""

    misfit: str = ""
    """Why it could use neither their room nor any other, as a clause. Empty if it could."""
    ahead: tuple[QueuedPod, ...] = ()
    remedy: str = ""
    """The action that removes the obstacle under the pods' scheduler, in the imperative."""
    shortage: Shortage = Shortage.UNKNOWN
    """The kind of obstacle, if there is one."""
    unchecked: str = ""
    """Why nothing is known, such as a missing permission."""
    blocked: BlockedRound | None = None
    """Set if the nodes are too full, so that the end of other pods could help."""
    needs_node: bool = field(default=False, compare=False)
    """Whether it only fits a node that an autoscaler would add once it is pending."""
