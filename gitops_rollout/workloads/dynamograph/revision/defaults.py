"""The defaults that the CRD or Dynamo's operator applies to a component of a DynamoGraphDeployment.

They are filled in before components are compared, so that writing out a default is not a change.
"""

from gitops_rollout.api.json_values import Json, Object, at, mapping, with_at
from gitops_rollout.workloads.dynamograph.constants import (
    DEFAULT_DEVICE_CLASS,
    DEFAULT_NODES,
    DEFAULT_SHARED_MEMORY,
    INTRA_POD,
    MAIN_CONTAINER,
)
from gitops_rollout.workloads.dynamograph.roles import has_role_templates, normalize_roles
from gitops_rollout.workloads.values import without_nulls

_FEATURE_DEFAULTS: dict[str, Object] = {
    "gpuMemoryService": {"mode": INTRA_POD, "deviceClassName": DEFAULT_DEVICE_CLASS},
    "failover": {"mode": INTRA_POD, "numShadows": 1},
    "checkpoint": {
        "startupPolicy": "Immediate",
        "deletionPolicy": "Delete",
        "targetContainerName": MAIN_CONTAINER,
    },
}
_CHECKPOINT_IDENTITY_DEFAULTS: Object = {"tensorParallelSize": 1, "pipelineParallelSize": 1}


def with_defaults(component: Object) -> Object:
    """Return a copy of a v1beta1 component with its defaults filled in.

    A component without containers gets one named `main`. Experimental features that are null are dropped, and
    so are the defaults of roles.
    """
    filled = dict(normalize_roles(component))
    if component.get("podTemplate") is not None or not has_role_templates(component):
        path = ("podTemplate", "spec", "containers")
        filled = with_at(filled, path, at(component, *path) or [{"name": MAIN_CONTAINER}])
    if filled.get("sharedMemorySize") is None:
        filled["sharedMemorySize"] = DEFAULT_SHARED_MEMORY
    if isinstance(component.get("multinode"), dict):
        filled["multinode"] = _fill_defaults(component["multinode"], {"nodeCount": DEFAULT_NODES})
    features = {key: part for key, part in mapping(component.get("experimental")).items() if part is not None}
    filled["experimental"] = {
        key: _feature_with_defaults(key, part) for key, part in features.items()
    } or None
    return filled


def _feature_with_defaults(name: str, settings: Json) -> Json:
    if name not in _FEATURE_DEFAULTS or not isinstance(settings, dict):
        return settings
    filled = _fill_defaults(settings, _FEATURE_DEFAULTS[name])
    if isinstance(at(filled, "identity"), dict):
        filled["identity"] = _fill_defaults(filled["identity"], _CHECKPOINT_IDENTITY_DEFAULTS)
    return filled


def _fill_defaults(settings: Json, defaults: Object) -> Object:
    return {**defaults, **without_nulls(mapping(settings))}
