"""Read one commit of the source repository into a `Source`.

`SourceReader.read` has three stages. It finds the files and kustomizations, parses and classifies their
documents, and then checks the documents against each other and against the pipeline's restriction. Parsing is
cached by content, so the cost depends on the size of the change. A bad document is reported as a problem and
does not stop the others from being read.
"""

from collections.abc import Collection, Hashable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache as memoize
from functools import partial

from gitops_rollout.api.documents.load import Limits
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import at, mapping, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.cache.content_cache import Cache
from gitops_rollout.infra.ports import Trees
from gitops_rollout.source.broken.search import SuspectSearch
from gitops_rollout.source.broken.suspects import assume_freezes
from gitops_rollout.source.cached_parser import CachedParser, ContentLoader, ParsedBuild
from gitops_rollout.source.classify.classification import parse_options_of
from gitops_rollout.source.derivation import derive
from gitops_rollout.source.duplicates import group_documents
from gitops_rollout.source.file_discovery import DiscoveredFiles, SourceFile, discover_files
from gitops_rollout.source.flux_scalars import (
    ReadPublished,
    list_unquoted,
    refuse_unpublished,
    without_unquoted,
)
from gitops_rollout.source.helm.chart_files import ChartFiles
from gitops_rollout.source.helm.origins.lookup import GROUPS
from gitops_rollout.source.helm.overlays import warn_of_unreached_objects
from gitops_rollout.source.helm.release import NamedChart
from gitops_rollout.source.helm.releases import LocatedRelease, Releases, may_declare_release
from gitops_rollout.source.helm.remote_charts import ChartAccess
from gitops_rollout.source.helm.runner import HelmRunner, find_helm_binary
from gitops_rollout.source.helm.workload_selectors import widen_workload_selectors
from gitops_rollout.source.hydrator import read_dry_commit
from gitops_rollout.source.items import ItemCategory, ParsedFile, SourceItem
from gitops_rollout.source.kustomize.dangling import warn_of_dangling_names
from gitops_rollout.source.kustomize.dropped import Layout
from gitops_rollout.source.kustomize.folders import Kustomizations, KustomizeFolder
from gitops_rollout.source.kustomize.kustomization_file import Kustomization
from gitops_rollout.source.kustomize.missed_images import warn_of_missed_images
from gitops_rollout.source.kustomize.runner import KustomizeRunner, find_kustomize_binary
from gitops_rollout.source.kustomize.unlisted import find_unlisted_objects, warn_of_unlisted
from gitops_rollout.source.lint.manifests.autoscalers import add_autoscaler_warnings
from gitops_rollout.source.name_collisions import check_name_collisions
from gitops_rollout.source.opt_in import opt_in
from gitops_rollout.source.parsed_source import (
    LoadContent,
    ObjectKey,
    RenderedOrigin,
    Source,
    SourceObjects,
    Specs,
)
from gitops_rollout.source.restriction import Restriction, restriction_of
from gitops_rollout.source.restriction_enforcement import enforce_restriction
from gitops_rollout.source.retired_owners import warn_of_retired_owners
from gitops_rollout.source.sync_overlays import has_only_releases
from gitops_rollout.source.withheld_secrets import refuse_needed_secrets
from gitops_rollout.workloads.accelerators import CLAIM_FIELDS, count_claimed_devices
from gitops_rollout.workloads.registry import InstalledSchemas, kinds_of


@dataclass(frozen=True, slots=True)
class Build:
    """One run of kustomize or helm."""

    key: str
    """Equal keys give equal output."""
    inputs: tuple[str, ...]
    """The files and folders of the repository that it may read."""
    namespace: str = ""
    """The namespace that it gives its objects; empty if that is not known."""
    is_release: bool = False
    """Whether helm runs, whose templates may choose another namespace."""
    overlay_key: str = ""
    """For a release: the key of the kustomize build that declares it, which may hold other objects too."""
    kustomizations: Mapping[str, Kustomization] = field(default_factory=dict, compare=False)
    """Those among `inputs`, as it reads them: a part of a root has only its share of the root's list."""


