apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    gitops-rollout.io/digest: fad21ac2114c87db366b1674a534eeb3c7f887154321db6c4247877f17059a42
    gitops-rollout.io/seq: "17"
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
      weight: 100
    matches:
    - path:
        type: PathPrefix
        value: /v1
    name: default-assist-512354
