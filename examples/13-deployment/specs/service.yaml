apiVersion: v1
kind: Service
metadata: {name: coder, namespace: serving}
spec:
  selector: {app: coder}
  ports:
  - {name: http, port: 80, targetPort: 8000}
