"""Deploy a workload behind the real Kthena router, and advance its canary."""

from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from tests.servers.api_server import wait_until
from tests.upstream.clients import IMAGE
from tests.workloads.routes.kthena.files import OLD


def sample(environment, count, headers=None):
    with ThreadPoolExecutor(20) as pool:
        answers = pool.map(lambda _: environment.kthena.complete("chat", headers), range(count))
        return Counter(answer.removeprefix(IMAGE) for answer in answers)


def deploy(environment, files):
    """Deploy the files as a team would run them before it names its route."""
    environment.stage.pace, environment.engines.latency_seconds = 300, 0.2
    environment.commit({name: text for name, text in files.items() if name != "rollout.yaml"})
    environment.stage.until("Stable")
    wait_until(lambda: sample(environment, 1) == {OLD: 1})


def advance_to(environment, weights):
    """Merge gates until the live route has rules with these weights."""
    stage = environment.stage
    for _ in range(40):
        stage.turn()
        rules = stage.live("ModelRoute", "chat-rollout")["spec"]["rules"]
        if [[target["weight"] for target in rule["targetModels"]] for rule in rules] == weights:
            return environment.settle()
        if stage.gates():
            stage.merge()
    raise AssertionError(stage.said)


ROUTING = """\
apiVersion: networking.serving.volcano.sh/v1alpha1
kind: ModelServer
metadata: {name: chat, namespace: serving}
spec:
  inferenceEngine: vLLM
  workloadPort: {port: 8000}
  workloadSelector: {matchLabels: {modelserving.volcano.sh/name: chat}}
---
apiVersion: networking.serving.volcano.sh/v1alpha1
kind: ModelRoute
metadata: {name: chat, namespace: serving}
spec:
  modelName: chat
  rules: [{targetModels: [{modelServerName: chat}]}]
"""
