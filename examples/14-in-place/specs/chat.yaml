apiVersion: workload.serving.volcano.sh/v1alpha1
kind: ModelServing
metadata:
  name: chat
  namespace: serving
  annotations:
    gitops-rollout.io/policy: standard
spec:
  replicas: 4
  template:
    roles:
    - name: decode
      replicas: 1
      workerReplicas: 0
      entryTemplate:
        spec:
          containers:
          - name: main
            image: registry.example.com/vllm:0.10.1
            args: [--model, /models/chat-8b, --port, "8000"]
            ports:
            - name: http
              containerPort: 8000
            readinessProbe:
              httpGet: {path: /health, port: 8000}
            resources:
              limits:
                nvidia.com/gpu: 1
