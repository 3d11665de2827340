"""Find the ConfigMaps, Secrets, claims and other objects that a pod template refers to.

A pod cannot be re-created without them, so they must stay published while a revision that uses them runs or
may be rolled back to. The search matches field names at any depth, which lets one table serve every workload
kind.
"""

import json
import posixpath
from collections import Counter
from collections.abc import Iterator, Mapping

from gitops_rollout.api.config_maps import ReadableKeys
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.paths import find_fields

_REFERENCE_FIELDS: Mapping[str, tuple[str, tuple[str, ...]]] = {
    "configMap": ("ConfigMap", ("name",)),
    "configMapRef": ("ConfigMap", ("name",)),
    "configMapKeyRef": ("ConfigMap", ("name",)),
    "secret": ("Secret", ("secretName", "name")),
    "secretRef": ("Secret", ("name",)),
    "secretKeyRef": ("Secret", ("name",)),
    "nodePublishSecretRef": ("Secret", ("name",)),
}
"""Fields whose value is a reference object: the referenced kind, and the keys that may hold its name."""
_NAME_FIELDS: Mapping[str, str] = {
    "claimName": "PersistentVolumeClaim",
    "envFromSecret": "Secret",
    "priorityClassName": "PriorityClass",
    "pvcName": "PersistentVolumeClaim",
    "resourceClaimName": "ResourceClaim",
    "resourceClaimTemplateName": "ResourceClaimTemplate",
    "runtimeClassName": "RuntimeClass",
    "secretName": "Secret",
    "secretProviderClass": "SecretProviderClass",
    "serviceAccount": "ServiceAccount",
    "serviceAccountName": "ServiceAccount",
    "storageClass": "StorageClass",
    "storageClassName": "StorageClass",
}
"""Fields whose value is the referenced object's name, and that object's kind."""
_REFERENCE_LISTS: Mapping[str, str] = {"imagePullSecrets": "Secret"}
"""Fields whose value is a list of `{name: ...}`, and the referenced kind."""
_ALL_FIELDS = frozenset({*_REFERENCE_FIELDS, *_NAME_FIELDS, *_REFERENCE_LISTS})


def find_references(value: Json) -> Iterator[tuple[str, str]]:
    """Yield (kind, name) for every reference anywhere in `value`. Duplicates are possible."""
    for field, member in find_fields(value, _ALL_FIELDS):
        if field in _REFERENCE_FIELDS:
            kind, names = _REFERENCE_FIELDS[field]
            yield from ((kind, name) for key in names if (name := text(mapping(member).get(key))))
        if field in _NAME_FIELDS and text(member):
            yield _NAME_FIELDS[field], text(member)
        if field in _REFERENCE_LISTS:
            listed_names = (text(mapping(entry).get("name")) for entry in sequence(member))
            yield from ((_REFERENCE_LISTS[field], name) for name in listed_names if name)


def find_required_secrets(value: Json) -> set[str]:
    """Return the names of the Secrets that `value` names, apart from those that are marked as optional."""
    names = Counter(name for kind, name in find_references(value) if kind == "Secret")
    for field, member in find_fields(value, _ALL_FIELDS):
        if at(member, "optional") is True:
            names -= Counter(name for kind, name in find_references({field: member}) if kind == "Secret")
    return set(names)


_CONFIG_MAP_FIELDS = frozenset(field for field, (kind, _) in _REFERENCE_FIELDS.items() if kind == "ConfigMap")


def find_config_maps(value: Json, namespace: str) -> dict[str, bool]:
    """Map each ConfigMap of `namespace` that `value` names to whether all references to it are optional."""
    optional: dict[str, bool] = {}
    for reference in _config_map_references(value, namespace):
        name = text(reference["name"])
        optional[name] = optional.get(name, True) and reference.get("optional") is True
    return dict(sorted(optional.items()))


def find_readable_keys(value: Json, namespace: str, name: str) -> ReadableKeys:
    """Return the keys of a ConfigMap that the pod templates anywhere in `value` can read."""
    volume_names = {
        id(reference): text(at(volume, "name"))
        for volume in _list_entries(value, "volumes")
        for reference in _config_map_references(volume, namespace)
    }
    readable: set[str] = set()
    for reference in _config_map_references(value, namespace):
        if reference["name"] != name:
            continue
        selectors = sequence(reference.get("items")) or [reference]
        keys = {text(at(selector, "key")) for selector in selectors} - {""}
        if not keys and id(reference) in volume_names:
            keys = _find_mounted_files(value, volume_names[id(reference)])
        if not keys:
            return None
        readable |= keys
    return frozenset(readable)


def _find_mounted_files(value: Json, volume: str) -> set[str]:
    """Return the files of a volume that are mounted by `subPath`; none if any mount shows more."""
    mounts = (mount for mount in _list_entries(value, "volumeMounts") if at(mount, "name") == volume)
    paths = {posixpath.normpath(text(at(mount, "subPath"))) for mount in mounts}
    # The kubelet keeps all keys in the folder `..data`.
    return set() if any(path == "." or path.startswith("..") for path in paths) else paths


def _list_entries(value: Json, field: str) -> Iterator[Json]:
    """Yield the entries of every list named `field`, at any depth."""
    for _, entries in find_fields(value, (field,)):
        yield from sequence(entries)


def rename_config_maps(value: Object, namespace: str, new_names: Mapping[str, str]) -> Object:
    """Return `value` with its references to these ConfigMaps renamed. `value` is not mutated."""
    if not new_names:
        return value
    # Unlike `deepcopy`, a round trip separates the objects that YAML aliases share.
    renamed: Object = json.loads(json.dumps(value))
    for reference in _config_map_references(renamed, namespace):
        reference["name"] = new_names.get(text(reference["name"]), reference["name"])
    return renamed


def _config_map_references(value: Json, namespace: str) -> Iterator[Object]:
    """Yield the reference objects. Only free-form settings, such as a plugin's, can name a namespace."""
    for _, member in find_fields(value, _CONFIG_MAP_FIELDS, nested=False):
        if text(at(member, "name")) and text(at(member, "namespace")) in ("", namespace):
            yield mapping(member)
        else:
            yield from _config_map_references(member, namespace)


PRODUCT_NAMES = {
    "ExternalSecret": ("spec", "target", "name"),
    **dict.fromkeys(
        ("VaultStaticSecret", "VaultDynamicSecret", "VaultPKISecret"), ("spec", "destination", "name")
    ),
}
"""The kinds that can give their Secret another name than their own, with the path of that name."""


def produced_kind(kind: str) -> str:
    """Return the kind that pods end up using: a SealedSecret or an ExternalSecret produces a Secret."""
    return next((produced for produced in ("Secret", "ConfigMap") if kind.endswith(produced)), kind)


def produced_object(manifest: Json) -> tuple[str, str]:
    """Return the (kind, name) by which pods refer to an object."""
    kind, name = text(at(manifest, "kind")), text(at(manifest, "metadata", "name"))
    target = text(at(manifest, *PRODUCT_NAMES[kind])) if kind in PRODUCT_NAMES else ""
    return produced_kind(kind), target or name
