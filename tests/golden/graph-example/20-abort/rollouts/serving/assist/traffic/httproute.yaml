apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    gitops-rollout.io/digest: 99259149c7727203cb831d3586a0c2da0a06c091eab6d242ccc1e1db30176b74
    gitops-rollout.io/seq: "12"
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
      name: assist-rc0ba7a97c6
      port: 8000
      weight: 50
    - group: ""
      kind: Service
      name: assist-rcd8d612a14
      port: 8000
      weight: 50
    matches:
    - path:
        type: PathPrefix
        value: /v1
    name: default-assist-512354
