"""Build and render all that one version of a repository deploys, for `diff`. Nothing is validated."""

import posixpath
import re
from collections.abc import Callable, Iterable, Iterator, Sequence, Set
from contextlib import suppress
from functools import cached_property
from itertools import count

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Document, iter_strings, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.paths import find_fields
from gitops_rollout.preview.diff.locations import Location
from gitops_rollout.preview.diff.read_side import SideReader
from gitops_rollout.source.file_discovery import parent_folder
from gitops_rollout.source.helm.release import resolve_path
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.kustomize.post_build import substitute_document
from gitops_rollout.source.lint.manifests.sync_objects import find_repository
from gitops_rollout.source.model_servers import mentions_engine, shows_server
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.survey import chart_lookup
from gitops_rollout.source.survey.builds import Builder, Built
from gitops_rollout.source.survey.chart_renderer import ChartRenderer, title_site
from gitops_rollout.source.survey.folders import SourceFiles, Survey
from gitops_rollout.source.survey.targets import (
    SyncGraph,
    Target,
    assume_target,
    is_remote_chart,
    is_syncer,
)
from gitops_rollout.source.survey.units import environment_of
from gitops_rollout.source.sync_folders import SyncFolders, target_cluster
from gitops_rollout.source.sync_overlays import list_sources, title_of

_FIXED_REVISION = re.compile(r"refs/tags/.+|[0-9a-f]{7,40}|v?\d+\.\d+\.\d+")
_SERVER_WORD = re.compile(rb"gpu|inference|serving|llm|model|dynamo")
"""A chart without these words or an engine's name is not examined, which would take long."""
_PATH_FIELD = re.compile(r"path|valueFiles")


