"""Write the sync object that creates the output's sync objects in a cluster that is rebuilt from Git.

It is a sync object of its own, so that no patch, namespace or variable of the user's root changes them. It
never prunes. The service is not included, because it needs a Secret that Git does not have.
"""

import posixpath
from collections.abc import Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping
from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.cluster.sync_tools.syncers import (
    API_VERSIONS,
    APPLICATION,
    KUSTOMIZATION,
    SyncTools,
    may_read,
)
from gitops_rollout.output.object_names import name_of
from gitops_rollout.setup.deploy import shipped
from gitops_rollout.source.lint.manifests.sync_objects import find_repository, is_sync_tool_object
from gitops_rollout.source.survey.builds import Builder
from gitops_rollout.workloads.values import without

_HEADER = "# Creates the sync objects of gitops-rollout's output when the cluster is rebuilt from Git.\n"
_FILTERS = ("ignore", "sparseCheckout")


def find_sync_file(builder: Builder, pipeline: Pipeline) -> str:
    """Return the file in which `init` has written the output's sync objects; empty if there is none."""
    output = pipeline.output
    for file in builder.contents:
        if posixpath.basename(file) not in ("sync.yaml", f"sync-{pipeline.name}.yaml"):
            continue
        values = [built.value for built in builder.read_file(file) if is_sync_tool_object(built.value)]
        for syncer in SyncTools({name_of(value, ""): value for value in values}).syncers.values():
            if syncer.paths_below(output.root, output.branch) and may_read(syncer, output.url):
                return file
    return ""


def name_bootstrap(pipeline: Pipeline) -> str:
    return "rollouts-bootstrap" if pipeline.name == "default" else f"rollouts-bootstrap-{pipeline.name}"


@dataclass(frozen=True, slots=True)
class Bootstrap:
    pipeline: Pipeline
    tools: SyncTools
    sync_file: str
    model: Object
    """A live Kustomization or Application whose namespace and permissions the new one gets."""
    namespaces: Sequence[Object]
    """The Namespaces that only the retired owners created."""

    @property
    def _folder(self) -> str:
        return posixpath.join(posixpath.dirname(self.sync_file), name_bootstrap(self.pipeline))

    def render_folder(self) -> dict[str, str]:
        """Return the files that the sync object reads, besides `sync_file`."""
        files = {"namespaces.yaml": shipped.emit_all(self.namespaces)} if self.namespaces else {}
        if self.model["kind"] == KUSTOMIZATION:
            # Unlike kubectl, Flux lets a kustomization list a file outside its folder.
            resources = [f"../{posixpath.basename(self.sync_file)}", *files]
            files[shipped.KUSTOMIZATION] = shipped.emit_all([shipped.kustomization(resources=resources)])
        return {f"{self._folder}/{name}": content for name, content in files.items()}

    def render_sync_objects(self) -> str:
        metadata = {"name": name_bootstrap(self.pipeline), "namespace": name_of(self.model, "").namespace}
        build = self._build_for_flux if self.model["kind"] == KUSTOMIZATION else self._build_for_argocd
        return _HEADER + shipped.emit_all(build({**metadata}))

    def _build_for_flux(self, metadata: Object) -> list[Object]:
        objects: list[Object] = []
        reference: Json = {"namespace": metadata["namespace"], **mapping(at(self.model, "spec", "sourceRef"))}
        repository = find_repository(self.model, self.tools.objects.values())
        if any(at(repository, "spec", name) for name in _FILTERS):  # they may leave out the installation
            own: Object = {**metadata, "namespace": at(repository, "metadata", "namespace")}
            reference = {"kind": repository["kind"], **own}
            objects.append(
                _build_object("GitRepository", own, without(mapping(repository["spec"]), _FILTERS))
            )
        spec: Object = {
            "interval": "10m",
            "retryInterval": "30s",
            "sourceRef": reference,
            "path": f"./{self._folder}",
            "prune": False,
        }
        if account := at(self.model, "spec", "serviceAccountName"):
            spec["serviceAccountName"] = account
        return [*objects, _build_object(KUSTOMIZATION, metadata, spec)]

    def _build_for_argocd(self, metadata: Object) -> list[Object]:
        source = self.pipeline.source
        # Argo CD finds the credentials by the spelling of the URL.
        urls = (url for syncer in self.tools.syncers.values() for url in syncer.urls)
        folder = posixpath.dirname(self.sync_file)
        files = [posixpath.relpath(file, folder or ".") for file in (self.sync_file, *self.render_folder())]
        spec: Object = {
            "project": at(self.model, "spec", "project") or "default",
            "source": {
                "repoURL": at(self.model, "spec", "source", "repoURL")
                or next((url for url in urls if same_repository(url, source.url)), source.url),
                "targetRevision": source.branch,
                "path": folder or ".",
                "directory": {"recurse": True, "include": f"{{{','.join(files)}}}"},
            },
            "destination": {"server": "https://kubernetes.default.svc", "namespace": metadata["namespace"]},
            "syncPolicy": {"automated": {"prune": False}},
        }
        return [_build_object(APPLICATION, metadata, spec)]


def _build_object(kind: str, metadata: Object, spec: Object) -> Object:
    return {"apiVersion": API_VERSIONS[kind], "kind": kind, "metadata": metadata, "spec": spec}
