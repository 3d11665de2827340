apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: assist
  namespace: serving
fence: 1-7cb60130e4
approved: null
state:
  format: 8
  seq: 1
  workload:
    kind: DynamoGraphDeployment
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
  published: {}
  routed:
    pools:
    - backend: Service
      name: assist-rc0ba7a97c6
      port: 8000
      revision: rc0ba7a97c6
      selector:
        nvidia.com/dynamo-component: Frontend
        nvidia.com/dynamo-graph-deployment-name: assist
    stage: alone
  graphs:
  - name: assist
    revision: rc0ba7a97c6
    stage: serving
  since:
    changed: "2026-05-01T12:00:00Z"
  inventory:
  - ControllerRevision/assist-rc0ba7a97c6
  - DynamoGraphDeployment/assist
  - Service/assist-rc0ba7a97c6
  renderer: 1
  installation: test
seal: a4d33baae52281ea7980c4bc7394a37b1f6d538a8add22b3d5e267e674fde645
