# The service applies the output to its own cluster, so no other tool may: docs/guides/direct-apply.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: gitops-rollout
resources:
- ../../base
components:
- ../../components/observe
- ../../components/apply
configMapGenerator:
- name: gitops-rollout
  behavior: replace
  files:
  - gitops-rollout.yaml
