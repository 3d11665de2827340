"""The Go type of each Kubernetes field, which decides whether two spellings are the same value.

A `TypeRef` is a scalar code or a pair. The scalars are "s" string, "b" bool, "i32" and "i64" integer, "q"
quantity, "ios" int-or-string, "t" time and "raw" any JSON. The pairs are ["*", T] pointer, ["[]", T] list,
["map", T] map with string keys, and ["struct", name]. A `Table` maps each struct name to the types of its
fields. The core/v1 table is that of Kubernetes 1.36, plus the fields that later releases added.
"""

import json
from collections.abc import Mapping, Sequence
from functools import cache
from importlib.resources import files
from types import MappingProxyType

type TypeRef = str | Sequence[TypeRef]
type Table = Mapping[str, Mapping[str, TypeRef]]

POD_TEMPLATE: TypeRef = ("struct", "core.PodTemplateSpec")

_USER: TypeRef = ["*", "i64"]
ADDED_FIELDS: Mapping[str, Table] = {
    "1.37": {
        "core.ClusterTrustBundleProjection": {"user": _USER},
        "core.ConfigMapVolumeSource": {"defaultUser": _USER},
        "core.DownwardAPIVolumeFile": {"user": _USER},
        "core.DownwardAPIVolumeSource": {"defaultUser": _USER},
        "core.EmptyDirVolumeSource": {"mode": ["*", "i32"]},
        "core.EvictionResponder": {"name": "s", "priority": ["*", "i32"]},
        "core.GRPCAction": {"mode": ["*", "s"]},
        "core.HTTPGetAction": {"protocol": ["*", "s"]},
        "core.KeyToPath": {"user": _USER},
        "core.PodCertificateProjection": {"user": _USER},
        "core.PodSpec": {"evictionResponders": ["[]", ["struct", "core.EvictionResponder"]]},
        "core.ProjectedVolumeSource": {"defaultUser": _USER},
        "core.SecretVolumeSource": {"defaultUser": _USER},
        "core.ServiceAccountTokenProjection": {"user": _USER},
        "core.VolumeMount": {"bindMountOptions": ["[]", "s"]},
    },
    "1.38": {
        "core.CgroupOptions": {"mountMode": ["*", "s"]},
        "core.Container": {"hostCgroupNamespace": ["*", "b"]},
        "core.EphemeralContainer": {"hostCgroupNamespace": ["*", "b"]},
        "core.EphemeralContainerCommon": {"hostCgroupNamespace": ["*", "b"]},
        "core.PodSpec": {"podNetwork": ["*", "s"]},
        "core.SeccompProfile": {"oci": ["*", ["struct", "core.SecurityProfileOCI"]]},
        "core.SecurityContext": {"cgroupOptions": ["*", ["struct", "core.CgroupOptions"]]},
        "core.SecurityProfileOCI": {
            "ref": "s",
            "baseProfile": ["*", ["struct", "core.SecurityProfileOCIBase"]],
        },
        "core.SecurityProfileOCIBase": {"type": "s", "localhostProfile": ["*", "s"]},
    },
}
"""The fields that each release of Kubernetes added to pod templates, read in `k8s.io/api`."""


@cache
def core_types() -> Table:
    """Return the table of the structs in a pod template, named `core.…` and `meta.…`."""
    raw = files(__package__).joinpath("core-1.36.json").read_text(encoding="utf-8")
    types = json.loads(raw)
    for added in ADDED_FIELDS.values():
        types |= {struct: {**types.get(struct, {}), **fields} for struct, fields in added.items()}
    return MappingProxyType(types)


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
