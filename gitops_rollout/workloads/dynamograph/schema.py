"""The schema of DynamoGraphDeployment: its fields and their Go types in v1alpha1 and v1beta1.

Semantic comparison needs the Go types to know, for example, that a field is a quantity or that 0 differs from
an absent value. In the tables, "s" is a string, "b" a bool, "i32" an integer, "q" a quantity, "ios" an
int-or-string and "raw" arbitrary JSON; "*" is a pointer and "[]" a list. A field that is not listed is kept
as written and counts as part of the revision. `crd_schema` loads the bundled CRD schemas.
"""

from functools import cache

from gitops_rollout.api.semantics.crd_schema import Schema, read_schema
from gitops_rollout.api.semantics.go_types import Table, TypeRef, core_types, with_core_types

GROUP = "nvidia.com"
BETA = f"{GROUP}/v1beta1"
ALPHA = f"{GROUP}/v1alpha1"
KIND = "DynamoGraphDeployment"

COMPONENT: TypeRef = ["struct", "dynamo.Component"]
PROJECTED: TypeRef = ["struct", "dynamo.Projected"]
"""A component of either version in v1beta1 form, plus the fields that only v1alpha1 has."""
ROLE: TypeRef = ["struct", "dynamo.ComponentRole"]
RETUNE: TypeRef = ["struct", "dynamo.Retune"]
SERVICE: TypeRef = ["struct", "dynamo.Service"]
GRAPH: TypeRef = ["struct", "dynamo.Graph"]
UNKNOWN: TypeRef = ["struct", "dynamo.Unknown"]
"""A struct with no known fields, so that its content is kept as written."""

OBJECTS: dict[str, TypeRef] = {BETA: ["struct", "dynamo.Beta"], ALPHA: ["struct", "dynamo.Alpha"]}

_STRING_MAP: TypeRef = ["map", "s"]
_ENV: TypeRef = ["[]", ["struct", "core.EnvVar"]]
_TEMPLATE: TypeRef = ["*", ["struct", "core.PodTemplateSpec"]]
_PROBE: TypeRef = ["*", ["struct", "core.Probe"]]
_STRING_LIST: TypeRef = ["[]", "s"]


def _pointer(name: str) -> TypeRef:
    return ["*", ["struct", f"dynamo.{name}"]]


_OBJECT: dict[str, TypeRef] = {"apiVersion": "s", "kind": "s", "metadata": ["struct", "meta.ObjectMeta"]}

_GRAPH: dict[str, TypeRef] = {
    "annotations": _STRING_MAP,
    "labels": _STRING_MAP,
    "priorityClassName": "s",
    "backendFramework": "s",
    "providerOverride": _pointer("ProviderOverride"),
    "experimental": _pointer("GraphExperimental"),
}
"""Spec fields that are the same in both versions."""

_SHARED: dict[str, TypeRef] = {
    "runtimeVersionOverride": "s",
    "globalDynamoNamespace": "b",
    "replicas": ["*", "i32"],
    "minAvailable": ["*", "i32"],
    "multinode": _pointer("Multinode"),
    "roles": ["[]", ROLE],
    "lpx": _pointer("LPX"),
    "retune": ["*", RETUNE],
    "modelRef": _pointer("ModelReference"),
    "eppConfig": _pointer("EPPConfig"),
    "topologyConstraint": _pointer("Topology"),
    "providerOverride": _pointer("ProviderOverride"),
}
"""Component fields that are the same in both versions."""

