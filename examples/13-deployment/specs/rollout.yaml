apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: coder, namespace: serving}
spec:
  workload: Deployment/coder
  steps:
  - {name: canary, replicas: 25%}
  - {name: all, replicas: 100%}
