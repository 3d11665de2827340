# Each revision gets a copy of this endpoint picker, with its own pool in --pool-name.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: chat-picker
  namespace: serving
spec:
  replicas: 0  # only the copies run
  selector:
    matchLabels: {app: chat-picker}
  template:
    metadata:
      labels: {app: chat-picker}
    spec:
      serviceAccountName: endpoint-picker
      containers:
      - name: picker
        image: registry.example.com/epp:v1.5.0
        # Istio speaks TLS to a picker only with a DestinationRule.
        args: [--pool-name, chat, --pool-namespace, serving, --secure-serving=false]
        ports:
        - containerPort: 9002
        readinessProbe:
          grpc: {port: 9003}
