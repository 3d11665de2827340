# Gives the service read access to its own cluster. It needs `cluster: {inCluster: true}` in the settings.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- ../../../manifests/rbac/observe
- rights.yaml
patches:
- target:
    kind: Deployment
    name: gitops-rollout
  patch: |
    - {op: replace, path: /spec/template/spec/automountServiceAccountToken, value: true}
# Allow the API server's own port, which is usually 443 or 6443.
- target:
    kind: NetworkPolicy
    name: gitops-rollout
  patch: |
    - {op: add, path: /spec/egress/1/ports/-, value: {protocol: TCP, port: 6443}}
