"""Rebuild a revision of a ModelServing from a ControllerRevision that Kthena wrote.

This is used to import the history from before gitops-rollout managed the workload. The result is a source
text: the manifest without replicas and other fields that create no revision.

Older snapshots hold only the roles, as `{"data": [roles]}`, `{"data": {"roles": [...]}}` or a bare list.
Snapshots in format v1 are `{"spec": {schedulerName, plugins, template: {roles}}}`. Anything that a snapshot
lacks is taken from the current spec.
"""

from gitops_rollout.api.json_values import Json, Object, at, mapping
from gitops_rollout.workloads.modelserving.revision.canonical_form import role_name, roles_of
from gitops_rollout.workloads.modelserving.schema import ROLE_CONTROLS
from gitops_rollout.workloads.values import without

_REVISIONED_ROLE_FIELDS = ("name", "entryTemplate", "workerReplicas", "workerTemplate")


def restore_source_text(data: Json, current: Object) -> Object | None:
    """Return the source text for a snapshot, or None if it holds no usable roles."""
    spec = mapping(at(data, "spec")) or mapping(at(data, "data")) or mapping(data)
    roles = _find_roles(data, spec)
    if not roles:
        return None
    # A newer CRD may give a role further fields.
    known = (*_REVISIONED_ROLE_FIELDS, *ROLE_CONTROLS)
    further = {role_name(role): without(role, known) for role in roles_of(current)}
    roles = [{**role, **further.get(role_name(role), {})} for role in map(mapping, roles)]
    current_spec = mapping(current.get("spec"))
    template = {**mapping(current_spec.get("template")), "roles": roles}
    parts: Object = {name: spec[name] for name in ("schedulerName", "plugins") if name in spec}
    return {**current, "spec": {**current_spec, **parts, "template": template}}


def _find_roles(data: Json, spec: Object) -> list[Json]:
    for value in (at(spec, "template", "roles"), spec.get("roles"), at(data, "data"), data):
        if isinstance(value, list):
            return _revisioned_roles(value)
    return []


def _revisioned_roles(roles: list[Json]) -> list[Json]:
    """Reduce each role to its revisioned fields. Return no roles if any is malformed or a name repeats."""
    reduced: list[Json] = []
    for role in roles:
        if (
            not isinstance(role, dict)
            or not isinstance(role.get("entryTemplate"), dict)
            or not role_name(role)
        ):
            return []
        reduced.append({name: role[name] for name in _REVISIONED_ROLE_FIELDS if name in role})
    names = [role_name(mapping(role)) for role in reduced]
    return reduced if len(set(names)) == len(names) else []
