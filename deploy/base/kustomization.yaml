apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: gitops-rollout
labels:
- pairs:
    app.kubernetes.io/name: gitops-rollout
  includeSelectors: true
resources:
- namespace.yaml
- serviceaccount.yaml
- networkpolicy.yaml
- deployment.yaml
configMapGenerator:
# The name ends in a hash of the content, so changing a setting replaces the pod.
- name: gitops-rollout
  files:
  - gitops-rollout.yaml
images:
- name: gitops-rollout
  newName: registry.example.com/gitops-rollout
  newTag: 0.7.0
