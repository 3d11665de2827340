# Each replica renews its own Lease, and deletes Leases that expired long ago.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: gitops-rollout-replicas
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list, create, patch, delete]
# ConfigMaps record the notifications that were sent, so that another replica does not repeat them.
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: gitops-rollout-replicas
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: gitops-rollout-replicas
subjects:
- kind: ServiceAccount
  name: gitops-rollout
  namespace: gitops-rollout
