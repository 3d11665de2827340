"""A model server as a team writes it before it has any policy."""

PROBE = "readinessProbe: {httpGet: {path: /health, port: 8000}}"


def server(
    tag="v1", replicas=4, name="chat", *, image="vllm/vllm-openai", args="[]", spec="", pod="", engine=""
):
    return f"""\
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}, namespace: ai}}
spec:
  replicas: {replicas}
  {spec}
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata:
      labels:
        app: {name}
    spec:
      {pod}
      containers:
      - name: engine
        image: {image}:{tag}
        args: {args}
        resources: {{limits: {{nvidia.com/gpu: 2}}}}
""" + (f"        {engine}\n" if engine else "")


def website(tag="v1", replicas=4):
    return server(tag, replicas, "web", image="nginx").replace("nvidia.com/gpu", "cpu")
