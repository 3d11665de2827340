"""The keys of a Secret or a ConfigMap without which a pod of an old revision could not start again."""

from collections.abc import Collection, Iterator, Mapping

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.kinds.revision.references import produced_object
from gitops_rollout.passthrough._edits.pods import Need, Transition
from gitops_rollout.rollout.state._kept_fields import Keeping
from gitops_rollout.semantics.paths import find_fields
from gitops_rollout.semantics.sops import is_encrypted

KEY_PATHS: Mapping[str, tuple[tuple[str, ...], ...]] = {
    "ConfigMap": (("data",), ("binaryData",)),
    "Secret": (("data",), ("stringData",)),
    "SealedSecret": (("spec", "encryptedData"),),
    "ExternalSecret": (("spec", "data"),),
}
_REFERENCE_FIELDS = {"ConfigMap": ("configMapKeyRef", "configMap"), "Secret": ("secretKeyRef", "secret")}


def find_key_needs(transition: Transition, before: Object, after: Object) -> Iterator[Need]:
    """A key that the new revision names too has been revoked, and is not kept."""
    kind, name = produced_object(after)
    old = set(_list_named_keys(transition.old.spec, kind, name))
    new = set(_list_named_keys(transition.new.spec, kind, name))
    if keys := list_removed_keys(before, after) & (old - new):
        is_sealed = is_encrypted(before) or is_encrypted(after)
        yield Need("data", Keeping.ENCRYPTED if is_sealed else Keeping.KEYS, [*sorted(keys)])


def list_removed_keys(before: Object, after: Object) -> set[str]:
    paths = KEY_PATHS.get(text(after.get("kind")), ())
    remaining = {key for path in paths for key in _index(at(after, *path))}
    return {key for path in paths for key in _index(at(before, *path))} - remaining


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
    for _, reference in find_fields(spec, _REFERENCE_FIELDS[kind]):
        if name in (at(reference, "name"), at(reference, "secretName")):
            for entry in (reference, *sequence(at(reference, "items"))):
                yield text(at(entry, "key"))
