"""Narrow a survey to the deployed folders. Folders are guessed only where no sync object can tell."""

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress

from gitops_rollout.api.json_values import Object, at, sequence
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.setup.policies import OVERLAY_FOLDER
from gitops_rollout.setup.proposal.layout import SAMPLE_REASON
from gitops_rollout.setup.proposal.result import LeftOut, Request
from gitops_rollout.setup.proposal.settings import Notes
from gitops_rollout.setup.synced.takeover import Takeover, leave_out, list_overlays
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.file_discovery import is_within, parent_folder
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.model_servers import mentions_engine
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.passthrough.sync_review import SyncReview
from gitops_rollout.source.survey.builds import Builder
from gitops_rollout.source.survey.chart_lookup import chart_serves_model, find_local_releases
from gitops_rollout.source.survey.chart_renderer import ChartRenderer
from gitops_rollout.source.survey.folders import Survey
from gitops_rollout.source.survey.targets import SyncGraph, Target, assume_target
from gitops_rollout.source.survey.units import Unit, contains, sample_rank
from gitops_rollout.source.sync_folders import SyncFolders
from gitops_rollout.source.sync_overlays import find_overlays, title_of

_NOT_SHOWN = "is deployed as it is written, though no sync object shows that."


class Deployed:
    """The planner's view of the sync objects."""

    def __init__(
        self, survey: Survey, folders: SyncFolders, request: Request, notes: Notes, cluster: ClusterFacts
    ) -> None:
        self._scope = survey.scope
        self._pipelines = request.pipelines
        self._notes = notes
        self.graph = graph = SyncGraph(Builder(survey.files, survey.pipeline), folders)
        renderer = ChartRenderer(graph, survey)
        renderer.follow_charts()
        for file in graph.gaps.keys() & renderer.failures.keys():
            graph.gaps[file] = f"their chart is not rendered: {renderer.failures[file]}"
        for file in _list_generating(folders):  # their Applications are followed as the cluster has them
            graph.gaps.pop(file, None)
        self.takeover = takeover = Takeover(graph, survey, request, cluster)
        takeover.judged |= renderer.followed_charts
        takeover.add(graph.targets)
        # The sync objects of other clusters are unknown if this one's are not in Git.
        self._guesses = (
            not any(
                target.file and (target.folder or target.entries)
                for target in graph.targets
                if not target.is_assumed
            )
            or any(not target.file for target, _ in takeover.takes)
            or (bool(graph.gaps) and not takeover.judged)
        )
        self._releases = find_local_releases(graph.builder)
        self._assumed = list(self._assume_targets(survey))
        takeover.add(self._assumed)
        self._left_out: list[LeftOut] = []

    def may_guess(self, path: str) -> bool:
        """Return whether a folder or a chart that no sync object deploys is taken nevertheless."""
        if path in self.takeover.judged:
            return False
        named = [*self._scope, *(path for pipeline in self._pipelines for path in pipeline.source.paths)]
        if any(contains(folder, path) for folder in named):
            return True
        return (self._guesses or self._is_bootstrap(path)) and self.graph.find_disabled(path) is None

    def may_guess_release(self, chart: str) -> bool:
        """A sync object would state another name and other values, even one that nothing applies."""
        is_unknown = bool(self._scope or not self.graph.gaps) and not self._list_naming(chart)
        return is_unknown and self.may_guess(chart)

    def _list_naming(self, chart: str) -> list[str]:
        """Return the files of the HelmReleases and Applications that name a chart."""
        applications = (target for target in self.graph.written if target.is_chart and target.folder == chart)
        return [
            *(file for (file, _), named in self._releases.items() if named == chart),
            *(target.file for target in applications if not sample_rank(target.file)),
        ]

    def choose_units(self, survey: Survey) -> tuple[list[Unit], Sequence[str]]:
        """Return the folders from which pipelines are formed, and the user's folders if they still apply."""
        takeover = self.takeover
        builder = self.graph.builder
        namespaces = {
            home: self._find_namespace(home) for home in list_overlays(self.graph) if self._is_in_scope(home)
        }
        namespaces |= {path: target.namespace for target, take in takeover.takes for path in take.paths}
        if self._scope and not any(contains(OVERLAY_FOLDER, path) for path in namespaces):
            return survey.units, survey.scope
        files = survey.files.with_files(
            {path: content for _, take in takeover.takes for path, content in take.files.items()}
        )
        units = []
        for path, namespace in namespaces.items():
            units.append(Survey(files, takeover.pipeline, (path,)).read_whole(namespace))
        read = builder.list_read(namespaces)
        takeover.judged |= read & builder.contents.keys()
        read |= takeover.separated
        for unit in survey.units:
            inputs = (
                {unit.folder}
                if unit.folder in builder.kustomizations
                else {*unit.files, *unit.object_files.values()}
            )
            if inputs & read or any(contains(path, unit.folder) for path in namespaces):
                continue
            is_ours = unit.has_release or (unit.contents.policies and not unit.may_hold_workloads)
            is_reached = inputs & self.graph.reached and unit.files <= self.graph.reached
            if is_ours or is_reached or self.may_guess(unit.folder):
                units.append(unit)
            else:
                self._left_out += [
                    LeftOut(unit.folder or ".", self.explain(unit.folder), key)
                    for key in sorted(unit.workloads)
                ]
                takeover.judged |= unit.files
        return units, survey.scope if not namespaces else ()

    def finish(self, paths: Collection[str]) -> dict[str, str]:
        """Return the new files for the pipelines that read `paths`, and add the notes."""
        graph = self.graph
        assumed = self._notes.assumed
        files: dict[str, str] = {}
        taken: set[str] = set()
        for target, take in self.takeover.takes:
            if all(any(contains(folder, path) for folder in paths) for path in take.paths):
                files |= take.files
                self._notes.to_do += take.tasks
                assumed += self._list_assumptions(target)
                taken.update(take.paths)
        for reason in dict.fromkeys(graph.gaps.values()):
            places = first_few([file for file in graph.gaps if graph.gaps[file] == reason])
            assumed.append(
                f"The sync objects in {places} change nothing here. They were not followed: {reason}."
            )
        guessed = [
            path or "."
            for path in paths
            if path not in taken and path not in graph.reached and not path.startswith("rollout-")
        ]
        if guessed and not self._scope and not self._pipelines and (graph.written or graph.gaps):
            assumed.append(f"{first_few(guessed)} {_NOT_SHOWN}")
        return files

    def list_left_out(self, survey: Survey, units: Sequence[Unit]) -> Iterator[LeftOut]:
        graph = self.graph
        yield from (*self.takeover.left_out, *self._left_out)
        known = {*graph.reached, *self.takeover.judged, *(file for unit in units for file in unit.files)}
        for path, content in graph.builder.contents.items():
            if is_within(path, graph.builder.charts):
                continue
            if (
                path not in known
                and mentions_engine(content)
                and (self._is_unlisted(path) or not self.may_guess(path))
            ):
                for built in graph.builder.read_file(path):
                    if self.takeover.is_server(built.value) and not contains(OVERLAY_FOLDER, path):
                        self.takeover.judged.add(path)
                        yield leave_out(built, self.explain(path))
        cause = "no sync object deploys this chart"
        if graph.gaps:
            places = first_few(sorted(graph.gaps))
            cause = f"its values are unknown, because the sync objects in {places} cannot be followed"
        for chart in survey.unreleased_charts:
            if (
                chart not in known
                and not self.may_guess_release(chart)
                and chart_serves_model(graph.builder, chart)
            ):
                naming = (
                    f"{file} names this chart, but {self.explain(file)}" for file in self._list_naming(chart)
                )
                yield LeftOut(chart or ".", next(naming, f"{cause}. To take it, write a ChartRelease"))

    def _is_unlisted(self, file: str) -> bool:
        """Return whether a file is not deployed, although others in its folder are."""
        deployed = self.graph.reached & self.graph.builder.contents.keys()
        is_file = file in self.graph.builder.contents
        return is_file and file not in deployed and parent_folder(file) in map(parent_folder, deployed)

    def has_judged(self, server: LeftOut) -> bool:
        """Return whether a server was taken, or has its reason already."""
        values = (built.value for built in self.graph.builder.read_file(server.path))
        named = (value for value in values if server.key and at(value, "metadata", "name") == server.key.name)
        is_release = server.key is not None and server.key.kind in (
            "HelmRelease",
            "Application",
            "ApplicationSet",
        )
        return server.path in self.takeover.judged and (
            is_release or any(map(self.takeover.is_server, named))
        )

    def list_syncers(self) -> list[Object]:
        return self.graph.list_syncers()

    def explain(self, path: str) -> str:
        """Return the reason why a file or folder with a server was not reached."""
        for target, error in self.graph.unbuilt.items():
            if path in target.inputs:
                return f"the folder of {target.title} cannot be built: {error}"
        if self._scope and not any(contains(folder, path) for folder in self._scope):
            return f"it is outside {first_few(self._scope)}; to choose the folders, use --path"
        if sample_rank(path):
            return SAMPLE_REASON
        if path in self.graph.gaps:
            return f"its sync objects cannot be followed: {self.graph.gaps[path]}"
        if self._is_unlisted(path):
            return "it is not deployed, because it is not listed with the other files of its folder"
        disabled = self.graph.find_disabled(path)
        cause = (
            f"nothing applies {disabled.file}, which would deploy it"
            if disabled
            else "no sync object leads to it"
        )
        if self.graph.gaps and not disabled:
            cause = "none of the sync objects that could be followed leads to it"
        return f"{cause}. To take it anyway, name its folder with --path"

    def _is_bootstrap(self, path: str) -> bool:
        """The object that applies the outermost sync objects is often not in Git, and may apply more."""
        roots = {target.file for target in self.graph.targets if target.parent is None and target.file}
        return path in map(parent_folder, roots - self.graph.reached)

    def _assume_targets(self, survey: Survey) -> Iterator[Target]:
        """Yield a target for each folder with a HelmRelease that is taken without a deployed sync object."""
        builder = self.graph.builder
        files = {
            path for path, raw in builder.contents.items() if b"HelmRelease" in raw and mentions_engine(raw)
        }
        files |= {file for (file, _), chart in self._releases.items() if chart_serves_model(builder, chart)}
        files -= self.graph.reached | builder.list_read([OVERLAY_FOLDER])
        if self._scope:
            disabled = [
                target
                for target in self.graph.written
                if target.file not in {other.file for other in self.graph.targets}
            ]
            yield from (target for target in disabled if target.is_chart or target.inputs & files)
            files -= {path for target in disabled for path in target.inputs}
        for folder in survey.root_folders if files else ():
            inputs = (
                builder.list_inputs([folder])
                if folder in builder.kustomizations
                else {file for file in files if parent_folder(file) == folder}
            )
            if files & inputs and self.may_guess(folder) and (self._scope or not sample_rank(folder)):
                yield assume_target(builder, folder)

    def _list_assumptions(self, target: Target) -> Iterator[str]:
        root = target.lineage[-1]
        if root.is_assumed or target in self._assumed:
            yield f"{root.folder or root.file} {_NOT_SHOWN}"
        elif root.file and root.file not in self.graph.reached:
            yield f"{root.file} is applied as it is written. No other sync object leads to it."
        if (kind := at(target.source, "sourceRef", "kind")) not in (None, "GitRepository"):
            yield f"The {kind} of {target.title} holds this repository's files."
        for parent in target.lineage[1:]:
            if error := self.graph.unbuilt.get(parent):
                yield f"{parent.title} does not change {target.title}. Its folder cannot be built: {error}."

    def _is_in_scope(self, home: str) -> bool:
        """An overlay stands for the user's folders that it was written for."""
        is_read = any(home in pipeline.source.paths for pipeline in self._pipelines)
        return (
            not self._scope
            or any(contains(folder, home) for folder in self._scope)
            or (is_read and bool(self.takeover.judged))
        )

    def _find_namespace(self, home: str) -> str:
        return next(
            (pipeline.default_namespace for pipeline in self._pipelines if home in pipeline.source.paths), ""
        )


