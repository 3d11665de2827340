"""Follow the sync objects, from those that no other one applies to the folders and charts of all."""

import posixpath
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import takewhile

from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.semantics.budget import Budget, TooLarge
from gitops_rollout.api.semantics.flux_variables import Variables, map_strings
from gitops_rollout.source.application_sets import NotGenerated, generate_applications
from gitops_rollout.source.file_discovery import is_within, parent_folder
from gitops_rollout.source.helm.release import resolve_path
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.lint.manifests.sync_objects import is_sync_tool_object, syncs_output
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.survey.builds import Builder, Built
from gitops_rollout.source.survey.units import dns_label, sample_rank
from gitops_rollout.source.sync_folders import SyncFolders, list_synced_folders, target_namespace
from gitops_rollout.source.sync_overlays import list_sources, title_of

_KINDS = ("Kustomization", "Application", "ApplicationSet")
_GENERATED = "a template generates them"
_SYNC_KIND = re.compile(
    rb"^ *(- )?apiVersion: .?(kustomize\.toolkit\.fluxcd|argoproj)\.io/\S*\s+kind: .?(App|Kus)(?!Pro)"
    rb"|^kind: .?Application(Set)?.?\s+apiVersion: .?argoproj\.io/",
    re.MULTILINE,
)


@dataclass(frozen=True, eq=False)
class Target:
    """A folder or a chart that a sync object deploys."""

    builder: Builder
    syncer: Object
    """With the changes of its parents."""
    file: str
    """The file that declares or generates it; empty if only the cluster has it."""
    source: Object
    folder: str
    parent: Target | None = None

    @property
    def title(self) -> str:
        return title_of(self.syncer)

    @property
    def lineage(self) -> list[Target]:
        """Itself and its parents, the outermost last."""
        return [self, *(self.parent.lineage if self.parent else ())]

    @property
    def chart_parents(self) -> list[Target]:
        """The chart that renders its sync object, the chart that renders that one's, and so on."""
        return list(takewhile(lambda parent: parent.is_chart, self.lineage[1:]))

    @property
    def is_assumed(self) -> bool:
        """Whether its sync object is made up, because none was found."""
        return "apiVersion" not in self.syncer

    @property
    def is_flux(self) -> bool:
        return self.syncer["kind"] == "Kustomization"

    @property
    def is_chart(self) -> bool:
        is_local = self.folder in self.builder.charts and self.source.keys().isdisjoint(
            ("kustomize", "directory")
        )
        return not self.is_flux and (is_local or is_remote_chart(self.source))

    @property
    def namespace(self) -> str:
        return target_namespace(self.syncer)

    @cached_property
    def entries(self) -> list[str]:
        directory = None if self.is_flux else mapping(self.source.get("directory"))
        return [] if self.is_chart else self.builder.list_entries(self.folder, directory)

    @cached_property
    def inputs(self) -> frozenset[str]:
        components = (
            resolve_path(self.folder, text(path)) for path in sequence(self.source.get("components"))
        )
        return self.builder.list_inputs([*self.entries, *filter(None, components)])

    @cached_property
    def ambiguous_files(self) -> list[str]:
        """The plain files that mean something else for Flux, which builds even those with kustomize."""
        if self.is_assumed or not self.is_flux:
            return []
        return [path for path in self.entries if self.builder.is_read_otherwise_by_flux(path)]

    @cached_property
    def objects(self) -> list[Built]:
        """The objects that it applies, before Flux substitutes variables. Raises NotBuilt."""
        if self.ambiguous_files:
            with suppress(NotBuilt):
                return self.builder.build_synced(self.folder, self.entries, self.source, builds_files=True)
        return self.builder.build_synced(self.folder, self.entries, self.source)


def assume_target(builder: Builder, folder: str, namespace: str = "") -> Target:
    syncer: Object = {
        "kind": "Kustomization",
        "metadata": {"name": dns_label(folder), "namespace": namespace},
    }
    return Target(builder, syncer, builder.kustomization_file(folder), {"path": folder}, folder)


