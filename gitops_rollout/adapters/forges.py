"""Which adapter speaks with which forge. All who ask with one credential in this process share its budget."""

from collections.abc import Callable, Mapping
from functools import cache

from gitops_rollout.adapters import gitea, github, gitlab
from gitops_rollout.adapters.credentials import Hosted, token
from gitops_rollout.adapters.forge_account import Account
from gitops_rollout.adapters.forge_api import ForgeApi, Sign
from gitops_rollout.api.settings import ForgeKind, ForgeSettings, GitHubApp, Secret
from gitops_rollout.ports import Forge

_SPEAKERS: Mapping[ForgeKind, tuple[Callable[..., Forge], Sign, str]] = {
    ForgeKind.GITEA: (gitea.Gitea, gitea.signed, "limit"),
    ForgeKind.FORGEJO: (gitea.Gitea, gitea.signed, "limit"),
    ForgeKind.GITHUB: (github.GitHub, github.signed, "per_page"),
    ForgeKind.GITLAB: (gitlab.GitLab, gitlab.signed, "per_page"),
}
"""The adapter, how it signs, and how it asks for the length of a page."""
_OF_GITHUB = ((60, 80), (3600, 500))
"""So much may be written in so many seconds (GitHub's secondary limits): nobody counts it for us."""


def open_forge(place: ForgeSettings, branch: str, seconds: float, *, forks: bool = False) -> Forge:
    """Give the forge of a repository, for what is to come into `branch`; nothing is asked yet."""
    adapter, signed, sized = _SPEAKERS[place.kind]
    url = github.api_url(place.url) if place.kind is ForgeKind.GITHUB else place.url
    way_in = token(place.token, Hosted(place.url, place.repository, place.ca_file))
    shared = _account(url, place.token)
    api = ForgeApi(url, way_in, signed, seconds, place.ca_file, account=shared, sized=sized)
    return adapter(api, place.repository, branch, forks=forks)


@cache
def _account(url: str, _token: Secret | GitHubApp) -> Account:
    return Account(pace=_OF_GITHUB if github.is_cloud(url) else ())
