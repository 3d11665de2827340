# The accounts and groups that may change published objects, one per line. Remove the appliers that you do not use. Add
# controllers that write specs, such as an autoscaler that does not use the scale subresource.
apiVersion: v1
kind: ConfigMap
metadata:
  name: writers
  namespace: gitops-rollout
data:
  accounts: |
    system:serviceaccount:gitops-rollout:gitops-rollout
    system:serviceaccount:argocd:argocd-application-controller
    system:serviceaccount:flux-system:kustomize-controller
    system:serviceaccount:kube-system:generic-garbage-collector
    system:serviceaccount:kube-system:namespace-controller
    system:kube-controller-manager
  groups: |
    system:masters
