"""Choose a policy for each workload of a pipeline, by validating the options in order."""

import copy
import posixpath
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.proposal.canary import (
    Canary,
    build_forecast,
    find_objections,
    with_probed_ports,
    with_role_advice,
    with_stop_advice,
)
from gitops_rollout.setup.proposal.cluster_facts import ClusterFacts
from gitops_rollout.setup.proposal.policy_file import render_policy
from gitops_rollout.setup.proposal.steps import replica_steps
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough.attachments.findings import forecast_attachments, name_policy
from gitops_rollout.source.passthrough.attachments.objectives import forecast_objectives
from gitops_rollout.source.passthrough.bypasses import forecast_bypasses
from gitops_rollout.source.passthrough.pod_selectors import (
    PodSelector,
    read_live_selectors,
    read_source_selectors,
)
from gitops_rollout.source.passthrough.reference_index import ReferenceIndex, read_source_objects
from gitops_rollout.source.passthrough.stale_selectors import StaleSelector, forecast_stale
from gitops_rollout.source.passthrough.ways_in import SenderIndex
from gitops_rollout.source.survey.folders import SourceFiles, Survey
from gitops_rollout.source.survey.units import contains

POLICY_FOLDER = "rollout-policies"
OVERLAY_FOLDER = "rollout-overlays"


@dataclass(frozen=True, slots=True)
class Placement:
    """The files for the policies of one pipeline."""

    paths: Mapping[WorkloadKey, str]
    new_folder: str = ""
    """A folder that must be added to `source.paths`, if any."""
    needs_kustomization: bool = False
    """Whether that folder is below a kustomization, where plain files are not read."""
    service_paths: Mapping[WorkloadKey, str] = field(default_factory=dict)
    kept_services: tuple[str, ...] = ()
    """The Services that an earlier run has written into that folder."""

    def render(self, canaries: Sequence[Canary]) -> dict[str, str]:
        """Return the content of each file."""
        files = {self.paths[canary.key]: render_policy(canary) for canary in canaries if canary.needs_policy}
        for canary in canaries:
            if canary.route is not None and canary.route.new_service:
                files[self.service_paths[canary.key]] = emit(canary.route.new_service, sort=False)
        if files and self.needs_kustomization:
            listed = sorted((*files, *self.kept_services))
            listing = emit({"resources": [posixpath.basename(path) for path in listed]})
            files[f"{self.new_folder}/kustomization.yaml"] = listing
        return files


def place_policies(
    files: SourceFiles, pipeline: Pipeline, spec_files: Mapping[WorkloadKey, str], *, _is_shared: bool = False
) -> Placement:
    """Put a policy beside a plain spec. For a kustomize build use a new folder, so that no file changes.

    So does a folder that another cluster syncs (`_is_shared`), where the policy's kind would stop that sync.
    """
    discovered = Survey(files, pipeline, pipeline.source.paths).discovered
    plain = {file.path for file in discovered.files}
    overlays = [path for path in pipeline.source.paths if contains(OVERLAY_FOLDER, path)]
    unbuilt = [path for path in pipeline.source.paths if path not in (*discovered.kustomizations, *overlays)]
    if _is_shared:
        plain = {file for file in plain if contains(OVERLAY_FOLDER, file)}
        unbuilt = [path for path in unbuilt if contains(POLICY_FOLDER, path)]
    overlay_of = {
        file: overlay
        for overlay in overlays
        for build in replace(files.reader(pipeline), paths=(overlay,)).list_builds(files.commit)
        for file in build.inputs
    }
    folder = (
        posixpath.join(unbuilt[0], POLICY_FOLDER)
        if unbuilt
        else posixpath.join(POLICY_FOLDER, pipeline.label).rstrip("/")
    )
    if unbuilt and contains(POLICY_FOLDER, unbuilt[0]):  # an earlier run has added it
        folder = unbuilt[0]
    paths = {}
    service_paths = {}
    for key, file in spec_files.items():
        parent = posixpath.dirname(file) if file in plain else overlay_of.get(file, folder)
        paths[key] = files.free_path(parent, f"{key.name}-rollout")
        service_paths[key] = files.free_path(parent, f"{key.name}-service")
        files = files.with_files({paths[key]: "", service_paths[key]: ""})
    if unbuilt or not any(contains(folder, path) for path in paths.values()):
        return Placement(paths, service_paths=service_paths)
    present = (entry.path for entry in files.base.walk(files.commit, folder))
    kept = tuple(path for path in present if re.search(r"-service(-\d+)?\.yaml$", path))
    return Placement(paths, folder, "" in discovered.kustomizations, service_paths, kept)