_SPECS: Table = {
    "dynamo.Unknown": {},
    "dynamo.Beta": {**_OBJECT, "spec": ["struct", "dynamo.BetaSpec"]},
    "dynamo.Alpha": {**_OBJECT, "spec": ["struct", "dynamo.AlphaSpec"]},
    "dynamo.Graph": {**_GRAPH, "env": _ENV, "topologyConstraint": _pointer("GraphTopology")},
    "dynamo.BetaSpec": {
        **_GRAPH,
        "env": _ENV,
        "components": ["[]", COMPONENT],
        "topologyConstraint": _pointer("GraphTopology"),
        "restart": _pointer("Restart"),
        "rollout": _pointer("Rollout"),
    },
    "dynamo.AlphaSpec": {
        **_GRAPH,
        "envs": _ENV,
        "services": ["map", SERVICE],
        "topologyConstraint": _pointer("AlphaGraphTopology"),
        "pvcs": ["[]", ["struct", "dynamo.PVC"]],
        "restart": _pointer("Restart"),
        "rollout": _pointer("Rollout"),
    },
    "dynamo.Restart": {"id": "s", "strategy": _pointer("RestartStrategy")},
    "dynamo.RestartStrategy": {"type": "s", "order": _STRING_LIST},
    "dynamo.Rollout": {
        "components": ["[]", ["struct", "dynamo.RolloutComponent"]],
        "releaseGroups": ["[]", ["struct", "dynamo.ReleaseGroup"]],
        "compatibility": ["[]", ["struct", "dynamo.Contract"]],
    },
    # A partition must be an integer. Strings pass here so that a rule can reject them with a clearer message.
    "dynamo.RolloutComponent": {"name": "s", "paused": "b", "partition": ["*", "ios"]},
    "dynamo.ReleaseGroup": {"name": "s", "components": _STRING_LIST, "revisionAffinity": "s"},
    "dynamo.Contract": {"edge": _STRING_LIST, "contract": "s"},
    "dynamo.GraphTopology": {"clusterTopologyName": "s", "packDomain": "s"},
    "dynamo.AlphaGraphTopology": {"topologyProfile": "s", "packDomain": "s"},
    "dynamo.GraphExperimental": {"kvTransferPolicy": _pointer("KvTransferPolicy")},
    "dynamo.KvTransferPolicy": {
        "labelKey": "s",
        "clusterTopologyName": "s",
        "domain": "s",
        "enforcement": "s",
        "preferredWeight": ["*", "raw"],
    },
    "dynamo.ProviderOverride": {"apiVersion": "s", "target": "s", "value": "raw"},
    "dynamo.PVC": {
        "name": ["*", "s"],
        "create": ["*", "b"],
        "size": "q",
        "storageClass": "s",
        "volumeAccessMode": "s",
    },
}

_COMPONENTS: Table = {
    "dynamo.Component": {
        **_SHARED,
        "name": "s",
        "type": "s",
        "podTemplate": _TEMPLATE,
        "sharedMemorySize": ["*", "q"],
        "scalingAdapter": _pointer("Unknown"),
        "frontendSidecar": ["*", "s"],
        "compilationCache": _pointer("CompilationCache"),
        "experimental": _pointer("Experimental"),
    },
    "dynamo.Multinode": {"nodeCount": "i32", "leader": _pointer("Role"), "worker": _pointer("Role")},
    "dynamo.Role": {"providerOverride": _pointer("ProviderOverride")},
    "dynamo.ComponentRole": {
        "name": "s",
        "replicas": ["*", "i32"],
        "podTemplate": _TEMPLATE,
        "providerOverride": _pointer("ProviderOverride"),
    },
    "dynamo.LPX": {
        "buildId": "s",
        "scheduling": _pointer("LPXScheduling"),
        "experimental": _pointer("LPXExperimental"),
    },
    "dynamo.LPXScheduling": {"attemptDeadlineSeconds": ["*", "i64"]},
    "dynamo.LPXExperimental": {"localPartitions": _pointer("LPXPartitions")},
    "dynamo.LPXPartitions": {"mode": "s", "ids": ["[]", "i64"]},
    "dynamo.Retune": {
        "enabled": "b",
        "router": _pointer("RetuneRouter"),
        "traceStorage": _pointer("TraceStorage"),
    },
    "dynamo.RetuneRouter": dict.fromkeys(
        ("overlapScoreCredit", "prefillLoadScale", "temperature"), ("*", "raw")
    ),
    "dynamo.TraceStorage": {"claimName": "s"},
    "dynamo.ModelReference": {"name": "s", "revision": "s"},
    "dynamo.EPPConfig": {"configMapRef": ["*", ["struct", "core.ConfigMapKeySelector"]], "config": "raw"},
    "dynamo.CompilationCache": {"pvcName": "s", "mountPath": "s"},
    "dynamo.Topology": {"packDomain": "s"},
    "dynamo.Experimental": {
        "gpuMemoryService": _pointer("GPUMemoryService"),
        "failover": _pointer("Failover"),
        "checkpoint": _pointer("Checkpoint"),
        "grove": _pointer("Grove"),
    },
    "dynamo.Grove": {"forceScalingGroup": "b"},
    "dynamo.GPUMemoryService": {
        "enabled": "b",
        "mode": "s",
        "deviceClassName": "s",
        "extraClientContainers": _STRING_LIST,
        "extraClientPods": ["[]", ["struct", "dynamo.ClientPod"]],
    },
    "dynamo.ClientPod": {"name": "s", "podTemplate": ["struct", "core.PodTemplateSpec"]},
    "dynamo.Failover": {"enabled": "b", "mode": "s", "numShadows": "i32"},
    "dynamo.Checkpoint": {
        "enabled": "b",
        "mode": "s",
        "checkpointRef": ["*", "s"],
        "identity": _pointer("CheckpointIdentity"),
        "startupPolicy": "s",
        "deletionPolicy": "s",
        "targetContainerName": "s",
        "job": _pointer("CheckpointJob"),
    },
    "dynamo.CheckpointJob": {"gmsClientContainers": _STRING_LIST, "podTemplate": _TEMPLATE},
    "dynamo.CheckpointIdentity": {
        "model": "s",
        "backendFramework": "s",
        "dynamoVersion": "s",
        "tensorParallelSize": "i32",
        "pipelineParallelSize": "i32",
        "dtype": "s",
        "maxModelLen": "i32",
        "extraParameters": _STRING_MAP,
    },
}

