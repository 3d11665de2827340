"""The pods that a plan stops and starts, as input to the rules that share GPUs among rollouts."""

from dataclasses import dataclass, field
from enum import StrEnum

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.state.room import BlockedRound, Shortage


class RoomCheck(StrEnum):
    """Whether the room that stable frees is known to reach the successor."""

    UNCHECKED = "Unchecked"
    CLEAR = "Clear"
    CONTESTED = "Contested"
    """Only pending pods of other rollouts are ahead."""
    BLOCKED = "Blocked"


@dataclass(frozen=True, slots=True, kw_only=True)
class RoomUse:
    """The effect of the gate that a plan has taken, or else of the one that is ready."""

    replaced: Thresholds = field(default_factory=dict)
    """The replicas of stable that stop before their successors have a node."""
    started: Thresholds = field(default_factory=dict)
    """The number of those successors, if the revisions differ in size."""
    needs_free_gpus: bool = False
    """Whether the successors need more GPUs than those replicas free."""
    leaves_gap: bool = False
    """Whether the successors are created only after those replicas have gone."""
    awaits_drain: bool = False
    """Whether those replicas have lost their traffic, but may not stop yet."""
    check: RoomCheck = RoomCheck.UNCHECKED
    obstacle: str = ""
    """Why the successor would get no room, as a clause, while that holds the gate."""
    shortage: Shortage = Shortage.UNKNOWN
    blocking_pods: tuple[str, ...] = ()
    """If the only obstacle is pending pods: those without the service's labels, as `namespace/name`."""
    blocked: BlockedRound | None = None
    """The round, if the obstacle is that the nodes are too full."""
    adds_pods: bool = False
    """Whether it starts pods without freeing room for them. False while it waits for a person."""
    merges_itself: bool = False
    """Whether it is a pull request that the service merges."""
    has_given_up: bool = False
    """The value of `has_given_up_capacity`, or whether the controller has stopped workers by itself."""
    is_controller_surging: bool = False
    """Whether the controller's own rolling update has started new workers, but not yet replaced any."""


NO_ROOM_USE = RoomUse()
