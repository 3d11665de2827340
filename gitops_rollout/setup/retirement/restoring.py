"""Plan the two commits that reverse a retirement."""

import posixpath
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property, partial

from gitops_rollout.api.documents.load import Document, Limits
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.policy.parsing import GROUP
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import Spec
from gitops_rollout.cluster.sync_tools.syncers import APPLICATION, APPLICATION_SET, HELM_RELEASE
from gitops_rollout.setup.retirement import stopping
from gitops_rollout.setup.retirement.chart_templates import remove_block
from gitops_rollout.setup.retirement.file_edits import FileEdits
from gitops_rollout.setup.retirement.retiring import remove_bootstrap_objects
from gitops_rollout.setup.synced.dependants import WAITED_FOR, restore_references
from gitops_rollout.source.helm.release import resolve_path
from gitops_rollout.source.helm.version_selectors import without_version_selectors
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.kustomize.post_build import substitute_document
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.passthrough.sync_review import key_of_workload
from gitops_rollout.source.retired_owners import RECORD_FILE, RetiredOwner, RetirementRecord, read_declared
from gitops_rollout.source.survey.builds import Builder, Built
from gitops_rollout.source.survey.targets import SyncGraph, Target, has_same_sources
from gitops_rollout.source.sync_folders import SyncFolders
from gitops_rollout.source.sync_overlays import list_sources, title_of
from gitops_rollout.workloads.values import without


