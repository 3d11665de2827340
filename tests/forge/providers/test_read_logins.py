"""Test the requests for read-only logins. tests/manual/test_production_reviews.py uses Gitea's token."""

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_ssh_private_key

from gitops_rollout.api.errors import ForgeRefused
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.forge.providers.api_client import ForgeApi
from gitops_rollout.forge.providers.credentials import ReadLogin
from gitops_rollout.forge.providers.rate_limit import ForgeResponse
from gitops_rollout.forge.providers.read_logins import create_deploy_key, create_token


@pytest.fixture
def sent(monkeypatch):
    requests = []

    def request(api, method, path, body):
        requests.append((f"{method} {api.url}{path}", body))
        return ForgeResponse(201, {"username": "gitlab+deploy-token-1", "token": "gldt-x"}, {})

    monkeypatch.setattr(ForgeApi, "request", request)
    return requests


def forge(kind):
    url = f"https://{kind}.example.com"
    return ForgeSettings(kind=ForgeKind(kind), url=url, repository="acme/specs", token=Secret(env="T"))


@pytest.mark.parametrize(
    ("kind", "path", "limit"),
    [
        ("github", "/api/v3/repos/acme/specs/keys", {"read_only": True}),
        ("gitea", "/api/v1/repos/acme/specs/keys", {"read_only": True}),
        ("gitlab", "/api/v4/projects/acme%2Fspecs/deploy_keys", {"can_push": False}),
    ],
)
def test_a_deploy_key_is_read_only_and_the_forge_gets_only_its_public_half(sent, kind, path, limit):
    key = load_ssh_private_key(create_deploy_key(forge(kind), "flux", 1).secret.encode(), None)
    public = key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()
    assert sent == [(f"POST https://{kind}.example.com{path}", {"title": "flux", "key": public, **limit})]


def test_gitlab_makes_a_deploy_token_and_github_none(sent):
    assert create_token(forge("gitlab"), "", "flux", 1) == ReadLogin("gldt-x", "gitlab+deploy-token-1")
    with pytest.raises(ForgeRefused):
        create_token(forge("github"), "", "flux", 1)
    ((request, body),) = sent
    assert (request.endswith("acme%2Fspecs/deploy_tokens"), body["scopes"]) == (True, ["read_repository"])
