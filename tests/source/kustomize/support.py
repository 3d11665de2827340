"""Manifests that refer to other objects, and a reader with the real kustomize."""

import json

from tests.source.source_repo import kustomize_runner, serving
from tests.workloads.dynamograph.manifests import alpha_graph, component, graph, service


def read(repo, files, **options):
    """Commit files below `specs`, and read the source."""
    repo.write({f"specs/{path}": dump(content) for path, content in files.items()})
    return repo.read(repo.reader(builder=kustomize_runner(), **options))


def dump(content):
    """Serialize a manifest or a list of them. Text and None stay as they are."""
    if content is None or isinstance(content, str):
        return content
    documents = content if isinstance(content, list) else [content]
    return "\n---\n".join(json.dumps(document, ensure_ascii=False) for document in documents)


def manifest(kind, name, version="v1", **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def pod_spec(config="engine", image="engine:1", **fields):
    """Return a pod spec whose container reads the ConfigMap `config`."""
    container = {"name": "main", "image": image, "envFrom": [{"configMapRef": {"name": config}}]}
    return {"containers": [container], **fields}


def model_serving(pod, name="chat"):
    role = {"name": "decode", "replicas": 1, "workerReplicas": 0, "entryTemplate": {"spec": pod}}
    spec = {"replicas": 2, "template": {"roles": [role]}}
    return manifest("ModelServing", name, "workload.serving.volcano.sh/v1alpha1", spec=spec)


def beta_graph(pod):
    return graph(component(podTemplate={"spec": pod}))


def old_graph(pod):
    """Return a v1alpha1 graph, whose services are the keys of a mapping."""
    (container,) = pod["containers"]
    rest = {key: value for key, value in pod.items() if key != "containers"}
    return alpha_graph({"data": service(extraPodSpec={"mainContainer": container, **rest})})


def deployment(pod, name="twin"):
    """Return a Deployment, whose references kustomize updates by itself."""
    return manifest("Deployment", name, "apps/v1", spec={"template": {"spec": pod}})


def generator(name="engine", value="1"):
    return [{"name": name, "literals": [f"LENGTH={value}"]}]


def names(source):
    return sorted(key.name for key in (*source.specs, *source.passthrough))


def model(folder, name):
    return {f"{folder}/kustomization.yaml": "resources: [ms.yaml]", f"{folder}/ms.yaml": serving(name)}
