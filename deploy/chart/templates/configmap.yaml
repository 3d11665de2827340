apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "gitops-rollout.metadata" . | nindent 2 }}
data:
  gitops-rollout.yaml: |
    {{- include "gitops-rollout.settings" . | nindent 4 }}
