"""A LeaderWorkerSet manifest, as an example of a kind that a user registers."""

from tests.workloads.leader_worker_set import GROUP, NAME

CHAT = ("lws/chat", "-n", "serving")


def leader_worker_set(image: str, replicas: int = 4) -> str:
    return f"""\
apiVersion: {GROUP}/v1
kind: {NAME}
metadata:
  name: chat
  namespace: serving
  annotations: {{gitops-rollout.io/policy: steps}}
spec:
  replicas: {replicas}
  leaderWorkerTemplate:
    size: 2
    workerTemplate:
      spec:
        containers:
        - name: engine
          image: {image}
          resources: {{limits: {{nvidia.com/gpu: 8}}}}
"""
