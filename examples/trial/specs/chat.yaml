apiVersion: apps/v1
kind: Deployment
metadata:
  name: chat
spec:
  replicas: 2
  selector:
    matchLabels: {app: chat}
  template:
    metadata:
      labels: {app: chat}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: engine
        image: python:3.15-slim
        # The file's name tells the checks to read vLLM's metrics.
        command: [python3, /trial/vllm_stand_in.py, --host=$(POD_IP), --ttft=0.15, --itl=0.03]
        args: [--version=v1, --mode=good]
        env:
        - name: POD_IP
          valueFrom:
            fieldRef: {fieldPath: status.podIP}
        ports:
        - {name: http, containerPort: 8000}
        readinessProbe:
          httpGet: {path: /health, port: 8000}
          periodSeconds: 2
          timeoutSeconds: 5
        # A deleted pod must accept requests until every node has noticed.
        lifecycle:
          preStop:
            exec: {command: [sleep, "5"]}
        resources:
          requests: {cpu: 50m, memory: 32Mi}
          limits: {memory: 128Mi}
        securityContext:
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: programs, mountPath: /trial}
      volumes:
      - name: programs
        configMap: {name: programs}
---
apiVersion: v1
kind: Service
metadata:
  name: chat
spec:
  selector: {app: chat}
  ports:
  - {name: http, port: 8000}
