apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    gitops-rollout.io/digest: d2ed5525086f5fe536adc0a398306d3a71ef5c2a0e6fc7f24e6dba04418ede81
    gitops-rollout.io/seq: "8"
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
      weight: 1
    matches:
    - headers:
      - name: x-assist-canary
        type: Exact
        value: "true"
      path:
        type: PathPrefix
        value: /v1
    name: canary-assist-512354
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
