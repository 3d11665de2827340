"""Take the model servers that the sync objects deploy, and say why each other one is left out."""

import copy
import posixpath
import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import count

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.sync_tools.owners import marks_of
from gitops_rollout.setup.policies import OVERLAY_FOLDER
from gitops_rollout.setup.proposal.result import LeftOut, Request
from gitops_rollout.setup.remote_charts import FETCH_COMMAND
from gitops_rollout.setup.synced import charts
from gitops_rollout.setup.synced.charts import NotReleased
from gitops_rollout.setup.synced.overlays import BUILD_FOLDER, NotReproduced, OverlayWriter, Take
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.file_discovery import parent_folder
from gitops_rollout.source.helm.origins.parent_charts import CHART_FILE
from gitops_rollout.source.helm.release import resolve_path
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.model_servers import find_server, mentions_engine
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.retired_owners import SKIP_RECONCILE
from gitops_rollout.source.survey import chart_lookup
from gitops_rollout.source.survey.builds import Built, index_objects
from gitops_rollout.source.survey.folders import Survey
from gitops_rollout.source.survey.targets import SyncGraph, Target, has_inline_values
from gitops_rollout.source.survey.units import contains, dns_label, environment_of
from gitops_rollout.source.sync_overlays import title_of
from gitops_rollout.source.workload_mentions import mentions_workload
from gitops_rollout.workloads.registry import known_kinds

_PATCH_SUFFIX = ".patch.txt"
"""Many repositories ignore `*.patch`."""
_RELEASE_KINDS = ("HelmRelease", "Application")
_PUBLIC_GENERATORS = {"list", "git", "clusters", "matrix", "merge", "selector"}
"""Their parameters come from Git, or from the name, address and metadata of a cluster."""
_BY_HAND = "or write a ChartRelease with its values. Neither restarts a pod"


