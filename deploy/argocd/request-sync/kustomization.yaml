# Lets the service ask Argo CD to sync at once after each commit. It needs components/observe and Kubernetes 1.30.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- rights.yaml
