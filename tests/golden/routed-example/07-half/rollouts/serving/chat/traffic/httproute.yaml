apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    gitops-rollout.io/digest: 115fd494bfe7ab8f52e149a87bb2b99abc2cc1ca835a718a591574f85f232f1c
    gitops-rollout.io/seq: "12"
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
      weight: 1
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
    - headers:
      - name: x-chat-canary
        type: Exact
        value: "true"
      path:
        type: PathPrefix
        value: /v1
    - headers:
      - name: x-tenant
        type: Exact
        value: beta
      - name: x-chat-canary
        type: Exact
        value: "true"
      path:
        type: PathPrefix
        value: /v2
    name: canary-chat-rollout-d0cfe8
    timeouts:
      request: 300s
  - backendRefs:
    - group: inference.networking.k8s.io
      kind: InferencePool
      name: chat-rf7502c6207
      weight: 90
    - group: inference.networking.k8s.io
      kind: InferencePool
      name: chat-r964c4a20c3
      weight: 10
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
