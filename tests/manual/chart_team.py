"""Repositories in which Flux or Argo CD installs a model server from a remote chart."""

from contextlib import contextmanager

import yaml

from tests.commits.application import Application
from tests.manual.production import NAMESPACE
from tests.servers.chart_repositories import HelmRepository, Registry, serve
from tests.servers.sync_tools import argocd, flux
from tests.servers.sync_tools.objects import reference
from tests.source.helm.charts import chart
from tests.source.helm.origins import document, kustomization, remote_release
from tests.upstream.pod_process import path_from

APP = "kubernetes/apps/serving/chat/app"
DOMAIN = "hidden.example"
INGRESS = {
    "rules": [{"host": "{{ .Values.host }}"}],
    "defaultBackend": {"service": {"name": "chat", "port": {"number": 80}}},
}


def build_chart():
    deployment, *others = (
        value for value in Application(tag="TAG").objects(NAMESPACE) if value["kind"] != "Secret"
    )
    version = {"helm.sh/chart": 'llm-{{ .Chart.Version | replace "+" "_" }}'}
    template = deployment["spec"]["template"]
    for value in (deployment, template, *others):
        value["metadata"]["labels"] = value["metadata"].get("labels", {}) | version
    template["spec"]["containers"][0]["env"].append({"name": "TZ", "value": "{{ .Values.zone }}"})
    return chart(
        server=yaml.safe_dump_all([deployment, *others]).replace("TAG", "{{ .Values.tag }}"),
        ingress=document("networking.k8s.io/v1", "Ingress", spec=INGRESS),
        script=document("v1", "ConfigMap", "script", data={"run.sh": "echo ${HOME} $$"}),
    )


def sync_object(name, path, **spec):
    spec |= {
        "path": path,
        "prune": True,
        "interval": "10m",
        "sourceRef": {"kind": "GitRepository", "name": "specs"},
    }
    return document(*flux.KUSTOMIZATION, name, "flux-system", spec=spec)


def flux_release(registry, tag, version="0.1.0"):
    values = {
        "tag": str(tag),
        "zone": "${ZONE}",
        "host": "${APP}.${DOMAIN}",
    }
    return {f"{APP}/helmrelease.yaml": remote_release(registry.url, version, "", values=values)}


def flux_layout():
    variables = [{"kind": "ConfigMap", "name": "settings"}, {"kind": "Secret", "name": "secrets"}]
    return {
        "kubernetes/cluster/apps.yaml": sync_object("apps", "./kubernetes/apps"),
        "kubernetes/cluster/settings.yaml": document(
            "v1", "ConfigMap", "settings", "flux-system", data={"ZONE": "UTC"}
        ),
        "kubernetes/apps/kustomization.yaml": kustomization("serving/chat/ks.yaml", "system/gpu/ks.yaml"),
        "kubernetes/apps/system/gpu/ks.yaml": sync_object("gpu", "./kubernetes/apps/system/gpu/app"),
        "kubernetes/apps/system/gpu/app/driver.yaml": document("v1", "ConfigMap", "driver", "default"),
        "kubernetes/apps/serving/chat/ks.yaml": sync_object(
            "chat",
            f"./{APP}",
            targetNamespace=NAMESPACE,
            commonMetadata={"labels": {"team": "ai"}},
            dependsOn=[{"name": "gpu"}],
            postBuild={"substitute": {"APP": "chat"}, "substituteFrom": variables},
        ),
        f"{APP}/kustomization.yaml": kustomization("helmrelease.yaml", "hub.yaml"),
        f"{APP}/hub.yaml": document("v1", "Secret", "hub", "", stringData={"token": "${TOKEN}"}),
    }


@contextmanager
def serve_chart(tool, tmp_path):
    path_from("FLUX_HELM_CONTROLLER" if tool == "flux" else "ARGOCD_BINARY")  # skips before any server starts
    with serve(Registry if tool == "flux" else HelmRepository, tmp_path, has_login=False) as running:
        for version in ("0.1.0", "0.2.0"):
            running.publish(build_chart(), version)
        yield running


def deploy_with_flux(team, registry):
    team.create_repository(flux_layout() | flux_release(registry, 1))
    secrets = {"stringData": {"DOMAIN": DOMAIN, "TOKEN": "hidden-token"}}
    team.apply(reference("v1", "Secret", "flux-system", "secrets") | secrets)
    team.sync_folder("cluster", "kubernetes/cluster")
    team.until(lambda: team.call() == {"1"})


def argocd_application(team, registry, tag):
    helm = {
        "valueFiles": ["$specs/values/chat.yaml"],
        "valuesObject": {"zone": "UTC"},
        "parameters": [{"name": "tag", "value": str(tag)}],
    }
    spec = {
        "project": "default",
        "sources": [
            {"repoURL": registry.url, "chart": "llm", "targetRevision": "0.1.0", "helm": helm},
            {"repoURL": team.url, "targetRevision": "main", "ref": "specs"},
        ],
        "destination": {"server": "https://kubernetes.default.svc", "namespace": NAMESPACE},
        "syncPolicy": {"automated": {"prune": True, "selfHeal": True}},
    }
    return {"apps/chat.yaml": document(*argocd.APPLICATION, "chat", "argocd", spec=spec)}
