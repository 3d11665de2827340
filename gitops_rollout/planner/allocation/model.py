"""The arguments and the result of `next_move`.

Counts are by component, such as prefill and decode. A weight is the candidate's percentage of the traffic.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from fractions import Fraction

Counts = Mapping[str, int]


@dataclass(frozen=True, slots=True, kw_only=True)
class Side:
    """One revision."""

    wanted: Counts
    """Its full size."""
    published: Counts
    """Its replicas on the output branch. A component that is missing here is never resized."""
    ready: Counts
    """Its replicas that serve. A component that is missing here is unknown, or no request needs it."""
    unfit: Counts = field(default_factory=dict)
    """For the candidate: its replicas that have room, but have been unready for more than a moment."""
    hung: Counts = field(default_factory=dict)
    """Its unready replicas that the controller takes for ready. A scale-down may stop ready ones instead."""
    is_reachable: bool = True
    """Whether the route can deliver requests to it."""
    is_failing: bool = False
    """Whether its ready replicas are worth little: most requests fail, or a user has forced the abort."""

    @property
    def is_ready(self) -> bool:
        return all(self.ready.get(name, count) >= count for name, count in self.published.items())

    @property
    def capacity(self) -> Fraction | None:
        """Return the ready part of its scarcest component, or None if that is unknown."""
        parts = [
            Fraction(count, self.wanted[name]) for name, count in self.ready.items() if self.wanted.get(name)
        ]
        return min(parts, default=None)

    @property
    def is_down(self) -> bool:
        return self.capacity == 0

    @property
    def can_serve(self) -> bool:
        """Return whether traffic may be moved to it. Unknown readiness is no obstacle."""
        is_empty = any(self.wanted.get(name) and not count for name, count in self.published.items())
        return self.is_reachable and not is_empty and not self.is_down


@dataclass(frozen=True, slots=True)
class Round:
    """The limits of a component whose new replicas only get the room that stable gives up.

    All numbers are in the candidate's replicas.
    """

    count: int
    unavailable: int
    """How many replicas may be moving at once."""
    smallest: int
    """The room that stable needs to serve. 0 in a downtime, or if stable is lost."""
    most_stopped: int | None = None
    """If the sizes differ: how many of stable's own replicas may stop at once."""

    def is_last_round(self, candidate: int) -> bool:
        """Return whether the candidate can only grow if stable stops."""
        return self.count - candidate <= self.smallest

    def fits_one_round(self, candidate: int) -> bool:
        """Return whether all of stable's remaining replicas may be missing at once."""
        return self.count - candidate <= max(self.unavailable, self.smallest)

    def stable_minimum(self, replaced: int) -> int:
        """Return the replicas that stable keeps when the candidate does the work of `replaced` others."""
        return max(self.smallest, self.count - replaced - self.unavailable)


@dataclass(frozen=True, slots=True, kw_only=True)
class Limit:
    """The budget of one component."""

    surge: int | None = None
    """How many replicas both revisions together may have beyond the full size. None for any number.

    A `round` overrides it. Without one, it is 0 only if there is no route and `unavailable` makes the room.
    """
    unavailable: int = 0
    """How many replicas stable may lack for its traffic."""
    smallest: int = 0
    """The fewest replicas that the cluster accepts in one object, apart from none."""
    floor: int = 0
    """The partition in the source: the part of the candidate's full size that stays on stable."""
    round: Round | None = None
    """Set if there is no surge, so that stable shrinks before the candidate grows."""


class Room(Enum):
    """What is known of the room for the replicas that stable gets back in an abort."""

    FREE = auto()
    """No pod of stable is seen to wait for room."""
    SHORT = auto()
    """Some wait, but room may still come."""
    FULL = auto()
    """Some wait, and nothing is about to make room."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Budget:
    """What a move may cost."""

    limits: Mapping[str, Limit]
    keeps_stable: bool = False
    """Whether stable keeps its full size until it has no traffic."""
    accepts_downtime: bool = False
    shrinks_early: bool = False
    """Whether stable gives up its `unavailable` replicas even if the step does not need their room."""
    room: Room = Room.FREE
    is_room_contested: bool = False
    """Whether pods of another workload would take the GPUs that the candidate frees."""
    regrows_in_rounds: bool = False
    """Whether stable grows back in rounds, so that no kind of worker takes the room of another."""

    @property
    def limits_surge(self) -> bool:
        return any(limit.surge is not None for limit in self.limits.values())

    @property
    def rounds(self) -> dict[str, Round]:
        return {name: limit.round for name, limit in self.limits.items() if limit.round is not None}


class Division(Enum):
    """How a route divides the traffic."""

    WEIGHTS = auto()
    """By any weight."""
    PODS = auto()
    """A Service selects both revisions, so each ready pod of its entry component gets the same share."""
    SWITCH = auto()
    """A Service selects one revision at a time."""
    NONE = auto()
    """There is no route. Every ready pod gets requests, and the weight only records their share."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Route:
    """The published traffic."""

    components: frozenset[str]
    """The components that a request needs, and that the two revisions do not share."""
    division: Division = Division.WEIGHTS
    weight: int = 0
    has_header: bool = False
    """Whether requests with the canary header go to the candidate, whatever the weight."""
    is_diverted: bool = False
    """Whether the candidate gets all traffic in spite of the weight, because stable is down."""
    is_settled: bool = True
    """Whether the published traffic is in effect, so that replicas which have lost theirs may stop."""
    entry: str = ""
    """The component whose pods a Service selects."""


