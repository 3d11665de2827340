apiVersion: inference.networking.k8s.io/v1
kind: InferencePool
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ""
    gitops-rollout.io/digest: f65292d5272aa664dc5826c9e820bf6927595615d4a2c1cf50db728616c9f441
    gitops-rollout.io/seq: "24"
    kustomize.toolkit.fluxcd.io/prune: enabled
  labels:
    app.kubernetes.io/managed-by: gitops-rollout
    gitops-rollout.io/kind: ModelServing
    gitops-rollout.io/revision: rf7502c6207
    gitops-rollout.io/workload: chat
  name: chat-rf7502c6207
  namespace: serving
spec:
  appProtocol: http
  endpointPickerRef:
    failureMode: FailClose
    group: ""
    kind: Service
    name: rf7502c6207-picker
    port:
      number: 9002
  selector:
    matchLabels:
      modelserving.volcano.sh/entry: "true"
      modelserving.volcano.sh/name: chat
      modelserving.volcano.sh/revision: 6d8f9b7c5
      modelserving.volcano.sh/role: server
  targetPorts:
  - number: 8000