@dataclass(frozen=True)
class Restorer:
    builder: Builder
    pipeline: Pipeline
    record: RetirementRecord
    stopped: Sequence[Object]
    """The old owners that are stopped in the cluster."""

    def remove_bootstrap(self) -> dict[str, str]:
        """Return the changed files after which the output's sync objects can be deleted for good."""
        if not (files := self.record.bootstrap.get(self.pipeline.name)):
            return {}
        edits = FileEdits(self.builder)
        remove_bootstrap_objects(edits, files[0], self.pipeline)
        edits.files |= {file: "" for file in files[1:] if file in self.builder.contents}
        self._unlist_deleted(edits)
        remaining = {
            name: files for name, files in self.record.bootstrap.items() if name != self.pipeline.name
        }
        return {**edits.files, RECORD_FILE: replace(self.record, bootstrap=remaining).render()}

    def restore_owners(self) -> dict[str, str]:
        """Return the changed files in which the owners are active, and find no policy in their folders."""
        edits = FileEdits(self.builder)
        remaining = tuple(owner for owner in self.record.owners if owner not in self._retired)
        for owner in self._retired:
            place = (owner.file, owner.declaration, owner.patch)
            staying = {
                other.name for other in remaining if (other.file, other.declaration, other.patch) == place
            }
            selects = partial(_has_title, owner.declaration)
            if owner.templated:
                if not staying and (template := edits.read(owner.file)):
                    edits.files[owner.file] = remove_block(template, owner.name)
            elif owner.declaration.startswith(f"{APPLICATION_SET}/"):
                edits.change(owner.file, selects, partial(stopping.skip_members, names=sorted(staying)))
            elif owner.patch and not staying:
                for path in (("patches",), ("spec", "patches")):
                    edits.remove_entries(owner.patch, path, partial(stopping.is_patch_for, owner.declaration))
            elif not staying:
                edits.change(owner.file, selects, stopping.restore)
        # A file that several clusters share may wait for an owner only once none of them has it retired.
        resumed = {key_of(owner).name for owner in self._owners} - {owner.name for owner in remaining}
        for file in {built.file for built in self.builder.search(WAITED_FOR, WAITED_FOR)}:
            edits.change(file, bool, partial(restore_references, owners=resumed))
        for file in {built.file for built in self._applied if _is_policy(built.value)}:
            edits.change(file, _is_policy, lambda _: {})
        self._unlist_deleted(edits)
        record = {RECORD_FILE: replace(self.record, owners=remaining).render()} if self._retired else {}
        return edits.files | record

    def why_not_deployed(self, spec: Spec, source: Source) -> str:
        """Return why no old owner would deploy a workload as the source has it; empty if one would."""
        key = key_of_workload(spec)
        known = {title_of(owner) for owner in self._owners} | {
            title_of(built.value) for built in self._applied if built.value.get("kind") == HELM_RELEASE
        }
        for origin, rendered in source.rendered_origins.items():
            title = f"{origin.kind}/{origin.name}"
            if key in rendered.objects and title in known:
                copied = (entry for entry in self._retired if f"{entry.kind}/{entry.name}" == title)
                file = next((entry.file for entry in copied if not entry.rendered), "")
                if file and not self._is_exact_copy(rendered.manifest):
                    return f"the pipeline renders a copy of {file}, which its owner would ignore"
                file = self._find_differing(origin, rendered.manifest)
                return f"its owner would build {file} differently" if file else ""
        kind = source.kinds[key.kind]
        for file, value in self._applied:
            if key_of(value, key.namespace) == key:
                written = kind.check(value, key.namespace).spec
                is_equal = written and forms_equal(kind.canonical(written.text), kind.canonical(spec.text))
                return "" if is_equal else f"its owner would build {file} differently"
        return "no stopped or retired owner deploys it"

    def _is_exact_copy(self, manifest: Object) -> bool:
        """An ApplicationSet keeps its retired members up to date, so the cluster shows what they deploy."""
        members = (live for live in self.stopped if at(live, "metadata", "ownerReferences"))
        return manifest["kind"] == APPLICATION and any(
            title_of(live) == title_of(manifest) and has_same_sources(live, manifest) for live in members
        )

    def list_reverted(self, source: Source) -> list[str]:
        """Return the other objects that an old owner would build differently from the source."""
        objects = source.passthrough
        return [f"{key.kind}/{key.name}" for key in objects if self._find_differing(key, objects[key].value)]

    def _find_differing(self, key: ObjectKey, wanted: Object) -> str:
        """Return the file from which an owner builds an object with other content; empty if none does."""
        same = (built for built in self._applied if key_of(built.value, key.namespace) == key)
        return next((file for file, value in same if _content_of(value) != _content_of(wanted)), "")

    @cached_property
    def _retired(self) -> list[RetiredOwner]:
        return [owner for owner in self.record.owners if owner.pipeline == self.pipeline.name]

    @cached_property
    def _owners(self) -> list[Object]:
        """A rebuilt cluster has only the declarations, but a live object also has its parents' patches."""
        files = self.builder.files
        live = {title_of(owner) for owner in self.stopped}
        missing = (owner for owner in self._retired if f"{owner.kind}/{owner.name}" not in live)
        declared = (read_declared(owner, files.base, files.commit) for owner in missing)
        return [*self.stopped, *(owner for owner in declared if "kind" in owner)]

    @cached_property
    def _applied(self) -> list[Built]:
        return list(self._build_folders(self._owners))

    def _build_folders(self, owners: Iterable[Object]) -> Iterator[Built]:
        for owner in owners:
            for source in list_sources(owner):
                if owner["kind"] != HELM_RELEASE and ("path" in source or "sourceRef" in source):
                    folder = resolve_path("", text(source.get("path"))) or ""
                    with suppress(NotBuilt):
                        yield from self._substitute(Target(self.builder, owner, "", source, folder))

    def _substitute(self, target: Target) -> list[Built]:
        if not target.source.get("postBuild"):
            return target.objects
        files = self.builder.files
        graph = SyncGraph(self.builder, SyncFolders(files.base, files.commit, self.pipeline.source.url))
        # The declared file tells which cluster's ConfigMap is meant.
        file = next((owner.file for owner in self._retired if owner.declaration == target.title), "")
        variables = graph.read_variables(replace(target, file=file))
        return [
            Built(
                file,
                mapping(substitute_document(Document(1, 1, value, b""), file, variables, Limits()).value),
            )
            for file, value in target.objects
        ]

    def _unlist_deleted(self, edits: FileEdits) -> None:
        deleted = {file for file, content in edits.files.items() if not content}
        for folder, parsed in self.builder.kustomizations.items():
            file = self.builder.kustomization_file(folder)
            if file not in deleted and (listed := deleted.intersection(parsed.resource_paths)):
                edits.remove_entries(file, ("resources",), partial(_is_among, folder, listed))


def _content_of(value: Object) -> list[Json]:
    spec = without(mapping(without_version_selectors(value).get("spec")), ("suspend",))
    return [spec, value.get("data")]


def _is_among(folder: str, files: set[str], entry: object) -> bool:
    return posixpath.normpath(posixpath.join(folder, str(entry))) in files


def _is_policy(value: Object) -> bool:
    return key_of(value).group == GROUP


def _has_title(title: str, value: Object) -> bool:
    return "kind" in value and title_of(value) == title
