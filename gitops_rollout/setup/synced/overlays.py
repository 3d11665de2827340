"""Write the overlay that yields a target's servers exactly as their sync object applies them."""

import posixpath
import re
from collections.abc import Iterable, Set
from contextlib import suppress
from dataclasses import dataclass, field, replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.semantics.flux_variables import has_expressions
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.setup.synced.selection import select_objects
from gitops_rollout.setup.synced.separation import Separation
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.kustomize.post_build import POST_BUILD
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.survey.builds import Built, index_objects, relative_paths
from gitops_rollout.source.survey.targets import SyncGraph, Target
from gitops_rollout.source.sync_overlays import ONLY_RELEASES, REPLACES, add_edits, translate_edits

BUILD_FOLDER = "kustomize"
"""The overlay's kustomization is in this subfolder, so that releases and policies are plain files."""
_UNVERSIONED_KINDS = re.compile(r"Namespace|Ingress|PersistentVolumeClaim|(Helm|Git|OCI)Repository")
"""Objects of these kinds name no workload, and belong to no revision."""


class NotReproduced(Exception):
    """No overlay yields the objects that the sync object applies."""


@dataclass(frozen=True, slots=True)
class Take:
    """The folders through which a pipeline reads a target's servers."""

    paths: tuple[str, ...]
    files: dict[str, str] = field(default_factory=dict)
    patch: str = ""
    """Takes the objects out of a shared build."""
    tasks: list[str] = field(default_factory=list)


