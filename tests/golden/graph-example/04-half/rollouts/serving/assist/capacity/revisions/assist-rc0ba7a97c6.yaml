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
          - image: registry.example.com/dynamo:1.1.0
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
            image: registry.example.com/dynamo:1.1.0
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
            image: registry.example.com/dynamo:1.1.0
            name: main
            resources:
              limits:
                nvidia.com/gpu: 1
      type: decode
kind: ControllerRevision
metadata:
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    gitops-rollout.io/commit: 6eb988717094a2bc43d1e162d2437937937f5542
    gitops-rollout.io/digest: c0ba7a97c66a431191588fc0b27e5961954fdd66ed0c4b594294d94f9b4ceb9c
    gitops-rollout.io/format: "1"
    gitops-rollout.io/injected: '{}'
    gitops-rollout.io/seal: 002f270c45b2d0993d599784b4a8dbd5be0bcb41ff496690da6a52f5846b9cbb
    kustomize.toolkit.fluxcd.io/prune: disabled
  labels:
    gitops-rollout.io/kind: DynamoGraphDeployment
    gitops-rollout.io/revision: rc0ba7a97c6
    gitops-rollout.io/workload: assist
  name: assist-rc0ba7a97c6
  namespace: serving
revision: 1
