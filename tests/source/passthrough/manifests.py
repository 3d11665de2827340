"""Small manifests of pass-through objects, by default in the namespace `serving`."""

from tests.reconcile.support.specs import serving

GATEWAY = "gateway.networking.k8s.io/v1"
RBAC = "rbac.authorization.k8s.io/v1"
KTHENA = "networking.serving.volcano.sh/v1alpha1"


def manifest(api_version, kind, name, body="", namespace="serving"):
    place = f", namespace: {namespace}" if namespace else ""
    return f"---\napiVersion: {api_version}\nkind: {kind}\nmetadata: {{name: {name}{place}}}\n{body}\n"


def service(name="chat", selector="modelserving.volcano.sh/name: chat", extra=""):
    return manifest(
        "v1", "Service", name, f"spec: {{selector: {{{selector}}}, ports: [{{port: 80}}], {extra}}}"
    )


def route(name="chat", backend="name: chat", host="chat.example.com", namespace="serving"):
    spec = f"parentRefs: [{{name: edge}}], hostnames: [{host}], rules: [{{backendRefs: [{{{backend}}}]}}]"
    return manifest(GATEWAY, "HTTPRoute", name, f"spec: {{{spec}}}", namespace)


def exposed_workload(name):
    """Return a workload with its Service and its HTTPRoute."""
    selector = f"modelserving.volcano.sh/name: {name}"
    return serving(name) + service(name, selector) + route(name, f"name: {name}", f"{name}.example.com")
