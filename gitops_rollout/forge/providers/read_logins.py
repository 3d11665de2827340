"""Have a forge create a login that can only read one repository, for Flux or Argo CD."""

import base64
from contextlib import closing
from urllib.parse import quote

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from gitops_rollout.api.errors import ForgeRefused
from gitops_rollout.api.json_values import at, sequence, text
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.forge.providers import github
from gitops_rollout.forge.providers.api_client import ForgeApi
from gitops_rollout.forge.providers.credentials import ReadLogin
from gitops_rollout.forge.providers.factory import open_api


def create_token(forge: ForgeSettings, account: str, name: str, timeout: float) -> ReadLogin:
    """Gitea's tokens belong to an `account`. Raises ForgeRefused or ForgeUnavailable."""
    if forge.kind is ForgeKind.GITHUB:
        raise ForgeRefused("GitHub's API creates no tokens")
    with closing(open_api(forge, timeout)) as api:
        if forge.kind is ForgeKind.GITLAB:
            body = {"name": name, "scopes": ["read_repository"]}
            created = api.request("POST", f"{_locate(forge, api)}/deploy_tokens", body).value
            return ReadLogin(text(at(created, "token")), text(at(created, "username")))
        api.auth_headers = _basic_auth  # this endpoint takes no other scheme
        path = f"/api/v1/users/{quote(account, safe='')}/tokens"
        created = api.request("POST", path, {"name": name, "scopes": ["read:repository"]}).value
        return ReadLogin(text(at(created, "sha1")), account)


def create_deploy_key(forge: ForgeSettings, name: str, timeout: float) -> ReadLogin:
    """Raises ForgeRefused or ForgeUnavailable."""
    key = Ed25519PrivateKey.generate()
    body = {
        "title": name,
        "key": key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode(),
    }
    with closing(open_api(forge, timeout)) as api:
        if forge.kind is ForgeKind.GITLAB:
            api.request("POST", f"{_locate(forge, api)}/deploy_keys", {**body, "can_push": False})
        else:
            api.request("POST", f"{_locate(forge, api)}/keys", {**body, "read_only": True})
    return ReadLogin(key.private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption()).decode())


def read_host_keys(forge: ForgeSettings, timeout: float) -> list[str]:
    """Return the server's public SSH keys. Only GitHub's API tells them."""
    if forge.kind is not ForgeKind.GITHUB:
        return []
    with closing(open_api(forge, timeout)) as api:
        return [*map(text, sequence(at(api.get(f"{github.rest_prefix(api.url)}/meta"), "ssh_keys")))]


def _locate(forge: ForgeSettings, api: ForgeApi) -> str:
    if forge.kind is ForgeKind.GITHUB:
        return github.repository_path(api.url, forge.repository)
    if forge.kind is ForgeKind.GITLAB:
        return f"/api/v4/projects/{quote(forge.repository, safe='')}"
    return f"/api/v1/repos/{quote(forge.repository)}"


def _basic_auth(token: str) -> dict[str, str]:
    return {"Authorization": f"Basic {base64.b64encode(f'git:{token}'.encode()).decode()}"}
