"""Test how the pod of an installation reads the settings that a team has merged."""

import json
from dataclasses import asdict

import pytest
import yaml

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.settings import installed
from gitops_rollout.api.settings.installed import INSTALLED_VARIABLE, Installed, digest_layout
from gitops_rollout.api.settings.secret_files import SECRET_FOLDER, choose_key
from gitops_rollout.service.pipeline.settings_file import check_installed, load_settings
from gitops_rollout.service.settings_reload import SettingsFile

URL = "https://git.example.com/team/specs.git"
LOGIN = {"passwordFile": f"{SECRET_FOLDER}/password"}
PIPELINE = {
    "source": {"url": URL},
    "output": {"url": URL, "branch": "rollouts"},
    "credentials": {"source": LOGIN, "output": LOGIN},
    "cluster": {"context": "eu"},
    "metrics": {"url": "http://localhost:9090"},
}
SETTINGS = {"pipelines": [PIPELINE], "interval": "40s"}
POD = Installed("eu", digest_layout(SETTINGS), {"http://localhost:9090": "http://prometheus.obs:9090"})


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Return a function that starts a container with these settings, in a pod whose Secret is `tmp_path`."""
    monkeypatch.setenv(INSTALLED_VARIABLE, json.dumps(asdict(POD)))
    monkeypatch.setattr(installed, "SECRET_FOLDER", str(tmp_path))
    (tmp_path / "password").touch()
    (tmp_path / "spare").write_text(yaml.safe_dump(SETTINGS | {"interval": "10s"}))

    def start_container(content):
        (tmp_path / "merged").write_text(content if isinstance(content, str) else yaml.safe_dump(content))
        return SettingsFile(
            tmp_path / "merged", load_settings, check_installed, tmp_path / "backup", tmp_path / "spare"
        )

    return start_container


def test_the_pod_uses_its_own_cluster_and_loopback(start):
    settings = start(SETTINGS | {"listen": "0.0.0.0:1", "helm": "/opt/helm"}).read_at_start()
    (pipeline,) = settings.pipelines
    assert (settings.listen, settings.helm) == (("127.0.0.1", 8080), None)
    assert (pipeline.cluster.context, pipeline.metrics.url) == (None, "http://prometheus.obs:9090")


@pytest.mark.parametrize("fields", [{"webhooks": {"secretEnv": "S"}}, {"auth": {"tokenEnv": "T"}}])
def test_webhooks_and_a_guarded_dashboard_stay_reachable(fields):
    assert POD.adapt(SETTINGS | fields)["listen"] == "0.0.0.0:8080"


def test_a_new_file_never_takes_the_key_of_another():
    def read_key(*paths):
        return POD.adapt(SETTINGS | {"notify": [{"urlFile": path} for path in paths]})["notify"][-1][
            "urlFile"
        ]

    assert read_key("~/ops/url") == read_key("~/all/url", "~/ops/url") != read_key("~/all/url")


@pytest.mark.parametrize(
    "broken",
    [
        "pipelines: [",
        "[]",
        "pipelines: [3, {cluster: 4, metrics: []}]",
        SETTINGS | {"interval": "never"},
        SETTINGS | {"auth": {"tokenFile": "~/viewer"}},
        {"pipelines": [PIPELINE | {"apply": True}]},
        {"pipelines": [PIPELINE | {"output": {"url": URL, "branch": "other"}}]},
    ],
)
def test_a_broken_merge_never_keeps_the_service_from_starting(start, broken):
    (new_pod,) = (held := start(broken).read_at_start()).pipelines
    assert (held.interval, new_pod.output.branch, "held" in new_pod.source.branch) == (10, "rollouts", True)

    start(SETTINGS).read_at_start()
    file = start(broken)
    restarted = file.read_at_start()
    assert (restarted.interval, restarted.pipelines[0].source.branch) == (40, "main")
    assert file.changed()
    with pytest.raises(BadSettings):
        file.read(file.path)


def test_settings_are_accepted_once_the_secret_has_their_file(start, tmp_path):
    file = start(SETTINGS | {"auth": {"tokenFile": "~/viewer"}})
    with pytest.raises(BadSettings, match="Run `gitops-rollout install`"):
        file.read(file.path)
    (tmp_path / choose_key("~/viewer")).touch()
    assert file.changed()
    assert file.read(file.path).auth
    assert not file.changed()
