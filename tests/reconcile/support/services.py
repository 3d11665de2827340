"""Journeys with Services, judged by the published objects alone: which pods does each Service select?"""

from collections import Counter

import yaml

from tests.reconcile.support.routes import open_step

GRAPH, SERVING = "DynamoGraphDeployment", "ModelServing"


def graph(image="engine:1", name="chat", frontends=1, workers=2, **labels):
    def component(name, kind, replicas):
        template = {"spec": {"containers": [{"name": "main", "image": image}]}}
        template |= {"metadata": {"labels": labels}} if labels else {}
        return {"name": name, "type": kind, "replicas": replicas, "podTemplate": template}

    components = [component("Frontend", "frontend", frontends), component("Worker", "worker", workers)]
    metadata = {"name": name, "namespace": "serving"}
    spec = {"components": components}
    return yaml.safe_dump(
        {"apiVersion": "nvidia.com/v1beta1", "kind": GRAPH, "metadata": metadata, "spec": spec}
    )


def model_serving(image="engine:1", name="chat", replicas=4, **labels):
    container = {"name": "main", "image": image, "ports": [{"containerPort": 8000}]}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    role = {"name": "server", "replicas": 1, "workerReplicas": 0, "entryTemplate": template}
    return yaml.safe_dump(
        {
            "apiVersion": "workload.serving.volcano.sh/v1alpha1",
            "kind": SERVING,
            "metadata": {"name": name, "namespace": "serving"},
            "spec": {"replicas": replicas, "template": {"roles": [role]}},
        }
    )


def service(selector, name="chat", **spec):
    spec = {"selector": selector, "ports": [{"port": 80, "targetPort": 8000}], **spec}
    metadata = {"name": name, "namespace": "serving"}
    return yaml.safe_dump({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})


def rollout(kind, route, steps=("50%", "100%"), **fields):
    spec = {"workload": f"{kind}/chat", "strategy": "Parallel", "renames": "Accepted", "steps": list(steps)}
    return yaml.safe_dump(
        {
            "apiVersion": "gitops-rollout.io/v1alpha1",
            "kind": "RevisionRollout",
            "metadata": {"name": "chat", "namespace": "serving"},
            "spec": spec | ({"route": route} if route else {}) | fields,
        }
    )


def published(world, *kinds):
    paths = (path for path in world.tree() if path.endswith(".yaml") and "/revisions/" not in path)
    names = ("dgd", "modelserving", "service", "address")
    values = (
        yaml.load(world.read(path), yaml.CSafeLoader)
        for path in paths
        if path.rpartition("/")[2].startswith(names)
    )
    return [value for value in values if value["kind"] in kinds]


def list_pods(world):
    """Yield the image and the labels of each pod, as the controllers would create it."""
    for value in published(world, GRAPH, SERVING):
        name, spec = value["metadata"]["name"], value["spec"]
        for component in spec.get("components", ()):
            own = {
                "nvidia.com/dynamo-graph-deployment-name": name,
                "nvidia.com/dynamo-component": component["name"],
                "nvidia.com/dynamo-component-type": component["type"],
                "nvidia.com/dynamo-namespace": f"serving-{name}",
            }
            yield from [_pod(component["podTemplate"], own)] * component["replicas"]
        for role in spec.get("template", {}).get("roles", ()):
            own = {"name": name, "role": role["name"], "entry": "true"}
            own = {f"modelserving.volcano.sh/{label}": text for label, text in own.items()}
            yield from [_pod(role["entryTemplate"], own)] * spec["replicas"]


def _pod(template, own):
    labels = template.get("metadata", {}).get("labels") or {}
    return template["spec"]["containers"][0]["image"], labels | own


def selected(world, name):
    """Count the pods that a published Service selects, by the tag of their image."""
    (found,) = (value for value in published(world, "Service") if value["metadata"]["name"] == name)
    selector = found["spec"]["selector"].items()
    return Counter(
        image.partition(":")[2] for image, labels in list_pods(world) if selector <= labels.items()
    )


def merge_until(world, last, name):
    """Merge the open gates up to `last`. Return each with the pods that a Service selects afterwards."""
    world.settle()
    journey = []
    while step := open_step(world):
        world.merge()
        world.settle()
        journey.append((step, dict(selected(world, name))))
        if step == last:
            break
    return journey
