"""Names, annotations, defaults and limits that Dynamo's operator defines for a DynamoGraphDeployment
("graph").

This also lists the controls: the fields that can change without creating a revision. Every other field of a
spec, known or not, is part of the revision. Grove is the optional orchestrator that the operator can hand a
graph's pods to.
"""

MAIN_CONTAINER = "main"
"""The container that the operator configures in each component."""

RUNTIME_CONTAINER = "runtime"
"""From 1.6 on, an init container of this name runs Dynamo beside the engine in `main` (sidecar mode)."""

SHARED_MEMORY_VOLUME = "shared-memory"
"""The volume that the operator adds to every pod."""

FRONTEND_SIDECAR = "sidecar-frontend"
"""The name that conversion to v1beta1 gives to v1alpha1's `frontendSidecar` container."""

LPX = "lpx"
"""The type of a component that runs a compiled model on LPU accelerators. It has a controller of its own."""
COMPONENT_TYPES = ("frontend", "worker", "prefill", "decode", "planner", "epp", LPX)
"""`epp` is an endpoint picker: the router that an InferencePool asks to choose a worker."""
WORKER_TYPES = ("worker", "prefill", "decode")

FRAMEWORKS = ("sglang", "vllm", "trtllm")
INTRA_POD, INTER_POD = "IntraPod", "InterPod"
ALPHA_MODES = {"intraPod": INTRA_POD, "interPod": INTER_POD}
"""The v1beta1 spelling of each v1alpha1 mode of the GPU memory service and failover."""

# Controls: fields that can change without creating a revision.
SPEC_CONTROLS = ("restart", "rollout")
COMPONENT_CONTROLS = ("replicas", "minAvailable", "scalingAdapter")

# Deprecated fields that v1alpha1 accepts and the operator ignores.
IGNORED_ALPHA_FIELDS = ("serviceName", "dynamoNamespace", "autoscaling")

# Defaults applied by the CRD or the operator.
DEFAULT_REPLICAS = 1
DEFAULT_NODES = 2
DEFAULT_SHARED_MEMORY = "8Gi"
DEFAULT_GPU = "nvidia.com/gpu"
DEFAULT_RESTART = "Sequential"
DEFAULT_ENFORCEMENT = "required"
DEFAULT_DEVICE_CLASS = "gpu.nvidia.com"


# Annotations that the operator copies from the graph to each component's child object.
EXECUTOR_BACKEND = "nvidia.com/vllm-distributed-executor-backend"
DISCOVERY_MODE = "nvidia.com/dynamo-kube-discovery-mode"
REVISIONED_ANNOTATIONS = (
    "nvidia.com/enable-metrics",
    "nvidia.com/dynamo-discovery-backend",
    DISCOVERY_MODE,
    EXECUTOR_BACKEND,
)
"""Annotations of the graph that affect pods, and so are part of the revision."""

WORKLOAD_PROVIDER = "nvidia.com/workload-provider"
COMPONENT_PROVIDER, GROVE, DISAGGREGATED_SET = PROVIDERS = ("component", "grove", "disaggregatedset")
"""The workload providers: the operator itself, Grove, or one DisaggregatedSet of LeaderWorkerSets."""
ENABLE_DISAGGREGATED_SET = "nvidia.com/enable-disaggregatedset"
ENABLE_GROVE = "nvidia.com/enable-grove"
ENABLE_ENGINE_CHANGE = "nvidia.com/enable-backend-framework-change"
GROVE_GROUP_RESTART = "nvidia.com/grove-recreate-group-on-pod-restart"
GROVE_STRATEGY = "nvidia.com/grove-update-strategy"
DEPLOYMENT_STRATEGY = "nvidia.com/deployment-strategy"
POWER_LIMIT = "dynamo.nvidia.com/gpu-power-limit"

OPERATOR_ANNOTATION_PREFIXES = (
    "nvidia.com/current-worker-hash",
    "nvidia.com/dynamo-operator-origin-version",
    "nvidia.com/dgd-",
    "nvidia.com/restartAt",
)
"""Prefixes of the annotations that the operator and its conversion webhook use for bookkeeping."""

ROLLING_UPDATE = "nvidia.com/dgd-component-rolling-update"
"""An annotation with which users pause components in a prototype operator. It is not bookkeeping."""

GROVE_NAME_LIMIT = 45
"""Grove's limit on the combined length of the graph, component and longest clique names."""

SHORTEST_GRAPH_NAME = 8
"""The minimum length to which the operator shortens a graph's name to meet Grove's limit."""

LEADER_SUFFIX = "-ldr"
HASH_SUFFIX = "-01234567"
"""A placeholder as long as the hash at the end of a worker's name, for length checks."""


def is_operator_annotation(key: str) -> bool:
    """Return whether an annotation is the operator's own bookkeeping."""
    return key.startswith(OPERATOR_ANNOTATION_PREFIXES) and key != ROLLING_UPDATE
