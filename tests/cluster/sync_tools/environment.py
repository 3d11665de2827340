"""A team whose repositories a sync tool reads over HTTP, with a namespace of its own."""

import time
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache

import yaml

from tests import gitrepo
from tests.cluster.support.applying import ApplyingPipeline, create_applying_pipeline
from tests.project.checkout import ROOT, build_kustomization
from tests.servers import git_http
from tests.servers.kthena import KthenaPlayer
from tests.servers.sync_tools import SyncTool, argocd, flux
from tests.servers.sync_tools.objects import reference, with_metadata

SYNC_KINDS = {"flux": (flux.KUSTOMIZATION, flux.REPOSITORY), "argocd": (argocd.SET, argocd.APPLICATION)}
_WAIT_SECONDS = 90


@cache
def _shipped(folder):
    return yaml.safe_dump_all(build_kustomization(ROOT / "deploy" / folder))


@dataclass
class Environment:
    tool: SyncTool
    pipeline: ApplyingPipeline
    git: git_http.GitServer
    kthena: KthenaPlayer

    @property
    def objects(self):
        return self.tool.objects

    @property
    def namespace(self):
        return self.pipeline.namespace

    def apply(self, *values):
        for value in values:
            answer = self.objects.apply(value, "kubectl")
            assert answer.status in (200, 201), answer.message

    def until(self, holds):
        """Let the tool and Kthena work until a condition holds."""
        self.tool.refresh()
        end = time.monotonic() + _WAIT_SECONDS
        while not holds():
            assert time.monotonic() < end, [
                (value["metadata"]["name"], value.get("status"))
                for kind in SYNC_KINDS[self.tool.name]
                for value in self.objects.list(*kind)
            ]
            self.kthena.tick()
            time.sleep(0.2)

    def shipped(self):
        """Return the objects of deploy/flux or deploy/argocd, for this team's output."""
        text = _shipped(self.tool.name)
        url = self.git.url("output.git")
        return list(yaml.safe_load_all(text.replace("https://git.example.com/serving/rollouts.git", url)))

    def sync_object(self, name):
        """Return a reference to a Kustomization or an Application."""
        kind = flux.KUSTOMIZATION if self.tool.name == "flux" else argocd.APPLICATION
        return reference(*kind, self.tool.namespace, name)

    def syncing(self, name, path, **fields):
        """Return a Kustomization or an Application that syncs a folder of the source, and prunes."""
        value = self.sync_object(name)
        if self.tool.name == "flux":
            source = {"kind": "GitRepository", "name": "specs"}
            return value | {
                "spec": {"sourceRef": source, "path": path, "interval": "10m", "prune": True, **fields}
            }
        value["metadata"]["finalizers"] = [argocd.FINALIZER]
        spec = {
            "project": "default",
            "source": {"repoURL": self.git.url("specs.git"), "targetRevision": "main", "path": path},
            "destination": {"server": "https://kubernetes.default.svc", "namespace": self.namespace},
            "syncPolicy": {"automated": {"enabled": True, "prune": True, "selfHeal": True}},
        }
        return value | {"spec": spec | fields}

    def commit_objects(self, path, *values):
        """Commit a file to the source, outside the specs."""
        gitrepo.commit_files(self.pipeline.team.source, "main", {path: yaml.safe_dump_all(values) or None})

    def uids(self):
        """Return the uid and generation of each object in the namespace, pods included."""
        pods = self.objects.server.ask("GET", f"/api/v1/namespaces/{self.namespace}/pods").body["items"]
        values = self.pipeline.objects() | {f"Pod/{pod['metadata']['name']}": pod for pod in pods}
        return {
            name: (value["metadata"]["uid"], value["metadata"].get("generation"))
            for name, value in values.items()
            if "deletionTimestamp" not in value["metadata"]
        }

    def applied(self):
        """Return the workload's condition Applied."""
        (workload,) = self.pipeline("status", "-o", "json").json["workloads"]
        return next(condition for condition in workload["conditions"] if condition["type"] == "Applied")

    def is_synced(self):
        return self.applied()["status"] == "True"

    def delete_output_syncers(self):
        """Delete the shipped objects and their children, and orphan what those have applied."""
        for value in self.shipped():
            self.objects.delete(value)
        kind = flux.KUSTOMIZATION if self.tool.name == "flux" else argocd.APPLICATION

        def delete_children():
            children = [value for value in self.objects.list(*kind) if "rollouts/" in str(value["spec"])]
            return not [self.objects.delete(value) for value in children]

        self.until(delete_children)

    def grant_access(self):
        """Create the Secrets with which the tool reads both repositories."""
        credentials = {"username": self.git.username, "password": self.git.password}
        secret = reference("v1", "Secret", self.tool.namespace, "rollouts-read")
        if self.tool.name == "argocd":
            secret = with_metadata(secret, "labels", {"argocd.argoproj.io/secret-type": "repo-creds"})
            self.apply(secret | {"stringData": credentials | {"url": self.git.url("")}})
            return
        spec = {"url": self.git.url("specs.git"), "ref": {"branch": "main"}, "interval": "10m"}
        source = reference(*flux.REPOSITORY, self.tool.namespace, "specs")
        self.apply(secret | {"stringData": credentials})
        self.apply(source | {"spec": spec | {"secretRef": {"name": "rollouts-read"}}})


@contextmanager
def open_environment(tool, folder):
    server = tool.objects.server
    pipeline = create_applying_pipeline(server, folder)
    output = {"url": str(pipeline.team.output), "flux": tool.name == "flux"}
    pipeline.overrides.update(apply=False, output=output)
    with git_http.serve(folder) as git:
        environment = Environment(tool, pipeline, git, KthenaPlayer(server, pipeline.namespace, "chat"))
        environment.grant_access()
        try:
            yield environment
        finally:
            with tool.paused:  # a sync in progress could create further sync objects
                _remove_sync_objects(tool)
                if tool.real:  # it cannot be paused
                    time.sleep(5)
                    _remove_sync_objects(tool)


def _remove_sync_objects(tool):
    while found := [value for kind in SYNC_KINDS[tool.name] for value in tool.objects.list(*kind)]:
        for value in found:
            tool.objects.patch(value, {"metadata": {"finalizers": None}}, "test")
            tool.objects.delete(value)
    if tool.name == "argocd":
        tool.objects.patch(argocd.INSTALLED[-1], {"spec": {"syncWindows": None}}, "test")
