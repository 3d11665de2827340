# The policy of `init --gateway gateways/edge`, without its checks and with no waiting times.
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: ModelServing/chat
  strategy: Parallel
  renames: Accepted
  cleanup: Deadline
  timeouts: {drain: 0s}
  gateway:
    parentRefs: [{name: edge, namespace: gateways}]
    matches: [{path: {type: PathPrefix, value: /v1}}]
    backend: Service
    timeouts: {request: 1h}
  steps:
  - {name: canary, replicas: 25%, traffic: {weight: 10}}
  - {name: half, replicas: 75%, traffic: {weight: 50}}
  - {name: all, replicas: 100%}
