# Rejects a new scheduler for an existing ModelServing, because Kthena would re-create every pod regardless of the
# partition. A missing schedulerName means volcano, and an empty one means the default scheduler.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: scheduler.gitops-rollout.io
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [workload.serving.volcano.sh]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [modelservings]
  variables:
  - name: was
    expression: >-
      !has(oldObject.spec.schedulerName) ? 'volcano'
      : oldObject.spec.schedulerName == '' ? 'default-scheduler' : oldObject.spec.schedulerName
  - name: is
    expression: >-
      !has(object.spec.schedulerName) ? 'volcano'
      : object.spec.schedulerName == '' ? 'default-scheduler' : object.spec.schedulerName
  validations:
  - expression: variables.was == variables.is
    reason: Invalid
    messageExpression: >-
      'spec.schedulerName is immutable: the pods of this ModelServing are scheduled by ' + variables.was
      + '. Make another ModelServing for ' + variables.is
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: scheduler.gitops-rollout.io
spec:
  policyName: scheduler.gitops-rollout.io
  validationActions: [Deny]
