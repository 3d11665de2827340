# The service may try each step on the API server before it opens the gate (docs/reference/validation.md). Add it beside `observe`.
# Never add it beside `apply`, which has these permissions already: its admission policy would refuse every real apply.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- ../../../manifests/rbac/dry-run
- rights.yaml
