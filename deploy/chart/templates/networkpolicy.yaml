{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "gitops-rollout.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: gitops-rollout}
  policyTypes: [Ingress, Egress]
  egress:
  # To any address, because a node-local or cloud resolver is no pod. OpenShift's DNS pods listen on 5353.
  - ports:
    - {protocol: UDP, port: 53}
    - {protocol: TCP, port: 53}
    - {protocol: UDP, port: 5353}
    - {protocol: TCP, port: 5353}
  - ports:
    - {protocol: TCP, port: 443}
    - {protocol: TCP, port: 22}
    {{- if include "gitops-rollout.access" . | fromYaml }}
    - {protocol: TCP, port: 6443}
    {{- end }}
  - to:
    - namespaceSelector: {}
    ports:
    - {protocol: TCP, port: 9090}
  # Prometheus and the probed model servers, on whichever port they use.
  - to:
    - namespaceSelector:
        matchExpressions:
        {{- with .Values.networkPolicy.probeNamespaces }}
        - {key: kubernetes.io/metadata.name, operator: In, values: {{ toJson . }}}
        {{- else }}
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
        {{- end }}
    ports:
    - {protocol: TCP}
  {{- with .Values.networkPolicy.extraEgress }}{{ toYaml . | nindent 2 }}{{ end }}
  {{- with .Values.networkPolicy.ingress }}
  ingress: {{ toJson . }}
  {{- end }}
{{- end }}
