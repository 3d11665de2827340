"""Convert observed replicas to the unit in which a rollout counts.

An observation counts by component, and never has the key `WHOLE`. `Kind.counts` has only that key if the
workload rolls out in whole groups. Look up one in the other only through this module.
"""

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.planner.state.facts import Observation
from gitops_rollout.workloads.own_counts import revision_controls
from gitops_rollout.workloads.protocol import Kind


def ready_units(kind: Kind, controls: Object, observation: Observation, revision: str) -> Thresholds:
    """Count a revision's serving replicas with the keys of `kind.counts`; empty if they are unknown."""
    ready = observation.request_replicas(revision)
    if not ready or WHOLE not in kind.counts(controls):
        return ready
    instances = ready_instances(kind, controls, observation, revision)
    per_group = kind.git_owned_counts(revision_controls(kind, controls, revision))
    groups = (count // per_group.get(role, 1) for role, count in instances.items() if per_group.get(role, 1))
    # Observed groups serve as a whole, so a role that has none is one that the revision does not run.
    pick = min if _observes_instances(kind, controls) else max
    return {WHOLE: pick(groups, default=0)}


def ready_instances(kind: Kind, controls: Object, observation: Observation, revision: str) -> dict[str, int]:
    """Count a revision's serving instances by component. A group can hold several instances of a role."""
    ready = observation.serving_replicas.get(revision, {})
    counts_groups = WHOLE in kind.counts(controls) and not _observes_instances(kind, controls)
    per_group = kind.git_owned_counts(revision_controls(kind, controls, revision)) if counts_groups else {}
    return {name: count * per_group.get(name, 1) for name, count in ready.items()}


def _observes_instances(kind: Kind, controls: Object) -> bool:
    """Return whether the object's own update strategy makes each instance of a role a replica."""
    return kind.under(None).by_component(controls)
