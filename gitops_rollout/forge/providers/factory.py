"""Create the Forge implementation that the settings select.

All clients in this process that use the same server and credential share one ForgeAccount, and thus one
rate-limit budget.
"""

from collections.abc import Callable, Mapping
from functools import cache

from gitops_rollout.api.settings.credentials import GitHubApp, Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.forge.providers import gitea, github, gitlab
from gitops_rollout.forge.providers.api_client import AuthHeaders, ForgeApi
from gitops_rollout.forge.providers.credentials import HostedRepository, token_from_settings
from gitops_rollout.forge.providers.rate_limit import ForgeAccount
from gitops_rollout.infra.ports import Forge

_PROVIDERS: Mapping[ForgeKind, tuple[Callable[..., Forge], AuthHeaders, str]] = {
    ForgeKind.GITEA: (gitea.Gitea, gitea.auth_headers, "limit"),
    ForgeKind.FORGEJO: (gitea.Gitea, gitea.auth_headers, "limit"),
    ForgeKind.GITHUB: (github.GitHub, github.auth_headers, "per_page"),
    ForgeKind.GITLAB: (gitlab.GitLab, gitlab.auth_headers, "per_page"),
}
"""For each kind of forge: its class, its authentication headers, and its page size parameter."""
_GITHUB_WRITE_LIMITS = ((60, 80), (3600, 500))
"""GitHub's secondary rate limits as (seconds, writes). No header reports them, so the client counts."""


def open_forge(settings: ForgeSettings, branch: str, timeout_seconds: float, *, forks: bool = False) -> Forge:
    """Create a client for the pull requests into `branch`, without sending a request.

    The timeout applies to each request. With `forks`, pull requests from forks are included.
    """
    forge_class, *_ = _PROVIDERS[settings.kind]
    return forge_class(open_api(settings, timeout_seconds), settings.repository, branch, forks=forks)


def open_api(settings: ForgeSettings, timeout_seconds: float) -> ForgeApi:
    _, auth_headers, page_size_parameter = _PROVIDERS[settings.kind]
    url = github.api_url(settings.url) if settings.kind is ForgeKind.GITHUB else settings.url
    credential = token_from_settings(
        settings.token, HostedRepository(settings.url, settings.repository, settings.ca_file)
    )
    account = _shared_account(url, settings.token)
    return ForgeApi(
        url,
        credential,
        auth_headers,
        timeout_seconds,
        settings.ca_file,
        account=account,
        page_size_parameter=page_size_parameter,
    )


@cache
def _shared_account(url: str, _token: Secret | GitHubApp) -> ForgeAccount:
    return ForgeAccount(write_limits=_GITHUB_WRITE_LIMITS if github.is_cloud(url) else ())
