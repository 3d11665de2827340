"""A team with two ModelServings, under each sync tool."""

import pytest

from tests.manual.production import open_production
from tests.servers.sync_tools import real_controllers

OLD, GOOD = "vllm/vllm-openai:v0.10.2", "vllm/vllm-openai:v0.11.0"
WORKLOAD = """\
apiVersion: workload.serving.volcano.sh/v1alpha1
kind: ModelServing
metadata: {{name: {name}, namespace: serving}}
spec:
  replicas: 2
  template:
    roles:
    - name: server
      replicas: 1
      workerReplicas: 0
      entryTemplate:
        metadata: {{labels: {{app: {name}}}}}
        spec:
          containers:
          - name: vllm
            image: {image}
            ports: [{{name: http, containerPort: 8000}}]
            envFrom: [{{configMapRef: {{name: engine}}}}]
            resources: {{limits: {{nvidia.com/gpu: 1}}}}
---
apiVersion: v1
kind: Service
metadata: {{name: {name}, namespace: serving}}
spec: {{selector: {{app: {name}}}, ports: [{{port: 8000}}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: {name}, namespace: serving}}
spec:
  parentRefs: [{{name: edge}}]
  hostnames: [{name}.example.com]
  rules: [{{backendRefs: [{{name: {name}, port: 8000}}]}}]
"""
SHARED = """\
apiVersion: v1
kind: Namespace
metadata: {name: serving}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: engine, namespace: serving}
data: {DTYPE: bf16}
"""


def workload(name, image):
    return {f"models/{name}.yaml": WORKLOAD.format(name=name, image=image)}


@pytest.fixture(params=["flux", "argocd", "real-flux", "real-argocd"])
def production(request, guide, populated, tmp_path):
    name, real = request.param.removeprefix("real-"), request.param.startswith("real-")
    if real:
        real_controllers.read_crds(name)  # skips before any server starts
    guide.stand_in("docker")
    with open_production(guide, populated, tmp_path, name, real=real) as opened:
        opened.create_repository(
            {**workload("chat", OLD), **workload("coder", OLD), "models/shared.yaml": SHARED}
        )
        yield opened
