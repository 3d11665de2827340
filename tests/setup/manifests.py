"""Model servers, and the Flux and Argo CD objects that deploy them."""

import re

import yaml

VLLM = {"image": "vllm/vllm-openai:v0.11.0", "args": ["--model", "Qwen/Qwen3-0.6B"]}


def deployment(name="chat", container=VLLM, kind="Deployment", **spec):
    pod = {"containers": [{"name": "server", "ports": [{"containerPort": 8000}], **container}]}
    template = {"metadata": {"labels": {"app": name}}, "spec": pod}
    return {
        "apiVersion": "apps/v1",
        "kind": kind,
        "metadata": {"name": name, "namespace": "serving"},
        "spec": {"replicas": 1, "selector": {"matchLabels": {"app": name}}, "template": template, **spec},
    }


def service(name="chat"):
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "namespace": "serving"},
        "spec": {"selector": {"app": name}, "ports": [{"port": 80, "targetPort": 8000}]},
    }


def document(version, kind, name, spec, **metadata):
    return "---\n" + yaml.safe_dump(
        {"apiVersion": version, "kind": kind, "metadata": {"name": name, **metadata}, "spec": spec}
    )


def flux(name, path, namespace="flux-system", **spec):
    spec = {"path": f"./{path}", "prune": True, "sourceRef": {"kind": "GitRepository", "name": "git"}, **spec}
    return document("kustomize.toolkit.fluxcd.io/v1", "Kustomization", name, spec, namespace=namespace)


def argo(name, path, **spec):
    spec = {"project": "llm", "source": {"path": path}, "syncPolicy": {"automated": {"prune": True}}, **spec}
    return document("argoproj.io/v1alpha1", "Application", name, spec)


def holds(proposal):
    tasks = "\n".join(proposal["toDo"])
    found = re.findall(r"`adopt --take`: \w+/(\S+) -n \S+, (\S+):", tasks)
    found += re.findall(r"(?:--accept |,)[A-Z]\w+/([\w-]+):([\w.]*\w)", tasks)
    return {":".join(parts) for parts in found}
