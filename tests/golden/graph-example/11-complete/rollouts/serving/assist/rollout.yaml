apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: assist
  namespace: serving
fence: 24-e61e4b8a05
approved: null
state:
  format: 7
  seq: 24
  workload:
    kind: DynamoGraphDeployment
    uid: null
  accepted:
    commit: 53acab7350c6090b9c162b0e31ae78f45f4d351f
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
  stable: rcd8d612a14
  candidate: null
  offered: null
  attempt: 1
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
      name: assist-rcd8d612a14
      picker: null
      port: 8000
      revision: rcd8d612a14
      selector:
        nvidia.com/dynamo-component: Frontend
        nvidia.com/dynamo-graph-deployment-name: r3f3b3ddc3e-assist
    retiring:
    - backend: Service
      name: assist-rc0ba7a97c6
      picker: null
      port: 8000
      revision: rc0ba7a97c6
      selector:
        nvidia.com/dynamo-component: Frontend
        nvidia.com/dynamo-graph-deployment-name: assist
    services:
    - both: {}
      component: Frontend
      guarded: false
      name: assist-frontend
      owned: false
      owner: null
      ports:
      - name: http
        port: 8000
        protocol: TCP
        targetPort: http
      selectors:
        rcd8d612a14:
          nvidia.com/dynamo-component: Frontend
          nvidia.com/dynamo-graph-deployment-name: r3f3b3ddc3e-assist
      written: {}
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
  - name: r3f3b3ddc3e-assist
    replicas: null
    restart: null
    revision: rcd8d612a14
    stage: serving
  routerPolicy: null
  since:
    changed: "2026-05-01T12:02:00Z"
    drain: null
    proven: null
  adopted: null
  baselines: []
  stables:
  - rc0ba7a97c6
  inventory:
  - ControllerRevision/assist-rc0ba7a97c6
  - ControllerRevision/assist-rcd8d612a14
  - DynamoGraphDeployment/r3f3b3ddc3e-assist
  - HTTPRoute/assist
  - Service/assist-frontend
  - Service/assist-rc0ba7a97c6
  - Service/assist-rcd8d612a14
  renderer: 1
  installation: test
seal: 52ee70419761e4ce6be64264f0a8de063be253c1baa87133083ff202b687af1d
