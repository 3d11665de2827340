# Roles without bindings. deploy/components/observe binds them to the service's account.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- roles.yaml
