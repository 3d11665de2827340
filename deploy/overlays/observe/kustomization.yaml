# The service only reads its own cluster. Argo CD or Flux applies the output.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: gitops-rollout
resources:
- ../../base
components:
- ../../components/observe
configMapGenerator:
- name: gitops-rollout
  behavior: replace
  files:
  - gitops-rollout.yaml
