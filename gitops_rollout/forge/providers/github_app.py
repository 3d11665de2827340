"""Installation tokens of a GitHub App.

A JSON Web Token (JWT) signed with the App's private key is exchanged for a token that is limited to one
repository. The token serves both for the API and as Git's password. It is renewed long before it expires, so
that newly granted permissions take effect soon. If that fails, the old token is used until it expires: Git
may still work while the API is down, and an abort needs only Git.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from threading import Lock

from gitops_rollout.api.errors import CredentialsRefused, ForgeRefused, ForgeUnavailable, RemoteUnavailable
from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.forge.providers.api_client import ForgeApi
from gitops_rollout.forge.providers.github import api_url, auth_headers, repository_path, rest_prefix

_RENEW_AFTER_SECONDS, _RETRY_AFTER_SECONDS = 600, 300
_VALID_SECONDS = 3600
_TIMEOUT_SECONDS = 30


@dataclass(frozen=True, slots=True)
class InstalledApp:
    """A GitHub App installed on a repository. `id` is its client ID or its numeric App ID."""

    server: str
    """The server's web URL, such as `https://github.com`."""
    repository: str
    id: str
    key_file: str
    ca_file: str | None = None


@dataclass
class AppToken:
    """A Token that requests and renews an App's installation token on demand. Thread-safe."""

    app: InstalledApp
    clock: Callable[[], float] = time.time
    _lock: Lock = field(default_factory=Lock)
    _token: str = ""
    _renew_at: float = 0.0
    _expires_at: float = 0.0
    _permissions: Object | None = None

    def read(self) -> str:
        """Return a valid token.

        Raises CredentialsRefused if GitHub refuses to issue one, and RemoteUnavailable if a retry may help.
        """
        with self._lock:
            if (asked_at := self.clock()) >= min(self._renew_at, self._expires_at):
                try:
                    self._token = self._request_token()
                except CredentialsRefused, RemoteUnavailable:
                    if self.clock() >= self._expires_at:
                        raise
                    self._renew_at = self.clock() + _RETRY_AFTER_SECONDS
                else:
                    self._renew_at = asked_at + _RENEW_AFTER_SECONDS
                    self._expires_at = asked_at + _VALID_SECONDS
            return self._token

    def permissions(self) -> Object | None:
        """Return the token's permissions, such as `{"contents": "write"}`; None if GitHub listed none."""
        self.read()
        return self._permissions

    def _request_token(self) -> str:
        """Look up the App's installation on the repository, and request a new token for it."""
        app, url = self.app, api_url(self.app.server)
        api = ForgeApi(url, _AppJwt(app, self.clock), auth_headers, _TIMEOUT_SECONDS, app.ca_file)
        _, _, name = app.repository.partition("/")
        try:
            installation = at(api.get(f"{repository_path(url, app.repository)}/installation"), "id")
            response = api.request(
                "POST",
                f"{rest_prefix(url)}/app/installations/{installation}/access_tokens",
                {"repositories": [name]},
            )
        except ForgeRefused as error:
            raise CredentialsRefused(
                f"GitHub gives the App {app.id} no token for {app.repository}: {error}"
            ) from None
        except ForgeUnavailable as error:
            raise RemoteUnavailable(f"GitHub gives the App {app.id} no token now: {error}") from None
        finally:
            api.close()
        if not (token := text(at(response.value, "token"))):
            raise RemoteUnavailable("GitHub's answer holds no token of an App")
        self._permissions = mapping(at(response.value, "permissions")) or None
        return token


@dataclass(frozen=True, slots=True)
class _AppJwt:
    """A Token that signs a short-lived JWT with the App's private key, to authenticate as the App itself."""

    app: InstalledApp
    clock: Callable[[], float]

    def read(self) -> str:
        # Imported lazily: the JWT library is slow to load and only needed for a GitHub App.
        import jwt  # noqa: PLC0415

        now = int(self.clock())
        claims = {"iat": now - 60, "exp": now + 540, "iss": self.app.id}  # allow for clock skew
        try:
            # PyJWT 2.16 deprecates a raw key, and all supported versions take a JWK.
            rs256 = jwt.get_algorithm_by_name("RS256")
            key = rs256.to_jwk(rs256.prepare_key(to_utf8(Path(self.app.key_file).read_bytes())), as_dict=True)
            return jwt.encode(claims, jwt.PyJWK(key, "RS256"), algorithm="RS256")
        except OSError, ValueError, AttributeError, jwt.PyJWTError:  # a public key cannot sign
            raise CredentialsRefused(f"{self.app.key_file} holds no private key of an App (PEM)") from None


@cache
def app_token(app: InstalledApp) -> AppToken:
    """Return the App's token, which is shared by the whole process."""
    return AppToken(app)
