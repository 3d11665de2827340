apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata:
  name: chat
  namespace: serving
spec:
  workload: ModelServing/chat
  steps:
  - name: tenth
    replicas: 25%
    traffic: {weight: 10}
    checks:
    - {name: eval, external: true, beforeTraffic: true}
  - {name: half, replicas: 50%}
  - {name: all, replicas: 100%}
  route: chat
  gateway:
    canaryHeader: {name: x-chat-canary, value: "true"}
    backend: Service
