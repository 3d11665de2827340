# Rejects an older version of an object after a newer one, so that a late or retried sync changes nothing.
# To apply an older version on purpose, annotate the object first, and remove the annotation afterwards:
#   kubectl annotate modelserving chat gitops-rollout.io/allow-older=why
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: order.gitops-rollout.io
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [workload.serving.volcano.sh]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [modelservings]
    - apiGroups: [nvidia.com]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [dynamographdeployments]
    - apiGroups: [gateway.networking.k8s.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [httproutes, referencegrants]
    - apiGroups: [inference.networking.k8s.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [inferencepools]
    - apiGroups: [networking.serving.volcano.sh]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [modelroutes, modelservers]
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [services]
    - apiGroups: [apps, networking.istio.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [deployments, destinationrules]
  matchConditions:
  - name: published
    expression: >-
      has(oldObject.metadata.annotations) && 'gitops-rollout.io/seq' in oldObject.metadata.annotations
      && oldObject.metadata.annotations['gitops-rollout.io/seq'].matches('^[0-9]{1,15}$')
  - name: not-allowed
    expression: "!('gitops-rollout.io/allow-older' in oldObject.metadata.annotations)"
  variables:
  - name: seq
    expression: >-
      has(object.metadata.annotations) && 'gitops-rollout.io/seq' in object.metadata.annotations
      && object.metadata.annotations['gitops-rollout.io/seq'].matches('^[0-9]{1,15}$')
      ? int(object.metadata.annotations['gitops-rollout.io/seq']) : -1
  validations:
  - expression: "variables.seq >= int(oldObject.metadata.annotations['gitops-rollout.io/seq'])"
    reason: Invalid
    messageExpression: >-
      'the cluster holds change ' + oldObject.metadata.annotations['gitops-rollout.io/seq']
      + ' of this object, and this is an older text. To go back on purpose, annotate it with gitops-rollout.io/allow-older'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: order.gitops-rollout.io
spec:
  policyName: order.gitops-rollout.io
  validationActions: [Deny]
