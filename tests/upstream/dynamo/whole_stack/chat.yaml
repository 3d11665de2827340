apiVersion: nvidia.com/v1beta1
kind: DynamoGraphDeployment
metadata: {name: chat, namespace: serving}
spec:
  components:
  - name: Frontend
    type: frontend
    replicas: 1
    podTemplate:
      spec:
        containers:
        - name: main
          image: registry.example.com/dynamo:1.6.1
          env: [{name: DYN_MIGRATION_LIMIT, value: "3"}]
          lifecycle: {preStop: {sleep: {seconds: 5}}}
  - name: Prefill
    type: prefill
    replicas: 1
    podTemplate:
      spec:
        containers:
        - name: main
          image: registry.example.com/dynamo:1.6.1
          command: [python3, -m, dynamo.mocker]
          args:
          - --model-path=/models/chat-v1
          - --model-name=example/chat
          - --kv-bytes-per-token=1024
          - --disaggregation-mode=prefill
          resources: {limits: {nvidia.com/gpu: 1}}
  - name: Decode
    type: decode
    replicas: 2
    podTemplate:
      spec:
        containers:
        - name: main
          image: registry.example.com/dynamo:1.6.1
          command: [python3, -m, dynamo.mocker]
          args:
          - --model-path=/models/chat-v1
          - --model-name=example/chat
          - --kv-bytes-per-token=1024
          - --disaggregation-mode=decode
          - --speedup-ratio=0.25
          resources: {limits: {nvidia.com/gpu: 1}}
  - name: Planner
    type: planner
    replicas: 1
    podTemplate:
      spec:
        containers:
        - name: main
          image: registry.example.com/dynamo:1.6.1
          command: [python3, -m, dynamo.planner]
          args:
          - --config
          - '{"backend": "mocker", "model_name": "example/chat", "decode_min_endpoint": 2}'
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: chat, namespace: serving}
spec:
  parentRefs: [{name: edge}]
  hostnames: [chat.example.com]
  rules: [{backendRefs: [{name: chat-frontend, port: 8000}]}]