def list_further_sources(graph: SyncGraph, review: SyncReview) -> Iterator[Target]:
    """Yield the folders that a rendered Application deploys beside its chart, if they need no overlay."""
    owners = (transfer.owner for transfer in review.transfers)
    titles = {title_of(owner) for owner in owners if review.source.find_rendered_origin(key_of(owner))}
    read = graph.builder.list_read(review.pipeline.source.paths)
    for target in graph.targets:
        if target.title not in titles or target.is_chart or not target.folder or target.inputs & read:
            continue
        has_twin = any(other.title == target.title and other.file != target.file for other in graph.targets)
        is_plain = (
            target.inputs == graph.builder.list_read([target.folder]) and "kustomize" not in target.source
        )
        if (
            target.inputs
            and is_plain
            and not has_twin
            and not find_overlays(target.syncer, review.source.overlays)
        ):
            with suppress(NotBuilt):
                yield from [target] if target.objects else ()


def _list_generating(folders: SyncFolders) -> set[str]:
    """Return the files of ApplicationSets, if the cluster has Applications of each set in them."""
    references = (
        entry for live in folders.live for entry in sequence(at(live, "metadata", "ownerReferences"))
    )
    parents = {f"{at(entry, 'kind')}/{at(entry, 'name')}" for entry in references}
    sets = [(file, title_of(value)) for file, value in folders.declared if value["kind"] == "ApplicationSet"]
    return {file for file, _ in sets} - {file for file, title in sets if title not in parents}
