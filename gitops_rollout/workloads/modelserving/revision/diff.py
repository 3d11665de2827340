"""List the changed values between two specs of a ModelServing, for display.

Values are compared by meaning and shown as the user wrote them. Paths use role and plugin names instead of
list indexes. Changes that reach no pod, such as the worker template of a role without workers, are marked as
inactive.
"""

from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.impact import FieldChange
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.canonical import canonical_bytes, canonicalize
from gitops_rollout.api.semantics.changes import find_changes
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.changes.diff import SpecChanges, diff_by_path, diff_leaves, flatten, merged_keys
from gitops_rollout.workloads.modelserving.revision.canonical_form import (
    applicable_plugins,
    effective_template,
    gets_entry_address,
    owned_variables,
    plugin_form,
    plugins_of,
    role_name,
    roles_by_name,
    roles_of,
    scheduler_of,
    unknown_spec_fields,
    worker_count,
)
from gitops_rollout.workloads.modelserving.revision.coordination import coordination_form, coordination_in
from gitops_rollout.workloads.modelserving.schema import (
    DEFAULT_TARGET,
    METADATA,
    POD_SPEC,
    ROLE_CONTROLS,
    TEMPLATE_FIELDS,
    UNKNOWN,
    type_table,
)
from gitops_rollout.workloads.values import without

PARTITION_PATH = "rolloutStrategy/rollingUpdateConfiguration/partition"

_INACTIVE = "inactive"
_WORKER = "workerTemplate"
_UNKNOWN_FIELD_LEVELS = (("spec", ""), ("template", "template"))
"""The levels outside the roles at which unknown fields can occur, each with its path prefix."""


def diff_model_servings(old: Spec, new: Spec) -> SpecChanges:
    """Compare two specs of one ModelServing. The result is empty if revision and controls are equal."""
    revision, inactive = list(_diff_spec_fields(old.text, new.text)), []
    plugins = list(diff_plugins(old.text, new.text))
    if _plugins_by_role(old.text) == _plugins_by_role(new.text):
        # Each role gets the same plugins as before, so these edits reach no pod.
        inactive += [replace(change, note=_INACTIVE) for change in plugins]
    else:
        revision += plugins
    before, after = roles_by_name(old.text), roles_by_name(new.text)
    for name in merged_keys(before, after):
        if name in before and name in after:
            sides = (old.text, before[name]), (new.text, after[name])
            old_role, new_role = (_with_effective_templates(*side) for side in sides)
            workers = _diff_template(f"{name}/worker", *(role.get(_WORKER) for role in (old_role, new_role)))
            has_workers = worker_count(old_role) > 0 or worker_count(new_role) > 0
            toggles_plugin = (_WORKER in old_role) != (_WORKER in new_role) and any(
                gets_entry_address(*side) for side in sides
            )
            is_active = has_workers or toggles_plugin
            revision += _diff_role(name, old_role, new_role, workers if is_active else [])
            inactive += [] if is_active else [replace(change, note=_INACTIVE) for change in workers]
        else:
            revision.append(FieldChange(name, before.get(name), after.get(name)))
    old_unknown, new_unknown = unknown_spec_fields(old.text), unknown_spec_fields(new.text)
    for level, path in _UNKNOWN_FIELD_LEVELS:
        revision += diff_leaves(mapping(old_unknown.get(level)), mapping(new_unknown.get(level)), path)
    both = before.keys() & after.keys()
    controls = diff_by_path(*(dict(_flatten_controls(side.controls, both)) for side in (old, new)))
    return SpecChanges(tuple(revision), tuple(inactive), tuple(controls))


def _diff_spec_fields(old: Object, new: Object) -> Iterator[FieldChange]:
    if scheduler_of(old) != scheduler_of(new):
        yield FieldChange("schedulerName", at(old, "spec", "schedulerName"), at(new, "spec", "schedulerName"))
    before, after = (coordination_in(side.get("spec")) for side in (old, new))
    if coordination_form(before) != coordination_form(after):
        yield FieldChange("rolloutStrategy/roleCoordination", before, after)


