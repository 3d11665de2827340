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
---
# This lets the service send GET requests to any pod. Remove it unless a Dynamo graph uses `proof: Cluster`.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: gitops-rollout-ask-frontends
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: gitops-rollout-ask-frontends
subjects:
- kind: ServiceAccount
  name: gitops-rollout
  namespace: gitops-rollout
