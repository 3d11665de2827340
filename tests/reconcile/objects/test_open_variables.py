"""An object with Flux's variables is not published to a sync that would apply them as text."""

import secrets

import pytest
import yaml

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.semantics.flux_variables import Variables, mark_for_flux
from tests.reconcile.support.clients import Team, create_team
from tests.reconcile.support.deployments import RunningOutput, dump
from tests.reconcile.support.world import codes
from tests.setup.manifests import flux

OTHERS = "rollouts/serving/_others"
FILE = f"{OTHERS}/secret-hub.yaml"
POST_BUILD = {"substituteFrom": [{"kind": "Secret", "name": "cluster"}]}


@pytest.fixture
def team(tmp_path):
    team = create_team(Team, tmp_path)
    commit_secret(team, "TOKEN")
    return team


def commit_secret(team, *names):
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": "hub", "namespace": "serving"},
        "stringData": {name: f"${{{name}}}" for name in names},
    }
    team.commit({"specs/hub.yaml": dump(mark_for_flux(secret, [*names]))})


def sync_with(team, path, **spec):
    team.blocked["Kustomization"] = [yaml.safe_load(flux("by-hand", path, **spec))]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("path", "lacking", "fixed"),
    [
        (OTHERS, {}, {"postBuild": POST_BUILD}),
        (
            "rollouts",
            {"postBuild": {"substitute": {"A": "a"}}},
            {"postBuild": {"substitute": {"TOKEN": "a"}}},
        ),
        (
            "rollouts/_flux",
            {"postBuild": POST_BUILD},
            {"patches": [{"patch": dump({"spec": {"postBuild": POST_BUILD}})}]},
        ),
    ],
)
def test_secret_waits_until_its_sync_substitutes(team, path, lacking, fixed):
    sync_with(team, path, **lacking)
    report = team.settle()
    assert FILE not in team.tree()
    assert "is held, because Kustomization" in str(report.warnings)

    sync_with(team, path, **fixed)
    assert "PLACEHOLDER" not in codes(team.poll())
    assert "${TOKEN}" in team.read(FILE)


def test_published_secret_stays_but_gains_no_variable(team):
    assert "is published without the value of TOKEN" in str(team.poll().warnings)
    sync_with(team, OTHERS)
    assert "cannot be applied" in str(team.poll().warnings)

    commit_secret(team, "KEY", "TOKEN")
    team.settle()
    assert yaml.safe_load(team.read(FILE))["stringData"] == {"TOKEN": "${TOKEN}"}
    assert "secret-hub" in team.read(f"{OTHERS}/kustomization.yaml")


def test_api_server_refuses_the_secret_unless_its_variables_were_substituted(team, server):
    team.poll()
    namespace = f"variables-{secrets.token_hex(4)}"
    assert server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}}).status == 201
    published = team.read(FILE).replace("serving", namespace)
    substituted, _ = Variables({"TOKEN": "real"}).substitute(published)
    assert server.apply(yaml.safe_load(substituted), "secrets").status == 201

    refused = server.apply(yaml.safe_load(published), "secrets")

    assert (refused.status, "NEEDS_FLUX_POSTBUILD" in refused.message) == (422, True)


def test_secret_waits_while_its_sync_cannot_be_read(team, monkeypatch):
    def fail(*_):
        raise ClusterUnavailable("it is down")

    monkeypatch.setattr(RunningOutput, "listed", lambda _, version, *rest: fail() if version else ())
    assert "cannot be listed" in str(team.poll().warnings)
    assert FILE not in team.tree()
