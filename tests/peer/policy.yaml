# What `init --automatic` writes for workload.yaml, without its comments.
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: $namespace}
spec:
  workload: Deployment/chat
  strategy: Parallel
  renames: Accepted
  proof: Cluster
  gate: Automatic
  route: HTTPRoute/chat
  gateway:
    component: server
    backend: Service
    implementation: traefik
  soak: Auto
  steps:
  - {name: canary, replicas: 25%, traffic: {weight: 10}}
  - {name: half, replicas: 75%, traffic: {weight: 50}}
  - {name: all, replicas: 100%}
  checks:
  - {preset: errors, max: 1%, lowTraffic: Pass, onFailure: Rollback}
  - {preset: ttft, maxRatio: 1.5, warmup: 2m, lowTraffic: Pass, onFailure: Rollback}
  - {preset: itl, maxRatio: 1.5, warmup: 2m, lowTraffic: Pass, onFailure: Rollback}
  - {preset: answers, maxRatio: 3, warmup: 2m, lowTraffic: Pass, onFailure: Rollback}
  - {preset: probe, maxRatio: 2, onFailure: Rollback, compareAnswers: true, loadTest: true}
