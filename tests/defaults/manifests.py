"""The files of a team that writes no policy."""

from tests.reconcile.support.deployments import deployment, dump
from tests.takeover.team import manifest, route, rule

KTHENA = "networking.serving.volcano.sh/v1alpha1"
GRAPH = "DynamoGraphDeployment"


def pod(tag):
    return deployment(f"vllm/vllm-openai:{tag}")["spec"]["template"]


def workload(kind, tag, replicas=4, **spec):
    count = {} if replicas is None else {"replicas": replicas}
    if kind == "Deployment":
        value = deployment(f"vllm/vllm-openai:{tag}", replicas=replicas)
        return {**value, "spec": value["spec"] | spec}
    if kind == "ModelServing":
        role = {"name": "server", "replicas": 1, "workerReplicas": 0, "entryTemplate": pod(tag)}
        spec = {**count, "template": {"roles": [role]}, **spec}
        return manifest("workload.serving.volcano.sh/v1alpha1", kind, "chat", spec)
    main = {"name": "main", "image": f"engine:{tag}"}
    worker = {**main, "resources": {"limits": {"nvidia.com/gpu": 1}}}
    components = [
        {"name": name, "type": name.lower(), **count, "podTemplate": {"spec": {"containers": [container]}}}
        for name, container in (("Frontend", main), ("Prefill", worker), ("Decode", worker))
    ]
    return manifest(
        "nvidia.com/v1beta1", GRAPH, "chat", {"backendFramework": "vllm", "components": components}
    )


def service(name="chat"):
    spec = {"selector": {"app": "chat"}, "ports": [{"port": 80, "targetPort": 8000}]}
    return manifest("v1", "Service", name, spec)


def way_in(kind, way):
    """Return the objects through which clients reach the workload."""
    if way == "ModelRoute":
        server = {"model": "chat", "inferenceEngine": "vLLM", "workloadPort": {"port": 8000}}
        server["workloadSelector"] = {"matchLabels": {"app": "chat"}}
        rules = [{"name": "all", "targetModels": [{"modelServerName": "chat"}]}]
        return [
            manifest(KTHENA, "ModelServer", "chat", server),
            manifest(KTHENA, "ModelRoute", "chat", {"modelName": "chat", "rules": rules}),
        ]
    if kind == GRAPH:  # its operator creates the Service
        backend = {"backendRefs": [{"name": "chat-frontend", "port": 8000}]}
        return [route(rule("", **backend))] if way == "HTTPRoute" else []
    return {"none": [], "Service": [service()], "HTTPRoute": [service(), route(rule("chat"))]}[way]


def autoscaler(kind, minimum=2):
    target = {"apiVersion": workload(kind, "a")["apiVersion"], "kind": kind, "name": "chat"}
    spec = {"scaleTargetRef": target, "minReplicas": minimum, "maxReplicas": 8}
    return manifest("autoscaling/v2", "HorizontalPodAutoscaler", "chat", spec)


def policy(kind, **fields):
    spec = {"workload": f"{kind}/chat", **fields}
    return manifest("gitops-rollout.io/v1alpha1", "RevisionRollout", "chat", spec)


def others(kind, way, *more, **fields):
    """Return the text of everything but the workload. Only a Deployment needs a RevisionRollout."""
    named = [policy(kind, **fields)] if fields or kind == "Deployment" else []
    return dump(*way_in(kind, way), *named, *more)
