{{/* The settings as YAML. Leases and inventories go to the release's namespace, where the roles allow them. */}}
{{- define "gitops-rollout.settings" -}}
{{- $settings := required "settings is required: --set-file settings=gitops-rollout.yaml" .Values.settings }}
{{- $settings = kindIs "string" $settings | ternary $settings (toYaml $settings) | fromYaml }}
{{- if not $settings.pipelines }}
  {{- fail (printf "settings: %s" ($settings.Error | default "name at least one pipeline")) }}
{{- end }}
{{- $clusters := list $settings.replicas }}
{{- range $settings.pipelines }}
  {{- $clusters = append $clusters .cluster }}
  {{- /* Helm reads the version 1.0 as 1. */}}
  {{- if regexMatch "^[0-9]+$" (toString .dynamoVersion) }}{{ $_ := set . "dynamoVersion" (printf "v%v.0" .dynamoVersion) }}{{ end }}
{{- end }}
{{- range compact $clusters }}
  {{- if include "gitops-rollout.isTrue" .inCluster }}
    {{- if ne (.namespace | default $.Release.Namespace) $.Release.Namespace }}
      {{- fail (printf "settings: remove `namespace: %s`, or install the chart in that namespace" .namespace) }}
    {{- end }}
    {{- if ne $.Release.Namespace "gitops-rollout" }}{{ $_ := set . "namespace" $.Release.Namespace }}{{ end }}
  {{- end }}
{{- end }}
{{- merge $settings (dict "cache" "/var/cache/gitops-rollout" "listen" "127.0.0.1:8080") | toYaml }}
{{- end }}

{{/* The settings accept a boolean in quotes too. */}}
{{- define "gitops-rollout.isTrue" -}}
{{- if has (toString . | lower) (list "true" "yes" "on") }}true{{ end }}
{{- end }}

{{/* The access to its own cluster that the service needs, as a mapping with one key for each component. */}}
{{- define "gitops-rollout.access" -}}
{{- $settings := include "gitops-rollout.settings" . | fromYaml }}
{{- $access := dict }}
{{- range $settings.pipelines }}
  {{- if include "gitops-rollout.isTrue" (.cluster).inCluster }}
    {{- $_ := set $access "observe" true }}
    {{- if include "gitops-rollout.isTrue" .apply }}{{ $_ := set $access "apply" true }}{{ end }}
    {{- if include "gitops-rollout.isTrue" .cluster.status }}{{ $_ := set $access "status" true }}{{ end }}
    {{- if include "gitops-rollout.isTrue" (dig "dryRun" true .cluster) }}{{ $_ := set $access "dry-run" true }}{{ end }}
  {{- end }}
{{- end }}
{{- /* The admission policy of dry-run would refuse every real apply. */}}
{{- if or $access.apply (not .Values.rbac.dryRun) }}{{ $_ := unset $access "dry-run" }}{{ end }}
{{- if include "gitops-rollout.isTrue" ($settings.replicas).inCluster }}{{ $_ := set $access "replicas" true }}{{ end }}
{{- toYaml $access }}
{{- end }}

{{- define "gitops-rollout.metadata" -}}
name: gitops-rollout
namespace: {{ quote .Release.Namespace }}
labels: {app.kubernetes.io/name: gitops-rollout}
{{- end }}