@dataclass(frozen=True, slots=True)
class SourceReader:
    """Reads the source of one pipeline at any fetched commit."""

    parser: CachedParser
    paths: tuple[str, ...]
    """The folders to read: normalized, and none inside another."""
    publishes_passthrough: bool = True
    """Whether pass-through objects are published. If not, another tool is responsible for them."""
    any_extension: bool = False
    """Read files regardless of their extension, because the user named them explicitly."""
    allows_cluster_proof: bool = False
    """Whether policies may use `proof: Cluster`."""
    defaults_to_cluster_proof: bool = False
    """Whether a cluster is certainly observed, which makes `proof: Cluster` the default."""
    has_router_credentials: bool = False
    """Whether the pipeline has credentials for sending router policies."""
    has_metrics: bool | None = None
    """Whether the pipeline names a Prometheus; None where files are read without settings."""
    may_publish_secrets: bool = False
    """Whether the real pipeline may have `secrets: true`, because files are read without its settings."""
    restriction: Restriction = field(default_factory=Restriction)
    default_policy: str | None = None
    helm: HelmRunner | None = None
    """Without it, no release can be rendered."""
    named_chart: NamedChart | None = None
    """If set, each of `paths` that is a chart is rendered with these options, without a ChartRelease."""
    inner_paths: tuple[str, ...] = ()
    """The configured folders inside `paths`."""
    dropped: frozenset[str] = frozenset()
    """The folders that are not built because they have lost their last reference."""
    listed: Mapping[tuple[str, tuple[str, ...]], DiscoveredFiles] = field(default_factory=dict)
    """The files that were found already, by commit and `paths`."""
    read_published: ReadPublished | None = None
    """Without it, a value that Flux reads differently only gets a warning."""
    _layouts: dict[Hashable, tuple[DiscoveredFiles, Layout]] = field(
        default_factory=dict, repr=False, compare=False
    )
    """Layouts that wait for the `read` of their commit. Copies of a reader share them."""

    def with_listing(self, commit: str) -> SourceReader:
        """Return a reader that lists the files of `commit` only once."""
        return replace(self, listed={(commit, self.paths): self._list_files(commit)})

    def read_layout(self, commit: str) -> Layout:
        """Read the kustomizations of a commit, without building any."""
        found, kustomizations = self._discover(commit)
        layout = Layout(self.parser, kustomizations)
        self._layouts[self._layout_key(commit)] = found, layout
        return layout

    def list_builds(self, commit: str) -> Sequence[Build]:
        """List the builds that `read` can skip, without running any of them.

        A kustomize build that may declare a release is run, because its output names the chart. Its releases
        are listed in its place.
        """
        discovered, kustomizations = self._discover(commit)
        declares_release = memoize(lambda oid: may_declare_release(to_utf8(self.parser.repository.blob(oid))))
        releases = self._find_releases(commit, self.parser.parse_files(discovered.files))
        builds = [_describe_release(located) for located in releases.located]
        for root in kustomizations.folders_to_build()[0]:
            parts = kustomizations.split(root)
            # Whether the parts of a root that renames objects are independent shows only once all are built.
            if len(parts) > 1 and kustomizations.may_rename(root):
                parts = [root]
            plain = [
                self._describe_overlay(kustomizations, part)
                for part in parts
                if not any(declares_release(file.oid) for file in part.files.values())
            ]
            builds += plain
            if len(plain) < len(parts):
                for built in self.parser.parse_root(kustomizations, root, {build.key for build in plain}):
                    overlay = self._describe_overlay(kustomizations, built.folder)
                    declared = releases.add_declared([built.parsed_file])
                    builds += [_describe_release(located, overlay) for located in declared]
        return builds

    def _describe_overlay(self, kustomizations: Kustomizations, folder: KustomizeFolder) -> Build:
        return Build(
            self.parser.build_key(kustomizations, folder),
            (*folder.kustomizations, *folder.files),
            text(folder.kustomizations[folder.file].value.get("namespace")),
            kustomizations=folder.kustomizations,
        )

    def read(self, commit: str, skip: Collection[str] = ()) -> Source:
        """Read the source at `commit`, except the builds whose keys are in `skip`.

        Raises BadSettings if one of the paths is empty.
        """
        repository = self.parser.repository
        # Find the files and kustomizations.
        discovered, kustomizations = self._discover(commit)
        self._layouts.pop(self._layout_key(commit), None)
        roots, not_built = kustomizations.folders_to_build()

        # Parse and classify their documents.
        by_root = [(root, self.parser.parse_root(kustomizations, root, skip)) for root in roots]
        builds = [build for _, own in by_root for build in own]
        parsed_files = self.parser.parse_files(discovered.files)
        parsed_files += [build.parsed_file for build in builds]
        files = {file.path: file for file in discovered.files}
        folders = {item.content_digest: build.folder for build in builds for item in build.parsed_file.items}
        load_written = ContentLoader(self.parser, kustomizations, files, folders)
        releases = self._find_releases(commit, parsed_files, load_written)
        declared = [
            item for file in parsed_files for item in file.items if item.category is ItemCategory.RELEASE
        ]
        # The objects that a HelmRelease refers to may be in any build.
        skipped_releases = {located.key for located in releases.located if located.key in skip}
        if len(skipped_releases) < len(skip) and any(at(item.value, "spec", "from") for item in declared):
            return self.read(commit, skipped_releases)
        parsed_files = releases.expand(parsed_files, skip)

        # Check the documents against each other.
        load_content = releases.extend_loader(load_written)
        unpublished = _list_unpublished(by_root)
        parsed = [item for file in parsed_files for item in file.items if id(item) not in unpublished]
        opted_in, load_content = opt_in(parsed, self.parser, load_content)
        parsed = [
            self._judge_unquoted(item, unquoted, files[item.file], load_content)
            if (unquoted := list_unquoted(written))
            else item
            for written, item in zip(parsed, opted_in, strict=True)
        ]
        grouped = group_documents(parsed, self.parser.options)
        grouped = grouped.accept_excused(self.parser.options, load_content)
        grouped, load_content = widen_workload_selectors(grouped, load_content)
        workloads = check_name_collisions(grouped.workloads, self.parser.options, load_content)
        grouped = enforce_restriction(self.restriction, replace(grouped, workloads=workloads), load_content)
        unreadable: list[Problem] = [
            *discovered.problems,
            *not_built,
            *(parsed_file.problem for parsed_file in parsed_files if parsed_file.problem),
        ]
        specs, items = grouped.specs, grouped.items
        charts = {
            located.title: located.release.chart for located in releases.located if not located.release.remote
        }
        unidentified = {item.file for item in grouped.rest if item.category is ItemCategory.UNKNOWN}
        unreadable_files = tuple(sorted({problem.file for problem in unreadable} | unidentified))
        partly_unreadable = bool(unreadable_files)
        tree = ChartFiles(repository, commit, self.parser.cache)
        suspects = SuspectSearch(self.parser, tree, discovered, [*items, *declared]).run(unreadable)
        policies = grouped.policies(self.parser.options)
        warnings = {
            *(() if partly_unreadable else grouped.warn_of_unused_rollouts()),
            *releases.without_used(discovered.warnings),
            *releases.without_used(warn_of_unlisted(self.parser, kustomizations, roots)),
            *warn_of_dangling_names(builds, items, load_content),
            *warn_of_missed_images(builds, kustomizations, load_content),
            *warn_of_unreached_objects(builds, releases.located, items, load_content),
            *(warning for item in items for warning in item.warnings),
            *warn_of_retired_owners(repository, commit, grouped.accepted_objects),
        }
        withheld = [
            item
            for item in grouped.rest
            if item.category is ItemCategory.KEPT and (item.group, item.kind) == ("", "Secret")
        ]
        source = Source(
            commit=commit,
            specs=Specs(_add_device_claims(specs, grouped.accepted_objects, load_content), load_content),
            refused=grouped.refused_workloads,
            passthrough=SourceObjects(grouped.accepted_objects, load_content),
            publishes_passthrough=self.publishes_passthrough,
            refused_objects=grouped.refused_objects,
            policies=replace(policies, freezes=(*policies.freezes, *assume_freezes(suspects))),
            annotations={key: item.annotations for key, item in specs.items() if item.annotations},
            problems=tuple(sorted({*unreadable, *(problem for item in items for problem in item.problems)})),
            warnings=tuple(sorted(warnings)),
            partly_unreadable=partly_unreadable,
            unreadable_files=unreadable_files,
            suspects=suspects,
            refused_specs={key: copies for key, copies in grouped.workloads.items() if key not in specs},
            default_policy=self.default_policy,
            dry_commit=read_dry_commit(repository, commit, self.paths),
            kinds={kind.kind: kind for kind in self.parser.options.kinds.values()},
            allows_cluster_proof=self.allows_cluster_proof,
            defaults_to_cluster_proof=self.defaults_to_cluster_proof,
            has_router_credentials=self.has_router_credentials,
            has_metrics=self.has_metrics,
            restriction=self.restriction,
            followed_renames={key: found for build in builds for key, found in build.names.followed.items()},
            find_unlisted_objects=partial(find_unlisted_objects, self.parser, kustomizations),
            charts={key: charts[item.built_by] for key, item in specs.items() if item.built_by in charts},
            overlays={root.path: root.kustomizations[root.file].value for root in roots},
            derive_policy=derive.preview_policy,
            chart_digests=releases.remote.used,
            rendered_origins=_list_origins(releases, items),
            withheld_secrets=frozenset(
                ObjectKey(item.namespace, item.group, item.kind, item.name) for item in withheld
            ),
        ).without_irrelevant_warnings()
        source = refuse_needed_secrets(source, () if self.may_publish_secrets else withheld)
        return add_autoscaler_warnings(source, grouped.accepted_objects.values(), self.default_policy)

    def _judge_unquoted(
        self, item: SourceItem, warnings: Sequence[Problem], file: SourceFile, load_content: LoadContent
    ) -> SourceItem:
        """Keep these warnings only for a document that gets published, and refuse it if a value is new."""
        item = without_unquoted(item)
        is_passed_on = item.category is ItemCategory.OTHER and self.publishes_passthrough
        if item.problems or not (is_passed_on or item.category is ItemCategory.SPEC):
            return item
        item = item.with_warnings(warnings)
        if self.read_published is None:
            return item
        raw = self.parser.repository.blob(file.oid)
        return refuse_unpublished(
            item, raw, load_content(item), self.parser.limits, self.read_published(item)
        )

    def _find_releases(
        self, commit: str, parsed_files: Sequence[ParsedFile], load_content: LoadContent | None = None
    ) -> Releases:
        releases = Releases(self.parser, self.helm, commit)
        releases.add_declared(parsed_files, load_content)
        if self.named_chart is not None:
            releases.add_named(self.named_chart, self.paths)
        return releases

    def _list_files(self, commit: str) -> DiscoveredFiles:
        repository, max_bytes = self.parser.repository, self.parser.limits.file_bytes
        return self.listed.get((commit, self.paths)) or discover_files(
            repository, commit, self.paths, max_bytes, any_extension=self.any_extension
        )

    def _layout_key(self, commit: str) -> Hashable:
        # A stored layout keeps its parser alive, so no other parser gets that id.
        return id(self.parser), commit, self.paths, self.inner_paths, self.dropped, self.any_extension

    def _discover(self, commit: str) -> tuple[DiscoveredFiles, Kustomizations]:
        if known := self._layouts.get(self._layout_key(commit)):
            found, layout = known
            return found, layout.kustomizations
        repository, limits, cache = self.parser.repository, self.parser.limits, self.parser.cache
        found = self._list_files(commit)
        named = {*self.paths, *self.inner_paths}
        return found, Kustomizations(
            repository, commit, found.kustomizations, limits, found.covered_files, cache, named, self.dropped
        )


