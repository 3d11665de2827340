"""Compare two versions of a repository for `diff`, including the model servers that have no policy.

A repository that has never seen us is no pipeline's source, so the rules of a pass do not apply to it: it
is compared as its own tools apply it, and only its model servers are reported. In any other, this only adds
the servers without a policy.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object, at, sequence, text
from gitops_rollout.api.semantics.flux_variables import list_open_variables
from gitops_rollout.infra.git.checkout import locate_checkout
from gitops_rollout.infra.git.local_trees import ask_checkout
from gitops_rollout.infra.ports import Entry
from gitops_rollout.preview.diff.comparison import Comparison, compare_locations
from gitops_rollout.preview.diff.locations import Location, display_name
from gitops_rollout.preview.diff.objects import Action
from gitops_rollout.preview.diff.read_side import SideReader
from gitops_rollout.preview.diff.without_policy.changed_releases import ChangedReleases
from gitops_rollout.preview.diff.without_policy.findings import Findings
from gitops_rollout.preview.diff.without_policy.inventory import Inventory, name_targets
from gitops_rollout.preview.diff.without_policy.own_updates import create_note, note_breaks
from gitops_rollout.preview.diff.without_policy.pod_sets import RUNTIME_KINDS, list_model_claims
from gitops_rollout.preview.diff.without_policy.request_paths import (
    BACKEND_KINDS,
    ROUTE_ENDINGS,
    RequestPath,
    is_on_path,
    list_backend_links,
    list_parents,
    read_selector,
)
from gitops_rollout.preview.diff.without_policy.server_signs import (
    files_may_serve,
    list_affected,
    reader_may_serve,
    remote_parts_may_serve,
    target_may_serve,
)
from gitops_rollout.preview.diff.without_policy.servers import SiteChanges, compare_sites, hide_chart_values
from gitops_rollout.preview.diff.without_policy.unread_files import (
    is_illegible,
    is_optional_values,
    report_illegible_file,
    report_outside_file,
    report_unread_file,
)
from gitops_rollout.preview.diff.workloads import WorkloadComparison
from gitops_rollout.source.file_discovery import is_within
from gitops_rollout.source.helm.release import NamedChart
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.model_servers import mentions_engine, runs_model, shows_server
from gitops_rollout.source.parsed_source import ObjectKey, unreachable_source
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.survey.builds import Built
from gitops_rollout.source.survey.chart_renderer import title_site
from gitops_rollout.source.survey.site import Site
from gitops_rollout.source.survey.targets import Target, assume_target
from gitops_rollout.source.survey.units import contains, sample_rank
from gitops_rollout.source.workload_mentions import declares_workload
from gitops_rollout.workloads.changes.references import find_references, produced_object
from gitops_rollout.workloads.registry import parse_workload_reference

type _Identity = tuple[str, ...]
_OWN_DOCUMENT = re.compile(rb"gitops-rollout\.io/(v\d|policy)")
_UNMANAGED_KIND = re.compile(
    rb"kind\W+(Deployment|HelmRelease|\w*InferenceService|\w*ServingRuntime|(Stateful|LeaderWorker|Disaggregated)Set)\b"
)
_SHARED_KIND = re.compile(
    r"ConfigMap|\w*Secret|(Helm|OCI|Git)Repository|Namespace|PersistentVolumeClaim|Service(Account)?|"
    + "|".join(RUNTIME_KINDS)
)
"""The kinds that a sync object, a release or a pod in another folder may refer to."""
_PATH_KINDS = rf"{'|'.join(BACKEND_KINDS)}|\w*({'|'.join(ROUTE_ENDINGS)})".encode()
_DECLARED_KIND = rb"""(^|[{,"] ?)kind"?: *["']?(%b)\b"""
_PATH_KIND = re.compile(_DECLARED_KIND % _PATH_KINDS, re.MULTILINE)
_TOP_LEVEL_KEY = re.compile(rb"^\w+:", re.MULTILINE)
_REFUSED_BY_ANY_TOOL = ("KUSTOMIZE_FAILED", "UNREADABLE")


class _Link(NamedTuple):
    """A reason to build the unchanged folders that mention a name, and have a server or one of some kinds."""

    name: str
    kinds: bytes
    """A pattern."""


def compare_repositories(
    reader: SideReader, old: Location, new: Location, *, build_all: bool, may_fetch: bool
) -> Comparison:
    """Read and compare two locations. With `may_fetch`, the remote charts of changed releases are fetched."""
    search = _Search(reader, (old, new), build_all, may_fetch)
    # Two files or two overlays stand for each other, whatever deploys them. So do charts with given values.
    are_sources = all(
        not side.origin and set(side.paths) <= set(reader.pipeline_of(side).source.paths)
        for side in (old, new)
    )
    is_pair = (old.paths != new.paths and not are_sources) or any(
        side.is_single_file or side.chart not in (None, NamedChart()) for side in (old, new)
    )
    is_searched = not is_pair and search.is_readable
    if is_searched and search.is_foreign and search.has_own_layout:
        return search.compare_all()
    result = compare_locations(reader, old, new, build_all=build_all)
    if not is_searched or new.chart:
        return _add_servers(result, SiteChanges(), reader)
    # No pipeline reads such a repository as a whole. The change may be the one that adds the settings.
    if search.was_foreign and result.before.problems and result.after.problems:
        return search.compare_all()
    search.pipeline_result = result
    has_release = any(change.key.kind == "HelmRelease" for change in result.objects)
    found = search.compare(assumes_targets=bool(result.not_compared or result.errors or has_release))
    search.report_outside_files()
    rendered = {
        display_name(path, side.prefix, side.origin) for side in (old, new) for path in search.released
    }
    result = replace(
        result,
        errors=(*result.errors, *found.errors),
        warnings=(*(each for each in result.warnings if each.file not in rendered), *search.findings.notes),
        not_compared=(
            *(each for each in result.not_compared if each.file not in rendered),
            *search.findings.unknown,
        ),
        unrelated=search.findings.unrelated,
    )
    return _add_servers(result, found, reader)


def _add_servers(result: Comparison, found: SiteChanges, reader: SideReader) -> Comparison:
    """List the servers among the pass-through objects as workloads, unless `found` has them already."""

    def is_among(key: ObjectKey, workloads: Sequence[WorkloadComparison]) -> bool:
        # A sync object may supply the namespace.
        has_namespace = key.namespace != reader.pipeline.default_namespace
        namesakes = (each.key for each in workloads if (each.key.kind, each.key.name) == (key.kind, key.name))
        return any(other.namespace == key.namespace or not has_namespace for other in namesakes)

    changed = {change.key for change in result.objects}
    namespaces = {key.namespace for key in changed if key.kind in ("ConfigMap", "Secret")}
    has_runtime = any(key.kind in RUNTIME_KINDS for key in changed)
    has_path = any(is_on_path(key) for key in changed)
    keys = {
        key
        for key in (*result.before.passthrough, *result.after.passthrough)
        if key in changed
        or (key.kind in ("Deployment", "StatefulSet") and (has_path or key.namespace in namespaces))
        or (has_runtime and key.kind.endswith("InferenceService"))
        or (changed and (is_on_path(key) or key.kind == "PersistentVolumeClaim"))
        if not is_among(key, (*found.workloads, *result.workloads))
    }
    before, after = (
        [Site((), "no policy", {key: side[key].value for key in keys if key in side})]
        for side in (result.before.passthrough, result.after.passthrough)
    )
    passed = compare_sites(before, after, reader.kinds)
    servers = [*found.workloads, *(each for each in passed.workloads if not each.has_nothing_to_report)]
    for index, server in enumerate(servers):
        # A policy may name a kind that cannot be gated, so its object's warning must stay.
        notes = [change.note for change in result.objects if change.note and is_among(change.key, [server])]
        if notes and server.key.kind != "Deployment":
            impact = replace(server.impact, notes=(*server.impact.notes, *map(create_note, notes)))
            servers[index] = replace(server, impact=impact)
    needed = {
        change.key: change
        for change in (*passed.objects, *found.objects)
        if change.key.kind in RUNTIME_KINDS
        or (change.action is Action.CHANGED and change.concerns_model and change.may_restart)
    }
    objects = [
        *(
            needed.get(change.key) or hide_chart_values(change)
            for change in result.objects
            if not is_among(change.key, servers)
        ),
        *(change for change in found.objects if change.key not in changed and change.may_restart),
    ]
    governed = [
        _follow_clients(workload, before[0], after[0]) if has_path else workload
        for workload in result.workloads
    ]
    return replace(result, workloads=[*governed, *servers], objects=objects)


def _follow_clients(workload: WorkloadComparison, before: Site, after: Site) -> WorkloadComparison:
    """Check the way to a workload with a policy. During a rollout, the pass holds back such edits itself."""
    if not workload.old or not workload.new or workload.impact.restarts:
        return workload
    old, new = (
        RequestPath(workload.key.namespace, workload.new.text, site.objects) for site in (before, after)
    )
    return note_breaks(workload, old, new)


@dataclass
class _Search:
    """Builds the targets and renders the releases that may differ between two sides."""

    reader: SideReader
    locations: tuple[Location, Location]
    build_all: bool
    may_fetch: bool
    pipeline_result: Comparison | None = None
    """The comparison of the pipeline's own objects; None if there is no pipeline."""
    skipped: int = 0
    released: set[str] = field(default_factory=set)
    """The charts and values files of the releases."""
    _inputs: set[str] = field(default_factory=set)
    _built: set[str] = field(default_factory=set)
    """The inputs of the targets that were compared."""
    _sites: tuple[list[Site], list[Site]] = field(default_factory=lambda: ([], []))

    @cached_property
    def findings(self) -> Findings:
        return Findings(reports_all=self.build_all)

    @cached_property
    def _releases(self) -> ChangedReleases:
        return ChangedReleases(self._sides, self.findings, self.may_fetch)

    @cached_property
    def _sides(self) -> list[Inventory]:
        checkout = locate_checkout(None, self.locations[1].root or Path.cwd())
        url = self.reader.pipeline.source.url or (checkout.url if checkout else "")
        old = Inventory(self.reader, self.locations[0], url)
        new = Inventory(self.reader, self.locations[1], url, old)
        # One that is applied on only one side was switched on or off.
        unapplied = old.graph.list_unapplied() & new.graph.list_unapplied()
        for side in (old, new):
            side.graph.follow_unapplied(unapplied)
        return [old, new]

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
    def _changes_chart(self) -> bool:
        """Whether a chart, or a file that may be a chart's values, has changed."""
        charts = self._sides[0].builder.charts | self._sides[1].builder.charts
        return bool(charts) and not all(
            path in self._inputs and not is_within(path, charts) for path in self._changed
        )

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
        return ("",) if self.reader.is_whole(self.locations[1]) else self.locations[1].paths

    @cached_property
    def _source_paths(self) -> list[str]:
        """The folders that any pipeline reads on either side."""
        own = filter(None, (side.pipeline for side in self.locations))
        pipelines = (*self.reader.settings.pipelines, *own)
        return [path for pipeline in pipelines for path in pipeline.source.paths] or [""]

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
    def was_foreign(self) -> bool:
        return not self.reader.has_settings and not _has_own_document(self._sides[0])

    @cached_property
    def is_foreign(self) -> bool:
        return self.was_foreign and not _has_own_document(self._sides[1])

    @property
    def has_own_layout(self) -> bool:
        """Whether it has sync objects, other tools' files, or only such servers as a pass would copy."""
        if any(side.graph.written or side.unfollowed or side.graph.gaps for side in self._sides):
            return True
        if all(map(self._has_other_yaml, self._sides)):
            return True
        runs_pods = any(
            mentions_engine(raw) or _UNMANAGED_KIND.search(raw) or shows_server(raw) for raw in self._contents
        )
        return runs_pods and not any(map(declares_workload, self._contents))

    def _has_other_yaml(self, side: Inventory) -> bool:
        """Return whether a pass would refuse a file as no object. Reading all as a pass does takes long."""
        built = side.builder.charts | dict.fromkeys(side.builder.kustomizations)
        return any(
            path.endswith((".yaml", ".yml")) and self._is_wanted(path) and not is_within(path, built)
            for path, content in side.builder.contents.items()
            if b"apiVersion" not in content and _TOP_LEVEL_KEY.search(content)
        )

    def compare_all(self) -> Comparison:
        found = self.compare(assumes_targets=True)
        self._report_unread_files()
        nothing = unreachable_source("", {})
        return Comparison(
            before=nothing,
            after=nothing,
            workloads=found.workloads,
            objects=found.objects,
            errors=tuple(dict.fromkeys((*self.findings.errors, *found.errors))),
            warnings=self.findings.notes,
            not_compared=self.findings.unknown,
            unchanged_builds=self.skipped,
            unrelated=self.findings.unrelated,
        )

    @cached_property
    def _governed(self) -> frozenset[tuple[str, str]]:
        """The kinds and names of the objects that a pipeline rolls out or renders."""
        return frozenset(self._list_governed(self.pipeline_result) if self.pipeline_result else ())

    def _list_governed(self, result: Comparison) -> Iterator[tuple[str, str]]:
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
        linked: set[_Link] = set()
        while True:
            due = [name for name, pair in waiting.items() if self._may_differ(*pair, shared, linked)]
            for name in due:
                self._build(name, waiting.pop(name))
            for index, site in self._releases.render(shared, {link.name for link in linked}):
                self._sites[index].append(site)
            known = len(shared) + len(linked)
            for key, value in self._list_changed_objects():
                shared.update([produced_object(value)[1]] if _SHARED_KIND.fullmatch(key.kind) else ())
                linked.update(_list_links(key, value))
            names = {link.name for link in linked}
            for key, value in (item for site in self._sites[1] for item in site.objects.items()):
                if key.kind in BACKEND_KINDS and key.name in names:
                    linked.update(_list_links(key, value))
            if len(shared) + len(linked) == known:
                break
        self.skipped += sum(_needs_kustomize(new[name]) for name in waiting if name in new)
        self.skipped += len(self._releases.waiting[1])
        self._keep_new_bases(old, new)
        self._report_secret_variables(new, shared)
        self._report_unfollowed()
        found = compare_sites(*self._sites, self.reader.kinds)
        self.findings.unknown += found.unknown
        if not self.build_all:
            related = [change for change in found.objects if change.concerns_model]
            self.findings.unrelated += len(found.objects) - len(related)
            found.objects = related
        return found

    def _list_targets(self, side: Inventory, assumes_targets: bool) -> Iterator[Target]:
        for target in side.graph.targets:
            if self._is_wanted(target.file, target.folder, *target.inputs):
                yield target
        synced = {target.folder for target in self._synced}
        changed = None if self.build_all else self._changed.keys()
        assumed = [*side.assume_targets(synced, self._reached, changed)] if assumes_targets else []
        # Examples count only in a repository that has nothing else.
        by_rank = sorted(assumed, key=lambda target: sample_rank(target.folder))
        ranks = (sample_rank(target.folder) for target in by_rank if target_may_serve(target))
        allowed = 0 if side.graph.targets else next(ranks, 0)
        for target in assumed:
            is_sample = not any(self._scope) and sample_rank(target.folder) > allowed
            if not is_sample and not any(map(side.graph.find_disabled, (target.folder, *target.entries))):
                yield target

    def _may_differ(
        self, old: Target | None, new: Target | None, shared: Set[str], linked: Set[_Link]
    ) -> bool:
        """`shared` are the names of changed objects that the target may refer to."""
        present = [target for target in (old, new) if target]
        if any(target.is_chart for target in present):
            return True  # its release has a fingerprint
        content = b"".join(map(_read_inputs, present))
        if self.pipeline_result and not (_UNMANAGED_KIND.search(content) or _PATH_KIND.search(content)):
            return False
        if self.build_all or not old or not new or self._is_edited(old, new):
            return True
        if self._changes_chart and b"HelmRelease" in content and b"GitRepository" in content:
            return True
        content += json.dumps([new.source.get("postBuild"), new.namespace]).encode()
        links = [link for link in linked if link.name.encode() in content]
        if any(
            link.kinds and re.search(_DECLARED_KIND % link.kinds, content, re.MULTILINE) for link in links
        ):
            return True
        return (bool(links) or any(name.encode() in content for name in shared)) and (
            b"valuesFrom" in content or mentions_engine(content) or target_may_serve(new)
        )

    def _is_edited(self, old: Target, new: Target) -> bool:
        return (
            not self._changed.keys().isdisjoint(old.inputs | new.inputs)
            or (old.source, old.namespace) != (new.source, new.namespace)
            or self._changes_revision(old, new)
        )

    def _changes_revision(self, old: Target, new: Target) -> bool:
        return self._sides[0].list_revisions(old.syncer) != self._sides[1].list_revisions(new.syncer)

    def _list_changed_objects(self) -> list[tuple[ObjectKey, Object]]:
        """Return each version of the objects that differ."""
        old, new = (
            {(site.identity, key): value for site in sites for key, value in site.objects.items()}
            for sites in self._sites
        )
        changed = [place for place in old | new if old.get(place) != new.get(place)]
        return [(place[1], side[place]) for place in changed for side in (old, new) if place in side]

    def _build(self, name: _Identity, pair: tuple[Target | None, Target | None]) -> None:
        """Add a target's site and releases to both sides, or to neither."""
        targets = {index: target for index, target in enumerate(pair) if target}
        self._built.update(path for target in targets.values() for path in target.inputs)
        if self._is_pinned(*pair):
            return
        built: dict[int, list[Built]] = {}
        failures: dict[int, NotBuilt] = {}
        for index, target in targets.items():
            try:
                built[index] = [] if target.is_chart else self._select(self._sides[index], target)
            except NotBuilt as error:
                failures[index] = error
        if failures:
            self._report_failure(targets, failures)
            return
        for index, target in targets.items():
            site = self._sides[index].place(name, target, built[index])
            self._sites[index].append(site)
            for release in self._sides[index].list_releases(site, target, built[index]):
                self.released |= release.inputs
                key = key_of(release.documents[0].value)
                if (key.kind, key.name) not in self._governed:
                    self._releases.waiting[index][release.site.identity] = release
        files = {file for objects in built.values() for file, _ in objects}
        files.update(*(self._list_taken(self._sides[index], target) for index, target in targets.items()))
        manifests = {file for file in files if "kustomization." not in file}
        self._report_unbuilt_parts(targets[min(targets)], targets[max(targets)], manifests)

    def _report_failure(self, targets: Mapping[int, Target], failures: Mapping[int, NotBuilt]) -> None:
        target, error = targets[max(failures)], failures[max(failures)]
        is_broken = error.problem.code in _REFUSED_BY_ANY_TOOL
        first, last = targets[min(targets)], targets[max(targets)]
        edits = self._changed.keys() & (first.inputs | last.inputs)
        concerned = {each: each.inputs for each in targets.values()}
        may_serve = any(map(target_may_serve, concerned))
        if is_broken and len(failures) == 2 and edits and first.source == last.source:
            # Nothing was deployed from it before either, so only the edited parts count.
            concerned = {each: list_affected(each, edits) for each in concerned}
            may_serve = any(files_may_serve(each.builder, paths) for each, paths in concerned.items())
        if is_broken and may_serve and target.is_assumed and not self.build_all:
            own = (files_may_serve(each.builder, paths - self._reached) for each, paths in concerned.items())
            if not any(own):  # sync objects lead to its servers, which were compared there
                self.findings.add_skipped(target.folder, f"no sync object deploys it, and {error}")
                return
        if is_broken and failures.keys() == {1} and 0 in targets and (may_serve or self.build_all):
            self.findings.errors.append(error.problem.within(target.folder or ".", 0))
        self.findings.add_unknown(
            target.folder, title_site(target), str(error), error.problem.code, may_serve=may_serve
        )

    def _report_unbuilt_parts(self, first: Target, last: Target, manifests: Set[str]) -> None:
        if first is not last and self._changes_revision(first, last):
            cause = "it moves to another revision or repository"
            may_serve = target_may_serve(first) or target_may_serve(last)
            self.findings.add_unknown(last.file, title_site(last), cause, may_serve=may_serve)
        elif any(target.builder.has_remote_parts(target.inputs) for target in (first, last)):
            edits = (self._changed.keys() & (first.inputs | last.inputs)) - manifests
            if edits or first.source != last.source or first is last:
                cause = "its remote bases, plugins and helmCharts are not built"
                may_serve = any(remote_parts_may_serve(target, manifests) for target in (first, last))
                self.findings.add_unknown(last.folder, title_site(last), cause, may_serve=may_serve)

    def _is_pinned(self, old: Target | None, new: Target | None) -> bool:
        """Return whether an unchanged sync object takes its files from a tag, which no commit changes."""
        if not old or not new or old.syncer != new.syncer or self._changes_revision(old, new):
            return False
        pin = self._sides[1].find_pin(new.syncer, self._is_tag)
        if not pin or new.source.get("postBuild"):
            return False
        chart = {new.folder: None} if new.is_chart and "path" in new.source else {}
        edits = [path for path in self._changed if path in new.inputs or is_within(path, chart)]
        self._inputs.update(edits)
        if edits and target_may_serve(new):
            self.findings.add_skipped(new.folder, f"{new.title} stays at {pin}")
        return True

    def _is_tag(self, name: str) -> bool:
        checkout = self.locations[1].root or Path.cwd()
        return bool(ask_checkout(checkout, "rev-parse", "--verify", "--quiet", f"refs/tags/{name}"))

    def _keep_new_bases(self, old: Mapping[_Identity, Target], new: Mapping[_Identity, Target]) -> None:
        """A folder without a sync object is not deleted by getting its first overlay."""
        overlays = [new[name] for name in new.keys() - old.keys()]
        moved = {key for site in self._sites[1] if site.identity not in old for key in site.objects}
        for name in sorted(old.keys() - new.keys()):
            if old[name].is_assumed and any(old[name].folder in overlay.inputs for overlay in overlays):
                side = self._sides[1]
                base = assume_target(side.builder, old[name].folder)
                with suppress(NotBuilt):
                    site = side.place(name, base, self._select(side, base))
                    kept = {key: value for key, value in site.objects.items() if key not in moved}
                    self._sites[1].append(replace(site, objects=kept))

    def _select(self, side: Inventory, target: Target) -> list[Built]:
        """Return a target's objects, without those that others own or the user did not ask for."""
        objects = side.build(target, self._changed.keys())
        taken = self._list_taken(side, target)
        objects = [built for built in objects if built.file not in taken]
        if not self._is_wanted(target.file, target.folder):
            named = side.builder.list_read(self._scope)
            objects = [built for built in objects if built.file in named or self._is_wanted(built.file)]
        if self.pipeline_result is None:
            return objects
        read = side.builder.list_read(self._source_paths)
        if target.folder in side.builder.kustomizations and target.folder not in read:
            return objects  # another environment
        return [built for built in objects if not (built.file in read and self._has_policy(built.value))]

    def _list_taken(self, side: Inventory, target: Target) -> Set[str]:
        """Return the files that a guessed target leaves to the real ones."""
        if target.is_assumed and target in side.graph.targets:  # it stands for the bootstrap object
            return {path for other in side.graph.targets if not other.is_assumed for path in other.inputs}
        return self._reached if target.is_assumed and not _is_overlay(target) else frozenset()

    def _has_policy(self, value: Object) -> bool:
        key = key_of(value)
        kind = self.reader.kinds.get((key.group, key.kind))
        return kind is not None and (not kind.needs_opt_in or (key.kind, key.name) in self._governed)

    def _report_secret_variables(self, targets: Mapping[_Identity, Target], shared: set[str]) -> None:
        for site in self._sites[1]:
            target = targets.get(site.identity)
            references = sequence(at(target.source, "postBuild", "substituteFrom")) if target else []
            secrets = {text(at(each, "name")) for each in references if at(each, "kind") == "Secret"}
            users = (
                value for key, value in site.objects.items() if key.kind in ("HelmRelease", "Deployment")
            )
            if target and secrets & shared and any(map(list_open_variables, users)):
                cause = "it takes variables from a Secret that changed"
                self.findings.add_unknown(target.file, site.title, cause, may_serve=target_may_serve(target))

    def _report_unfollowed(self) -> None:
        old, new = (side.unfollowed for side in self._sides)
        for (file, title), stated in (old | new).items():
            others = old if (file, title) in new else new
            is_same = others[file, title] == stated if (file, title) in others else stated in others.values()
            if not is_same and self._is_wanted(file) and not sample_rank(file):
                cause = "its generator, plugin or repository cannot be followed"
                may_serve = any(reader_may_serve(side, title) for side in self._sides)
                self.findings.add_unknown(file, title, cause, may_serve=may_serve)

    def report_outside_files(self) -> None:
        """Name the changed manifests of servers that neither a pipeline nor a compared target reads."""
        sources = self._source_paths
        outside = {path for path in self._changed if not any(contains(folder, path) for folder in sources)}
        for side in self._sides if outside else ():
            outside -= side.builder.list_read(sources)
        for path in sorted(filter(self._is_wanted, outside - self._built - self.released)):
            report_outside_file(self._sides, path, self.findings)

    def _report_unread_files(self) -> None:
        released = dict.fromkeys(self.released)
        for path, (location, entry) in sorted(self._changed.items()):
            is_in_release = path in released or (is_within(path, released) and not is_optional_values(path))
            if is_in_release or not self._is_wanted(path):
                continue
            if is_illegible(self._sides, entry):
                report_illegible_file(self._sides, entry, self.findings)
            elif not (path in self._inputs or path.startswith(".")):
                report_unread_file(self._sides, location, entry, self.findings)


def _list_links(key: ObjectKey, value: Object) -> Iterator[_Link]:
    """Yield the next steps on a client's way through a changed object, in both directions."""
    if key.kind == "Gateway":
        yield _Link(key.name, b"")  # it has too many routes to build them all
    elif key.kind in BACKEND_KINDS:
        yield _Link(key.name, _PATH_KINDS)
        yield from (_Link(text(label), b"") for label in read_selector(value).values() if text(label))
    elif key.kind.endswith(ROUTE_ENDINGS):
        yield from (_Link(link.target.name, _PATH_KINDS) for link in list_backend_links(key, value))
        yield from (_Link(link.target.name, b"Gateway") for link in list_parents(key, value))
    elif runs_model(key, value):
        yield _Link(key.name, _PATH_KINDS)
        claims = (name for kind, name in find_references(value) if kind == "PersistentVolumeClaim")
        for name in (*claims, *list_model_claims(value)):
            yield _Link(name, b"PersistentVolumeClaim")


def _has_own_document(side: Inventory) -> bool:
    return any(map(_OWN_DOCUMENT.search, side.builder.contents.values()))


def _is_overlay(target: Target) -> bool:
    """Return whether a folder makes objects of its own. A mere list of its files and subfolders does not."""
    parsed = target.builder.kustomizations.get(target.folder)
    if not target.is_flux or parsed is None:
        return target.is_flux
    is_list = parsed.fields <= {"apiversion", "kind", "resources"}
    return not (is_list and all(contains(target.folder, path) for path in target.inputs))


def _read_inputs(target: Target) -> bytes:
    return b"\n".join(target.builder.contents.get(path, b"") for path in target.inputs)


def _needs_kustomize(target: Target) -> bool:
    return not target.inputs.isdisjoint(target.builder.kustomizations)
