# Admission policies that protect published objects: docs/guides/direct-apply.md. They need Kubernetes 1.30.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- namespace.yaml
- writers.yaml
- owned.yaml
- order.yaml
- scheduler.yaml
