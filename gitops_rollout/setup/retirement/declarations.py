"""Find the file that declares a live sync object, and whether other clusters may apply that file too."""

import posixpath
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.cluster.sync_tools.owners import find_parent
from gitops_rollout.cluster.sync_tools.syncers import APPLICATION_SET, SyncTools, may_be_equal, may_read
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.setup.policies import OVERLAY_FOLDER
from gitops_rollout.setup.retirement.stopping import NotRetired
from gitops_rollout.source.helm.release import resolve_path
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.survey.builds import Builder, Built
from gitops_rollout.source.survey.targets import SyncGraph, Target, assume_target
from gitops_rollout.source.survey.units import contains, sample_rank
from gitops_rollout.source.sync_folders import SyncFolders
from gitops_rollout.source.sync_overlays import list_sources


@dataclass(frozen=True)
class Declarations:
    builder: Builder
    pipeline: Pipeline
    tools: SyncTools

    def list_ancestors(self, name: ObjectName) -> list[ObjectName]:
        """Return an object's parent, that one's parent, and so on."""
        lineage = [name]
        while lineage[-1] in self.tools.objects:
            parent = find_parent(lineage[-1], self.tools)
            if parent is None or parent in lineage:
                break
            lineage.append(parent)
        return lineage[1:]

    def list_targets(self, name: ObjectName) -> list[Target]:
        """Return the folders of the source branch that a live object applies."""
        return [target for target in self._list_sources(name) if target.entries]

    def _list_sources(self, name: ObjectName) -> list[Target]:
        syncer = self.tools.syncers.get(name)
        source = self.pipeline.source
        if syncer is None or name.kind == APPLICATION_SET or not may_read(syncer, source.url):
            return []
        targets = []
        for fields, (branch, _) in zip(list_sources(syncer.live), syncer.folders, strict=False):
            folder = resolve_path("", text(fields.get("path"))) or ""
            is_folder = "path" in fields or "sourceRef" in fields
            if is_folder and may_be_equal(branch, source.branch):
                targets.append(Target(self.builder, syncer.live, "", fields, folder))
        return targets

    def find(self, name: ObjectName) -> Built | None:
        """Return the document as it is written, or None if Git has none. Raises NotRetired."""
        parent = next(iter(self.list_ancestors(name)), None)
        if parent is None:
            return self._find_without_parent(name)
        if parent.kind == APPLICATION_SET:
            return self.find(parent)
        try:
            applied = [built for target in self.list_targets(parent) for built in target.objects]
        except NotBuilt as error:
            raise NotRetired(f"the folder of {parent} cannot be built: {error.problem.message}") from None
        applied += self._list_static_templates(parent)
        for file, value in sorted(applied, key=lambda built: key_of(built.value).namespace != name.namespace):
            if (value.get("kind"), key_of(value).name) == (name.kind, name.name):
                # A build may add a prefix or a suffix to the name.
                written = [
                    built
                    for built in self.builder.read_file(file)
                    if built.value.get("kind") == name.kind and key_of(built.value).name in name.name
                ]
                if written:
                    return max(written, key=lambda built: _rank(built.value, name))
        raise NotRetired(f"{parent} takes it from a remote chart, a plugin, or another branch or repository")

    def _list_static_templates(self, parent: ObjectName) -> Iterator[Built]:
        """Yield the objects of a parent's chart that are in templates without any action."""
        for target in self._list_sources(parent):
            folder = posixpath.join(target.folder, "templates")
            for file, content in self.builder.contents.items() if target.is_chart else ():
                if contains(folder, file) and b"{{" not in content:
                    yield from self.builder.read_file(file)

    def is_shared(self, path: str) -> bool:
        """Return whether more than one chain of sync objects and overlays leads to a file or folder."""
        return self._count_chains(path, ()) > 1

    def is_applied(self, file: str) -> bool:
        return any(file in target.inputs for name in self.tools.syncers for target in self.list_targets(name))

    def _find_without_parent(self, name: ObjectName) -> Built | None:
        if name not in self.tools.objects:
            return None
        found = [
            built
            for built in self.builder.search(f"kind.?: .?{name.kind}", name.name)
            if (key_of(built.value).group, built.value.get("kind")) == (name.group, name.kind)
            and key_of(built.value, name.namespace).namespace == name.namespace
            and key_of(built.value).name == name.name
            and not contains(OVERLAY_FOLDER, built.file)
        ]
        live = self.tools.objects[name]
        if len(found) > 1:
            found = [built for built in found if _locate(built.value) == _locate(live)] or found
        if len(found) > 1:
            raise NotRetired(f"both {found[0].file} and {found[1].file} declare it")
        return next(iter(found), None)

    def _count_chains(self, path: str, below: tuple[Target, ...]) -> int:
        appliers = [target for target in self._appliers if path == target.folder or path in target.inputs]
        appliers += [
            target
            for target in self._appliers
            if target.is_chart
            and "path" in target.source
            and contains(posixpath.join(target.folder, "templates"), path)
        ]
        return sum(
            max(1, self._count_chains(target.file, (*below, target)) if target.file else 0)
            for target in appliers
            if target not in below
        )

    @cached_property
    def _appliers(self) -> list[Target]:
        files = self.builder.files
        graph = SyncGraph(self.builder, SyncFolders(files.base, files.commit, self.pipeline.source.url))
        targets = [target for target in graph.written if not sample_rank(target.file)]
        declared = {target.title for target in targets}
        live = (target for name in self.tools.syncers for target in self.list_targets(name))
        targets += [target for target in live if target.title not in declared]
        return [*targets, *self._assume_unknown_roots(targets)]

    def _assume_unknown_roots(self, targets: list[Target]) -> Iterator[Target]:
        """Another cluster's sync object may be outside the repository, and apply any outermost overlay."""
        kustomizations = self.builder.kustomizations
        known = {path for target in targets for path in target.inputs}
        known.update(path for parsed in kustomizations.values() for path in parsed.resource_paths)
        for folder in sorted(kustomizations.keys() - known):
            if not contains(OVERLAY_FOLDER, folder) and not sample_rank(folder):
                yield assume_target(self.builder, folder)


def _rank(written: Object, name: ObjectName) -> tuple[int, bool]:
    key = key_of(written)
    return len(key.name), key.namespace == name.namespace


def _locate(value: Object) -> object:
    return [source.get("path") for source in list_sources(value)], at(value, "spec", "destination")
