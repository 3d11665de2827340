"""Place the policy files of a pipeline, and choose each workload's route by trying the options in order."""

import copy
import posixpath
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.proposal.policy_file import Choices, render_rollout, render_shared_policy
from gitops_rollout.source.derivation.derive import DerivedPolicy, derive_policy
from gitops_rollout.source.derivation.subject import Subject
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.survey.folders import SourceFiles, Survey
from gitops_rollout.source.survey.units import contains

POLICY_FOLDER = "rollout-policies"
OVERLAY_FOLDER = "rollout-overlays"
SHARED_POLICY = "pipeline-default"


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
    shared_path: str = ""

    def render(self, chosen: Iterable[Choices], shared: Object | None = None) -> dict[str, str]:
        """Return the content of each file. `shared` are the fields of the pipeline's default policy."""
        files = {self.shared_path: render_shared_policy(SHARED_POLICY, shared)} if shared else {}
        for choices in chosen:
            if choices.needs_document:
                files[self.paths[choices.key]] = render_rollout(choices)
            if choices.route is not None and choices.route.new_service:
                files[self.service_paths[choices.key]] = emit(choices.route.new_service, sort=False)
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
    shared = files.free_path(posixpath.dirname(min(paths.values(), default="")), SHARED_POLICY)
    if unbuilt or not any(contains(folder, path) for path in paths.values()):
        return Placement(paths, service_paths=service_paths, shared_path=shared)
    present = (entry.path for entry in files.base.walk(files.commit, folder))
    kept = tuple(path for path in present if re.search(r"-service(-\d+)?\.yaml$", path))
    return Placement(paths, folder, "" in discovered.kustomizations, service_paths, kept, shared)


def read_as_workloads(files: SourceFiles, pipeline: Pipeline, keys: Sequence[WorkloadKey]) -> Source:
    """Read the source as if a RevisionRollout named each of these objects."""
    placement = place_policies(files, pipeline, dict.fromkeys(keys, ""))
    named = [Choices(key, opts_in=True) for key in keys]
    return files.with_files(placement.render(named)).read(with_folder(pipeline, placement))


@dataclass(frozen=True, slots=True)
class Chosen:
    choices: Choices
    subject: Subject
    derived: DerivedPolicy
    objections: tuple[str, ...]
    """The reasons why better rollouts are not possible."""

    @property
    def is_usable(self) -> bool:
        return not self.derived.merged.problems and not self.derived.hold


def choose_policies(
    files: SourceFiles,
    pipeline: Pipeline,
    placement: Placement,
    options: Mapping[WorkloadKey, Sequence[Choices]],
    describe: Callable[[Source, WorkloadKey], Subject],
) -> dict[WorkloadKey, Chosen]:
    """Return each workload's first option that is neither refused nor held, or else its last.

    All workloads are read together in each round, because their routes may conflict.
    """
    remaining = {key: list(choices) for key, choices in options.items()}
    objections: dict[WorkloadKey, list[str]] = {key: [] for key in options}
    while True:
        added = placement.render(choices[0] for choices in remaining.values())
        source = files.with_files(added).read(with_folder(pipeline, placement) if added else pipeline)
        chosen = {}
        for key, (choices, *_) in remaining.items():
            subject = describe(source, key)
            derived = derive_policy(subject)
            rollout = source.policies.revision_rollouts.get(key)
            own = [problem for problem in source.problems if rollout and problem.file == rollout.file]
            if choices.needs_document and rollout is None:
                derived = replace(derived, hold="the folder for its policy is not read")
            problems = (problem.message for problem in (*own, *derived.merged.problems)[:1])
            found = (*objections[key], *derived.objections, *problems, derived.hold)
            chosen[key] = Chosen(choices, subject, derived, tuple(dict.fromkeys(filter(None, found))))
        retried = [key for key, found in chosen.items() if not found.is_usable and len(remaining[key]) > 1]
        if not retried:
            return chosen
        for key in retried:
            objections[key] = [*chosen[key].objections]
            remaining[key].pop(0)


def with_folder(pipeline: Pipeline, placement: Placement) -> Pipeline:
    if not placement.new_folder:
        return pipeline
    source = pipeline.source
    if placement.needs_kustomization:
        return copy.replace(
            pipeline, source=copy.replace(source, inner_paths=(*source.inner_paths, placement.new_folder))
        )
    return copy.replace(pipeline, source=copy.replace(source, paths=(*source.paths, placement.new_folder)))