class Takeover:
    """Decides for each target through which folders, new or the user's, a pipeline reads its servers."""

    def __init__(self, graph: SyncGraph, survey: Survey, request: Request, cluster: ClusterFacts) -> None:
        self._graph = graph
        self._builder = graph.builder
        self._survey = survey
        self._request = request
        self.releases = charts.ReleaseWriter(graph.builder, request.fetches_charts, cluster)
        self._live_releases = {
            (mark.kind, mark.name)
            for workload in cluster.workloads.values()
            for mark in marks_of(workload)
            if mark.kind in _RELEASE_KINDS
        }
        self.takes: list[tuple[Target, Take]] = []
        self.left_out: list[LeftOut] = []
        self.judged: set[str] = set()
        """The files and charts of the servers that were taken or left out."""
        self.separated: set[str] = set()
        """The inputs of their targets, which a pipeline must read in no other way."""

    def add(self, targets: Sequence[Target]) -> None:
        found = {target: servers for target in targets if (servers := self._find_servers(target))}
        for target, servers in found.items():
            self.judged.update(built.file for built in servers.values())
            self.judged.update(
                filter(None, (chart_lookup.find_local_chart(built.value) for built in servers.values()))
            )
            self.judged.update([target.folder] if target.is_chart and target.folder else [])
            twins = [other for other in found if other is not target and found[other].keys() & servers.keys()]
            self._take_new(target, servers, _name_site(target, twins))

    def is_server(self, value: Object) -> bool:
        key = key_of(value)
        if (kind := known_kinds().get((key.group, key.kind))) is None:
            return key.kind == "ChartRelease"
        server = find_server(key, value)
        is_named = any(
            text(at(built.value, "spec", "workload")).endswith(f"/{key.name}")
            for built in self._own_documents
        )
        return not kind.needs_opt_in or is_named or bool(server and not server.obstacle)

    @cached_property
    def _own_documents(self) -> list[Built]:
        return list(self._builder.search("kind: .?(RevisionRollout|ChartRelease)"))

    def _find_servers(self, target: Target) -> dict[ObjectKey, Built]:
        """Return the workloads, and the releases that seem to render one."""
        rendered = self._graph.rendered.get(target)
        if rendered and not any(map(self.is_server, rendered)):  # its values are those of its children
            return {}
        contents = [self._builder.contents.get(path, b"") for path in target.inputs]
        objects = [Built(target.file, target.syncer)] if target.is_chart else []
        is_chosen = bool(self._request.paths) and self._is_only_choice(target)
        if (is_chosen and not target.is_chart) or any(map(self._may_lead_to_server, contents)):
            try:
                objects = target.objects
            except NotBuilt as error:
                self._graph.unbuilt[target] = error.problem.message
        if target.is_assumed:
            known = [other for other in self._graph.targets if not other.is_assumed]
            objects = [built for built in objects if not any(built.file in other.inputs for other in known)]
        servers = {}
        for built in objects:
            is_release = target.is_chart or built.value.get("kind") == "HelmRelease"
            is_wanted = not self._survey.scope or self._is_named(built.file, target.folder)
            if is_wanted and (
                self._renders_server(target, built.value) if is_release else self.is_server(built.value)
            ):
                servers[key_of(built.value, target.namespace or "default")] = built
        # Neither its name nor its values may reveal the engine of a team's own chart.
        releases = [built for built in objects if target.is_chart or built.value.get("kind") == "HelmRelease"]
        if is_chosen and not servers and len(releases) == 1:
            return {key_of(releases[0].value, target.namespace or "default"): releases[0]}
        return servers

    def _is_only_choice(self, target: Target) -> bool:
        """Return whether a `--path` leads to this target and to no other."""
        places = [other.file if other.is_chart else other.folder for other in self._graph.targets]
        own = target.file if target.is_chart else target.folder
        return any(
            [place for place in places if contains(path, place)] == [own] for path in self._request.paths
        )

    def _may_lead_to_server(self, raw: bytes) -> bool:
        is_live = b"HelmRelease" in raw and any(name.encode() in raw for _, name in self._live_releases)
        return is_live or mentions_engine(raw) or mentions_workload(raw) or b"GitRepository" in raw

    def _renders_server(self, target: Target, release: Object) -> bool:
        key = key_of(release)
        return (key.kind, key.name) in self._live_releases or chart_lookup.serves_model(target, release)

    def _is_named(self, *paths: str) -> bool:
        return any(
            path in self._named_inputs or contains(folder, path)
            for folder in self._survey.scope
            for path in paths
        )

    @cached_property
    def _named_inputs(self) -> frozenset[str]:
        return self._builder.list_inputs(self._survey.scope)

    def _take_new(self, target: Target, servers: dict[ObjectKey, Built], site: str) -> None:
        """Take the servers that no earlier run took."""
        self.separated |= target.inputs
        homes = self._read_overlays(target, site)
        new: dict[str, dict[ObjectKey, Built]] = {}
        for key, built in servers.items():
            if self._has_release(key, site) if key.kind in _RELEASE_KINDS else key in homes:
                continue
            if not self._is_read(target, built.file, site):
                new.setdefault(homes.get(key, ""), {})[key] = built
            elif key.kind in _RELEASE_KINDS:
                reason = "a pipeline passes it on. To render it, name it in `from` of a ChartRelease"
                self.left_out.append(leave_out(built, reason))
        name = dns_label(key_of(target.syncer).name)
        names = (f"{name}-{number}" if number > 1 else name for number in count(1))
        free = next(filter(self._is_free, (f"{OVERLAY_FOLDER}/{each}/{site}".rstrip("/") for each in names)))
        for home, members in new.items():
            self._take(target, members, home or free, needs_overlay=not (home or target.is_chart))

    def _take(
        self, target: Target, servers: dict[ObjectKey, Built], home: str, *, needs_overlay: bool
    ) -> None:
        # A release that fails is another application for the remaining ones.
        while servers:
            try:
                take = self._reproduce(target, servers, home) if needs_overlay else Take((home,))
            except (NotReproduced, NotBuilt) as error:
                reason = (
                    f"no overlay yields it as {target.title} applies it: {error}. Give it a kustomization of "
                    f"its own, or take all of that folder with --path {target.folder or '.'}"
                )
                self.left_out += [leave_out(built, reason) for built in servers.values()]
                return
            take.tasks.extend(_ask_for_quotes(target, take))
            if self._add_releases(target, servers, take):
                is_written = take.patch.encode() in self._patches
                self.takes.append(
                    (target, take if is_written else _with_patch(take, target, home + _PATCH_SUFFIX))
                )
                return

    @cached_property
    def _patches(self) -> set[bytes]:
        """The patches of earlier runs."""
        files = self._survey.files
        entries = files.base.walk(files.commit, OVERLAY_FOLDER)
        return {files.base.blob(entry.oid) for entry in entries if entry.path.endswith(_PATCH_SUFFIX)}

    def _is_free(self, home: str) -> bool:
        files = self._survey.files
        proposed = (path for _, take in self.takes for path in take.files)
        is_proposed = any(path.startswith((f"{home}/", f"{home}.")) for path in proposed)
        return not (
            is_proposed or files.has_files(home) or files.base.read(files.commit, home + _PATCH_SUFFIX)
        )

    def _read_overlays(self, target: Target, site: str) -> dict[ObjectKey, str]:
        """Map the objects that earlier runs took for a site to their overlays."""
        homes: dict[ObjectKey, str] = {}
        for home in list_overlays(self._graph):
            if _site_of(home) == site:
                with suppress(NotBuilt):
                    objects = self._builder.build(f"{home}/{BUILD_FOLDER}", {})
                    homes |= dict.fromkeys(index_objects(objects, target.namespace), home)
        return homes

    def _is_read(self, target: Target, file: str, site: str) -> bool:
        """Return whether a pipeline that stays as it is reads a server's file without an overlay."""
        for pipeline in self._request.pipelines if self._request.extends else ():
            read = self._builder.list_read(
                path for path in pipeline.source.paths if not contains(OVERLAY_FOLDER, path)
            )
            if file in read and (site in ("", pipeline.name) or target.folder in read):
                return True
        return False

    def _has_release(self, key: ObjectKey, site: str) -> bool:
        for file, value in self._own_documents:
            own = key_of(value, key.namespace)
            is_named = own.kind == "ChartRelease" and key.name == (
                at(value, "spec", "from", "name") or own.name
            )
            is_here = not contains(OVERLAY_FOLDER, file) or _site_of(parent_folder(file)) == site
            if is_named and is_here and (key.kind == "Application" or key.namespace == own.namespace):
                return True
        return False

    def _reproduce(self, target: Target, servers: dict[ObjectKey, Built], home: str) -> Take:
        """Raises NotReproduced or NotBuilt."""
        writer = OverlayWriter(self._graph, target, servers.keys(), home)
        has_release = any(key.kind in _RELEASE_KINDS for key in servers)
        namespace = (
            self._request.pipelines[0].default_namespace if self._request.extends else target.namespace
        )
        is_whole = not writer.is_shared or self._is_named(target.folder)
        as_it_is = Take((target.folder,))
        try:
            take = (writer.take_whole if is_whole else writer.separate)(None if has_release else namespace)
        except NotReproduced, NotBuilt:
            if has_release or not is_whole:
                raise
            return as_it_is  # the review of the hand-over names the fields that are missing
        for other, earlier in self.takes:
            if any(earlier.files.get(path, content) != content for path, content in take.files.items()):
                raise NotReproduced(f"{other.title} needs other files of the same folder")
        if self._obstacle and take.files and not is_whole:
            # The servers' own folders may lack only the sync object's changes, which then hold the hand-over.
            fields = target.source.keys() & {"path", "directory", "targetNamespace"}
            unchanged = replace(target, source={name: target.source[name] for name in fields})
            with suppress(NotReproduced, NotBuilt):
                own = self._find_servers(unchanged).keys()
                take = OverlayWriter(self._graph, unchanged, own, home).separate(namespace) if own else take
        if self._obstacle:
            return as_it_is if take.files else Take(take.paths)
        return take

    @cached_property
    def _obstacle(self) -> str:
        """The reason why no overlay can be written."""
        if not (self._request.writes_files and self._request.proposes_policies):
            return "it needs a ChartRelease, which --policy writes"
        for target in self._graph.targets:
            is_recursive = target.is_flux or at(target.source, "directory", "recurse")
            if is_recursive and not target.folder and "" not in self._builder.kustomizations:
                return (
                    f"{target.title} would apply any new folder too. Give the repository a kustomization.yaml"
                )
        return ""

    def _add_releases(self, target: Target, servers: dict[ObjectKey, Built], take: Take) -> bool:
        """Add the ChartReleases to a take. If one fails, leave its server out and return False."""
        site = _site_of(take.paths[0])
        homes = [*list_overlays(self._graph), *(path for _, other in self.takes for path in other.paths)]
        neighbours = [home for home in homes if contains(OVERLAY_FOLDER, home) and _site_of(home) == site]
        files = self._survey.files
        for _, other in self.takes:
            files = files.with_files(other.files)
        pipeline = self.pipeline
        pipeline = copy.replace(
            pipeline,
            source=copy.replace(pipeline.source, paths=take.paths),
            default_namespace=target.namespace or pipeline.default_namespace,
        )
        for key, built in servers.items():
            if key.kind not in _RELEASE_KINDS:
                continue
            files = files.with_files(take.files)
            path = files.free_path(take.paths[0], f"{dns_label(key.name)}-release")
            source = chart_lookup.find_chart_source(self._graph, target, built.value)
            if charts.is_verified(built, source):
                take.tasks.append(
                    f"Flux verifies the signature of {key.name}'s chart, but passes only keep to its first "
                    f"digest. Push {path} only if you accept its `skipVerify`."
                )
            if chart_lookup.find_local_chart(built.value) and _has_commit_in_version(built.value):
                take.tasks.append(
                    f"Before you push, run `flux suspend helmrelease {key.name} -n {key.namespace}`. Flux "
                    f"puts each commit into its chart's version, and {path} pins the one that runs now."
                )
            try:
                if self._obstacle:
                    raise charts.NotReleased(self._obstacle)
                copy_path = files.free_path(take.paths[0], f"{dns_label(key.name)}-application")
                origin = _describe_origin(self._graph, target, copy_path) if target.is_chart else Origin()
                files = files.with_files(origin.files)
                take.files[path] = self.releases.declare(
                    files, pipeline, path, built, source, _neighbours=neighbours, _reference=origin.reference
                )
                take.files.update(origin.files)
                take.tasks.extend(origin.tasks)
            except charts.NotReleased as error:
                commands = (FETCH_COMMAND,) if isinstance(error, charts.NeedsFetching) else ()
                self.left_out.append(replace(leave_out(servers.pop(key), str(error)), commands=commands))
                return False
        return True

    @property
    def pipeline(self) -> Pipeline:
        """The settings with which the new releases can be read."""
        pipeline = self._survey.pipeline
        return copy.replace(
            pipeline, chart_repositories=(*pipeline.chart_repositories, *self.releases.repositories)
        )


