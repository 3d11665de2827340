apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata:
  name: assist
  namespace: serving
spec:
  workload: dgd/assist
  strategy: Parallel
  renames: Accepted
  steps:
  - {name: canary, replicas: 1, traffic: {header: true}}
  - {name: half, replicas: 50%, traffic: {weight: 50}}
  - {name: all, replicas: 100%}
  releaseGroups:
  - {name: serving, components: [Frontend, Prefill, Decode], revisionAffinity: required}
  gateway:
    parentRefs: [{name: inference-gateway, namespace: gateways}]
    hostnames: [assist.example.com]
    matches: [{path: {type: PathPrefix, value: /v1}}]
    canaryHeader: {name: x-assist-canary, value: "true"}
    backend: Service
    targetPort: 8000
    implementation: istio
