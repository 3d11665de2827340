"""Measure the serving capacity of the live cluster over simulated time.

A replica serves if it is ready and its revision gets traffic without the canary header. The capacity is the
serving share of the scarcest component, and at most the share of the traffic that finds pods.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from fractions import Fraction
from math import ceil

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.preview.simulate.controllers.protocol import DeathCause
from gitops_rollout.preview.simulate.invariants.excuses import Excuse
from gitops_rollout.preview.simulate.snapshots import WorldSnapshot


@dataclass(frozen=True, slots=True, kw_only=True)
class CapacityMeter:
    capacity: Fraction = Fraction(1)
    lowest: Fraction = Fraction(1)
    sizes: Mapping[str, int] = field(default_factory=dict)
    """The desired replicas by component. A scale-up counts as far as its replicas have served."""
    outage: timedelta = timedelta()
    reduced: timedelta = timedelta()
    """The time in which something served, but less than the workload's size."""
    model_loads: int = 0
    dropped_at: datetime | None = None
    """When the capacity last fell."""
    is_drop_forced: bool = False
    """Whether a fault or the removal of a failing revision has lowered it since it was last whole."""
    idle: timedelta = timedelta()
    """How long the present shortfall has lasted with no pod loading or stopping, and without an excuse."""
    excused: Mapping[Excuse, timedelta] = field(default_factory=dict)
    """The same time with an excuse, over the whole run."""
    spent: Mapping[Excuse, timedelta] = field(default_factory=dict)
    """The part of `excused` since the capacity was last whole, or a pod loaded or stopped."""

    def after_step(
        self, before: WorldSnapshot, after: WorldSnapshot, *, wanted: Fraction = Fraction(1)
    ) -> CapacityMeter:
        """`wanted` is below 1 while a scale-down waits for a drain. Those replicas are not missing."""
        meter = self
        if self.capacity < 1 and after.actor != "clock":
            elapsed = max(after.now - before.now, timedelta())
            if self.capacity:
                meter = replace(self, reduced=self.reduced + elapsed)
            else:
                meter = replace(self, outage=self.outage + elapsed)
        serving = _count_serving(after)
        sizes = {
            name: min(ceil(desired * wanted), max(self.sizes.get(name, 0), int(serving[name])))
            for name, desired in _desired_replicas(after).items()
        }
        shares = [Fraction(serving[name], size) for name, size in sizes.items() if size]
        lost = sum(share for name, share in after.traffic_split.plain.items() if not after.can_serve(name))
        capacity = min(Fraction(1) - lost, *shares) if shares else Fraction(1)
        has_died = any(death.cause is DeathCause.DIED for death in after.deaths)
        if capacity < self.capacity:
            is_forced = has_died or bool(after.recovering_templates) or is_removing_failure(after)
            meter = replace(
                meter,
                lowest=min(self.lowest, capacity),
                dropped_at=after.now,
                is_drop_forced=self.is_drop_forced or is_forced,
            )
        if capacity != self.capacity or sizes != self.sizes:
            is_forced = meter.is_drop_forced and capacity < 1
            meter = replace(meter, capacity=capacity, sizes=sizes, idle=timedelta(), is_drop_forced=is_forced)
        return replace(meter, idle=timedelta()) if _reverses_drain(before, after) else meter


def _reverses_drain(before: WorldSnapshot, after: WorldSnapshot) -> bool:
    """Return whether an abandoned candidate returns all traffic, so that its drain follows stable's."""
    state = after.state
    if state is None or not state.phase.abandons_candidate:
        return False
    return ([*before.traffic_split.plain], [*after.traffic_split.plain]) == (
        [state.candidate],
        [state.stable],
    )


def is_removing_failure(snapshot: WorldSnapshot) -> bool:
    """Return whether the candidate is being removed because it failed, or because a user said so."""
    state = snapshot.state
    if state is None or not state.phase.abandons_candidate:
        return False
    is_rejected = state.rejected is not None and state.rejected.revision == state.candidate
    return is_rejected or not (snapshot.ledger.superseded or state.postponed)


def _count_serving(snapshot: WorldSnapshot) -> Mapping[str, Fraction]:
    pods = [pod for pod in snapshot.pods if pod.ready]
    if snapshot.programmed_route is not None:
        routed = set(filter(snapshot.can_serve, snapshot.traffic_split.plain))
        pods = [pod for pod in pods if not routed.isdisjoint(snapshot.revisions_served_by(pod))]
    serving = snapshot.weigh(pods)
    state = snapshot.state
    if state is not None and state.candidate and state.accepted.parsed_policy.capacity.forbids_surge:
        for name, count in serving.items():
            # If neither size divides the other, some GPUs are too few for a replica until the rollout ends.
            weight = snapshot.replica_weight(state.stable, name)
            if 1 not in (weight.numerator, weight.denominator):
                serving[name] = Fraction(ceil(count))
    return serving


def _desired_replicas(snapshot: WorldSnapshot) -> Mapping[str, int]:
    """Return the replicas of the components that both revisions have."""
    state = snapshot.state
    if state is None:
        return {}
    known = snapshot.components_by_revision
    names = known.get(state.stable, frozenset())
    names = names & known.get(state.candidate or "", names)
    if snapshot.kind.parallel is None:
        return {name: snapshot.desired_replicas.get(name, 0) for name in names}
    counts = snapshot.needed_replicas
    return {name: counts.get(name, counts.get(WHOLE, 0)) for name in names}