def list_overlays(graph: SyncGraph) -> list[str]:
    """Return the overlays of earlier runs."""
    files = (path for path in graph.builder.contents if path.startswith(f"{OVERLAY_FOLDER}/"))
    return sorted({f"{parent_folder(path)}/".partition(f"/{BUILD_FOLDER}/")[0].rstrip("/") for path in files})


def leave_out(built: Built, reason: str) -> LeftOut:
    key = key_of(built.value)
    return LeftOut(built.file or "the cluster", reason, WorkloadKey(key.namespace, key.kind, key.name))


def _ask_for_quotes(target: Target, take: Take) -> Iterator[str]:
    """Name the files that no overlay builds, although the pipeline then reads other values than Flux."""
    files = [file for file in target.ambiguous_files if any(contains(path, file) for path in take.paths)]
    if files:
        yield (
            f"Quote each date and each word such as `yes` or `off` in {first_few(files)}. Flux applies them "
            "as times and strings, but the pipeline would publish dates and booleans."
        )


def _has_commit_in_version(release: Object) -> bool:
    return at(release, "spec", "chart", "spec", "reconcileStrategy") == "Revision"


def _site_of(home: str) -> str:
    return "/".join(home.split("/")[2:])


def _name_site(target: Target, twins: Sequence[Target]) -> str:
    """Name a target's environment or cluster. `twins` deploy one of its servers elsewhere."""

    def list_names(named: Target) -> Iterator[str]:
        root = named.lineage[-1].file
        yield (
            environment_of(named.folder)
            or environment_of(parent_folder(root))
            or environment_of(key_of(named.syncer).name.replace("-", "/"))
        )
        yield from map(dns_label, (posixpath.basename(parent_folder(root)), key_of(named.syncer).name, root))

    for name, *others in zip(*map(list_names, (target, *twins)), strict=True):
        if name not in others and (name or not twins):
            return str(name)
    return ""