def _with_effective_templates(source: Object, role: Object) -> Object:
    owned = owned_variables(source, role)
    present = (field for field in TEMPLATE_FIELDS if role.get(field) is not None)
    return without(role, TEMPLATE_FIELDS) | {
        field: effective_template(role[field], owned) for field in present
    }


def _diff_role(name: str, old: Object, new: Object, workers: list[FieldChange]) -> list[FieldChange]:
    before, after = worker_count(old), worker_count(new)
    differences = _diff_template(name, old.get("entryTemplate"), new.get("entryTemplate"))
    if before != after:
        differences.append(FieldChange(f"{name}/workerReplicas", before, after))
    differences += workers
    known = ("name", "workerReplicas", *TEMPLATE_FIELDS, *ROLE_CONTROLS)
    return differences + diff_leaves(_unknown_fields(old, known), _unknown_fields(new, known), name)


def _diff_template(path: str, old: Json, new: Json) -> list[FieldChange]:
    if old is None or new is None:
        return [] if old is new else [FieldChange(path, old, new)]
    before, after = mapping(old), mapping(new)
    differences = [
        *find_changes(
            before.get("metadata"), after.get("metadata"), METADATA, type_table(), f"{path}/metadata"
        ),
        *find_changes(before["spec"], after["spec"], POD_SPEC, type_table(), path),
    ]
    known = ("metadata", "spec")
    return differences + diff_leaves(_unknown_fields(before, known), _unknown_fields(after, known), path)


def _unknown_fields(value: Object, known: tuple[str, ...]) -> Json:
    """Return the canonical form of the fields that are not in `known`."""
    return canonicalize(without(value, known), UNKNOWN, type_table()).form


def _plugins_by_role(source_text: Object) -> list[tuple[str, bytes]]:
    """Return each role's name with the canonical form of the plugins that apply to it."""
    plugins = plugins_of(source_text)
    roles = sorted(roles_of(source_text), key=role_name)
    return [(role_name(role), canonical_bytes(list(applicable_plugins(plugins, role)))) for role in roles]


def diff_plugins(old: Object, new: Object) -> Iterator[FieldChange]:
    """Compare the plugins of two texts, including those that apply to no pod."""
    before, after = _plugins_by_name(plugins_of(old)), _plugins_by_name(plugins_of(new))
    for name in merged_keys(before, after):
        yield from diff_leaves(before.get(name), after.get(name), f"plugins[{name}]")
    common = before.keys() & after.keys()
    old_order, new_order = ([name for name in side if name in common] for side in (before, after))
    if old_order != new_order:
        yield FieldChange("plugins", list(old_order), list(new_order), "order only")


def _plugins_by_name(plugins: list[Object]) -> dict[str, Json]:
    """Key the plugins by name, with normalised scopes. A repeated name gets its index appended."""
    by_name: dict[str, Json] = {}
    for index, plugin in enumerate(plugins):
        scope = mapping(plugin.get("scope"))
        names = sorted({text(role) for role in sequence(scope.get("roles"))})
        target = text(scope.get("target")) or DEFAULT_TARGET
        normalized: Object = {
            **scope,
            "roles": list(names),
            "target": None if target == DEFAULT_TARGET else target,
        }
        name = text(plugin.get("name"))
        key = f"{name}#{index}" if name in by_name else name
        by_name[key] = plugin_form(plugin, normalized if names or target != DEFAULT_TARGET else {})
    return by_name


def _flatten_controls(controls: Object, roles: set[str]) -> Iterator[tuple[str, Json]]:
    for key, value in controls.items():
        if key == "roles":
            for role in roles & mapping(value).keys():
                yield from flatten(role, mapping(value)[role])
        elif key == "floor" and isinstance(value, dict):
            yield from ((f"{role}/partition", floor) for role, floor in value.items() if role in roles)
        elif key == "floor":
            yield PARTITION_PATH, value
        elif key == "rolloutStrategy":  # The coordination is compared as part of the revision.
            yield from flatten(key, without(mapping(value), ("roleCoordination",)))
        else:
            yield from flatten(key, value)
