# The service applies the output to the cluster that it runs in (`apply: true`): docs/guides/direct-apply.md. Nobody else may then.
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
