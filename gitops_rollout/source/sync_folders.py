"""Find the Flux Kustomizations and Argo CD Applications that apply the folders of a repository."""

import posixpath
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.semantics.budget import Budget
from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.infra.ports import Entry, Trees
from gitops_rollout.source.application_sets import REMOTE_SCHEMES, NotGenerated, generate_applications
from gitops_rollout.source.file_discovery import KUSTOMIZATIONS, is_manifest, is_within, parent_folder
from gitops_rollout.source.kustomize.roots import find_reachable
from gitops_rollout.source.lint.manifests.sync_objects import (
    find_repository,
    is_sync_tool_object,
    syncs_output,
)
from gitops_rollout.source.sync_overlays import list_sources
from gitops_rollout.source.workload_mentions import read_manifest_like

_SEPARATOR = re.compile(rb"^---(?=\s)", re.MULTILINE)
_TOOL_VERSION = re.compile(rb"(\.toolkit\.fluxcd|argoproj)\.io/v\d")
IN_CLUSTER = "in-cluster"
_NAMESPACE = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?")


def list_synced_folders(syncer: Object, objects: Sequence[Object], url: str) -> Iterator[str]:
    """Yield the folders that an object syncs, unless they seem to be in another repository than `url`."""
    is_flux = syncer["kind"] == "Kustomization"
    for source in list_sources(syncer) if is_flux or syncer["kind"] == "Application" else ():
        if not (is_flux or source.get("path")):
            continue
        own_url = at(find_repository(syncer, objects), "spec", "url") if is_flux else source.get("repoURL")
        folder = _normalize(text(source.get("path")))
        is_comparable = text(own_url).startswith(REMOTE_SCHEMES) and url.startswith(REMOTE_SCHEMES)
        # Every repository has a root, so that path is no evidence.
        is_ours = same_repository(text(own_url), url) if is_comparable else bool(folder) or own_url == url
        if is_ours and not folder.startswith(".."):
            yield folder


def target_namespace(syncer: Object) -> str:
    """Return the namespace that an object gives to manifests without one; empty if it names none."""
    return text(at(syncer, "spec", "targetNamespace") or at(syncer, "spec", "destination", "namespace"))


def target_cluster(application: Object) -> str:
    """Return Argo CD's name for the cluster that an Application deploys to; empty if it has none."""
    names = [text(at(application, "spec", "destination", field)) for field in ("server", "name")]
    is_local = any(name == IN_CLUSTER or name.startswith("https://kubernetes.default") for name in names)
    return IN_CLUSTER if is_local else names[0] or names[1]


@dataclass(frozen=True)
class SyncFolders:
    """The sync objects of one commit, and the folders that they apply."""

    tree: Trees
    commit: str
    url: str = ""
    live: Sequence[Object] = ()
    """A cluster's objects. They replace their declarations, which a parent may have patched."""
    manifests: Sequence[tuple[Entry, bytes]] | None = None
    """The result of `read_manifest_like`, if the caller has it."""

    @cached_property
    def objects(self) -> list[Object]:
        """All objects of Flux and Argo CD."""
        live = list(filter(is_sync_tool_object, self.live))
        names = {(text(value["kind"]), text(at(value, "metadata", "name"))) for value in live}
        declared = [value for _, value in self.declared]
        budget = Budget()
        for _, value in self.declared:
            if value["kind"] == "ApplicationSet":
                with suppress(NotGenerated):
                    declared += filter(
                        is_sync_tool_object,
                        generate_applications(value, self.tree, self.commit, self.url, budget=budget),
                    )
        return live + [
            value for value in declared if (value["kind"], at(value, "metadata", "name")) not in names
        ]

    @cached_property
    def declared(self) -> list[tuple[str, Object]]:
        """The repository's objects as they are written, each with its file."""
        return list(self._read_declared())

    @cached_property
    def entry_points(self) -> list[tuple[str, Object]]:
        """Each existing folder that an object names, with that object."""
        return [
            (folder, syncer)
            for syncer in self.objects
            for folder in list_synced_folders(syncer, self.objects, self.url)
            if not syncs_output(syncer) and self.tree.tree(self.commit, folder) is not None
        ]

    def find_appliers(self, folder: str) -> list[Object]:
        """Return the objects that name a folder, or else those that reach it from another."""
        naming = [syncer for start, syncer in self.entry_points if start == folder]
        return naming or [
            syncer for start, syncer in self.entry_points if self._reaches(start, folder, syncer)
        ]

    def find_namespace(self, folder: str) -> str:
        """Return the namespace for a folder's manifests that name none; "" unless its appliers agree."""
        namespaces = set(map(target_namespace, self.find_appliers(folder)))
        return min(namespaces) if len(namespaces) == 1 and _NAMESPACE.fullmatch(min(namespaces)) else ""

    def list_entries(self, folder: str) -> list[str]:
        """Return the paths that a folder's kustomization lists."""
        fields = self._kustomizations.get(folder, {})
        entries = (
            entry for name in ("resources", "bases", "components") for entry in sequence(fields.get(name))
        )
        return [_normalize(posixpath.join(folder, text(entry))) for entry in entries]

    def list_inputs(self, folder: str) -> frozenset[str]:
        """Return a folder, and the files and folders that a sync of it includes."""
        starts = [folder]
        if folder not in self._kustomizations:
            starts += [path for path in self._kustomizations if is_within(path, {folder: None})]
        return find_reachable(self._includes, starts)

    def _reaches(self, start: str, folder: str, syncer: Object) -> bool:
        if start in self._kustomizations:
            return folder in self.list_inputs(start)
        is_recursive = syncer["kind"] == "Kustomization" or any(
            at(source, "directory", "recurse") for source in list_sources(syncer)
        )
        return is_recursive and is_within(folder, {start: None})

    @cached_property
    def _includes(self) -> dict[str, list[str]]:
        return {folder: self.list_entries(folder) for folder in self._kustomizations}

    @cached_property
    def _kustomizations(self) -> dict[str, Object]:
        return {
            parent_folder(entry.path): mapping(load_single_or_none(content, Limits()))
            for entry, content in self._files
            if posixpath.basename(entry.path) in KUSTOMIZATIONS
        }

    @cached_property
    def _files(self) -> list[tuple[Entry, bytes]]:
        found = self.manifests or read_manifest_like(self.tree, self.commit, "", Limits().file_bytes)
        return [
            (entry, content)
            for entry, content in found
            if posixpath.basename(entry.path) in KUSTOMIZATIONS
            or (is_manifest(entry) and _TOOL_VERSION.search(content))
        ]

    def _read_declared(self) -> Iterator[tuple[str, Object]]:
        for entry, content in self._files:
            for document in filter(_TOOL_VERSION.search, _SEPARATOR.split(content)):
                value = mapping(load_single_or_none(document, Limits()))
                if is_sync_tool_object(value):
                    namespace = self._namespace_of(value, entry.path)
                    yield entry.path, with_at(value, ("metadata", "namespace"), namespace)

    def _namespace_of(self, value: Object, path: str) -> str:
        """Return the object's own namespace, that of the nearest kustomization, or its tool's usual one."""
        namespace = text(at(value, "metadata", "namespace"))
        while path and not namespace:
            path = parent_folder(path)
            namespace = text(at(self._kustomizations.get(path), "namespace"))
        return namespace or ("argocd" if text(value["apiVersion"]).startswith("argoproj") else "flux-system")


def _normalize(path: str) -> str:
    folder = posixpath.normpath(path.lstrip("/"))
    return "" if folder == "." else folder
