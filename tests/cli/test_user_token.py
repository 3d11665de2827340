"""Test that a user's token replaces the service's credentials on one host and is sent to no other."""

import socket
from pathlib import Path
from typing import Any

import pytest
import yaml

from gitops_rollout.api.settings.credentials import Credentials, Secret
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.cli.user_token import USER_TOKEN, with_user_token
from tests.cli.shell import run

TOKEN = Secret(env=USER_TOKEN)


def pipeline(name: str, source_host: str, output_host: str) -> dict[str, Any]:
    return {
        "name": name,
        "source": {"url": f"https://{source_host}/team/specs.git"},
        "output": {"url": f"https://{output_host}/team/{name}.git"},
        "credentials": {side: {"passwordFile": f"/run/secrets/{side}"} for side in ("source", "output")},
        "forge": {"type": "gitea", "caFile": "/run/secrets/ca.crt"},
    }


def test_only_the_host_of_the_selected_pipeline_gets_the_token() -> None:
    pipelines = [pipeline("prod", "b.test", "a.test"), pipeline("lab", "a.test", "b.test")]
    settings = read_settings({"cache": "/var/cache/service", "pipelines": pipelines})
    replaced = with_user_token(settings, settings.pipelines[0], TOKEN)
    (prod, lab), (prod_before, lab_before) = replaced.pipelines, settings.pipelines
    assert prod.output.credentials == lab.source.credentials == Credentials(password_env=USER_TOKEN)
    assert prod.source.credentials == prod_before.source.credentials
    assert (lab.output.credentials, lab.forge) == (lab_before.output.credentials, lab_before.forge)
    assert (prod.forge.token, prod.forge.ca_file, replaced.cache) == (TOKEN, None, None)


def test_pipelines_on_several_hosts_need_a_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pipelines = [
        pipeline("prod", "127.0.0.1:1", "127.0.0.1:1"),
        pipeline("lab", "127.0.0.1:2", "127.0.0.1:2"),
    ]
    (tmp_path / "settings.yaml").write_text(yaml.safe_dump({"pipelines": pipelines}))
    monkeypatch.setenv(USER_TOKEN, "my-token")
    result = run("status", "--config", tmp_path / "settings.yaml")
    assert (result.code, "--pipeline lab" in result.err, "my-token" in result.err) == (2, True, False)
    doctor = run("doctor", "--config", tmp_path / "settings.yaml", "--pipeline", "lab")
    assert (doctor.code, "the service's credentials" in doctor.err) == (2, True)


def test_a_missing_ca_file_is_named_once(tmp_path, monkeypatch):
    missing = str(tmp_path / "ca.crt")
    monkeypatch.setenv(USER_TOKEN, "my-token")
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        host = f"127.0.0.1:{refusing.getsockname()[1]}"
        prod = {**pipeline("prod", host, host), "forge": {"type": "gitea", "caFile": missing}}
        (tmp_path / "settings.yaml").write_text(yaml.safe_dump({"pipelines": [prod]}))
        result = run("status", "--config", tmp_path / "settings.yaml", "--cache", tmp_path / "cache")
    assert " ".join(result.err.split()).count(f"caFile {missing} is not on this machine") == 1
