"""The loads and stops that a policy needs, worked out from the manual and not by the planner."""

from dataclasses import dataclass
from fractions import Fraction
from itertools import pairwise
from math import ceil

from gitops_rollout.api.policy.strategy import is_parallel

STOP_MINUTES = 0.5
PASS_MINUTES = 2


@dataclass(frozen=True)
class Need:
    """Minutes, and the rounds in which they arise. Those `short` of full capacity include the outage."""

    rounds: int = 0
    short: float = 0
    outage: float = 0

    def __add__(self, other):
        return Need(self.rounds + other.rounds, self.short + other.short, self.outage + other.outage)

    def allow(self, minutes):
        return 1.1 * minutes + 2 * PASS_MINUTES * self.rounds


@dataclass(frozen=True)
class Rounds:
    """How a policy replaces a workload's replicas."""

    policy: object
    replicas: int
    load_minutes: float
    drains: int = 1
    """A graph has two: its prefill workers stop after its decode workers have finished."""
    former_replicas: int = 0
    """Stable's count, if its replicas have another size. All other numbers are in the new replicas."""

    @property
    def stable_size(self):
        """The new replicas that need the room of one of stable's."""
        return ceil(self.replicas / (self.former_replicas or self.replicas))

    @property
    def is_single(self):
        return 1 in (self.replicas, self.former_replicas)

    @property
    def missing(self):
        """The replicas that one round takes away."""
        capacity = self.policy.capacity
        if not is_parallel(self.policy.strategy):
            return 1  # the controller's maxUnavailable
        if capacity.max_surge is None:
            return 0
        unavailable = capacity.max_unavailable.rounded_down(self.replicas)
        if not capacity.forbids_surge:
            return unavailable
        if self.is_single:
            return self.replicas * capacity.accepts_downtime
        return max(self.stable_size, unavailable)

    @property
    def missing_share(self):
        """A round stops whole replicas of stable."""
        former = self.former_replicas or self.replicas
        return Fraction(ceil(Fraction(self.missing, self.replicas) * former), former)

    def to_reach(self, reached):
        """Return the need of a rollout up to the step that has this many replicas."""
        policy = self.policy
        sizes = {step.replicas.count_out_of(self.replicas) for step in policy.steps}
        last = min(size for size in sizes | {self.replicas} if size >= min(reached, self.replicas))
        sizes = {0, last, *(size for size in sizes if size < last)}
        surge = policy.capacity.max_surge
        idles_stable = self.missing and policy.gateway is not None and last == self.replicas > 1
        if idles_stable:
            sizes.add(last - 1)  # stable's last replica stops only when it has no traffic
        width = self.missing + (surge.rounded_up(self.replicas) if surge else 0) or self.replicas
        rounds = sum(ceil((larger - smaller) / width) for smaller, larger in pairwise(sorted(sizes)))
        if not self.missing:
            return Need(rounds)
        loads = rounds * (self.load_minutes + STOP_MINUTES)
        if self.is_single:
            return Need(rounds, loads, loads)
        # Under Manual proof, the last step soaks after stable's last replica has lost its traffic.
        soak = policy.steps[-1].soak if policy.proof == "Manual" else 0
        seconds = idles_stable * (self.drains * policy.timeouts.drain + policy.retire_delay + soak)
        return Need(rounds, loads + seconds / 60)

    def to_return(self, reached, *, has_failed):
        """Return the need of stable's return: one drain, stop and load for each replica."""
        if not (self.missing or has_failed):
            return Need(reached)
        minutes = reached * (self.load_minutes + STOP_MINUTES + self.drains * self.policy.timeouts.drain / 60)
        is_blind = self.policy.proof == "Manual"
        return Need(reached, minutes, minutes if self.is_single or is_blind else 0)

    def to_replace(self, evictions):
        minutes = evictions * (self.load_minutes + STOP_MINUTES)
        return Need(evictions, minutes, minutes)
