"""Propose ChartReleases for the charts that render a workload, with the values files that belong to them."""

import posixpath
import re
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import cache, cached_property

from gitops_rollout.api.json_values import mapping
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.documents.load import Limits
from gitops_rollout.documents.single_document import load_single_or_none
from gitops_rollout.onboarding.proposal import charts, layout
from gitops_rollout.onboarding.proposal.result import LeftOut, Request
from gitops_rollout.onboarding.proposal.settings import Notes
from gitops_rollout.onboarding.survey import Survey, seems_workload
from gitops_rollout.source.file_discovery import is_within
from gitops_rollout.source.helm.chart_files import read_chart_name
from gitops_rollout.source.model_servers import list_servers

_TRIAL_FOLDER = ".gitops-rollout-trial"
"""Where a release is rendered on its own. Nothing is written there."""
_USED_VALUE = re.compile(rb"\.Values\.(\w+)")


@dataclass(frozen=True, slots=True)
class _Release:
    name: str
    chart: str
    environment: str
    values_file: str

    @property
    def content(self) -> str:
        return charts.render_release(self.name, self.chart, self.values_file)


@dataclass
class ReleaseProposer:
    """Judges each chart without a ChartRelease by rendering it."""

    survey: Survey
    request: Request
    notes: Notes
    left_out: list[LeftOut] = field(default_factory=list)
    evidence: dict[str, str] = field(default_factory=dict)
    """The reason for each new file, by its path."""
    may_guess: Callable[[str], bool] = lambda _: True
    """Whether a chart may get a release that no sync object states."""

    def extend_survey(self) -> Survey:
        """Return the survey with the proposed releases among its files."""
        survey = self.survey
        unreleased = list(filter(self.may_guess, survey.unreleased_charts))
        holders = [*unreleased, *(unit.folder for unit in survey.units if unit.workloads)]
        best_rank = min(map(layout.sample_rank, holders), default=0)
        releases: list[_Release] = []
        for chart in unreleased:
            if not survey.scope and layout.sample_rank(chart) > best_rank:
                self._leave_out(chart, layout.SAMPLE_REASON)
            else:
                releases += self._propose(chart)
        if not releases:
            return survey
        parent, files = self._choose_folder(), survey.files
        # A folder is read with all below it, so a release without an environment must not lie above others.
        shared = layout.DEFAULT_PIPELINE if any(release.environment for release in releases) else ""
        for release in releases:
            path = files.free_path(posixpath.join(parent, release.environment or shared), release.name)
            files = files.with_files({path: release.content})
            self.evidence[path] = charts.describe_evidence(release.chart, release.values_file)
        # A chart at the root hides all other files, unless the pipelines start below it.
        return replace(survey, files=files, scope=(parent,) if "" in unreleased else survey.scope)

    def _choose_folder(self) -> str:
        """Return the folder for the releases. One that has files would bring those into the pipeline."""
        scope, number = next(iter(self.survey.scope), ""), 1
        folder = posixpath.join(scope, "releases")
        while not scope and self.survey.files.has_files(folder):
            number += 1
            folder = f"releases-{number}"
        return folder

    def _propose(self, chart: str) -> list[_Release]:
        files, title = self.survey.files, chart or "."
        name = layout.dns_label(read_chart_name(files.tree, files.commit, chart))
        values = self._values.find(chart) or {"": ""}
        candidates = [_Release(name, chart, environment, file) for environment, file in values.items()]
        releases = [release for release in candidates if self._renders_new_workload(release)]
        if not releases:
            return []
        if chart in self.survey.scope or not self.request.writes_files:
            remedy = " outside its own folder" if chart in self.survey.scope else ", which --policy writes"
            self.notes.to_do.append(f"The chart {title} needs a ChartRelease{remedy}.")
            self.left_out.append(LeftOut(title, "its chart has no ChartRelease"))
            return []
        self.notes.assumed.append(f"The release of chart {title} is called {name}.")
        if unused := [file for file in self._values.loose_files if file not in values.values()]:
            self.notes.assumed.append(
                f"Not values of {title}: {first_few(unused)}. To use one, add it to valuesFiles of a release."
            )
        return releases

    def _renders_new_workload(self, release: _Release) -> bool:
        survey, chart = self.survey, release.chart
        pipeline = replace(survey.pipeline, source=replace(survey.pipeline.source, paths=(_TRIAL_FOLDER,)))
        source = survey.files.with_files({f"{_TRIAL_FOLDER}/release.yaml": release.content}).read(pipeline)
        values = release.values_file or "default values"
        servers = list_servers(source)
        rendered = sorted([*source.specs, *(server.key for server in servers if not server.obstacle)])
        if source.problems:
            is_unfetched = source.problems[0].code == "HELM_REMOTE"
            if rendered or source.refused or is_unfetched or self._has_workload_template(chart):
                cause = source.problems[0].message
                self.notes.to_do.append(f"Write a ChartRelease for {chart or './'}. With {values}: {cause}")
                self.left_out.append(LeftOut(chart or ".", f"its chart is refused with {values}: {cause}"))
            return False
        if servers and not rendered:
            self.left_out += [LeftOut(chart or ".", server.obstacle, server.key) for server in servers]
            return False
        if not rendered:
            self._leave_out(chart, f"its chart renders no workload with {values}; write a ChartRelease")
            return False
        existing = {(key.kind, key.name): unit.folder for unit in survey.units for key in unit.workloads}
        for key in rendered:
            folder = existing.get((key.kind, key.name))
            if folder is not None and (
                survey.scope or layout.sample_rank(folder) <= layout.sample_rank(chart)
            ):
                reason = f"its chart renders {key.name}, which {folder or '.'} defines too"
                self.left_out += [LeftOut(chart or ".", reason, other) for other in rendered]
                return False
        return True

    def _leave_out(self, chart: str, reason: str) -> None:
        if self._has_workload_template(chart):
            self.left_out.append(LeftOut(chart or ".", reason))

    def _has_workload_template(self, chart: str) -> bool:
        return any(seems_workload(content) for _, content in self.survey.read_files(chart))

    @cached_property
    def _values(self) -> ValuesFinder:
        return ValuesFinder(self.survey)


