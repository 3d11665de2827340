"""Builders for components with roles: multi-node workers and LPX components."""

from tests.workloads.dynamograph.manifests import alpha_graph, component, frontend, gpu_pod, graph, service

IMAGE = "engine:1.6.0"
NAMED = [{"name": "leader"}, {"name": "worker"}]
OVERRIDE = {"apiVersion": "grove.io/v1alpha1", "value": {"topologyConstraint": {"packDomain": "rack"}}}


def role(name, template=None, **fields):
    return {"name": name, "podTemplate": template or gpu_pod(1, IMAGE), **fields}


def shared(nodes=3, **fields):
    """Build two replicas of a multi-node worker whose roles share one template."""
    return component(replicas=2, multinode={"nodeCount": nodes}, podTemplate=gpu_pod(1, IMAGE), **fields)


def by_role(leader=None, worker=None, **fields):
    """Build two replicas of a three-node worker with a template for each role."""
    roles = [role("leader", leader), role("worker", worker)]
    return {
        "name": "decode",
        "type": "decode",
        "replicas": 2,
        "multinode": {"nodeCount": 3},
        "roles": roles,
    } | fields


def lpx(build="model/1", **fields):
    roles = [role("conductor", gpu_pod(1, "conductor:latest")), role("agent", gpu_pod(0, "agent:latest"))]
    return {"name": "decode", "type": "lpx", "lpx": {"buildId": build}, "roles": roles} | fields


def beta(worker, **spec):
    return graph(frontend(), worker, **spec)


def alpha(worker, **spec):
    """Build the v1alpha1 graph that equals `beta(worker)`, for a worker without a template of its own."""
    types = (
        {"componentType": "lpx"}
        if worker["type"] == "lpx"
        else {"componentType": "worker", "subComponentType": "decode"}
    )
    fields = {key: value for key, value in worker.items() if key not in ("name", "type")}
    return alpha_graph({"router": service("frontend"), "decode": types | fields}, **spec)


def with_sidecar(template, image="sidecar:1.7.0", **fields):
    """Add the init container that selects sidecar mode."""
    sidecar = {"name": "runtime", "image": image, "restartPolicy": "Always"} | fields
    return {"spec": template["spec"] | {"initContainers": [sidecar]}}
