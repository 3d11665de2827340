# `patch` alone would let the service point Argo CD at any repository, and so deploy anything. The policy limits it
# to one annotation. Never install the role without it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: gitops-rollout-request-argocd-sync
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [argoproj.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [applications]
  matchConditions:
  - name: by-the-service
    expression: request.userInfo.username == 'system:serviceaccount:gitops-rollout:gitops-rollout'
  variables:
  - name: pairs
    expression: >-
      [[dyn(object), dyn(oldObject), dyn('metadata')],
      [dyn(object).metadata, dyn(oldObject).metadata, dyn('annotations'), dyn('managedFields')],
      [dyn(object).metadata.?annotations.orValue({}), dyn(oldObject).metadata.?annotations.orValue({}),
      dyn('argocd.argoproj.io/refresh')]]
  validations:
  # Each entry holds two maps, and then the keys in which they may differ.
  - expression: >-
      variables.pairs.all(p,
      p[0].all(key, key in p || (key in p[1] && p[0][key] == p[1][key])) && p[1].all(key, key in p || key in p[0]))
    reason: Forbidden
    message: gitops-rollout may change only the annotation argocd.argoproj.io/refresh
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: gitops-rollout-request-argocd-sync
spec:
  policyName: gitops-rollout-request-argocd-sync
  validationActions: [Deny]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: gitops-rollout-request-argocd-sync
  namespace: argocd
rules:
- apiGroups: [argoproj.io]
  resources: [applications]
  verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: gitops-rollout-request-argocd-sync
  namespace: argocd
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: gitops-rollout-request-argocd-sync
subjects:
- kind: ServiceAccount
  name: gitops-rollout
  namespace: gitops-rollout
