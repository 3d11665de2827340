# Gates are merge requests on GitLab: docs/guides/forges.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: gitops-rollout
resources:
- ../../base
configMapGenerator:
- name: gitops-rollout
  behavior: replace
  files:
  - gitops-rollout.yaml
