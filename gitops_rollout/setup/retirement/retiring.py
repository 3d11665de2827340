"""Plan the commit that retires the stopped owners in Git, and lets Git create the output's sync objects."""

import posixpath
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property

from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cluster.sync_tools.owners import (
    OldOwner,
    OwnerState,
    find_parent,
    unrelated_objects,
)
from gitops_rollout.cluster.sync_tools.rolling_sync import describe_wait, list_waiting_members
from gitops_rollout.cluster.sync_tools.syncers import (
    API_VERSIONS,
    APPLICATION,
    APPLICATION_SET,
    HELM_RELEASE,
    KUSTOMIZATION,
    SyncTools,
    may_read,
)
from gitops_rollout.cluster.sync_tools.unretired import list_unretired
from gitops_rollout.output.object_names import ObjectName, name_of
from gitops_rollout.setup.retirement import stopping
from gitops_rollout.setup.retirement.bootstrap import Bootstrap, find_sync_file, name_bootstrap
from gitops_rollout.setup.retirement.chart_templates import ChartTemplates
from gitops_rollout.setup.retirement.declarations import Declarations
from gitops_rollout.setup.retirement.file_edits import FileEdits
from gitops_rollout.setup.retirement.stopping import NotRetired
from gitops_rollout.source.application_sets import NotGenerated, generate_applications
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.passthrough.sync_review import APPLICATION_KINDS, SyncHold
from gitops_rollout.source.retired_owners import (
    RECORD_FILE,
    SKIP_RECONCILE,
    RetiredOwner,
    RetirementRecord,
    compute_digest,
    read_declared,
)
from gitops_rollout.source.survey.builds import Builder, Built, is_file_included
from gitops_rollout.source.survey.folders import SourceFiles
from gitops_rollout.source.sync_overlays import title_of


@dataclass(slots=True)
class Retirement:
    files: dict[str, str] = field(default_factory=dict)
    """The new content of each file; empty for one to delete."""
    retired: list[ObjectName] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    holds: dict[ObjectName, SyncHold] = field(default_factory=dict)
    """Why an owner is not retired, unless the user has accepted that."""
    unretired: dict[ObjectName, str] = field(default_factory=dict)
    """The step by hand for each owner that cannot be retired, also if the user has accepted that."""