class SyncGraph:
    """The targets of a repository's sync objects."""

    def __init__(self, builder: Builder, folders: SyncFolders) -> None:
        self.builder = builder
        self._folders = folders
        self._budget = Budget()
        self._declared = [
            Built(file, value)
            for file, value in folders.declared
            if is_syncer(value) and not _is_chart_template(builder, file)
        ]
        self.targets: list[Target] = []
        self.gaps: dict[str, str] = {}
        """The reason for each file whose sync objects could not be followed."""
        self.templates: list[str] = []
        """The files that generate sync objects."""
        self.unbuilt: dict[Target, str] = {}
        """The error of each parent whose children are therefore read as they are written."""
        self.rendered: dict[Target, list[Object]] = {}
        """The objects of each app-of-apps chart that was followed."""
        self.doubtful: set[str] = set()
        """The files whose sync objects were followed, although nothing in Git applies them."""
        self.written = [
            target for declared in self._declared for target in self._list_targets(declared, None)
        ]
        self.gaps.clear()  # only those of deployed objects matter
        for declared in self._declared:
            if not sample_rank(declared.file) and self._is_root(declared):
                self._follow_root(declared)
        # Git's version comes first, because a live object may hold values from its parent's Secrets.
        for live in filter(is_syncer, folders.live):
            if live["kind"] != "ApplicationSet" and all(
                title_of(live) != target.title for target in self.targets
            ):
                self._follow(self._list_targets(Built("", live), None))
        readable = {declared.file for declared in self._declared}
        for path, content in builder.contents.items():
            is_template = is_within(path, builder.charts) or b"ResourceSet" in content
            if is_template and path not in readable and not sample_rank(path) and _SYNC_KIND.search(content):
                self.gaps[path] = _GENERATED
                self.templates.append(path)

    def follow_rendered(self, parent: Target, files: Sequence[str], values: Iterable[Object]) -> None:
        """Follow the sync objects that a chart has rendered from these templates."""
        self.rendered[parent] = list(values)
        children: list[Target] = []
        for value in filter(is_syncer, self.rendered[parent]):
            for file in files:
                if self.gaps.get(file) == _GENERATED:
                    del self.gaps[file]
            children += self._list_targets(Built(files[0], value), parent)
        # A chart that deploys itself states the values with which it runs.
        own = [child for child in children if child.is_chart and child.folder == parent.folder]
        self._follow(own if own and parent.is_assumed else children)

    def list_unapplied(self) -> set[str]:
        """Return the files of the sync objects that no other applies, unless Git shows that they are off.

        Somebody may apply them by hand. A commented entry switches one off, and so does a parent's patch.
        """
        off = set(self._commented_out)
        while (
            below := {path for target in self.written if target.file in off for path in target.inputs} - off
        ):
            off |= below
        read = {path for target in self.targets for path in target.inputs}
        return {target.file for target in self.written if not sample_rank(target.file)} - read - off

    def follow_unapplied(self, files: Set[str]) -> None:
        """Follow the sync objects in these files too. Parents come first, because they change children."""
        read = {path for target in self.written if target.file in files for path in target.inputs}
        for file in sorted(files, key=lambda file: (file in read, file)):
            if all(file != target.file and file not in target.inputs for target in self.targets):
                self.doubtful.add(file)
                self._follow(target for target in self.written if target.file == file)

    def drop_live_duplicates(self) -> None:
        """Keep Git's version of a rendered Application, unless the cluster disproves its guessed values."""
        for live in [target for target in self.targets if not target.file]:
            namesakes = [other for other in self.targets if other.title == live.title and other.chart_parents]
            wrong = [
                other
                for other in namesakes
                if other.chart_parents[-1].is_assumed and not has_same_sources(other.syncer, live.syncer)
            ]
            dropped = wrong if wrong == namesakes else [live]
            self.targets = [target for target in self.targets if target not in dropped]

    def find_generator(self, application: Object) -> Built | None:
        """Return the ApplicationSet of a live Application, as Git has it or a chart renders it."""
        references = sequence(at(application, "metadata", "ownerReferences"))
        titles = {f"{at(entry, 'kind')}/{at(entry, 'name')}" for entry in references}
        rendered = (
            Built(parent.folder, value) for parent, values in self.rendered.items() for value in values
        )
        sets = (
            built for built in (*self._declared, *rendered) if built.value.get("kind") == "ApplicationSet"
        )
        return next((built for built in sets if title_of(built.value) in titles), None)

    @cached_property
    def reached(self) -> frozenset[str]:
        """The files and folders that are deployed."""
        return frozenset(path for target in self.targets for path in (target.folder, *target.inputs))

    def list_syncers(self) -> list[Object]:
        """Return the declared sync objects as their parents apply them, unless clusters differ in that."""
        syncers = {id(target.syncer): target.syncer for target in self.targets if target.file}
        counts = Counter(map(title_of, syncers.values()))
        return [syncer for syncer in syncers.values() if counts[title_of(syncer)] == 1]

    def _has_several_roots(self, file: str) -> bool:
        """Return whether a file is deployed from more than one root, and so by several clusters."""
        appliers = [target for target in self.targets if file in target.inputs]
        # An identical child of a second root is no target of its own.
        declaring = {parent.file for target in appliers for parent in target.lineage}
        appliers += [target for target in self.targets if not declaring.isdisjoint(target.inputs)]
        return len({target.lineage[-1].file for target in appliers} - {""}) > 1

    def find_disabled(self, path: str) -> Target | None:
        """Return a target that would deploy a file or folder, if its sync object were applied."""
        files = {target.file for target in self.targets}
        unapplied = (
            target for target in self.written if target.file not in files and not sample_rank(target.file)
        )
        return next((target for target in unapplied if path in (target.folder, *target.inputs)), None)

    def find_manifest(self, target: Target, reference: Json) -> Built | None:
        """Return the manifest that a target refers to by kind and name, if Git has it as it is applied."""
        wanted = (text(at(reference, "kind")), text(at(reference, "name")))
        namespace = at(reference, "namespace") or key_of(target.syncer).namespace
        root = parent_folder(target.lineage[-1].file)
        by_rank: dict[tuple[bool, int], list[Built]] = {}
        for written in self.builder.search(f"kind.?: .?{re.escape(wanted[0])}", wanted[1]):
            if (written.value.get("kind"), key_of(written.value).name) != wanted:
                continue
            for applier in (
                other for other in (*self.targets, *self.written) if written.file in other.inputs
            ):
                for value in _list_applied(applier, written):
                    is_here = key_of(value, applier.namespace).namespace == namespace
                    # Each cluster may have its own.
                    nearness = len(posixpath.commonpath([root, applier.lineage[-1].file]))
                    by_rank.setdefault((is_here, nearness), []).append(Built(written.file, value))
            by_rank.setdefault((False, len(posixpath.commonpath([root, written.file]))), []).append(written)
        best = by_rank[max(by_rank)] if by_rank else []
        if len({built.file for built in best}) != 1:
            return None
        originals = [built.value.get("data") for built in self.builder.read_file(best[0].file)]
        return best[0] if best[0].value.get("data") in originals else None

    def read_variables(self, target: Target) -> Variables:
        """Return the variables of a target's `postBuild`, as far as Git states them."""
        values: Object = {}
        is_complete = True
        for reference in sequence(at(target.source, "postBuild", "substituteFrom")):
            found = self.find_manifest(target, reference) if at(reference, "kind") == "ConfigMap" else None
            if found and "sops" not in found.value:
                values |= mapping(found.value.get("data"))
            else:
                is_complete = False
        values |= mapping(at(target.source, "postBuild", "substitute"))
        return Variables({name: text(value) or None for name, value in values.items()}, is_complete)

    def _is_root(self, declared: Built) -> bool:
        """An object is no root if another one reads it, or reads a kustomization that leaves it out."""
        file = declared.file
        # A bootstrap object applies itself, sometimes through a child.
        own = {path for target in self.written if target.file == file for path in target.inputs}
        for other in self.written:
            if other.file == file or other.file in own or other.is_chart or sample_rank(other.file):
                continue
            lists = {entry: None for entry in other.entries if entry and entry in self.builder.kustomizations}
            if file in other.inputs or is_within(file, lists):
                return False
        return file not in self._commented_out

    @cached_property
    def _commented_out(self) -> frozenset[str]:
        kustomizations = self.builder.kustomizations.values()
        listed = {path for parsed in kustomizations for path in parsed.resource_paths}
        paths = {path for parsed in kustomizations for path in parsed.commented_paths}
        return self.builder.list_inputs(paths - listed)

    def _follow_root(self, declared: Built) -> None:
        """The bootstrap object is often not in Git. It would apply the outermost kustomization."""
        targets = list(self._list_targets(declared, None))
        folders = [folder for folder, inputs in self._outermost.items() if declared.file in inputs]
        if folders and not any(declared.file in target.inputs for target in targets):
            namespace = (
                "flux-system"
                if declared.value["kind"] == "Kustomization"
                else key_of(declared.value).namespace
            )
            targets = [assume_target(self.builder, folder, namespace) for folder in folders]
        self._follow(targets)

    @cached_property
    def _outermost(self) -> dict[str, frozenset[str]]:
        """The inputs of each kustomization that no other one lists."""
        kustomizations = self.builder.kustomizations
        listed = {path for parsed in kustomizations.values() for path in parsed.resource_paths}
        folders = sorted(kustomizations.keys() - listed - self.builder.charts.keys())
        return {folder: self.builder.list_inputs([folder]) for folder in folders if not sample_rank(folder)}

    def _follow(self, targets: Iterable[Target]) -> None:
        for target in targets:
            identity = (target.title, target.file, target.folder)
            if any(identity == (other.title, other.file, other.folder) for other in target.lineage[1:]):
                continue
            if any((other.syncer, other.source) == (target.syncer, target.source) for other in self.targets):
                continue
            self.targets.append(target)
            for child in self._list_children(target):
                self._follow(self._list_targets(child, target))

    def _list_children(self, parent: Target) -> Sequence[Built]:
        children = [declared for declared in self._declared if declared.file in parent.inputs]
        if not children:
            return []
        try:
            children = [built for built in parent.objects if is_syncer(built.value)]
        except NotBuilt as error:
            self.unbuilt[parent] = error.problem.message
        if parent.is_assumed:
            children = list(filter(self._is_root, children))
        known = replace(self.read_variables(parent), is_complete=False)
        applied = []
        for file, value in children:
            namespace = key_of(value, parent.namespace or key_of(parent.syncer).namespace).namespace
            try:
                child = (
                    map_strings(value, lambda string: known.substitute(string)[0]) if known.values else value
                )
            except TooLarge as error:
                self.gaps[file] = str(error)
            else:
                applied.append(Built(file, with_at(child, ("metadata", "namespace"), namespace)))
        return applied

    def _list_targets(self, declared: Built, parent: Target | None) -> Iterator[Target]:
        folders = self._folders
        syncers = [declared.value]
        if declared.value["kind"] == "ApplicationSet":
            try:
                syncers = generate_applications(
                    declared.value, folders.tree, folders.commit, folders.url, budget=self._budget
                )
            except NotGenerated as error:
                self.gaps[declared.file] = error.reason
                return
        for syncer in syncers:
            ours = set(list_synced_folders(syncer, folders.objects, folders.url))
            for source in list_sources(syncer):
                folder = resolve_path("", text(source.get("path"))) or ""
                exists = bool(folders.tree.folder(folders.commit, folder))
                if is_remote_chart(source) or (folder in ours and exists):
                    yield Target(self.builder, syncer, declared.file, source, folder, parent)
                elif "${" in folder:
                    self.gaps[declared.file] = "a path has a variable that Git does not state"
                elif folder and exists and declared.file:
                    self.gaps[declared.file] = "the repository's URL is not that of this one"