def _with_patch(take: Take, target: Target, file: str) -> Take:
    if not take.patch:
        return take
    task = (
        f"Once `adopt` says that the pruning of {target.title} is off, or `adopt --take` has succeeded, "
        f"and not before, run `git apply --index {shlex.quote(file)}`, commit and push."
    )
    return replace(take, files={**take.files, file: take.patch}, tasks=[task, *take.tasks])


@dataclass(frozen=True, slots=True)
class Origin:
    reference: Object = field(default_factory=dict)
    """The fields of `from`, besides the kind and the name."""
    files: dict[str, str] = field(default_factory=dict)
    tasks: tuple[str, ...] = ()


def _describe_origin(graph: SyncGraph, target: Target, copy: str) -> Origin:
    """`copy` is a free path beside the ChartRelease. Raises NotReleased."""
    if not target.file:
        return _copy_generated(graph, target, copy)
    # The made-up parent of a chart that deploys itself says less than that chart's own Application.
    chain = [target, *target.chart_parents]
    if len(chain) > 2 and chain[-1].is_assumed and chain[-1].folder == chain[-2].folder:
        return Origin(_name_chart(chain[-2]))
    top = chain[-1]
    if top.is_assumed or not top.file:
        return Origin(_name_chart(top))
    written = [other for other in graph.written if (other.file, other.title) == (top.file, top.title)]
    if all((other.source, other.namespace) != (top.source, top.namespace) for other in written):
        changed = "its source" if top is target else f"the source of {top.title}"
        raise NotReleased(f"its parent's kustomization changes {changed}. Move that change into its file")
    return Origin({"file": f"/{top.file}"})


