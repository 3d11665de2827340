"""The schema of ModelServing: its fields with their Go types, its defaults, and which fields are controls.

Semantic comparison needs the Go types to know, for example, that 0 differs from an absent value. In the
tables, "s" is a string, "i32" and "i64" are integers, "ios" is an int-or-string and "raw" arbitrary JSON; "*"
is a pointer and "[]" a list.

Controls are the fields that can change without creating a revision. They are listed explicitly, and every
other field, known or not, is part of the revision. A new field therefore cannot restart pods without a gate.
"""

from functools import cache

from gitops_rollout.api.semantics.crd_schema import Schema, read_schema
from gitops_rollout.api.semantics.go_types import Table, TypeRef, with_core_types

GROUP = "workload.serving.volcano.sh"
API_VERSION = f"{GROUP}/v1alpha1"
KIND = "ModelServing"

ROLE: TypeRef = ["struct", "kthena.Role"]
PLUGIN: TypeRef = ["struct", "kthena.Plugin"]
METADATA: TypeRef = ["struct", "kthena.Metadata"]
POD_SPEC: TypeRef = ["struct", "core.PodSpec"]
OBJECT: TypeRef = ["struct", "kthena.ModelServing"]
UNKNOWN: TypeRef = ["struct", "kthena.Unknown"]
"""A struct with no known fields, so that its content is kept as written."""

_TOPOLOGY: TypeRef = ["*", ["struct", "kthena.NetworkTopologySpec"]]
_INT_OR_PERCENT: TypeRef = ["*", "ios"]
_ROLLING: Table = {
    "kthena.Rolling": {
        "maxUnavailable": _INT_OR_PERCENT,
        "maxSurge": _INT_OR_PERCENT,
        "partition": _INT_OR_PERCENT,
    }
}

_STRUCTS: Table = {
    "kthena.Unknown": {},
    "kthena.ModelServing": {
        "apiVersion": "s",
        "kind": "s",
        "metadata": ["struct", "meta.ObjectMeta"],
        "spec": ["struct", "kthena.Spec"],
    },
    "kthena.Spec": {
        "replicas": ["*", "i32"],
        "schedulerName": "s",
        "plugins": ["[]", ["struct", "kthena.Plugin"]],
        "template": ["struct", "kthena.Group"],
        "rolloutStrategy": ["*", ["struct", "kthena.RolloutStrategy"]],
        "recoveryPolicy": "s",
        "revisionHistoryLimit": ["*", "i32"],
    },
    "kthena.Plugin": {
        "name": "s",
        "type": "s",
        "config": ["*", "raw"],
        "scope": ["*", ["struct", "kthena.PluginScope"]],
    },
    "kthena.PluginScope": {"roles": ["[]", "s"], "target": "s"},
    "kthena.Group": {
        "restartGracePeriodSeconds": ["*", "i64"],
        "gangPolicy": ["*", ["struct", "kthena.GangPolicy"]],
        "networkTopology": ["*", ["struct", "kthena.NetworkTopology"]],
        "roles": ["[]", ROLE],
    },
    "kthena.GangPolicy": {"minRoleReplicas": ["map", "i32"]},
    "kthena.NetworkTopology": {"groupPolicy": _TOPOLOGY, "rolePolicy": _TOPOLOGY},
    "kthena.NetworkTopologySpec": {"mode": "s", "highestTierAllowed": ["*", "i64"], "highestTierName": "s"},
    "kthena.RolloutStrategy": {
        "type": "s",
        "rollingUpdateConfiguration": ["*", ["struct", "kthena.Rolling"]],
        "updateMethod": "s",
        "progressDeadlineSeconds": ["*", "i32"],
        "evictionStrategy": ["*", ["struct", "kthena.Eviction"]],
        "roleCoordination": ["*", ["struct", "kthena.Coordination"]],
    },
    "kthena.Eviction": {
        "protectionLevel": "s",
        "minAvailable": _INT_OR_PERCENT,
        "maxUnavailable": _INT_OR_PERCENT,
        "roleMinAvailable": ["map", "ios"],
        "roleMaxUnavailable": ["map", "ios"],
    },
    "kthena.Coordination": {
        "roles": ["[]", "s"],
        "maxSkew": _INT_OR_PERCENT,
        "dependencies": ["[]", ["struct", "kthena.Dependency"]],
    },
    "kthena.Dependency": {"role": "s", "dependsOn": ["[]", "s"]},
    **_ROLLING,
    "kthena.Role": {
        "name": "s",
        "replicas": ["*", "i32"],
        "entryTemplate": ["struct", "kthena.PodTemplate"],
        "workerReplicas": "i32",
        "workerTemplate": ["*", ["struct", "kthena.PodTemplate"]],
        **_ROLLING["kthena.Rolling"],
    },
    "kthena.PodTemplate": {"metadata": METADATA, "spec": POD_SPEC},
    "kthena.Metadata": {"labels": ["map", "s"], "annotations": ["map", "s"]},
}


@cache
def type_table() -> Table:
    """Return the struct types of ModelServing, together with those of core/v1."""
    return with_core_types(_STRUCTS)


@cache
def crd_schema() -> Schema:
    """Load the schema of `spec` in the CRD of Kthena v1.1, with its defaults and constraints."""
    return read_schema(__package__, "crd-v1alpha1.json")


# Controls: fields that are published but create no revision.
BOOTSTRAP = "bootstrapAccelerateStrategy"
"""Newer than v1.1, so only the cluster's CRD or `knownFields` admits it."""
SPEC_CONTROLS = ("replicas", "rolloutStrategy", "recoveryPolicy", "revisionHistoryLimit", BOOTSTRAP)
TEMPLATE_CONTROLS = ("restartGracePeriodSeconds", "gangPolicy", "networkTopology")
ROLE_CONTROLS = ("replicas", "maxUnavailable", "maxSurge", "partition")

# Defaults applied by the CRD or by Kthena.
DEFAULT_SCHEDULER = "volcano"
DEFAULT_REPLICAS = 1
DEFAULT_MAX_UNAVAILABLE = 1
DEFAULT_STRATEGY = "ServingGroupRollingUpdate"
DEFAULT_UPDATE_METHOD = "Recreate"
DEFAULT_RECOVERY = "RoleRecreate"
DEFAULT_HISTORY = 10
DEFAULT_GRACE = 0
DEFAULT_TOPOLOGY_MODE = "hard"
DEFAULT_PLUGIN_TYPE = "BuiltIn"
DEFAULT_TARGET = "All"

EMPTY_SCHEDULER = "default-scheduler"
"""The meaning of an explicit empty schedulerName, which reaches the pod and gets Kubernetes' default."""

ROLE_ROLLING_UPDATE = "RoleRollingUpdate"
ROLE_BUDGETS = ("roleMinAvailable", "roleMaxUnavailable")
"""The eviction budgets by role."""
HEADLESS_SERVICE = "headless-service"

ENTRY_ADDRESS = "ENTRY_ADDRESS"
OWNED_ENV = ("GROUP_SIZE", "WORKER_INDEX")
"""The variables that Kthena overwrites in every container."""

TEMPLATE_FIELDS = ("entryTemplate", "workerTemplate")
