# Blocks all ingress; probes and port-forward still work. Allows egress for DNS, HTTPS, SSH and to pods.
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
  # Prometheus, also in kube-system. This is the port of its pods, not of its Service.
  - to:
    - namespaceSelector: {}
    ports:
    - {protocol: TCP, port: 9090}
  # Prometheus and the probed model servers, on whichever port they use.
  - to:
    - namespaceSelector:
        matchExpressions:
        - {key: kubernetes.io/metadata.name, operator: NotIn, values: [kube-system]}
    ports:
    - {protocol: TCP}