class Retirer:
    def __init__(
        self,
        files: SourceFiles,
        pipeline: Pipeline,
        tools: SyncTools,
        record: RetirementRecord,
        accepted: Collection[str] = (),
    ) -> None:
        """`accepted` has the ids of the holds that `--accept` names, and of the owners of `--from`."""
        self._accepted = accepted
        self._files = files
        self._pipeline = pipeline
        self._tools = tools
        self._record = record
        self._result = Retirement()

    def plan(self, owners: Sequence[OldOwner]) -> Retirement:
        before = self._record
        is_complete = True
        for owner in list_unretired(owners, self._pipeline, before):
            blocked = _find_blocked_waiter(owner, self._tools)
            if blocked and blocked.id not in self._accepted:
                is_complete = False
                self._result.holds[owner.name] = blocked
                continue
            try:
                self._retire(owner)
            except NotRetired as error:
                is_complete = False
                self._report_unretired(owner, f"retired for you, because {error}. {_describe_by_hand(owner)}")
        stopped = [owner for owner in owners if owner.state is OwnerState.STOPPED]
        # Beside an owner that comes back, the output would be a second copy.
        if is_complete and (self._result.retired or self._pipeline.name not in before.bootstrap):
            self._add_bootstrap(stopped)
        if self._record != before:
            self._result.files = {**self._edits.files, RECORD_FILE: self._record.render()}
        return self._result

    def _report_unretired(self, owner: OldOwner, cause: str) -> None:
        name = owner.name
        self._result.unretired[name] = _describe_by_hand(owner)
        key = ObjectKey(name.namespace, name.group, name.kind, name.name)
        hold = SyncHold(key, "retirement", f"a commit could start it again. It cannot be {cause}")
        if hold.id not in self._accepted and owner.id not in self._accepted:
            self._result.holds[name] = hold
        self._result.warnings.append(
            f"a rebuilt cluster would start {name} again, beside the output. It cannot be {cause}"
        )

    @cached_property
    def _builder(self) -> Builder:
        return Builder(self._files, self._pipeline)

    @cached_property
    def _edits(self) -> FileEdits:
        return FileEdits(self._builder)

    @cached_property
    def _declarations(self) -> Declarations:
        return Declarations(self._builder, self._pipeline, self._tools)

    @cached_property
    def _templates(self) -> ChartTemplates:
        return ChartTemplates(self._declarations, self._edits)

    @cached_property
    def _read_by_pipeline(self) -> frozenset[str]:
        return self._builder.list_read(self._pipeline.source.paths)

    def _retire(self, owner: OldOwner) -> None:
        output = self._pipeline.output
        parent = self._tools.syncers.get(owner.parent) if owner.parent else None
        if parent and parent.reads_output(output.root, output.branch, ()):
            return  # the output has it stopped
        declared = self._find_declared(owner)
        is_templated = declared is None and bool(self._templates.list_parents(owner.name))
        if declared is None and not is_templated:
            return
        others = unrelated_objects(owner)
        if applications := [name for name in others if name.kind in (*APPLICATION_KINDS, *API_VERSIONS)]:
            raise NotRetired(f"it also deploys {first_few(applications)}")
        name = owner.name
        entry = self._stop_in_template(owner) if declared is None else self._stop_declared(owner, declared)
        tree, commit = self._files.with_files(self._edits.files).tree, self._files.commit
        entry = replace(entry, digest=compute_digest(entry, read_declared(entry, tree, commit), tree, commit))
        self._record = replace(self._record, owners=(*self._record.owners, entry))
        self._result.retired.append(name)
        if others:
            self._result.warnings.append(
                f"only {name} created {first_few(others)}. Create that too when you rebuild the cluster"
            )

    def _find_declared(self, owner: OldOwner) -> Built | None:
        """Return None if Git lacks it, or has it in a chart. Raises NotRetired."""
        parent = owner.parent
        is_member = parent is not None and parent.kind == APPLICATION_SET
        try:
            return self._declarations.find(owner.name)
        except NotRetired:
            charts = self._templates.list_parents(parent if parent and is_member else owner.name)
            if charts and (is_member or owner.name.kind != APPLICATION):
                made = parent if is_member else "it"
                raise NotRetired(f"a template of the chart {charts[0].folder or '.'} makes {made}") from None
            if charts:
                return None
            if parent and (cause := self._templates.explain_unrendered(parent)):
                raise NotRetired(cause) from None
            raise

    def _stop_in_template(self, owner: OldOwner) -> RetiredOwner:
        name = owner.name
        file = self._templates.retire(name, owner.parent.kind if owner.parent else "")
        if not owner.is_rendered:
            self._result.warnings.append(
                f"from now on, edits to {name} in {file} or in that chart's values reach no cluster. Make "
                "them in the files that the pipeline reads"
            )
        return RetiredOwner(
            pipeline=self._pipeline.name,
            kind=name.kind,
            namespace=name.namespace,
            name=name.name,
            file=file,
            declaration=owner.id,
            rendered=owner.is_rendered,
            templated=True,
        )

    def _stop_declared(self, owner: OldOwner, declared: Built) -> RetiredOwner:
        name = owner.name
        patch = ""
        if self._declarations.is_shared(declared.file):
            patch = self._add_patch(owner, declared)
        elif declared.value["kind"] == APPLICATION_SET:
            self._skip_member(declared, name.name)
        else:
            self._change(declared, stopping.stop(declared.value, owner.parent.kind if owner.parent else ""))
        is_original = declared.file in self._read_by_pipeline or (
            name.kind == APPLICATION and not self._reads_copy(owner)
        )
        return RetiredOwner(
            pipeline=self._pipeline.name,
            kind=name.kind,
            namespace=name.namespace,
            name=name.name,
            file=declared.file,
            declaration=title_of(declared.value),
            rendered=owner.is_rendered and is_original,
            patch=patch,
            kustomizations=self._list_kustomizations(owner, declared.file),
        )

    def _reads_copy(self, owner: OldOwner) -> bool:
        named = self._builder.search(f"kind.?: .?{APPLICATION}", owner.name.name)
        read = (built.value for built in named if built.file in self._read_by_pipeline)
        return any("kind" in value and title_of(value) == owner.id for value in read)

    def _list_kustomizations(self, owner: OldOwner, file: str) -> tuple[str, ...]:
        builder = self._builder
        targets = self._declarations.list_targets(owner.parent) if owner.parent else ()
        folders = {path for target in targets for path in (target.folder, *target.inputs)}
        return tuple(
            builder.kustomization_file(folder)
            for folder in sorted(folders & builder.kustomizations.keys() - self._read_by_pipeline)
            if file in builder.list_inputs([folder])
        )

    def _change(self, declared: Built, wanted: Object) -> None:
        name = name_of(declared.value, "")
        if not self._edits.change(
            declared.file,
            lambda value: name_of(value, "") == name,
            lambda _: wanted,
            has_remark=name.kind != APPLICATION_SET,
        ):
            raise NotRetired(f"it is not a document of its own in {declared.file}")

    def _skip_member(self, declared: Built, member: str) -> None:
        place = (declared.file, title_of(declared.value))
        names = [entry.name for entry in self._record.owners if (entry.file, entry.declaration) == place]
        original = declared.value
        annotations = mapping(at(original, "spec", "template", "metadata", "annotations"))
        if SKIP_RECONCILE in annotations and not names:
            raise NotRetired(f"its ApplicationSet sets {SKIP_RECONCILE} already")
        names = sorted({*names, member})
        is_go = at(original, "spec", "goTemplate") is True
        wanted = stopping.skip_members(original if is_go else stopping.with_go_templates(original), names)
        try:
            expected = [_with_skip(value, names) for value in self._generate(original)]
        except NotGenerated as error:
            if not is_go:
                raise NotRetired(f"its ApplicationSet lacks `goTemplate: true`, and {error}") from None
        else:
            with suppress(NotGenerated):
                expected = [] if expected == self._generate(wanted) else expected
            if expected:
                raise NotRetired("an annotation in the template would not reach just this Application")
        self._change(declared, wanted)

    def _generate(self, application_set: Object) -> list[Object]:
        files = self._files
        return generate_applications(application_set, files.base, files.commit, self._pipeline.source.url)

    def _add_patch(self, owner: OldOwner, declared: Built) -> str:
        """Retire it for this cluster alone, in the parent's kustomization or else in the parent itself."""
        parent = owner.parent
        declarations = self._declarations
        if parent is not None and parent.kind != APPLICATION_SET:
            patch = stopping.build_patch(declared.value, parent.kind)
            for target in declarations.list_targets(parent):
                is_own = declared.file in target.inputs and not declarations.is_shared(target.folder)
                file = self._builder.kustomization_file(target.folder)
                if is_own and self._edits.add_entry(file, bool, ("patches",), patch):
                    return file
            above = declarations.find(parent) if parent.kind == KUSTOMIZATION else None
            if above and not _is_generated(above.file) and not declarations.is_shared(above.file):
                name = name_of(above.value, "")
                path = ("spec", "patches")
                if self._edits.add_entry(above.file, lambda value: name_of(value, "") == name, path, patch):
                    return above.file
        raise NotRetired(f"other clusters may apply {declared.file} too")

    def _add_bootstrap(self, stopped: Sequence[OldOwner]) -> None:
        pipeline = self._pipeline
        retired = self._result.retired
        starts = retired[:1] or self._find_only_root(stopped)
        if not starts:
            return
        sync_file = "" if pipeline.apply else find_sync_file(self._builder, pipeline)
        earlier = self._record.bootstrap.get(pipeline.name, [])
        namespaces = {name_of(value, "").name: value for value in self._list_namespaces(stopped, earlier)}
        place = next(self._list_places(starts[0], is_retired=bool(retired)), None) if sync_file else None
        if place is None or (not earlier and self._declarations.is_applied(sync_file)):
            if retired and place is None and not earlier:
                self._result.warnings.append(
                    "nothing in Git starts the output in a rebuilt cluster. There, "
                    + ("install the service" if pipeline.apply else "apply the output's sync objects")
                )
            if retired and namespaces:
                self._result.warnings.append(
                    f"only a retired owner created the namespace {first_few(sorted(namespaces))}. Commit "
                    "its manifest to the source"
                )
            return
        model, file, kustomization = place
        bootstrap = Bootstrap(pipeline, self._tools, sync_file, model, [*namespaces.values()])
        if earlier:
            file = earlier[0]
            remove_bootstrap_objects(self._edits, file, pipeline)
        elif kustomization:
            self._edits.add_entry(kustomization, bool, ("resources",), posixpath.basename(file))
        self._edits.append(file, bootstrap.render_sync_objects())
        self._edits.files |= bootstrap.render_folder()
        files = {**self._record.bootstrap, pipeline.name: [file, *bootstrap.render_folder()]}
        self._record = replace(self._record, bootstrap=files)

    def _find_only_root(self, stopped: Sequence[OldOwner]) -> list[ObjectName]:
        """After a shared owner has let go of the workloads, no owner leads to the cluster's root."""
        source = self._pipeline.source
        syncers = self._tools.syncers
        output = self._pipeline.output
        running = {
            name: syncer
            for name, syncer in syncers.items()
            if may_read(syncer, source.url)
            and not syncer.reads_output(output.root, output.branch, ())
            and all(owner.name != name for owner in stopped)
        }
        roots = [
            name
            for name, syncer in running.items()
            if not syncers.keys().isdisjoint(syncer.objects or ())
            and find_parent(name, self._tools) in (None, name)
        ]
        # One that has not synced yet is no owner, but would start a second copy.
        has_rival = any(path in source.paths for syncer in running.values() for _, path in syncer.folders)
        return roots if len(roots) == 1 and not (self._pipeline.apply or has_rival) else []

    def _list_places(self, name: ObjectName, *, is_retired: bool) -> Iterator[tuple[Object, str, str]]:
        """Yield a model, a file and any kustomization that must list it, beginning at the cluster's root."""
        declarations = self._declarations
        lineage = [name, *declarations.list_ancestors(name)]
        filename = f"{name_bootstrap(self._pipeline)}.yaml"
        for ancestor in reversed(lineage[1:] if is_retired else lineage):
            for target in declarations.list_targets(ancestor):
                is_listed = target.folder in self._builder.kustomizations
                is_read = self._read_by_pipeline & {target.folder, *target.entries}
                is_local = not self._tools.syncers[ancestor].destination
                is_included = is_file_included(filename, mapping(target.source.get("directory")))
                if is_local and is_included and not is_read and not declarations.is_shared(target.folder):
                    listing = self._builder.kustomization_file(target.folder) if is_listed else ""
                    yield target.syncer, posixpath.join(target.folder, filename), listing
        # The last resort is the file of the root sync object. In a new cluster, someone applies that file
        # with kubectl, which also creates any object that is appended to it.
        root = self._tools.objects.get(lineage[-1], {})
        with suppress(NotRetired):
            declared = declarations.find(lineage[-1])
            is_usable = declared and declared.file not in self._read_by_pipeline
            if declared and is_usable and not declarations.is_shared(declared.file):
                if root["kind"] in (APPLICATION, APPLICATION_SET):
                    yield {"kind": APPLICATION, "metadata": root["metadata"]}, declared.file, ""
                elif declarations.list_targets(lineage[-1]) and not _is_generated(declared.file):
                    yield root, declared.file, ""

    def _list_namespaces(self, stopped: Sequence[OldOwner], earlier: list[str]) -> Iterator[Object]:
        """Yield the Namespaces that the owners created and that the output lacks, the fullest last."""
        local = [owner for owner in stopped if owner.syncer and not owner.syncer.destination]
        for owner in local:
            spec = mapping(at(self._tools.objects[owner.name], "spec"))
            names = [name.name for name in owner.others if name.kind == "Namespace"]
            if owner.name.kind == HELM_RELEASE and at(spec, "install", "createNamespace"):
                names += filter(None, [text(spec.get("targetNamespace"))])
            for name in names:
                yield {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}
        yield from (built.value for file in earlier[1:] for built in self._builder.read_file(file))
        for owner in local:
            with suppress(NotBuilt):
                targets = self._declarations.list_targets(owner.name)
                values = (built.value for target in targets for built in target.objects)
                yield from (
                    value
                    for value in values
                    if value.get("kind") == "Namespace" and name_of(value, "") in owner.others
                )


