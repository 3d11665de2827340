# Blocks all ingress; probes and port-forward still work. Allows egress for DNS, HTTPS, SSH and Prometheus.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: gitops-rollout
spec:
  podSelector: {}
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
  # Prometheus in this cluster, for checks. This is the port of its pods, not of its Service.
  - to:
    - namespaceSelector: {}
    ports:
    - {protocol: TCP, port: 9090}
