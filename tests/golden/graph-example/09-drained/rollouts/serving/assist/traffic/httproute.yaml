apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    gitops-rollout.io/digest: c93543e08c8eaa59de403264fe7e554b9b9d80c98fd0cbefab7d3c19d1981e5c
    gitops-rollout.io/seq: "18"
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/managed-by: gitops-rollout
    gitops-rollout.io/kind: DynamoGraphDeployment
    gitops-rollout.io/workload: assist
  name: assist
  namespace: serving
spec:
  hostnames:
  - assist.example.com
  parentRefs:
  - group: gateway.networking.k8s.io
    kind: Gateway
    name: inference-gateway
    namespace: gateways
  rules:
  - backendRefs:
    - group: ""
      kind: Service
      name: assist-rcd8d612a14
      port: 8000
      weight: 100
    matches:
    - path:
        type: PathPrefix
        value: /v1
    name: default-assist-512354
