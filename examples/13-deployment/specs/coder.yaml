apiVersion: apps/v1
kind: Deployment
metadata: {name: coder, namespace: serving}
spec:
  replicas: 4
  selector:
    matchLabels: {app: coder}
  template:
    metadata:
      labels: {app: coder}
    spec:
      containers:
      - name: main
        image: registry.example.com/vllm:0.10.1
        args: [--model, /models/coder-7b, --port, "8000"]
        ports:
        - {name: http, containerPort: 8000}
        readinessProbe:
          httpGet: {path: /health, port: 8000}
        lifecycle:
          preStop:
            sleep: {seconds: 20}
        resources:
          limits:
            nvidia.com/gpu: 1
