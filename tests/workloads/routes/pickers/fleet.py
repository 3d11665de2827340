"""A ModelServing whose roles share one InferencePool, as llm-d's prefill and decode do."""

import yaml

from tests.workloads.routes.pickers.specs import PICKER, PLUGINS, POOL, ROUTE

ONE_PORT = POOL.replace(", {number: 8001}", "")
KTHENA = "modelserving.volcano.sh"


def role(name, version=1, *, labels=None, ports=(8000,), gpus=1):
    engine = {
        "name": "engine",
        "image": f"vllm/vllm-openai:v0.10.{version}",
        "command": ["vllm", "serve", "chat"],
        "ports": [{"containerPort": port} for port in ports],
        "resources": {"limits": {"nvidia.com/gpu": gpus}},
        "lifecycle": {"preStop": {"sleep": {"seconds": 1}}},
    }
    labels = {"app": "chat", "llm-d.ai/role": name} if labels is None else labels
    template = {"metadata": {"labels": labels}, "spec": {"containers": [engine]}}
    return {"name": name, "replicas": 1, "workerReplicas": 0, "entryTemplate": template}


def serving(*roles, groups=2, name="chat", **spec):
    return yaml.safe_dump(
        {
            "apiVersion": "workload.serving.volcano.sh/v1alpha1",
            "kind": "ModelServing",
            "metadata": {"name": name, "namespace": "serving"},
            "spec": {"replicas": groups, "template": {"roles": [*roles]}, **spec},
        }
    )


def pairs(version=1, **spec):
    return serving(role("prefill", version), role("decode", version), **spec)


AROUND = (PICKER, PLUGINS, ONE_PORT, ROUTE)
