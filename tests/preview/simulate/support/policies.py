"""Rollout policies for simulated ModelServings, with and without a route."""

_HEAD = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: ModelServing/chat
"""
PLAIN = f"{_HEAD}  steps: [1, 50%, 100%]\n  soak: 10m\n"
ROUTED = f"""{_HEAD}\
  steps:
  - {{name: canary, replicas: 1, traffic: {{header: true}}}}
  - {{name: tenth, replicas: 25%, traffic: {{header: true, weight: 10}}, soak: 10m}}
  - {{name: half, replicas: 50%, traffic: {{weight: 50}}}}
  - {{name: all, replicas: 100%}}
  gateway:
    parentRefs: [{{name: inference, namespace: gateways}}]
    hostnames: [chat.example.com]
    matches: [{{path: {{type: PathPrefix, value: /v1}}}}]
    component: decode
    implementation: istio
    targetPort: 8000
    endpointPicker: {{name: "{{revision}}-picker", port: 9002}}
  adopt: {{revisionLabel: {{key: modelserving.volcano.sh/revision, value: 6d8f9b7c5}}}}
"""
GREEDY = "".join(
    line for line in ROUTED.splitlines(keepends=True) if "tenth" not in line and "half" not in line
)
"""A policy that asks for half of the traffic on a single canary replica."""
GREEDY = GREEDY.replace("{header: true}", "{header: true, weight: 50}")
QUICK = PLAIN.replace("  soak: 10m\n", "")
OBSERVED = f"{ROUTED}  proof: Cluster\n"

CHECKED = f"""{_HEAD}\
  proof: Cluster
  steps:
  - {{name: one, replicas: 1, soak: 10m, checks: [{{name: slow, query: up, max: 1, onFailure: Rollback}}]}}
  - {{name: half, replicas: 50%, gate: Automatic, checks: [{{name: odd, query: up, min: 1}}]}}
  - {{name: all, replicas: 100%, gate: Automatic}}
"""

NAMED = f"{QUICK}  strategy: InPlace\n"
"""A policy that names the default strategy explicitly."""
_PARALLEL_STRATEGY = "  strategy: Parallel\n  renames: Accepted\n"
PARALLEL = f"{QUICK}{_PARALLEL_STRATEGY}"
"""One object per revision and no route, so traffic follows the replica counts."""
NO_ROOM = f"{PARALLEL}  capacity: {{maxSurge: 0, maxUnavailable: 1}}\n"
PARALLEL_ROUTED = f"""{_HEAD}{_PARALLEL_STRATEGY}\
  steps:
  - {{name: canary, replicas: 1, traffic: {{header: true}}}}
  - {{name: half, replicas: 50%, traffic: {{weight: 50}}, soak: 10m}}
  - {{name: all, replicas: 100%}}
  gateway:
    parentRefs: [{{name: inference, namespace: gateways}}]
    hostnames: [chat.example.com]
    matches: [{{path: {{type: PathPrefix, value: /v1}}}}]
    component: decode
    implementation: istio
    backend: Service
    targetPort: 8000
"""
