"""The files of a team that serves `chat` through its own InferencePool and endpoint picker."""

SERVING = """\
apiVersion: workload.serving.volcano.sh/v1alpha1
kind: ModelServing
metadata: {name: chat, namespace: serving}
spec:
  replicas: 2
  template:
    roles:
    - name: server
      workerReplicas: 0
      entryTemplate:
        metadata: {labels: {app: chat}}
        spec:
          containers:
          - {name: engine, image: "vllm:1", ports: [{containerPort: 8000}]}
"""
PICKER = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: chat-epp, namespace: serving, labels: {app.kubernetes.io/instance: theirs}}
spec:
  selector: {matchLabels: {app: chat-epp}}
  template:
    metadata: {labels: {app: chat-epp, team: ml}}
    spec:
      serviceAccountName: epp
      volumes: [{name: plugins, configMap: {name: plugins}}]
      containers:
      - {name: epp, image: "epp:1", args: [--pool-name, chat, --pool-namespace, serving],
         resources: {requests: {cpu: 1}}}
---
apiVersion: v1
kind: Service
metadata: {name: chat-epp, namespace: serving}
spec:
  type: NodePort
  selector: {app: chat-epp}
  ports: [{name: grpc, port: 9102, targetPort: 9002, nodePort: 30001}]
---
apiVersion: networking.istio.io/v1
kind: DestinationRule
metadata: {name: tls, namespace: serving}
spec: {host: chat-epp.serving.svc.cluster.local, trafficPolicy: {tls: {mode: SIMPLE}}}
"""
POOL = """\
apiVersion: inference.networking.k8s.io/v1
kind: InferencePool
metadata: {name: chat, namespace: serving}
spec:
  selector: {matchLabels: {app: chat}}
  targetPorts: [{number: 8000}, {number: 8001}]
  endpointPickerRef: {name: chat-epp, port: {number: 9102}, failureMode: FailOpen}
"""
ROUTE = """\
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: chat, namespace: serving}
spec:
  parentRefs: [{name: edge}]
  rules: [{backendRefs: [{group: inference.networking.k8s.io, kind: InferencePool, name: chat}]}]
"""
PLUGINS = """\
{apiVersion: v1, kind: ConfigMap, metadata: {name: plugins, namespace: serving}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: epp, namespace: serving}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: epp, namespace: serving}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: epp, namespace: serving}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: epp}
subjects: [{kind: ServiceAccount, name: epp}]
"""


def rollout(gateway="implementation: istio, endpointPicker: {template: chat-epp}"):
    return f"""\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {{name: chat, namespace: serving}}
spec:
  workload: ModelServing/chat
  strategy: Parallel
  renames: Accepted
  route: chat
  gateway: {{{gateway}}}
"""


GROUPS = ("llm-d.ai", "inference.networking.x-k8s.io")
ONE_POOL = "poolRef: {group: inference.networking.k8s.io, name: chat}"
SIDE_ROUTE = ROUTE.replace("{name: chat, n", "{name: batch, n").replace("edge", "internal")


def objective(pools, name="gold", version="v1", group="llm-d.ai"):
    return f"""\
apiVersion: {group}/{version}
kind: InferenceObjective
metadata: {{name: {name}, namespace: serving}}
spec: {{priority: 10, {pools}}}
"""


def files(**changed):
    """Return the source, with some files replaced or added."""
    named = {
        "chat": SERVING,
        "picker": PICKER,
        "pool": POOL,
        "route": ROUTE,
        "plugins": PLUGINS,
        "rollout": rollout(),
    }
    return {f"specs/{name}.yaml": text for name, text in (named | changed).items() if text}
