"""Find and judge the Secrets with which Flux and Argo CD read a repository. `install` and `doctor` use it."""

import base64
from collections.abc import Iterable, Iterator
from contextlib import suppress
from enum import Enum
from pathlib import Path

from gitops_rollout.api.errors import CredentialsRefused, RemoteUnavailable
from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.locations import same_repository
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.forge.providers.credentials import ReadLogin, secret_from_settings

ARGOCD_SECRET_TYPE = "argocd.argoproj.io/secret-type"  # noqa: S105  # the name of a label
_TIMEOUT_SECONDS = 15


class Access(Enum):
    """The most that a login may do."""

    NONE = "cannot read the repository"
    READ = "can only read"
    UNTESTED = "is an SSH key, whose permissions are not tested"
    PUSH = "can push"
    SERVICE = "is the service's own, which can push past every gate"


def is_http(url: str) -> bool:
    return url.startswith(("http://", "https://"))


def read_login(secret: Object) -> ReadLogin | None:
    """Return None for other kinds of login, such as a GitHub App."""
    data = _decode(secret)
    value = data.get("password") or data.get("identity") or data.get("sshPrivateKey")
    return ReadLogin(value, data.get("username") or "git") if value else None


def select_argocd_secrets(secrets: Iterable[Object], url: str) -> list[Object]:
    """Return those that Argo CD may use for a URL: the repository's own, or else templates for a prefix."""
    own, templates = [], []
    for secret in secrets:
        kind, named = at(secret, "metadata", "labels", ARGOCD_SECRET_TYPE), _decode(secret).get("url", "")
        if kind == "repository" and is_http(named) == is_http(url) and same_repository(named, url):
            own.append(secret)
        elif kind == "repo-creds" and named and url.lower().startswith(named.lower().removesuffix(".git")):
            templates.append(secret)
    return own or templates


def assess_login(login: ReadLogin, url: str, ca_file: str | None, pipelines: Iterable[Pipeline]) -> Access:
    """Raises RemoteUnavailable."""
    if login.secret.strip() in _list_service_secrets(pipelines):
        return Access.SERVICE
    if not is_http(url):
        return Access.UNTESTED
    if is_offered("git-receive-pack", url, login, ca_file):
        return Access.PUSH
    return Access.READ if is_offered("git-upload-pack", url, login, ca_file) else Access.NONE


def is_offered(service: str, url: str, login: ReadLogin | None, ca_file: str | None) -> bool:
    """Send the first request of a fetch or a push, which changes nothing. Raises RemoteUnavailable."""
    # Imported lazily: requests is large, and most runs of `doctor` test no login.
    from gitops_rollout.infra.net.http import HttpRequest, Unanswered, open_session, send_request  # noqa: PLC0415

    basic = login and base64.b64encode(f"{login.username}:{login.secret.strip()}".encode()).decode()
    request = HttpRequest(
        "GET",
        f"{url.rstrip('/')}/info/refs",
        query={"service": service},
        headers={"Git-Protocol": "version=2", **({"Authorization": f"Basic {basic}"} if basic else {})},
        ca_file=ca_file,
    )
    try:
        with open_session() as session:
            status = send_request(session, request, _TIMEOUT_SECONDS).status
    except Unanswered as error:
        raise RemoteUnavailable(f"{url}: {error}") from None
    if status == 301 and not url.endswith(".git"):  # GitLab's answer to a URL without that ending
        return is_offered(service, f"{url.rstrip('/')}.git", login, ca_file)
    if status >= 500 or status == 429:
        raise RemoteUnavailable(f"{url} answers with status {status}")
    return status == 200


def _list_service_secrets(pipelines: Iterable[Pipeline]) -> Iterator[str]:
    for credentials in filter(None, (pipeline.output.credentials for pipeline in pipelines)):
        with suppress(CredentialsRefused, OSError):
            if isinstance(credentials.password, Secret):
                yield secret_from_settings(credentials.password).read().strip()
        with suppress(OSError, UnicodeError):
            if credentials.ssh_key_file:
                yield Path(credentials.ssh_key_file).read_text(encoding="utf-8").strip()


def _decode(secret: Object) -> dict[str, str]:
    data = mapping(secret.get("data"))
    return {key: base64.b64decode(text(value)).decode(errors="replace") for key, value in data.items()}
