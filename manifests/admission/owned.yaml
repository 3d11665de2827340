# Only the accounts in the ConfigMap `writers` may change or delete published objects. This guards the spec and the
# metadata of gitops-rollout, so controllers can still write status, scale, finalizers and their own labels.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: owned.gitops-rollout.io
spec:
  failurePolicy: Fail
  paramKind:
    apiVersion: v1
    kind: ConfigMap
  matchConstraints:
    resourceRules:
    - apiGroups: [workload.serving.volcano.sh]
      apiVersions: ["*"]
      operations: [UPDATE, DELETE]
      resources: [modelservings]
    - apiGroups: [nvidia.com]
      apiVersions: ["*"]
      operations: [UPDATE, DELETE]
      resources: [dynamographdeployments]
    - apiGroups: [gateway.networking.k8s.io]
      apiVersions: ["*"]
      operations: [UPDATE, DELETE]
      resources: [httproutes, referencegrants]
    - apiGroups: [inference.networking.k8s.io]
      apiVersions: ["*"]
      operations: [UPDATE, DELETE]
      resources: [inferencepools]
    - apiGroups: [networking.serving.volcano.sh]
      apiVersions: ["*"]
      operations: [UPDATE, DELETE]
      resources: [modelroutes, modelservers]
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE, DELETE]
      resources: [services]
    - apiGroups: [apps, networking.istio.io]
      apiVersions: ["*"]
      operations: [UPDATE, DELETE]
      resources: [deployments, destinationrules]
    # A deleted revision cannot be rolled back to. Updates need no guard, because its data is immutable.
    - apiGroups: [apps]
      apiVersions: [v1]
      operations: [DELETE]
      resources: [controllerrevisions]
  matchConditions:
  - name: published
    expression: >-
      has(oldObject.metadata.annotations) && 'gitops-rollout.io/digest' in oldObject.metadata.annotations
  - name: changed
    expression: >-
      request.operation == 'DELETE' || object.spec != oldObject.spec || !has(object.metadata.annotations)
      || ['gitops-rollout.io/seq', 'gitops-rollout.io/digest', 'argocd.argoproj.io/sync-options',
          'kustomize.toolkit.fluxcd.io/prune'].exists(name,
        (name in object.metadata.annotations ? object.metadata.annotations[name] : '')
        != (name in oldObject.metadata.annotations ? oldObject.metadata.annotations[name] : ''))
  validations:
  - expression: >-
      has(params.data) && (
        'accounts' in params.data && request.userInfo.username in params.data.accounts.split('\n')
        || 'groups' in params.data && request.userInfo.groups.exists(one, one in params.data.groups.split('\n')))
    reason: Forbidden
    messageExpression: >-
      request.userInfo.username + ' does not change what gitops-rollout publishes: change the source, or the output '
      + 'branch. Who may is in the ConfigMap writers of the namespace gitops-rollout'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: owned.gitops-rollout.io
spec:
  policyName: owned.gitops-rollout.io
  validationActions: [Deny]
  paramRef:
    name: writers
    namespace: gitops-rollout
    # If the ConfigMap is missing, reject every change rather than allow every change.
    parameterNotFoundAction: Deny
