"""A ConfigMap and a workload that reads it."""

from tests.reconcile.support.specs import serving

CHAT = ("ms/chat", "-n", "serving")


def reader(name="chat", image="engine:1", replicas=4):
    return serving(name, image, replicas=replicas, policy="steps") + (
        "            resources: {limits: {nvidia.com/gpu: 2}}\n"
        "            envFrom: [{configMapRef: {name: engine}}]\n"
    )


def engine(dtype, annotations="{}"):
    return f"""\
apiVersion: v1
kind: ConfigMap
metadata: {{name: engine, namespace: serving, annotations: {annotations}}}
data:
  engine.yaml: |
    api_key: hunter2-{dtype}
    dtype: {dtype}  # ask @octocat
"""
