"""Write the Flux or Argo CD objects that apply an installation's folder and its settings from the source.

The settings have an object of their own, so a folder that cannot be applied does not hold them up. Their
ConfigMap keeps its name: the service reloads it, and refuses broken settings instead of crashing on them.

Nothing is pruned, so no merge deletes the service by accident. The sync objects in the folder are left out.
Those of the output belong to `rollouts-bootstrap`, and these would bring themselves back after a deletion.
"""

import posixpath
from dataclasses import dataclass

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Json, Object, at, mapping, name_of, namespace_of
from gitops_rollout.api.settings.installed import NAMESPACE, SELF_SYNC_LABEL, SETTINGS_KEY, SETTINGS_ORIGIN
from gitops_rollout.cluster.sync_tools.syncers import (
    API_VERSIONS,
    APPLICATION,
    APPLICATION_SET,
    GIT_REPOSITORY,
    KUSTOMIZATION,
)
from gitops_rollout.setup.deploy import shipped
from gitops_rollout.setup.deploy.sync import SyncSetup, SyncTool, build_git_repository
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts

SELF_SYNC_FILE = "self-sync.yaml"
_SETTINGS_FOLDER = "settings"
_NAME, _SETTINGS_NAME = "gitops-rollout-installation", "gitops-rollout-settings"
_HEADER = (
    "# These objects apply this folder and the settings after each merge. `install` applies this file.\n"
)
_SHARD = "sharding.fluxcd.io/key"


@dataclass(frozen=True, slots=True)
class PlaceInSource:
    """The paths of an installation in the source repository."""

    folder: str
    settings: str
    has_shared_paths: bool = True
    """Whether the settings name their files as the pod does, so that each checkout records its own."""


@dataclass(frozen=True, slots=True)
class SelfSync:
    setup: SyncSetup
    """That of an output, whose tool and namespace it shares."""
    access: Object
    branch: str
    place: PlaceInSource
    cluster: ClusterFacts

    def render(self) -> dict[str, str]:
        """Return the files, by path in the folder."""
        is_flux = self.setup.tool is SyncTool.FLUX
        objects = self._build_for_flux() if is_flux else self._build_for_argocd()
        files = self._render_generator() if is_flux else self._render_chart()
        return {
            SELF_SYNC_FILE: _HEADER + shipped.emit_all(objects),
            **{f"{_SETTINGS_FOLDER}/{name}": content for name, content in files.items()},
        }

    @property
    def _settings_folder(self) -> str:
        return posixpath.join(self.place.folder, _SETTINGS_FOLDER)

    @property
    def _settings_file(self) -> str:
        return posixpath.relpath(f"/{self.place.settings}", f"/{self._settings_folder}")

    def _render_generator(self) -> dict[str, str]:
        """Unlike kubectl and Argo CD, Flux lets a kustomization read a file outside its folder."""
        generator: Object = {
            "name": NAMESPACE,
            "namespace": NAMESPACE,
            "files": [f"{SETTINGS_KEY}={self._settings_file}"],
            "options": {"disableNameSuffixHash": True, "annotations": {SETTINGS_ORIGIN: self.place.settings}},
        }
        return {
            shipped.KUSTOMIZATION: shipped.emit_all([shipped.kustomization(configMapGenerator=[generator])])
        }

    def _render_chart(self) -> dict[str, str]:
        """Argo CD can pass any file of the repository to a chart."""
        metadata: Object = {
            "name": NAMESPACE,
            "namespace": NAMESPACE,
            "annotations": {SETTINGS_ORIGIN: self.place.settings},
        }
        template = emit({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}, sort=False)
        template += f"data:\n  {SETTINGS_KEY}: {{{{ toJson .Values.settings }}}}\n"
        return {
            "Chart.yaml": emit({"apiVersion": "v2", "name": _SETTINGS_NAME, "version": "1.0.0"}, sort=False),
            # With this extension, no tool that walks the repository takes it for a manifest.
            "templates/settings.tpl": template,
        }

    def _build_for_flux(self) -> list[Object]:
        spec: Object = {
            "sourceRef": {"kind": GIT_REPOSITORY, "name": _NAME},
            "interval": "10m",
            "retryInterval": "30s",
            "prune": False,
        }
        # Where tenants are locked down, only the account of Flux's own Kustomization may write cluster roles.
        for root in self.cluster.of_kind(KUSTOMIZATION):
            account = at(root, "spec", "serviceAccountName")
            if account and name_of(root) == namespace_of(root) == self.setup.namespace:
                spec["serviceAccountName"] = account
        patches = _leave_out(GIT_REPOSITORY, KUSTOMIZATION)
        return [
            self._build(GIT_REPOSITORY, _NAME, build_git_repository(self.access, self.branch)["spec"]),
            self._build(KUSTOMIZATION, _NAME, {**spec, "path": f"./{self.place.folder}", "patches": patches}),
            self._build(KUSTOMIZATION, _SETTINGS_NAME, {**spec, "path": f"./{self._settings_folder}"}),
        ]

    def _build_for_argocd(self) -> list[Object]:
        patches = _leave_out(APPLICATION, APPLICATION_SET)
        parameters: list[Json] = [{"name": "settings", "path": self._settings_file}]
        sources: dict[str, Object] = {
            _NAME: {"path": self.place.folder, "kustomize": {"patches": patches}},
            _SETTINGS_NAME: {"path": self._settings_folder, "helm": {"fileParameters": parameters}},
        }
        spec: Object = {
            "project": "default",  # that of the workloads seldom allows cluster roles
            "destination": {"server": "https://kubernetes.default.svc", "namespace": NAMESPACE},
            # Without self-healing, it does not restore a service that is being stopped or deleted.
            "syncPolicy": {"automated": {"prune": False}, "syncOptions": ["ServerSideApply=true"]},
        }
        repository: Object = {"repoURL": self.access["url"], "targetRevision": self.branch}
        return [
            self._build(APPLICATION, name, {"source": repository | source, **spec})
            for name, source in sources.items()
        ]

    def _build(self, kind: str, name: str, spec: Json) -> Object:
        carried = mapping(at(self.setup.objects[0], "metadata", "labels"))
        labels: Object = {SELF_SYNC_LABEL: "true", **({_SHARD: carried[_SHARD]} if _SHARD in carried else {})}
        metadata: Object = {"name": name, "namespace": self.setup.namespace, "labels": labels}
        return {"apiVersion": API_VERSIONS[kind], "kind": kind, "metadata": metadata, "spec": spec}


def _leave_out(*kinds: str) -> list[Json]:
    deletions: list[Object] = [
        {"$patch": "delete", "apiVersion": API_VERSIONS[kind], "kind": kind, "metadata": {"name": "every"}}
        for kind in kinds
    ]
    return [{"target": {"kind": value["kind"]}, "patch": emit(value, sort=False)} for value in deletions]
