{{- if .Values.monitoring.enabled }}
{{- $files := .Files.Get "shipped.json" | fromJson }}
{{- $metadata := include "gitops-rollout.metadata" . | fromYaml }}
{{- $_ := merge $metadata.labels .Values.monitoring.labels }}
{{- $prometheus := printf "metadata.name: %q" .Values.monitoring.prometheusNamespace }}
{{- range list "podmonitor" "alerts" (ternary "networkpolicy" "" .Values.networkPolicy.enabled) | compact }}
{{- $text := get $files (printf "deploy/monitoring/%s.yaml" .) | replace "metadata.name: monitoring" $prometheus }}
---
{{ merge (fromYaml $text) (dict "metadata" $metadata) | toYaml }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: gitops-rollout-dashboard
  namespace: {{ quote .Release.Namespace }}
  labels: {app.kubernetes.io/name: gitops-rollout, grafana_dashboard: "1"}
data:
  dashboard.json: {{ get $files "deploy/monitoring/dashboard.json" | toJson }}
{{- end }}
