"""List the changed values between two specs of a DynamoGraphDeployment, for display.

Changes are detected on the canonical form, so a different spelling is not a change. They are shown with the
values that the user wrote, and with paths that use component names instead of list indexes.
"""

from collections.abc import Collection, Iterator

from gitops_rollout.api.impact import FieldChange
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.semantics.changes import find_changes
from gitops_rollout.api.semantics.go_types import POD_TEMPLATE
from gitops_rollout.api.semantics.paths import join_change_path
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.changes.diff import (
    SpecChanges,
    changed_keys,
    diff_by_path,
    diff_leaves,
    flatten,
    merged_keys,
)
from gitops_rollout.workloads.dynamograph.constants import COMPONENT_CONTROLS
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.revision.budgets import BUDGETS
from gitops_rollout.workloads.dynamograph.revision.canonical_form import (
    ignored_fields,
    non_pod_fields,
    projections,
    transfer_policy,
    unknown_graph_fields,
)
from gitops_rollout.workloads.dynamograph.roles import list_roles, normalize_roles
from gitops_rollout.workloads.dynamograph.runtime_version import hashed_override
from gitops_rollout.workloads.dynamograph.schema import GRAPH, PROJECTED, ROLE, type_table
from gitops_rollout.workloads.values import without

INACTIVE = "inactive"
RESTART_ID_PATH = "restart/id"

_GRAPH_WIDE_FIELDS = ("annotations", "labels", "priorityClassName", "backendFramework", "providerOverride")


def diff_graphs(old: Spec, new: Spec) -> SpecChanges:
    """Compare two specs of one graph. The result is empty if revision and controls are equal."""
    old_graph, new_graph = GraphManifest(old.text), GraphManifest(new.text)
    revision: list[FieldChange] = []
    if changed := changed_keys(projections(old.text), projections(new.text)):
        revision += _diff_graph_fields(old_graph, new_graph)
        revision += _diff_components(old_graph, new_graph, changed)
    revision += diff_leaves(dict(non_pod_fields(old.text)), dict(non_pod_fields(new.text)), "")
    both = old_graph.by_name().keys() & new_graph.by_name().keys()
    controls = diff_by_path(
        dict(_flatten_controls(old.controls, both)), dict(_flatten_controls(new.controls, both))
    )
    return SpecChanges(tuple(revision), tuple(_diff_ignored_fields(old_graph, new_graph)), tuple(controls))


def _diff_graph_fields(old: GraphManifest, new: GraphManifest) -> Iterator[FieldChange]:
    """Compare the settings that apply to all components, including annotations that affect pods."""
    yield from find_changes(_graph_wide_fields(old), _graph_wide_fields(new), GRAPH, type_table(), "")
    yield from diff_leaves(old.revisioned_annotations(), new.revisioned_annotations(), "metadata/annotations")
    yield from diff_leaves(unknown_graph_fields(old), unknown_graph_fields(new), "")


def _graph_wide_fields(graph: GraphManifest) -> Json:
    policy = transfer_policy(graph)
    return {
        **{field: graph.spec.get(field) for field in _GRAPH_WIDE_FIELDS},
        "env": graph.spec.get(graph.env_field),
        "topologyConstraint": graph.topology(),
        "experimental": {"kvTransferPolicy": dict(policy)} if policy else None,
    }


def _diff_components(
    old: GraphManifest, new: GraphManifest, changed: Collection[str]
) -> Iterator[FieldChange]:
    """Compare the `changed` components. The others differ at most in spelling."""
    before, after = old.by_name(), new.by_name()
    for name in merged_keys(before, after):
        if name in before and name in after:
            yield from _diff_component(name, before[name], after[name]) if name in changed else ()
        else:
            yield FieldChange(name, _as_written(before.get(name)), _as_written(after.get(name)))


def _as_written(component: Component | None) -> Json:
    return None if component is None else dict(component.as_written)


def _diff_component(name: str, old: Component, new: Component) -> Iterator[FieldChange]:
    """Compare one component in its v1beta1 form. Paths omit the `podTemplate` level."""
    if old.uses_role_templates or new.uses_role_templates:
        yield from _diff_role_templates(name, old, new)
    else:
        yield from find_changes(old.template, new.template, POD_TEMPLATE, type_table(), name)
    yield from _diff_role_settings(name, old, new)
    equivalent = ("runtimeVersionOverride",) if hashed_override(old) == hashed_override(new) else ()
    excluded = ("podTemplate", "roles", *equivalent, *COMPONENT_CONTROLS)
    before, after = (without(side.as_v1beta1, excluded) for side in (old, new))
    yield from find_changes(before, after, PROJECTED, type_table(), name)


def _diff_role_templates(name: str, old: Component, new: Component) -> Iterator[FieldChange]:
    """Compare the pods of each role. A side without role templates has the same template for all roles."""
    if old.uses_role_templates != new.uses_role_templates:
        # Even equal templates give other pods: the operator adds launch flags only to a shared one.
        was, now = (
            "one per role" if side.uses_role_templates else "shared by all roles" for side in (old, new)
        )
        yield FieldChange(f"{name}/podTemplate", was, now)
    for role in sorted({group.role for side in (old, new) for group in side.pod_groups if group.role}):
        before, after = old.template_of(role), new.template_of(role)
        yield from find_changes(before, after, POD_TEMPLATE, type_table(), f"{name}/roles[{role}]")


def _diff_role_settings(name: str, old: Component, new: Component) -> Iterator[FieldChange]:
    """Compare the fields of each role, except for the templates that `_diff_role_templates` compares."""
    before, after = (
        {
            text(role.get("name")): without(
                role, ("name", "podTemplate") if side.uses_role_templates else ("name",)
            )
            for role in list_roles(normalize_roles(side.as_v1beta1))
        }
        for side in (old, new)
    )
    for role in merged_keys(before, after):
        path = f"{name}/roles[{role}]"
        yield from find_changes(before.get(role, {}), after.get(role, {}), ROLE, type_table(), path)


def _diff_ignored_fields(old: GraphManifest, new: GraphManifest) -> Iterator[FieldChange]:
    before, after = old.by_name(), new.by_name()
    for name in sorted(before.keys() & after.keys()):
        if old.is_v1alpha1 and new.is_v1alpha1:
            pair = (dict(ignored_fields(before[name])), dict(ignored_fields(after[name])))
            for change in diff_leaves(*pair, name):
                yield FieldChange(change.path, change.old, change.new, INACTIVE)


def _flatten_budgets(budgets: Object, both: set[str]) -> Iterator[tuple[str, Json]]:
    for name in sorted(both & budgets.keys()):
        yield from flatten(f"{name}/providerOverride/value", at(budgets, name, "value"))


def _flatten_controls(controls: Object, both: set[str]) -> Iterator[tuple[str, Json]]:
    """Yield the controls by display path, skipping components that are not in `both` specs."""
    for key, value in controls.items():
        if key == "components":
            for name in sorted(both & mapping(value).keys()):
                for field, part in mapping(mapping(value)[name]).items():
                    yield join_change_path(name, field), part
        elif key == BUDGETS:
            yield from _flatten_budgets(mapping(value), both)
        elif key == "releaseGroups":
            yield "rollout/releaseGroups", value
        elif key in ("paused", "floor"):
            field = "partition" if key == "floor" else key
            for name in both & mapping(value).keys():
                yield f"rollout/components[{name}]/{field}", at(value, name)
        elif key != "minimums":  # they are shown as changes of the revision
            yield from flatten(key, value)
