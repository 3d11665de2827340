apiVersion: gitops-rollout.io/v1alpha1
kind: Rollout
metadata:
  name: chat
  namespace: serving
fence: 21-c7860b40b2
approved: null
state:
  format: 8
  seq: 21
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
      deletion: Gate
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
      proof: Manual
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
        name: tenth
        replicas: 25%
        soak: 0s
        traffic:
          header: true
          weight: 10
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
      suspend: false
  stable: rf7502c6207
  attempt: 2
  published: {}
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
    retiring:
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
    changed: "2026-05-01T12:02:00Z"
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
seal: 004d78eb71623a6e77c3ea5a38e6a4258a4806fc36ca76e9018f8c8a163f12a3
