image:
  # Required. The image that the release notes name, or one that you have built and pushed.
  repository: ""
  # The chart's appVersion by default. A digest replaces the tag.
  tag: ""
  digest: ""
imagePullSecrets: []

# Required. The settings file, as a mapping or as text: --set-file settings=gitops-rollout.yaml.
# The chart grants the cluster permissions that these settings need, and no others.
settings:

# The Secret with the files that the settings name. Create it yourself. It is mounted at /run/secrets/gitops-rollout.
existingSecret: gitops-rollout-git

# More than one needs `replicas: {inCluster: true}` in the settings.
replicaCount: 1

# Leave runAsUser, runAsGroup and fsGroup to the cluster, instead of setting 10001. On OpenShift this is automatic.
assignedUser: false

rbac:
  # Allow server-side dry runs to a pipeline that only observes. This needs Kubernetes 1.30.
  dryRun: true

networkPolicy:
  enabled: true
  # The namespaces whose pods the probe and the metric checks may call on any port. Empty means all but kube-system.
  probeNamespaces: []
  # Rules in addition to those, DNS, HTTPS, SSH, the API server, and port 9090 of pods.
  extraEgress: []
  # All ingress is blocked by default.
  ingress: []

monitoring:
  # A PodMonitor, alerts and a Grafana dashboard. This needs the Prometheus operator.
  enabled: false
  prometheusNamespace: monitoring
  # The labels by which your Prometheus selects PodMonitors and rules.
  labels: {}

cache:
  # A PersistentVolumeClaim to use instead of an emptyDir.
  existingClaim: ""

resources:
  requests: {cpu: 100m, memory: 320Mi, ephemeral-storage: 256Mi}
  limits: {memory: 640Mi, ephemeral-storage: 4Gi}
extraEnv: []
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