@dataclass(frozen=True, slots=True)
class Sizes:
    """The full size of one component in stable and in the new revision, whose replicas may be larger."""

    stable: int
    candidate: int

    @property
    def differ(self) -> bool:
        return 0 != self.stable != self.candidate != 0

    def to_stable(self, replicas: int, *, round_up: bool = False) -> int:
        """Convert replicas of the candidate to the same share of stable."""
        return self._convert(replicas * self.stable, self.candidate, round_up) if self.differ else replicas

    def to_candidate(self, replicas: int, *, round_up: bool = False) -> int:
        """Convert replicas of stable to the same share of the candidate."""
        return self._convert(replicas * self.candidate, self.stable, round_up) if self.differ else replicas

    @staticmethod
    def _convert(product: int, divisor: int, round_up: bool) -> int:
        return -(-product // divisor) if round_up else product // divisor


@dataclass(frozen=True, slots=True, kw_only=True)
class Allocation:
    """The replicas and the traffic of a workload at one moment."""

    stable: Side
    candidate: Side
    budget: Budget
    route: Route

    def sizes(self, name: str) -> Sizes:
        return Sizes(self.stable.wanted.get(name, 0), self.candidate.wanted.get(name, 0))

    def at_weight(self, weight: int) -> Allocation:
        return replace(self, route=replace(self.route, weight=weight))

    def with_candidate(self, replicas: Counts) -> Allocation:
        """Return the allocation in which the candidate has these replicas, all of them ready."""
        return replace(self, candidate=replace(self.candidate, published=replicas, ready=replicas))

    def with_stable(self, replicas: Counts) -> Allocation:
        """Return the allocation in which stable has these replicas, all of them ready."""
        return replace(self, stable=replace(self.stable, published=replicas, ready=replicas))


class Direction(Enum):
    FORWARD = auto()
    """A step: the candidate gains replicas and traffic, up to the goal."""
    HOLD = auto()
    """Nothing moves, except to protect clients."""
    BACK = auto()
    """An abort, a newer commit or a postponement: the candidate loses both, down to the goal."""


@dataclass(frozen=True, slots=True)
class Goal:
    """The replicas and the weight that the candidate should have. An abort names neither."""

    direction: Direction
    replicas: Counts = field(default_factory=dict)
    weight: int = 0
    has_begun: bool = False
    """Whether the candidate has replicas that count for this step, and get their traffic before any round."""
    edits_header: bool = False
    """Whether the step still has to add or remove the canary header's rule, which is a shift of traffic."""
    may_divert: bool = False
    """Whether the candidate is trusted with all traffic if stable is down."""
    is_urgent: bool = False
    """Whether replicas that serve may stop to make room for stable, if the room is `FULL`."""
    max_weight: int = 100
    """In an abort, the weight that an emergency stop has left to the candidate."""


class Action(Enum):
    """The kinds of move."""

    WAIT = auto()
    """Nothing changes until pods are ready, the route has settled, or the goal changes."""
    DONE = auto()
    """A step has got all that its goal and the budget allow. Stable may still be unhealthy."""
    DIVERT = auto()
    """The candidate gets all traffic, and the weight stays as a record of the step."""
    END_DIVERSION = auto()
    LOWER_WEIGHT = auto()
    """In an abort, stable also grows."""
    RAISE_WEIGHT = auto()
    GROW_STABLE = auto()
    SHRINK_STABLE = auto()
    GROW_CANDIDATE = auto()
    """Without surge or without a route, stable also shrinks, and the weight may rise."""
    SHRINK_CANDIDATE = auto()
    """Stable may grow into the room."""


@dataclass(frozen=True, slots=True)
class Move:
    """One commit's main change, and the weight and the replicas that are published afterwards."""

    action: Action
    weight: int
    stable: Counts
    candidate: Counts

    @classmethod
    def of(
        cls,
        now: Allocation,
        action: Action,
        *,
        weight: int | None = None,
        stable: Counts | None = None,
        candidate: Counts | None = None,
    ) -> Move:
        """Build a move that keeps everything which is not named."""
        return cls(
            action,
            now.route.weight if weight is None else weight,
            {**now.stable.published, **(stable or {})},
            {**now.candidate.published, **(candidate or {})},
        )
