# The account that all endpoint pickers of the namespace share. An administrator applies it once.
apiVersion: v1
kind: ServiceAccount
metadata: {name: endpoint-picker, namespace: serving}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: endpoint-picker, namespace: serving}
rules:
- apiGroups: ["", inference.networking.k8s.io, inference.networking.x-k8s.io, llm-d.ai]
  resources: [pods, inferencepools, inferenceobjectives, inferencemodelrewrites]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: endpoint-picker, namespace: serving}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: endpoint-picker}
subjects:
- {kind: ServiceAccount, name: endpoint-picker, namespace: serving}
