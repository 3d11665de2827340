apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "gitops-rollout.metadata" . | nindent 2 }}
automountServiceAccountToken: false
{{- $files := .Files.Get "shipped.json" | fromJson }}
{{- $namespace := .Release.Namespace }}
{{- range $component, $_ := include "gitops-rollout.access" . | fromYaml }}
{{- range $path, $text := $files }}
{{- if eq (dir $path | base) $component }}
{{- $text = replace "namespace: gitops-rollout" (printf "namespace: %q" $namespace) $text }}
{{- $text = replace "serviceaccount:gitops-rollout:" (printf "serviceaccount:%s:" $namespace) $text }}
{{- range splitList "\n---\n" $text }}
{{- $object := fromYaml . }}
{{- if hasPrefix "Role" $object.kind }}{{ $_ := set $object.metadata "namespace" $namespace }}{{ end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
