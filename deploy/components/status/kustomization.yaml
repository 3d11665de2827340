# Shows every rollout to `kubectl get revisionrollouts`. It needs components/observe and `cluster: {status: true}`.
# Install the CRDs first: kubectl apply --server-side -f manifests/crds
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- ../../../manifests/rbac/status
- rights.yaml