def read_as_workloads(files: SourceFiles, pipeline: Pipeline, keys: Sequence[WorkloadKey]) -> Source:
    """Read the source as if a RevisionRollout named each of these objects."""
    placement = place_policies(files, pipeline, dict.fromkeys(keys, ""))
    named = [Canary(key, replica_steps(1), is_parallel=True) for key in keys]
    return files.with_files(placement.render(named)).read(with_folder(pipeline, placement))


def choose_policies(
    files: SourceFiles,
    pipeline: Pipeline,
    cluster: ClusterFacts,
    placement: Placement,
    options: Mapping[WorkloadKey, Sequence[Canary]],
) -> dict[WorkloadKey, tuple[Canary, tuple[str, ...]]]:
    """Return each workload's first option without objections, and the objections to the earlier ones.

    All workloads are read together in each round, because their routes may conflict.
    """
    remaining = {key: list(canaries) for key, canaries in options.items()}
    objections: dict[WorkloadKey, list[str]] = {key: [] for key in options}
    extended = with_folder(pipeline, placement)
    while tried := [canaries[0] for canaries in remaining.values() if canaries[0].needs_policy]:
        source = files.with_files(placement.render(tried)).read(extended)
        forecast = None if all(canary.keeps_name for canary in tried) else build_forecast(source, cluster)
        advisor = _Advisor(source, cluster)
        found = {
            canary.key: next(find_objections(source, cluster, canary, forecast), "")
            or advisor.find_hold(canary)
            for canary in tried
        }
        if not any(found.values()):
            for canary in map(advisor.advise, tried):
                remaining[canary.key][0] = with_probed_ports(
                    source, with_stop_advice(source, canary, cluster)
                )
            break
        for key in filter(found.get, found):
            objections[key].append(found[key])
            remaining[key].pop(0)
    chosen = [canaries[0] for canaries in remaining.values()]
    if chosen and not tried:
        source = files.read(pipeline)
    return {
        canary.key: (with_role_advice(source, canary, cluster), tuple(dict.fromkeys(objections[canary.key])))
        for canary in chosen
    }


def with_folder(pipeline: Pipeline, placement: Placement) -> Pipeline:
    if not placement.new_folder:
        return pipeline
    source = pipeline.source
    if placement.needs_kustomization:
        return copy.replace(
            pipeline, source=copy.replace(source, inner_paths=(*source.inner_paths, placement.new_folder))
        )
    return copy.replace(pipeline, source=copy.replace(source, paths=(*source.paths, placement.new_folder)))


@dataclass(frozen=True)
class _Advisor:
    """Forecasts how the user's other objects fare under the proposed policies, which `source` includes."""

    source: Source
    cluster: ClusterFacts

    def find_hold(self, canary: Canary) -> str:
        """Describe the objects that would hold a route's take-over or the first rollout; empty if none."""
        gateway = self.source.policy(canary.key).policy.gateway
        problems, _ = forecast_attachments(
            self.source, canary.key, gateway, self._written, self.cluster.policies
        )
        stale = self._find_stale(canary)
        if any(selector.cuts_off for selector in stale):
            problems += [selector.problem for selector in stale]
        return ". ".join(problem.message for problem in problems)

    def advise(self, canary: Canary) -> Canary:
        """Add notes on gateway policies, bypasses, and selectors that would lose a renamed workload."""
        policy = self.source.policy(canary.key).policy
        _, extended = forecast_attachments(self.source, canary.key, policy.gateway, self._written)
        notes = [f"{name_policy(key)} will also cover the generated objects." for key in extended]
        bypasses = forecast_bypasses(self.source, canary.key, policy, *self._senders)
        objectives = forecast_objectives(
            self.source, canary.key, policy.gateway, self._written, *self._senders
        )
        notes += [f"{warning.message}." for warning in (*bypasses, *objectives)]
        notes += [f"Before its first rollout: {stale.problem.message}." for stale in self._find_stale(canary)]
        return replace(canary, notes=(*canary.notes, *notes))

    def _find_stale(self, canary: Canary) -> list[StaleSelector]:
        return list(
            forecast_stale(
                self._selectors,
                canary.key,
                self.source,
                self.source,
                renames=canary.is_parallel and not canary.keeps_name,
            )
        )

    @cached_property
    def _written(self) -> ReferenceIndex:
        return ReferenceIndex(read_source_objects(self.source))

    @cached_property
    def _senders(self) -> tuple[SenderIndex, SenderIndex]:
        return SenderIndex(self._written, self.source), SenderIndex.of_cluster(self.cluster.objects)

    @cached_property
    def _selectors(self) -> list[PodSelector]:
        live = read_live_selectors(self.cluster.objects)
        unwritten = (selector for selector in live if selector.key not in self.source.passthrough)
        return [*read_source_selectors(self.source), *unwritten]
