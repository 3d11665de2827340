"""Measure the serving capacity of the live cluster over simulated time.

A replica serves if it is ready and its revision gets traffic without the canary header. The capacity is the
serving share of the scarcest component, and at most the share of the traffic that finds pods.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import timedelta
from fractions import Fraction
from math import ceil

from gitops_rollout.api.workload import WHOLE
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
        return replace(meter, capacity=capacity, lowest=min(self.lowest, capacity), sizes=sizes)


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
