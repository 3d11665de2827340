# deploy/base blocks all ingress. This opens the metrics port, but not the dashboard, to the namespace of your Prometheus.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: gitops-rollout-metrics
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: gitops-rollout
  policyTypes: [Ingress]
  ingress:
  - from:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
    ports:
    - port: metrics
