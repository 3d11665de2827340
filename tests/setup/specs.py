"""Manifests for the tests of `init`."""

import yaml

from tests.journeys.cases import GRAPH
from tests.project.checkout import ROOT
from tests.reconcile.support.specs import serving as bare_serving
from tests.setup.manifests import deployment

GRAPH = GRAPH.replace("replicas: 4", "replicas: 2")
ROUTER = ROOT / "examples/12-kthena-router/specs"
MODEL_ROUTE = (ROUTER / "route.yaml").read_text(encoding="utf-8")
MODEL_SERVER = (ROUTER / "server.yaml").read_text(encoding="utf-8")
AUTOSCALER = """\
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: chat, namespace: serving}
spec:
  scaleTargetRef: {apiVersion: workload.serving.volcano.sh/v1alpha1, kind: ModelServing, name: chat}
  maxReplicas: 8
"""
WEB_APPLICATION = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
"""


def serving(name="chat", image="vllm:1", replicas=4):
    """Return a ModelServing with one GPU a replica."""
    return (
        bare_serving(name, image, replicas=replicas)
        + "            resources: {limits: {nvidia.com/gpu: 1}}\n"
    )


def model_server(name="chat"):
    """Return a Deployment of vLLM. Unlike a ModelServing, it always gets a policy file."""
    return yaml.safe_dump(deployment(name, replicas=4))


def http_route(*backends):
    rules = ", ".join(
        f"{{matches: [{{path: {{value: /{name}}}}}], backendRefs: [{{name: {name}, port: 8000}}]}}"
        for name in backends
    )
    return f"""\
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: front, namespace: serving}}
spec: {{parentRefs: [{{name: edge}}], rules: [{rules}]}}
"""


def overlays(*environments, extra=""):
    """Return a base and its overlays. `{name}` in `extra` is the overlay's name."""
    files = {"apps/base/chat.yaml": serving(), "apps/base/kustomization.yaml": "resources: [chat.yaml]\n"}
    for name in environments:
        files[f"apps/overlays/{name}/kustomization.yaml"] = (
            f"resources: [../../base]\n{extra.format(name=name)}\n"
        )
    return files