class OverlayWriter:
    def __init__(self, graph: SyncGraph, target: Target, servers: Set[ObjectKey], home: str) -> None:
        self._graph = graph
        self._target = target
        self._builder = target.builder
        self._home = home
        self._folder = f"{home}/{BUILD_FOLDER}"
        self._objects = index_objects(target.objects, target.namespace)
        self._servers = servers
        self._server_files = frozenset(self._objects[key].file for key in servers)
        self._selection = select_objects(self._objects, servers)

    @property
    def is_shared(self) -> bool:
        return bool(self._selection.applications) or self._builder.has_remote_parts(self._target.inputs)

    def take_whole(self, namespace: str | None) -> Take:
        """Take all that the target applies. Raises NotReproduced or NotBuilt.

        `namespace` is the pipeline's default if it may read the user's folders without an overlay.
        """
        target = self._target
        if self._is_unchanged([target.folder], self._objects.keys(), namespace):
            return Take((target.folder,))
        if target.folder in self._builder.kustomizations:
            return self._write([target.folder], self._objects.keys(), {})
        if target.source.get("directory"):  # Argo CD would then take a kustomization for a manifest
            self._selection = replace(self._selection, needed=self._objects.keys())
            return self.separate(None)
        file = self._builder.kustomization_file(target.folder)
        listing = emit({"resources": relative_paths(target.entries, target.folder)})
        take = self._write([target.folder], self._objects.keys(), {file: listing})
        return replace(take, tasks=[f"From now on, list new manifests of that folder in {file}."])

    def separate(self, namespace: str | None) -> Take:
        """Take only the servers and their objects. Raises NotReproduced or NotBuilt."""
        with suppress(NotReproduced, NotBuilt):
            return self._separate(namespace, keeps_components=False)
        return self._separate(namespace, keeps_components=True)

    def _separate(self, namespace: str | None, *, keeps_components: bool) -> Take:
        target = self._target
        builder = self._builder
        parts = Separation(builder, self._objects, self._selection, self._server_files, keeps_components)
        resources, lost = parts.take_entries(target.folder, target.entries, self._folder)
        if not self._server_files <= {self._objects[key].file for key in parts.taken}:
            raise NotReproduced("a component adds it")
        if not parts.moved and self._can_stay(parts.taken):
            return self._write(resources, parts.taken, parts.new_files, {ONLY_RELEASES: "true"})
        folders = sorted(set(parts.folders))
        inputs = (builder.list_read([folder]) for folder in folders)
        has_own_folders = all(paths & self._server_files for paths in inputs)
        if has_own_folders and not parts.moved and self._is_unchanged(folders, parts.taken, namespace):
            take = Take(tuple(folders))
        else:
            take = self._write(resources, parts.taken, parts.new_files)
        tasks = []
        if parts.moved:
            tasks.append(
                f"{self._folder} has copies from {first_few(parts.moved)}. After the hand-over, edit those."
            )
        staying = [entry for entry in target.entries if entry not in lost]
        if set(lost) - set(parts.moved):
            file = builder.kustomization_file(target.folder)
            parts.remainders[file] = emit({"resources": relative_paths(staying, target.folder)})
            tasks.append(f"The patch adds {file}. List new manifests of that folder there.")
        sharing = [
            other
            for other in self._graph.targets
            if other is not target and not other.inputs.isdisjoint(parts.remainders)
        ]
        if sharing and not parts.spare(target.folder, {path for other in sharing for path in other.inputs}):
            names = first_few(sorted({f"{other.title} of {other.lineage[-1].file}" for other in sharing}))
            tasks.append(f"The patch also takes them from {names}. Turn that one's pruning off first, too.")
        return replace(take, patch=parts.render_patch(), tasks=tasks)

    def _can_stay(self, taken: Set[ObjectKey]) -> bool:
        """Return whether the servers are HelmReleases, and the target can go on applying the rest."""
        releases = [key for key in self._servers if key.kind == "HelmRelease"]
        values = {
            (key.namespace, "ConfigMap", at(entry, "name"))
            for key in releases
            for entry in sequence(at(self._objects[key].value, "spec", "valuesFrom"))
        }
        return len(releases) == len(self._servers) and all(
            _UNVERSIONED_KINDS.fullmatch(key.kind) or (key.namespace, key.kind, key.name) in values
            for key in taken - self._servers
        )

    def _is_unchanged(self, folders: list[str], taken: Set[ObjectKey], namespace: str | None) -> bool:
        """Return whether the user's folders yield the taken objects without an overlay."""
        target = self._target
        # The hand-over holds for an edit that no overlay has, even if it changes nothing today.
        edits = translate_edits(target.source, "").keys()
        has_edits = any(not name.endswith(("amespace", "patches", "images")) for name in edits)
        if namespace is None or has_edits or self._has_variables(taken):
            return False
        built = []
        for folder in folders:
            built += self._builder.build_synced(folder, self._builder.list_entries(folder), {})
        return not self._list_differing(built, taken, namespace)

    def _has_variables(self, taken: Set[ObjectKey]) -> bool:
        return bool(self._target.source.get("postBuild")) and any(
            has_expressions(self._objects[key].value) for key in taken
        )

    def _list_differing(self, built: Iterable[Built], taken: Set[ObjectKey], namespace: str) -> list[str]:
        found = {key: value for key, (_, value) in index_objects(built, namespace).items()}
        wanted = {key: self._objects[key].value for key in taken}
        return sorted(
            {f"{key.kind}/{key.name}" for key in found | wanted if found.get(key) != wanted.get(key)}
        )

    def _write(
        self, resources: list[str], taken: Set[ObjectKey], files: dict[str, str], marks: Object | None = None
    ) -> Take:
        target = self._target
        base = self._builder.kustomizations.get(target.folder)
        edits = translate_edits(target.source, self._folder, base.value if base else {})
        is_child = at(target.syncer, "metadata", "labels", "kustomize.toolkit.fluxcd.io/name")
        if (
            is_child
            and not target.file
            and (edits.keys() - {"targetNamespace"} or at(target.source, "postBuild", "substitute"))
        ):
            raise NotReproduced(
                "only the cluster has that object, and its fields may hold values of a Secret"
            )
        annotations: Object = {REPLACES: target.title, **(marks or {})}
        if target.source.get("postBuild"):
            annotations[POST_BUILD] = emit(self._describe_post_build(taken), sort=False)
        value: Object = {
            "apiVersion": "kustomize.config.k8s.io/v1beta1",
            "kind": "Kustomization",
            "metadata": {"annotations": annotations},
            "resources": relative_paths(resources, self._folder),
        }
        if {key.namespace for key in taken} == {target.namespace}:
            value["namespace"] = target.namespace
        content = emit(add_edits(value, edits.values()), sort=False)
        files = {**files, posixpath.join(self._folder, "kustomization.yaml"): content}
        if differing := self._list_differing(
            self._builder.build(self._folder, files), taken, target.namespace
        ):
            raise NotReproduced(f"{first_few(differing)} would differ")
        return Take((self._home,), files)

    def _describe_post_build(self, taken: Set[ObjectKey]) -> Object:
        post_build = dict(mapping(self._target.source["postBuild"]))
        strings = [string for key in taken for string in iter_strings(self._objects[key].value)]
        for name, value in mapping(post_build.get("substitute")).items():
            if has_expressions(value) and any(f"${{{name}" in string for string in strings):
                raise NotReproduced(
                    f"its parent fills in the variable {name} with a value that Git does not state"
                )
        references: list[Json] = []
        for reference in sequence(post_build.get("substituteFrom")):
            found = self._graph.find_manifest(self._target, reference)
            references.append({**mapping(reference), "file": f"/{found.file}"} if found else reference)
        return post_build | {"substituteFrom": references} if references else post_build
