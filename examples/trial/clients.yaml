apiVersion: v1
kind: Pod
metadata: {name: clients}
spec:
  automountServiceAccountToken: false
  terminationGracePeriodSeconds: 1
  securityContext:
    runAsNonRoot: true
    runAsUser: 65534
    seccompProfile: {type: RuntimeDefault}
  containers:
  - name: clients
    image: python:3.15-slim
    # The kubelet sets CHAT_SERVICE_HOST to the address of the Service `chat`.
    command: [python3, /trial/clients.py, $(CHAT_SERVICE_HOST), $(POD_IP)]
    env:
    - name: POD_IP
      valueFrom:
        fieldRef: {fieldPath: status.podIP}
    readinessProbe:
      httpGet: {path: /, port: 8080}
      periodSeconds: 2
      timeoutSeconds: 5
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
