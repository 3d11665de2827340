"""The keys of a Secret or a ConfigMap without which a pod of an old revision could not start again."""

import json
from collections.abc import Collection, Iterator, Mapping

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.semantics.environment_variables import VARIABLE
from gitops_rollout.api.semantics.paths import find_fields
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.planner.state.kept_fields import Keeping
from gitops_rollout.source.passthrough.edits.pods import Need, Transition
from gitops_rollout.source.passthrough.sops_secrets import (
    list_entries,
    list_successors,
    may_be_same,
    read_name,
)
from gitops_rollout.workloads.changes.references import find_references, produced_object

KEY_PATHS: Mapping[str, tuple[tuple[str, ...], ...]] = {
    "ConfigMap": (("data",), ("binaryData",)),
    "Secret": (("data",), ("stringData",)),
    "SealedSecret": (("spec", "encryptedData"),),
    "ExternalSecret": (("spec", "data"),),
}
_REFERENCE_FIELDS = {
    "ConfigMap": ("configMapKeyRef", "configMapRef", "configMap"),
    "Secret": ("secretKeyRef", "secretRef", "secret"),
}
_ALL_KEYS = "*"
ENTRY_NAMES = "secretTemplates"
"""The kept field that lists Secrets which an edit of a SopsSecret may have renamed."""


def find_key_needs(
    transition: Transition, before: Object, after: Object, kept: Collection[Json]
) -> Iterator[Need]:
    """A key that the new revision names too has been revoked, and is not kept."""
    kind, name = produced_object(after)
    old = set(_list_named_keys(transition.old.spec, kind, name))
    new = set(_list_named_keys(transition.new.spec, kind, name))
    if _ALL_KEYS in old:
        old.update(_list_renamed_keys(before, after, kept))
    if keys := list_removed_keys(before, after) & (old - new):
        yield Need("data", Keeping.KEYS if _can_copy(before, after) else Keeping.ENCRYPTED, [*sorted(keys)])


def find_sops_secret_needs(transition: Transition, before: Object, after: Object) -> Iterator[Need]:
    """Judge the entries of a SopsSecret that may remain. `former_products` keeps those that are gone.

    A new ciphertext of a name counts as a rename only if the new revision stops using a Secret that it may
    stand for. So a rotation alone is never held.
    """
    old = {name for kind, name in find_references(transition.old.spec) if kind == "Secret"}
    new = {name for kind, name in find_references(transition.new.spec) if kind == "Secret"}
    names: set[str] = set()
    keys: set[str] = set()
    for entry in list_entries(before):
        successors = list_successors(entry, before, after)
        for name in old if successors else ():
            if not may_be_same(name, read_name(entry)):
                continue
            if name not in new and all(
                other.get("name") not in (name, entry["name"]) for other in successors
            ):
                names.add(name)
            for need in find_key_needs(
                transition, _as_secret(name, [entry]), _as_secret(name, successors), ()
            ):
                keys.update(map(text, sequence(need.value)))
    if names:
        yield Need(ENTRY_NAMES, Keeping.ENCRYPTED, [*sorted(names)])
    elif keys:
        yield Need("data", Keeping.ENCRYPTED, [*sorted(keys)])


def _as_secret(name: str, entries: list[Object]) -> Object:
    data: Object = {}
    for entry in entries:
        data = {**data, **mapping(entry.get("data")), **mapping(entry.get("stringData"))}
    return {"kind": "Secret", "metadata": {"name": name}, "data": data}


def _list_renamed_keys(before: Object, after: Object, kept: Collection[Json]) -> Iterator[str]:
    """Yield the keys that have a successor. In a Secret it must have their value, or they are revoked."""
    old = _read_values(before)
    new = _read_values(after)
    for key, value in old.items():
        # Once a key is kept, its successor is published too, and no longer looks new.
        successors = [new[name] for name in new if name not in old or key in kept]
        if value in successors or (successors and after.get("kind") == "ConfigMap"):
            yield key


def _can_copy(before: Object, after: Object) -> bool:
    """An old entry would break the whole Secret if its template's input or its store is gone."""
    if any(is_encrypted(value) or _template_of(value).get("data") for value in (before, after)):
        return False
    return at(before, "spec", "secretStoreRef", "name") == at(after, "spec", "secretStoreRef", "name")


def list_removed_keys(before: Object, after: Object) -> set[str]:
    return _read_values(before).keys() - _read_values(after).keys()


def _read_values(value: Object) -> Object:
    """Return each key that pods can read, with its value or the origin of that."""
    kind = text(value.get("kind"))
    template = _template_of(value)
    templated = mapping(template.get("data"))
    if templated and kind == "ExternalSecret" and template.get("mergePolicy") != "Merge":
        return templated
    entries = (entry for path in KEY_PATHS.get(kind, ()) for entry in _index(at(value, *path)).items())
    return {key: at(entry, "remoteRef") or entry for key, entry in entries} | templated


def _template_of(value: Object) -> Object:
    return mapping(at(value, "spec", "target", "template") or at(value, "spec", "template"))


def with_published_keys(written: Object, published: Object, keys: Collection[Json]) -> Object:
    wanted = list_removed_keys(published, written).intersection(keys)
    for path in KEY_PATHS[text(written.get("kind"))]:
        old = at(published, *path)
        if kept := {key: value for key, value in _index(old).items() if key in wanted}:
            entries = _index(at(written, *path)) | kept
            written = with_at(written, path, [*entries.values()] if isinstance(old, list) else entries)
    return written


def _index(entries: Json) -> Object:
    return mapping(entries) or {text(at(entry, "secretKey")): entry for entry in sequence(entries)}


def _list_named_keys(spec: Object, kind: str, name: str) -> Iterator[str]:
    for field, reference in find_fields(spec, _REFERENCE_FIELDS[kind]):
        if name in (at(reference, "name"), at(reference, "secretName")):
            for entry in (reference, *sequence(at(reference, "items"))):
                yield text(at(entry, "key"))
            if not at(reference, "key") and not at(reference, "items"):
                yield _ALL_KEYS
            if field in ("configMapRef", "secretRef"):
                yield from VARIABLE.findall(json.dumps(spec))
