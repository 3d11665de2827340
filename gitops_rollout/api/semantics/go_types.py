"""The Go type of each Kubernetes field, which decides whether two spellings are the same value.

A `TypeRef` is a scalar code or a pair. The scalars are "s" string, "b" bool, "i32" and "i64" integer, "q"
quantity, "ios" int-or-string, "t" time and "raw" any JSON. The pairs are ["*", T] pointer, ["[]", T] list,
["map", T] map with string keys, and ["struct", name]. A `Table` maps each struct name to the types of its
fields. The core/v1 table is that of Kubernetes 1.36.
"""

import json
from collections.abc import Mapping, Sequence
from functools import cache
from importlib.resources import files
from types import MappingProxyType

type TypeRef = str | Sequence[TypeRef]
type Table = Mapping[str, Mapping[str, TypeRef]]

POD_TEMPLATE: TypeRef = ("struct", "core.PodTemplateSpec")


@cache
def core_types() -> Table:
    """Return the table of the structs in a pod template, named `core.…` and `meta.…`."""
    raw = files(__package__).joinpath("core-1.36.json").read_text(encoding="utf-8")
    return MappingProxyType(json.loads(raw))


def quantity_fields(types: Table) -> frozenset[str]:
    """Return the names of the fields that are quantities, or maps of quantities."""
    fields = (item for struct in types.values() for item in struct.items())
    return frozenset(name for name, type_ in fields if type_ in _QUANTITY_TYPES)


_QUANTITY_TYPES: Sequence[TypeRef] = ("q", ["map", "q"], ["*", "q"])
CRD_DEFAULTED_FIELDS: Mapping[str, tuple[str, ...]] = {
    "core.ContainerPort": ("protocol",),
    "core.ISCSIVolumeSource": ("iscsiInterface",),
    "core.RBDVolumeSource": ("keyring", "pool", "user"),
    "core.ScaleIOVolumeSource": ("fsType", "storageMode"),
}
"""Fields for which a CRD has a default, so that an empty value differs from an absent one."""


def with_core_types(own: Table) -> Table:
    """Combine a kind's own structs with the core structs, as they behave inside a CRD.

    Raises ValueError if both define the same name.
    """
    duplicates = core_types().keys() & own.keys()
    if duplicates:
        raise ValueError(f"structs that core has already: {sorted(duplicates)}")
    defaulted = {
        struct: {**core_types()[struct], **{name: ("*", core_types()[struct][name]) for name in names}}
        for struct, names in CRD_DEFAULTED_FIELDS.items()
    }
    return MappingProxyType({**core_types(), **defaulted, **own})
