apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 17-b606883c5f
approved: null
state:
  format: 8
  seq: 17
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
  candidate: r964c4a20c3
  attempt: 2
  published:
    lowest: 2
    partition: 2
  rejected:
    attempt: 1
    digest: 964c4a20c3cd347b4ceb9632d0fb5da74d18a92ae29d7c4ab178b8e0375735b9
    revision: r964c4a20c3
    step: all
    why: aborted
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
    - backend: InferencePool
      name: chat-r964c4a20c3
      picker:
        name: r964c4a20c3-picker
        port: 9002
      port: 8000
      revision: r964c4a20c3
      selector:
        gitops-rollout.io/revision: r964c4a20c3
        modelserving.volcano.sh/entry: "true"
        modelserving.volcano.sh/name: chat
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
    drain: "2026-05-01T12:00:00Z"
    proven: "2026-05-01T12:00:00Z"
  controller: v1.1
  inventory:
  - ControllerRevision/chat-r964c4a20c3
  - ControllerRevision/chat-rf7502c6207
  - HTTPRoute/chat-rollout
  - InferencePool/chat-r964c4a20c3
  - InferencePool/chat-rf7502c6207
  - ModelServing/chat
  - ReferenceGrant/lab/serving-chat-d0cfe8
  renderer: 1
  installation: test
  vetoes:
  - attempt: 1
    command: abort
    commit: c51e2bed6a2f2c3963f04a186f52aebc0ec84a8e
    revision: r964c4a20c3
    values:
    - digest: c949296b4e519717
      field:
      - server
      - main
      - role
      - entryTemplate
      - spec
      - containers
      - image
      image: vllm:0.10.2
      marks:
      - a49c4f783e9f05f5
seal: daeeb17d4a0daefa9e11df13ac8a3f8a7537f0bf94be94db4d13ef461e044ee3
