"""Test a pipeline's `forge` settings: their defaults and their validation."""

import pytest

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.settings.credentials import GitHubApp, Secret
from gitops_rollout.api.settings.integrations import ForgeKind, ForgeSettings
from gitops_rollout.api.settings.parsing import read_settings

WEB = "https://git.example.com/platform/rollouts.git"


def forge(terms: Object, output: str = WEB, password: str | None = "/secrets/token") -> ForgeSettings | None:
    credentials: Object = {"output": {"passwordFile": password}} if password else {}
    pipeline: Object = {
        "source": {"url": "https://git.example.com/team/specs"},
        "output": {"url": output},
        "credentials": credentials,
        "forge": {"type": "gitea", **terms},
    }
    return read_settings({"pipelines": [pipeline]}).pipelines[0].forge


def test_defaults_are_derived_from_the_output() -> None:
    assert forge({}) == ForgeSettings(
        url="https://git.example.com",
        repository="platform/rollouts",
        token=Secret("/secrets/token"),
        labels=("gitops-rollout",),
        specs="https://git.example.com/team/specs",
        remind_after=3 * 86_400,
        kind=ForgeKind.GITEA,
    )


def test_ssh_output_uses_the_explicit_forge_url_and_token() -> None:
    terms: Object = {
        "url": "https://git.example.com/",
        "repository": "platform/rollouts",
        "tokenEnv": "TOKEN",
    }
    parsed = forge(terms, "git@git.example.com:platform/rollouts.git", None)
    assert parsed is not None
    assert (parsed.url, parsed.token) == ("https://git.example.com", Secret(env="TOKEN"))


def test_github_app_authenticates_both_git_and_the_api() -> None:
    app: Object = {"githubApp": {"id": "Iv23abc", "keyFile": "/secrets/app.pem"}}
    pipeline: Object = {
        "source": {"url": "https://github.com/acme/specs"},
        "output": {"url": "https://github.com/acme/rollouts"},
        "credentials": {"output": app},
        "forge": {"type": "github"},
    }
    (parsed,) = read_settings({"pipelines": [pipeline]}).pipelines
    assert parsed.forge is not None
    assert parsed.output.credentials is not None
    assert (
        parsed.forge.token
        == parsed.output.credentials.password
        == GitHubApp(id="Iv23abc", key_file="/secrets/app.pem")
    )


def test_api_url_is_normalized_to_the_server_url() -> None:
    forges = [forge({"url": f"https://{name}"}) for name in ("api.github.com", "git.example.com/api/v4")]
    assert [parsed.url for parsed in forges if parsed] == ["https://github.com", "https://git.example.com"]


@pytest.mark.parametrize(
    ("terms", "output", "password", "said"),
    [
        ({"githubApp": {"id": "1", "keyFile": "/k"}}, WEB, None, "only with GitHub"),
        ({"githubApp": {"id": "1", "keyFile": "/k"}, "tokenEnv": "B"}, WEB, None, "tokenEnv and githubApp"),
        ({"type": "bitbucket"}, WEB, "/secrets/token", "type"),
        ({}, "git@git.example.com:platform/rollouts.git", None, "url and repository"),
        ({}, WEB, None, "name a tokenFile"),
        ({"tokenFile": "a", "tokenEnv": "B"}, WEB, None, "set only one of tokenFile"),
        ({"url": "https://bot:secret@git.example.com"}, WEB, "/secrets/token", "credentials"),
        ({"repository": "../admin"}, WEB, "/secrets/token", "path on the forge"),
    ],
)
def test_invalid_forge_settings_are_refused_with_their_path(
    terms: Object, output: str, password: str | None, said: str
) -> None:
    with pytest.raises(BadSettings, match=said) as raised:
        forge(terms, output, password)
    assert "pipelines[0]" in str(raised.value)
    assert "secret@" not in str(raised.value)
