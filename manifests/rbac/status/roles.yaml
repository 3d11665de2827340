# Permissions for showing rollouts to kubectl (`cluster: {status: true}`). They cannot change a workload.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gitops-rollout-status
rules:
- apiGroups: [gitops-rollout.io]
  resources: [revisionrollouts]
  verbs: [list, create, delete]
- apiGroups: [gitops-rollout.io]
  resources: [revisionrollouts/status]
  verbs: [update]
- apiGroups: [""]
  resources: [events]
  verbs: [create]
