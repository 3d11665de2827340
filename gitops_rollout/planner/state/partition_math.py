"""Convert the steps of a policy into partitions, and compare partitions.

A partition maps each component to the number below which its replicas stay on stable, as in a StatefulSet. A
rollout starts with the partition at the replica count and lowers it to 0. For a ModelServing the number is an
ordinal (a replica's index): every ordinal below it is protected, whether that replica exists or not. All
arithmetic uses integers.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from gitops_rollout.api.policy.policy import Step
from gitops_rollout.api.workload import Thresholds


@dataclass(frozen=True, slots=True)
class ReplicaBounds:
    """The replica counts of the components that a rollout updates, and the limits on their partitions."""

    counts: Thresholds
    """The desired replicas of each component."""
    floors: Thresholds
    """The partitions written in the source. A rollout never goes below them."""
    kept_for_traffic: Thresholds = field(default_factory=dict)
    """Replicas that stable keeps while it still gets traffic: one of each component that serves requests."""
    paused: Thresholds = field(default_factory=dict)
    """The partitions of paused components, which must not fall."""
    needs_all_components: bool = False
    """Whether a request needs every component, so that stable keeps one of each until the last step."""
    min_candidate: Thresholds = field(default_factory=dict)
    """The fewest replicas that the cluster accepts in the candidate's own object, apart from none."""
    stable_counts: Thresholds = field(default_factory=dict)
    """Stable's full size, where it frees the candidate's room in replicas of another size."""

    @property
    def is_scaled_to_zero(self) -> bool:
        """Return whether the workload is scaled to zero. Nothing can be proven then, so the rollout waits."""
        return bool(self.counts) and not any(self.counts.values())

    def clamp(self, partition: Thresholds) -> Thresholds:
        """Raise a partition to the lowest values that a step may reach."""
        lowest_allowed = self.lowest_allowed
        # Only the last step has an all-zero partition.
        least = 1 if self.needs_all_components and any(partition.values()) else 0
        return self.round_up_candidate(
            {
                name: max(number, lowest_allowed.get(name, 0), min(least, self.counts.get(name, 0)))
                for name, number in partition.items()
            }
        )

    def round_up_candidate(self, partition: Thresholds) -> Thresholds:
        """Lower a partition that would give the candidate some replicas, but fewer than `min_candidate`.

        It also gets all the replicas that fit where stable has to stop a larger one.
        """
        rounded = dict(partition)
        for name in self.min_candidate.keys() & self.counts.keys() & partition.keys():
            if partition[name] < self.counts[name]:
                rounded[name] = max(0, min(partition[name], self.counts[name] - self.min_candidate[name]))
        for name in self.stable_counts.keys() & self.counts.keys() & partition.keys():
            stable, count = self.stable_counts[name], self.counts[name]
            if kept := rounded[name] * stable // count:
                rounded[name] = min(rounded[name], max(-(-kept * count // stable), self.floors.get(name, 0)))
        return rounded

    @property
    def lowest_allowed(self) -> Thresholds:
        """Return the lowest allowed partition: the maximum of `floors`, `kept_for_traffic` and `paused`."""
        highest: dict[str, int] = {}
        for limits in (self.floors, self.kept_for_traffic, self.paused):
            highest |= {name: max(number, highest.get(name, 0)) for name, number in limits.items()}
        return highest

    def initial_partition(self) -> Thresholds:
        """Return the partition at which every replica is on stable."""
        return dict(self.counts)


@dataclass(frozen=True, slots=True)
class Stage:
    """A step and the partition that it allows, before `ReplicaBounds.clamp` is applied."""

    step: Step
    partition: Thresholds


def build_stages(steps: Sequence[Step], counts: Thresholds) -> tuple[Stage, ...]:
    """Compute the partition of every step that changes replicas or traffic.

    Partitions fall from stage to stage and end at 0. Consecutive steps with the same partition and traffic
    collapse into the last of them. That includes a workload scaled to zero, where all partitions are equal.
    """
    stages: list[Stage] = []
    before: Thresholds = dict(counts)
    for step in steps:
        # min(): a step of "2 replicas" after one of "50%" must not move replicas back when there are 10.
        reached = {
            name: min(before[name], count - step.replicas.count_out_of(count))
            for name, count in counts.items()
        }
        traffic_differs = bool(stages) and step.traffic != stages[-1].step.traffic
        if stages and reached == stages[-1].partition and not traffic_differs:
            stages[-1] = Stage(step, reached)
        elif is_lower(reached, before) or traffic_differs or not any(counts.values()):
            stages.append(Stage(step, reached))
        before = reached
    return tuple(stages)


def is_lower(new: Thresholds, old: Thresholds) -> bool:
    """Return whether `new` is below `old` for any component, so that replicas would be updated."""
    return any(number < old.get(name, number) for name, number in new.items())


def lowest_partition(*partitions: Thresholds | None) -> Thresholds:
    """Return the minimum of the given partitions for each component."""
    minimum: dict[str, int] = {}
    for partition in partitions:
        for name, number in (partition or {}).items():
            minimum[name] = min(number, minimum.get(name, number))
    return minimum


def partition_after_scaling(partition: Thresholds, before: Thresholds, after: Thresholds) -> Thresholds:
    """Adjust a partition to new replica counts while the last step is not yet approved.

    Scaling up raises the partition to the new count, so that the new ordinals start on stable: a partition of
    2 becomes 8 when the user scales from 4 to 8 replicas. Scaling down leaves it unchanged.
    """
    return {
        name: after[name] if name in after and after[name] > before.get(name, after[name]) else number
        for name, number in partition.items()
    }


def partition_after_raised_floor(partition: Thresholds, before: Thresholds, after: Thresholds) -> Thresholds:
    """Raise a partition where the source raised its floor from `before` to `after`.

    An unchanged floor raises nothing. It only limits progress towards the candidate, and the published
    partition may already be below it.
    """
    return {
        name: max(number, after[name]) if after.get(name, 0) > before.get(name, 0) else number
        for name, number in partition.items()
    }


def is_at_or_below(partition: Thresholds, limit: Mapping[str, int]) -> bool:
    """Return whether the partition is at or below `limit` for every component."""
    return all(number <= limit.get(name, number) for name, number in partition.items())
