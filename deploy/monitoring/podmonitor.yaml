apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: gitops-rollout
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: gitops-rollout
  podMetricsEndpoints:
  # Keep the `namespace` label of the metrics: it is the workload's namespace, not the service's.
  - port: metrics
    honorLabels: true
