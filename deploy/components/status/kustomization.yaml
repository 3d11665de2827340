# `kubectl get revisionrollouts` shows every rollout. It goes beside `observe` or `apply`, with `cluster: {status: true}`.
# The definition comes first: kubectl apply --server-side -f manifests/crds
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- ../../../manifests/rbac/status
- rights.yaml
