"""Normalise a pass-through object (any manifest but a workload), so that two spellings of it are equal
values.

There is no schema for arbitrary kinds, so only safe rules apply. An empty mapping can have a meaning
(`emptyDir: {}`, `podSelector: {}`) and is dropped only under known field names.
"""

from base64 import b64encode
from contextlib import suppress

from gitops_rollout.api.json_values import Json, Object, mapping, sequence
from gitops_rollout.api.semantics.quantity import quantity_to_decimal
from gitops_rollout.workloads.values import without

_SET_BY_SERVER = ("creationTimestamp", "generation", "managedFields", "resourceVersion", "uid")
_EMPTY_IS_ABSENT = frozenset(
    {"annotations", "binaryData", "data", "labels", "limits", "metadata", "requests", "resources"}
)
_QUANTITY_MAPS = frozenset({"capacity", "hard", "limits", "requests"})
_SERVICE_DEFAULTS: Object = {"type": "ClusterIP", "sessionAffinity": "None"}


def normalize(manifest: Object) -> Object:
    """Drop the status, server-set metadata, empty values and Service defaults.

    The namespace is dropped too, because it is part of the object's key whether or not the manifest sets it.
    """
    metadata = without(mapping(manifest.get("metadata")), ("namespace", *_SET_BY_SERVER))
    result = mapping(_without_empty({**without(manifest, ("status",)), "metadata": metadata}))
    kind = result.get("apiVersion"), result.get("kind")
    if kind == ("v1", "Secret"):
        return _secret(result)
    if kind == ("v1", "Service"):
        return {**result, "spec": _service_spec(mapping(result.get("spec")))}
    return result


def normalize_quantities(value: Json, field: str = "") -> Json:
    """Replace the quantities in a value stored under `field` by their amounts: `1Gi` equals `1024Mi`."""
    if isinstance(value, list):
        return [normalize_quantities(element) for element in value]
    if not isinstance(value, dict):
        return value
    return {
        key: _amount(member)
        if field in _QUANTITY_MAPS or key == "sizeLimit"
        else normalize_quantities(member, key)
        for key, member in value.items()
    }


def _amount(value: Json) -> Json:
    if isinstance(value, str | int | float):
        with suppress(ValueError):
            return quantity_to_decimal(value)
    return value


def _without_empty(value: Json) -> Json:
    if isinstance(value, list):
        return [_without_empty(element) for element in value]
    if not isinstance(value, dict):
        return value
    members = {key: _without_empty(member) for key, member in value.items()}
    return {
        key: member
        for key, member in members.items()
        if member not in (None, []) and (member != {} or key not in _EMPTY_IS_ABSENT)
    }


def _secret(value: Object) -> Object:
    """Merge `stringData` into `data`, as the API server does."""
    data = dict(mapping(value.get("data")))
    for key, entry in mapping(value.get("stringData")).items():
        data[key] = b64encode(str(entry).encode(errors="replace")).decode()
    return {"type": "Opaque", **without(value, ("stringData",)), "data": data}


def _service_spec(spec: Object) -> Object:
    ports: list[Json] = [
        _without_defaults(port, {"protocol": "TCP", "targetPort": port.get("port")})
        for port in map(mapping, sequence(spec.get("ports")))
    ]
    return {**_without_defaults(spec, _SERVICE_DEFAULTS), **({"ports": ports} if ports else {})}


def _without_defaults(value: Object, defaults: Object) -> Object:
    return {key: member for key, member in value.items() if member != defaults.get(key)}
