"""Test a pipeline's `metrics` settings: the Prometheus URL, credentials and headers."""

import pytest

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import MetricsSettings
from tests.api.settings.files import parse_settings, pipeline_yaml


def parse_metrics(written: str) -> MetricsSettings | None:
    return parse_settings(pipeline_yaml(f", metrics: {written}")).pipelines[0].metrics


def test_a_url_is_enough() -> None:
    assert parse_metrics("{url: 'http://prometheus:9090/'}") == MetricsSettings(url="http://prometheus:9090")
    assert parse_metrics("{url: 'https://mimir/prometheus/api/v1'}") == MetricsSettings(
        url="https://mimir/prometheus"
    )


def test_credentials_refer_to_files_or_environment_variables() -> None:
    parsed = parse_metrics(
        "{url: 'https://m', usernameEnv: WHO, passwordFile: /run/p, headers: {X-Scope-OrgID: a}}"
    )
    assert parsed == MetricsSettings(
        url="https://m",
        username_env="WHO",
        password_file="/run/p",
        headers=(("X-Scope-OrgID", "a"),),
    )
    assert (parsed.token, parsed.username, parsed.password) == (None, Secret(env="WHO"), Secret("/run/p"))
    parsed = parse_metrics("{url: 'https://m', tokenFile: /run/t}")
    assert parsed == MetricsSettings(url="https://m", token_file="/run/t")
    assert (parsed.token, parsed.username, parsed.password) == (Secret("/run/t"), None, None)


@pytest.mark.parametrize(
    ("written", "said"),
    [
        ("{url: 'ssh://m'}", "http"),
        ("{url: /prometheus}", "http"),
        ("{url: 'https://me:secret@m'}", "credentials do not belong in a URL"),
        ("{url: 'https://m?token=a'}", "http"),
        ("{url: 'https://m', tokenFile: a, tokenEnv: b}", "not from both"),
        ("{url: 'https://m', usernameFile: a}", "a user name and a password"),
        ("{url: 'https://m', tokenFile: a, usernameFile: b, passwordFile: c}", "a token, or"),
        ("{url: 'https://m', headers: {Authorization: Bearer a}}", "holds a secret"),
        ('{url: "https://m", headers: {X-A: "a\\nb"}}', "not a valid header"),
    ],
)
def test_invalid_metrics_settings_are_refused_with_their_path(written: str, said: str) -> None:
    with pytest.raises(BadSettings, match=r"pipelines\[0\]\.metrics") as raised:
        parse_metrics(written)
    assert said in str(raised.value)
    assert "secret@" not in str(raised.value)
