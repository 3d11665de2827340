apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: assist
  namespace: serving
fence: 1-b172ca8b05
approved: null
state:
  format: 7
  seq: 1
  workload:
    kind: DynamoGraphDeployment
    uid: null
  accepted:
    commit: 831c3d0f02f5f380c7461d0b037bedf6541dd5ac
    controls:
      components:
        Decode:
          replicas: 4
        Frontend:
          replicas: 2
        Prefill:
          replicas: 2
    policy:
      deletion: Gate
      gateway:
        backend: Service
        canaryHeader:
          name: x-assist-canary
          value: "true"
        component: Frontend
        hostnames:
        - assist.example.com
        name: assist
        parentRefs:
        - group: gateway.networking.k8s.io
          kind: Gateway
          name: inference-gateway
          namespace: gateways
        rules:
        - matches:
          - path:
              type: PathPrefix
              value: /v1
        targetPort: 8000
      proof: Manual
      releaseGroups:
      - components:
        - Frontend
        - Prefill
        - Decode
        name: serving
      renamesGraph: Accepted
      revisionHistoryLimit: 10
      soak: 0s
      steps:
      - gate: Merge
        name: canary
        replicas: 1
        soak: 0s
        traffic:
          header: true
          weight: 0
      - gate: Merge
        name: half
        replicas: 50%
        soak: 0s
        traffic:
          weight: 50
      - gate: Merge
        name: all
        replicas: 100%
        soak: 0s
        traffic:
          weight: 100
      strategy: Parallel
      suspend: false
  stable: rc0ba7a97c6
  candidate: null
  offered: null
  attempt: 0
  published:
    header: null
    lowest: null
    partition: null
    split: null
    step: null
    weight: null
  rejected: null
  held: null
  withdraw: null
  routed:
    pools:
    - backend: Service
      name: assist-rc0ba7a97c6
      picker: null
      port: 8000
      revision: rc0ba7a97c6
      selector:
        nvidia.com/dynamo-component: Frontend
        nvidia.com/dynamo-graph-deployment-name: assist
    retiring: []
    stage: alone
    terms: null
  graphs:
  - name: assist
    replicas: null
    restart: null
    revision: rc0ba7a97c6
    stage: serving
  routerPolicy: null
  since:
    changed: "2026-05-01T12:00:00Z"
    drain: null
    proven: null
  adopted: null
  baselines: []
  stables: []
  inventory:
  - ControllerRevision/assist-rc0ba7a97c6
  - DynamoGraphDeployment/assist
  - Service/assist-rc0ba7a97c6
  renderer: 1
  installation: test
seal: 1ae6f6b8c207430636a05bd5a55873f0e423313e8fe07b19c8e109630e5cd493
