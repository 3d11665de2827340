apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: $namespace}
spec:
  workload: Deployment/chat
  gate: Automatic
  renames: Accepted
  route: HTTPRoute/chat
  gateway: {implementation: traefik}
