apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata:
  name: chat
  namespace: serving
spec:
  workload: dgd/chat
  renames: Accepted
  gate: Automatic
  soak: 30m
  # The candidate gets more than its share of the replicas, because its prefix cache is colder than stable's.
  steps:
  - {name: tenth, replicas: 25%, traffic: {weight: 10}}
  - {name: half, replicas: 75%, traffic: {weight: 50}}
  - {name: all, replicas: 100%}
  checks:
  - {preset: errors}
  # At most 1.5 times the latency that stable would have with the same load and cache hits.
  - {preset: ttft, warmup: 5m}
  - {preset: itl, warmup: 5m}
  - {preset: answers, warmup: 5m}
  # Before any traffic, the service sends a few requests to a frontend of each revision.
  - {preset: probe}
  gateway:
    parentRefs: [{name: inference-gateway, namespace: gateways}]
    hostnames: [chat.example.com]
    matches: [{path: {type: PathPrefix, value: /v1}}]
    backend: Service
    targetPort: 8000
    implementation: traefik