def remove_bootstrap_objects(edits: FileEdits, file: str, pipeline: Pipeline) -> None:
    edits.change(file, lambda value: name_of(value, "").name == name_bootstrap(pipeline), lambda _: {})


def _with_skip(application: Object, names: Sequence[str]) -> Object:
    is_skipped = "true" if name_of(application, "").name in names else "false"
    metadata = mapping(application["metadata"])
    annotations = {**mapping(metadata.get("annotations")), SKIP_RECONCILE: is_skipped}
    return {**application, "metadata": {**metadata, "annotations": annotations}}


def _is_generated(file: str) -> bool:
    """`flux bootstrap` overwrites this file."""
    return posixpath.basename(file) == "gotk-sync.yaml"


def _describe_by_hand(owner: OldOwner) -> str:
    if owner.name.kind == APPLICATION:
        return (
            f"In Git, give it the annotation {SKIP_RECONCILE}: 'true' for this cluster, and let that be "
            "synced. That restarts no pod"
        )
    if unrelated_objects(owner) and owner.name.kind == KUSTOMIZATION:
        return "Take the objects of the output out of its folder"
    return "In Git, give it `suspend: true` for this cluster"


# Find the sync object that waits for an old owner's health, and would wait for ever once that is retired. In
# a rebuilt cluster, a retired owner is missing or has no status.


def _find_blocked_waiter(owner: OldOwner, tools: SyncTools) -> SyncHold | None:
    if owner.parent is None or owner.parent == owner.name or owner.parent not in tools.objects:
        return None
    parent = tools.objects[owner.parent]
    # Flux 2.7 ended the wait for skipped objects, and added `history`.
    if (
        owner.parent.kind == KUSTOMIZATION
        and at(parent, "spec", "wait")
        and not at(parent, "status", "history")
    ):
        remedy = (
            f"before Flux 2.7, it would wait for the retired {owner.name.name} for ever. Upgrade Flux, or "
            "replace `wait` with `healthChecks` for its other objects. Neither restarts a pod"
        )
        return SyncHold(key_of(parent), "wait", remedy)
    if not (waiting := list_waiting_members(owner.name, tools)):
        return None
    remedy = f"{describe_wait(owner.name, waiting)}. If you hand those over too, accept this"
    return SyncHold(key_of(parent), "strategy", remedy)
