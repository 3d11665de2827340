apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: assist
  namespace: serving
fence: 4-14c1c73ea9
approved: null
state:
  format: 8
  seq: 4
  workload:
    kind: DynamoGraphDeployment
  accepted:
    commit: 5d1227fdfb09214a0dcdf861b53c2318021fd245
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
  offered: rcd8d612a14
  attempt: 1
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
    services:
    - both:
        nvidia.com/dynamo-component: Frontend
      component: Frontend
      name: assist-frontend
      owned: true
      ports:
      - name: http
        port: 8000
        protocol: TCP
        targetPort: http
      selectors:
        rc0ba7a97c6:
          nvidia.com/dynamo-component: Frontend
          nvidia.com/dynamo-graph-deployment-name: assist
        rcd8d612a14:
          nvidia.com/dynamo-component: Frontend
          nvidia.com/dynamo-graph-deployment-name: r3f3b3ddc3e-assist
    stage: alone
    terms:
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
  graphs:
  - name: assist
    revision: rc0ba7a97c6
    stage: serving
  - name: r3f3b3ddc3e-assist
    revision: rcd8d612a14
    stage: named
  since:
    changed: "2026-05-01T12:00:00Z"
  inventory:
  - ControllerRevision/assist-rc0ba7a97c6
  - ControllerRevision/assist-rcd8d612a14
  - DynamoGraphDeployment/assist
  - HTTPRoute/assist
  - Service/assist-frontend
  - Service/assist-rc0ba7a97c6
  renderer: 1
  installation: test
seal: 25da4fa5460557165d357982de1086dbc8aa161c6263fcff08d9383bd4d3883a