class Inventory(ChartRenderer):
    """The targets of one side of a comparison, with or without a sync object."""

    def __init__(
        self, reader: SideReader, location: Location, url: str, other: Inventory | None = None
    ) -> None:
        """The builds of the `other` side are reused."""
        files = SourceFiles(location.tree, location.commit, {}, reader.cache, reader.settings.limits)
        source_reader = reader.source_reader(location)
        builder = Builder(
            files, reader.pipeline_of(location), source_reader.parser, other.builder if other else None
        )
        self._folders = SyncFolders(location.tree, location.commit, url, manifests=builder.manifests)
        survey = Survey(files, reader.pipeline_of(location), [path for path in source_reader.paths if path])
        super().__init__(SyncGraph(builder, self._folders), survey, source_reader)
        self.follow_charts()

    def assume_targets(
        self, synced: Set[str], reached: Set[str], changed: Set[str] | None = None
    ) -> Iterator[Target]:
        """Yield the folders and charts that are not `reached` from one of the `synced` folders.

        With the `changed` files, the plain folders that have none are not parsed.
        """
        builder = self.builder
        survey = self._survey
        edited = None if changed is None else set(map(parent_folder, changed))
        folders, chart_folders = [], []
        with suppress(BadSettings):  # this side has no files there
            folders, chart_folders = survey.root_folders, survey.charts
        for folder in (*folders, *self._list_inner_environments(folders)):
            if folder not in builder.kustomizations:
                yield from self._assume_plain(folder, is_parsed=edited is None or folder in edited)
            elif folder not in reached and (target := assume_target(builder, folder)).inputs.isdisjoint(
                synced
            ):
                yield target
        released = set(chart_lookup.find_local_releases(builder).values())
        dependencies = {path for chart in chart_folders for path in self._list_dependencies(chart)}
        for chart in (chart for chart in chart_folders if chart not in dependencies):
            parts = (chart, *filter(None, self._list_dependencies(chart)))
            if chart not in reached and chart not in released and any(map(self._may_serve, parts)):
                yield from self._assume_chart(chart)

    def _may_serve(self, chart: str) -> bool:
        prefix = posixpath.join(chart, "")
        contents = (raw for path, raw in self.builder.contents.items() if path.startswith(prefix))
        hinted = [raw for raw in contents if _SERVER_WORD.search(raw.lower()) or mentions_engine(raw)]
        return bool(hinted) and (
            any(map(shows_server, hinted)) or chart_lookup.chart_serves_model(self.builder, chart)
        )

    def _list_inner_environments(self, roots: Sequence[str]) -> Iterator[str]:
        """Yield each overlay that only other environments use as their base, as `dev` may use `prod`."""
        built = {root: self.builder.list_inputs([root]) for root in roots}
        for folder, parsed in self.builder.kustomizations.items():
            own = environment_of(posixpath.basename(folder))
            users = {environment_of(root) for root, inputs in built.items() if folder in inputs}
            if own and users and users.isdisjoint((own, "")) and parsed.value.get("kind") != "Component":
                yield folder

    def _assume_plain(self, folder: str, *, is_parsed: bool) -> Iterator[Target]:
        """Files that hold the same object cannot be applied together, so each is then a target."""
        whole = self._assume_application(folder, {"path": folder, "directory": {}})
        keys = [
            key
            for file in (whole.entries if is_parsed else ())
            for key in {key_of(each.value) for each in self.builder.read_file(file)}
        ]
        if len({*keys}) == len(keys):
            yield whole
            return
        for file in whole.entries:
            pattern = re.sub(r"[\[*?{]", "?", posixpath.basename(file))
            yield self._assume_application(file, {"path": folder, "directory": {"include": pattern}})

    def _list_dependencies(self, chart: str) -> Iterator[str | None]:
        for entry in sequence(
            at(chart_lookup.load_document(self.builder, posixpath.join(chart, "Chart.yaml")), "dependencies")
        ):
            if (repository := text(at(entry, "repository"))).startswith("file://"):
                yield resolve_path(chart, repository.removeprefix("file://"))

    def list_revisions(self, syncer: Object) -> set[str]:
        """Return the repositories and revisions from which a sync object takes its files."""
        if reference := at(syncer, "spec", "sourceRef"):
            wanted = (text(at(reference, "kind")), text(at(reference, "name")))
            sources = (
                value
                for value in self._folders.objects
                if value["kind"] == wanted[0] and key_of(value).name == wanted[1]
            )
            stated = {emit([at(value, "spec", "url"), at(value, "spec", "ref")]) for value in sources}
            return stated or {*wanted}
        return {
            f"{source.get('repoURL')} {source.get('targetRevision') or 'HEAD'}"
            for source in list_sources(syncer)
            if not is_remote_chart(source)
        }

    def find_pin(self, syncer: Object, is_tag: Callable[[str], bool]) -> str:
        """Return the tag or commit from which a sync object takes all its files; empty for a branch."""
        if syncer["kind"] == "Kustomization":
            reference = at(find_repository(syncer, self._folders.objects), "spec", "ref")
            return text(at(reference, "commit") or at(reference, "tag"))
        sources = (source for source in list_sources(syncer) if not is_remote_chart(source))
        revisions = {text(source.get("targetRevision")) or "HEAD" for source in sources}
        revision = revisions.pop() if len(revisions) == 1 else "HEAD"
        is_fixed = revision != "HEAD" and (_FIXED_REVISION.fullmatch(revision) or is_tag(revision))
        return revision if is_fixed else ""

    @cached_property
    def unfollowed(self) -> dict[tuple[str, str], Json]:
        """The specifications of the sync objects that cannot be followed, by file and title."""
        stated: dict[tuple[str, str], Json] = {}
        for file, value in self._folders.declared:
            if value["kind"] == "ApplicationSet":
                if file in self.graph.gaps or all(target.file != file for target in self.graph.written):
                    stated[file, title_of(value)] = value.get("spec")
            elif is_syncer(value):
                read = [target.source for target in self.graph.written if target.syncer is value]
                others: list[Json] = [
                    source
                    for source in list_sources(value)
                    if "path" in source and (source not in read or "plugin" in source)
                ]
                if others:
                    stated[file, title_of(value)] = [*others, *sorted(self.list_revisions(value))]
        return stated

    @cached_property
    def unbuilt_inputs(self) -> dict[str, str]:
        """A title for each pattern of the paths that are read by something that is not built here."""
        named: dict[str, str] = {}
        for (_, title), stated in self.unfollowed.items():
            named |= dict.fromkeys(_list_named_paths(stated), title)
        for folder, parsed in self.builder.kustomizations.items():
            if parsed.value.get("helmCharts"):
                fields = find_fields(parsed.value, ("valuesFile", "additionalValuesFiles", "chartHome"))
                names = ("charts", *(name for _, value in fields for name in iter_strings(value)))
                paths = filter(None, (resolve_path(folder, name) for name in names))
                named |= dict.fromkeys(paths, folder or ".")
        for path in self.builder.contents:
            if posixpath.basename(path).startswith("helmfile."):
                named[parent_folder(path) or "*"] = path
        return named

    def build(self, target: Target, changed: Set[str]) -> list[Built]:
        """Return the objects that a folder's target applies. Raises NotBuilt."""
        limits = self._reader.parser.limits
        for path in (changed & set(target.entries)) - self.builder.kustomizations.keys():
            try:  # the builder skips a broken document, which would read as a deletion
                if b"apiVersion" in (content := self.builder.contents[path]):
                    load(content, limits)
            except Unreadable as error:
                raise NotBuilt(error.problem.code, f"{path}: {error.problem.message}") from None
        objects = target.objects
        if not target.source.get("postBuild"):
            return objects
        variables = self.graph.read_variables(target)
        return [
            Built(
                file, mapping(substitute_document(Document(0, 0, value, b""), file, variables, limits).value)
            )
            for file, value in objects
        ]


def name_targets(targets: Iterable[Target]) -> dict[tuple[str, ...], Target]:
    """Key targets so that each one has the same key on the other side."""
    named: dict[tuple[str, ...], Target] = {}
    for target in targets:
        root = parent_folder(target.lineage[-1].file)
        name = (
            (title_site(target),)
            if target.is_assumed
            else (target.title, root, target_cluster(target.syncer))
        )
        keys = ((*name, str(number)) for number in count())
        named[next(key for key in keys if key not in named)] = target
    return named


def _list_named_paths(value: Json, field: str = "") -> Iterator[str]:
    """Yield the last parts of the paths in a specification, with `*` for each variable."""
    for name, member in mapping(value).items():
        if name != "valuesObject":  # its paths are in the pods
            yield from _list_named_paths(member, name)
    for member in sequence(value):
        yield from _list_named_paths(member, field)
    if isinstance(value, str) and _PATH_FIELD.fullmatch(field):
        pattern = re.sub(r"\{\{.*?\}\}|\$\{.*?\}|\*\*/", "*", value)
        yield re.sub(r"^(\$[^/]*|\.\.?(?=/|$)|/)+", "", pattern).rstrip("/") or "*"