def _list_unpublished(by_root: Sequence[tuple[KustomizeFolder, Sequence[ParsedBuild]]]) -> set[int]:
    """Return the ids of the items that only the releases read, because a sync object still applies them."""
    return {
        id(item)
        for root, builds in by_root
        if has_only_releases(root.kustomizations[root.file].value)
        for build in builds
        for item in build.parsed_file.items
        if item.category is ItemCategory.OTHER
    }


def _list_origins(releases: Releases, items: Sequence[SourceItem]) -> dict[ObjectKey, RenderedOrigin]:
    origins = {
        ObjectKey(item.namespace, item.group, item.kind, item.name): RenderedOrigin()
        for item in releases.replaced
    }
    built: dict[str, list[SourceItem]] = {}
    for item in items:
        built.setdefault(item.built_by, []).append(item)
    for located in releases.located:
        if located.origin is None:
            continue
        kind = text(located.origin["kind"])
        metadata = mapping(located.origin["metadata"])
        key = ObjectKey(text(metadata.get("namespace")), GROUPS[kind], kind, text(metadata["name"]))
        rendered = built.get(located.title, ())
        objects = frozenset(ObjectKey(item.namespace, item.group, item.kind, item.name) for item in rendered)
        origins[key] = RenderedOrigin(located.origin, objects)
    return origins


