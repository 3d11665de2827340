# What showing rollouts in a cluster takes (`cluster: {status: true}`). It touches nothing that serves.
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
