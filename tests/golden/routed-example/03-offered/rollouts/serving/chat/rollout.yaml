apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 6-8bf62ea765
approved: null
state:
  format: 8
  seq: 6
  workload:
    kind: ModelServing
  accepted:
    commit: c51e2bed6a2f2c3963f04a186f52aebc0ec84a8e
    controls:
      replicas: 4
      roles:
        server:
          replicas: 1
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
        adopt:
          key: modelserving.volcano.sh/revision
          value: 6d8f9b7c5
        backend: InferencePool
        backends:
        - Service/chat
        canaryHeader:
          name: x-chat-canary
          value: "true"
        component: server
        endpointPicker:
          name: '{revision}-picker'
          port: 9002
        hostnames:
        - chat.example.com
        name: chat-rollout
        parentRefs:
        - group: gateway.networking.k8s.io
          kind: Gateway
          name: inference-gateway
          namespace: gateways
        replaces: chat
        rules:
        - filters:
          - requestMirror:
              backendRef:
                group: ""
                kind: Service
                name: recorder
                namespace: lab
                port: 80
              percent: 5
            type: RequestMirror
          matches:
          - path:
              type: PathPrefix
              value: /v1
          - headers:
            - name: x-tenant
              type: Exact
              value: beta
            path:
              type: PathPrefix
              value: /v2
          timeouts:
            request: 300s
      onNewRevision: Replace
      parking: false
      proof: Manual
      releaseGroups: []
      renamesGraph: false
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
        name: tenth
        replicas: 25%
        soak: 0s
        traffic:
          header: true
          weight: 10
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
      suspend: false
      timeouts:
        drain: 10m
        progress: 1h
        rollback: 10m
        settle: 10s
      windows: []
  stable: rf7502c6207
  offered: r964c4a20c3
  attempt: 1
  published: {}
  routed:
    pools:
    - backend: InferencePool
      name: chat-rf7502c6207
      picker:
        name: rf7502c6207-picker
        port: 9002
      port: 8000
      revision: rf7502c6207
      selector:
        modelserving.volcano.sh/entry: "true"
        modelserving.volcano.sh/name: chat
        modelserving.volcano.sh/revision: 6d8f9b7c5
        modelserving.volcano.sh/role: server
    stage: alone
    terms:
      adopt:
        key: modelserving.volcano.sh/revision
        value: 6d8f9b7c5
      backend: InferencePool
      backends:
      - Service/chat
      canaryHeader:
        name: x-chat-canary
        value: "true"
      component: server
      endpointPicker:
        name: '{revision}-picker'
        port: 9002
      hostnames:
      - chat.example.com
      name: chat-rollout
      parentRefs:
      - group: gateway.networking.k8s.io
        kind: Gateway
        name: inference-gateway
        namespace: gateways
      replaces: chat
      rules:
      - filters:
        - requestMirror:
            backendRef:
              group: ""
              kind: Service
              name: recorder
              namespace: lab
              port: 80
            percent: 5
          type: RequestMirror
        matches:
        - path:
            type: PathPrefix
            value: /v1
        - headers:
          - name: x-tenant
            type: Exact
            value: beta
          path:
            type: PathPrefix
            value: /v2
        timeouts:
          request: 300s
  since:
    changed: "2026-05-01T12:00:00Z"
  controller: v1.1
  inventory:
  - ControllerRevision/chat-r964c4a20c3
  - ControllerRevision/chat-rf7502c6207
  - HTTPRoute/chat-rollout
  - InferencePool/chat-rf7502c6207
  - ModelServing/chat
  - ReferenceGrant/lab/serving-chat-d0cfe8
  renderer: 1
  installation: test
seal: 99ea87760cffa677ebd8f08af1f79d390ba07071c80562a93c93b42269801b42
