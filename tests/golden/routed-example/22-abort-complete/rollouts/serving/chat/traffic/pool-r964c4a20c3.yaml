apiVersion: inference.networking.k8s.io/v1
kind: InferencePool
metadata:
  annotations:
    argocd.argoproj.io/sync-options: ""
    gitops-rollout.io/digest: 49e51a6bae7d49b0e11a9c8ebe6161885d19525a80754a6adad25242a5164ce1
    gitops-rollout.io/seq: "21"
    kustomize.toolkit.fluxcd.io/prune: enabled
  labels:
    app.kubernetes.io/managed-by: gitops-rollout
    gitops-rollout.io/kind: ModelServing
    gitops-rollout.io/revision: r964c4a20c3
    gitops-rollout.io/workload: chat
  name: chat-r964c4a20c3
  namespace: serving
spec:
  appProtocol: http
  endpointPickerRef:
    failureMode: FailClose
    group: ""
    kind: Service
    name: r964c4a20c3-picker
    port:
      number: 9002
  selector:
    matchLabels:
      gitops-rollout.io/revision: r964c4a20c3
      modelserving.volcano.sh/entry: "true"
      modelserving.volcano.sh/name: chat
      modelserving.volcano.sh/role: server
  targetPorts:
  - number: 8000
