"""Settings that have no effect beside the others get a warning with their file and path."""

import pytest
import yaml

from gitops_rollout.service.pipeline.settings_file import load_settings
from tests.project.checkout import ROOT

HTTPS = {"url": "https://git.example.com/team/rollouts"}
HTTP = {"url": "http://git.example.com/team/rollouts"}
SSH = {"url": "git@git.example.com:team/rollouts"}
FORGE = {"type": "gitea", "url": "https://git.example.com", "repository": "team/rollouts"}
TOKEN = {"passwordFile": "/token"}
KEY = {"sshKeyFile": "/key", "knownHostsFile": "/hosts"}
APP = {"githubApp": {"id": "7", "keyFile": "/app"}}
CLUSTER = {"inCluster": True}


def warnings_for(tmp_path, pipeline, **shared):
    first = {"name": "first", "source": {"url": "/a"}, "output": {"url": "/b"}}
    second = {"source": {"url": "https://git.example.com/team/specs"}, "output": HTTPS, **pipeline}
    path = tmp_path / "settings.yaml"
    path.write_text(yaml.safe_dump({"pipelines": [first, second], **shared}), encoding="utf-8")
    warnings = load_settings(path).pipelines[1].origin.warnings
    assert {warning.file for warning in warnings} <= {str(path)}
    return [warning.path for warning in warnings]


@pytest.mark.parametrize(
    ("pipeline", "paths"),
    [
        ({"apply": True, "cluster": CLUSTER, "output": {**HTTPS, "flux": True}}, ["output.flux"]),
        ({"output": {**HTTPS, "flux": True}}, []),
        ({"secrets": True, "others": "Ignore"}, ["secrets"]),
        ({"secrets": False, "others": "Ignore"}, []),
        ({"gateGroup": True, "maxConcurrent": 1}, ["gateGroup"]),
        ({"gateGroup": True, "maxConcurrent": 2}, []),
        (
            {"cluster": {**CLUSTER, "observe": False, "routerCredentials": "/r"}},
            ["cluster.routerCredentials"],
        ),
        ({"cluster": {**CLUSTER, "namespace": "serving"}}, ["cluster.namespace"]),
        ({"cluster": {**CLUSTER, "namespace": "serving", "routerCredentials": "/r"}, "apply": True}, []),
        ({"metrics": {"url": "http://prometheus.example.com", "caFile": "/ca"}}, ["metrics.caFile"]),
        ({"metrics": {"url": "https://prometheus.example.com", "caFile": "/ca"}}, []),
        (
            {"previews": {"type": "gitea", "tokenEnv": "T", "reviewers": ["ada"], "remindAfter": "1d"}},
            ["previews.reviewers", "previews.remindAfter"],
        ),
        ({"previews": {"type": "gitea", "tokenEnv": "T"}}, []),
        ({"output": {**SSH, "caFile": "/ca"}}, ["output.caFile"]),
        ({"output": HTTP, "forge": {"type": "gitea", "tokenEnv": "T", "caFile": "/ca"}}, ["forge.caFile"]),
        ({"output": SSH, "forge": {**FORGE, "tokenEnv": "T", "caFile": "/ca"}}, []),
        (
            {"credentials": {"source": {**TOKEN, **KEY}}},
            ["credentials.source.sshKeyFile", "credentials.source.knownHostsFile"],
        ),
        ({"output": SSH, "credentials": {"output": {**TOKEN, **KEY}}}, ["credentials.output.passwordFile"]),
        ({"output": SSH, "credentials": {"output": {**TOKEN, **KEY}}, "forge": FORGE}, []),
        (
            {"output": {"url": "/local"}, "credentials": {"output": {**TOKEN, "usernameEnv": "U"}}},
            ["credentials.output.usernameEnv", "credentials.output.passwordFile"],
        ),
        ({"credentials": {"output": {**APP, "usernameEnv": "U"}}}, ["credentials.output.usernameEnv"]),
    ],
)
def test_a_pipeline_setting_is_reported_only_where_it_is_ignored(tmp_path, pipeline, paths):
    assert warnings_for(tmp_path, pipeline) == [f"pipelines[1].{path}" for path in paths]


def test_settings_of_receivers_are_reported(tmp_path):
    receivers = [
        {"name": "events", "url": "https://events.example.com", "secretFile": "/key", "caFile": "/ca"},
        {"name": "chat", "form": "Slack", "urlFile": "/url", "secretFile": "/key", "caFile": "/ca"},
        {"name": "plain", "url": "http://events.example.com", "caFile": "/ca"},
    ]
    assert warnings_for(tmp_path, {}, notify=receivers) == ["notify[1].secretFile", "notify[2].caFile"]


def test_the_shipped_settings_have_no_warning():
    paths = sorted((ROOT / "deploy").rglob("gitops-rollout.yaml"))
    assert paths
    assert [pipeline.origin.warnings for path in paths for pipeline in load_settings(path).pipelines] == [
        ()
    ] * len(paths)