def _name_chart(parent: Target) -> Object:
    """Name a chart whose own Application has no file."""
    helm = mapping(parent.source.get("helm"))
    paths = [resolve_path(parent.folder, text(file)) for file in sequence(helm.get("valueFiles"))]
    if has_inline_values(parent.source) or any(path is None or "$" in path for path in paths):
        raise NotReleased(
            f"the chart {parent.folder or '.'} renders it with values of {parent.title}, which has no file. "
            f"Commit {parent.title} as it is, or move its values into a file that it names in `valueFiles`. "
            "Neither restarts a pod"
        )
    files: list[Json] = [f"/{path}" for path in paths if path in parent.builder.contents]
    reference: Object = {"file": f"/{posixpath.join(parent.folder, CHART_FILE)}"}
    return reference | {"valuesFiles": files} if files else reference


def _copy_generated(graph: SyncGraph, target: Target, path: str) -> Origin:
    """A pass cannot generate the members of a set that reads Argo CD's list of clusters."""
    generator = graph.find_generator(target.syncer)
    if generator is None:
        for template in sorted(graph.gaps.keys() & graph.templates):
            raise NotReleased(f"{template} may generate it, but {graph.gaps[template]}. Fix that, {_BY_HAND}")
        for chart in sorted(parent.folder for parent in graph.rendered if parent.is_assumed):
            raise NotReleased(
                f"the chart {chart or '.'} may render it, but with values that Git does not state. Commit an "
                f"Application that names that chart and its values, {_BY_HAND}"
            )
        raise NotReleased(
            "no file, local chart or ApplicationSet of this branch yields this Application. Commit it under "
            f"the same name, in place of any template that generates it, {_BY_HAND}"
        )
    title = f"{title_of(generator.value)} in {generator.file}"
    spec = generator.value.get("spec")
    if not _is_public(at(spec, "generators")) or any("${" in string for string in iter_strings(spec)):
        raise NotReleased(
            f"{title} fills it with values from outside Git, which may be secret. Write a ChartRelease with "
            "its values, which restarts no pod"
        )
    key = key_of(target.syncer)
    application: Object = {
        "apiVersion": target.syncer["apiVersion"],
        "kind": "Application",
        "metadata": {"name": key.name, "namespace": key.namespace, "annotations": {SKIP_RECONCILE: "true"}},
        "spec": target.syncer["spec"],
    }
    header = f"# A copy of a member of {title}. Its ChartRelease renders it. Delete both together.\n"
    task = f"After the hand-over, change {key.name}'s Helm options in {path}, and no longer in {title}."
    return Origin({}, {path: header + emit(application, sort=False)}, (task,))


def _is_public(generators: Json) -> bool:
    return all(
        name in _PUBLIC_GENERATORS and _is_public(at(fields, "generators"))
        for generator in sequence(generators)
        for name, fields in mapping(generator).items()
    )
