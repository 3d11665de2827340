"""Predict the revision hashes that Kthena computes for a ModelServing.

This follows Kthena's revision-history proposal: 32-bit FNV-1 over a canonical snapshot as Go serializes it.
The hash of the whole object is salted with the collision count; that of a role is unsalted.
"""

from collections.abc import Mapping

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.workloads.modelserving.revision.canonical_form import (
    applicable_plugins,
    effective_template,
    plugins_of,
    role_name,
    roles_of,
    scheduler_of,
    worker_count,
)
from gitops_rollout.workloads.modelserving.schema import (
    DEFAULT_PLUGIN_TYPE,
    DEFAULT_TARGET,
    ENTRY_ADDRESS,
    OWNED_ENV,
    PLUGIN,
    ROLE,
    TEMPLATE_FIELDS,
)
from tests.workloads.kthena_hash.gojson import go_bytes, go_value

_BASIS, _PRIME, _MASK = 0x811C9DC5, 0x01000193, 0xFFFFFFFF
_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"


def revision_hash(data: bytes, collisions: int | None) -> str:
    """Hash a snapshot as Kthena does. `collisions=None` means no salt, which differs from 0."""
    total = _BASIS
    for byte in data + (b"" if collisions is None else str(collisions).encode()):
        total = (total * _PRIME & _MASK) ^ byte
    return "".join(_ALPHABET[ord(digit) % len(_ALPHABET)] for digit in str(total))


def revision(published: Object, collisions: int = 0) -> str:
    """Predict the revision of the whole object. `collisions` is its `status.collisionCount`."""
    return revision_hash(snapshot(published), collisions)


def role_revisions(published: Object) -> Mapping[str, str]:
    """Predict the template hash of each role."""
    return {
        role_name(role): revision_hash(role_snapshot(published, role), None) for role in roles_of(published)
    }


def legacy_role_revision(role: Object) -> str:
    """Predict the role hash that Kthena keeps for histories without scheduler and plugins."""
    return revision_hash(go_bytes(go_value(role, ROLE)), None)


def snapshot(published: Object) -> bytes:
    """Return the bytes that Kthena records for an object, including inactive plugins and templates."""
    scheduler = scheduler_of(published)
    roles: list[Json] = [_role(role, scheduler) for role in sorted(roles_of(published), key=role_name)]
    plugins: list[Json] = [_plugin(plugin, _scope(plugin)) for plugin in plugins_of(published)]
    template: Object = {"roles": roles}
    return go_bytes({"spec": {"schedulerName": scheduler, "plugins": plugins, "template": template}})


def role_snapshot(published: Object, role: Object) -> bytes:
    """Return the bytes that Kthena compares for a role: its templates and the plugins that apply to it."""
    scheduler = scheduler_of(published)
    plugins: list[Json] = [
        _plugin(mapping(plugin), mapping(at(plugin, "scope")))
        for plugin in applicable_plugins(plugins_of(published), role)
    ]
    form = mapping(_role(role, scheduler))
    if worker_count(role) == 0:
        form.pop(TEMPLATE_FIELDS[1], None)
    return go_bytes({"schedulerName": scheduler, "plugins": plugins, "role": form})


def _role(role: Object, scheduler: str) -> Json:
    templates: Object = {
        field: _template(role[field], scheduler) for field in TEMPLATE_FIELDS if role.get(field) is not None
    }
    return go_value({**role, **templates}, ROLE)


def _template(template: Json, scheduler: str) -> Object:
    # These vectors are from a build that overwrote ENTRY_ADDRESS in every pod.
    cleaned = effective_template(template, (*OWNED_ENV, ENTRY_ADDRESS))
    effective = with_at(cleaned, ("spec", "schedulerName"), scheduler)
    metadata = mapping(effective.get("metadata"))
    return {**effective, "metadata": metadata if any(metadata.values()) else None}


def _plugin(plugin: Object, scope: Object) -> Json:
    kind = text(plugin.get("type")) or DEFAULT_PLUGIN_TYPE
    return go_value({**plugin, "type": kind, "scope": scope or None}, PLUGIN)


def _scope(plugin: Object) -> Object:
    written = mapping(plugin.get("scope"))
    roles = sorted({text(role) for role in sequence(written.get("roles"))})
    target = text(written.get("target")) or DEFAULT_TARGET
    if not roles and target == DEFAULT_TARGET:
        return {}
    return {"roles": list(roles), "target": target}
