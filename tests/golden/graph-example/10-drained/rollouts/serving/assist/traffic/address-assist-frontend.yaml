apiVersion: v1
kind: Service
metadata:
  annotations:
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    gitops-rollout.io/digest: 632af7672edcec6b70f2d2d0e06bf7984298df9bc3e63ea010d41863dcf6e666
    gitops-rollout.io/seq: "18"
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    app.kubernetes.io/managed-by: gitops-rollout
    gitops-rollout.io/kind: DynamoGraphDeployment
    gitops-rollout.io/workload: assist
  name: assist-frontend
  namespace: serving
spec:
  ports:
  - name: http
    port: 8000
    protocol: TCP
    targetPort: http
  selector:
    nvidia.com/dynamo-component: Frontend
    nvidia.com/dynamo-graph-deployment-name: r3f3b3ddc3e-assist
