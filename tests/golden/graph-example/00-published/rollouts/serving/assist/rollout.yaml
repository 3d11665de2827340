apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: assist
  namespace: serving
fence: 1-ccf14f768f
approved: null
state:
  format: 8
  seq: 1
  workload:
    kind: DynamoGraphDeployment
  accepted:
    commit: 6eb988717094a2bc43d1e162d2437937937f5542
    controls:
      components:
        Decode:
          replicas: 4
        Frontend:
          replicas: 2
        Prefill:
          replicas: 2
    policy:
      capacity:
        downtime: false
        keepStable: false
        maxUnavailable: 0
      cleanup: Merge
      compatibility: []
      deletion: Gate
      failureThreshold: 3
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
      onNewRevision: Replace
      parking: false
      proof: Manual
      releaseGroups:
      - components:
        - Frontend
        - Prefill
        - Decode
        name: serving
      renamesGraph: Accepted
      replicasFrom: Source
      retireDelay: 0s
      revisionHistoryLimit: 10
      rollbackWindow: 3
      routerPolicy:
        mode: Isolation
      soak: 0s
      steps:
      - autoSoak: false
        checks: []
        gate: Merge
        name: canary
        replicas: 1
        soak: 0s
        traffic:
          header: true
          weight: 0
      - autoSoak: false
        checks: []
        gate: Merge
        name: half
        replicas: 50%
        soak: 0s
        traffic:
          header: false
          weight: 50
      - autoSoak: false
        checks: []
        gate: Merge
        name: all
        replicas: 100%
        soak: 0s
        traffic:
          header: false
          weight: 100
      strategy: Parallel
      suspend: false
      timeouts:
        drain: 10m
        progress: 1h
        rollback: 10m
        settle: 10s
      windows: []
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
seal: 55aa15b523d5c2e84ae0180ab92a3fe7ea93366224cf4ee3a0ab1ec5239269ab
