apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    gitops-rollout.io/digest: 29161c8d8d12e541de1df612bdb1c7e7aded96b75054be2be5f3c5f85b9ac276
    gitops-rollout.io/seq: "20"
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/managed-by: gitops-rollout
    gitops-rollout.io/kind: ModelServing
    gitops-rollout.io/workload: chat
  name: chat-rollout
  namespace: serving
spec:
  hostnames:
  - chat.example.com
  parentRefs:
  - group: gateway.networking.k8s.io
    kind: Gateway
    name: inference-gateway
    namespace: gateways
  rules:
  - backendRefs:
    - group: inference.networking.k8s.io
      kind: InferencePool
      name: chat-r964c4a20c3
      weight: 100
    filters:
    - requestMirror:
        backendRef:
          group: ""
          kind: Service
          name: recorder
          namespace: lab
          port: 80
        percent: 5
      type: RequestMirror
    matches:
    - path:
        type: PathPrefix
        value: /v1
    - headers:
      - name: x-tenant
        type: Exact
        value: beta
      path:
        type: PathPrefix
        value: /v2
    name: default-chat-rollout-d0cfe8
    timeouts:
      request: 300s
