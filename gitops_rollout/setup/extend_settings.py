"""Add folders and chart repositories to the settings of pipelines, and change nothing else in them."""

from collections.abc import Sequence

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, with_at
from gitops_rollout.api.settings.chart_repositories import ChartRepository
from gitops_rollout.api.settings.locations import folders_overlap
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.setup.proposal.layout import Environment
from gitops_rollout.setup.proposal.result import Request
from gitops_rollout.setup.proposal.settings import Notes


def add_folders(request: Request, environments: Sequence[Environment], notes: Notes) -> list[Object]:
    """Return the existing pipelines, each with the new folders of its environment."""
    pipelines = request.pipelines
    drafts = [mapping(fields) for fields in sequence(request.settings["pipelines"])]
    for environment in environments:
        read: set[str] = set()
        fitting = []
        for index, pipeline in enumerate(pipelines):
            own = {
                path
                for path in environment.paths
                for known in pipeline.source.paths
                if folders_overlap(path, known)
            }
            read |= own
            is_related = own or environment.name == pipeline.name or len(environments) == len(pipelines) == 1
            if is_related and environment.namespace in ("", pipeline.default_namespace):
                fitting.append(index)
        new = [path or "." for path in environment.paths if path not in read]
        if new and fitting:
            draft = drafts[fitting[0]]
            paths = sequence(at(draft, "source", "paths")) or pipelines[fitting[0]].source.paths
            drafts[fitting[0]] = with_at(draft, ("source", "paths"), [*paths, *new])
        elif new:
            fields = [f"`defaultNamespace: {environment.namespace}`"] if environment.namespace else []
            fields += [f"`after: [{', '.join(environment.after)}]`"] if environment.after else []
            details = f" with {' and '.join(fields)}" if fields else ""
            notes.to_do.append(f"Add {first_few(new)} to a pipeline{details}, and run init again.")
    return drafts


def allow_repositories(pipeline: Object, repositories: Sequence[ChartRepository]) -> Object:
    entries: list[Json] = [
        {"url": entry.url, "plainHttp": True} if entry.plain_http else {"url": entry.url}
        for entry in repositories
    ]
    return (
        {**pipeline, "chartRepositories": [*sequence(pipeline.get("chartRepositories")), *entries]}
        if entries
        else pipeline
    )
