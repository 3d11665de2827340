# Blocks all ingress; probes and port-forward still work. Allows egress for DNS, HTTPS, SSH and Prometheus.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: gitops-rollout
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
  egress:
  - to:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: kube-system
    ports:
    - {protocol: UDP, port: 53}
    - {protocol: TCP, port: 53}
  - ports:
    - {protocol: TCP, port: 443}
    - {protocol: TCP, port: 22}
  # Prometheus in this cluster, for checks. This is the port of its pods, not of its Service.
  - to:
    - namespaceSelector: {}
    ports:
    - {protocol: TCP, port: 9090}
