apiVersion: apps/v1
data:
  apiVersion: nvidia.com/v1beta1
  kind: DynamoGraphDeployment
  spec:
    backendFramework: vllm
    components:
    - name: Frontend
      podTemplate:
        spec:
          containers:
          - image: registry.example.com/dynamo:1.1.1
            name: main
      type: frontend
    - name: Prefill
      podTemplate:
        spec:
          containers:
          - args:
            - --model
            - /models/assist-70b
            - --is-prefill-worker
            image: registry.example.com/dynamo:1.1.1
            name: main
            resources:
              limits:
                nvidia.com/gpu: 1
      type: prefill
    - name: Decode
      podTemplate:
        spec:
          containers:
          - args:
            - --model
            - /models/assist-70b
            image: registry.example.com/dynamo:1.1.1
            name: main
            resources:
              limits:
                nvidia.com/gpu: 1
      type: decode
kind: ControllerRevision
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    gitops-rollout.io/commit: 5d1227fdfb09214a0dcdf861b53c2318021fd245
    gitops-rollout.io/digest: cd8d612a14d82637b2361796eba0fe520faa47876834d1b3f934b4a97ee5a11c
    gitops-rollout.io/format: "1"
    gitops-rollout.io/injected: '{"*":{"gitops-rollout.io/revision":"rcd8d612a14"},"Decode":{"gitops-rollout.io/release-group":"serving"},"Frontend":{"gitops-rollout.io/release-group":"serving"},"Prefill":{"gitops-rollout.io/release-group":"serving"}}'
    gitops-rollout.io/seal: 81448e2a7b64e366ddfe03ba1b5cc2cf862ec68d2b35517761a84f203d1581c8
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    gitops-rollout.io/kind: DynamoGraphDeployment
    gitops-rollout.io/revision: rcd8d612a14
    gitops-rollout.io/workload: assist
  name: assist-rcd8d612a14
  namespace: serving
revision: 2
