"""Build tokens and Git credentials from the secret references in the settings.

A reference names a file, an environment variable, an SSH key or a GitHub App. Passwords and tokens are read
at each use, so they can be rotated without a restart.
"""

from dataclasses import dataclass, field, replace
from pathlib import Path
from urllib.parse import urlsplit

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.settings.credentials import Credentials, GitHubApp
from gitops_rollout.api.settings.credentials import Secret as SecretReference
from gitops_rollout.infra.git.remote import HttpCredentials, Remote, SshCredentials
from gitops_rollout.infra.net.secrets import SecretReader, Token


@dataclass(frozen=True, slots=True)
class ReadLogin:
    """The login with which a sync tool reads a repository."""

    secret: str = field(repr=False)
    """A token, or a private SSH key."""
    username: str = "git"


@dataclass(frozen=True, slots=True)
class HostedRepository:
    """A repository on a forge: the server's web URL, the repository's path, and an optional CA bundle."""

    server: str
    repository: str
    ca_file: str | None = None


def secret_from_settings(reference: SecretReference) -> SecretReader:
    """Return a secret that is read from its file or environment variable at each use."""
    return SecretReader(Path(reference.file) if reference.file else None, reference.env)


def token_from_settings(reference: SecretReference | GitHubApp, repository: HostedRepository) -> Token:
    """Return a static secret, or the installation token of a GitHub App for `repository`."""
    if isinstance(reference, SecretReference):
        return secret_from_settings(reference)
    # Imported lazily: the HTTP client is slow to load and only needed for a GitHub App.
    from gitops_rollout.forge.providers.github_app import InstalledApp, app_token  # noqa: PLC0415

    return app_token(
        InstalledApp(
            repository.server, repository.repository, reference.id, reference.key_file, repository.ca_file
        )
    )


def remote_with_credentials(
    url: str, credentials: Credentials | None, timeout_seconds: float, ca_file: str | None = None
) -> Remote:
    """Build a Remote. Raises BadSettings if the credentials do not fit the URL."""
    remote = Remote(url, timeout_seconds=timeout_seconds, ca_file=ca_file)
    if credentials is None:
        return remote
    if remote.protocol == "ssh":
        return replace(remote, credentials=_ssh_credentials(credentials))
    if credentials.password is None:
        raise BadSettings("credentials: name a passwordFile, a passwordEnv or a githubApp for HTTP")
    path = urlsplit(url).path.strip("/").removesuffix(".git")
    password = token_from_settings(credentials.password, HostedRepository(remote.origin, path, ca_file))
    return replace(remote, credentials=HttpCredentials(password, _username(credentials)))


def _ssh_credentials(credentials: Credentials) -> SshCredentials:
    if credentials.known_hosts_file is None:
        raise BadSettings("credentials: SSH needs a knownHostsFile that pins the server's key")
    key = Path(credentials.ssh_key_file) if credentials.ssh_key_file else None
    return SshCredentials(Path(credentials.known_hosts_file), key)


def _username(credentials: Credentials) -> str:
    if isinstance(credentials.password, GitHubApp):
        return "x-access-token"
    return secret_from_settings(credentials.username).read() if credentials.username else "git"
