apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    gitops-rollout.io/digest: f28b8ff6320d000f4328b0089e698abf4af86d579123d35ae108b2f76b45c21a
    gitops-rollout.io/seq: "17"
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
      name: chat-rf7502c6207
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