@dataclass
class ValuesFinder:
    """Guesses the values files of charts that no sync object deploys."""

    survey: Survey

    def find(self, chart: str) -> dict[str, str]:
        """Map each environment to its values file. One outside the chart must set keys that the chart has."""
        files = self.survey.files
        known_keys = self._known_keys
        fitting = [entry.path for entry in files.base.walk(files.commit, chart)]
        exclusive = []
        for file, keys in self._loose_keys.items():
            if keys & known_keys(chart):
                fitting.append(file)
            if keys and keys <= known_keys(chart) and charts.is_generic_path(file):
                rivals = (other for other in self.survey.charts if other != chart)
                exclusive += [] if any(keys <= known_keys(other) for other in rivals) else [file]
        found = charts.find_values_files(chart, exclusive, is_only_chart=True)
        return found | charts.find_values_files(chart, fitting, is_only_chart=False)

    @cached_property
    def _loose_keys(self) -> dict[str, set[str]]:
        """The top-level keys of each values file that is in no chart."""
        files = self.survey.files
        limits = Limits.configured(files.limits)
        return {
            file: set(mapping(load_single_or_none(files.tree.read(files.commit, file) or b"", limits)))
            for file in self.loose_files
        }

    @cached_property
    def _known_keys(self) -> Callable[[str], set[str]]:
        return cache(self._read_known_keys)

    def _read_known_keys(self, chart: str) -> set[str]:
        """Return the top-level values that a chart has defaults for, or that its templates read."""
        keys: set[str] = set()
        for entry, content in self.survey.read_files(chart):
            keys.update(key.decode() for key in _USED_VALUE.findall(content))
            if entry.path == posixpath.join(chart, "values.yaml"):
                keys.update(mapping(load_single_or_none(content)))
        return keys

    @cached_property
    def loose_files(self) -> list[str]:
        """The values files of some environment that are in no chart."""
        files = self.survey.files
        paths = [entry.path for entry in files.base.walk(files.commit)]
        in_chart = dict.fromkeys(
            posixpath.dirname(path) for path in paths if f"/{path}".endswith("/Chart.yaml")
        )
        return [path for path in paths if charts.read_environment(path) and not is_within(path, in_chart)]
