"""Workloads whose placement limits the room for a second revision."""

NO_SURGE = {"maxSurge": 0, "maxUnavailable": 1}
KINDS = ("ModelServing", "DynamoGraphDeployment")
METADATA = {"name": "chat", "namespace": "serving"}
HOSTNAME = "kubernetes.io/hostname"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
ENGINE = {
    "name": "main",
    "image": "vllm/vllm-openai:1.0.0",
    "ports": [{"containerPort": 8000}],
    "resources": {"limits": {"nvidia.com/gpu": 1}},
}


def workload(kind, replicas, **pod):
    template = {"metadata": {"labels": {"app": "chat"}}, "spec": {"containers": [ENGINE], **pod}}
    if kind == "ModelServing":
        version = "workload.serving.volcano.sh/v1alpha1"
        role = {"name": "decode", "workerReplicas": 0, "entryTemplate": template}
        spec = {"replicas": replicas, "template": {"roles": [role]}}
    else:
        version = "nvidia.com/v1beta1"
        router = {"spec": {"containers": [{"name": "main", "image": "frontend:1.0.0"}]}}
        frontend = {"name": "router", "type": "frontend", "replicas": 1, "podTemplate": router}
        worker = {"name": "decode", "type": "worker", "replicas": replicas, "podTemplate": template}
        spec = {"components": [frontend, worker]}
    return {"apiVersion": version, "kind": kind, "metadata": METADATA, "spec": spec}


def on_nodes(operator, key=HOSTNAME, value="gpu-1"):
    term = {"matchExpressions": [{"key": key, "operator": operator, "values": [value]}]}
    return {"affinity": {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term]}}}}
