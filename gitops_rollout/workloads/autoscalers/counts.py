"""Replica counts that were observed in the cluster, from which a parallel rollout sizes its steps.

While such a rollout runs, they are stored in the accepted controls, so that a change of them is handled like
scaling in the source. They are never rendered.
"""

from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.workloads.values import without

NEEDS_CLUSTER = (
    "an autoscaled Parallel rollout sizes its steps from the live replica count; add `cluster:` to the "
    "pipeline's settings, without `proof: Manual`, or write the replicas and replicasFrom: Source"
)
_KEY = "observedReplicas"
_OWN_KEY = "observedOwnReplicas"


def observed_counts(controls: Object) -> dict[str, int]:
    """Return the observed replicas of both revisions together, by component."""
    return {name: count for name, count in mapping(controls.get(_KEY)).items() if isinstance(count, int)}


def with_observed_counts(controls: Object, counts: Thresholds) -> Object:
    """Replace the observed counts. Without any, the controls keep no trace of them."""
    return {**controls, _KEY: dict(counts)} if counts else without(controls, (_KEY, _OWN_KEY))


def with_observed_of(controls: Object, other: Object) -> Object:
    """Return the controls with the observed counts of `other`."""
    return {
        **without(controls, (_KEY, _OWN_KEY)),
        **{key: other[key] for key in (_KEY, _OWN_KEY) if key in other},
    }


def with_own_totals(controls: Object, revision: str, counts: Thresholds) -> Object:
    """Record how many of its own replicas a revision has, if they differ in size from the new revision's.

    If stable runs 4 workers with two GPUs each, and the new ones have one, the observed count is 8. Stable's
    own total is 4.
    """
    return {**controls, _OWN_KEY: {revision: dict(counts)}} if counts else without(controls, (_OWN_KEY,))


def with_own_observed_counts(controls: Object, revision: str) -> Object:
    """Return the controls with a revision's own totals in place of the observed counts."""
    own = mapping(mapping(controls.get(_OWN_KEY)).get(revision)) if _OWN_KEY in controls else None
    return {**controls, _KEY: {**mapping(controls.get(_KEY)), **own}} if own else controls
