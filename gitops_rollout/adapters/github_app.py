"""The token of a GitHub App: asked for with the key of the App, and good for one repository.

It serves for the API and as the password of git. One is renewed long before GitHub ends it: rights that the
owners of the repository have granted meanwhile come with the next one.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from threading import Lock
from urllib.parse import quote

from gitops_rollout.adapters.forge_api import ForgeApi
from gitops_rollout.adapters.github import api_url, rest, signed
from gitops_rollout.api.values import at, text
from gitops_rollout.errors import CredentialsRefused, ForgeRefused, ForgeUnavailable, RemoteUnavailable

_SECONDS = 600
"""So long a token is used; GitHub takes it for an hour."""
_DEADLINE = 30


@dataclass(frozen=True, slots=True)
class App:
    """An App as it is installed on a repository. `id` is its client ID, or its number."""

    server: str
    """As a browser opens it: `https://github.com`."""
    repository: str
    id: str
    key_file: str
    ca_file: str | None = None


@dataclass
class AppToken:
    """The token of an App, read like any other secret; any number of threads may."""

    app: App
    clock: Callable[[], float] = time.time
    _lock: Lock = field(default_factory=Lock)
    _token: str = ""
    _until: float = 0.0

    def read(self) -> str:
        """Give a token that is good for some time. Raises CredentialsRefused where GitHub gives none, and
        RemoteUnavailable where it gives none now.
        """
        with self._lock:
            if self.clock() >= self._until:
                self._token, self._until = self._asked(), self.clock() + _SECONDS
            return self._token

    def _asked(self) -> str:
        app, url = self.app, api_url(self.app.server)
        api = ForgeApi(url, _Claim(app, self.clock), signed, _DEADLINE, app.ca_file)
        owner, _, name = app.repository.partition("/")
        try:
            place = f"{rest(url)}/repos/{quote(owner, safe='')}/{quote(name, safe='')}/installation"
            number = at(api.ask("GET", place).value, "id")
            made = api.ask(
                "POST", f"{rest(url)}/app/installations/{number}/access_tokens", {"repositories": [name]}
            )
        except ForgeRefused as error:
            raise CredentialsRefused(
                f"GitHub gives the App {app.id} no token for {app.repository}: {error}"
            ) from None
        except ForgeUnavailable as error:
            raise RemoteUnavailable(f"GitHub gives the App {app.id} no token now: {error}") from None
        finally:
            api.close()
        if not (token := text(at(made.value, "token"))):
            raise RemoteUnavailable("GitHub's answer holds no token of an App")
        return token


@dataclass(frozen=True, slots=True)
class _Claim:
    """What an App says of itself, signed with its key."""

    app: App
    clock: Callable[[], float]

    def read(self) -> str:
        # Who has no App does not wait for what signs.
        import jwt  # noqa: PLC0415

        now = int(self.clock())
        claims = {"iat": now - 60, "exp": now + 540, "iss": self.app.id}  # clocks differ a little
        try:
            return jwt.encode(claims, Path(self.app.key_file).read_bytes(), algorithm="RS256")
        except (OSError, ValueError, jwt.PyJWTError):
            raise CredentialsRefused(f"{self.app.key_file} holds no private key of an App (PEM)") from None


@cache
def app_token(app: App) -> AppToken:
    """Give the one token that everybody in this process shares."""
    return AppToken(app)
