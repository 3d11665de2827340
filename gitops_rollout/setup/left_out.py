"""Search the whole repository for workloads that no proposed pipeline reads."""

import posixpath
from collections.abc import Collection, Iterator, Sequence

from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.proposal.result import LeftOut
from gitops_rollout.source.file_discovery import SourceFile, is_manifest, is_within
from gitops_rollout.source.model_servers import find_server, mentions_engine
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.survey.folders import WORKLOAD_CATEGORIES, Survey
from gitops_rollout.source.survey.units import contains
from gitops_rollout.source.workload_mentions import declares_workload, mentions_workload

PASSES_THROUGH = "A pipeline publishes its changes at once, without a gate"
_NOT_READ = "No pipeline reads it, so it is deployed as before"


def find_unread_workloads(
    survey: Survey, pipelines: Sequence[Pipeline], explained: Collection[str]
) -> Iterator[LeftOut]:
    """Yield the workloads in files that no pipeline reads, except in the files and charts `explained`."""
    files, covered = survey.files, dict.fromkeys("" if path == "." else path for path in explained)
    for pipeline in pipelines:
        if all(map(files.has_files, pipeline.source.paths)):
            plain = Survey(files, pipeline, pipeline.source.paths).discovered.files
            builds = files.reader(pipeline).list_builds(files.commit)
            covered |= dict.fromkeys(file.path for file in plain)
            covered |= dict.fromkeys(path for build in builds for path in build.inputs)
    parser = files.reader(survey.pipeline).parser
    for entry, content in survey.read_files(""):
        if not mentions_workload(content) or entry.path in covered or is_within(entry.path, covered):
            continue
        (parsed_file,) = parser.parse_files([SourceFile(entry.path, entry.oid)])
        workloads = [item for item in parsed_file.items if item.category in WORKLOAD_CATEGORIES]
        reason = _explain(survey, entry.path) if is_manifest(entry) else "it is a template; commit its output"
        for item in workloads:
            yield LeftOut(entry.path, reason, WorkloadKey(item.namespace, item.kind, item.name))
        if not workloads and declares_workload(content):
            yield LeftOut(entry.path, reason)


def find_other_servers(survey: Survey, paths: Collection[str]) -> Iterator[LeftOut]:
    """Yield the model servers for which no policy is proposed. Pipelines read the folders in `paths`."""
    for unit in survey.units:
        is_read = any(contains(path, unit.folder) for path in paths)
        for key, value in unit.contents.objects.items():
            if server := find_server(key, value):
                reason = f"{server.obstacle}. {PASSES_THROUGH if is_read else _NOT_READ}"
                yield LeftOut(unit.object_files[key], reason, server.key)
    seen = {file for unit in survey.units for file in (*unit.files, *unit.object_files.values())}
    for path, value in survey.load_documents(mentions_engine):
        if path in seen or (server := find_server(key_of(value), value)) is None:
            continue
        if survey.scope and not any(contains(folder, path) for folder in survey.scope):
            yield LeftOut(path, _explain(survey, path), server.key)
        elif (root := survey.find_unbuilt(path)) is not None:
            reason = (
                f"{root or '.'} cannot be built, as `validate` explains; or name its own folder with --path"
            )
            yield LeftOut(path, reason, server.key)


def _explain(survey: Survey, file: str) -> str:
    if survey.scope and not any(contains(folder, file) for folder in survey.scope):
        return f"it is outside {first_few(survey.scope)}; to choose the folders, use --path"
    if is_within(file, dict.fromkeys(survey.charts)):
        return "its chart has no ChartRelease in a pipeline"
    if file in survey.discovered.covered_files:
        return "no kustomization of a pipeline builds it; list it in one, or name its folder with --path"
    return f"no pipeline reads {posixpath.dirname(file) or '.'}; to choose the folders, use --path"
