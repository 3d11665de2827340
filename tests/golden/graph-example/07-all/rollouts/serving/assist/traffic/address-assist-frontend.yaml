apiVersion: v1
kind: Service
metadata:
  annotations:
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    gitops-rollout.io/digest: b27ac0b0a28b769d7a81eb87f2e8f9919c44943ab77476f78f59d139c5bb1834
    gitops-rollout.io/seq: "12"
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
