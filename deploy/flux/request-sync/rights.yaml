# `patch` alone would let the service point Flux at any repository, and so deploy anything. The policy limits it
# to one annotation. Never install the role without it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: gitops-rollout-request-flux-sync
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [source.toolkit.fluxcd.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [gitrepositories]
  matchConditions:
  - name: by-the-service
    expression: request.userInfo.username == 'system:serviceaccount:gitops-rollout:gitops-rollout'
  variables:
  - name: pairs
    expression: >-
      [[dyn(object), dyn(oldObject), dyn('metadata')],
      [dyn(object).metadata, dyn(oldObject).metadata, dyn('annotations'), dyn('managedFields')],
      [dyn(object).metadata.?annotations.orValue({}), dyn(oldObject).metadata.?annotations.orValue({}),
      dyn('reconcile.fluxcd.io/requestedAt')]]
  validations:
  # Each entry holds two maps, and then the keys in which they may differ.
  - expression: >-
      variables.pairs.all(p,
      p[0].all(key, key in p || (key in p[1] && p[0][key] == p[1][key])) && p[1].all(key, key in p || key in p[0]))
    reason: Forbidden
    message: gitops-rollout may change only the annotation reconcile.fluxcd.io/requestedAt
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: gitops-rollout-request-flux-sync
spec:
  policyName: gitops-rollout-request-flux-sync
  validationActions: [Deny]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: gitops-rollout-request-flux-sync
  namespace: flux-system
rules:
- apiGroups: [source.toolkit.fluxcd.io]
  resources: [gitrepositories]
  resourceNames: [rollouts]
  verbs: [patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: gitops-rollout-request-flux-sync
  namespace: flux-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: gitops-rollout-request-flux-sync
subjects:
- kind: ServiceAccount
  name: gitops-rollout
  namespace: gitops-rollout
