"""Sync objects and charts of a repository that has no policy."""

import yaml

from tests.cli.support.plain_servers import server

URL = "https://git.example.com/team/fleet.git"


def document(api_version, kind, name, namespace="ai", **fields):
    metadata = {"name": name, "namespace": namespace}
    return yaml.safe_dump({"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields})


def application(*others, name="chat", **source):
    sources = [{"repoURL": URL, **each} for each in (source, *others)]
    spec = {"sources": sources} if others else {"source": sources[0]}
    spec["destination"] = {"name": "in-cluster", "namespace": "ai"}
    return document("argoproj.io/v1alpha1", "Application", name, "argocd", spec=spec)


def flux(path="./llm", **spec):
    spec |= {"path": path, "sourceRef": {"kind": "GitRepository", "name": "fleet"}}
    return document("kustomize.toolkit.fluxcd.io/v1", "Kustomization", "apps", "flux-system", spec=spec)


def source(kind, **spec):
    return document("source.toolkit.fluxcd.io/v1", kind, "fleet", "flux-system", spec=spec)


def helm_release(version="", **spec):
    kind = "HelmRepository" if version else "GitRepository"
    chart = {"chart": "llm" if version else "./chart", "version": version}
    chart["sourceRef"] = {"kind": kind, "name": "fleet", "namespace": "flux-system"}
    return document(
        "helm.toolkit.fluxcd.io/v2", "HelmRelease", "chat", spec={"chart": {"spec": chart}, **spec}
    )


def config_map(**data):
    return document("v1", "ConfigMap", "settings", data=data)


CHART = {
    "chart/Chart.yaml": "{apiVersion: v2, name: llm, version: 1.0.0}",
    "chart/values.yaml": "{tag: v1, login: none}",
    "chart/templates/chat.yaml": server("{{ .Values.tag }}").replace(
        "        app: chat", "        app: chat\n        helm.sh/chart: llm-{{ .Chart.Version }}"
    ),
    "chart/templates/secret.yaml": "apiVersion: v1\nkind: Secret\nmetadata:\n  name: login\n"
    "stringData:\n  a: {{ .Values.login }}\n  b: '{{ randAlphaNum 9 }}'\n",
}
FLUX = {"cluster/apps.yaml": flux(), "cluster/source.yaml": source("GitRepository", url=URL)}
REMOTE = {"repoURL": "https://charts.example.com", "chart": "llm"}


def changes(result):
    return [
        (workload["name"], workload["verdict"], component["pods"], component["gpus"])
        for workload in result.json["workloads"]
        for component in workload["components"]
        if workload["verdict"] != "NO_CHANGE"
    ]
