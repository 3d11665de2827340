"""Propose ChartReleases for the charts that render a workload, with the values files that belong to them."""

import copy
import posixpath
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import cached_property

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.parsing import API_VERSION
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.setup.proposal import layout
from gitops_rollout.setup.proposal.result import LeftOut, Request
from gitops_rollout.setup.proposal.settings import Notes
from gitops_rollout.source.helm.chart_files import read_chart_name
from gitops_rollout.source.model_servers import list_servers
from gitops_rollout.source.survey.folders import Survey, seems_workload
from gitops_rollout.source.survey.units import DEFAULT_PIPELINE, contains, dns_label, sample_rank
from gitops_rollout.source.survey.values_files import ValuesFinder, names_chart

_TRIAL_FOLDER = ".gitops-rollout-trial"
"""Where a release is rendered on its own. Nothing is written there."""


@dataclass(frozen=True, slots=True)
class _Release:
    name: str
    chart: str
    environment: str
    values_file: str

    @property
    def content(self) -> str:
        return render_release(self.name, self.chart, self.values_file)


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
        best_rank = min(map(sample_rank, holders), default=0)
        releases: list[_Release] = []
        for chart in unreleased:
            if not survey.scope and sample_rank(chart) > best_rank:
                self._leave_out(chart, layout.SAMPLE_REASON)
            else:
                releases += self._propose(chart)
        if not releases:
            return survey
        parent, files = self._choose_folder(), survey.files
        # A folder is read with all below it, so a release without an environment must not lie above others.
        shared = DEFAULT_PIPELINE if any(release.environment for release in releases) else ""
        for release in releases:
            path = files.free_path(posixpath.join(parent, release.environment or shared), release.name)
            files = files.with_files({path: release.content})
            self.evidence[path] = describe_evidence(release.chart, release.values_file)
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
        name = dns_label(read_chart_name(files.tree, files.commit, chart))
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
        pipeline = copy.replace(
            survey.pipeline, source=copy.replace(survey.pipeline.source, paths=(_TRIAL_FOLDER,))
        )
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
            if folder is not None and (survey.scope or sample_rank(folder) <= sample_rank(chart)):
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


def render_release(name: str, chart: str, values_file: str) -> str:
    """Return the content of a ChartRelease's file."""
    spec: Object = {"chart": f"/{chart}", **({"valuesFiles": [f"/{values_file}"]} if values_file else {})}
    release: Object = {
        "apiVersion": API_VERSION,
        "kind": "ChartRelease",
        "metadata": {"name": name},
        "spec": spec,
    }
    return (
        "# Proposed by `gitops-rollout init`. If the release already runs, use its name and namespace.\n"
        + emit(release, sort=False)
    )


def describe_evidence(chart: str, values_file: str) -> str:
    """Return the reason for proposing a release of this chart with this values file."""
    if not values_file:
        return f"the chart {chart or '.'} renders a workload with its default values"
    if contains(chart, values_file):
        why = "is in the chart"
    elif names_chart(values_file, chart):
        why = "names the chart and sets its keys"
    else:
        why = "sets keys that only this chart has"
    return f"the chart {chart or '.'} renders a workload with {values_file}, which {why}"
