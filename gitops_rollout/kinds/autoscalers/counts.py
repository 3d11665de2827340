"""Replica counts that were observed in the cluster, from which a parallel rollout sizes its steps.

While such a rollout runs, they are stored in the accepted controls, so that a change of them is handled like
scaling in the source. They are never rendered.
"""

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.kinds.values import without

NEEDS_CLUSTER = (
    "an autoscaled Parallel rollout sizes its steps from the live replica count; add `cluster:` to the "
    "pipeline's settings and write proof: Cluster, or write replicasFrom: Source"
)
_KEY = "observedReplicas"


def observed_counts(controls: Object) -> dict[str, int]:
    """Return the observed replicas of both revisions together, by component."""
    return {name: count for name, count in mapping(controls.get(_KEY)).items() if isinstance(count, int)}


def with_observed_counts(controls: Object, counts: Thresholds) -> Object:
    """Replace the observed counts. Without any, the controls keep no trace of them."""
    return {**controls, _KEY: dict(counts)} if counts else without(controls, (_KEY,))
