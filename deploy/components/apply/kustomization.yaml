# Lets the service apply the output to its own cluster. It needs components/observe and `apply: true`.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- ../../../manifests/rbac/apply
- rights.yaml
