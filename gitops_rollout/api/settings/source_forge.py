"""Locate a pipeline's source repository on the forge (GitHub, GitLab or Gitea) of its output repository."""

import copy
from urllib.parse import urlsplit

from gitops_rollout.api.settings.integrations import ForgeSettings
from gitops_rollout.api.settings.locations import repository_id, same_repository
from gitops_rollout.api.settings.settings import Pipeline


def source_forge(pipeline: Pipeline) -> ForgeSettings | None:
    """Return the settings that reach the source; None if it is on another server, with other accounts."""
    forge, previews = pipeline.forge, pipeline.previews
    if forge is None or same_repository(pipeline.source.url, pipeline.output.url):
        return forge
    if previews is not None and previews.url.lower() == forge.url.lower():
        return previews
    server = urlsplit(forge.url)
    host, _, path = repository_id(pipeline.source.url).partition("/")
    if host.partition(":")[0] != server.hostname:
        return None
    return copy.replace(forge, repository=path.removeprefix(f"{server.path.strip('/')}/"))
