"""A GitHub App authenticates with its private key, and its installation tokens are cached and renewed."""

from collections.abc import Iterator
from copy import replace
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from gitops_rollout.api.errors import CredentialsRefused, RemoteUnavailable
from gitops_rollout.api.settings.credentials import GitHubApp
from gitops_rollout.forge.providers.factory import open_forge
from gitops_rollout.forge.providers.github_app import AppToken, InstalledApp
from tests.forge.support.fake_testbeds import BOT, GitHubTestbed, on_github
from tests.forge.support.fakes.http_server import ApiResponse

KEY = rsa.generate_private_key(public_exponent=65537, key_size=2048)
NOW = 1_800_000_000


@pytest.fixture
def github(tmp_path: Path) -> Iterator[GitHubTestbed]:
    with on_github(tmp_path) as testbed:
        testbed.server.app_key = KEY.public_key()
        yield testbed


@pytest.fixture
def app(github: GitHubTestbed, tmp_path: Path) -> InstalledApp:
    file = tmp_path / "key.pem"
    form = (serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption())
    file.write_bytes(KEY.private_bytes(serialization.Encoding.PEM, *form))
    return InstalledApp(github.server_url, "platform/rollouts", "Iv23abc", str(file))


def test_installation_token_authenticates_as_the_app(github: GitHubTestbed, app: InstalledApp) -> None:
    token = AppToken(app, lambda: NOW).read()
    assert github.server.tokens[token] == BOT


def test_token_is_cached_and_renewed_before_it_expires(github: GitHubTestbed, app: InstalledApp) -> None:
    now = [NOW]
    token = AppToken(app, lambda: now[0])
    first = [token.read(), token.read()]
    now[0] += 1800
    assert first[0] == first[1] != token.read()


def test_app_jwt_expires_within_ten_minutes(github: GitHubTestbed, app: InstalledApp) -> None:
    AppToken(app, lambda: NOW).read()
    claims = github.server.claims[0]
    assert claims["iss"] == "Iv23abc"
    assert claims["exp"] - claims["iat"] <= 600


def test_an_app_that_is_not_installed_gets_no_token(app: InstalledApp, github: GitHubTestbed) -> None:
    github.server.app_key = None
    with pytest.raises(CredentialsRefused, match="App Iv23abc no token for platform/rollouts"):
        AppToken(app, lambda: NOW).read()


def test_key_file_without_a_private_key_is_refused(app: InstalledApp) -> None:
    Path(app.key_file).write_text("no key", encoding="utf-8")
    with pytest.raises(CredentialsRefused, match="holds no private key"):
        AppToken(app, lambda: NOW).read()


@pytest.mark.slow
def test_a_valid_token_outlasts_an_outage_of_the_api(github: GitHubTestbed, app: InstalledApp) -> None:
    now = [NOW]
    token = AppToken(app, lambda: now[0])
    first = token.read()
    github.speaker.instead = [ApiResponse({"message": "Service Unavailable"}, 503)] * 3
    for now[0] in (NOW + 660, NOW + 661, NOW + 3599):
        assert token.read() == first
    assert len(github.speaker.instead) == 1  # not every use tries again
    now[0] = NOW + 3600
    with pytest.raises(RemoteUnavailable):
        token.read()
    assert token.read() != first


def test_each_missing_permission_is_named(github: GitHubTestbed, app: InstalledApp) -> None:
    def missing(app_id: str) -> list[tuple[str, bool]]:
        settings = replace(github.terms, token=GitHubApp(id=app_id, key_file=app.key_file))
        found = open_forge(settings, "main", 30).missing_permissions(["gitops-rollout"], ["platform/sre"])
        assert found is not None
        return [(permission.name, permission.essential) for permission in found]

    queue = {"conditions": {"ref_name": {"include": ["refs/heads/main"]}}, "rules": [{"type": "merge_queue"}]}
    github.server.rulesets[1] = queue
    assert missing("documented") == []
    github.server.permissions = {"metadata": "read", "contents": "read", "pull_requests": "read"}
    github.server.labels.clear()
    assert missing("reader") == [
        ("Contents: write", True),
        ("Pull requests: write", True),
        ("Commit statuses: write", True),
        ("Merge queues: write", False),
        ("Members: read", False),
        ("Issues: write", False),
    ]
