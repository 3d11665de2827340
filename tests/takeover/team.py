"""The manifests of a team whose routes have policies, and a reader for the published ones."""

from functools import cache

import yaml

from tests import gitrepo
from tests.journeys.cases import MODEL_SERVING

GATEWAY_API = "gateway.networking.k8s.io"
CANARY = {"x-canary": "true"}


def manifest(api_version, kind, name, spec, **metadata):
    metadata = {"name": name, "namespace": "serving", **metadata}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}


def model(name, version=1):
    value = yaml.safe_load(MODEL_SERVING % (2, "ServingGroupRollingUpdate", 1))
    value["metadata"]["name"] = name
    pod = value["spec"]["template"]["roles"][0]["entryTemplate"]
    pod["metadata"] = {"labels": {"app": name}}
    pod["spec"]["containers"][0]["image"] = f"{name}:{version}"
    return value


def service(name, **port):
    spec = {"selector": {"app": name}, "ports": [{"name": "web", "port": 80, "targetPort": 8000, **port}]}
    return manifest("v1", "Service", name, spec, labels={"model": name})


def rule(backend, path="/", **fields):
    return {"matches": [{"path": {"value": path}}], "backendRefs": [{"name": backend, "port": 80}], **fields}


def route(*rules, name="models"):
    spec = {"parentRefs": [{"name": "edge", "namespace": "default"}], "rules": list(rules)}
    metadata = {"labels": {"route": name}, "annotations": {"example.com/plugins": name}}
    return manifest(f"{GATEWAY_API}/v1", "HTTPRoute", name, spec, **metadata)


def rollout(name, routes="models", **fields):
    steps = [
        {"name": "canary", "replicas": 1, "traffic": {"header": True, "weight": 20}},
        {"name": "all", "replicas": "100%"},
    ]
    spec = {"workload": f"ms/{name}", "route": routes, "gateway": {"backend": "Service"}, "steps": steps}
    spec |= {"strategy": "Parallel", "renames": "Accepted"}
    return manifest("gitops-rollout.io/v1alpha1", "RevisionRollout", name, {**spec, **fields})


def target(name="models", kind="HTTPRoute", **fields):
    return {"group": GATEWAY_API if kind == "HTTPRoute" else "", "kind": kind, "name": name, **fields}


def guard(name="keys", **spec):
    """Return a policy of a vendor that the package has never heard of."""
    return manifest("example.com/v1", "Guard", name, {"effect": name, **spec})


def files(*values, folder="specs/"):
    return {
        f"{folder}{value['kind']}-{value['metadata']['name']}.yaml": yaml.safe_dump(value) for value in values
    }


def published(world, commit="main"):
    """Return the objects of an output commit, by path."""
    return {
        path: _read_blob(world.output, blob)
        for path, blob in world.tree(commit).items()
        if ("/traffic/" in path or "/_others/" in path) and not path.endswith("kustomization.yaml")
    }


@cache
def _read_blob(repository, blob):
    return yaml.load(gitrepo.git(repository, "cat-file", "blob", blob), yaml.CSafeLoader)


def merge_all(world, limit=20):
    """Merge the gates that open, for at most this many rounds."""
    report = world.settle()
    for _ in range(limit):
        if not (gates := world.gates()):
            break
        for gate in gates:
            world.merge(gate)
        report = world.settle()
    return report
