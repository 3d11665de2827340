"""Build the ModelServing to publish.

The object combines a revision's recorded spec with the current controls (replicas, strategy and metadata),
the injected revision labels and the partition of the current step.
"""

from gitops_rollout.api.json_values import Json, Object, mapping, with_at
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_name, roles_of
from gitops_rollout.workloads.modelserving.revision.controls import is_autoscaled, rolls_by_role, unit_counts
from gitops_rollout.workloads.modelserving.revision.coordination import coordination_in, with_idle_roles
from gitops_rollout.workloads.modelserving.schema import (
    BOOTSTRAP,
    ROLE_ROLLING_UPDATE,
    SPEC_CONTROLS,
    TEMPLATE_FIELDS,
)
from gitops_rollout.workloads.rendering.injection import Injection
from gitops_rollout.workloads.rendering.metadata import label_template
from gitops_rollout.workloads.values import without


def render_model_serving(
    source_text: Object,
    controls: Object,
    injection: Injection,
    partition: Thresholds | None,
    *,
    caps_partition: bool = False,
) -> Object:
    """Build the object without name, namespace or gitops-rollout annotations. Inputs are not mutated.

    `source_text` is the revision's recorded spec, and roles keep its order. A role that is missing from
    `controls` gets no `replicas`, which matches how Kthena treats roles that exist only in its history.
    """
    spec = mapping(source_text.get("spec"))
    template = mapping(spec.get("template"))
    partitions = _partitions_to_publish(controls, partition)
    partitions = _cap_partitions(partitions, controls) if caps_partition else partitions
    roles: list[Json] = [
        _render_role(role, controls, injection, partitions) for role in roles_of(source_text)
    ]
    overlay = {field: controls[field] for field in SPEC_CONTROLS if field in controls}
    strategy = mapping(controls.get("rolloutStrategy"))
    if (coordination := coordination_in(spec)) is not None:  # the revision's own
        strategy = {**strategy, "type": ROLE_ROLLING_UPDATE, "roleCoordination": coordination}
    if WHOLE in partitions:
        strategy = with_at(strategy, ("rollingUpdateConfiguration", "partition"), partitions[WHOLE])
    if strategy:
        overlay["rolloutStrategy"] = strategy
    return {
        **source_text,
        **({"metadata": controls["metadata"]} if "metadata" in controls else {}),
        "spec": {
            **without(spec, (BOOTSTRAP,)),  # earlier releases recorded it with the revision
            **overlay,
            "template": {**template, **mapping(controls.get("template")), "roles": roles},
        },
    }


def _cap_partitions(partitions: Object, controls: Object) -> Object:
    """Lower each partition to the replica count. A scale-down can leave it above."""
    counts = unit_counts(controls)
    return {
        name: min(number, counts.get(name) or number) if isinstance(number, int) else number
        for name, number in partitions.items()
    }


def _partitions_to_publish(controls: Object, partition: Thresholds | None) -> Object:
    """Return the partition values to write, keyed by role, or by `WHOLE` for the groups.

    `partition` comes from the current step, and is a percentage for autoscaled groups. If it is None, the
    user's own partition is written.
    """
    if partition is not None and is_autoscaled(controls) and WHOLE in partition:
        return {WHOLE: f"{partition[WHOLE]}%"}
    if partition is not None:
        return with_idle_roles(dict(partition), controls, unit_counts(controls))
    floor = controls.get("floor")  # The partition that the user wrote.
    if rolls_by_role(controls):
        return mapping(floor)
    return {} if floor is None else {WHOLE: floor}


def _render_role(role: Object, controls: Object, injection: Injection, partitions: Object) -> Object:
    name = role_name(role)
    rendered = {**role, **mapping(mapping(controls.get("roles")).get(name))}
    if name in partitions:
        rendered["partition"] = partitions[name]
    labels = injection.labels_for(name)
    for field in TEMPLATE_FIELDS:
        if labels and isinstance(rendered.get(field), dict):
            rendered[field] = label_template(mapping(rendered[field]), labels)
    return rendered
