"""Compare two versions of a repository for `diff`, including the model servers that have no policy.

A repository that has never seen us is no pipeline's source, so the rules of a pass do not apply to it: all
of it is compared as its own tools apply it. In any other, this only adds the servers without a policy.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from functools import cached_property
from pathlib import Path
from typing import TypeAlias

from gitops_rollout.api.json_values import Json, Object, at, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.diff.comparison import Comparison, compare_locations
from gitops_rollout.diff.locations import Location, display_name
from gitops_rollout.diff.read_side import SideReader
from gitops_rollout.diff.servers import DEPLOYING_KINDS, Site, SiteChanges, compare_sites, hide_chart_values
from gitops_rollout.diff.workloads import WorkloadComparison
from gitops_rollout.errors import BadSettings
from gitops_rollout.kinds.registry import parse_workload_reference
from gitops_rollout.onboarding.proposal.layout import contains, sample_rank
from gitops_rollout.onboarding.repository import locate_checkout
from gitops_rollout.onboarding.synced.builds import Built
from gitops_rollout.onboarding.synced.sites import Inventory, Release, name_targets, title_site
from gitops_rollout.onboarding.synced.targets import Target
from gitops_rollout.passthrough.reference_index import key_of
from gitops_rollout.ports import Entry
from gitops_rollout.semantics.flux_variables import list_open_variables
from gitops_rollout.source.file_discovery import is_manifest, is_within, parent_folder
from gitops_rollout.source.helm.release import NamedChart, NotRendered
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.model_servers import mentions_engine
from gitops_rollout.source.parsed_source import ObjectKey, Source, unreachable_source
from gitops_rollout.source.symlinks import REGULAR
from gitops_rollout.source.workload_mentions import declares_workload

_Identity: TypeAlias = tuple[str, ...]
_OWN_DOCUMENT = re.compile(rb"gitops-rollout\.io/(v\d|policy)")
_UNMANAGED_KIND = re.compile(rb"kind\W+(Deployment|HelmRelease|\w*InferenceService)\b")
_SHARED_KIND = re.compile(r"ConfigMap|Secret|(Helm|OCI|Git)Repository")
"""The kinds that a sync object, a release or a pod in another folder may refer to."""
_TEMPLATE_NAME = re.compile(r"\.(ya?ml|json|jsonnet|libsonnet|cue|j2|jinja|tpl|tmpl|gotmpl|tf)$")
_VALUES_NAME = re.compile(r"(values|helmfile|\.argocd-source).*\.(ya?ml|gotmpl)$")
_REFUSED_BY_ANY_TOOL = ("KUSTOMIZE_FAILED", "UNREADABLE")


def compare_repositories(
    reader: SideReader, old: Location, new: Location, *, build_all: bool, may_fetch: bool
) -> Comparison:
    """Read and compare two locations. With `may_fetch`, the remote charts of changed releases are fetched."""
    search = _Search(reader, (old, new), build_all, may_fetch)
    # Two files or two overlays stand for each other, whatever deploys them. So do charts with given values.
    is_pair = old.paths != new.paths or any(
        side.is_single_file or side.chart not in (None, NamedChart()) for side in (old, new)
    )
    is_searched = not is_pair and search.is_readable
    if is_searched and search.is_foreign and search.has_own_layout:
        return search.compare_all()
    result = compare_locations(reader, old, new, build_all=build_all)
    if not is_searched or new.chart:
        return _add_servers(result, SiteChanges(), reader)
    if search.is_foreign and _has_environments(result.before):
        return search.compare_all()
    search.governed = frozenset(search.list_governed(result))
    has_release = any(change.key.kind == "HelmRelease" for change in result.objects)
    found = search.compare(assumes_targets=bool(result.not_compared or result.errors or has_release))
    rendered = {
        display_name(path, side.prefix, side.origin) for side in (old, new) for path in search.released
    }
    result = replace(
        result,
        errors=(*result.errors, *found.errors),
        warnings=(*(each for each in result.warnings if each.file not in rendered), *search.notes),
        not_compared=(*(each for each in result.not_compared if each.file not in rendered), *search.unknown),
    )
    return _add_servers(result, found, reader)


def _has_environments(source: Source) -> bool:
    """Return whether a workload is refused because several folders each have it once."""
    return any(
        len({item.built_by or parent_folder(item.file) for item in copies}) == len(copies) > 1
        for copies in source.refused_specs.values()
    )


def _add_servers(result: Comparison, found: SiteChanges, reader: SideReader) -> Comparison:
    """List the servers among the pass-through objects as workloads, unless `found` has them already."""

    def is_among(key: ObjectKey, workloads: Sequence[WorkloadComparison]) -> bool:
        # A sync object may supply the namespace.
        has_namespace = key.namespace != reader.pipeline.default_namespace
        namesakes = (each.key for each in workloads if (each.key.kind, each.key.name) == (key.kind, key.name))
        return any(other.namespace == key.namespace or not has_namespace for other in namesakes)

    changed = {change.key for change in result.objects}
    namespaces = {key.namespace for key in changed if key.kind in ("ConfigMap", "Secret")}
    keys = {
        key
        for key in (*result.before.passthrough, *result.after.passthrough)
        if key in changed or (key.kind == "Deployment" and key.namespace in namespaces)
        if not is_among(key, (*found.workloads, *result.workloads))
    }
    before, after = (
        [Site((), "no policy", {key: side[key].value for key in keys if key in side})]
        for side in (result.before.passthrough, result.after.passthrough)
    )
    passed = compare_sites(before, after, reader.kinds).workloads
    servers = [*found.workloads, *(each for each in passed if not each.has_nothing_to_report)]
    objects = [
        *(hide_chart_values(change) for change in result.objects if not is_among(change.key, servers)),
        *(change for change in found.objects if change.key not in changed and change.may_restart),
    ]
    return replace(result, workloads=[*result.workloads, *servers], objects=objects)


@dataclass
class _Search:
    """Builds the targets and renders the releases that may differ between two sides."""

    reader: SideReader
    locations: tuple[Location, Location]
    build_all: bool
    may_fetch: bool
    governed: frozenset[tuple[str, str]] | None = None
    """The kinds and names of the objects that a pipeline rolls out or renders; None if there is none."""
    unknown: list[Problem] = field(default_factory=list)
    errors: list[Problem] = field(default_factory=list)
    notes: list[Problem] = field(default_factory=list)
    skipped: int = 0
    released: set[str] = field(default_factory=set)
    """The charts and values files of the releases."""
    _inputs: set[str] = field(default_factory=set)
    _sites: tuple[list[Site], list[Site]] = field(default_factory=lambda: ([], []))
    _releases: tuple[dict[_Identity, Release], ...] = field(default_factory=lambda: ({}, {}))

    @cached_property
    def _sides(self) -> list[Inventory]:
        checkout = locate_checkout(None, self.locations[1].root or Path.cwd())
        url = self.reader.pipeline.source.url or (checkout.url if checkout else "")
        return [Inventory(self.reader, location, url) for location in self.locations]

    @cached_property
    def _changed(self) -> dict[str, tuple[Location, Entry]]:
        """The files that differ, each in its last version."""
        old, new = ({entry.path: entry for entry in side.tree.walk(side.commit)} for side in self.locations)
        changed = {path: (self.locations[0], entry) for path, entry in old.items() if path not in new}
        for path, entry in new.items():
            if path not in old or old[path].oid != entry.oid:
                changed[path] = self.locations[1], entry
        return changed

    @cached_property
    def _reached(self) -> frozenset[str]:
        """The files and folders that a sync object deploys on either side. They get no assumed target."""
        return frozenset(path for target in self._synced for path in (target.folder, *target.inputs))

    @cached_property
    def _synced(self) -> list[Target]:
        """The targets of both sides that are folders of the repository."""
        targets = (target for side in self._sides for target in side.graph.targets)
        return [target for target in targets if "path" in target.source or target.is_flux]

    @cached_property
    def _scope(self) -> Sequence[str]:
        """The folders that the user named. Servers without a policy may lie outside a pipeline's."""
        paths = self.locations[1].paths
        return ("",) if set(paths) == set(self.reader.pipeline.source.paths) else paths

    def _is_wanted(self, *paths: str) -> bool:
        return any(contains(folder, path) for folder in self._scope for path in paths)

    @property
    def is_readable(self) -> bool:
        """Whether the named folders exist, and no unreadable file outside them prevents the search."""
        try:
            return any(side.files.has_files(path) for side in self._sides for path in self._scope)
        except BadSettings:
            return False

    @property
    def _contents(self) -> list[bytes]:
        return [raw for side in self._sides for raw in side.builder.contents.values()]

    @cached_property
    def is_foreign(self) -> bool:
        return not self.reader.has_settings and not any(map(_OWN_DOCUMENT.search, self._contents))

    @property
    def has_own_layout(self) -> bool:
        """Whether it has sync objects, or only such servers as a pass would merely copy."""
        if any(side.graph.written or side.unfollowed or side.graph.gaps for side in self._sides):
            return True
        runs_pods = any(mentions_engine(raw) or _UNMANAGED_KIND.search(raw) for raw in self._contents)
        return runs_pods and not any(map(declares_workload, self._contents))

    def compare_all(self) -> Comparison:
        found = self.compare(assumes_targets=True)
        self._report_unread_files()
        nothing = unreachable_source("", {})
        return Comparison(
            before=nothing,
            after=nothing,
            workloads=found.workloads,
            objects=found.objects,
            errors=tuple(dict.fromkeys((*self.errors, *found.errors))),
            warnings=self.notes,
            not_compared=self.unknown,
            unchanged_builds=self.skipped,
        )

    def list_governed(self, result: Comparison) -> Iterator[tuple[str, str]]:
        for source in (result.before, result.after):
            yield from ((key.kind, key.name) for key in (*source.specs, *source.refused))
        for side in self._sides:
            for _, value in side.builder.search("kind: .?(RevisionRollout|ChartRelease)"):
                origin = at(value, "spec", "from")
                yield text(at(origin, "kind")), text(at(origin, "name")) or key_of(value).name
                if workload := parse_workload_reference(text(at(value, "spec", "workload"))):
                    yield workload.kind, workload.name

    def compare(self, *, assumes_targets: bool) -> SiteChanges:
        old, new = (name_targets(self._list_targets(side, assumes_targets)) for side in self._sides)
        self._inputs.update(path for target in (*old.values(), *new.values()) for path in target.inputs)
        waiting = {name: (old.get(name), new.get(name)) for name in new | old}
        shared: set[str] = set()
        while due := [name for name, pair in waiting.items() if self._may_differ(*pair, shared)]:
            for name in due:
                self._build(name, waiting.pop(name))
            shared = self._list_changed_shared()
        self.skipped += sum(_needs_kustomize(new[name]) for name in waiting if name in new)
        self._render_releases()
        self._report_secret_variables(new, shared)
        self._report_unfollowed()
        return compare_sites(*self._sites, self.reader.kinds)

    def _list_targets(self, side: Inventory, assumes_targets: bool) -> Iterator[Target]:
        for target in side.graph.targets:
            if self._is_wanted(target.file, target.folder, *target.inputs):
                yield target
        synced = {target.folder for target in self._synced}
        assumed = [*side.assume_targets(synced, self._reached)] if assumes_targets else []
        # Examples count only in a repository that has nothing else.
        ranks = [sample_rank(target.folder) for target in assumed if _may_serve(target)]
        allowed = 0 if side.graph.targets else min(ranks, default=0)
        for target in assumed:
            is_sample = not any(self._scope) and sample_rank(target.folder) > allowed
            if not is_sample and not any(map(side.graph.find_disabled, (target.folder, *target.entries))):
                yield target

    def _may_differ(self, old: Target | None, new: Target | None, shared: set[str]) -> bool:
        """`shared` are the names of changed objects that the target may refer to."""
        present = [target for target in (old, new) if target]
        if any(target.is_chart for target in present):
            return True  # its release has a fingerprint
        content = b"".join(map(_read_inputs, present))
        is_relevant = b"HelmRelease" in content or mentions_engine(content)
        if self.governed is not None and not (is_relevant and _UNMANAGED_KIND.search(content)):
            return False
        if (
            self.build_all
            or not old
            or not new
            or not self._changed.keys().isdisjoint(old.inputs | new.inputs)
        ):
            return True
        if (old.source, old.namespace) != (new.source, new.namespace) or self._changes_revision(old, new):
            return True
        has_local_chart = b"HelmRelease" in content and b"GitRepository" in content
        content += json.dumps(new.source.get("postBuild")).encode()
        return is_relevant and (
            has_local_chart or not _needs_kustomize(new) or any(name.encode() in content for name in shared)
        )

    def _changes_revision(self, old: Target, new: Target) -> bool:
        return self._sides[0].list_revisions(old.syncer) != self._sides[1].list_revisions(new.syncer)

    def _list_changed_shared(self) -> set[str]:
        old, new = (
            {(site.identity, key): value for site in sites for key, value in site.objects.items()}
            for sites in self._sites
        )
        changed = (place[1] for place in old | new if old.get(place) != new.get(place))
        return {key.name for key in changed if _SHARED_KIND.fullmatch(key.kind)}

    def _build(self, name: _Identity, pair: tuple[Target | None, Target | None]) -> None:
        """Add a target's site and releases to both sides, or to neither."""
        targets = {index: target for index, target in enumerate(pair) if target}
        built: dict[int, list[Built]] = {}
        for index, target in targets.items():
            try:
                built[index] = [] if target.is_chart else self._select(self._sides[index], target)
            except NotBuilt as error:
                if built and error.problem.code in _REFUSED_BY_ANY_TOOL:  # the old side was built
                    self.errors.append(error.problem.within(target.folder or ".", 0))
                self._add_unknown(target.folder, title_site(target), str(error), error.problem.code)
                return
        for index, target in targets.items():
            site = self._sides[index].place(name, target, built[index])
            self._sites[index].append(site)
            for release in self._sides[index].list_releases(site, target, built[index]):
                self.released |= release.inputs
                key = key_of(release.documents[0].value)
                if (key.kind, key.name) not in (self.governed or ()):
                    self._releases[index][release.site.identity] = release
        first, last = targets[min(targets)], targets[max(targets)]
        if first is not last and self._changes_revision(first, last):
            self._add_unknown(last.file, title_site(last), "it moves to another revision or repository")
        elif any(target.builder.has_remote_parts(target.inputs) for target in (first, last)):
            manifests = {
                file for objects in built.values() for file, _ in objects if "kustomization." not in file
            }
            edits = (self._changed.keys() & (first.inputs | last.inputs)) - manifests
            if edits or first.source != last.source or first is last:
                cause = "its remote bases, plugins and helmCharts are not built"
                self._add_unknown(last.folder, title_site(last), cause)

    def _select(self, side: Inventory, target: Target) -> list[Built]:
        """Return a target's objects, without those that others own or the user did not ask for."""
        objects = side.build(target, self._changed.keys())
        taken: Set[str] = set()
        if target.is_assumed and not target.is_flux:
            taken = self._reached
        elif target.is_assumed and target in side.graph.targets:  # it stands for the bootstrap object
            taken = {path for other in side.graph.targets if not other.is_assumed for path in other.inputs}
        objects = [built for built in objects if built.file not in taken]
        if not self._is_wanted(target.file, target.folder):
            named = side.builder.list_read(self._scope)
            objects = [built for built in objects if built.file in named or self._is_wanted(built.file)]
        if self.governed is None:
            return objects
        paths = [path for pipeline in self.reader.settings.pipelines for path in pipeline.source.paths]
        read = side.builder.list_read(paths or [""])
        if target.folder in side.builder.kustomizations and target.folder not in read:
            return objects  # another environment
        return [built for built in objects if not (built.file in read and self._has_policy(built.value))]

    def _has_policy(self, value: Object) -> bool:
        key = key_of(value)
        kind = self.reader.kinds.get((key.group, key.kind))
        return kind is not None and (not kind.needs_opt_in or (key.kind, key.name) in (self.governed or ()))

    def _render_releases(self) -> None:
        """Add the site of each changed release to both sides, or to neither."""
        old, new = self._releases
        for name, release in (old | new).items():
            others = old if name in new else new
            # A release that only one side has here may have moved.
            places = [name] if name in others else (old.keys() ^ new.keys()) & others.keys()
            is_same = any(others[place].fingerprint == release.fingerprint for place in places)
            if is_same and not self.build_all:
                self.skipped += name in new
                continue
            file, title = release.documents[0].file, release.site.title
            try:
                sites = {
                    index: self._sides[index].render(releases[name], may_fetch=self.may_fetch)
                    for index, releases in enumerate(self._releases)
                    if name in releases
                }
            except NotRendered as error:
                if is_same:
                    message = f"{title} is unchanged, and was not rendered"
                    self.notes.append(Problem(file, code=error.problem.code, message=message))
                else:
                    self._add_unknown(file, title, str(error), error.problem.code)
                continue
            for index, site in sites.items():
                self._sites[index].append(site)
            if _list_deployers(sites.get(0)) != _list_deployers(sites.get(1)):
                self._add_unknown(file, title, "the sync objects that its chart renders are not followed")
            elif release.site.is_assumed and not is_same and self._sides[1].graph.gaps:
                self._add_unknown(file, title, "a sync object that cannot be followed may set other values")

    def _report_secret_variables(self, targets: Mapping[_Identity, Target], shared: set[str]) -> None:
        for site in self._sites[1]:
            target = targets.get(site.identity)
            references = sequence(at(target.source, "postBuild", "substituteFrom")) if target else []
            secrets = {text(at(each, "name")) for each in references if at(each, "kind") == "Secret"}
            users = (
                value for key, value in site.objects.items() if key.kind in ("HelmRelease", "Deployment")
            )
            if target and secrets & shared and any(map(list_open_variables, users)):
                self._add_unknown(target.file, site.title, "it takes variables from a Secret that changed")

    def _report_unfollowed(self) -> None:
        old, new = (side.unfollowed for side in self._sides)
        for (file, title), stated in (old | new).items():
            others = old if (file, title) in new else new
            is_same = others[file, title] == stated if (file, title) in others else stated in others.values()
            if not is_same and self._is_wanted(file) and not sample_rank(file):
                self._add_unknown(file, title, "its generator, plugin or repository cannot be followed")

    def _report_unread_files(self) -> None:
        """Report the changed files that may shape a server, but that no target or release has read."""
        released = dict.fromkeys(self.released)
        charts = self._sides[0].builder.charts | self._sides[1].builder.charts
        gaps = self._sides[1].graph.gaps
        for path, (side, entry) in sorted(self._changed.items()):
            is_values = _VALUES_NAME.search(path) is not None
            # A chart's folder may hold further values files.
            is_optional = is_values and not f"/{path}".endswith("/values.yaml") and "/templates/" not in path
            is_read = (
                path in self._inputs or path in released or (is_within(path, released) and not is_optional)
            )
            if is_read or not self._is_wanted(path) or path.startswith("."):
                continue
            if sample_rank(path):
                if is_manifest(entry) and mentions_engine(side.tree.blob(entry.oid)):
                    message = (
                        "it changed, but is taken for an example; to compare it, name its folder in --path"
                    )
                    self.notes.append(Problem(path, code="FILE_SKIPPED", message=message))
                continue
            if (reader := self._find_unbuilt_reader(path)) and _TEMPLATE_NAME.search(path):
                self._add_unknown(path, reader, "it may read this file, but diff cannot build it")
                continue
            if entry.mode in REGULAR and not is_values and not is_within(path, charts):
                content = side.tree.blob(entry.oid) if _TEMPLATE_NAME.search(path) else b""
                if not mentions_engine(content) or (is_manifest(entry) and b"apiVersion" not in content):
                    continue
                if is_manifest(entry) and not gaps and self._sides[1].builder.read_file(path):
                    message = "it changed, but no kustomization or sync object deploys it"
                    self.notes.append(Problem(path, code="FILE_SKIPPED", message=message))
                    continue
            if not path.endswith(".md"):
                self._add_unknown(path, "the objects that it shapes", "no build or release reads it")

    def _find_unbuilt_reader(self, path: str) -> str:
        patterns = self._sides[0].unbuilt_inputs | self._sides[1].unbuilt_inputs
        matches = (title for end, title in patterns.items() if fnmatchcase(f"/{path}/", f"*/{end}/*"))
        return next(matches, "")

    def _add_unknown(self, file: str, title: str, cause: str, code: str = "NOT_KNOWN") -> None:
        message = f"the effect on {title} is not known: {cause}"
        self.unknown.append(Problem(file or ".", code=code, message=message))


def _read_inputs(target: Target) -> bytes:
    return b"\n".join(target.builder.contents.get(path, b"") for path in target.inputs)


def _may_serve(target: Target) -> bool:
    return target.is_chart or mentions_engine(_read_inputs(target))


def _needs_kustomize(target: Target) -> bool:
    return not target.inputs.isdisjoint(target.builder.kustomizations)


def _list_deployers(site: Site | None) -> dict[ObjectKey, Json]:
    objects = site.objects if site else {}
    return {key: value.get("spec") for key, value in objects.items() if key.kind in DEPLOYING_KINDS}
