"""Test that a rejected apply or rejected credentials show in the CLI, the dashboard, the metrics
and the log.
"""

import shutil
from copy import replace

import pytest
import yaml

from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.pipeline.runner import open_pipeline
from gitops_rollout.service.pipeline.settings_file import load_settings
from tests.cluster.support.applying import ADMISSION, MERGE, create_applying_pipeline
from tests.reconcile.support.specs import serving
from tests.servers.api_server import UNPRIVILEGED_TOKEN, wait_until
from tests.service.in_process import ANY_PORT, run_service

ENV = "            env: [{name: HF_TOKEN, value: hunter2}]\n"


@pytest.fixture
def team(server, tmp_path):
    team = create_applying_pipeline(server, tmp_path)
    team.commit({"chat.yaml": serving() + ENV})
    assert team("once").code == 0
    return team


def limit_replicas(team):
    """Refuse more than four replicas with a message that quotes an env value; return the policy's paths."""
    rule = {
        "apiGroups": ["*"],
        "apiVersions": ["*"],
        "operations": ["UPDATE"],
        "resources": ["modelservings"],
    }
    quoted = "'too many for ' + object.spec.template.roles[0].entryTemplate.spec.containers[0].env[0].value"
    name = f"limit-{team.namespace}"
    specs = {
        "validatingadmissionpolicies": {
            "matchConstraints": {"resourceRules": [rule]},
            "matchConditions": [{"name": "here", "expression": f"request.namespace == '{team.namespace}'"}],
            "validations": [{"expression": "object.spec.replicas <= 4", "messageExpression": quoted}],
        },
        "validatingadmissionpolicybindings": {"policyName": name, "validationActions": ["Deny"]},
    }
    for plural, spec in specs.items():
        created = team.server.ask("POST", f"{ADMISSION}/{plural}", {"metadata": {"name": name}, "spec": spec})
        assert created.status == 201, created.message
    wait_until(lambda: scaling_status(team) == 422)
    return [f"{ADMISSION}/{plural}/{name}" for plural in specs]


def scaling_status(team):
    path = f"{team.path('ModelServing', 'chat')}?dryRun=All"
    return team.server.ask("PATCH", path, {"spec": {"replicas": 5}}, MERGE).status


def fresh_status(team, **access):
    """Return the failures that `status` finds on a machine without the service's cache."""
    shutil.rmtree(team.team.folder / "cache")
    failures = team("status", "-o", "json", **access).json.get("failures", [])
    return [(failure["component"], failure["code"], failure["workload"]) for failure in failures]


def test_a_refused_apply_shows_everywhere_without_its_credentials(team, caplog):
    # A dry run would keep the change from being published.
    (pipeline,) = yaml.safe_load(team.settings().read_text())["pipelines"]
    team.overrides["cluster"] = pipeline["cluster"] | {"dryRun": False}
    policies = limit_replicas(team)
    team.commit({"chat.yaml": serving(replicas=5) + ENV})
    with run_service(replace(load_settings(team.settings()), listen=ANY_PORT), caplog) as service:
        for _ in range(3):
            service.tick()
            assert service.failures() == [(team.namespace, "apply", "NOT_TAKEN")]
        (row,) = service.get("/api/v1/rollouts").json()["rollouts"]
        assert row["urgency"] == "blocked"
        for text in (row["problems"][0], caplog.text, team("once").err, team("status").err):
            assert ("too many for ***" in text, "hunter2" in text) == (True, False)

        versions = team.numbers()
        assert fresh_status(team) == [("apply", "NOT_TAKEN", "chat")]
        assert team.numbers() == versions

        for path in policies:
            team.server.ask("DELETE", path)
        wait_until(lambda: scaling_status(team) == 200)
        service.tick()
        assert service.failures() == []
    assert fresh_status(team) == []


def test_refused_credentials_show_until_they_work(team, caplog):
    assert ("cluster", "CLUSTER_UNAVAILABLE", "") in fresh_status(team, token="expired")
    with run_service(
        replace(load_settings(team.settings(token="expired")), listen=ANY_PORT), caplog
    ) as service:
        for _ in range(3):
            service.tick()
            assert (team.namespace, "apply", "CLUSTER_UNAVAILABLE") in service.failures()
        team.settings()
        service.tick()
        assert service.failures() == []


def test_an_account_that_cannot_read_the_inventory_reports_no_failed_apply(team):
    settings = load_settings(team.settings(token=UNPRIVILEGED_TOKEN))
    with open_pipeline(settings, settings.pipelines[0]) as pipeline:
        assert pipeline.probe(Report("", "", None, ())).failures == ()
