apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: gitops-rollout-observe
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: gitops-rollout-observe
subjects:
- kind: ServiceAccount
  name: gitops-rollout
  namespace: gitops-rollout