def is_syncer(value: Object) -> bool:
    """Return whether this is a sync object, and not one of an output branch."""
    paths = iter_strings(at(value, "spec", "generators"))
    is_output = syncs_output(value) or any(syncs_output({"spec": {"path": path}}) for path in paths)
    return is_sync_tool_object(value) and value["kind"] in _KINDS and not is_output


def _is_chart_template(builder: Builder, file: str) -> bool:
    """A template whose actions are all quoted is valid YAML, but is not applied as it is written."""
    folders = {posixpath.join(chart, "templates"): None for chart in builder.charts}
    return is_within(file, folders) and b"{{" in builder.contents.get(file, b"")


def has_same_sources(application: Object, other: Object) -> bool:
    """Return whether two Applications deploy the same. Argo CD drops the empty fields of a source."""

    def describe(value: Object) -> Json:
        return [target_namespace(value), *map(_without_empty, list_sources(value))]

    return describe(application) == describe(other)


def has_inline_values(source: Object) -> bool:
    return any(
        at(source, "helm", name) for name in ("values", "valuesObject", "parameters", "fileParameters")
    )


def _without_empty(value: Json) -> Json:
    if isinstance(value, list):
        return list(map(_without_empty, value))
    if not isinstance(value, dict):
        return value
    fields = {name: part if name == "valuesObject" else _without_empty(part) for name, part in value.items()}
    return {name: part for name, part in fields.items() if part}


def is_remote_chart(source: Object) -> bool:
    return bool(source.get("chart")) or text(source.get("repoURL")).startswith("oci://")


def _list_applied(target: Target, written: Built) -> list[Object]:
    key = key_of(written.value)
    with suppress(NotBuilt):
        values = (value for file, value in target.objects if file == written.file)
        return [value for value in values if (value.get("kind"), key_of(value).name) == (key.kind, key.name)]
    return [written.value]
