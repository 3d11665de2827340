"""Remove the values that the API server fills into a Deployment's pod template.

It does so before the controller hashes the template, so writing a default restarts nothing.
"""

from collections.abc import Mapping

from gitops_rollout.api.json_values import Json, Object, mapping, text
from gitops_rollout.semantics.go_types import POD_TEMPLATE, TypeRef, core_types

_FILE_MODE: Object = {"defaultMode": 0o644}
_DEFAULTS: Mapping[str, Object] = {
    "core.PodSpec": {
        "dnsPolicy": "ClusterFirst",
        "restartPolicy": "Always",
        "schedulerName": "default-scheduler",
        "securityContext": {},
        "terminationGracePeriodSeconds": 30,
    },
    "core.Container": {"terminationMessagePath": "/dev/termination-log", "terminationMessagePolicy": "File"},
    "core.ContainerPort": {"protocol": "TCP"},
    "core.Probe": {"timeoutSeconds": 1, "periodSeconds": 10, "successThreshold": 1, "failureThreshold": 3},
    "core.HTTPGetAction": {"path": "/", "scheme": "HTTP"},
    "core.GRPCAction": {"service": ""},
    "core.ObjectFieldSelector": {"apiVersion": "v1"},
    "core.ResourceFieldSelector": {"divisor": "0"},
    "core.FileKeySelector": {"optional": False},
    "core.ConfigMapVolumeSource": _FILE_MODE,
    "core.SecretVolumeSource": _FILE_MODE,
    "core.DownwardAPIVolumeSource": _FILE_MODE,
    "core.ProjectedVolumeSource": _FILE_MODE,
    "core.ServiceAccountTokenProjection": {"expirationSeconds": 3600},
    "core.HostPathVolumeSource": {"type": ""},
    "core.PersistentVolumeClaimSpec": {"volumeMode": "Filesystem"},
    "core.ISCSIVolumeSource": {"iscsiInterface": "default"},
    "core.RBDVolumeSource": {"pool": "rbd", "user": "admin", "keyring": "/etc/ceph/keyring"},
}


def without_pod_defaults(template: Object) -> Object:
    return mapping(_strip(template, POD_TEMPLATE))


def _strip(value: Json, type_: TypeRef) -> Json:
    if isinstance(type_, str):
        return value
    shape, element = type_
    if shape == "*":
        return _strip(value, element)
    if shape == "[]" and isinstance(value, list):
        return [_strip(member, element) for member in value]
    if shape != "struct" or not isinstance(value, dict):
        return value
    fields = core_types()[str(element)]
    stripped = {name: _strip(part, fields.get(name, "raw")) for name, part in value.items()}
    # Empty values go first: a struct that has nothing else may equal its default.
    stripped = {name: part for name, part in stripped.items() if not _is_unset(part, fields.get(name, "raw"))}
    defaults = _list_defaults(str(element), stripped)
    return {name: part for name, part in stripped.items() if name not in defaults or part != defaults[name]}


def _is_unset(value: Json, type_: TypeRef) -> bool:
    return value is None or (type_, value) == ("s", "") or (type_[0], value) == ("[]", [])


def _list_defaults(struct: str, value: Object) -> Object:
    defaults = _DEFAULTS.get(struct, {})
    if struct == "core.Container":
        return {**defaults, "imagePullPolicy": _default_pull_policy(text(value.get("image")))}
    if struct == "core.ImageVolumeSource":
        return {"pullPolicy": _default_pull_policy(text(value.get("reference")))}
    if struct == "core.Volume" and value.keys() == {"name", "emptyDir"}:
        return {"emptyDir": {}}
    return defaults


def _default_pull_policy(image: str) -> str:
    name, _, digest = image.partition("@")
    _, _, tag = name.rpartition("/")[2].partition(":")
    return "Always" if tag == "latest" or not (tag or digest) else "IfNotPresent"