def _describe_release(located: LocatedRelease, overlay: Build | None = None) -> Build:
    inputs = (*located.inputs, *(overlay.inputs if overlay else ()))
    build = Build(located.key, inputs, located.release.namespace, is_release=True)
    return (
        replace(build, overlay_key=overlay.key, kustomizations=overlay.kustomizations) if overlay else build
    )


def make_reader(
    settings: Settings,
    pipeline: Pipeline,
    source: Trees,
    cache: Cache,
    schemas: InstalledSchemas | None = None,
) -> SourceReader:
    binary = find_kustomize_binary(settings.kustomize)
    helm = find_helm_binary(settings.helm)
    limits = settings.limits
    parser = CachedParser(
        source,
        parse_options_of(pipeline, kinds_of(pipeline, schemas)),
        cache,
        Limits.configured(limits),
        KustomizeRunner(binary, settings.timeout, limits.file_bytes) if binary else None,
        withholds_secrets=pipeline.publishes_passthrough and not pipeline.secrets,
        chart_access=ChartAccess(pipeline.source, pipeline.chart_repositories),
    )
    publishes, observes = pipeline.publishes_passthrough, pipeline.observes
    reaches_routers = pipeline.cluster is not None and pipeline.cluster.router_credentials is not None
    return SourceReader(
        parser,
        pipeline.source.paths,
        publishes,
        allows_cluster_proof=observes,
        defaults_to_cluster_proof=observes,
        has_router_credentials=reaches_routers,
        has_metrics=pipeline.metrics is not None,
        restriction=restriction_of(pipeline),
        helm=HelmRunner(helm, settings.timeout, limits.file_bytes) if helm else None,
        default_policy=pipeline.default_policy,
        inner_paths=pipeline.source.inner_paths,
    )


def _add_device_claims(
    specs: Mapping[WorkloadKey, SourceItem],
    objects: Mapping[ObjectKey, SourceItem],
    load_content: LoadContent,
) -> Mapping[WorkloadKey, SourceItem]:
    """Add all claims of its namespace to each spec, because its older revisions may use other ones."""
    by_namespace: dict[str, dict[tuple[str, str], int]] = {}
    for key, item in objects.items():
        if key.group == "resource.k8s.io" and key.kind in CLAIM_FIELDS:
            count = count_claimed_devices(load_single_or_none(load_content(item)))
            by_namespace.setdefault(key.namespace, {})[key.kind, key.name] = count
    if not by_namespace:
        return specs
    return {key: replace(item, claims=by_namespace.get(key.namespace)) for key, item in specs.items()}
