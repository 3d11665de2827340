"""The files of two models behind one HTTPRoute, which tells them apart by a header."""

from tests.workloads.routes.pickers.specs import SERVING

MODEL = "headers: [{name: model, value: embed}]"


def workload(name, version=1):
    return SERVING.replace("chat", name).replace("vllm:1", f"vllm:{version}")


def service(name, metadata="", spec="", port=""):
    return f"""\
apiVersion: v1
kind: Service
metadata: {{name: {name}, namespace: serving, {metadata}}}
spec: {{selector: {{app: {name}}}, ports: [{{port: 80, targetPort: 8000, {port}}}], {spec}}}
"""


def rule(name, backend, match="", more=""):
    return f"{{name: {name}, matches: [{{{match}}}], backendRefs: [{{name: {backend}, port: 80}}], {more}}}"


CHAT = rule("chat", "chat")
EMBED = rule("embed", "embed", MODEL)


def route(*rules, name="models", metadata=""):
    return f"""\
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: {name}, namespace: serving, {metadata}}}
spec: {{parentRefs: [{{name: {name}}}], rules: [{", ".join(rules)}]}}
"""


def policy(name="chat", named="models", gateway=""):
    return f"""\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {{name: {name}, namespace: serving}}
spec:
  workload: ms/{name}
  strategy: Parallel
  renames: Accepted
  route: {named}
  gateway: {{backend: Service, {gateway}}}
  steps: [{{name: canary, replicas: 50%, traffic: {{header: true, weight: 10}}}}, 100%]
"""


def files(**changes):
    written = {
        "chat": workload("chat"),
        "embed": workload("embed"),
        "service": service("chat"),
        "neighbour": service("embed"),
        "route": route(CHAT, EMBED),
        "policy": policy(),
    }
    return {f"specs/{name}.yaml": content for name, content in (written | changes).items()}