_ALPHA_ONLY: dict[str, TypeRef] = {"subComponentType": "s", "annotations": _STRING_MAP, "labels": _STRING_MAP}

_SERVICES: Table = {
    "dynamo.Service": {
        **_SHARED,
        "serviceName": "s",
        "componentType": "s",
        "subComponentType": "s",
        "dynamoNamespace": ["*", "s"],
        "annotations": _STRING_MAP,
        "labels": _STRING_MAP,
        "resources": _pointer("Resources"),
        "autoscaling": ["*", "raw"],
        "envs": _ENV,
        "envFromSecret": ["*", "s"],
        "volumeMounts": ["[]", ["struct", "dynamo.VolumeMount"]],
        "ingress": _pointer("Ingress"),
        "sharedMemory": _pointer("SharedMemory"),
        "extraPodMetadata": _pointer("PodMetadata"),
        "extraPodSpec": _pointer("ExtraPodSpec"),
        "livenessProbe": _PROBE,
        "readinessProbe": _PROBE,
        "scalingAdapter": _pointer("ScalingAdapter"),
        "frontendSidecar": _pointer("FrontendSidecar"),
        "gpuMemoryService": _pointer("GPUMemoryService"),
        "failover": _pointer("Failover"),
        "checkpoint": _pointer("Checkpoint"),
    },
    "dynamo.Resources": {
        "requests": _pointer("ResourceItem"),
        "limits": _pointer("ResourceItem"),
        "claims": ["[]", ["struct", "core.ResourceClaim"]],
    },
    # These are strings in Go, so an unquoted number is rejected.
    "dynamo.ResourceItem": {"cpu": "s", "memory": "s", "gpu": "s", "gpuType": "s", "custom": _STRING_MAP},
    "dynamo.VolumeMount": {"name": "s", "mountPoint": "s", "useAsCompilationCache": "b"},
    "dynamo.Ingress": {
        "enabled": "b",
        "host": "s",
        "useVirtualService": "b",
        "virtualServiceGateway": ["*", "s"],
        "hostPrefix": ["*", "s"],
        "hostSuffix": ["*", "s"],
        "annotations": _STRING_MAP,
        "labels": _STRING_MAP,
        "tls": _pointer("IngressTLS"),
        "ingressControllerClassName": ["*", "s"],
    },
    "dynamo.IngressTLS": {"secretName": "s"},
    "dynamo.SharedMemory": {"disabled": "b", "size": "q"},
    "dynamo.PodMetadata": {"annotations": _STRING_MAP, "labels": _STRING_MAP},
    "dynamo.ScalingAdapter": {"enabled": "b"},
    "dynamo.FrontendSidecar": {"image": "s", "args": _STRING_LIST, "envFromSecret": ["*", "s"], "envs": _ENV},
}


@cache
def type_table() -> Table:
    """Return the struct types of both API versions, together with those of core/v1."""
    extra = {**core_types()["core.PodSpec"], "mainContainer": ["*", ["struct", "core.Container"]]}
    projected = {**_COMPONENTS["dynamo.Component"], **_ALPHA_ONLY}
    own: Table = {**_SPECS, **_COMPONENTS, **_SERVICES}
    return with_core_types({**own, "dynamo.ExtraPodSpec": extra, "dynamo.Projected": projected})


@cache
def crd_schema(api_version: str) -> Schema:
    """Load the CRD's schema of `spec` for one API version, with its defaults and constraints."""
    return read_schema(
        __package__, f"crd-{(ALPHA if api_version == ALPHA else BETA).rpartition('/')[2]}.json"
    )
