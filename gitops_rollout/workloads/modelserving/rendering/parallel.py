"""Strategy Parallel: each revision runs as a separate ModelServing.

A step scales the new (candidate) revision's object up and the old (stable) one's down by whole serving
groups, and no partition is written. This works with every Kthena version, because no object ever runs two
revisions.
"""

from collections.abc import Collection
from dataclasses import dataclass

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.workload import WHOLE, Thresholds, WorkloadKey
from gitops_rollout.workloads.autoscalers.counts import observed_counts
from gitops_rollout.workloads.modelserving.rendering.limits import fit_limits
from gitops_rollout.workloads.modelserving.revision.controls import group_count, is_autoscaled, rolls_by_role
from gitops_rollout.workloads.protocol import ParallelObjects
from gitops_rollout.workloads.single_count import SingleCountObjects
from gitops_rollout.workloads.validation.names import revision_object_name
from gitops_rollout.workloads.values import without


@dataclass(frozen=True, slots=True)
class ParallelServings(SingleCountObjects):
    """The `ParallelObjects` implementation for ModelServing.

    It has no `autoscaled_components`: steps split autoscaled groups too, by their observed count.
    """

    def name(self, key: WorkloadKey, digest: str, others: Collection[str], text: Object | None = None) -> str:  # noqa: ARG002
        return revision_object_name(key, digest, lambda name: self.scope(key.namespace, name) not in others)

    def scale_to_zero(self, published: Object) -> Object:
        return fit_limits(SingleCountObjects.scale_to_zero(self, published))


PARALLEL: ParallelObjects = ParallelServings()


def parallel_counts(controls: Object) -> Thresholds:
    """Return the number of groups, which is the unit of capacity whatever the rollout strategy."""
    return {WHOLE: group_count(controls)}


def parallel_floors(controls: Object, floors: Thresholds) -> Thresholds:
    """Return how many groups the user's partition, resolved in `floors`, keeps on stable.

    At least one group may always run the candidate, because it runs next to stable and takes nothing from it.
    """
    if rolls_by_role(controls):
        return {WHOLE: 0}
    return {WHOLE: min(floors.get(WHOLE, 0), max(0, group_count(controls) - 1))}


def without_partition(controls: Object) -> Object:
    """Return the controls without a partition, since each object runs one revision."""
    return without(_for_any_count(controls) if is_autoscaled(controls) else controls, ("floor",))


def _for_any_count(controls: Object) -> Object:
    """Restate the limits of an autoscaled object so that the webhook accepts them at every number of groups.

    The update limits are dropped, since no object is updated in place. During a rollout, the eviction budget
    becomes its share of the observed groups.
    """
    if "rolloutStrategy" not in controls:
        return controls
    strategy = without(mapping(controls["rolloutStrategy"]), ("rollingUpdateConfiguration",))
    eviction, groups = mapping(strategy.get("evictionStrategy")), observed_counts(controls).get(WHOLE)
    if groups and isinstance(budget := eviction.get("minAvailable"), int):
        strategy["evictionStrategy"] = {**eviction, "minAvailable": f"{min(100, 100 * budget // groups)}%"}
    return {**controls, "rolloutStrategy": strategy}


def read_parallel_partition(published: Object, controls: Object) -> Thresholds:
    """Return how many of the desired groups the published candidate leaves to stable."""
    return {WHOLE: max(0, group_count(controls) - PARALLEL.replicas(published)[WHOLE])}
