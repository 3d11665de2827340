{{- $settings := include "gitops-rollout.settings" . }}
{{- $several := gt (int .Values.replicaCount) 1 }}
{{- if and $several (not (fromYaml $settings).replicas) }}
  {{- fail "replicaCount above 1 needs `replicas: {inCluster: true}` in the settings" }}
{{- end }}
{{- if and $several .Values.cache.existingClaim }}
  {{- fail "replicas cannot share a cache; remove cache.existingClaim, or set replicaCount to 1" }}
{{- end }}
{{- $repository := required "image.repository is required: no image is published" .Values.image.repository }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "gitops-rollout.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicaCount }}
  strategy:
    type: {{ ternary "RollingUpdate" "Recreate" $several }}
  selector:
    matchLabels: {app.kubernetes.io/name: gitops-rollout}
  template:
    metadata:
      labels: {app.kubernetes.io/name: gitops-rollout}
      annotations: {{ merge (dict "checksum/settings" (sha256sum $settings)) .Values.podAnnotations | toJson }}
    spec:
      {{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
      {{- with get $.Values $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- if $several }}
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels: {app.kubernetes.io/name: gitops-rollout}
      {{- end }}
      serviceAccountName: gitops-rollout
      automountServiceAccountToken: {{ include "gitops-rollout.access" . | fromYaml | empty | not }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        {{- if not (or .Values.assignedUser (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: gitops-rollout
        {{- if .Values.image.digest }}
        image: {{ printf "%s@%s" $repository .Values.image.digest | quote }}
        {{- else }}
        image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
        {{- end }}
        args: [run, --config, /etc/gitops-rollout/gitops-rollout.yaml]
        env:
        - {name: GITOPS_ROLLOUT_CONFIG, value: /etc/gitops-rollout/gitops-rollout.yaml}
        - {name: GITOPS_ROLLOUT_METRICS_LISTEN, value: "0.0.0.0:9464"}
        {{- with .Values.extraEnv }}{{ toYaml . | nindent 8 }}{{ end }}
        ports:
        - {name: http, containerPort: 8080}
        - {name: metrics, containerPort: 9464}
        # Under a CPU limit of 100m, the start and each answer take ten times as long.
        startupProbe:
          httpGet: {path: /livez, port: metrics}
          periodSeconds: 5
          timeoutSeconds: 5
          failureThreshold: 60
        livenessProbe:
          httpGet: {path: /livez, port: metrics}
          timeoutSeconds: 10
        readinessProbe:
          httpGet: {path: /readyz, port: metrics}
          timeoutSeconds: 10
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        resources: {{ toJson .Values.resources }}
        volumeMounts:
        - {name: settings, mountPath: /etc/gitops-rollout, readOnly: true}
        - {name: git, mountPath: /run/secrets/gitops-rollout, readOnly: true}
        - {name: cache, mountPath: /var/cache/gitops-rollout}
        - {name: tmp, mountPath: /tmp}
      volumes:
      - name: settings
        configMap:
          name: gitops-rollout
      - name: git
        secret:
          secretName: {{ quote .Values.existingSecret }}
          defaultMode: 0440
      - name: cache
        {{- with .Values.cache.existingClaim }}
        persistentVolumeClaim:
          claimName: {{ quote . }}
        {{- else }}
        emptyDir:
          sizeLimit: 3Gi
        {{- end }}
      - name: tmp
        emptyDir:
          sizeLimit: 512Mi
