apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata:
  name: chat
  namespace: serving
spec:
  workload: dgd/chat
  strategy: Parallel
  renames: Accepted
  proof: Cluster
  gate: Automatic
  soak: 30m
  steps:
  - name: tenth
    replicas: 25%
    traffic: {weight: 10}
    checks:
    - {preset: errors, max: 1%, onFailure: Rollback}
    # At most 1.5 times stable's share of slow requests.
    - {preset: ttft, maxRatio: 1.5, warmup: 5m, onFailure: Rollback}
    - {preset: itl, maxRatio: 1.5, warmup: 5m, onFailure: Rollback}
  - {name: half, replicas: 50%, traffic: {weight: 50}}
  - {name: all, replicas: 100%}
  # For the later steps, where stable is less loaded than the candidate and no fair baseline.
  checks:
  - {preset: errors, max: 1%, onFailure: Rollback}
  - {preset: ttft, max: 2s, warmup: 5m, onFailure: Rollback}
  timeouts: {drain: 10m, settle: 10s}
  gateway:
    parentRefs: [{name: inference-gateway, namespace: gateways}]
    hostnames: [chat.example.com]
    matches: [{path: {type: PathPrefix, value: /v1}}]
    component: Frontend
    backend: Service
    targetPort: 8000
    implementation: traefik
